//! Bootstraps a new member: one at a time, on the coordinator's command, confirmed by its peers.

mod begin;
pub(crate) mod failures;
mod old_data;
mod stage;

pub(crate) use begin::{begin, claim_for_takeover};

use super::streaming_status;
use crate::assess::peers::{PeersSay, peers_say};
use crate::assess::recovery::repair_after_join;
use crate::assess::{down, takeover};
use crate::job::recovery;
use crate::plan::record::{close_with_member, with_voter, without_voter};
use crate::plan::retirement::retire;
use crate::plan::{Decision, Plan, Rule};
use crate::reconcile::pods;
use crate::world::Context;
use protocol::command::{CommandKind, OldData};
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Uid, Voter};
use protocol::record::{ClusterState, OperationKind};
use protocol::report::Report;
use stage::{Stage, Withdrawal};

/// An open join or replacement.
#[derive(Clone, Copy)]
pub(crate) struct Joining<'a> {
    pub(crate) operation: &'a OperationId,
    pub(crate) joiner: &'a Voter,
    /// Data on its volume that is moved aside first.
    pub(crate) move_aside: Option<&'a OldData>,
    /// The lost member that it replaces. A replacement is not cancelled by a scale-in or a new PVC, because the lost
    /// member would stay in the ring indefinitely.
    pub(crate) replaces: Option<&'a DatabaseIdentity>,
}

/// Plans the next step, until the peers see the new member up and normal.
pub(crate) fn advance(cx: &Context<'_>, plan: Plan, joining: Joining<'_>) -> Decision {
    let Joining { joiner, .. } = joining;
    let name = &joiner.name;
    match stage::stage(cx, joining) {
        Stage::Joined { identity, votes } => {
            let change = |record: &mut ClusterState| {
                close_with_member(record, joiner, &identity);
                recovery::after_join(cx.world, record, joining.operation, name);
                if votes {
                    with_voter(record, joiner);
                }
            };
            let fact = format!("{name} has joined: its peers see host ID {identity} as up and normal");
            cx.write(plan, change, Rule::PeersDecide, fact)
        }
        Stage::ScaledInOutsideRing => {
            let fact = format!("the join of {name} is cancelled: it was scaled in and is not in the cluster");
            cx.write(plan, |record| abandon(record, joiner), Rule::JoinByGrant, fact)
        }
        Stage::ScaledInOwningData(identity) => {
            let fact = format!(
                "{name} was scaled in, but its host ID {identity} already owns data: it must be decommissioned"
            );
            cx.write(plan, |record| close_interrupted(cx, record, joiner, &identity), Rule::PeersDecide, fact)
        }
        Stage::ReplacementHasNewPvc { claim, replaces } => {
            let fact = format!("{name} has a new PVC: the replacement of host ID {replaces} continues on it");
            cx.write(plan, |record| move_replacement(record, name, claim, replaces), Rule::ReplaceByApproval, fact)
        }
        Stage::JoinHasNewPvc => {
            let fact = format!(
                "the join of {name} is cancelled: it has a new PVC, and its earlier attempt is not in the cluster"
            );
            cx.close_operation(plan, Rule::JoinByGrant, fact)
        }
        Stage::Unreachable => Ok(plan.wait(name, Rule::JoinByGrant, "the joining member's pilot has not reported")),
        Stage::Dead(identity) => {
            let change = |record: &mut ClusterState| match &identity {
                Some(identity) => {
                    close_with_member(record, joiner, identity);
                    retire(record, name);
                }
                None => abandon(record, joiner),
            };
            let fact = format!("the join of {name} is cancelled: it has been down for `replace.after`");
            cx.write(plan, change, Rule::ReplaceFromCopies, fact)
        }
        Stage::ExitedOwningData { identity, volume_is_empty } => {
            let volume = if volume_is_empty {
                "is empty: its data is lost"
            } else {
                "holds that data: it is recorded as a member"
            };
            let fact = format!("host ID {identity} owns data in the cluster, and the volume of {name} {volume}");
            let change = |record: &mut ClusterState| {
                // A member without data is replaced, which has its own repair.
                if volume_is_empty {
                    close_with_member(record, joiner, &identity);
                } else {
                    close_interrupted(cx, record, joiner, &identity);
                }
            };
            cx.write(plan, change, Rule::PeersDecide, fact)
        }
        Stage::KeptOutOfGroup(identity) => {
            let fact = format!("{name} has copied the data but cannot enter the group: recording it as a member");
            cx.write(plan, |record| close_with_member(record, joiner, identity), Rule::JoinByGrant, fact)
        }
        Stage::StaleMemberRuns(report) => {
            let fact = "its stale member is retired: stopping its database, to move the old data aside";
            Ok(plan.order((name, report), joining.operation, CommandKind::EndAfterLeave, Rule::ReplaceFromCopies, fact))
        }
        Stage::Bootstrapping { report, identity } => {
            Ok(plan.wait(name, Rule::PeersDecide, bootstrap_status(cx, name, report, identity.as_ref())))
        }
        Stage::Withdrawing(Withdrawal { rule, fact }) => Ok(plan.wait(name, rule, fact)),
        Stage::Withdrawn { withdrawal: Withdrawal { rule, fact }, volume_is_empty: true } => {
            cx.close_operation(plan, rule, fact)
        }
        Stage::Withdrawn { withdrawal: Withdrawal { rule, fact }, volume_is_empty: false } => {
            cx.write(plan, |record| abandon(record, joiner), rule, fact)
        }
        Stage::Blocked(blocked) => Ok(blocked.explain(plan, name)),
        Stage::PodOutdated(pod) => pods::recreate(plan, cx.world, name, pod),
        Stage::Ready { report, move_aside } => Ok(start(cx, plan, joining, report, move_aside)),
    }
}

/// A member that stays down, in a database that accepts no new member beside it.
fn down_voter_in_the_way<'a>(cx: &Context<'a>) -> Option<&'a PilotName> {
    if cx.world.database_rules().joins_beside_down_voter() {
        return None;
    }
    down::left_out(cx.world, cx.record).pop_first()
}

/// Closes the join of a member that went down as it came to own data.
fn close_interrupted(cx: &Context<'_>, record: &mut ClusterState, joiner: &Voter, identity: &DatabaseIdentity) {
    close_with_member(record, joiner, identity);
    repair_after_join(cx.world, record, &joiner.name);
}

/// Closes the join and remembers its PVC. The member may only have been cut off, and its pilot may forget which cluster
/// the data on that PVC belongs to.
fn abandon(record: &mut ClusterState, joiner: &Voter) {
    record.abandoned.insert(joiner.name.clone(), joiner.claim.clone());
    record.intent = None;
}

fn move_replacement(record: &mut ClusterState, name: &PilotName, claim: &Uid, replaces: &DatabaseIdentity) {
    without_voter(record, name);
    if let Some(intent) = &mut record.intent {
        let joiner = Voter { name: name.clone(), claim: claim.clone() };
        intent.kind = OperationKind::Replace { joiner, identity: replaces.clone() };
    }
}

fn bootstrap_status(
    cx: &Context<'_>,
    name: &PilotName,
    report: &Report,
    identity: Option<&DatabaseIdentity>,
) -> String {
    let peers = match identity.map(|identity| peers_say(cx.world, cx.record, name, identity)) {
        Some(PeersSay::Unsettled(views)) => format!(": {views}"),
        Some(PeersSay::Gone | PeersSay::Normal) | None => String::new(),
    };
    let back = takeover::is_back_in_the_ring(cx.world, cx.record).map_or(String::new(), |why| format!("; {why}"));
    format!("{}{peers}{back}", streaming_status(name, report))
}

/// An accepted command does not prove a successful start, so this is repeated for as long as the pilot requests one.
fn start(cx: &Context<'_>, plan: Plan, joining: Joining<'_>, report: &Report, move_aside: Option<OldData>) -> Plan {
    let cluster = cx.record.cluster.clone();
    let (kind, rule) = match joining.replaces {
        None => (CommandKind::Join { cluster, move_aside }, Rule::JoinByGrant),
        Some(identity) => {
            (CommandKind::Replace { cluster, identity: identity.clone(), move_aside }, Rule::ReplaceByApproval)
        }
    };
    let fact = "all members are serving and agree on the membership: starting the new member";
    plan.order((&joining.joiner.name, report), joining.operation, kind, rule, fact)
}
