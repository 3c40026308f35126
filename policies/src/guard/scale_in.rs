//! Whether the cluster may lose a member.

use crate::assess::peers::replication;
use crate::assess::size::next_leaver;
use crate::assess::{cleanup, loss, racks, upgrade};
use crate::plan::Rule;
use crate::policy::Limits;
use crate::world::World;
use protocol::id::Voter;
use protocol::record::ClusterRecord;

/// Why one member fewer is not allowed; `None` where it is.
fn too_few(limits: Limits, world: &World, record: &ClusterRecord) -> Option<(Rule, String)> {
    let size = u32::try_from(record.members.len()).unwrap_or(u32::MAX);
    let left = size.saturating_sub(1);
    if left < limits.min {
        return Some((Rule::Bounds, format!("{left} members would remain, but `scale.bounds.min` is {}", limits.min)));
    }
    match replication(world, record) {
        Some(factor) if left < factor => Some((
            Rule::ReplicasKeepHomes,
            format!(
                "{left} members would remain for a replication factor of {factor}: lower the replication factor first"
            ),
        )),
        Some(_) => None,
        None => Some((Rule::UnknownHolds, "no member has reported its replication factors".to_owned())),
    }
}

/// Why nobody may leave, not even who was allowed to and has not begun; `None` where somebody may. Who is replaced takes its part over
/// from all others.
pub(crate) fn needed(limits: Limits, world: &World, record: &ClusterRecord) -> Option<(Rule, String)> {
    too_few(limits, world, record).or_else(|| Some((Rule::AllServing, loss::undecided(world, record)?)))
}

/// Why nobody may begin to leave; `None` where somebody may. Somebody who waited until all members run one version would
/// keep them from it: with him away, nobody else is restarted.
pub(crate) fn not_now(limits: Limits, world: &World, record: &ClusterRecord) -> Option<(Rule, String)> {
    blocked_apart_from_cleanup(limits, world, record).or_else(|| {
        Some((Rule::CleanupFirst, cleanup::blocks_decommission(world, record, next_leaver(limits, world, record))?))
    })
}

/// Whether a member is to be decommissioned as soon as the others are cleaned up.
pub(crate) fn waits_for_cleanup(limits: Limits, world: &World, record: &ClusterRecord) -> bool {
    next_leaver(limits, world, record).is_some()
        && not_now(limits, world, record).is_some_and(|(rule, _)| rule == Rule::CleanupFirst)
}

fn blocked_apart_from_cleanup(limits: Limits, world: &World, record: &ClusterRecord) -> Option<(Rule, String)> {
    // This first: until those have joined too few may stay, and that is nothing for a person to mend.
    racks::joins_come_first(limits, world, record)
        .filter(|_| !racks::joins_wait_for_a_leave(limits, world, record) || too_few(limits, world, record).is_some())
        .map(|why| (Rule::RacksBalanced, why))
        .or_else(|| needed(limits, world, record))
        .or_else(|| Some((Rule::OneVersion, upgrade::mixed(world, record)?)))
}

/// Whether the pods beyond the size take several members with them, or the majority of the roster, should they end before these have left.
pub(crate) fn more_than_one_may_end(world: &World, record: &ClusterRecord) -> bool {
    if record.members.keys().filter(|name| world.is_beyond(name)).count() > 1 {
        return true;
    }
    let stays = |voter: &&Voter| {
        !world.is_beyond(&voter.name)
            && world.live_report(&voter.name).is_some_and(|report| report.about.claim.as_ref() == Some(&voter.claim))
    };
    record.roster.iter().filter(stays).count() * 2 <= record.roster.len()
}
