//! Cleanup after the ring has grown.
//!
//! When a member joins, the former owners of its token ranges keep their copies but stop receiving writes for them, deletes
//! included. If such a range comes back to a former owner after the tombstones have expired, deleted rows reappear. So every
//! member is cleaned after a join, and no member is decommissioned until that has happened.

pub use crate::assess::cleanup::{new_record, outstanding};

use crate::assess::cleanup::{self, CleanupWait, pending};
use crate::assess::jobs::status;
use crate::assess::{approval, datacenters, down, size, upgrade, window};
use crate::guard::scale_in;
use crate::plan::{Decision, Plan, Rule};
use crate::world::Context;
use protocol::id::PilotName;
use protocol::job::{JobAssignment, JobState};
use protocol::record::ClusterState;
use protocol::record::spares::vacancies;
use std::collections::BTreeSet;

/// Marks every member as not cleaned. A decommission that is called off leaves streamed data on members that do not own it.
pub(crate) fn invalidate(record: &mut ClusterState) {
    record.jobs.cleanup = None;
}

/// The unfinished cleanup, running or paused.
pub(super) fn assignment(cx: &Context<'_>) -> Option<JobAssignment> {
    let Context { world, record, .. } = *cx;
    pending(world, record).first()?;
    (!is_cancelled(cx)).then(|| cleanup::describe_job(world, record, turn(cx)))
}

/// Whether a user has cancelled the cleanup, and no operation needs it.
pub(super) fn is_cancelled(cx: &Context<'_>) -> bool {
    let Context { world, record, .. } = *cx;
    record.jobs.cleanup_is_cancelled()
        && cleanup::current(record).is_some()
        && size::next_leaver(cx).is_none()
        && approval::waiting_for_cleanup(world, record).is_none()
}

/// Whether a cleanup runs or is about to.
pub(super) fn is_running(cx: &Context<'_>) -> bool {
    !pending(cx.world, cx.record).is_empty() && !is_cancelled(cx) && turn(cx).is_ok()
}

/// Starts a cleanup, or records that a member has finished it.
pub(super) fn advance(cx: &Context<'_>, plan: Plan) -> Decision {
    let Context { world, record, .. } = *cx;
    let pending = pending(world, record);
    if pending.is_empty() {
        return Ok(plan);
    }
    let Some(cleanup) = cleanup::current(record) else {
        if turn(cx).is_err() {
            return Ok(plan);
        }
        let fact =
            format!("starting cleanup on {} members, one at a time, to remove data they no longer own", pending.len());
        return cx.write(plan, |r| r.jobs.cleanup = Some(new_record(r)), Rule::CleanupFirst, fact);
    };
    let is_done = |name: &&&PilotName| status(world, name, &cleanup.job).is_some_and(|s| s.state == JobState::Done);
    let Some((name, member)) = pending.iter().find(is_done).and_then(|name| record.members.get_key_value(*name)) else {
        return Ok(plan);
    };
    let (done, all) = (record.members.len() - pending.len() + 1, record.members.len());
    let change = |r: &mut ClusterState| {
        if let Some(cleanup) = &mut r.jobs.cleanup {
            cleanup.members.insert(member.identity.clone(), true);
        }
    };
    cx.write(plan, change, Rule::CleanupFirst, format!("cleanup finished on {name} ({done} of {all} members done)"))
}

/// The member whose turn it is, or why the cleanup is paused.
fn turn<'a>(cx: &Context<'a>) -> Result<&'a PilotName, CleanupWait> {
    let Context { world, record, .. } = *cx;
    window::not_paused(world)?;
    if let Some(why) = datacenters::unlisted(world).or_else(|| datacenters::changing_in_reach(world)) {
        return Err(CleanupWait::Datacenters(why));
    }
    if let Some(lost) = approval::waiting_for_cleanup(world, record) {
        return cleanup::next_member(world, record, &lost, None);
    }
    if let Some(why) = datacenters::changing(world) {
        return Err(CleanupWait::Datacenters(why));
    }
    let next = cleanup::next_member(world, record, &BTreeSet::new(), size::next_leaver(cx))?;
    let is_urgent =
        cleanup::current(record).is_some_and(|cleanup| record.jobs.urgent_cleanup.as_ref() == Some(&cleanup.job));
    let wait = match upcoming_operation(cx) {
        Some(why) => Some(CleanupWait::UpcomingOperation(why)),
        None if is_urgent => None,
        None => window::may_start(world).err().map(CleanupWait::Window),
    };
    match wait {
        Some(why) if !scale_in::waits_for_cleanup(cx) => Err(why),
        Some(_) | None => Ok(next),
    }
}

/// A join would make the cleanup obsolete, and a restart would interrupt it.
pub(super) fn upcoming_operation(cx: &Context<'_>) -> Option<String> {
    let Context { world, record, .. } = *cx;
    let wanted = size::wanted(cx);
    let vacancies = vacancies(record);
    let stays_away = |name: &PilotName| vacancies.contains_key(name) && down::cause(world, name).is_some();
    let will_join =
        |name: &PilotName| !record.members.contains_key(name) && !wanted.exclude(world, name) && !stays_away(name);
    if let Some(joiner) = world.declared().into_iter().find(will_join) {
        return Some(format!("{joiner} has yet to join"));
    }
    let will_restart = |name: &&PilotName| world.pods.get(*name).is_some_and(|pod| world.is_outdated(pod));
    let outdated = record.members.keys().find(will_restart).map(|name| format!("{name} has yet to be restarted"));
    outdated.or_else(|| upgrade::mixed(world, record))
}
