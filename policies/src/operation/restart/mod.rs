//! Members whose pods follow a changed template: one operation at a time, within what may be unavailable.
//!
//! A pod is evicted, never deleted: users' budgets are asked. Its member drains, ends and returns on its claim, as after
//! any other end of a pod. Where it does not come back the operation stays open, and so does the roll, until the template
//! is mended or reverted: then the pod is outdated again, and is made anew.

use crate::decide::{Limits, open, settling, write};
use crate::peers::{
    PeersSay, away, line_of, peers_say, phase_word, replication, rings, tells_what_depends_on_it,
    without_pod_beyond_the_size,
};
use crate::plan::{Act, Decision, Plan, Rule, Verdict};
use crate::world::{Outranked, PodFacts, RecordFacts, World};
use crate::{replace, size, stranger, upgrade};
use humantime::format_duration;
use protocol::database::DatabasePhase;
use protocol::id::{PilotName, Uid, Voter};
use protocol::record::{ClusterRecord, Intent, IntentKind};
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
    let lost = replace::all_lost_names(world, record);
    let outdated = record.members.keys().filter_map(|name| {
        let pod = world.pods.get(name).filter(|p| !p.terminating && world.is_outdated(p))?;
        let stays = !is_broken(world, name, pod) && upgrade::template_refused(world, &offered, name).is_some();
        // Who has lost its data does not come back in whatever pod: it is replaced first. And whose disk would go with its pod keeps it.
        let kept = lost.contains(name) || disk_would_go(world, name).is_some();
        (world.declares(name) && !stays && !kept).then_some((name, pod))
    });
    let outdated: Vec<_> = outdated.collect();
    if outdated.is_empty() {
        return None;
    }
    let away = away(world, record, None);
    // One that is broken costs nothing to make anew. Then who is away: perhaps until it is made anew, and as long as it is nobody else
    // may be; of several first who is down, as the others may have to wait for that. Then whoever runs the oldest version: what the new
    // image holds is known only when a pod has it, and where that is too old for some members it is not yet for this one. Then rack
    // by rack the highest ordinal, as Kubernetes rolls.
    let outdated = outdated.into_iter().map(|(name, pod)| {
        let (broken, serves) = (is_broken(world, name, pod), !away.contains_key(name));
        Next { name, pod, broken, serves, down: !serves && serves_nobody(world, record, name) }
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

/// Whether the pod of some member is of an older template.
pub(crate) fn is_due(world: &World, record: &ClusterRecord) -> bool {
    record.members.keys().filter_map(|name| world.pods.get(name)).any(|pod| world.is_outdated(pod))
}

/// Why nobody but a person ends this pod: Kubernetes removes a claim that somebody has deleted as soon as its pod ends, and mostly the volume
/// with it.
pub(crate) fn disk_would_go(world: &World, name: &PilotName) -> Option<&'static str> {
    let deleted = world.claims.get(name).is_some_and(|claim| claim.terminating);
    deleted.then_some(
        "its PVC is being deleted, so a restart would destroy its volume. Back up the data, or delete the pod and \
         replace the member",
    )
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
        let broken = broken_on_the_present_template(world, record);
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
        if let Some(why) = over_budget(limits, world, record, name) {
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

/// A pod that has never run, or whose database is held because its version does not fit its data, of a template that the set
/// no longer has: what kept it from running may have been mended since, and nobody but us makes it anew. Nothing runs in it,
/// so nothing is lost with it, whatever is under way; and as the write names the version that was read, it is still so when
/// it is done. This alone is done without a majority of the roster too: where the majority is in such pods, nobody else could
/// ever heal the cluster.
pub(crate) fn make_anew_what_never_ran(plan: &Plan, world: &World) -> Result<Option<Plan>, Outranked> {
    let running = upgrade::running(world);
    for name in world.declared() {
        let idle = |pod: &PodFacts| pod.untouched || upgrade::refused_beside(world, &running, &name).is_some();
        if world.pods.get(&name).is_some_and(idle)
            && !world.set_of(&name).zip(name.ordinal()).is_some_and(|(set, ordinal)| set.keeps_back(ordinal))
            && let Some(plan) = make_anew(plan, world, &name)?
        {
            return Ok(Some(plan));
        }
    }
    Ok(None)
}

/// Likewise, under an open operation, the pod of whoever crashes again and again, or whose join broke off, or who answers nobody: the
/// operation waits for it, and it may need what the template says now. The one that is being restarted is the operation's own.
pub(crate) fn make_anew_what_crashes(
    plan: &Plan,
    world: &World,
    record: &ClusterRecord,
    intent: &Intent,
) -> Result<Option<Plan>, Outranked> {
    let restarted = match &intent.kind {
        IntentKind::Restart { member, .. } => Some(&member.name),
        IntentKind::Form { .. } | IntentKind::Join { .. } | IntentKind::Leave { .. } | IntentKind::Replace { .. } => {
            None
        }
    };
    // Who hangs may go on one day; in a pod of a template on which others do not come up it would not.
    let in_vain = |name: &PilotName| {
        hangs(world, name)
            && serves_nobody(world, record, name)
            && broken_on_the_present_template(world, record).is_empty()
            && upgrade::template_refused(world, &upgrade::offered(world), name).is_none()
    };
    for name in world.declared() {
        let phase = world.live_report(&name).map(|report| report.database.phase);
        let ends = matches!(phase, Some(DatabasePhase::CrashLooping | DatabasePhase::JoinFailed));
        if (ends || in_vain(&name))
            && restarted != Some(&name)
            && !world.set.rolls_itself
            && let Some(plan) = make_anew(plan, world, &name)?
        {
            return Ok(Some(plan));
        }
    }
    Ok(None)
}

/// Likewise the pod of whoever is about to be started as a new member: it might not come up in this one, and would have to be restarted
/// at once where it does.
pub(crate) fn make_anew_before_a_start(
    plan: &Plan,
    world: &World,
    record: &ClusterRecord,
    name: &PilotName,
) -> Result<Option<Plan>, Outranked> {
    let in_vain = !broken_on_the_present_template(world, record).is_empty()
        || upgrade::template_refused(world, &upgrade::offered(world), name).is_some();
    if world.set.rolls_itself || in_vain { Ok(None) } else { make_anew(plan, world, name) }
}

/// Ends a pod whose database does not serve, so that another one is made from the set's present template; nothing where it is of that
/// already, is ending, or was not let go a moment ago.
pub(crate) fn make_anew(plan: &Plan, world: &World, name: &PilotName) -> Result<Option<Plan>, Outranked> {
    let Some(pod) = world.pods.get(name).filter(|p| !p.terminating && world.is_outdated(p)) else {
        return Ok(None);
    };
    if world.evictions_refused.contains_key(&pod.object.uid) || disk_would_go(world, name).is_some() {
        return Ok(None);
    }
    let target = pod.object.target(world.epoch)?;
    let plan = plan.clone();
    if pod.object.stamp < world.epoch {
        return Ok(Some(plan.act(
            Act::StampPod(target),
            name,
            Rule::StampFirst,
            "recording the current coordinator's epoch on its pod",
        )));
    }
    let fact = "recreating its pod: the database is not running and the pod template has changed";
    Ok(Some(plan.act(Act::Evict(target), name, Rule::RollInBudget, fact)))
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
        if !is_broken(world, name, pod)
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
        if !is_broken(world, name, pod)
            && let Some(why) = over_budget(limits, world, record, name)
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
    if changed && (is_broken(world, name, pod) || over_budget(limits, world, record, name).is_none()) {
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
    if let Some(why) = replace::undecided(world, record) {
        // Whoever it is: it can tell nobody that this one is back.
        return end(plan, Rule::ReplaceByApproval, why);
    }
    let broken = broken_on_the_present_template(world, record);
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
    let now = phase.map_or("unreachable", phase_word);
    Ok(plan.wait(name, Rule::PeersDecide, format!("{name} is {now} in its new pod{heard}")))
}

fn put_off(why: &str) -> String {
    format!("the eviction was refused ({why}) and will be retried")
}

/// Nothing is lost with this pod: its database ends again and again or may not be started, nothing has ever run in it, or not all of
/// its containers have and its database does not serve. That is its pilot's word, and silence is none; that it starts a pilot also
/// says that has itself just begun, so there others have to say it, too.
fn is_broken(world: &World, name: &PilotName, pod: &PodFacts) -> bool {
    let seen_up = || {
        let Some(record) = world.record.as_ref().map(|facts| &facts.record) else { return false };
        let Some(member) = record.members.get(name) else { return false };
        rings(world, record, name)
            .any(|(_, ring)| line_of(ring, &member.identity).is_some_and(|line| line.up != Some(false)))
    };
    let says_so = || match world.live_report(name).map(|report| report.database.phase) {
        Some(DatabasePhase::Starting) => !seen_up(),
        Some(phase) => phase.runs_nothing(),
        None => false,
    };
    cannot_come_up(world, name) || pod.untouched || (pod.pending && says_so())
}

/// It crashes again and again, or is held because its version does not fit its data.
fn cannot_come_up(world: &World, name: &PilotName) -> bool {
    let phase = world.live_report(name).map(|r| r.database.phase);
    phase == Some(DatabasePhase::CrashLooping) || upgrade::refused(world, name).is_some()
}

/// Members that cannot come up in pods of the set's present template.
fn broken_on_the_present_template<'a>(world: &World, record: &'a ClusterRecord) -> Vec<&'a PilotName> {
    let crashes = |name: &&PilotName| {
        world.pods.get(*name).is_some_and(|pod| !world.is_outdated(pod)) && cannot_come_up(world, name)
    };
    record.members.keys().filter(crashes).collect()
}

/// Why data would not be served without this member, as it tells itself; `None` where all would, and where the database has no
/// word for it. Silence is no leave: a pilot that has just been restarted has not asked its database yet, which may run on with
/// the last copy of something. One that does not serve serves nobody, and tells nobody what depends on it.
fn indispensable(world: &World, record: &ClusterRecord, name: &PilotName) -> Option<String> {
    let database = world.live_report(name).map(|report| &report.database);
    match database.and_then(|database| database.dispensable) {
        Some(true) => None,
        Some(false) => Some(format!("some data is served only by {name}, or by no member: waiting for its replicas")),
        None => {
            let phase = database.map_or(DatabasePhase::Unknown, |database| database.phase);
            let may_serve = matches!(phase, DatabasePhase::Unknown | DatabasePhase::Serving);
            (may_serve && tells_what_depends_on_it(world, record))
                .then(|| format!("{name} has not reported whether it holds the only replica of any data"))
        }
    }
}

/// By its own word and that of all others: nothing is lost when its pod ends.
fn serves_nobody(world: &World, record: &ClusterRecord, name: &PilotName) -> bool {
    if !says_it_is_down(world, name) {
        return false;
    }
    let known = || world.live_report(name)?.database.identity.as_ref();
    let Some(identity) = record.members.get(name).map(|member| &member.identity).or_else(known) else { return true };
    let others = || record.members.keys().filter(|other| *other != name);
    let mut rings = rings(world, record, name).peekable();
    if rings.peek().is_some() {
        return rings.all(|(_, ring)| line_of(ring, identity).is_none_or(|line| line.up == Some(false)));
    }
    // Where all hang nobody is left to say that of anybody. One is made anew then, and the others when it has come up: it may be
    // that all of them serve, and no pilot can ask its own.
    let lost = replace::all_lost_names(world, record);
    let is_made_anew = |other| world.pods.get(other).is_none_or(|pod| pod.terminating || !world.is_outdated(pod));
    let is_down = |other| {
        without_pod_beyond_the_size(world, other)
            || (says_it_is_down(world, other) && (lost.contains(other) || !is_made_anew(other)))
    };
    others().next().is_none() || (hangs(world, name) && others().all(is_down))
}

/// Its pilot's word: it has answered nobody for long.
fn hangs(world: &World, name: &PilotName) -> bool {
    world.live_report(name).is_some_and(|report| report.database.hangs)
}

/// Its pilot's word: it does not run, or has answered nobody for long.
fn says_it_is_down(world: &World, name: &PilotName) -> bool {
    match world.live_report(name).map(|report| report.database.phase) {
        Some(DatabasePhase::Unresponsive | DatabasePhase::Starting) => hangs(world, name),
        Some(
            DatabasePhase::Held
            | DatabasePhase::Stopped
            | DatabasePhase::Restarting
            | DatabasePhase::CrashLooping
            | DatabasePhase::JoinFailed,
        ) => true,
        Some(
            DatabasePhase::Unknown
            | DatabasePhase::Joining
            | DatabasePhase::Serving
            | DatabasePhase::Leaving
            | DatabasePhase::Left
            | DatabasePhase::Draining,
        )
        | None => false,
    }
}

/// Why one more member may not be unavailable now; `None` where it may.
///
/// The policy's number counts those that are away already. What replication tolerates is a second limit as soon as
/// somebody is away: a quorum of each range has to stay. Where a database moves its copies by itself, all may serve and one of
/// them hold the last copy of something: only it can tell.
fn over_budget(limits: Limits, world: &World, record: &ClusterRecord, name: &PilotName) -> Option<String> {
    if serves_nobody(world, record, name) {
        return None;
    }
    if let Some(why) = indispensable(world, record, name) {
        return Some(why);
    }
    if let Some(why) = stranger::one_owns_data(world, record) {
        return Some(why);
    }
    let away = away(world, record, Some(name));
    let (lost, why) = away.iter().next()?;
    let with_it = u32::try_from(away.len()).unwrap_or(u32::MAX).saturating_add(1);
    if with_it > limits.rollout.max_unavailable {
        return Some(format!(
            "{why}; `rollout.maxUnavailable` is {}, including the member to restart",
            limits.rollout.max_unavailable
        ));
    }
    let tolerated = replication(world, record).map_or(0, |factor| factor.saturating_sub(1) / 2);
    (with_it > tolerated).then(|| {
        format!(
            "{lost} is unavailable ({why}), and the replication factor tolerates {tolerated} unavailable, including \
             the member to restart"
        )
    })
}
