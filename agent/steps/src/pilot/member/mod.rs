//! What a pilot does for its own member: the start gate, supervision, termination and jobs.

pub(super) mod admin;
pub(super) mod adoption;
pub(super) mod backoff;
pub(super) mod backups;
mod clients;
mod copies;
pub(super) mod hand_over;
pub(super) mod jobs;
pub(super) mod join_retry;
pub(super) mod learning;
pub(super) mod local;
pub(super) mod memory;
pub mod mute;
pub(super) mod observed;
pub(super) mod returning;
pub(super) mod sick_volume;
mod start_gate;
mod stay_out;
mod stop;
mod unreplicated;
mod upgrade_pause;
