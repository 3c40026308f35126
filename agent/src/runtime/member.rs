//! The pilot's own member: its probes, and the actions on it.

mod actions;
mod gate;
mod place;
mod probe;
mod tools;

pub use actions::act;
pub(crate) use actions::act_with_gate;
pub(crate) use gate::StartGate;
pub use place::Place;
pub use probe::{Watched, keep_looking, look};
pub use tools::ThroughLauncher;

use crate::driver::{Driver, LocalStep};
use crate::launch_client::LauncherClient;
use std::sync::Arc;
use std::time::Duration;

/// A repair that takes longer would never end.
const REPAIR_WITHIN: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Has the database and all that hold copies of its data agree about them.
///
/// The pilot no longer calls this. It repairs through [`Driver::jobs`].
///
/// # Errors
/// When it has no such step, or it is not certain that it was done.
pub async fn repair(driver: &Arc<dyn Driver>, launcher: LauncherClient) -> Result<(), String> {
    let program = driver.step(&LocalStep::Repair).map_err(|error| error.to_string())?;
    tools::run(launcher, &program, REPAIR_WITHIN).await.map_err(|error| error.to_string())
}
