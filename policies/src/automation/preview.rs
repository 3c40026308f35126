//! The coordinator's decisions about rules, without its others, for `pilot policy test`.

use super::advance;
use crate::plan::{Decision, Plan};
use crate::policy::Limits;
use crate::policy::automation::ScaleRule;
use crate::world::{Context, ObservedState, Pool, PoolSize, RecordFacts, SetFacts};
use protocol::record::ClusterState;

/// What the coordinator does for the rules, in a pass in which nothing else comes first.
///
/// # Errors
/// As [`decide`](crate::decide::decide).
pub fn decide(world: &ObservedState, limits: Limits, facts: &RecordFacts) -> Decision {
    let mut plan = Plan::default();
    let acted = advance(&Context::new(limits, world, facts), &mut plan)?;
    Ok(acted.unwrap_or(plan))
}

/// Whether the condition of this rule is set.
pub fn has_condition(record: &ClusterState, rule: &ScaleRule) -> bool {
    record.condition(&rule.condition_type()).is_some()
}

/// The pool that this StatefulSet is now, for a preview that has no cluster resource.
pub fn present_pool(world: &ObservedState, set: &SetFacts) -> Pool {
    let roles = world.database_rules().roles(world, &set.object.name);
    Pool { roles, size: PoolSize::Fixed(set.replicas), ..Pool::default() }
}
