//! Whether routine maintenance may start now.

use crate::policy::schedule::rfc3339;
use crate::world::ObservedState;

/// Why routine maintenance waits.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Closed {
    #[error("the cluster is paused; run `pilot resume`")]
    Paused,
    #[error("the time is unknown, so no maintenance window is open")]
    UnknownTime,
    #[error("the next maintenance window opens at {}", rfc3339(*.0))]
    Until(u64),
    #[error("`windows.schedule` has no further window")]
    NoFurtherWindow,
}

/// Checks that the cluster is not paused and, if the policy has maintenance windows, that one is open.
///
/// # Errors
/// With the reason to wait.
pub(crate) fn may_start(world: &ObservedState) -> Result<(), Closed> {
    not_paused(world)?;
    let windows = &world.policy.windows;
    let Some(schedule) = windows.schedule() else { return Ok(()) };
    let now = world.clock.ok_or(Closed::UnknownTime)?;
    match schedule.next_after(now.saturating_sub(windows.duration.as_secs())) {
        Some(opens) if opens <= now => Ok(()),
        Some(opens) => Err(Closed::Until(opens)),
        None => Err(Closed::NoFurtherWindow),
    }
}

/// Checks only that the cluster is not paused, for work that does not wait for a window.
pub(crate) fn not_paused(world: &ObservedState) -> Result<(), Closed> {
    if world.is_paused() { Err(Closed::Paused) } else { Ok(()) }
}
