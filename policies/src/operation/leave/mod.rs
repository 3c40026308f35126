//! Members that go: for good only by grant under an intent, else to return.

use super::replace;
use crate::assess::availability::{self, not_all_serving};
use crate::assess::peers::{
    PeersSay, all_see, line_of, peers_say, phase_word, schema_unsettled, tells_what_depends_on_it,
    without_pod_beyond_the_size,
};
use crate::assess::stranger::{one_owns_data, strangers};
use crate::assess::{loss, size};
use crate::guard::scale_in::{self, not_now};
use crate::guard::settling;
use crate::job::cleanup;
use crate::plan::record::{open, without_voter, write};
use crate::plan::{AN_ORDER_MAY_RUN, Act, ClaimMarks, Decision, Plan, Rule, Verdict};
use crate::policy::Limits;
use crate::reconcile::marks::mark;
use crate::world::{RecordFacts, World};
use protocol::database::{DatabasePhase, RingMember, RingStatus};
use protocol::id::{DatabaseIdentity, PilotName, Voter};
use protocol::order::{OrderKind, OrderName};
use protocol::record::{ClusterRecord, Intent, IntentKind, MemberRecord, Retirement};
use protocol::report::Report;

/// A terminating member that is still wanted is told to drain and return, also where only its database's container ends. Changes no
/// membership. Of several that end at once, as by a size that was a slip, each serves on until those before it are back, or its grace is over.
pub(crate) fn let_the_wanted_return(
    plan: &Plan,
    limits: Limits,
    world: &World,
    record: &ClusterRecord,
) -> Option<Plan> {
    // What it obeyed before may have been another ending of its container: what its database does counts.
    let on_its_way = |phase: DatabasePhase| phase.is_down() || phase == DatabasePhase::Draining;
    let untold = |name: PilotName| {
        let report = world.live_report(&name).filter(|report| report.database.terminating)?;
        let told = on_its_way(report.database.phase) || world.told_to_return.contains(&name);
        (!told).then_some((name, report))
    };
    let mut ending = world.declared().into_iter().filter_map(untold).peekable();
    ending.peek()?;

    let ends = |name: &PilotName| world.pods.get(name).is_some_and(|pod| pod.terminating);
    let (leaver, in_turn) = match record.intent.as_ref().map(|intent| &intent.kind) {
        // Its own pod may have ended before the others' grace is over: then the next has its turn.
        Some(IntentKind::Leave { leaver, .. }) => {
            (Some(&leaver.name), ends(&leaver.name) || !record.members.contains_key(&leaver.name))
        }
        None => (None, not_now(limits, world, record).is_none()),
        Some(
            IntentKind::Form { .. } | IntentKind::Join { .. } | IntentKind::Restart { .. } | IntentKind::Replace { .. },
        ) => (None, false),
    };
    // Told to end together, those who are to leave may do so one after the other before their grace is over.
    let wanted = size::wanted(limits, world, record);
    let leaves = |name: &PilotName| leaver == Some(name) || (in_turn && wanted.exclude(world, name));
    // Two of them may be a quorum of some row's copies.
    let returning = availability::returning(world, record);
    let serves_on =
        |name: &PilotName, phase| phase == DatabasePhase::Serving && returning.iter().any(|other| *other != name);

    let (name, report) = ending.find(|(name, report)| !leaves(name) && !serves_on(name, report.database.phase))?;
    let operation = record.name_operation("return", &name);
    Some(plan.clone().act(
        Act::Order { to: name.clone(), pod: report.about.pod.clone(), operation, kind: OrderKind::EndAndReturn },
        &name,
        Rule::ReturnOnClaim,
        format!(
            "its pod is terminating and the replica count is {}: draining the database for a restart",
            world.replicas()
        ),
    ))
}

/// What a leave waits for before it begins.
fn holds_back(limits: Limits, world: &World, record: &ClusterRecord, name: &PilotName) -> Option<(Rule, String)> {
    let wanted = size::wanted(limits, world, record);
    if world.patience {
        return Some((Rule::OneOldLease, AN_ORDER_MAY_RUN.to_owned()));
    }
    if let Some(why) = settling(limits.settle, world) {
        return Some((Rule::Settle, why));
    }
    let returns = |name: &&PilotName| {
        !wanted.exclude(world, name) && world.live_report(name).is_some_and(|report| report.database.terminating)
    };
    if let Some(first) = record.members.keys().find(returns) {
        return Some((
            Rule::ReturnOnClaim,
            format!("pod {first} is terminating and must be back before a decommission starts"),
        ));
    }
    // Where pods beyond the size have ended already, the leave can only begin with bringing them back: to wait for them to serve
    // would be to wait for ever. Before the leave is granted all of them are asked for again.
    let mut there = record.clone();
    there.members.retain(|name, _| !without_pod_beyond_the_size(world, name));
    if let Some(why) = not_all_serving(world, &there, Some(name)) {
        return Some((Rule::AllServing, why));
    }
    if let Some(why) = schema_unsettled(world, &there, Some(name)) {
        return Some((Rule::SchemaAgreed, why));
    }
    let (identity, _) = strangers(world, record).into_iter().next()?;
    Some((Rule::OneAtATime, format!("the ring contains unknown host ID {identity}: check `nodetool status`")))
}

/// Whether a member beyond the size that is wanted may begin to leave.
pub(crate) fn begin(mut plan: Plan, limits: Limits, world: &World, facts: &RecordFacts) -> Decision {
    let record = &facts.record;
    let wanted = size::wanted(limits, world, record);
    let Some((name, member)) = size::beyond(world, record, &wanted) else { return Ok(plan) };
    let held_back = holds_back(limits, world, record, name);
    // What keeps it from leaving is mended meanwhile, and who is to take the place of those that go joins before.
    if let Some((rule, why)) = not_now(limits, world, record)
        && (held_back.is_some() || !has_only_to_be_retired(world, record, name, member))
    {
        plan.note(Verdict::Wait, name, rule, why);
        return Ok(plan);
    }
    if let Some((rule, why)) = held_back {
        return Ok(plan.wait(name, rule, why));
    }
    let kind = IntentKind::Leave {
        leaver: Voter { name: name.clone(), claim: member.claim.clone() },
        identity: member.identity.clone(),
        granted: false,
    };
    let fact = format!("scaling in to {} members: {name} will be decommissioned", wanted.sum());
    write(plan, world, facts, |r| open(r, world, kind), Rule::LeaveByGrant, fact)
}

/// A leave, until peers have confirmed it, the pod has ended and the size has fallen.
pub(crate) fn carry_on(plan: Plan, limits: Limits, world: &World, facts: &RecordFacts, intent: &Intent) -> Decision {
    let record = &facts.record;
    let IntentKind::Leave { leaver, identity, granted } = &intent.kind else {
        return Ok(plan);
    };
    let name = &leaver.name;
    if !record.members.contains_key(name) {
        return finish(plan, world, facts, intent);
    }
    let report = world.live_report(name);
    let phase = report.map(|r| r.database.phase);
    let mut said = peers_say(world, record, name, identity);
    // Who is lost never says anything again, and is not replaced before this leave has ended.
    if matches!(said, PeersSay::Unsettled(_)) && all_but_the_lost_see_it_left(world, record, name, identity) {
        said = PeersSay::Gone;
    }
    match &said {
        PeersSay::Gone if availability::is_quiet(world, name) => {
            let retirement =
                Retirement { name: name.clone(), claim: leaver.claim.clone(), operation: intent.operation.clone() };
            let fact = format!("the other members confirm that {name} has left the ring: retiring host ID {identity}");
            return write(
                plan,
                world,
                facts,
                |r| {
                    r.members.remove(name);
                    r.retired.insert(identity.clone(), retirement);
                    without_voter(r, name);
                },
                Rule::PeersDecide,
                fact,
            );
        }
        PeersSay::Gone if availability::will_not_come_up(phase) => {
            if let Some(report) = report.filter(|r| !told_to_end(r, intent)) {
                let kind = OrderKind::EndAfterLeave;
                let pod = report.about.pod.clone();
                let act = Act::Order { to: name.clone(), pod, operation: intent.operation.clone(), kind };
                let fact = "it has left the ring but its database keeps restarting: stopping it before its host ID is \
                     retired";
                return Ok(plan.act(act, name, Rule::PeersDecide, fact));
            }
        }
        PeersSay::Gone | PeersSay::Normal | PeersSay::Unsettled(_) => {}
    }
    if !world.pods.contains_key(name) {
        return Ok(plan.wait(
            name,
            Rule::UnfinishedLeave,
            "waiting for its pod to be recreated to continue the decommission",
        ));
    }
    let Some(report) = report else {
        return Ok(plan.wait(
            name,
            Rule::UnknownHolds,
            "its pilot is unreachable; the decommission may still be running",
        ));
    };
    let obeyed = report.mesh.obeyed.as_ref() == Some(&(intent.operation.clone(), OrderName::Leave));
    // A report may lag behind what its pilot was told: one that leaves is under way, whoever told it.
    let leaving = report.database.phase == DatabasePhase::Leaving;
    if obeyed || (leaving && !granted) {
        let progress =
            report.database.streaming.map_or(String::new(), |p| format!(", {} of {} bytes", p.done, p.total));
        let heard = match said {
            PeersSay::Unsettled(heard) => format!("; {heard}"),
            PeersSay::Gone | PeersSay::Normal => String::new(),
        };
        return Ok(plan.wait(
            name,
            Rule::PeersDecide,
            format!("{name} is {}{progress}{heard}", phase_word(report.database.phase)),
        ));
    }
    if world.patience {
        return Ok(plan.wait_one_old_lease(name));
    }
    let refused = if *granted { scale_in::needed(limits, world, record) } else { not_now(limits, world, record) };
    if let Some((rule, why)) = refused {
        // Where the others' data was lost and given up, nobody is left who could see it, or to whom it could have handed over.
        let alone = record.members.keys().all(|member| member == name);
        let seen = |so: fn(&RingMember) -> bool| alone || all_see(world, record, name, identity, so);
        // Nothing of the leave is under way, and no order for it either.
        let serves = || {
            report.database.phase == DatabasePhase::Serving
                && seen(|line| line.status == RingStatus::Normal && line.up == Some(true))
        };
        let is_held = || rests(report) && seen(|line| line.status.is_of_a_member());
        // A database that moves its copies by itself keeps whom it began to empty empty.
        let traceless = || !tells_what_depends_on_it(world, record);
        let may_run = || world.told_to_leave.contains(name) || replace::is_asked_to_leave(report, intent);
        let stays = || !may_run() && traceless() && (serves() || is_held());
        if rule == Rule::UnknownHolds || (*granted && !stays()) {
            return Ok(plan.wait(name, rule, format!("the decommission is on hold: {why}")));
        }
        // The facts changed before the grant, or before a new pod of the leaver was told: nothing irreversible is under way, so the
        // intent is withdrawn. Who is needed to serve would else wait for ever to be let start.
        let withdraw = |r: &mut ClusterRecord| {
            r.intent = None;
            if *granted {
                cleanup::invalidate(r);
            }
        };
        return write(plan, world, facts, withdraw, rule, format!("decommission of {name} postponed: {why}"));
    }
    if !granted && !size::wanted(limits, world, record).exclude(world, name) {
        let fact = format!("decommission of {name} cancelled: the replica count was raised before it started");
        return write(plan, world, facts, |r| r.intent = None, Rule::LeaveByGrant, fact);
    }
    if report.database.phase != DatabasePhase::Serving && !leaving {
        return Ok(plan.wait(
            name,
            Rule::UnfinishedLeave,
            format!(
                "{name} is {}: it must be serving before it can be decommissioned",
                phase_word(report.database.phase)
            ),
        ));
    }
    if let Some(why) = not_all_serving(world, record, Some(name)) {
        return Ok(plan.wait(name, Rule::AllServing, why));
    }
    if !granted && let Some(why) = one_owns_data(world, record) {
        // It is recorded only where no operation is under way.
        let fact = format!("decommission of {name} postponed: {why}");
        return write(plan, world, facts, |r| r.intent = None, Rule::OneAtATime, fact);
    }
    if !granted && let Some(why) = schema_unsettled(world, record, Some(name)) {
        return Ok(plan.wait(name, Rule::SchemaAgreed, why));
    }
    if !granted {
        return write(
            plan,
            world,
            facts,
            |r| {
                if let Some(Intent { kind: IntentKind::Leave { granted, .. }, .. }) = &mut r.intent {
                    *granted = true;
                }
            },
            Rule::LeaveByGrant,
            "enough members remain and all are serving: recording that the decommission may start",
        );
    }
    Ok(plan.act(
        Act::Order {
            to: name.clone(),
            pod: report.about.pod.clone(),
            operation: intent.operation.clone(),
            kind: OrderKind::Leave { identity: identity.clone() },
        },
        name,
        Rule::LeaveByGrant,
        "enough members remain and all are serving: starting the decommission",
    ))
}

/// Whether its database waits to be started: who is held obeys no order to leave.
fn rests(report: &Report) -> bool {
    report.database.phase == DatabasePhase::Held && !report.database.terminating
}

/// Whether nobody has this member in the ring any more, as where a person took it out, and it does not come up: its leave takes nothing
/// from anybody.
fn has_only_to_be_retired(world: &World, record: &ClusterRecord, name: &PilotName, member: &MemberRecord) -> bool {
    let phase = world.live_report(name).map(|report| report.database.phase);
    (availability::is_quiet(world, name) || availability::will_not_come_up(phase))
        && peers_say(world, record, name, &member.identity) == PeersSay::Gone
}

fn told_to_end(report: &Report, intent: &Intent) -> bool {
    report.mesh.obeyed.as_ref() == Some(&(intent.operation.clone(), OrderName::EndAfterLeave))
}

/// Peers have confirmed: mark the claim, end what runs in the pod, close the intent. Then the size may fall.
fn finish(plan: Plan, world: &World, facts: &RecordFacts, intent: &Intent) -> Decision {
    let record = &facts.record;
    let IntentKind::Leave { leaver, identity, .. } = &intent.kind else {
        return Ok(plan);
    };
    let name = &leaver.name;
    if world.claims.get(name).is_some_and(|c| c.object.uid == leaver.claim) {
        let wanted = ClaimMarks { cluster: record.cluster.clone(), identity: Some(identity.clone()), retired: true };
        if let Some(plan) = mark(&plan, world, name, wanted)? {
            return Ok(plan);
        }
    }
    if let Some(report) = world.live_report(name) {
        let told = told_to_end(report, intent);
        // A database may end by itself once it has left; its launcher and pilot wait for this word in the pod of the leave,
        // which may come to end only when others beyond the size have left as well. In a later pod there is nothing to end.
        let ended = report.database.phase.is_down()
            && !report.database.terminating
            && report.mesh.obeyed.as_ref() != Some(&(intent.operation.clone(), OrderName::Leave));
        if !told && report.database.phase == DatabasePhase::Leaving {
            // Who comes back to the others after its leave may be given a part again, and hands that over first.
            return Ok(plan.wait(name, Rule::PeersDecide, "it reappeared in the ring and is decommissioning again"));
        }
        if !told && !ended {
            return Ok(plan.act(
                Act::Order {
                    to: name.clone(),
                    pod: report.about.pod.clone(),
                    operation: intent.operation.clone(),
                    kind: OrderKind::EndAfterLeave,
                },
                name,
                Rule::PeersDecide,
                "decommissioned: stopping its database",
            ));
        }
    }
    match world.pods.get(name) {
        Some(pod) if pod.terminating => {
            Ok(plan.wait(name, Rule::LeaveByGrant, "decommissioned; waiting for its pod to terminate"))
        }
        Some(_) if !world.declares(name) => {
            Ok(plan.wait(name, Rule::LeaveByGrant, "decommissioned; waiting for Kubernetes to delete its pod"))
        }
        Some(_) | None => write(
            plan,
            world,
            facts,
            |r| r.intent = None,
            Rule::LeaveByGrant,
            format!("{name} is decommissioned: operation {} is complete", intent.operation),
        ),
    }
}

/// Whether somebody, and everybody whose data is not lost, has heard this member say that it has left.
fn all_but_the_lost_see_it_left(
    world: &World,
    record: &ClusterRecord,
    name: &PilotName,
    identity: &DatabaseIdentity,
) -> bool {
    let lost = loss::all_lost_names(world, record);
    let mut others = record.members.keys().filter(|other| *other != name && !lost.contains(other)).peekable();
    let sees = |other: &PilotName| {
        let ring = world.live_report(other).and_then(|report| report.ring.as_deref());
        ring.and_then(|ring| line_of(ring, identity)).is_some_and(|line| line.status == RingStatus::Left)
    };
    others.peek().is_some() && others.all(sees)
}
