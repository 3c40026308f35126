//! The commands that the chart's hooks and the Jobs of rendered manifests run.

pub(super) mod check_names;
pub(super) mod create_secrets;
pub mod first_size;
mod omitted;
pub(super) mod setup;
pub(super) mod stuck_pods;
