//! The request to remove this datacenter, and the repair that comes before it.

use super::{request, run};
use crate::assess::rebuild;
use crate::assess::removal::{NoFacts, facts};
use crate::plan::condition::DATACENTER_REMOVAL;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::coverage::is_scheduled;
use protocol::datacenter::KeyspaceSummary;
use protocol::job::JobKind;
use protocol::maintenance::{RunRecord, RunState, Trigger};
use protocol::record::{ClusterState, OperationKind};
use protocol::removal::{REQUEST, Removal, RemovalRepair};
use protocol::request::JobRequest;

/// Why a request to remove this datacenter, or to cancel that, is refused.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("write `ID [cancel] [now]`")]
    Malformed,
    #[error("datacenter {0} is already removed")]
    AlreadyRemoved(String),
    #[error("the decommission of the last member has begun, and cannot be cancelled")]
    LastMemberLeaves,
    #[error(
        "the removal of datacenter {0} is already requested: the condition {condition} says what it waits for",
        condition = DATACENTER_REMOVAL.name
    )]
    AlreadyRequested(String),
    #[error("no removal is requested")]
    NothingToCancel,
    #[error(transparent)]
    NoFacts(#[from] NoFacts),
}

/// Acts on a new request.
pub(crate) fn handle(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Some(value) = request::unhandled(cx, REQUEST) else { return Ok(None) };
    if let Some(plan) = request::ignore_repeated(cx, plan, REQUEST, value)? {
        return Ok(Some(plan));
    }
    let mut jobs = cx.record.jobs.clone();
    let result = apply(cx, value).map(|removal| {
        let fact = match &removal {
            Some(removal) => format!("the removal of datacenter {} is requested", removal.datacenter),
            None => "the removal of this datacenter is cancelled".to_owned(),
        };
        jobs.removal = removal;
        fact
    });
    request::record(cx, plan, REQUEST, value, jobs, result).map(Some)
}

/// The removal after this request, or the refusal.
fn apply(cx: &Context<'_>, value: &str) -> Result<Option<Removal>, Refusal> {
    let parsed = JobRequest::parse(value).ok().filter(|parsed| parsed.scope.is_none());
    let Some(parsed) = parsed else { return Err(Refusal::Malformed) };
    match (cx.record.jobs.removal.clone(), parsed.cancel) {
        (Some(removal), _) if removal.finished => Err(Refusal::AlreadyRemoved(removal.datacenter)),
        (Some(_), true) if last_member_may_be_leaving(cx.record) => Err(Refusal::LastMemberLeaves),
        (Some(_), true) => Ok(None),
        (Some(removal), false) => Err(Refusal::AlreadyRequested(removal.datacenter)),
        (None, true) => Err(Refusal::NothingToCancel),
        (None, false) => {
            let facts = facts(cx.world, cx.record)?;
            let mut removal = Removal::default();
            removal.datacenter.clone_from(&facts.ring.own);
            removal.request = request::digest(value);
            removal.urgent = parsed.now;
            removal.dependent = facts.summary.dependent.clone();
            removal.placement.clone_from(&facts.summary.placement);
            removal.unrepaired = facts.summary.dependent.count == 0;
            Ok(Some(removal))
        }
    }
}

fn last_member_may_be_leaving(record: &ClusterState) -> bool {
    let kind = record.intent.as_ref().map(|intent| &intent.kind);
    record.members.len() == 1 && matches!(kind, Some(OperationKind::Decommission { granted: true, .. }))
}

/// Records a change of the keyspaces that have replicas here, and starts or ends their repair.
pub(crate) fn follow_repair(
    cx: &Context<'_>,
    plan: &Plan,
    recorded: &Removal,
    summary: &KeyspaceSummary,
) -> Result<Option<Plan>, Outranked> {
    let dependent = &summary.dependent;
    let mut removal = recorded.clone();
    let mut started = None;
    let name = &recorded.datacenter;
    let fact = if *dependent != recorded.dependent {
        note_change(&mut removal, summary);
        let unit = cx.world.traits.terms.replicated_unit;
        format!("the number of {unit}s with replicas in datacenter {name} is now {}", dependent.count)
    } else if dependent.count == 0 {
        return Ok(None);
    } else if summary.placement != recorded.placement
        || (summary.only_here > 0 && recorded.repair != RemovalRepair::Due)
    {
        removal.placement.clone_from(&summary.placement);
        removal.repair = RemovalRepair::Due;
        format!("the replicas outside datacenter {name} have changed: an earlier repair does not cover them")
    } else if summary.only_here > 0 {
        // A repair would finish without having copied that data anywhere.
        return Ok(None);
    } else if recorded.repair == RemovalRepair::Due && rebuild::is_awaited(cx.world, cx.record) {
        // It would stream all data to members that are about to leave, and that were never ready for clients.
        removal.repair = RemovalRepair::Over;
        removal.unrepaired = true;
        format!("datacenter {name} was never rebuilt: it is not repaired before its removal")
    } else if recorded.repair == RemovalRepair::Due {
        // It covers everything that an unfinished repair would.
        let trigger = if recorded.urgent { Trigger::UrgentRequest } else { Trigger::Request };
        started = Some(run::new(cx, JobKind::FullRepair, trigger, None));
        removal.repair = RemovalRepair::Started;
        format!("starting a repair across datacenters before datacenter {name} is removed")
    } else if recorded.repair == RemovalRepair::Started && cx.record.jobs.repair.as_ref().is_some_and(is_complete) {
        removal.repair = RemovalRepair::Over;
        format!("the repair before the removal of datacenter {name} has finished")
    } else {
        return Ok(None);
    };
    let change = |record: &mut ClusterState| {
        record.jobs.removal = Some(removal);
        if let Some(run) = started {
            record.jobs.repair = Some(run);
        }
    };
    cx.write(plan.clone(), change, Rule::RepairInTime, fact).map(Some)
}

/// Whether the last repair is unfinished, and will count once it has finished.
pub(crate) fn is_repairing(record: &ClusterState) -> bool {
    run::active(record, JobKind::FullRepair).is_some_and(covers_everything)
}

/// Cancels an unfinished repair. With no user keyspace here, it would only start over after each decommission.
pub(crate) fn cancel_repair(record: &mut ClusterState) {
    if let Some(run) = record.jobs.repair.as_mut().filter(|run| run.state == RunState::Active) {
        run.state = RunState::Cancelled;
    }
}

fn is_complete(run: &RunRecord) -> bool {
    run.state == RunState::Finished && covers_everything(run)
}

/// A scheduled repair leaves out the tables that the policy excludes.
fn covers_everything(run: &RunRecord) -> bool {
    run.scope.is_none() && !is_scheduled(&run.job)
}

/// Members report only a count and a digest, so another set of the same size has both lost and gained a keyspace.
fn note_change(removal: &mut Removal, summary: &KeyspaceSummary) {
    let dependent = &summary.dependent;
    if dependent.count <= removal.dependent.count {
        removal.shrunk = true;
        removal.unrepaired |= removal.repair != RemovalRepair::Over;
    }
    if dependent.count >= removal.dependent.count {
        removal.repair = RemovalRepair::Due;
        removal.approved = false;
        removal.round = removal.round.saturating_add(1);
    }
    removal.dependent = dependent.clone();
    removal.placement.clone_from(&summary.placement);
}
