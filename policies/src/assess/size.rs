//! The desired size of each StatefulSet, and the sizes that are refused.

use crate::assess::peers::replication;
use crate::assess::removal;
use crate::plan::Rule;
use crate::world::declared_size::MEMBERS;
use crate::world::traits::Quorum;
use crate::world::{Context, ObservedState, SetFacts, spares};
use protocol::id::PilotName;
use protocol::record::{ClusterState, MemberRecord};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// A size that the cluster never has.
pub(crate) struct Refused {
    /// By which rule.
    pub(crate) rule: Rule,
    /// Why.
    pub(crate) why: String,
    /// What it has instead.
    pub(crate) instead: u32,
}

/// The size with which all members have pods.
pub(crate) fn of_members(world: &ObservedState, record: &ClusterState) -> u32 {
    world.sets().map(|set| held_by(record, set)).fold(0, u32::saturating_add)
}

/// The same for one StatefulSet. Spares do not count.
pub(crate) fn held_by(record: &ClusterState, set: &SetFacts) -> u32 {
    spares::without_spares(&record.spares, set, set.including(with_whom_is_replaced(record)))
}

/// The number of recorded members in this StatefulSet.
pub(crate) fn members_of(record: &ClusterState, set: &str) -> u32 {
    record.members.keys().filter(|name| name.set() == set).count().try_into().unwrap_or(u32::MAX)
}

/// Whether with this size one rack has to grow and another to shrink.
fn moves_members(world: &ObservedState, record: &ClusterState, size: u32) -> bool {
    let compared_to_desired =
        |set: &SetFacts| held_by(record, set).cmp(&world.racks.desired_size(&set.object.name, size));
    [Ordering::Less, Ordering::Greater].into_iter().all(|so| world.sets().any(|set| compared_to_desired(set) == so))
}

/// Whether the StatefulSet declares a size, and that may remove members.
///
/// Its first one may not: `members` may be stale, because it had no effect before, or the cluster was scaled since its last installation.
pub(crate) fn is_declared_size_accepted(world: &ObservedState, record: &ClusterState) -> bool {
    let Some(declared) = world.set.requests.get(MEMBERS) else { return false };
    if record.size_declared_on.as_ref() == Some(&world.set.object.uid) {
        return true;
    }
    let Ok(declared) = declared.parse::<u32>() else { return false };
    let after_rules = world.set.automation.scaled.filter(|scaled| scaled.overrides(declared));
    // Each pool has its own size, and a rack only its share.
    let present = match (world.racks.fixed_total(), world.set.noted) {
        (Some(_), _) => held_by(record, &world.set),
        // A scale-in is under way.
        (None, Some(_)) if !world.racks.are_in_use() => of_members(world, record).min(world.set.wanted()),
        (None, _) => of_members(world, record),
    };
    after_rules.map_or(declared, |scaled| scaled.to) >= present
}

/// The refusal of a first declared size that would remove members.
fn stale_declaration(cx: &Context<'_>, size: u32) -> Option<Refused> {
    let Context { world, record, .. } = *cx;
    let members = of_members(world, record);
    let is_declared = world.set.requests.contains_key(MEMBERS) && world.requested_size().is_some();
    if size >= members || !is_declared || is_declared_size_accepted(world, record) {
        return None;
    }
    let why = format!(
        "the cluster has {members} members, and the first size that its values declare removes none: deploy `members: \
         {members}`, and lower that in a later deployment"
    );
    Some(Refused { rule: Rule::DefaultsKept, why, instead: members })
}

/// The fewest members that survive the loss of one.
const REDUNDANT_SIZE: u32 = 3;

/// The least size that the policy allows. Unless it has a minimum, a cluster that survives the loss of a member stays one.
pub(crate) fn minimum(cx: &Context<'_>) -> u32 {
    if cx.limits.keeps_three && of_members(cx.world, cx.record) >= REDUNDANT_SIZE {
        return cx.limits.min.max(REDUNDANT_SIZE);
    }
    cx.limits.min
}

/// Why the cluster never has this size; `None` where it may have it.
pub(crate) fn never(cx: &Context<'_>, size: u32) -> Option<Refused> {
    let Context { world, record, limits, .. } = *cx;
    let members = of_members(world, record);
    let (fixed, sharing) = (world.racks.fixed_members(), world.racks.sharing().count());
    if size < fixed.saturating_add(u32::try_from(sharing).unwrap_or(u32::MAX)) {
        let why = match fixed {
            0 => format!("each of the {sharing} racks needs at least one member"),
            _ => format!("the pools with their own size have {fixed} members, and every other pool needs at least one"),
        };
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
            "moving a member to another {} adds the new member first, and the policy allows at most {}: raise \
             `scale.bounds.max`",
            world.traits.terms.pool, limits.max
        );
        return Some(Refused { rule: Rule::RacksBalanced, why, instead: members });
    }
    let of_set = |set: &str| if world.racks.are_in_use() { world.racks.desired_size(set, size) } else { size };
    if let Some((rule, why)) = world.database_rules().shortfall(world, record, &of_set) {
        return Some(Refused { rule, why, instead: members });
    }
    if let Some(refused) = stale_declaration(cx, size) {
        return Some(refused);
    }
    let (rule, least) = least(cx).filter(|(_, least)| size < *least && size < members)?;
    if rule == Rule::Bounds && least > limits.min {
        let why = format!(
            "with fewer than {least} members, one failure stops the cluster or loses data: to accept that, set \
             `scale.bounds.min` to {size} in the policy"
        );
        return Some(Refused { rule, why, instead: members });
    }
    let limit = if rule == Rule::Bounds { "`scale.bounds.min`" } else { "the replication factor" };
    let note = if rule == Rule::Bounds { "" } else { super::replicas::own_data_note(world.traits, least) };
    // It may be a slip, as of who applies a set without a size: nobody leaves by it.
    Some(Refused { rule, why: format!("at least {least} are required by {limit}{note}"), instead: members })
}

/// The desired size of each pool, by StatefulSet.
pub(crate) struct PoolSizes<'a>(BTreeMap<&'a str, u32>);

impl PoolSizes<'_> {
    /// That of this set.
    pub(crate) fn of(&self, set: &str) -> u32 {
        self.0.get(set).copied().unwrap_or(0)
    }

    /// All together.
    pub(crate) fn sum(&self) -> u32 {
        self.0.values().copied().fold(0, u32::saturating_add)
    }

    /// Whether this member has no pod where the sets have these sizes.
    pub(crate) fn exclude(&self, world: &ObservedState, name: &PilotName) -> bool {
        let placed = world.set_of(name).zip(name.ordinal());
        placed.is_some_and(|(set, ordinal)| set.would_be_beyond(self.of(name.set()), ordinal))
    }
}

/// How many members are wanted: as many as the cluster's document asks for, where it may have them; else as many as whoever set the size of
/// the set last. Racks keep the members that they have then.
pub(crate) fn wanted<'a>(cx: &Context<'a>) -> PoolSizes<'a> {
    let mut sizes = requested(cx);
    for set in cx.world.sets() {
        if let Some(size) = sizes.0.get_mut(set.object.name.as_str()) {
            *size = with_spares(cx.record, set, *size);
        }
    }
    sizes
}

/// The size of this StatefulSet with its spares.
pub(crate) fn with_spares(record: &ClusterState, set: &SetFacts, requested: u32) -> u32 {
    let spares = spares::covered(&record.spares, set, requested).len();
    requested.saturating_add(spares.try_into().unwrap_or(u32::MAX))
}

/// The wanted sizes without spares.
pub(crate) fn requested<'a>(cx: &Context<'a>) -> PoolSizes<'a> {
    requested_or_refused(cx).0
}

/// The same, and why the set's size is not what is wanted, where that decides and is refused.
pub(crate) fn requested_or_refused<'a>(cx: &Context<'a>) -> (PoolSizes<'a>, Option<Refused>) {
    let Context { world, record, .. } = *cx;
    let (allowed, racks) = (allowed(cx), &world.racks);
    if racks.are_in_use() {
        let has = |set: &'a SetFacts| {
            // The founder is no member yet.
            let least = u32::from(set.object.name == world.set.object.name);
            (set.object.name.as_str(), held_by(record, set).max(least))
        };
        let shares = match allowed.filter(|_| !racks.named.is_empty()) {
            Some(size) => racks.named.iter().map(|set| (set.as_str(), racks.desired_size(set, size))).collect(),
            None => world.sets().map(has).collect(),
        };
        return (PoolSizes(shares), None);
    }
    let all = |size| PoolSizes(BTreeMap::from([(world.set.object.name.as_str(), size)]));
    if let Some(size) = allowed {
        return (all(size), None);
    }
    let asked = world.set.wanted();
    let refused = never(cx, asked);
    // Kubernetes sets one replica if a deployment drops the field. That is no request, even while the declared size is refused.
    let is_reset = world.annotated_size().is_some() && world.set.replicas == 1;
    if is_reset && refused.is_none() {
        return (all(held_by(record, &world.set).max(1)), None);
    }
    (all(refused.as_ref().map_or(asked, |refused| refused.instead)), refused)
}

/// All members, the names under which others are to take the place of some that were given up, and the first member of a reseed.
pub(crate) fn with_whom_is_replaced(record: &ClusterState) -> impl Iterator<Item = &PilotName> {
    let replaces = record.intent.as_ref();
    let replaces = replaces.filter(|intent| intent.kind.replaces().is_some() || intent.kind.reseed().is_some());
    let replaces = replaces.map(|intent| &intent.kind.subject().name);
    record.members.keys().chain(record.given_up.keys()).chain(replaces)
}

/// The size that is asked for, where the cluster may have it.
pub(crate) fn allowed(cx: &Context<'_>) -> Option<u32> {
    let Context { world, record, .. } = *cx;
    let asked = world.requested_size()?;
    // As long as no database says how many copies there are it is not known whether fewer are allowed.
    // The sizes of racks are given one after the other: their sum would change the answer half-way.
    let present = if world.racks.are_in_use() { of_members(world, record) } else { world.wanted() };
    let is_known = asked >= present || least(cx).is_some();
    (is_known && never(cx, asked).is_none()).then_some(asked)
}

/// The least size allowed, and why. Nothing is said where replication is not known.
pub(crate) fn least(cx: &Context<'_>) -> Option<(Rule, u32)> {
    let Context { world, record, .. } = *cx;
    let minimum = minimum(cx);
    if world.traits.quorum == Quorum::Voters {
        return Some((Rule::Bounds, minimum));
    }
    let factor = replication(world, record)?;
    // With roles, only some members count against the copies: see `DatabaseRules::shortfall`.
    Some(if factor > cx.limits.min && factor >= minimum && !world.traits.has_roles {
        (Rule::ReplicasKeepHomes, factor)
    } else {
        (Rule::Bounds, minimum)
    })
}

/// The member with the highest ordinal beyond these sizes: one of the rack that has the most.
pub(crate) fn beyond<'a>(
    world: &ObservedState,
    record: &'a ClusterState,
    wanted: &PoolSizes<'_>,
) -> Option<(&'a PilotName, &'a MemberRecord)> {
    record.members.iter().filter(|(name, _)| wanted.exclude(world, name)).max_by_key(|(name, _)| name.ordinal())
}

/// The member to be decommissioned next, if the cluster is being scaled in or its datacenter removed.
pub(crate) fn next_leaver<'a>(cx: &Context<'a>) -> Option<&'a PilotName> {
    let Context { world, record, .. } = *cx;
    removal::leaver(cx).or_else(|| beyond(world, record, &wanted(cx))).map(|(name, _)| name)
}
