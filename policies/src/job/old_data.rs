//! Removes the data that was moved aside on the members' volumes, one copy at a time.

use super::backup::time;
use super::run;
use crate::assess::activity::{Activity, Running};
use crate::assess::replicas::{Replicas, SingleCopies};
use crate::plan::record::DATA_LOST;
use crate::plan::{Decision, Plan, Rule};
use crate::policy::schedule::rfc3339;
use crate::world::Context;
use protocol::id::PilotName;
use protocol::internal::old_data::{KEPT, OldDataRemoval, OldDataReport, REQUEST};
use protocol::internal::protection::Protection;
use protocol::request::PREFIX;

/// Records which copy may be removed now, or that none may.
pub(super) fn advance(cx: &Context<'_>, mut plan: Plan) -> Decision {
    let subject = &cx.world.set.object.name;
    let requested = match requested_until(cx) {
        Ok(until) => until,
        Err(error) => {
            plan = plan.wait(subject, Rule::JobRequested, format!("{KEPT}: annotation {PREFIX}{REQUEST}: {error}"));
            None
        }
    };
    let mut next = next_copy(cx, requested.max(expired_until(cx)));
    if next.is_some()
        && let Some(why) = obstacle(cx)
    {
        next = None;
        if next_copy(cx, requested).is_some() {
            plan = plan.wait(subject, Rule::JobRequested, format!("{KEPT}, because it may still be needed: {why}"));
        }
    }
    let removal = next.map(|(name, data)| OldDataRemoval { member: name.clone(), id: data.oldest_id.clone() });
    let recorded = Protection::of(&cx.record.jobs);
    if recorded.removal == removal {
        return Ok(plan);
    }
    let fact = match next {
        Some((name, data)) if data.oldest == 0 => format!("resuming the removal of old data on {name}"),
        Some((name, data)) => format!("removing the data that was moved aside on {name} at {}", rfc3339(data.oldest)),
        None => "the removal of old data has ended".to_owned(),
    };
    cx.write(plan, |record| Protection { removal, ..recorded }.store(&mut record.jobs), Rule::JobRequested, fact)
}

/// A member with a copy from this time or before. One whose removal fails comes last.
fn next_copy<'a>(cx: &Context<'a>, until: Option<u64>) -> Option<(&'a PilotName, &'a OldDataReport)> {
    let until = until?;
    let Context { world, record, .. } = *cx;
    let reports = record.members.keys().filter_map(|name| Some((name, world.health(name)?.old_data.as_ref()?)));
    reports.filter(|(_, data)| data.oldest <= until).min_by_key(|(_, data)| data.error.is_some())
}

fn requested_until(cx: &Context<'_>) -> Result<Option<u64>, String> {
    let Some(text) = cx.world.set.requests.get(REQUEST) else { return Ok(None) };
    let until = time::parse(text)? / 1000;
    if Some(until) > cx.world.clock {
        return Err("its time is in the future: correct or remove it".to_owned());
    }
    Ok(Some(until))
}

/// The time up to which `backup.keepOldDataFor` has passed, and a newer backup exists that no check has failed.
fn expired_until(cx: &Context<'_>) -> Option<u64> {
    let keep = cx.world.policy.protection.keep_old_data_for?;
    let newest = cx.record.jobs.backups.as_ref()?.complete.last().filter(|backup| !backup.damaged)?;
    // A member that was replaced may have had the only replica of some rows.
    let has_single_replicas = match Replicas::of(cx.world, cx.record).single {
        SingleCopies::All | SingleCopies::Unrepaired(_) | SingleCopies::Some => true,
        // Only the members of a token ring report it.
        SingleCopies::Unknown | SingleCopies::None => false,
    };
    let protection = Protection::of(&cx.record.jobs);
    if has_single_replicas || protection.due.is_some() || protection.drills.failure.is_some() {
        return None;
    }
    Some(cx.world.clock?.checked_sub(keep.as_secs())?.min(newest.created))
}

/// Why the live data may not be complete and replicated.
fn obstacle(cx: &Context<'_>) -> Option<String> {
    let Context { world, record, .. } = *cx;
    if let Some(why) = Running::observed(world, record).wait_reason(Activity::OldDataRemoval) {
        return Some(why);
    }
    if record.condition(DATA_LOST).is_some() || world.available() == Some(false) {
        return Some("the cluster does not serve all of its data".to_owned());
    }
    let wanted = world.requested_size().unwrap_or_else(|| world.wanted());
    if u32::try_from(record.members.len()).is_ok_and(|members| members < wanted) {
        return Some(format!("only {} of {wanted} members have joined", record.members.len()));
    }
    run::unsteady(world, record)
}
