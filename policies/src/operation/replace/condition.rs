//! The `DataLost` condition: what is lost, and what the user can approve.

use crate::assess::approval::{self, APPROVE, Repairs, may_be_given_up, operation, repairing_operation, repairs};
use crate::assess::availability::not_all_serving;
use crate::assess::loss::{self, Lost};
use crate::assess::only_copies::OnlyCopies;
use crate::assess::peers::is_asked_to_leave;
use crate::assess::survivors::{self, NoRecovery, Recovery};
use crate::assess::voters::majority_is_lost;
use crate::assess::{cleanup, datacenters, takeover};
use crate::database::Replacement;
use crate::plan::record::DATA_LOST;
use crate::plan::{Decision, Plan, Rule, Verdict};
use crate::reconcile::absence::for_people;
use crate::world::wording::Wording;
use crate::world::{Context, ObservedState};
use protocol::command::CommandName;
use protocol::database::VolumeState;
use protocol::id::{OperationId, PilotName};
use protocol::record::{Approval, ClusterState, Condition, Missed, OperationKind};

/// Sets the condition for these lost members. Does nothing if there are none.
pub(super) fn report<L>(cx: &Context<'_, L>, plan: Plan, lost: &[Lost<'_>]) -> Decision {
    let Context { world, record, .. } = *cx;
    let Some(first) = lost.first() else { return Ok(plan) };
    if let Some((old, missed)) = lost.iter().find_map(|lost| Some((lost, lost.outlived?))) {
        return report_long_absence(cx, plan, lost, old, missed);
    }
    if world.traits.replacement == Replacement::RemoveThenAdd {
        return report_before_removal(cx, plan, first, lost);
    }
    let Wording { repair, remove_member, .. } = world.wording();
    let all = loss::names(lost, " and ");
    let nothing_to_approve = if lost.len() == record.members.len() {
        Some("and no other member has a replica, so replacement is impossible. Restore a backup into a new cluster")
    } else if !may_be_given_up(world, lost) {
        Some(
            "including any data without a replica elsewhere, and the remaining members may not form a database \
             quorum. Restore the volumes of all but one of them; until then no member is replaced",
        )
    } else {
        None
    };
    if let Some(why) = nothing_to_approve {
        return set(cx, plan, first.name, format!("the data of {all} is lost, {why}"), None);
    }
    let claim = &first.claim.object.name;
    let (operation, by_person, by_pilots) = match repairs(world, lost) {
        Repairs::NotNeeded => (operation(record, lost), String::new(), ""),
        Repairs::ByPerson => (operation(record, lost), format!("run {repair} on each of them, then "), ""),
        Repairs::ByPilots => {
            let then = " The pilots repair the other members first.";
            (repairing_operation(record, lost), String::new(), then)
        }
    };
    let (operation, isolation) = with_isolation(world, operation);
    let in_the_way = takeover::in_the_way(world, record, lost);
    let lies = match world.live_report(first.name).and_then(|report| report.database.volume.as_ref()) {
        Some(VolumeState::Holds(found)) => format!("its volume holds the data of retired host ID {found}"),
        Some(VolumeState::Empty | VolumeState::HoldsUnknown | VolumeState::Begun(_) | VolumeState::Unreadable)
        | None => "its volume is empty".to_owned(),
    };
    let mut message = if in_the_way.is_empty() {
        format!(
            "the data of {all} (host ID {}) is lost: {lies}. Make sure that its old process can never run again, then \
             approve the replacement: run `pilot approve {operation}`, or annotate PVC {claim} with \
             {APPROVE}={operation} yourself.{by_pilots}",
            first.member.identity
        )
    } else {
        let others = in_the_way.iter().map(|lost| lost.member.identity.as_str()).collect::<Vec<_>>().join(" and ");
        format!(
            "the data of {all} is lost, including any data without a replica elsewhere. To continue with the \
             remaining members, {by_person}remove {others} from the ring with {remove_member}. Make sure that \
             the old processes can never run again, then approve replacing the members one at a time: run `pilot \
             approve {operation}`, or annotate PVC {claim} with {APPROVE}={operation} yourself.{by_pilots}"
        )
    };
    message += &only_copies_warning(record);
    message += &isolation;
    message += &cleanup_hint(world, record, lost);
    message += &blocked_decommission_hint(world, record);
    if !loss::can_decide(record, lost) {
        message += " The mesh has lost its voting majority with these volumes, so all other operations wait for this \
             approval.";
    }
    set(cx, plan, first.name, message, Some(Approval { operation, claim: claim.clone() }))
}

/// What an approval gives up.
fn only_copies_warning(record: &ClusterState) -> String {
    let at_risk = OnlyCopies::of(record);
    if at_risk.is_empty() {
        return String::new();
    }
    format!(
        " The approval gives up rows of which the old volume may have the only copy: {at_risk}. If that volume still \
         exists, attach it again instead."
    )
}

/// The approval to offer, and the warning that goes with it while the topology lock cannot be claimed.
fn with_isolation(world: &ObservedState, operation: OperationId) -> (OperationId, String) {
    match datacenters::isolation(world) {
        Some(why) => (approval::isolated(&operation), format!(" {}", approval::isolation_warning(&why))),
        None => (operation, String::new()),
    }
}

/// Reports lost members that the database must drop, unless they are going to be replaced without approval.
fn report_before_removal<L>(cx: &Context<'_, L>, mut plan: Plan, first: &Lost<'_>, lost: &[Lost<'_>]) -> Decision {
    let Context { world, record, .. } = *cx;
    let Wording { voters, backup, nothing_lost, .. } = world.wording();
    let all = loss::names(lost, " and ");
    let available = if may_be_given_up(world, lost) { world.available() } else { None };
    let Some(available) = available else {
        if world.traits.regroups && lost.len() < record.members.len() {
            plan.note(Verdict::Wait, first.name, Rule::UnknownHolds, "its data is lost: waiting for the group to run");
            return Ok(plan);
        }
        let is_lost = |name: &&PilotName| lost.iter().any(|lost| lost.name == *name);
        let electors = world.database_rules().voters(world, record);
        let (gone, remaining): (Vec<_>, Vec<_>) = electors.into_iter().partition(is_lost);
        if gone.len() < remaining.len() && !majority_is_lost(world, lost) {
            let why = format!("its data is lost: waiting for a {} to be elected", world.traits.terms.leader);
            plan.note(Verdict::Wait, first.name, Rule::UnknownHolds, why);
            return Ok(plan);
        }
        let problem = format!("the data of {all} is lost, and with it the majority of the {voters}");
        let message = match survivors::best(world, record, lost) {
            Ok(recovery) => return propose_recovery(cx, plan, &problem, recovery),
            Err(NoRecovery::Waiting(why)) => format!(
                "{problem}. Attach their original PVCs again, or wait for a recovery from the best survivor to be proposed. The \
                 survivors cannot be compared yet: {why}"
            ),
            Err(NoRecovery::Impossible) => format!(
                "{problem}, so no member can be replaced. Restore the volumes, or restore a {backup} into a new \
                 cluster. The pilots never force a new cluster from a minority"
            ),
        };
        return set(cx, plan, first.name, message, None);
    };
    if approval::is_not_needed(world, record, lost) {
        let why = format!("its data is lost, and {nothing_lost}: it is replaced after the current operation");
        plan.note(Verdict::Wait, first.name, Rule::ReplaceFromCopies, why);
        return Ok(plan);
    }
    let why = if available {
        format!(
            "{}, but the mesh has lost its voting majority with these volumes. Make sure that the old processes can \
             never run again, then approve the replacement",
            capitalized(nothing_lost)
        )
    } else {
        world.database_rules().unavailable_data_advice(world)
    };
    let (operation, claim) = (operation(record, lost), &first.claim.object.name);
    let message = format!(
        "the data of {all} is lost. {why}: run `pilot approve {operation}`, or annotate PVC {claim} with \
         {APPROVE}={operation} yourself."
    );
    set(cx, plan, first.name, message, Some(Approval { operation, claim: claim.clone() }))
}

fn propose_recovery<L>(cx: &Context<'_, L>, plan: Plan, problem: &str, recovery: Recovery<'_>) -> Decision {
    let Recovery { survivor, claim, operation, comparison } = recovery;
    let claim = claim.object.name.clone();
    let message = format!(
        "{problem}. If their original PVCs can be attached again, that loses nothing; never attach an older copy. Otherwise \
         the cluster can start again from {survivor}, which loses every write that it has not applied, even if that was \
         acknowledged ({comparison}). Make sure that the old processes can never run again, then run `pilot approve \
         {operation}`, or annotate PVC {claim} with {APPROVE}={operation} yourself."
    );
    set(cx, plan, survivor, message, Some(Approval { operation, claim }))
}

fn capitalized(sentence: &str) -> String {
    match sentence.split_at_checked(1) {
        Some((first, rest)) => first.to_ascii_uppercase() + rest,
        None => sentence.to_owned(),
    }
}

/// Reports a member that was down too long to start on its data.
fn report_long_absence<L>(
    cx: &Context<'_, L>,
    plan: Plan,
    lost: &[Lost<'_>],
    old: &Lost<'_>,
    missed: Missed,
) -> Decision {
    let Context { world, record, .. } = *cx;
    let Wording { tombstone_lifetime, remove_member, .. } = world.wording();
    let (name, claim, start) = (old.name, &old.claim.object.name, approval::start_operation(record, old));
    let why = format!(
        "{name} is blocked from starting: it was down for at least {}, close to or beyond {tombstone_lifetime}, so its \
         data could bring deleted rows back.",
        for_people(&missed)
    );
    let (operation, mut message) = if may_be_given_up(world, lost) {
        let (replace, isolation) = with_isolation(world, repairing_operation(record, lost));
        // The replacement streams from every member in the ring.
        let in_the_way = takeover::in_the_way(world, record, lost).first();
        let out = in_the_way.map_or_else(String::new, |lost| {
            format!("remove {} from the ring with {remove_member}, then ", lost.member.identity)
        });
        let message = format!(
            "{why} To replace it, {out}run `pilot approve {replace}`, or annotate PVC {claim} with \
             {APPROVE}={replace} yourself. The pilots then repair the other members, move the old data aside and \
             stream from the replicas; data without another replica remains only in the old files. If you never \
             delete data, annotate the PVC with {APPROVE}={start} instead to start it on its old data."
        );
        (replace, message + &isolation + &cleanup_hint(world, record, lost))
    } else {
        let message = format!(
            "{why} Other members are down too, so it may hold the last replica of some data. To start it on its old \
             data, run `pilot approve {start}`, or annotate PVC {claim} with {APPROVE}={start} yourself. Deleted rows \
             may reappear."
        );
        (start, message)
    };
    message += &blocked_decommission_hint(world, record);
    set(cx, plan, name, message, Some(Approval { operation, claim: claim.clone() }))
}

/// Asks for a cleanup before a member is removed by hand. That hands token ranges to the remaining members, as a
/// decommission does, and no pilot can hold it back.
fn cleanup_hint(world: &ObservedState, record: &ClusterState, lost: &[Lost<'_>]) -> String {
    let survives = |name: &&PilotName| !lost.iter().any(|lost| lost.name == *name);
    let stale: Vec<&str> =
        cleanup::pending(world, record).into_iter().filter(survives).map(PilotName::as_str).collect();
    if stale.is_empty() || takeover::in_the_way(world, record, lost).is_empty() {
        return String::new();
    }
    let members = stale.join(", ");
    let Wording { remove_member, cleanup, .. } = world.wording();
    format!(" Before {remove_member}, run {cleanup} on {members}, or deleted rows may reappear.")
}

/// Explains how to end a running decommission, which cannot finish because it streams to every other member.
fn blocked_decommission_hint(world: &ObservedState, record: &ClusterState) -> String {
    let leaver = running_decommission(world, record).filter(|_| !world.traits.rebalances_itself);
    leaver.map_or_else(String::new, |leaver| {
        format!(
            " The decommission of {leaver} cannot finish meanwhile: run `kubectl delete pod {leaver}` to keep it as a \
             member."
        )
    })
}

/// The member that has begun to decommission. It can stay a member only in a new pod.
fn running_decommission<'a>(world: &ObservedState, record: &'a ClusterState) -> Option<&'a PilotName> {
    let intent = record.intent.as_ref()?;
    match &intent.kind {
        OperationKind::Decommission { leaver, .. } => {
            let report = world.live_report(&leaver.name)?;
            let obeyed = report.mesh.obeyed == Some((intent.operation.clone(), CommandName::Decommission));
            (obeyed || is_asked_to_leave(report, intent)).then_some(&leaver.name)
        }
        OperationKind::Initialize { .. }
        | OperationKind::Join { .. }
        | OperationKind::Replace { .. }
        | OperationKind::Restart { .. } => None,
    }
}

/// Writes the condition, or only notes the refusal if it is already recorded.
fn set<L>(
    cx: &Context<'_, L>,
    mut plan: Plan,
    name: &PilotName,
    message: String,
    approval: Option<Approval>,
) -> Decision {
    let condition = Condition {
        kind: DATA_LOST.to_owned(),
        status: true,
        reason: Rule::ReplaceByApproval.word().to_owned(),
        message: message.clone(),
        approval,
    };
    if cx.record.condition(DATA_LOST) == Some(&condition) {
        plan.note(Verdict::Refuse, name, Rule::ReplaceByApproval, message);
        return Ok(plan);
    }
    cx.write(plan, |r| r.say(condition), Rule::ReplaceByApproval, message)
}

/// Clears the condition once all members serve. A lost member that merely stops reporting does not clear it.
pub(super) fn clear(cx: &Context<'_>, plan: Plan) -> Decision {
    let Context { world, record, .. } = *cx;
    if record.condition(DATA_LOST).is_none() || not_all_serving(world, record, None).is_some() {
        return Ok(plan);
    }
    // Approvals and repairs for this loss must not count for a later one.
    let change = |r: &mut ClusterState| {
        r.next_operation += 1;
        r.say_no_more(DATA_LOST);
    };
    cx.write(plan, change, Rule::ReplaceByApproval, "all members are serving: clearing the DataLost condition")
}
