//! The size of the set: which one is wanted, and which one it has meanwhile.
//!
//! Kubernetes ends all pods beyond the size at once, and gives their members no longer than the grace period to leave. Where that could take
//! more with it than one that leaves in time, the set keeps the pods of all members, and says beside that what is wanted ([`Size`]): they
//! leave one after the other, and the size falls with each of them.

use crate::decide::{Limits, record_refusal, refusal_is_recorded, write};
use crate::peers::{PeersSay, peers_say, without_pod_beyond_the_size};
use crate::plan::{Act, Plan, Rule, Verdict};
use crate::world::{Outranked, RecordFacts, SetFacts, Size, World};
use crate::{document, leave};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::{ClusterRecord, IntentKind, MemberRecord};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// A size that the cluster never has.
pub(crate) struct Refused {
    /// By which rule.
    pub(crate) rule: Rule,
    /// Why.
    pub(crate) why: String,
    /// What it has instead.
    instead: u32,
}

/// The size with which all members have pods.
pub(crate) fn of_members(world: &World, record: &ClusterRecord) -> u32 {
    world.sets().map(|set| set.including(with_whom_is_replaced(record))).fold(0, u32::saturating_add)
}

/// Whether with this size one rack has to grow and another to shrink.
fn moves_members(world: &World, record: &ClusterRecord, size: u32) -> bool {
    let beside_share =
        |set: &SetFacts| set.including(with_whom_is_replaced(record)).cmp(&world.racks.share(&set.object.name, size));
    [Ordering::Less, Ordering::Greater].into_iter().all(|so| world.sets().any(|set| beside_share(set) == so))
}

/// Why the cluster never has this size; `None` where it may have it.
pub(crate) fn never(limits: Limits, world: &World, record: &ClusterRecord, size: u32) -> Option<Refused> {
    let members = of_members(world, record);
    let racks = world.racks.named.len();
    if usize::try_from(size).is_ok_and(|size| size < racks) {
        let why = format!("each of the {racks} racks needs at least one member");
        return Some(Refused { rule: Rule::RacksBalanced, why, instead: members });
    }
    // Nobody has to leave because the policy has changed.
    let most = limits.max.max(members);
    if size > most {
        let why = format!("`scale.bounds.max` allows at most {}", limits.max);
        return Some(Refused { rule: Rule::Bounds, why, instead: most });
    }
    if size >= limits.max && moves_members(world, record, size) {
        let why = format!(
            "moving a member to another rack adds the new member first, and the policy allows at most {}: raise \
             `scale.bounds.max`",
            limits.max
        );
        return Some(Refused { rule: Rule::RacksBalanced, why, instead: members });
    }
    let (rule, least) = leave::least(limits, world, record).filter(|(_, least)| size < *least && size < members)?;
    let limit = if rule == Rule::Bounds { "`scale.bounds.min`" } else { "the replication factor" };
    // It may be a slip, as of who applies a set without a size: nobody leaves by it.
    Some(Refused { rule, why: format!("at least {least} are required by {limit}"), instead: members })
}

/// How many members each set is wanted to have.
pub(crate) struct Shares<'a>(BTreeMap<&'a str, u32>);

impl Shares<'_> {
    /// That of this set.
    pub(crate) fn of(&self, set: &str) -> u32 {
        self.0.get(set).copied().unwrap_or(0)
    }

    /// All together.
    pub(crate) fn sum(&self) -> u32 {
        self.0.values().copied().fold(0, u32::saturating_add)
    }

    /// Whether this member has no pod where the sets have these sizes.
    pub(crate) fn exclude(&self, world: &World, name: &PilotName) -> bool {
        let placed = world.set_of(name).zip(name.ordinal());
        placed.is_some_and(|(set, ordinal)| set.would_be_beyond(self.of(name.set()), ordinal))
    }
}

/// How many members are wanted: as many as the cluster's document asks for, where it may have them; else as many as whoever set the size of
/// the set last. Racks keep the members that they have then.
pub(crate) fn wanted<'a>(limits: Limits, world: &'a World, record: &ClusterRecord) -> Shares<'a> {
    wanted_or_refused(limits, world, record).0
}

/// The same, and why the set's size is not what is wanted, where that decides and is refused.
fn wanted_or_refused<'a>(limits: Limits, world: &'a World, record: &ClusterRecord) -> (Shares<'a>, Option<Refused>) {
    let (allowed, racks) = (document::allowed(limits, world, record), &world.racks);
    if racks.are_in_use() {
        let has = |set: &'a SetFacts| {
            // The founder is no member yet.
            let least = u32::from(set.object.name == world.set.object.name);
            (set.object.name.as_str(), set.including(with_whom_is_replaced(record)).max(least))
        };
        let shares = match allowed.filter(|_| !racks.named.is_empty()) {
            Some(size) => racks.named.iter().map(|set| (set.as_str(), racks.share(set, size))).collect(),
            None => world.sets().map(has).collect(),
        };
        return (Shares(shares), None);
    }
    let all = |size| Shares(BTreeMap::from([(world.set.object.name.as_str(), size)]));
    if let Some(size) = allowed {
        return (all(size), None);
    }
    let asked = world.set.wanted();
    let refused = never(limits, world, record, asked);
    (all(refused.as_ref().map_or(asked, |refused| refused.instead)), refused)
}

/// Gives the next set the size that it is to have now.
pub(crate) fn give(
    plan: &mut Plan,
    limits: Limits,
    world: &World,
    facts: &RecordFacts,
) -> Result<Option<Plan>, Outranked> {
    let record = &facts.record;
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
    let (wanted, refused) = wanted_or_refused(limits, world, record);
    let refused = refused
        .map(|found| (found.rule, format!("cannot change the replica count to {}: {}", world.wanted(), found.why)));
    if let Some((rule, message)) = &refused
        && !refusal_is_recorded(record, message)
    {
        let change = |r: &mut ClusterRecord| record_refusal(r, *rule, message);
        return write(plan.clone(), world, facts, change, *rule, message.clone()).map(Some);
    }
    let give = |set: &SetFacts| give_to(plan, limits, world, record, set, wanted.of(&set.object.name), refused.clone());
    world.sets().map(give).find_map(Result::transpose).transpose()
}

fn give_to(
    plan: &mut Plan,
    limits: Limits,
    world: &World,
    record: &ClusterRecord,
    set: &SetFacts,
    mut wanted: u32,
    refused: Option<(Rule, String)>,
) -> Result<Option<Plan>, Outranked> {
    let needed = set.including(need_pods(world, record));
    let kept = if needed <= set.replicas {
        needed.max(set.including(in_use(world, record)).min(set.replicas))
    } else if wanted != set.replicas || have_to_stay(limits, world, record) {
        needed
    } else {
        0
    };
    let present = set.replicas.max(kept);
    if let Some(why) = document::not_before_the_roll(world, record).filter(|_| wanted > present) {
        plan.note(
            Verdict::Wait,
            &set.object.name,
            Rule::OneVersion,
            format!("scaling to {wanted} members is postponed: {why}"),
        );
        wanted = present;
    }
    let size = Size { now: wanted.max(kept), wanted };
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
    } else {
        format!("setting the replica count to {wanted} (was {})", set.replicas)
    };
    let (verdict, rule, fact) = match refused {
        Some((rule, message)) => (Verdict::Refuse, rule, format!("{message}; {fact}")),
        None if size.now > wanted => (Verdict::Act, Rule::UnfinishedLeave, fact),
        None => (Verdict::Act, Rule::DocumentSize, fact),
    };
    let target = set.object.target(world.epoch)?;
    let mut plan = plan.clone().act(Act::Scale(target, size), &set.object.name, rule, fact);
    if let Some(reason) = plan.reasons.last_mut() {
        reason.verdict = verdict;
    }
    Ok(Some(plan))
}

/// All members, and the names under which others are to take the place of some that were given up.
pub(crate) fn with_whom_is_replaced(record: &ClusterRecord) -> impl Iterator<Item = &PilotName> {
    let replaces = record.intent.as_ref().filter(|intent| intent.kind.replaces().is_some());
    let replaces = replaces.map(|intent| &intent.kind.subject().name);
    record.members.keys().chain(record.given_up.keys()).chain(replaces)
}

/// Of those, who may need a pod yet: all but one without a pod whom nobody has in the ring any more.
fn need_pods<'a>(world: &'a World, record: &'a ClusterRecord) -> impl Iterator<Item = &'a PilotName> {
    let is_gone = |name: &PilotName, member: &MemberRecord| {
        without_pod_beyond_the_size(world, name) && peers_say(world, record, name, &member.identity) == PeersSay::Gone
    };
    with_whom_is_replaced(record)
        .filter(move |name| !record.members.get(*name).is_some_and(|member| is_gone(name, member)))
}

/// Whose pods are of use yet: whom an operation is about, and who may be a member any moment.
fn in_use<'a>(world: &'a World, record: &'a ClusterRecord) -> impl Iterator<Item = &'a PilotName> {
    let phase = |name: &PilotName| world.live_report(name).map(|report| report.database.phase);
    let runs = move |name: &&PilotName| {
        matches!(
            phase(name),
            Some(DatabasePhase::Starting | DatabasePhase::Joining | DatabasePhase::Serving | DatabasePhase::Leaving)
        )
    };
    // It would fail for ever, and nothing else begin: its join is given up when its pod has ended.
    let fails_to_join = |kind: &&IntentKind| {
        matches!(kind, IntentKind::Join { joiner, .. } if matches!(
            phase(&joiner.name),
            Some(DatabasePhase::Restarting | DatabasePhase::CrashLooping | DatabasePhase::JoinFailed)
        ))
    };
    let operation = record.intent.as_ref().map(|intent| &intent.kind).filter(|kind| !fails_to_join(kind));
    world.pilots.keys().filter(runs).chain(operation.map(|kind| &kind.subject().name))
}

/// Whether members beyond the size cannot be left to leave while their pods end.
fn have_to_stay(limits: Limits, world: &World, record: &ClusterRecord) -> bool {
    // The size was kept before, and somebody has set it since.
    world.set.noted.is_some()
        // Another rack may have its turn before.
        || world.racks.are_in_use()
        || leave::more_than_one_may_end(world, record)
        || leave::not_now(limits, world, record).is_some_and(|(rule, _)| rule != Rule::UnknownHolds)
        || need_pods(world, record).any(|name| without_pod_beyond_the_size(world, name))
}
