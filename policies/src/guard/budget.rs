//! The disruption budget: whether one more member may be unavailable.

use super::{Blocked, Check, Guard, check, wait_if, wait_on};
use crate::assess::availability::{self, serves_nobody};
use crate::assess::replicas::Replicas;
use crate::assess::stranger;
use crate::assess::voters::{retired_member_is_listed, why_not_counted};
use crate::database::Quorum;
use crate::plan::Rule;
use crate::world::Context;
use protocol::database::DatabasePhase;
use protocol::health::VolumeCondition;
use protocol::id::PilotName;
use std::collections::BTreeMap;

const GUARDS: &[Guard] = &[
    holds_no_last_replica,
    no_unknown_data_owner,
    few_enough_unavailable,
    voters_keep_quorum,
    no_retired_voter,
    database_rules_allow,
];

/// Whether this member may be taken down now. A member that is already down always may.
pub(crate) fn within_budget(cx: &Context<'_>, name: &PilotName) -> Check {
    if serves_nobody(cx.world, cx.record, name) { Ok(()) } else { check(cx, name, GUARDS) }
}

/// Every member but those that restart together serves and takes writes. Then the database's placement alone decides.
pub(crate) fn all_others_are_available(cx: &Context<'_>, restarts: impl Fn(&PilotName) -> bool) -> Check {
    let Context { world, record, .. } = *cx;
    let away = availability::away(world, record, None);
    let why_unavailable = |name: &PilotName| {
        let volume = world.volume_condition(name);
        let takes_no_writes = volume.is_unwritable() || volume == VolumeCondition::Full;
        away.get(name).cloned().or_else(|| takes_no_writes.then(|| format!("the volume of {name} is {volume}")))
    };
    wait_if(Rule::RollInBudget, record.members.keys().filter(|name| !restarts(name)).find_map(why_unavailable))?;
    wait_if(Rule::RollInBudget, stranger::one_owns_data(world, record))?;
    wait_if(Rule::RollInBudget, retired_member_is_listed(world, record))
}

/// In a database that rebalances itself, all members may serve while one holds the last replica of some data. Only the
/// database can tell.
pub(crate) fn holds_no_last_replica(cx: &Context<'_>, name: &PilotName) -> Check {
    let database = cx.world.live_report(name).map(|report| &report.database);
    let phase = database.map_or(DatabasePhase::Unknown, |database| database.phase);
    let may_serve = matches!(phase, DatabasePhase::Unknown | DatabasePhase::Serving);
    let why = match database.and_then(|database| database.dispensable) {
        Some(false) => cx.world.database_rules().why_indispensable(cx.world, name),
        // A missing report does not mean that the member is safe to restart: a pilot that has just started has not
        // queried its database yet.
        None if may_serve && cx.world.traits.rebalances_itself => {
            format!("{name} has not reported whether it holds the only replica of any data")
        }
        Some(true) | None => return Ok(()),
    };
    Err(Blocked::wait(Rule::RollInBudget, why))
}

/// An unrecorded ring member may hold replicas, and its availability is unknown.
fn no_unknown_data_owner(cx: &Context<'_>, _: &PilotName) -> Check {
    wait_if(Rule::RollInBudget, stranger::one_owns_data(cx.world, cx.record))
}

/// The other members that are down, or that answer but cannot acknowledge a write, with the reasons.
fn unavailable_others(cx: &Context<'_>, name: &PilotName) -> BTreeMap<PilotName, String> {
    let mut unavailable = availability::away(cx.world, cx.record, Some(name));
    // Some storage grows only when the pod is recreated, so full members must not wait for each other.
    let is_full = |name| cx.world.volume_condition(name) == VolumeCondition::Full;
    for other in cx.record.members.keys().filter(|other| *other != name) {
        let volume = cx.world.volume_condition(other);
        if volume.is_unwritable() || (is_full(other) && !is_full(name)) {
            unavailable.insert(other.clone(), format!("the volume of {other} is {volume}"));
        }
    }
    unavailable
}

/// If another member is unavailable, two limits apply: `rollout.maxUnavailable`, and a quorum of every range.
fn few_enough_unavailable(cx: &Context<'_>, name: &PilotName) -> Check {
    let unavailable = unavailable_others(cx, name);
    let Some((other, why)) = unavailable.iter().next() else { return Ok(()) };
    let including_it = u32::try_from(unavailable.len()).unwrap_or(u32::MAX).saturating_add(1);
    let max = cx.limits.rollout.max_unavailable;
    if including_it > max {
        let why = format!("{why}; `rollout.maxUnavailable` is {max}, including the member to restart");
        return Err(Blocked::wait(Rule::RollInBudget, why));
    }
    if cx.world.traits.quorum != Quorum::Replicas {
        return Ok(());
    }
    let tolerated = Replicas::of(cx.world, cx.record).filled.map_or(0, |factor| factor.saturating_sub(1) / 2);
    if including_it > tolerated {
        let why = format!(
            "{other} is unavailable ({why}), and the replication factor tolerates {tolerated} unavailable, including \
             the member to restart"
        );
        return Err(Blocked::wait(Rule::RollInBudget, why));
    }
    Ok(())
}

/// A majority of the database's voters stays up. With fewer than three it cannot, and one at a time is the best there is.
fn voters_keep_quorum(cx: &Context<'_>, name: &PilotName) -> Check {
    let Context { world, record, .. } = *cx;
    if world.traits.quorum != Quorum::Voters {
        return Ok(());
    }
    let voters = world.database_rules().voters(world, record);
    if !voters.contains(&name) {
        return Ok(());
    }
    let unavailable = unavailable_others(cx, name);
    let why_down = |voter: &PilotName| unavailable.get(voter).cloned().or_else(|| why_not_counted(world, voter, name));
    let down: Vec<String> = voters.iter().filter(|voter| **voter != name).filter_map(|voter| why_down(voter)).collect();
    let Some(why) = down.first() else { return Ok(()) };
    let remaining = voters.len() - down.len() - 1;
    if remaining * 2 > voters.len() {
        return Ok(());
    }
    let why = format!(
        "{why}, and without {name} only {remaining} of {} {} would be up, which is no majority",
        voters.len(),
        world.wording().voters
    );
    Err(Blocked::wait(Rule::RollInBudget, why))
}

/// Until the database has removed a retired member, that member is down and counts towards the size of a quorum.
fn no_retired_voter(cx: &Context<'_>, name: &PilotName) -> Check {
    let Context { world, record, .. } = *cx;
    if !world.database_rules().voters(world, record).contains(&name) {
        return Ok(());
    }
    wait_if(Rule::RollInBudget, retired_member_is_listed(world, record))
}

fn database_rules_allow(cx: &Context<'_>, name: &PilotName) -> Check {
    wait_on(cx.world.database_rules().disruption_objection(cx.world, cx.record, name))
}
