//! Admin calls: which goal the coordinator wants for which member.
//!
//! A pilot reports the goals for which a call is due, and makes one call per command. Nothing here is recorded. A call that lands
//! late, such as the exclusion of a member whose drain was cancelled, shows in the next report and is undone like any other.

use super::named_calls;
use crate::assess::availability::{is_away_for_long, not_all_serving, returning};
use crate::assess::peers::all_see;
use crate::assess::stranger::strangers;
use crate::guard::{Blocked, Check};
use crate::plan::{Plan, Rule};
use crate::world::{Context, ObservedState};
use protocol::admin::{Drain, Goal};
use protocol::command::CommandKind;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::{ClusterState, OperationKind};

/// If the plan has no action: commands what no stage of an operation waits for. That is admitting nodes, undoing what is no longer
/// wanted, applying settings, and maintenance.
pub(crate) fn maintain(cx: &Context<'_>, plan: Plan) -> Plan {
    if plan.act.is_some() || !cx.world.traits.takes_admin_calls {
        return plan;
    }
    let for_member = cx.world.admin_reports().find_map(|(name, _)| {
        let (goal, rule, fact) = wanted_for(cx, name)?;
        command(cx, &plan, name, goal, rule, fact)
    });
    for_member.or_else(|| for_cluster(cx, &plan)).or_else(|| named_calls::next(cx, &plan)).unwrap_or(plan)
}

/// Whether a goal for the whole cluster is wanted now.
type Wanted = fn(&ObservedState, &ClusterState) -> bool;

/// Commands the first of the goals that concern the whole cluster.
fn for_cluster(cx: &Context<'_>, plan: &Plan) -> Option<Plan> {
    let Context { world, record, .. } = *cx;
    let wording = world.wording();
    let goals: [(Goal, Wanted, Rule, &str); 4] = [
        (Goal::Enrol, nodes_are_the_members, Rule::ExclusionsCleared, wording.enrol),
        (Goal::FinishRestart, no_member_restarts, Rule::AllocationHeld, wording.finish_restart),
        (Goal::Tidy, |_, _| true, Rule::ExclusionsCleared, wording.tidy),
        (Goal::Configure, |_, _| true, Rule::SettingsApplied, wording.configure),
    ];
    goals.into_iter().find_map(|(goal, wanted, rule, fact)| {
        // Any member can make these calls, and the leader's view is the most current. Pilots receive new settings at
        // different times and would undo each other's, so only one applies them.
        let able = world.admin_reports().filter(|(name, report)| {
            report.due.contains(&goal)
                && record.members.contains_key(*name)
                && (goal != Goal::Configure || world.is_leader(name))
        });
        let (name, _) = able.max_by_key(|(name, _)| world.is_leader(name))?;
        if !wanted(world, record) {
            return None;
        }
        command(cx, plan, name, goal, rule, fact)
    })
}

/// Whether the nodes in the cluster are exactly the recorded members.
fn nodes_are_the_members(world: &ObservedState, record: &ClusterState) -> bool {
    not_all_serving(world, record, None).is_none() && strangers(world, record).is_empty()
}

fn no_member_restarts(world: &ObservedState, record: &ClusterState) -> bool {
    !is_restarting(world, record) && !awaits_return(world, record)
}

/// Whether the member has to be drained before its decommission is granted.
pub(super) fn needs_drain(world: &ObservedState, name: &PilotName) -> bool {
    let traits = world.traits;
    traits.takes_admin_calls && traits.drains && world.admin(name).is_none_or(|report| report.drain != Drain::Done)
}

/// Starts the drain, or says how far it is.
pub(super) fn drain(cx: &Context<'_>, plan: Plan, name: &PilotName) -> Plan {
    let fact = format!("moving its {} to the other members", cx.world.traits.terms.data);
    if let Some(plan) = command(cx, &plan, name, Goal::Drain, Rule::DrainFirst, &fact) {
        return plan;
    }
    let progress = cx.world.database_rules().drain_progress(cx.world, name);
    plan.wait(name, Rule::DrainFirst, progress.unwrap_or(fact))
}

/// Whether the database has to be prepared before the member's pod is evicted.
pub(super) fn needs_preparation(world: &ObservedState, name: &PilotName) -> bool {
    world.traits.takes_admin_calls && world.database_rules().needs_restart_preparation(world, name)
}

/// Prepares the database for the member's restart.
pub(super) fn prepare_restart(cx: &Context<'_>, plan: Plan, name: &PilotName) -> Plan {
    match request_preparation(cx, &plan, name) {
        Some(plan) => plan,
        None => plan.wait(name, Rule::AllocationHeld, cx.world.wording().prepare_restart),
    }
}

/// Commands the preparation, unless that was done a moment ago.
pub(super) fn request_preparation(cx: &Context<'_>, plan: &Plan, name: &PilotName) -> Option<Plan> {
    command(cx, plan, name, Goal::PrepareRestart, Rule::AllocationHeld, cx.world.wording().prepare_restart)
}

/// The preparation for the previous restart is undone. Until then, that member may not get its data back.
pub(super) fn last_restart_finished(cx: &Context<'_>) -> Check {
    if !cx.world.traits.takes_admin_calls {
        return Ok(());
    }
    let mut members = cx.record.members.keys().filter_map(|name| cx.world.admin(name));
    if members.any(|report| report.due.contains(&Goal::FinishRestart)) {
        return Err(Blocked::wait(Rule::AllocationHeld, cx.world.wording().awaiting_finish_restart));
    }
    Ok(())
}

/// The goal that follows from what the cluster state says about this pod's node.
fn wanted_for(cx: &Context<'_>, name: &PilotName) -> Option<(Goal, Rule, &'static str)> {
    let Context { world, record, .. } = *cx;
    let wording = world.wording();
    let report = world.live_report(name)?;
    let database = &report.database;
    let identity = database.identity.as_ref()?;
    let retired = record.retired.contains_key(identity);
    let recorded = record.members.get(name).is_some_and(|member| member.identity == *identity);
    let own_operation = record.intent.as_ref().map(|intent| &intent.kind).filter(|kind| kind.subject().name == *name);
    let (joins, leaves) = match own_operation {
        Some(
            kind @ (OperationKind::Initialize { .. } | OperationKind::Join { .. } | OperationKind::Replace { .. }),
        ) => (!retired && report.about.claim.as_ref() == Some(&kind.subject().claim), None),
        Some(OperationKind::Decommission { granted, .. }) => (false, Some(*granted)),
        Some(OperationKind::Restart { .. }) | None => (false, None),
    };
    // While its launcher runs the decommission, that makes the calls.
    let decommissions =
        database.phase == DatabasePhase::Leaving && database.leave.as_ref().is_some_and(|(_, done)| !done);
    let has_left = retired || (leaves == Some(true) && !decommissions);
    if database.phase == DatabasePhase::Joining {
        // A recorded member is admitted again if the cluster settings were reset, as by restoring a snapshot's global state.
        let admits = joins || (recorded && leaves != Some(true));
        admits.then_some((Goal::Admit, Rule::JoinByGrant, wording.admit))
    } else if has_left && matches!(database.phase, DatabasePhase::Left | DatabasePhase::Leaving) {
        Some((Goal::Remove, Rule::RetiredStaysOut, wording.remove_again))
    } else if recorded && leaves.is_none() {
        Some((Goal::CancelDrain, Rule::DrainFirst, wording.cancel_drain))
    } else {
        None
    }
}

/// Whether a restart is under way whose member is up or expected back soon. If it is not, its replicas have to be rebuilt.
fn is_restarting(world: &ObservedState, record: &ClusterState) -> bool {
    let Some(OperationKind::Restart { member, .. }) = record.intent.as_ref().map(|intent| &intent.kind) else {
        return false;
    };
    let name = &member.name;
    let serves = world.live_report(name).is_some_and(|report| report.database.phase == DatabasePhase::Serving);
    let is_stuck = world.pods.get(name).is_some_and(|pod| pod.stuck.is_some());
    let terminating = world.pods.get(name).is_some_and(|pod| pod.terminating);
    // A terminating member keeps serving until its last copies have replicas, which the preparation may prevent.
    if serves && terminating && world.database_rules().holds_last_copy(world, name) {
        return false;
    }
    // The new pod runs for a moment before its pilot's first report arrives.
    let is_up = |identity| all_see(world, record, name, identity, |line| line.up == Some(true));
    // Peers may still list the old process as up, for example just after it was the leader. Its replicas then count as active.
    let lacks_replicas = world.database_rules().lacks_replicas(world);
    let is_unheard = world.live_report(name).is_none()
        && record.members.get(name).is_some_and(|member| !(is_up(&member.identity) && lacks_replicas))
        && !is_away_for_long(world, name);
    serves || (!is_stuck && (is_unheard || returning(world, record).contains(name)))
}

/// Whether a member with data that a user has deleted or evicted is about to stop, or is expected back soon.
fn awaits_return(world: &ObservedState, record: &ClusterState) -> bool {
    let was_just_held =
        |name: &PilotName| world.told_to_administer.contains(&(name.clone(), Some(Goal::PrepareRestart)));
    let is_about_to_stop = |name: &PilotName| {
        was_just_held(name) && world.live_report(name).is_some_and(|report| report.database.terminating)
    };
    let is_expected = |name: &PilotName| {
        let is_stuck = world.pods.get(name).is_some_and(|pod| pod.stuck.is_some());
        // The preparation would keep its spare from getting replicas.
        let has_spare = record.spares.0.contains_key(name);
        !is_stuck && !has_spare && world.declares(name) && world.database_rules().holds_data(world, name.set())
    };
    // Another terminating member keeps serving until its last copies have replicas, which the preparation may prevent.
    let needs_replicas = world.pilots.keys().any(|name| {
        let Some(report) = world.live_report(name) else { return false };
        report.database.terminating
            && report.database.phase == DatabasePhase::Serving
            && world.database_rules().holds_last_copy(world, name)
    });
    record.members.keys().any(is_about_to_stop)
        || (!needs_replicas && returning(world, record).into_iter().any(is_expected))
}

/// Commands one call towards the goal, if one is due and was not commanded a moment ago.
fn command(cx: &Context<'_>, plan: &Plan, name: &PilotName, goal: Goal, rule: Rule, fact: &str) -> Option<Plan> {
    let Context { world, record, .. } = *cx;
    if !world.admin(name)?.due.contains(&goal) || world.told_to_administer.contains(&(name.clone(), Some(goal))) {
        return None;
    }
    let own = record.intent.as_ref().filter(|intent| intent.kind.subject().name == *name);
    let operation = own.map_or_else(|| record.name_operation(&goal.to_string(), name), |own| own.operation.clone());
    Some(plan.clone().order((name, world.live_report(name)?), &operation, CommandKind::Administer { goal }, rule, fact))
}
