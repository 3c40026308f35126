//! Whether routine maintenance may start now.

use crate::policy::schedule::rfc3339;
use crate::world::World;

/// Checks that the cluster is not paused and, if the policy has maintenance windows, that one is open.
///
/// # Errors
/// With the reason to wait.
pub(crate) fn may_start(world: &World) -> Result<(), String> {
    not_paused(world)?;
    let windows = &world.policy.windows;
    let Some(schedule) = windows.schedule() else { return Ok(()) };
    let now = world.clock.ok_or("the time is unknown, so no maintenance window is open")?;
    match schedule.next_after(now.saturating_sub(windows.duration.as_secs())) {
        Some(opens) if opens <= now => Ok(()),
        Some(opens) => Err(format!("the next maintenance window opens at {}", rfc3339(opens))),
        None => Err("`windows.schedule` has no further window".to_owned()),
    }
}

/// Checks only that the cluster is not paused, for work that does not wait for a window.
pub(crate) fn not_paused(world: &World) -> Result<(), String> {
    if world.is_paused() { Err("the cluster is paused; run `pilot resume`".to_owned()) } else { Ok(()) }
}
