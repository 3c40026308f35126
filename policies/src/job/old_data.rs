//! Removes the data that was moved aside on the members' volumes, one copy at a time.

use super::backup::{clock, time};
use super::run;
use crate::assess::activity::{Activity, Running};
use crate::assess::availability::not_all_serving;
use crate::assess::replicas::{Replicas, SingleCopies};
use crate::plan::record::DATA_LOST;
use crate::plan::{Decision, Plan, Rule};
use crate::policy::schedule::rfc3339;
use crate::world::{Context, Outranked};
use protocol::id::OperationPurpose;
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::{ClusterState, OperationKind, Retirement};
use protocol::request::PREFIX;
use protocol::restore::old_data::{KEPT, OldDataRemoval, OldDataReport, REQUEST};

/// So many decommissions are remembered. The data of an earlier one stays until a user removes it.
const MOST_DECOMMISSIONS: usize = 64;

/// A copy that may be removed.
struct Removable<'a> {
    member: &'a PilotName,
    report: &'a OldDataReport,
    cause: Cause,
}

#[derive(Clone, Copy)]
enum Cause {
    /// The oldest copy is requested or has expired, or its removal has begun.
    Age,
    /// The newest copy is what an orderly decommission has left behind.
    Decommission,
}

impl Removable<'_> {
    fn removal(&self) -> OldDataRemoval {
        let id = match self.cause {
            Cause::Age => &self.report.oldest_id,
            Cause::Decommission => &self.report.newest_id,
        };
        OldDataRemoval { member: self.member.clone(), id: id.clone() }
    }

    fn fact(&self) -> String {
        let Self { member, report, cause } = *self;
        match cause {
            Cause::Age if report.oldest == 0 => format!("resuming the removal of old data on {member}"),
            Cause::Age => format!("removing the data that was moved aside on {member} at {}", rfc3339(report.oldest)),
            Cause::Decommission => {
                format!("all members serve: removing the data that {member} had before its decommission")
            }
        }
    }
}

/// Records whether this host ID is being decommissioned in an orderly way, so that the other members have all of its data.
pub(crate) fn record_decommission(record: &mut ClusterState, identity: &DatabaseIdentity, is_orderly: bool) {
    let decommissioned = &mut record.jobs.protection.decommissioned;
    decommissioned.retain(|known| known != identity);
    if is_orderly {
        decommissioned.push(identity.clone());
    }
    if decommissioned.len() > MOST_DECOMMISSIONS {
        decommissioned.remove(0);
    }
}

/// The pod whose join is open. A replacement does not count.
pub(super) fn joiner(record: &ClusterState) -> Option<&PilotName> {
    let OperationKind::Join { joiner, .. } = &record.intent.as_ref()?.kind else { return None };
    Some(&joiner.name)
}

/// Lets a new member remove what its decommission has left, because its volume may have no room for two copies.
///
/// This precedes the join's own steps, which repeat their command for as long as the database fails to start.
pub(crate) fn make_room_for_join(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    if joiner(cx.record).is_none() {
        return Ok(None);
    }
    permit(cx, plan, copy_of_joiner(cx))
}

/// Plans the write that permits the removal of this copy and no other, unless that is recorded.
fn permit(cx: &Context<'_>, plan: &Plan, copy: Option<Removable<'_>>) -> Result<Option<Plan>, Outranked> {
    let recorded = &cx.record.jobs.protection;
    let removal = copy.as_ref().map(Removable::removal);
    if recorded.removal == removal {
        return Ok(None);
    }
    let fact = copy.map_or_else(|| "the removal of old data has ended".to_owned(), |copy| copy.fact());
    let change = |record: &mut ClusterState| record.jobs.protection.removal = removal;
    cx.write(plan.clone(), change, Rule::JobRequested, fact).map(Some)
}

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
    let recorded = &cx.record.jobs.protection;
    // A copy whose removal has begun has the time 0. What is left of it is of no use.
    let until = requested.max(expired_until(cx)).unwrap_or(0);
    let decommissioned =
        reports(cx).filter_map(|(member, report)| decommissioned_copy(cx, member, report, &recorded.decommissioned));
    let copies = copies_until(cx, until).chain(decommissioned);
    // A member whose removal fails must not hold up the others.
    let mut next = copies.min_by_key(|copy| copy.report.error.is_some());
    if next.is_some()
        && let Some(why) = obstacle(cx)
    {
        next = None;
        if requested.is_some_and(|until| copies_until(cx, until).next().is_some()) {
            plan = plan.wait(subject, Rule::JobRequested, format!("{KEPT}, because it may still be needed: {why}"));
        }
    }
    let next = next.or_else(|| copy_of_joiner(cx));
    Ok(permit(cx, &plan, next)?.unwrap_or(plan))
}

/// The members that have old data.
fn reports<'a>(cx: &Context<'a>) -> impl Iterator<Item = (&'a PilotName, &'a OldDataReport)> {
    let Context { world, record, .. } = *cx;
    record.members.keys().filter_map(move |name| Some((name, world.health(name)?.old_data.as_ref()?)))
}

/// Each member's oldest copy, if it is from this time or before.
fn copies_until<'a>(cx: &Context<'a>, until: u64) -> impl Iterator<Item = Removable<'a>> {
    let due = reports(cx).filter(move |(_, report)| report.oldest <= until);
    due.map(|(member, report)| Removable { member, report, cause: Cause::Age })
}

/// A member's newest copy, if it is the data of one of these host IDs and the cluster has kept that data ever since.
fn decommissioned_copy<'a>(
    cx: &Context<'_>,
    member: &'a PilotName,
    report: &'a OldDataReport,
    decommissioned: &[DatabaseIdentity],
) -> Option<Removable<'a>> {
    let identity = decommissioned.iter().find(|identity| report.newest_is_from_join(member, identity))?;
    let retirement = cx.record.retired.get(identity)?;
    has_only_scaled_since(cx.record, retirement).then_some(Removable { member, report, cause: Cause::Decommission })
}

/// The copy that the new member of an open join may remove now.
fn copy_of_joiner<'a>(cx: &Context<'a>) -> Option<Removable<'a>> {
    let Context { world, record, .. } = *cx;
    let member = joiner(record)?;
    let report = world.health(member)?.old_data.as_ref()?;
    let others = Running::observed(world, record).without(&[Activity::Join]);
    if data_at_risk(cx, &others).is_some() || not_all_serving(world, record, None).is_some() {
        return None;
    }
    if report.oldest == 0 {
        return Some(Removable { member, report, cause: Cause::Age });
    }
    decommissioned_copy(cx, member, report, &record.jobs.protection.decommissioned)
}

/// Whether this retirement and all later ones are decommissions. A restore, a recovery or the loss of a member may lose data.
fn has_only_scaled_since(record: &ClusterState, first: &Retirement) -> bool {
    let number = |retirement: &Retirement| ClusterState::operation_number(&retirement.operation);
    let mut since = record.retired.values().filter(|retirement| number(retirement) >= number(first));
    since.all(|retirement| retirement.operation.purpose() == OperationPurpose::Other)
}

/// Why the request to remove old data is ignored.
#[derive(Debug, thiserror::Error)]
enum BadRequest {
    #[error("{0}")]
    NotATime(String),
    #[error("its time is in the future: correct or remove it")]
    InFuture,
}

fn requested_until(cx: &Context<'_>) -> Result<Option<u64>, BadRequest> {
    let Some(text) = cx.world.set.requests.get(REQUEST) else { return Ok(None) };
    let until = time::parse(text).map_err(BadRequest::NotATime)? / 1000;
    if Some(until) > cx.world.clock {
        return Err(BadRequest::InFuture);
    }
    Ok(Some(until))
}

/// The time up to which `backup.keepOldDataFor` has passed, and a newer backup exists that no check has failed.
fn expired_until(cx: &Context<'_>) -> Option<u64> {
    let keep = cx.world.policy.backup.keep_old_data_for?;
    let newest = cx.record.jobs.backups.as_ref()?.complete.last().filter(|backup| !backup.damaged)?;
    // A member that was replaced may have had the only replica of some rows.
    let has_single_replicas = match Replicas::of(cx.world, cx.record).single {
        SingleCopies::All | SingleCopies::Unrepaired(_) | SingleCopies::Some => true,
        // Only the members of a token ring report it.
        SingleCopies::Unknown | SingleCopies::None => false,
    };
    let protection = &cx.record.jobs.protection;
    if has_single_replicas || protection.due.is_some() || protection.drills.failure.is_some() {
        return None;
    }
    let now = clock::trusted(cx.record.jobs.retention.clock.as_ref(), cx.world.clock?);
    Some(now.checked_sub(keep.as_secs())?.min(newest.created))
}

/// Why the live data may not be complete and replicated.
fn obstacle(cx: &Context<'_>) -> Option<String> {
    let Context { world, record, .. } = *cx;
    if let Some(why) = data_at_risk(cx, &Running::observed(world, record)) {
        return Some(why);
    }
    let wanted = world.requested_size().unwrap_or_else(|| world.wanted());
    if u32::try_from(record.members.len()).is_ok_and(|members| members < wanted) {
        return Some(format!("only {} of {wanted} members have joined", record.members.len()));
    }
    run::unsteady(world, record)
}

/// Why the live data may be incomplete, or about to be replaced.
fn data_at_risk(cx: &Context<'_>, running: &Running) -> Option<String> {
    if let Some(why) = running.wait_reason(Activity::OldDataRemoval) {
        return Some(why);
    }
    let is_incomplete = cx.record.condition(DATA_LOST).is_some() || cx.world.available() == Some(false);
    is_incomplete.then(|| "the cluster does not serve all of its data".to_owned())
}
