//! The pilot's own member: its probes, and the actions on it.

mod actions;
mod gate;
mod place;
mod probe;

pub(super) use actions::act;
pub(super) use gate::StartGate;
pub(super) use place::Place;
pub(super) use probe::{Watched, keep_looking};
