//! Sets the replica count of each StatefulSet.
//!
//! Kubernetes terminates all pods above the replica count at once, and gives their members only the grace period to
//! decommission. If that could take down more than one member, the StatefulSet keeps its pods and the target is noted
//! beside the replica count ([`Size`]). The members then leave one at a time, and the count falls with each.

use super::stuck_scale_out;
use crate::assess::peers::{PeersSay, peers_say, without_pod_beyond_the_size};
use crate::assess::rollout::{self, not_before_the_roll};
use crate::assess::size::{self, with_whom_is_replaced};
use crate::assess::spares::pods_for_takeover;
use crate::guard::scale_in;
use crate::plan::record::{SIZE_REFUSED, record_refusal, refusal_is_recorded};
use crate::plan::{Action, Plan, Rule, Verdict};
use crate::world::declared_size::MEMBERS;
use crate::world::{Context, ObservedState, Outranked, SetFacts, Size};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::{ClusterState, Condition, MemberRecord, OperationKind};
use protocol::request::PREFIX;

/// Tells of a size that the document asks for and the cluster never has; and no more of one when it is as the document asks.
pub(crate) fn refuse(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    if world.set.requests.get(MEMBERS).is_some_and(|text| text.parse::<u32>().is_err()) {
        let why = format!("annotation {PREFIX}{MEMBERS} is not a number: correct or remove it");
        plan.note(Verdict::Refuse, &world.set.object.name, Rule::Bounds, why);
    }
    let Some(wanted) = world.requested_size() else { return Ok(None) };
    let asked = match world.racks.fixed_total() {
        Some(_) => format!("the pools have {wanted} members in total"),
        None if world.annotated_size() == Some(wanted) => format!("`members` is {wanted}"),
        None if world.annotated_size().is_some() => format!("a rule has requested {wanted} members"),
        None => format!("`spec.members` is {wanted}"),
    };
    let said = record.condition(SIZE_REFUSED);
    if let Some(refused) = size::never(cx, wanted) {
        let message = format!("{asked}, but {}", refused.why);
        // Also where a pod that was to join or to end for another size has been answered: one refusal is told at a time.
        // Pools are refused for several reasons in turn, and nothing else refuses their sizes.
        let is_stale = |said: &Condition| {
            world.racks.fixed_total().is_some() && said.reason != Rule::OneVersion.word() && said.message != message
        };
        if said.is_some_and(|said| !is_stale(said)) {
            plan.note(Verdict::Refuse, &world.set.object.name, refused.rule, message);
            return Ok(None);
        }
        let change = |record: &mut ClusterState| record_refusal(record, refused.rule, &message);
        return cx.write(plan.clone(), change, refused.rule, message.clone()).map(Some);
    }
    let over =
        |said: &Condition| said.reason != Rule::OneVersion.word() || not_before_the_roll(world, record).is_none();
    if world.replicas() != wanted || !said.is_some_and(over) {
        return Ok(None);
    }
    // The refused replica count has been set back, so the condition is all that is left of it. The next operation clears it.
    if world.has_adopted_pools() {
        return Ok(None);
    }
    let change = |record: &mut ClusterState| record.say_no_more(SIZE_REFUSED);
    cx.write(
        plan.clone(),
        change,
        Rule::DocumentSize,
        format!("{asked} and the replica count matches: clearing the SizeRefused condition"),
    )
    .map(Some)
}

/// Gives the next set the size that it is to have now.
pub(crate) fn give(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    for set in world.sets().filter(|set| set.start > 0) {
        let is_before = |name: &&PilotName| name.set() == set.object.name && name.ordinal() < Some(set.start);
        if let Some(first) = record.members.keys().find(is_before) {
            let why = format!(
                "{first} is a member, but the StatefulSet's ordinals start at {}: revert `spec.ordinals.start`",
                set.start
            );
            plan.note(Verdict::Refuse, &set.object.name, Rule::Bounds, why);
        }
    }
    let (wanted, refused) = size::requested_or_refused(cx);
    let refused = refused
        .map(|found| (found.rule, format!("cannot change the replica count to {}: {}", world.wanted(), found.why)));
    if let Some((rule, message)) = &refused
        && !refusal_is_recorded(record, message)
    {
        let change = |r: &mut ClusterState| record_refusal(r, *rule, message);
        return cx.write(plan.clone(), change, *rule, message.clone()).map(Some);
    }
    // An adopted pool's replica count is the only record of its request, which has to outlast a wait for the other pools.
    let keeps_requests = world.has_adopted_pools() && world.racks.refused.is_some();
    let target = |set: &SetFacts| match set.wanted() {
        requested @ 1.. if keeps_requests => requested,
        _ => wanted.of(&set.object.name),
    };
    let give = |set: &SetFacts| give_to(cx, plan, set, target(set), refused.clone());
    world.sets().map(give).find_map(Result::transpose).transpose()
}

fn give_to(
    cx: &Context<'_>,
    plan: &mut Plan,
    set: &SetFacts,
    requested: u32,
    refused: Option<(Rule, String)>,
) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let mut wanted = size::with_spares(record, set, requested);
    let needed = set.including(need_pods(world, record)).max(set.including(pods_for_takeover(record).iter()));
    let kept = if needed <= set.replicas {
        needed.max(set.including(in_use(world, record)).min(set.replicas))
    } else if wanted != set.replicas || have_to_stay(cx) {
        needed
    } else {
        0
    };
    let present = set.replicas.max(kept);
    if let Some(why) = rollout::not_before_the_roll(world, record).filter(|_| wanted > present) {
        plan.note(
            Verdict::Wait,
            &set.object.name,
            Rule::OneVersion,
            format!("scaling to {wanted} members is postponed: {why}"),
        );
        wanted = present;
    }
    let size = Size { now: wanted.max(kept), wanted: wanted.min(requested) };
    if let Some(postponed) = stuck_scale_out::postponed_size(cx, set, size, kept) {
        return stuck_scale_out::hold(cx, plan, set, postponed);
    }
    if (size.now, size.note()) == (set.replicas, set.noted) {
        return Ok(None);
    }
    if let Some(why) = world.sizes_refused.get(&set.object.uid) {
        let fact = format!("the Kubernetes API rejected scaling the StatefulSet to {} replicas: {why}", size.now);
        plan.note(Verdict::Refuse, &set.object.name, Rule::UnknownHolds, fact);
        return Ok(None);
    }
    let fact = if size.now > wanted {
        format!("keeping {} replicas until decommissions have reduced the cluster to {wanted} members", size.now)
    } else if wanted > requested {
        format!("setting the replica count to {wanted} (was {}): {requested} requested, and the spares", set.replicas)
    } else {
        format!("setting the replica count to {wanted} (was {})", set.replicas)
    };
    let (verdict, rule, fact) = match refused {
        Some((rule, message)) => (Verdict::Refuse, rule, format!("{message}; {fact}")),
        None if size.now > wanted => (Verdict::Act, Rule::UnfinishedLeave, fact),
        None if wanted > requested => (Verdict::Act, Rule::ReplaceFromCopies, fact),
        None => (Verdict::Act, Rule::DocumentSize, fact),
    };
    let target = set.object.target(world.epoch)?;
    let mut plan = plan.clone().act(Action::Scale(target, size), &set.object.name, rule, fact);
    if let Some(reason) = plan.reasons.last_mut() {
        reason.verdict = verdict;
    }
    Ok(Some(plan))
}

/// Of those, who may need a pod yet: all but one without a pod whom nobody has in the ring any more.
fn need_pods<'a>(world: &'a ObservedState, record: &'a ClusterState) -> impl Iterator<Item = &'a PilotName> {
    let is_gone = |name: &PilotName, member: &MemberRecord| {
        without_pod_beyond_the_size(world, name) && peers_say(world, record, name, &member.identity) == PeersSay::Gone
    };
    with_whom_is_replaced(record)
        .filter(move |name| !record.members.get(*name).is_some_and(|member| is_gone(name, member)))
}

/// Whose pods are of use yet: whom an operation is about, and who may be a member any moment.
fn in_use<'a>(world: &'a ObservedState, record: &'a ClusterState) -> impl Iterator<Item = &'a PilotName> {
    let phase = |name: &PilotName| world.live_report(name).map(|report| report.database.phase);
    let runs = move |name: &&PilotName| {
        matches!(
            phase(name),
            Some(DatabasePhase::Starting | DatabasePhase::Joining | DatabasePhase::Serving | DatabasePhase::Leaving)
        )
    };
    // It would fail for ever, and nothing else begin: its join is given up when its pod has ended.
    let fails_to_join = |kind: &&OperationKind| {
        matches!(kind, OperationKind::Join { joiner, .. } if matches!(
            phase(&joiner.name),
            Some(DatabasePhase::Restarting | DatabasePhase::CrashLooping | DatabasePhase::JoinFailed)
        ))
    };
    let operation = record.intent.as_ref().map(|intent| &intent.kind).filter(|kind| !fails_to_join(kind));
    world.pilots.keys().filter(runs).chain(operation.map(|kind| &kind.subject().name))
}

/// Whether members beyond the size cannot be left to leave while their pods end.
fn have_to_stay(cx: &Context<'_>) -> bool {
    let Context { world, record, .. } = *cx;
    // The size was kept before, and somebody has set it since.
    world.set.noted.is_some()
        // Another rack may have its turn before.
        || world.racks.are_in_use()
        || scale_in::more_than_one_may_end(world, record)
        || scale_in::may_start(cx).is_err_and(|blocked| blocked.rule != Rule::UnknownHolds)
        || need_pods(world, record).any(|name| without_pod_beyond_the_size(world, name))
}
