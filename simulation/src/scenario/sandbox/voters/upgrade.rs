//! A version that cannot read the data.

use super::{HELD_FOR, Inspector, await_condition, await_no_condition};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, must};
use crate::scenario::steps as shared;
use policies::reconcile::versions::VERSION_REFUSED;
use std::time::Instant;

/// The condition of an upgrade that waits for an approval.
pub(crate) const UPGRADE_PAUSED: &str = "UpgradePaused";

/// No member starts on the older version, and at most one stops.
pub(crate) async fn downgrade_is_refused<D: Inspector>(
    stage: &mut Stage,
    older: &str,
    newer: &str,
) -> Result<(), StoryError> {
    let (before, begun) = (D::await_clean(stage).await?, Instant::now());
    stage.sandbox.set_database_version(older)?;
    let message = await_condition(stage, VERSION_REFUSED).await?;
    let at_most_one_stops = |seen: &Snapshot| {
        let changed = seen.states.keys().filter(|pod| seen.database_pid(pod) != before.database_pid(pod));
        let pids: Vec<Option<u32>> = changed.map(|pod| seen.database_pid(pod)).collect();
        must(pids.len() <= 1 && pids.iter().all(Option::is_none), format!("the changed processes are {pids:?}"))
    };
    stage.watch_for(HELD_FOR, at_most_one_stops).await?;
    stage.sandbox.set_database_version(newer)?;
    await_no_condition(stage, VERSION_REFUSED).await?;
    shared::check_same_members(&before, &D::await_clean(stage).await?)?;
    stage.evidence.step(&format!("downgrade to {older} refused"), begun.elapsed(), None, message);
    Ok(())
}
