//! The sizes that a rule may choose. They depend on the database's family.

use crate::assess::jobs::count;
use crate::database::Quorum;
use crate::policy::Policy;
use crate::policy::automation::{Outcome, ScaleRule, Step};
use crate::world::{ObservedState, SetFacts};

/// The fewest voters that survive the failure of one.
const FAILOVER_SIZE: u32 = 3;

/// Whether a member's data moves to or from the others when the size changes.
pub(super) fn moves_data(world: &ObservedState) -> bool {
    world.traits.quorum == Quorum::Replicas
}

/// Whether this many voters would tolerate no more failures than one fewer.
pub(super) fn is_wasteful(world: &ObservedState, size: u32) -> bool {
    let all_vote = size <= count(world.database_rules().most_voters());
    world.traits.quorum == Quorum::Voters && all_vote && size.is_multiple_of(2)
}

/// The size after adding at least so many members.
pub(super) fn larger(world: &ObservedState, size: u32, members: u32) -> u32 {
    let to = size + members;
    if is_wasteful(world, to) { to + 1 } else { to }
}

/// The size after removing at least so many members.
pub(super) fn smaller(world: &ObservedState, size: u32, members: u32) -> u32 {
    let to = size.saturating_sub(members);
    if is_wasteful(world, to) { to.saturating_sub(1) } else { to }
}

/// How many members `remove: 1` removes from the recorded ones.
pub(super) fn step_down(world: &ObservedState) -> u32 {
    let size = world.record.as_ref().map_or(0, |facts| count(facts.record.members.len()));
    size - smaller(world, size, 1)
}

/// How many of so many voters a rule keeps. A minimum that the user wrote keeps its meaning.
pub fn least_voters(policy: &Policy, size: u32) -> u32 {
    if policy.has_written_minimum() { policy.scale.bounds.min } else { size.min(FAILOVER_SIZE) }
}

/// The size below which this rule does not go, besides `scale.bounds.min` and what the database needs.
pub(super) fn floor(world: &ObservedState, rule: &ScaleRule, set: &SetFacts, size: u32) -> u32 {
    let mut floor = 1;
    // The forecast counts the members that hold data, and says nothing about another pool.
    if world.racks.fixed_total().is_none() || world.database_rules().holds_data(world, &set.object.name) {
        floor = floor.max(world.rules.forecast.keep);
    }
    for other in world.policy.all_rules() {
        let may_apply = world.rules.outcomes.get(&other.name) != Some(&Outcome::False);
        if let Step::AtLeast(members) = other.step
            && may_apply
            && rule.overlaps(other)
        {
            floor = floor.max(members);
        }
    }
    if world.policy.has_written_minimum() {
        return floor;
    }
    let has_voters = world.traits.quorum == Quorum::Voters;
    if has_voters {
        floor = floor.max(least_voters(&world.policy, size));
    }
    if has_voters || rule.is_short_form {
        floor = floor.max(set.automation.declared.unwrap_or(1));
    }
    floor
}
