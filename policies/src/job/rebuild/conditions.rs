//! The conditions that report the need for a rebuild, and for the repair after it.

use super::REPORT_LAG;
use crate::assess::availability::not_all_serving;
use crate::assess::rebuild::{active, is_awaited, most_unbuilt};
use crate::plan::Plan;
use crate::plan::condition::{REBUILD_NEEDED, REPAIR_AFTER_REBUILD};
use crate::world::{Context, Outranked};

const NOT_REBUILT: &str = "this datacenter has joined without data, so its pods are not ready: run the statements that \
     `pilot doctor` prints, then `pilot job start rebuild --from DATACENTER`";
const NOT_REPAIRED: &str = "the rebuild read one replica of each range, which may have lacked writes: do not move \
     clients here or remove the source until a repair of all tables has finished. It starts by itself; if it was \
     cancelled, run `pilot job start repair`";

/// Keeps `RebuildNeeded` and `RepairAfterRebuild` up to date.
pub(crate) fn report(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    if let Some(plan) = cx.update_condition(plan, REBUILD_NEEDED, needed(cx), None)? {
        return Ok(Some(plan));
    }
    let unrepaired = if cx.record.jobs.rebuild.repair_due { Some(NOT_REPAIRED.to_owned()) } else { None };
    cx.update_condition(plan, REPAIR_AFTER_REBUILD, unrepaired, None)
}

fn needed(cx: &Context<'_>) -> Option<String> {
    let Context { world, record, .. } = *cx;
    let recorded = record.condition(REBUILD_NEEDED.name).map(|condition| condition.message.clone());
    // It stays as it is until the data has arrived.
    if active(record).is_some() {
        return recorded.map(|_| "a rebuild is unfinished, so reads here can miss rows: see `pilot status`".to_owned());
    }
    if is_awaited(world, record) {
        return Some(NOT_REBUILT.to_owned());
    }
    if record.jobs.rebuild.finished.zip(world.clock).is_some_and(|(at, now)| now.abs_diff(at) < REPORT_LAG) {
        return None;
    }
    match most_unbuilt(world, record) {
        Some(count) if count > 0 => Some(format!(
            "{count} {}(s) were extended to this datacenter, so reads here miss their older rows: `pilot doctor` \
             names them; for each, run `pilot job start rebuild --from DATACENTER --only NAME`",
            world.traits.terms.replicated_unit
        )),
        // The member that knows of one may be the one that is down.
        Some(_) | None if recorded.is_some() && not_all_serving(world, record, None).is_some() => recorded,
        Some(_) | None => None,
    }
}
