//! Members whose pods follow a changed template: one operation at a time, within what may be unavailable.
//!
//! A pod is evicted, never deleted: users' budgets are asked. Its member drains, ends and returns on its claim, as after
//! any other end of a pod. Where it does not come back the operation stays open, and so does the roll, until the template
//! is mended or reverted: then the pod is outdated again, and is made anew.

use crate::assess::peers::{self, PeersSay, peers_say};
use crate::assess::rollout::disk_would_go;
use crate::assess::{availability, loss, size, upgrade};
use crate::guard::{budget, settling};
use crate::plan::record::{open, write};
use crate::plan::{Act, Decision, Plan, Rule, Verdict};
use crate::policy::Limits;
use crate::world::{PodFacts, RecordFacts, World};
use humantime::format_duration;
use protocol::database::DatabasePhase;
use protocol::id::{PilotName, Uid, Voter};
use protocol::record::{ClusterRecord, IntentKind};
use std::cmp::Reverse;

/// The member whose pod is made anew next.
struct Next<'a> {
    name: &'a PilotName,
    pod: &'a PodFacts,
    /// Nothing is lost with its pod.
    broken: bool,
    /// It serves, and others see it.
    serves: bool,
    /// All say that it is down.
    down: bool,
}

fn next<'a>(world: &'a World, record: &'a ClusterRecord) -> Option<Next<'a>> {
    if world.set.rolls_itself {
        // Two who restart members would take two of them away at once.
        return None;
    }
    let offered = upgrade::offered(world);
    let lost = loss::all_lost_names(world, record);
    let outdated = record.members.keys().filter_map(|name| {
        let pod = world.pods.get(name).filter(|p| !p.terminating && world.is_outdated(p))?;
        let stays =
            !availability::is_broken(world, name, pod) && upgrade::template_refused(world, &offered, name).is_some();
        // Who has lost its data does not come back in whatever pod: it is replaced first. And whose disk would go with its pod keeps it.
        let kept = lost.contains(name) || disk_would_go(world, name).is_some();
        (world.declares(name) && !stays && !kept).then_some((name, pod))
    });
    let outdated: Vec<_> = outdated.collect();
    if outdated.is_empty() {
        return None;
    }
    let away = availability::away(world, record, None);
    // One that is broken costs nothing to make anew. Then who is away: perhaps until it is made anew, and as long as it is nobody else
    // may be; of several first who is down, as the others may have to wait for that. Then whoever runs the oldest version: what the new
    // image holds is known only when a pod has it, and where that is too old for some members it is not yet for this one. Then rack
    // by rack the highest ordinal, as Kubernetes rolls.
    let outdated = outdated.into_iter().map(|(name, pod)| {
        let (broken, serves) = (availability::is_broken(world, name, pod), !away.contains_key(name));
        Next { name, pod, broken, serves, down: !serves && availability::serves_nobody(world, record, name) }
    });
    outdated.min_by_key(|next| {
        (
            !next.broken,
            next.serves,
            !next.down,
            upgrade::line(world, next.name),
            Reverse((next.name.set(), next.name.ordinal())),
        )
    })
}

/// Whether the pod of a member that is broken, or away, has to be made anew.
pub(crate) fn mend(plan: Plan, limits: Limits, world: &World, facts: &RecordFacts) -> Decision {
    let refused = |next: &Next<'_>| world.evictions_refused.contains_key(&next.pod.object.uid);
    match next(world, &facts.record).filter(|next| !refused(next)) {
        Some(next) if next.broken => restart(plan, limits, world, facts, &next),
        Some(next) if !next.serves => {
            // Where that has to wait everything else has its turn.
            let begun = restart(plan.clone(), limits, world, facts, &next)?;
            Ok(if begun.act.is_some() { begun } else { plan })
        }
        Some(_) | None => Ok(plan),
    }
}

/// Whether some member's pod has to be made anew, and whose is the next.
pub(crate) fn begin(plan: Plan, limits: Limits, world: &World, facts: &RecordFacts) -> Decision {
    match next(world, &facts.record) {
        Some(next) => restart(plan, limits, world, facts, &next),
        None => Ok(plan),
    }
}

/// Begins the restart of this one unless it has to wait.
fn restart(mut plan: Plan, limits: Limits, world: &World, facts: &RecordFacts, next: &Next<'_>) -> Decision {
    let record = &facts.record;
    let Next { name, pod, broken, .. } = *next;
    if let Some(why) = world.evictions_refused.get(&pod.object.uid) {
        return Ok(plan.wait(name, Rule::RollInBudget, put_off(why)));
    }
    if !broken {
        let broken = availability::broken_on_the_present_template(world, record);
        let all_come_up = broken.is_empty();
        if broken.len() >= usize::try_from(limits.rollout.stop_after).unwrap_or(usize::MAX) {
            let names = broken.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            let fact = format!(
                "rollout stopped: {names} failed to start with the current pod template. Fix or revert the \
                     template"
            );
            plan.note(Verdict::Refuse, name, Rule::RollStops, fact);
            return Ok(plan);
        }
        if let Some(why) = settling(limits.rollout.settle, world) {
            return Ok(plan.wait(name, Rule::Settle, why));
        }
        if let Some(why) = budget::over_budget(limits, world, record, name) {
            return Ok(plan.wait(name, Rule::RollInBudget, why));
        }
        // One that ends again and again serves in between.
        if next.serves && all_come_up && world.steady_for < limits.rollout.settle {
            let settle = format_duration(limits.rollout.settle);
            let why = format!("waiting until restarted members have served for {settle} (`rollout.settle`)");
            return Ok(plan.wait(name, Rule::Settle, why));
        }
    }
    if world.patience {
        return Ok(plan.wait_one_old_lease(name));
    }
    let Some(member) = record.members.get(name) else {
        return Ok(plan);
    };
    let kind = IntentKind::Restart {
        member: Voter { name: name.clone(), claim: member.claim.clone() },
        pod: pod.object.uid.clone(),
    };
    let fact = format!("restarting {name}: its pod template is outdated");
    write(plan, world, facts, |r| open(r, world, kind), Rule::RollInBudget, fact)
}

/// A restart, until the member serves in a new pod and its peers see that.
pub(crate) fn carry_on(
    plan: Plan,
    limits: Limits,
    world: &World,
    facts: &RecordFacts,
    member: &Voter,
    old: &Uid,
) -> Decision {
    let record = &facts.record;
    let name = &member.name;
    let end = |plan: Plan, rule: Rule, fact: String| write(plan, world, facts, |r| r.intent = None, rule, fact);
    let wanted = world.declares(name);
    let Some(pod) = world.pods.get(name) else {
        if !wanted {
            return end(plan, Rule::RollInBudget, format!("restart of {name} cancelled: it is being scaled in"));
        }
        return Ok(plan.wait(name, Rule::RollInBudget, "waiting for its new pod to be created"));
    };
    if pod.object.uid == *old {
        if pod.terminating {
            if !wanted {
                return end(plan, Rule::RollInBudget, format!("restart of {name} cancelled: it is being scaled in"));
            }
            return Ok(plan.wait(name, Rule::RollInBudget, "waiting for its old pod to terminate"));
        }
        if world.revision_for(pod).is_none() {
            return Ok(plan.wait(
                name,
                Rule::UnknownHolds,
                "waiting for the StatefulSet controller to observe the latest pod template",
            ));
        }
        if !world.is_outdated(pod) {
            return end(
                plan,
                Rule::RollInBudget,
                format!("restart of {name} cancelled: the pod template was reverted"),
            );
        }
        if let Some(why) = disk_would_go(world, name) {
            return end(plan, Rule::UnknownDataStays, format!("{name}: {why}"));
        }
        if let Some(why) = world.evictions_refused.get(&pod.object.uid) {
            // Nothing has begun. Under an open operation nothing else would: no join, no leave, no other restart.
            return end(plan, Rule::RollInBudget, format!("restart of {name} postponed: {}", put_off(why)));
        }
        if !availability::is_broken(world, name, pod)
            && let Some(why) = upgrade::template_refused(world, &upgrade::offered(world), name)
        {
            return end(plan, Rule::VersionFits, format!("{name} is not restarted: {why}"));
        }
        if pod.object.stamp < world.epoch {
            let target = pod.object.target(world.epoch)?;
            return Ok(plan.act(
                Act::StampPod(target),
                name,
                Rule::StampFirst,
                "recording the current coordinator's epoch on its pod",
            ));
        }
        if !availability::is_broken(world, name, pod)
            && let Some(why) = budget::over_budget(limits, world, record, name)
        {
            // Nothing has begun, and who is away may need an operation of its own.
            return end(plan, Rule::RollInBudget, format!("restart of {name} postponed: {why}"));
        }
        let target = pod.object.target(world.epoch)?;
        return Ok(plan.act(
            Act::Evict(target),
            name,
            Rule::RollInBudget,
            "evicting its pod to apply the new pod template",
        ));
    }
    let phase = world.live_report(name).map(|r| r.database.phase);
    let serves = phase == Some(DatabasePhase::Serving);
    let identity = record.members.get(name).map(|m| &m.identity);
    let heard = match identity.map(|identity| peers_say(world, record, name, identity)) {
        // It has no peers to ask.
        _ if record.members.len() == 1 => String::new(),
        Some(PeersSay::Normal) => String::new(),
        Some(PeersSay::Unsettled(heard)) => format!(": {heard}"),
        Some(PeersSay::Gone) | None => ": the other members do not see it in the ring".to_owned(),
    };
    if serves && heard.is_empty() {
        return end(plan, Rule::PeersDecide, format!("restart of {name} is complete: it is serving in its new pod"));
    }
    let changed = !pod.terminating && world.is_outdated(pod);
    if changed
        && (availability::is_broken(world, name, pod) || budget::over_budget(limits, world, record, name).is_none())
    {
        let uid = pod.object.uid.clone();
        let fact = format!("{name} has not come back and the pod template has changed again: recreating its pod");
        return write(
            plan,
            world,
            facts,
            |r| {
                if let Some(IntentKind::Restart { pod, .. }) = r.intent.as_mut().map(|i| &mut i.kind) {
                    *pod = uid;
                }
            },
            Rule::RollInBudget,
            fact,
        );
    }
    if let Some(why) = loss::undecided(world, record) {
        // Whoever it is: it can tell nobody that this one is back.
        return end(plan, Rule::ReplaceByApproval, why);
    }
    let broken = availability::broken_on_the_present_template(world, record);
    let stops = if broken.contains(&name) {
        if broken.len() < usize::try_from(limits.rollout.stop_after).unwrap_or(usize::MAX) {
            let fact = format!(
                "{name} failed to start; the rollout continues until {} members have failed (`rollout.stopAfter`)",
                limits.rollout.stop_after
            );
            return end(plan, Rule::RollStops, fact);
        }
        Some(format!(
            "rollout stopped: {name} failed to start with the current pod template. Fix or revert the template"
        ))
    } else {
        pod.stuck.as_ref().filter(|_| !serves && !pod.terminating).map(|why| {
            format!(
                "rollout stopped: {name} cannot start in its new pod: {why}. Fix the cause or revert the pod template"
            )
        })
    };
    if let Some(fact) = stops {
        if size::wanted(limits, world, record).exclude(world, name) {
            // It would never leave: no other operation begins under this one.
            return end(
                plan,
                Rule::RollInBudget,
                format!("restart of {name} abandoned: it failed to start and is being scaled in"),
            );
        }
        let mut plan = plan;
        plan.note(Verdict::Refuse, name, Rule::RollStops, fact);
        return Ok(plan);
    }
    let now = phase.map_or("unreachable", peers::phase_word);
    Ok(plan.wait(name, Rule::PeersDecide, format!("{name} is {now} in its new pod{heard}")))
}

fn put_off(why: &str) -> String {
    format!("the eviction was refused ({why}) and will be retried")
}
