//! Who may begin to join, and what has to be so before.

use super::old_data;
use crate::assess::availability::not_all_serving;
use crate::assess::peers::{PeersSay, peers_say, phase_word, schema_unsettled};
use crate::assess::stranger::strangers;
use crate::assess::{racks, rollout, size, upgrade};
use crate::guard::settling;
use crate::plan::record::{open, record_refusal, refusal_is_recorded, with_voter, without_voter, write};
use crate::plan::{Act, Decision, Plan, Rule, Verdict};
use crate::policy::Limits;
use crate::reconcile::pods;
use crate::world::{Outranked, RecordFacts, Size, World};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Voter};
use protocol::order::{OrderKind, OrderName};
use protocol::record::{ClusterRecord, IntentKind, MemberRecord};
use protocol::report::Report;

/// Whether a new member may begin to join, and which.
pub(crate) fn begin(mut plan: Plan, limits: Limits, world: &World, facts: &RecordFacts) -> Decision {
    let record = &facts.record;
    let declared = world.declared();
    let wanted = size::wanted(limits, world, record);
    if let Some(stale) = record.roster.iter().find(|v| {
        !record.members.contains_key(&v.name) && !declared.contains(&v.name) && !world.pods.contains_key(&v.name)
    }) {
        let name = stale.name.clone();
        let fact = format!("{name} was scaled in before it joined: it is no longer a voting member");
        return write(plan, world, facts, |r| without_voter(r, &name), Rule::OneAtATime, fact);
    }
    for name in &declared {
        if let Some(member) = record.members.get(name) {
            if let Some(plan) = follow_to_another_claim(&plan, world, facts, name, member)? {
                return Ok(plan);
            }
            if let Some(why) = rollout::disk_would_go(world, name).filter(|_| world.live_report(name).is_some()) {
                plan.note(Verdict::Refuse, name, Rule::UnknownDataStays, why);
            }
            if let Some((rule, why)) = cannot_return(world, name, member) {
                plan.note(Verdict::Refuse, name, rule, why);
            }
            continue;
        }
        let Some(report) = world.live_report(name) else {
            plan.note(Verdict::Wait, name, Rule::JoinByGrant, "its pilot has not reported");
            continue;
        };
        let Some(claim) = report
            .about
            .claim
            .clone()
            .filter(|c| world.claims.get(name).is_some_and(|facts| &facts.object.uid == c && !facts.terminating))
        else {
            plan.note(Verdict::Wait, name, Rule::UnknownHolds, "its pilot has not reported the pod's current PVC yet");
            continue;
        };
        if world.pods.get(name).is_some_and(|p| p.terminating) {
            plan.note(Verdict::Wait, name, Rule::JoinByGrant, "its pod is terminating");
            continue;
        }
        if let Some(identity) = owns_data_already(world, record, name, report) {
            let member = MemberRecord { claim: claim.clone(), identity: identity.clone() };
            let voter = Voter { name: name.clone(), claim };
            let fact = format!(
                "{name} is serving with host ID {identity} and owns data in the ring: it is recorded as a member"
            );
            return write(
                plan,
                world,
                facts,
                |r| {
                    r.members.insert(name.clone(), member);
                    with_voter(r, &voter);
                },
                Rule::PeersDecide,
                fact,
            );
        }
        if let Some(operation) = stays_after_its_leave(record, report) {
            let (to, pod) = (name.clone(), report.about.pod.clone());
            let act = Act::Order { to, pod, operation, kind: OrderKind::EndAfterLeave };
            return Ok(plan.act(
                act,
                name,
                Rule::PeersDecide,
                "it was decommissioned and is needed again: stopping its old process",
            ));
        }
        if !report.database.wants_start {
            plan.note(
                Verdict::Wait,
                name,
                Rule::JoinByGrant,
                format!("it is {} and has not requested to join", phase_word(report.database.phase)),
            );
            continue;
        }
        if wanted.exclude(world, name) {
            // Its pod is there until others have left.
            continue;
        }
        let move_aside = match old_data::of_who_asks(world, record, report, &claim) {
            Ok(move_aside) => move_aside,
            Err((verdict, rule, why)) => {
                plan.note(verdict, name, rule, why);
                continue;
            }
        };
        let size = u32::try_from(record.members.len()).unwrap_or(u32::MAX);
        if size >= limits.max {
            let why = format!("it is blocked from starting: the policy allows at most {} members", limits.max);
            plan.note(Verdict::Refuse, name, Rule::Bounds, why);
            continue;
        }
        // It runs nothing yet, and what its pod was made from may be what kept others from running.
        if !world.set.rolls_itself
            && let Some(plan) = pods::make_anew(&plan, world, name)?
        {
            return Ok(plan);
        }
        // This holds nobody up: only the roll makes them one.
        if let Some(why) = upgrade::mixed(world, record) {
            if let Some(plan) = give_way_to_the_roll(&plan, world, facts, name, &why)? {
                return Ok(plan);
            }
            plan.note(Verdict::Wait, name, Rule::OneVersion, why);
            continue;
        }
        if let Some(why) = upgrade::keeps_out(world, record, report) {
            if let Some(plan) = give_way_to_the_roll(&plan, world, facts, name, &why)? {
                return Ok(plan);
            }
            plan.note(Verdict::Wait, name, Rule::OneVersion, why);
            continue;
        }
        if let Some(why) = racks::is_ahead(world, record, &wanted, name) {
            plan.note(Verdict::Wait, name, Rule::RacksBalanced, why);
            continue;
        }
        if world.patience {
            return Ok(plan.wait_one_old_lease(name));
        }
        if let Some(why) = settling(limits.settle, world) {
            return Ok(plan.wait(name, Rule::Settle, why));
        }
        if let Some(why) = not_all_serving(world, record, None) {
            return Ok(plan.wait(name, Rule::AllServing, why));
        }
        if let Some(why) = schema_unsettled(world, record, None) {
            return Ok(plan.wait(name, Rule::SchemaAgreed, why));
        }
        if let Some((identity, _)) = strangers(world, record).into_iter().next() {
            // It may be one of the next, and a member by the word of its peers.
            plan = plan.wait(
                name,
                Rule::OneAtATime,
                format!("the ring contains host ID {identity}, which is not a recorded member"),
            );
            continue;
        }
        let joiner = Voter { name: name.clone(), claim };
        let fact = format!("{name} begins to join: the cluster should have {} members", wanted.sum());
        return write(
            plan,
            world,
            facts,
            |r| open(r, world, IntentKind::Join { joiner, move_aside }),
            Rule::JoinByGrant,
            fact,
        );
    }
    Ok(plan)
}

/// Why a member that is held cannot start as who it was.
fn cannot_return(world: &World, name: &PilotName, member: &MemberRecord) -> Option<(Rule, String)> {
    let database = &world.live_report(name)?.database;
    if !database.wants_start {
        return None;
    }
    match database.volume.as_ref()? {
        VolumeState::Holds(found) if *found != member.identity => Some((
            Rule::UnknownDataStays,
            format!("its volume holds the data of host ID {found}, but its recorded host ID is {}", member.identity),
        )),
        VolumeState::Empty
        | VolumeState::Holds(_)
        | VolumeState::HoldsUnknown
        | VolumeState::Begun(_)
        | VolumeState::Unreadable => None,
    }
}

/// The identity as which this pilot's database serves although its join was given up: nobody had seen it come to own its
/// part, because it was cut off or ended in that moment. Whoever owns data is a member, and leaves like one.
fn owns_data_already(
    world: &World,
    record: &ClusterRecord,
    name: &PilotName,
    report: &Report,
) -> Option<DatabaseIdentity> {
    let identity = report.database.identity.as_ref().filter(|_| report.database.phase == DatabasePhase::Serving)?;
    // A copy of another member's volume says that it is that one.
    let anothers = record.members.values().any(|member| member.identity == *identity);
    let ours =
        report.about.cluster.as_ref() == Some(&record.cluster) && !record.retired.contains_key(identity) && !anothers;
    let seen = ours && peers_say(world, record, name, identity) == PeersSay::Normal;
    seen.then(|| identity.clone())
}

/// A pod that waits to join until a roll is through is not ready, and so may be all that a disruption budget lets be away: then
/// the roll would wait for it, too. The size is set back to the members there are, and its user asks again afterwards.
fn give_way_to_the_roll(
    plan: &Plan,
    world: &World,
    facts: &RecordFacts,
    name: &PilotName,
    why: &str,
) -> Result<Option<Plan>, Outranked> {
    let Some(set) = world.set_of(name) else { return Ok(None) };
    let size = set.including(facts.record.members.keys());
    let comes_after_all = name.ordinal().is_some_and(|ordinal| set.would_be_beyond(size, ordinal));
    if !comes_after_all || world.evictions_refused.is_empty() || world.sizes_refused.contains_key(&set.object.uid) {
        return Ok(None);
    }
    let message = format!(
        "{name} cannot join yet and would block the rollout through a PodDisruptionBudget: {why}; scale out again after the rollout"
    );
    if !refusal_is_recorded(&facts.record, &message) {
        let change = |r: &mut ClusterRecord| record_refusal(r, Rule::OneVersion, &message);
        return write(plan.clone(), world, facts, change, Rule::OneVersion, message.clone()).map(Some);
    }
    let target = set.object.target(world.epoch)?;
    let fact = format!("{message}; the replica count is reset to {size}");
    Ok(Some(plan.clone().act(Act::Scale(target, Size { now: size, wanted: size }), name, Rule::OneVersion, fact)))
}

/// The leave of who has left and still runs, because its pilot was not heard when that was over: it joins anew when it has ended.
fn stays_after_its_leave(record: &ClusterRecord, report: &Report) -> Option<OperationId> {
    let retired = record.retired.get(report.database.identity.as_ref()?)?;
    let told = report.mesh.obeyed.as_ref() == Some(&(retired.operation.clone(), OrderName::EndAfterLeave));
    (report.database.phase == DatabasePhase::Left && !told).then(|| retired.operation.clone())
}

/// A member that serves on another claim than the one that is recorded: its volume was bound to a new one, or restored there. It is
/// who it was, by the word of its peers; and it counts no more where it was. That it counts here is written next: to change both at once
/// would give two majorities that do not meet.
fn follow_to_another_claim(
    plan: &Plan,
    world: &World,
    facts: &RecordFacts,
    name: &PilotName,
    member: &MemberRecord,
) -> Result<Option<Plan>, Outranked> {
    let Some(report) = world.live_report(name).filter(|r| r.database.phase == DatabasePhase::Serving) else {
        return Ok(None);
    };
    let present = world.claims.get(name).filter(|claim| !claim.terminating).map(|claim| &claim.object.uid);
    let Some(claim) = present.filter(|claim| **claim != member.claim && report.about.claim.as_ref() == Some(claim))
    else {
        return Ok(None);
    };
    if report.database.identity.as_ref() != Some(&member.identity)
        || peers_say(world, &facts.record, name, &member.identity) != PeersSay::Normal
    {
        return Ok(None);
    }
    let fact = format!("{name} is serving with host ID {} on a different PVC: recording the new PVC", member.identity);
    let change = |r: &mut ClusterRecord| {
        if let Some(member) = r.members.get_mut(name) {
            member.claim = claim.clone();
        }
        without_voter(r, name);
    };
    write(plan.clone(), world, facts, change, Rule::PeersDecide, fact).map(Some)
}
