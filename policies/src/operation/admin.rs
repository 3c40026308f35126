//! The admin calls of OpenSearch and Elasticsearch: which goal the coordinator wants for which member.
//!
//! A pilot reports the goals for which a call is due, and makes one call per command. Nothing here is recorded. A call that lands
//! late, such as the exclusion of a member whose drain was cancelled, shows in the next report and is undone like any other.

use crate::assess::availability::{is_away_for_long, not_all_serving, returning};
use crate::assess::peers::all_see;
use crate::assess::roles::{self, gets_shards};
use crate::assess::search::{health, needed_by, reports, search_of};
use crate::assess::stranger::strangers;
use crate::guard::{Check, wait_if};
use crate::plan::{Plan, Rule};
use crate::world::{Context, World};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::order::OrderKind;
use protocol::record::{ClusterRecord, IntentKind};
use protocol::report::Report;
use protocol::search::Goal;

const HOLDING: &str = "holding replica allocation, so that its shards are not rebuilt elsewhere while it restarts";

/// If the plan has no action: commands what no stage of an operation waits for. That is admitting nodes, undoing what is no longer
/// wanted, and applying settings.
pub(crate) fn maintain(cx: &Context<'_>, plan: Plan) -> Plan {
    if plan.act.is_some() || !cx.world.capabilities.administered {
        return plan;
    }
    let for_member = reports(cx.world).find_map(|(name, report, _)| {
        let (goal, rule, fact) = wanted_for(cx.record, name, report)?;
        command(cx, &plan, name, goal, rule, fact)
    });
    for_member.or_else(|| for_cluster(cx, &plan)).unwrap_or(plan)
}

/// Whether a goal for the whole cluster is wanted now.
type Wanted = fn(&World, &ClusterRecord) -> bool;

/// The goals that concern the whole cluster, in order of priority.
const FOR_CLUSTER: [(Goal, Wanted, Rule, &str); 4] = [
    (
        Goal::Enrol,
        nodes_are_the_members,
        Rule::ExclusionsCleared,
        "writing the list of members to the cluster settings",
    ),
    (
        Goal::FinishRestart,
        |world, record| !is_restarting(world, record) && !awaits_return(world, record),
        Rule::AllocationHeld,
        "resuming replica allocation",
    ),
    (Goal::Tidy, |_, _| true, Rule::ExclusionsCleared, "clearing stale exclusions and allocation failures"),
    (Goal::Configure, |_, _| true, Rule::SettingsApplied, "applying the dynamic cluster settings"),
];

fn for_cluster(cx: &Context<'_>, plan: &Plan) -> Option<Plan> {
    let Context { world, record, .. } = *cx;
    FOR_CLUSTER.into_iter().find_map(|(goal, wanted, rule, fact)| {
        // Any member can make these calls, and the elected manager's view is the most current. Pilots receive new settings at
        // different times and would undo each other's, so only one applies them.
        let able = reports(world).filter(|(name, _, search)| {
            record.members.contains_key(*name)
                && search.due.contains(&goal)
                && (search.manager || goal != Goal::Configure)
        });
        let (name, ..) = able.max_by_key(|(_, _, search)| search.manager).filter(|_| wanted(world, record))?;
        command(cx, plan, name, goal, rule, fact)
    })
}

/// Whether the nodes in the cluster are exactly the recorded members.
fn nodes_are_the_members(world: &World, record: &ClusterRecord) -> bool {
    not_all_serving(world, record, None).is_none() && strangers(world, record).is_empty()
}

/// Whether the member's shards have to move before its decommission is granted.
pub(super) fn needs_drain(world: &World, name: &PilotName) -> bool {
    world.capabilities.administered && !search_of(world, name).is_some_and(|search| search.drained)
}

/// Starts the drain, or says how far it is.
pub(super) fn drain(cx: &Context<'_>, plan: Plan, name: &PilotName) -> Plan {
    let fact = "moving its shards to the other members";
    let why = match search_of(cx.world, name).map(|search| (search, search.shards)) {
        None | Some((_, None)) => "the drain waits until its node reports an elected cluster manager".to_owned(),
        Some((search, _)) if !search.draining => fact.to_owned(),
        Some((search, Some(shards))) => match &search.drain_blocked {
            Some(why) => format!("the drain cannot finish: {why}"),
            None if shards == 0 => "it holds no shards: waiting for the other members to recover theirs".to_owned(),
            None => format!("{fact}, {shards} remaining"),
        },
    };
    command(cx, &plan, name, Goal::Drain, Rule::DrainFirst, fact)
        .unwrap_or_else(|| plan.wait(name, Rule::DrainFirst, why))
}

/// Whether replica allocation has to be held before the member's pod is evicted. Not if its node gets no shards, or is out of the cluster anyway.
pub(super) fn needs_hold(world: &World, name: &PilotName) -> bool {
    search_of(world, name)
        .is_some_and(|search| search.health.is_some() && gets_shards(&search.roles) && !search.allocation_restricted)
}

/// Holds replica allocation for the member's restart.
pub(super) fn hold(cx: &Context<'_>, plan: Plan, name: &PilotName) -> Plan {
    request_hold(cx, &plan, name).unwrap_or_else(|| plan.wait(name, Rule::AllocationHeld, HOLDING))
}

/// Commands the hold, unless that was done a moment ago.
pub(super) fn request_hold(cx: &Context<'_>, plan: &Plan, name: &PilotName) -> Option<Plan> {
    command(cx, plan, name, Goal::PrepareRestart, Rule::AllocationHeld, HOLDING)
}

/// The hold for the previous restart has ended. Until then, that member does not get its replicas back.
pub(super) fn hold_ended(cx: &Context<'_>) -> Check {
    let mut members = reports(cx.world).filter(|(name, ..)| cx.record.members.contains_key(*name));
    let held = members.any(|(_, _, search)| search.due.contains(&Goal::FinishRestart));
    wait_if(Rule::AllocationHeld, held.then(|| "waiting for replica allocation to resume".to_owned()))
}

/// No shard copy is being recovered. A new hold would keep the last restarted member from getting its remaining replicas back.
pub(super) fn recoveries_finished(cx: &Context<'_>) -> Check {
    let recovering = health(cx.world).is_some_and(|health| health.initializing > 0);
    wait_if(Rule::RollInBudget, recovering.then(|| "waiting for shard recoveries to finish".to_owned()))
}

/// The goal that follows from what the cluster state says about this pod's node.
fn wanted_for(record: &ClusterRecord, name: &PilotName, report: &Report) -> Option<(Goal, Rule, &'static str)> {
    let database = &report.database;
    let identity = database.identity.as_ref()?;
    let retired = record.retired.contains_key(identity);
    let recorded = record.members.get(name).is_some_and(|member| member.identity == *identity);
    let own_operation = record.intent.as_ref().map(|intent| &intent.kind).filter(|kind| kind.subject().name == *name);
    let (joins, leaves) = match own_operation {
        Some(kind @ (IntentKind::Form { .. } | IntentKind::Join { .. } | IntentKind::Replace { .. })) => {
            (!retired && report.about.claim.as_ref() == Some(&kind.subject().claim), None)
        }
        Some(IntentKind::Leave { granted, .. }) => (false, Some(*granted)),
        Some(IntentKind::Restart { .. }) | None => (false, None),
    };
    // While its launcher runs the decommission, that makes the calls.
    let decommissions =
        database.phase == DatabasePhase::Leaving && database.leave.as_ref().is_some_and(|(_, done)| !done);
    let has_left = retired || (leaves == Some(true) && !decommissions);
    if database.phase == DatabasePhase::Joining {
        // A recorded member is admitted again if the cluster settings were reset, as by restoring a snapshot's global state.
        let admits = joins || (recorded && leaves != Some(true));
        admits.then_some((Goal::Admit, Rule::JoinByGrant, "its node has found the cluster: allowing shards on it"))
    } else if has_left && matches!(database.phase, DatabasePhase::Left | DatabasePhase::Leaving) {
        Some((Goal::Remove, Rule::RetiredStaysOut, "it reappeared after its decommission: excluding it again"))
    } else if recorded && leaves.is_none() {
        Some((Goal::CancelDrain, Rule::DrainFirst, "it is not being decommissioned: allowing shards on it again"))
    } else {
        None
    }
}

/// Whether a restart is under way whose member is up or expected back soon. If it is not, its replicas have to be rebuilt.
fn is_restarting(world: &World, record: &ClusterRecord) -> bool {
    let Some(IntentKind::Restart { member, .. }) = record.intent.as_ref().map(|intent| &intent.kind) else {
        return false;
    };
    let name = &member.name;
    let serves = world.live_report(name).is_some_and(|report| report.database.phase == DatabasePhase::Serving);
    let is_stuck = world.pods.get(name).is_some_and(|pod| pod.stuck.is_some());
    let terminating = world.pods.get(name).is_some_and(|pod| pod.terminating);
    // A terminating member keeps serving until its last copies have replicas, which the hold would prevent.
    if serves && terminating && needed_by(world, name).is_some() {
        return false;
    }
    // The new pod runs for a moment before its pilot's first report arrives.
    let is_up = |identity| all_see(world, record, name, identity, |line| line.up == Some(true));
    // Peers may still list the old process as up, for example just after it was the manager. Its replicas then count as active.
    let lacks_replicas = health(world).is_some_and(|health| health.unassigned > 0);
    let is_unheard = world.live_report(name).is_none()
        && record.members.get(name).is_some_and(|member| !(is_up(&member.identity) && lacks_replicas))
        && !is_away_for_long(world, name);
    serves || (!is_stuck && (is_unheard || returning(world, record).contains(name)))
}

/// Whether a data node that a user has deleted or evicted is about to stop, or is expected back soon.
fn awaits_return(world: &World, record: &ClusterRecord) -> bool {
    let was_just_held = |name: &PilotName| world.told_to_administer.contains(&(name.clone(), Goal::PrepareRestart));
    let is_about_to_stop = |name: &PilotName| {
        was_just_held(name) && world.live_report(name).is_some_and(|report| report.database.terminating)
    };
    let is_expected = |name: &PilotName| {
        let is_stuck = world.pods.get(name).is_some_and(|pod| pod.stuck.is_some());
        !is_stuck && world.declares(name) && gets_shards(roles::of_set(world, name.set()))
    };
    // Another terminating member keeps serving until its last copies have replicas, which the hold would prevent.
    let needs_replicas = reports(world).any(|(_, report, search)| {
        report.database.terminating && report.database.phase == DatabasePhase::Serving && search.needed_by.is_some()
    });
    record.members.keys().any(is_about_to_stop)
        || (!needs_replicas && returning(world, record).into_iter().any(is_expected))
}

/// Commands one call towards the goal, if one is due and was not commanded a moment ago.
fn command(cx: &Context<'_>, plan: &Plan, name: &PilotName, goal: Goal, rule: Rule, fact: &str) -> Option<Plan> {
    let Context { world, record, .. } = *cx;
    if !search_of(world, name)?.due.contains(&goal) || world.told_to_administer.contains(&(name.clone(), goal)) {
        return None;
    }
    let own = record.intent.as_ref().filter(|intent| intent.kind.subject().name == *name);
    let operation = own.map_or_else(|| record.name_operation(&goal.to_string(), name), |own| own.operation.clone());
    Some(plan.clone().order((name, world.live_report(name)?), &operation, OrderKind::Administer { goal }, rule, fact))
}
