//! A member whose data is lost: a new one takes its part over, under the same name and only with a person's approval.
//!
//! That the volume is empty says that the data is lost, and nothing of the process that wrote it: on a node that nobody
//! reaches it may still run, and a replaced member that comes back takes its part from its replacement. Nothing in the mesh
//! can prove that it will not, so a person says so, on the very claim that the new member gets.
//!
//! The others are repaired before (`job/repair.rs`).

use crate::assess::approval::{
    Repairs, approval, cleanup_first, is_approved, is_fenced, may_be_given_up, operation, repairing_operation, repairs,
};
use crate::assess::availability::not_all_serving;
use crate::assess::loss::{self, Loss, Lost};
use crate::assess::peers::{
    line_of, replication, schema_unsettled, tells_what_depends_on_it, without_pod_beyond_the_size,
};
use crate::assess::stranger::strangers;
use crate::assess::{cleanup, jobs, upgrade};
use crate::job::repair::next_repair;
use crate::plan::record::{DATA_LOST, open, without_voter, write};
use crate::plan::{Decision, Plan, Rule, Verdict};
use crate::reconcile::absence::for_people;
use crate::world::{Outranked, RecordFacts, World};
use protocol::database::{DatabasePhase, RingStatus, VolumeState};
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Uid, Voter};
use protocol::order::OrderName;
use protocol::record::{Approval, ClusterRecord, Condition, Intent, IntentKind, MemberRecord, Missed, Retirement};
use protocol::report::Report;

/// The annotation of a claim by which a person approves an operation that is about it. Its value is the operation's name, which
/// no other operation of this cluster ever has: an approval that comes too late approves nothing.
pub const APPROVE: &str = "pilotmesh.io/approve";

/// Whether the replacement of a member whose data is lost may begin. Tells also of those that cannot be judged yet.
pub(crate) fn begin(mut plan: Plan, world: &World, facts: &RecordFacts) -> Decision {
    let record = &facts.record;
    if let Some((name, identity)) = record.given_up.iter().next() {
        return go_on(plan, world, facts, name, identity);
    }
    let mut lost = Vec::new();
    for (name, member) in loss::wanted(world, record) {
        match loss::loss(world, record, name, member) {
            Loss::None => {}
            Loss::Unknown(why) => plan.note(Verdict::Refuse, name, Rule::UnknownHolds, why),
            Loss::Lost(found) => lost.push(found),
        }
    }
    if lost.is_empty() { no_more(plan, world, facts) } else { replace(plan, world, facts, &lost) }
}

/// Gives up who has lost its disk during another operation, where that one would wait for it for ever: where the majority of those who
/// decide went with such disks, or while a new member takes its part over from all others. (A database that moves its copies by
/// itself does not need all others.) As long as this has to wait the operation goes on: it may be what brings back those that are
/// waited for.
pub(crate) fn give_up_under_way(plan: &Plan, world: &World, facts: &RecordFacts) -> Result<Option<Plan>, Outranked> {
    let lost: Vec<Lost<'_>> = loss::all_lost(world, &facts.record).collect();
    if let Some(plan) = let_start(plan, world, facts, &lost)? {
        return Ok(Some(plan));
    }
    if loss::can_decide(&facts.record, &lost) && !takes_from_all(world, &facts.record) {
        return Ok(None);
    }
    let plan = replace(plan.clone(), world, facts, &lost)?;
    Ok(plan.act.is_some().then_some(plan))
}

/// Tells of lost data where nobody can decide anything any more, as the majority went with it: that is no change but for what
/// people read, and is as true whoever else coordinates. So is a person's word that old data may be started.
pub(crate) fn tell_without_majority(plan: &Plan, world: &World) -> Result<Option<Plan>, Outranked> {
    let Some(facts) = &world.record else { return Ok(None) };
    let lost: Vec<Lost<'_>> = loss::all_lost(world, &facts.record).collect();
    if loss::can_decide(&facts.record, &lost) || is_approved(world, &facts.record, &lost) {
        return Ok(None);
    }
    if let Some(plan) = let_start(plan, world, facts, &lost)? {
        return Ok(Some(plan));
    }
    let plan = ask(plan.clone(), world, facts, &lost)?;
    Ok(plan.act.is_some().then_some(plan))
}

/// Tells of lost data while an operation waits.
pub(crate) fn tell_of_all(plan: Plan, world: &World, facts: &RecordFacts) -> Decision {
    let lost: Vec<Lost<'_>> = loss::all_lost(world, &facts.record).collect();
    ask(plan, world, facts, &lost)
}

/// Whether its launcher carries this leave out, again and again if need be, whatever its pilot remembers.
pub(crate) fn is_asked_to_leave(report: &Report, intent: &Intent) -> bool {
    report.database.leave.as_ref().is_some_and(|(operation, _)| *operation == intent.operation)
}

/// Who has begun to leave: it hands its part over to all others, and is let go on as a member only in another pod.
fn leaver<'a>(world: &World, record: &'a ClusterRecord) -> Option<&'a PilotName> {
    let intent = record.intent.as_ref()?;
    match &intent.kind {
        IntentKind::Leave { leaver, .. } => {
            let report = world.live_report(&leaver.name)?;
            let obeyed = report.mesh.obeyed == Some((intent.operation.clone(), OrderName::Leave));
            (obeyed || is_asked_to_leave(report, intent)).then_some(&leaver.name)
        }
        IntentKind::Form { .. } | IntentKind::Join { .. } | IntentKind::Replace { .. } | IntentKind::Restart { .. } => {
            None
        }
    }
}

/// The pilots whose promises count now: those of the roster. Where so many of them went with their volumes that the others are
/// no majority and never will be, and a person has vouched that no process of theirs runs any more, the others alone.
///
/// Whoever coordinated before cannot act beside them: it would need promises of those that are gone. (The person's word is what
/// `docs/concepts/coordination.md` builds on here, as a replacement does.)
pub fn electorate(world: &World, record: &ClusterRecord) -> Vec<Voter> {
    let lost: Vec<Lost<'_>> = loss::all_lost(world, record).collect();
    if loss::can_decide(record, &lost)
        || loss::left_to_decide(record, &lost).next().is_none()
        || !is_approved(world, record, &lost)
    {
        return record.roster.clone();
    }
    loss::left_to_decide(record, &lost).cloned().collect()
}

/// Whether a new member takes its part over from all others, or has to, under the operation that is open: it cannot go on without any
/// of them, and is given up no more. (A database that moves its copies by itself needs some of them.)
fn takes_from_all(world: &World, record: &ClusterRecord) -> bool {
    takes_over(world, record) && !tells_what_depends_on_it(world, record)
}

/// Whether a new member takes its part over, or has to, under the operation that is open. One that has not been started gives way.
fn takes_over(world: &World, record: &ClusterRecord) -> bool {
    match record.intent.as_ref().map(|intent| &intent.kind) {
        Some(IntentKind::Replace { .. }) => true,
        Some(IntentKind::Join { joiner, .. }) => world.live_report(&joiner.name).is_some_and(|report| {
            // What cannot be named may have been begun under this very join.
            let begun = report.database.volume == Some(VolumeState::HoldsUnknown);
            let phase = report.database.phase;
            (begun || !phase.is_down()) && phase != DatabasePhase::Unknown
        }),
        Some(IntentKind::Form { .. } | IntentKind::Leave { .. } | IntentKind::Restart { .. }) | None => false,
    }
}

/// Those who have to be out of the ring while the first of all that are lost is replaced, or while somebody joins. What had copies
/// on them alone has no source else, and a database does not take over what it cannot have. (Cassandra 5.0 with `system_traces`, of
/// which there are two copies.)
///
/// Nor does it join while somebody leaves, as one may have done whose disk was lost then.
fn in_the_way<'a, 'b>(world: &World, record: &ClusterRecord, lost: &'b [Lost<'a>]) -> &'b [Lost<'a>] {
    let leaves = |lost: &Lost<'_>| {
        let rings = record.members.keys().filter_map(|name| world.live_report(name)?.ring.as_deref());
        let mut lines = rings.filter_map(|ring| line_of(ring, &lost.member.identity));
        lines.any(|line| line.status == RingStatus::Leaving)
    };
    let all = takes_from_all(world, record) || lost.first().is_some_and(leaves);
    if all { lost } else { lost.get(1..).unwrap_or_default() }
}

/// Says what is lost, and what a person may do about it.
fn ask(plan: Plan, world: &World, facts: &RecordFacts, lost: &[Lost<'_>]) -> Decision {
    let record = &facts.record;
    let Some(first) = lost.first() else { return Ok(plan) };
    if let Some((old, missed)) = lost.iter().find_map(|lost| Some((lost, lost.outlived?))) {
        return ask_of_outlived(plan, world, facts, lost, old, missed);
    }
    let all = loss::names(lost, " and ");
    let nothing_to_approve = if lost.len() == record.members.len() {
        Some("and no other member has a replica, so replacement is impossible. Restore a backup into a new cluster")
    } else if !may_be_given_up(world, record, lost) {
        Some(
            "including any data without a replica elsewhere, and the remaining members may not form a database \
             quorum. Restore the volumes of all but one of them; until then no member is replaced",
        )
    } else {
        None
    };
    if let Some(why) = nothing_to_approve {
        return tell(plan, world, facts, first.name, format!("the data of {all} is lost, {why}"), None);
    }
    let claim = &first.claim.object.name;
    let (operation, by_person, by_pilots) = match repairs(world, record, lost) {
        Repairs::NotNeeded => (operation(record, lost), "", ""),
        Repairs::ByPerson => (operation(record, lost), "run `nodetool repair --full` on each of them, then ", ""),
        Repairs::ByPilots => {
            let then = " The pilots repair the other members first.";
            (repairing_operation(record, lost), "", then)
        }
    };
    let in_the_way = in_the_way(world, record, lost);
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
             remaining members, {by_person}remove {others} from the ring with `nodetool removenode`. Make sure that \
             the old processes can never run again, then approve replacing the members one at a time: run `pilot \
             approve {operation}`, or annotate PVC {claim} with {APPROVE}={operation} yourself.{by_pilots}"
        )
    };
    message += &clean_before_removenode(world, record, lost);
    message += &stays(world, record);
    if !loss::can_decide(record, lost) {
        message += " The mesh has lost its voting majority with these volumes, so all other operations wait for this \
             approval.";
    }
    tell(plan, world, facts, first.name, message, Some(Approval { operation, claim: claim.clone() }))
}

/// `nodetool removenode` hands token ranges to the remaining members, as a decommission does, and no pilot can hold it back.
fn clean_before_removenode(world: &World, record: &ClusterRecord, lost: &[Lost<'_>]) -> String {
    let survives = |name: &&PilotName| !lost.iter().any(|lost| lost.name == *name);
    let stale: Vec<&str> =
        cleanup::pending(world, record).into_iter().filter(survives).map(PilotName::as_str).collect();
    if stale.is_empty() || in_the_way(world, record, lost).is_empty() {
        return String::new();
    }
    let members = stale.join(", ");
    format!(
        " Before `nodetool removenode`, run `nodetool flush` and `nodetool cleanup` on {members}, or deleted rows may reappear."
    )
}

/// What is to be done with who leaves: it hands its part over to all others.
fn stays(world: &World, record: &ClusterRecord) -> String {
    let leaver = leaver(world, record).filter(|_| !tells_what_depends_on_it(world, record));
    leaver.map_or_else(String::new, |leaver| {
        format!(
            " The decommission of {leaver} cannot finish meanwhile: run `kubectl delete pod {leaver}` to keep it as a \
             member."
        )
    })
}

/// Says that a member has missed too much to be started on what it has, and what a person may do about it.
fn ask_of_outlived(
    plan: Plan,
    world: &World,
    facts: &RecordFacts,
    lost: &[Lost<'_>],
    old: &Lost<'_>,
    missed: Missed,
) -> Decision {
    let (name, claim, start) = (old.name, &old.claim.object.name, start(&facts.record, old));
    let why = format!(
        "{name} is blocked from starting: it was down for at least {}, close to or beyond `gc_grace_seconds`, so its \
         data could bring deleted rows back.",
        for_people(&missed)
    );
    let (operation, mut message) = if may_be_given_up(world, &facts.record, lost) {
        let replace = repairing_operation(&facts.record, lost);
        // Whoever joins takes its part over from all that are in the ring.
        let in_the_way = in_the_way(world, &facts.record, lost).first();
        let out = in_the_way.map_or_else(String::new, |lost| {
            format!("remove {} from the ring with `nodetool removenode`, then ", lost.member.identity)
        });
        let message = format!(
            "{why} To replace it, {out}run `pilot approve {replace}`, or annotate PVC {claim} with \
             {APPROVE}={replace} yourself. The pilots then repair the other members, move the old data aside and \
             stream from the replicas; data without another replica remains only in the old files. If you never \
             delete data, annotate the PVC with {APPROVE}={start} instead to start it on its old data."
        );
        (replace, message + &clean_before_removenode(world, &facts.record, lost))
    } else {
        let message = format!(
            "{why} Other members are down too, so it may hold the last replica of some data. To start it on its old \
             data, run `pilot approve {start}`, or annotate PVC {claim} with {APPROVE}={start} yourself. Deleted rows \
             may reappear."
        );
        (start, message)
    };
    message += &stays(world, &facts.record);
    tell(plan, world, facts, name, message, Some(Approval { operation, claim: claim.clone() }))
}

/// Lets a member be started on its old data where a person has approved that.
fn let_start(plan: &Plan, world: &World, facts: &RecordFacts, lost: &[Lost<'_>]) -> Result<Option<Plan>, Outranked> {
    let approved =
        |lost: &&Lost<'_>| lost.outlived.is_some() && lost.claim.approved.as_ref() == Some(&start(&facts.record, lost));
    let Some(old) = lost.iter().find(approved) else { return Ok(None) };
    let change = |r: &mut ClusterRecord| {
        r.missed.remove(&old.member.identity);
        r.next_operation += 1;
        r.say_no_more(DATA_LOST);
    };
    let fact = format!("{} may start on its old data, as approved", old.name);
    write(plan.clone(), world, facts, change, Rule::TombstonesGone, fact).map(Some)
}

/// What a person approves who wants a member on its old data.
fn start(record: &ClusterRecord, old: &Lost<'_>) -> OperationId {
    record.name_operation("start", old.name)
}

/// Gives up what is lost as soon as that is approved and nothing speaks against it. Several at once, because none of them would
/// ever serve while another one is replaced.
fn replace(plan: Plan, world: &World, facts: &RecordFacts, lost: &[Lost<'_>]) -> Decision {
    let record = &facts.record;
    let Some(first) = lost.first() else { return Ok(plan) };
    if let Some(plan) = let_start(&plan, world, facts, lost)? {
        return Ok(plan);
    }
    let name = first.name;
    let Some(approved) = approval(world, record, lost) else {
        if lost.len() == 1 && is_fenced(world, record, first).is_none() {
            return Ok(plan.wait(
                name,
                Rule::UnknownHolds,
                "checking whether the node of its old volume has the out-of-service taint",
            ));
        }
        return ask(plan, world, facts, lost);
    };
    let unreplicated = |name| world.live_report(name).is_some_and(|report| report.database.unreplicated);
    if record.members.keys().any(unreplicated) {
        let why = "no user keyspace has a second replica to stream from: restore its volume, or raise a replication factor \
             to continue without its data";
        return Ok(plan.wait(name, Rule::ReplicasKeepHomes, why));
    }
    match replication(world, record) {
        Some(copies) if copies > 1 => {}
        Some(_) => {
            let why = "no data has a second replica to stream from";
            return Ok(plan.wait(name, Rule::ReplicasKeepHomes, why));
        }
        None => {
            return Ok(plan.wait(name, Rule::UnknownHolds, "no member has reported its replication factors"));
        }
    }
    let mut others = record.clone();
    others.members.retain(|name, _| !lost.iter().any(|lost| lost.name == name));
    if let Some(why) = not_all_serving(world, &others, None) {
        let why = format!("the replacement needs all other members serving: {why}");
        if others.members.keys().any(|name| without_pod_beyond_the_size(world, name)) {
            // Whose pod was scaled away comes back when that size is refused, which is found out after this.
            let mut plan = plan;
            plan.note(Verdict::Wait, name, Rule::AllServing, why);
            return Ok(plan);
        }
        return Ok(plan.wait(name, Rule::AllServing, why));
    }
    // Those of different release lines have different schemas until the roll is over, and that one needs this member.
    if upgrade::mixed(world, &others).is_none()
        && let Some(why) = schema_unsettled(world, &others, None)
    {
        return Ok(plan.wait(name, Rule::SchemaAgreed, why));
    }
    if let Some(why) = not_out_of_the_way(world, &others, first, in_the_way(world, record, lost)) {
        return Ok(plan.wait(name, Rule::PeersDecide, why));
    }
    // While somebody takes a part over that is who it is.
    if let Some((stranger, _)) = strangers(world, record).into_iter().next().filter(|_| !takes_over(world, record)) {
        return Ok(plan.wait(
            name,
            Rule::OneAtATime,
            format!("the ring contains unknown host ID {stranger}: check `nodetool status`"),
        ));
    }
    if let Some(why) = lost.iter().find_map(|lost| upgrade::goes_too_far(world, lost.name)) {
        return Ok(plan.wait(name, Rule::VersionFits, why));
    }
    if let Some(why) = cleanup_first(world, record, lost) {
        return Ok(plan.wait(name, Rule::CleanupFirst, why));
    }
    if let Some((_, repair)) = next_repair(world, record, lost) {
        let why = format!("replacement waits for repair: {}", jobs::progress(&repair));
        return Ok(plan.wait(name, Rule::ReplaceByApproval, why));
    }
    if world.patience {
        return Ok(plan.wait_one_old_lease(name));
    }
    let fact =
        format!("all other members are serving and see {} down: starting {approved}", loss::names(lost, " and "));
    let change = |r: &mut ClusterRecord| {
        for lost in lost {
            let Lost { name, member, .. } = *lost;
            r.members.remove(name);
            let retirement =
                Retirement { name: name.clone(), claim: member.claim.clone(), operation: approved.clone() };
            r.retired.insert(member.identity.clone(), retirement);
            r.given_up.insert(name.clone(), member.identity.clone());
            // On the claim it had it is the voter that it was. One on another claim counts when it has joined: to take the
            // one out and the other in at once would give two majorities that do not meet.
            if lost.takes_its_voice_along() {
                without_voter(r, name);
            }
        }
        r.say_no_more(DATA_LOST);
        match &r.intent {
            None => take_over(r, world, name, &first.member.identity, &first.claim.object.uid),
            // It would be about a member that is none any more.
            Some(intent) if r.given_up.contains_key(&intent.kind.subject().name) => r.intent = None,
            Some(_) => {}
        }
    };
    write(plan, world, facts, change, Rule::ReplaceByApproval, fact)
}

/// Opens the replacement of a member that was given up.
fn take_over(record: &mut ClusterRecord, world: &World, name: &PilotName, identity: &DatabaseIdentity, claim: &Uid) {
    record.given_up.remove(name);
    let joiner = Voter { name: name.clone(), claim: claim.clone() };
    open(record, world, IntentKind::Replace { joiner, identity: identity.clone() });
}

/// The next of several that were given up at once.
fn go_on(plan: Plan, world: &World, facts: &RecordFacts, name: &PilotName, identity: &DatabaseIdentity) -> Decision {
    if world.patience {
        return Ok(plan.wait_one_old_lease(name));
    }
    // Where its pod was scaled away it has none now, and the operation brings it back.
    let old = facts.record.retired.get(identity).map(|retirement| &retirement.claim);
    let Some(claim) = world.claims.get(name).map(|claim| &claim.object.uid).or(old) else {
        return Ok(plan.wait(name, Rule::UnknownHolds, "its data was declared lost, but its PVC is unknown"));
    };
    let fact = format!("replacing {name}, the next of the members that were declared lost");
    write(plan, world, facts, |r| take_over(r, world, name, identity, claim), Rule::ReplaceByApproval, fact)
}

/// Why it is not certain that all these others see this member down. A person may have taken it out of the ring: then its replacement comes
/// as if it were new.
fn not_seen_down(world: &World, others: &ClusterRecord, member: &MemberRecord, taken_out: bool) -> Option<String> {
    others.members.keys().find_map(|other| {
        let ring = world.live_report(other).and_then(|r| r.ring.as_deref());
        match ring.and_then(|ring| line_of(ring, &member.identity)).map(|line| line.up) {
            Some(Some(true)) => Some(format!("{other} still sees host ID {} up", member.identity)),
            Some(Some(false)) => None,
            Some(None) | None if taken_out => None,
            Some(None) => Some(format!("{other} does not know yet whether host ID {} is up", member.identity)),
            None => Some(format!("{other} does not see host ID {}", member.identity)),
        }
    })
}

/// Why nobody can be replaced yet, as these others see the first of the lost and those that are in the way.
fn not_out_of_the_way(
    world: &World,
    others: &ClusterRecord,
    first: &Lost<'_>,
    in_the_way: &[Lost<'_>],
) -> Option<String> {
    let in_the_ring = |lost: &Lost<'_>| still_in_the_ring(world, others, lost.name, &lost.member.identity);
    if let Some(why) = in_the_way.iter().find_map(in_the_ring) {
        return Some(why);
    }
    not_seen_down(world, others, first.member, in_the_ring(first).is_none())
}

/// Who of these others still has a lost member in its ring, which a person is to take out of it.
fn still_in_the_ring(
    world: &World,
    others: &ClusterRecord,
    name: &PilotName,
    identity: &DatabaseIdentity,
) -> Option<String> {
    others.members.keys().find_map(|other| {
        let Some(ring) = world.live_report(other).and_then(|r| r.ring.as_deref()) else {
            return Some(format!("{other} has not reported its view of the ring"));
        };
        let there = line_of(ring, identity).is_some_and(|line| line.status != RingStatus::Left);
        there.then(|| {
            format!("{other} still has the lost member {name} in its ring: run `nodetool removenode {identity}`")
        })
    })
}

/// Who of those that were given up is in the ring although a person took it out: a database that was away meanwhile, and knew it
/// before, brings it back. What another one takes over is then asked of it, too.
pub(crate) fn is_back_in_the_ring(world: &World, record: &ClusterRecord) -> Option<String> {
    record.given_up.iter().find_map(|(name, identity)| still_in_the_ring(world, record, name, identity))
}

/// The condition says what is lost and what to do about it.
fn tell(
    mut plan: Plan,
    world: &World,
    facts: &RecordFacts,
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
    if facts.record.condition(DATA_LOST) == Some(&condition) {
        plan.note(Verdict::Refuse, name, Rule::ReplaceByApproval, message);
        return Ok(plan);
    }
    write(plan, world, facts, |r| r.say(condition), Rule::ReplaceByApproval, message)
}

/// The condition goes when all members serve: that one was not heard for a moment brings no data back.
fn no_more(plan: Plan, world: &World, facts: &RecordFacts) -> Decision {
    if facts.record.condition(DATA_LOST).is_none() || not_all_serving(world, &facts.record, None).is_some() {
        return Ok(plan);
    }
    // What was approved, and repaired for it, counts for no later loss.
    let change = |r: &mut ClusterRecord| {
        r.next_operation += 1;
        r.say_no_more(DATA_LOST);
    };
    write(
        plan,
        world,
        facts,
        change,
        Rule::ReplaceByApproval,
        "all members are serving: clearing the DataLost condition",
    )
}
