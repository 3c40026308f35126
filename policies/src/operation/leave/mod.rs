//! Decommissions a member. The operation is opened, granted in a second write, and only then commanded.

mod begin;
mod stage;

pub(crate) use begin::begin;

use super::{admin, hand_over, streaming_status};
use crate::assess::peers::PeersSay;
use crate::assess::recovery::repair_after_decommission;
use crate::assess::removal;
use crate::guard::Blocked;
use crate::job::{cleanup, old_data};
use crate::plan::record::without_voter;
use crate::plan::{Decision, Plan, Rule};
use crate::reconcile::marks;
use crate::world::Context;
use protocol::command::CommandKind;
use protocol::database::DatabasePhase;
use protocol::id::{DatabaseIdentity, PilotName, Voter};
use protocol::record::{ClusterState, Operation, OperationKind, Retirement};
use stage::Stage;

/// An open decommission.
#[derive(Clone, Copy)]
pub(crate) struct Leaving<'a> {
    pub(crate) intent: &'a Operation,
    pub(crate) leaver: &'a Voter,
    pub(crate) identity: &'a DatabaseIdentity,
    /// The cluster state allows the command, so it may have been sent.
    pub(crate) granted: bool,
}

/// Plans the next step, until the peers have confirmed the decommission and the database has stopped.
pub(crate) fn advance(cx: &Context<'_>, plan: Plan, leaving: Leaving<'_>) -> Decision {
    let Leaving { intent, leaver, identity, granted } = leaving;
    let (name, operation) = (&leaver.name, &intent.operation);
    match stage::stage(cx, leaving) {
        Stage::Down => cx.retire(plan, name, "cannot finish its decommission"),
        Stage::Unreachable => {
            Ok(plan.wait(name, Rule::UnknownHolds, "its pilot is unreachable; the decommission may still be running"))
        }
        Stage::PodMissing => Ok(plan.wait(
            name,
            Rule::UnfinishedLeave,
            "waiting for its pod to be recreated to continue the decommission",
        )),
        Stage::Blocked(blocked) => Ok(blocked.explain(plan, name)),
        Stage::OnHold(Blocked { rule, why, .. }) => {
            Ok(plan.wait(name, rule, format!("the decommission is on hold: {why}")))
        }
        Stage::Postponed(Blocked { rule, why, .. }) => {
            let change = |record: &mut ClusterState| {
                record.intent = None;
                if granted {
                    cleanup::invalidate(record);
                    repair_after_decommission(cx.world, record, name);
                }
            };
            cx.write(plan, change, rule, format!("decommission of {name} postponed: {why}"))
        }
        Stage::ScaledOutAgain => {
            let fact = format!("decommission of {name} cancelled: the replica count was raised before it started");
            cx.close_operation(plan, Rule::LeaveByGrant, fact)
        }
        Stage::Draining => Ok(admin::drain(cx, plan, name)),
        Stage::HandingOver(progress) => Ok(hand_over::advance(cx, plan, name, progress, Rule::LeaveByGrant)),
        Stage::AwaitingClients(why) => Ok(plan.wait(name, Rule::LeaveByGrant, why)),
        Stage::ReadyForGrant => {
            let mut fact =
                "enough members remain and all are serving: recording that the decommission may start".to_owned();
            if let Some(count @ 1..) = cx.world.health(name).and_then(|health| health.running_transactions) {
                fact.push_str(&format!(", although {count} of its clients have not finished"));
            }
            let change = |record: &mut ClusterState| {
                grant(record);
                old_data::record_decommission(record, identity, is_in_step(cx, name));
            };
            cx.write(plan, change, Rule::LeaveByGrant, fact)
        }
        Stage::Granted(report) => {
            let kind = CommandKind::Decommission { identity: identity.clone() };
            let fact = "enough members remain and all are serving: starting the decommission";
            Ok(plan.order((name, report), operation, kind, Rule::LeaveByGrant, fact))
        }
        Stage::Decommissioning { report, peers } => {
            let peers = match peers {
                PeersSay::Unsettled(views) => format!("; {views}"),
                PeersSay::Gone | PeersSay::Normal => String::new(),
            };
            Ok(plan.wait(name, Rule::PeersDecide, format!("{}{peers}", streaming_status(name, report))))
        }
        Stage::LeftButRestarting(report) => {
            let fact =
                "it has left the cluster but its database keeps restarting: stopping it before its host ID is retired";
            Ok(plan.order((name, report), operation, CommandKind::EndAfterLeave, Rule::PeersDecide, fact))
        }
        Stage::Left if cx.record.members.len() == 1 => {
            let fact = format!("{name}, the last member, has left the cluster: retiring host ID {identity}");
            cx.write(plan, |record| retire(record, leaving), Rule::PeersDecide, fact)
        }
        Stage::Left => {
            let fact =
                format!("the other members confirm that {name} has left the cluster: retiring host ID {identity}");
            cx.write(plan, |record| retire(record, leaving), Rule::PeersDecide, fact)
        }
        Stage::PvcNotRetired { claim, annotations } => marks::annotate(plan, cx.world, name, claim, annotations),
        Stage::DecommissioningAgain => {
            Ok(plan.wait(name, Rule::PeersDecide, "it reappeared in the cluster and is decommissioning again"))
        }
        Stage::DatabaseNotStopped(report) => {
            let fact = "decommissioned: stopping its database";
            Ok(plan.order((name, report), operation, CommandKind::EndAfterLeave, Rule::PeersDecide, fact))
        }
        Stage::PodTerminating => {
            Ok(plan.wait(name, Rule::LeaveByGrant, "decommissioned; waiting for its pod to terminate"))
        }
        Stage::PodNotDeleted => {
            Ok(plan.wait(name, Rule::LeaveByGrant, "decommissioned; waiting for Kubernetes to delete its pod"))
        }
        Stage::Complete => {
            let fact = format!("{name} is decommissioned: operation {operation} is complete");
            cx.close_operation(plan, Rule::LeaveByGrant, fact)
        }
    }
}

/// Whether the member serves as a part of the cluster. Any other may have writes that exist nowhere else.
fn is_in_step(cx: &Context<'_>, name: &PilotName) -> bool {
    let serves = cx.world.live_report(name).is_some_and(|report| report.database.phase == DatabasePhase::Serving);
    serves && cx.world.admin(name).is_none_or(|report| report.diverged.is_none())
}

fn grant(record: &mut ClusterState) {
    if let Some(Operation { kind: OperationKind::Decommission { granted, .. }, .. }) = &mut record.intent {
        *granted = true;
    }
}

fn retire(record: &mut ClusterState, leaving: Leaving<'_>) {
    let Voter { name, claim } = leaving.leaver;
    let retirement =
        Retirement { name: name.clone(), claim: claim.clone(), operation: leaving.intent.operation.clone() };
    record.members.remove(name);
    if !leaving.granted {
        // An earlier grant may have been withdrawn.
        old_data::record_decommission(record, leaving.identity, false);
    }
    record.retired.insert(leaving.identity.clone(), retirement);
    if record.members.is_empty() && removal::is_approved(record) {
        // Its pilot keeps its vote. Without any voter, the cluster state could never be written again.
        removal::finish(record);
    } else {
        without_voter(record, name);
    }
}
