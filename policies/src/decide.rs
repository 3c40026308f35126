//! Turns the observed state into a plan with at most one action. The same state gives the same plan on every pilot.
//!
//! Nothing is remembered outside the cluster state, so a new coordinator continues where the last one stopped. The lists in
//! this file are the order of priority.

use crate::assess::racks;
use crate::assess::removal::is_finished;
use crate::operation::join::{self, Joining, failures};
use crate::operation::leave::{self, Leaving};
use crate::operation::{
    admin, form, hand_over, regroup, removal, replace, replication, reseed, restart, retired, spare, switchover,
    termination, topology_lock,
};
use crate::plan::condition::{PAUSED, STATE_UNREADABLE};
use crate::plan::{Action, Decision, Plan, Rule};
use crate::policy::Limits;
use crate::reconcile::{
    absence, conditions, datacenters, deployment, diverged, document, drift, expansion, group_size, marks, members,
    memory, pilots, pods, replicas, resize, routing, rows_at_risk, sets, sidecar, stale, stop, storage_mode,
    stuck_scale_out, upgrade_pause, versions, volumes,
};
use crate::world::{Context, ObservedState, Outranked, RecordFacts};
use crate::{automation, job};
use protocol::record::entry::{Entry, Unreadable};
use protocol::record::rack_restart::label_step;
use protocol::record::{Operation, OperationKind, entry};
use protocol::report::OperationReport;
use protocol::request;

/// Returns the finished plan, or `None` to let the next step have its turn. It may add reasons either way.
type Step = fn(&Context<'_>, &mut Plan) -> Result<Option<Plan>, Outranked>;

/// Run first, whether or not an operation is open.
const ALWAYS: &[Step] = &[
    |cx, plan| fence_cluster_state(cx, plan),
    |cx, plan| fence_stateful_sets(cx.world, plan),
    |cx, plan| diverged::record_members(cx, plan),
    routing::follow,
    |cx, plan| job::backup::enable(cx, plan),
    |cx, plan| job::backup::standby::adopt(cx, plan),
    |cx, plan| report_pause(cx, plan),
    |cx, plan| job::import_claim::follow(cx, plan),
    |cx, plan| deployment::record(cx, plan),
    |cx, plan| sets::follow(plan, cx.world),
    |cx, plan| Ok(wait_for_missing_stateful_set(cx, plan)),
    versions::tell,
    |cx, plan| upgrade_pause::follow(cx, plan),
    |cx, plan| failures::report(cx, plan),
    |cx, plan| job::factors::follow(cx, plan),
    |cx, plan| sidecar::upgrade(cx, plan, hand_over::before_pilot_update),
    |cx, plan| retired::record(cx, plan),
    |cx, plan| spare::takeover::record_gates(cx, plan),
    |cx, plan| spare::give_up(cx, plan),
    |cx, plan| spare::follow(cx, plan),
    |cx, plan| spare::report(cx, plan),
    |cx, plan| stuck_scale_out::follow(cx, plan),
    follow_size,
    |cx, plan| volumes::note(cx, plan),
    |cx, plan| diverged::await_approval(cx, plan),
    |cx, plan| stale::follow(cx, plan),
    regroup::advance,
    |cx, plan| reseed::recover(cx, plan),
    |cx, plan| group_size::report(cx, plan),
    |cx, plan| rows_at_risk::report(cx, plan),
    |cx, plan| job::removal::handle(cx, plan),
    removal::advance,
    resize::advance,
    |cx, plan| memory::follow(cx, plan),
];

/// Run instead of all others once the datacenter has been removed.
const AFTER_REMOVAL: &[Step] = &[|cx, plan| fence_cluster_state(cx, plan), |cx, plan| job::removal::handle(cx, plan)];

/// Run before the open operation is advanced.
const DURING_OPERATION: &[Step] = &[
    |cx, plan| Ok(termination::drain_for_restart(cx, plan)),
    switchover::handle,
    |cx, plan| pods::recreate_idle(plan, cx.world),
    |cx, plan| pods::recreate_failing(cx, plan),
    |cx, plan| replace::unblock_operation(cx, plan),
    |cx, plan| spare::takeover::close_stuck_operation(cx, plan),
    |cx, plan| spare::takeover::interrupt_join(cx, plan),
    |cx, plan| spare::takeover::watch_old_server(cx, plan),
    |cx, plan| marks::stamp(cx, plan),
    |cx, plan| marks::count_again(cx, plan),
    |cx, plan| job::recovery::watch_join(cx, plan),
    |cx, plan| job::old_data::make_room_for_join(cx, plan),
];

/// Run before an operation is opened.
const BETWEEN_OPERATIONS: &[Step] = &[
    |cx, plan| Ok(termination::drain_for_restart(cx, plan)),
    switchover::handle,
    |cx, plan| pods::recreate_idle(plan, cx.world),
    |cx, plan| marks::next(plan, cx.world, cx.record),
    |cx, plan| members::record_as_member(cx, plan),
    |cx, plan| marks::count_again(cx, plan),
];

/// Run if no operation has anything to do.
const MAINTENANCE: &[Step] = &[
    |cx, plan| topology_lock::follow(cx, plan),
    |cx, plan| datacenters::report(cx, plan),
    |cx, plan| expansion::advance(cx, plan),
    automation::advance,
    // Before anything that starts a repair, which would overwrite the result of the last.
    replication::advance,
    |cx, plan| job::factors::repair(cx, plan),
    |cx, plan| job::request::handle(cx, plan),
    |cx, plan| storage_mode::advance(cx, plan),
    |cx, plan| job::run::finish_upgrade(cx, plan),
    |cx, plan| job::rebuild::advance(cx, plan),
    |cx, plan| job::rebuild::report(cx, plan),
    |cx, plan| job::recovery::advance(cx, plan),
    |cx, plan| job::coverage::follow(cx, plan),
    |cx, plan| job::run::advance(cx, plan),
    |cx, plan| job::schedule::advance(cx, plan),
    |cx, plan| job::schedule::report(cx, plan),
    |cx, plan| Ok(retired::stop_returned(cx, plan)),
    |cx, plan| Ok(spare::hand_back(cx, plan)),
];

/// Run instead of all others while the cluster is paused. A pod that a user deletes should not have to wait out its grace period.
const WHILE_PAUSED: &[Step] = &[
    |cx, plan| fence_cluster_state(cx, plan),
    |cx, plan| diverged::record_members(cx, plan),
    routing::follow,
    |cx, plan| report_pause(cx, plan),
    |cx, plan| job::import_claim::follow(cx, plan),
    regroup::advance_while_paused,
    |cx, plan| Ok(termination::drain_for_restart(cx, plan)),
    |cx, plan| topology_lock::follow(cx, plan),
    |cx, plan| datacenters::report(cx, plan),
    |cx, plan| rows_at_risk::report(cx, plan),
    switchover::handle,
    |cx, plan| job::factors::follow(cx, plan),
    |cx, plan| job::request::handle(cx, plan),
    |cx, plan| job::removal::handle(cx, plan),
    |cx, plan| job::schedule::report(cx, plan),
    |cx, plan| automation::report(cx, plan),
    |cx, plan| spare::takeover::record_gates(cx, plan),
    |cx, plan| spare::give_up(cx, plan),
    |cx, plan| spare::report(cx, plan),
    |cx, plan| Ok(Some(advance_backups(cx, plan.clone())?).filter(|plan| plan.act.is_some())),
];

/// Run instead of all others while a part of the cluster state is unreadable, each if the entries beside it are readable.
/// They keep the database available, and roll out the pilot image that can read the rest.
const WHILE_UNREADABLE: &[(Step, &[Entry])] = &[
    (|cx, plan| fence_cluster_state(cx, plan), &[]),
    (|cx, plan| diverged::record_members(cx, plan), &[Entry::REGROUP]),
    (routing::follow, &[]),
    (|cx, plan| report_pause(cx, plan), &[]),
    (regroup::advance_while_paused, &[Entry::REGROUP, Entry::STALE]),
    (|cx, plan| Ok(termination::drain_for_restart(cx, plan)), &[]),
    (|cx, plan| topology_lock::follow(cx, plan), &[Entry::TOPOLOGY_LOCK]),
    (switchover::handle, &[]),
    (|cx, plan| if cx.world.is_paused() { Ok(None) } else { run(cx, plan, PILOT_UPGRADE) }, &[]),
];

/// The steps of [`ALWAYS`] that bring a new pilot image to every pod.
const PILOT_UPGRADE: &[Step] = &[
    |cx, plan| fence_stateful_sets(cx.world, plan),
    |cx, plan| sets::follow(plan, cx.world),
    |cx, plan| sidecar::upgrade(cx, plan, hand_over::before_pilot_update),
];

/// The first of these that acts, or that waits and keeps its turn, ends the decision.
const OPERATIONS: &[fn(&Context<'_>, Plan) -> Decision] = &[
    spare::takeover::begin,
    restart::begin_if_unavailable,
    replace::begin,
    leave::begin,
    |cx, plan| Ok(removal::hold_other_operations(cx, plan)),
    join::begin,
    restart::begin,
];

/// Decides the next step of a cluster that has a cluster state. [`formation`](crate::formation) decides its initialization.
///
/// # Errors
/// If an object carries a higher epoch: this pilot is no longer the coordinator.
pub fn decide(world: &ObservedState, limits: Limits, facts: &RecordFacts) -> Decision {
    debug_assert!(world.derived_admin == world.derived_reports(), "call `derive_admin_reports` first");
    let cx = &Context::new(limits, world, facts);
    if world.is_stopped() {
        return stop::stop(world);
    }
    if let Err(unreadable) = entry::check(cx.record) {
        return while_unreadable(cx, &unreadable);
    }
    if let Some(cleared) = cx.update_condition(&Plan::default(), STATE_UNREADABLE, None, None)? {
        return Ok(cleared);
    }
    if is_finished(cx.record) {
        return after_removal(cx);
    }
    if world.is_paused() {
        return paused(cx);
    }
    let mut plan = Plan::default();
    let plan = match (run(cx, &mut plan, ALWAYS)?, &cx.record.intent) {
        (Some(mut plan), Some(intent)) if plan.act.is_some() => {
            // The members and the status must not take the operation for finished.
            plan.operation.get_or_insert_with(|| describe(cx, intent, ""));
            plan
        }
        (Some(plan), _) => plan,
        (None, Some(intent)) => advance_operation(cx, plan, intent)?,
        (None, None) => begin_operation(cx, plan)?,
    };
    let plan = conditions::report(cx, admin::maintain(cx, plan))?;
    let mut plan = advance_backups(cx, plan)?;
    if plan.act.is_none()
        && let Some(plan) = run(cx, &mut plan, MAINTENANCE)?
    {
        return Ok(plan);
    }
    housekeeping(job::advance(cx, plan)?, world)
}

/// Decides what is safe without a majority of the voting members, or before there is a cluster state.
///
/// That is: stopping and starting the cluster,
/// keeping owned objects as rendered, giving a pilot that does not run a new image, recreating pods in which nothing
/// runs, starting old data after an approval, counting downtime, and reporting. A majority that is lost for good is
/// reported in the cluster state, with the remedy.
///
/// # Errors
/// As [`decide`].
pub fn without_majority(world: &ObservedState) -> Decision {
    if world.is_stopped() {
        return stop::stop(world);
    }
    if let Some(plan) = stop::start(world)? {
        return Ok(plan);
    }
    if world.is_paused() {
        return housekeeping(wait_for_resume(world), world);
    }
    if let Some(plan) = sets::follow(&mut Plan::default(), world)? {
        return Ok(plan);
    }
    if let Some(plan) = sidecar::mend(&Plan::default(), world)? {
        return Ok(plan);
    }
    if let Some(plan) = pods::recreate_idle(&Plan::default(), world)? {
        return Ok(plan);
    }
    if let Some(facts) = &world.record
        && Entry::REGROUP.is_readable(&facts.record)
        && let Some(plan) = regroup::report_without_majority(&Context::new((), world, facts))?
    {
        return Ok(plan);
    }
    let plan = match &world.record {
        Some(facts) => replace::report_lost_majority(&Context::new((), world, facts))?,
        None => Plan::default(),
    };
    let plan = match &world.record {
        Some(facts) => conditions::report(&Context::new((), world, facts), plan)?,
        None => plan,
    };
    housekeeping(plan, world)
}

/// Only reports. An open operation stays where it is, as it would without a coordinator.
fn paused(cx: &Context<'_>) -> Decision {
    let mut plan = wait_for_resume(cx.world);
    plan.operation = cx.record.intent.as_ref().map(|intent| describe(cx, intent, "paused"));
    match run(cx, &mut plan, WHILE_PAUSED)? {
        Some(plan) => Ok(plan),
        None => housekeeping(conditions::report(cx, plan)?, cx.world),
    }
}

/// Starts and advances nothing, because an unreadable entry may describe work that forbids it.
fn while_unreadable(cx: &Context<'_>, unreadable: &Unreadable) -> Decision {
    let message = format!(
        "the coordinator {unreadable}, so operations, jobs and backups wait: return to the newer pilot image that \
         wrote it, or undo the manual edit"
    );
    if let Some(raised) = cx.update_condition(&Plan::default(), STATE_UNREADABLE, Some(message.clone()), None)? {
        return Ok(raised);
    }
    let mut plan = Plan::default().wait(&cx.world.set.object.name, Rule::UnknownHolds, message);
    plan.operation = cx.record.intent.as_ref().map(|intent| describe(cx, intent, "waiting"));
    for (step, needs) in WHILE_UNREADABLE {
        if needs.iter().all(|entry| entry.is_readable(cx.record))
            && let Some(plan) = step(cx, &mut plan)?
        {
            return Ok(plan);
        }
    }
    housekeeping(conditions::report(cx, plan)?, cx.world)
}

/// Ends the decommission of a datacenter's last member. Nothing forms, joins or starts after it.
fn after_removal(cx: &Context<'_>) -> Decision {
    let mut plan = Plan::default();
    if let Some(plan) = run(cx, &mut plan, AFTER_REMOVAL)? {
        return Ok(plan);
    }
    if let Some(intent) = &cx.record.intent {
        plan = advance_operation(cx, plan, intent)?;
    }
    housekeeping(plan, cx.world)
}

fn wait_for_resume(world: &ObservedState) -> Plan {
    if let Err(would_change) = world.check_defaults() {
        return Plan::default().wait(&world.set.object.name, Rule::DefaultsKept, would_change.to_string());
    }
    Plan::default().wait(&world.set.object.name, Rule::Paused, "the cluster is paused: run `pilot resume`")
}

/// The replica count follows the requested size. One that a rule has requested is first revised, so that it is not refused.
fn follow_size(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    match automation::request::revision(cx) {
        Some(revision) => automation::revise(cx, plan, revision),
        None => run(cx, plan, &[replicas::refuse, replicas::give]),
    }
}

fn advance_backups(cx: &Context<'_>, plan: Plan) -> Decision {
    job::backup::advance(cx, plan, automation::is_ready_to_scale)
}

fn report_pause(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    if let Err(would_change) = cx.world.check_defaults() {
        let message = format!("operations and jobs wait, because {would_change}");
        return cx.update_condition(plan, PAUSED.because(Rule::DefaultsKept), Some(message), None);
    }
    let message = cx.world.set.pause_reason().map(|reason| {
        format!(
            "operations and jobs wait for `pilot resume`; reason: {:?}",
            &reason[..reason.floor_char_boundary(request::MAX_BYTES)]
        )
    });
    cx.update_condition(plan, PAUSED, message, None)
}

fn describe(cx: &Context<'_>, intent: &Operation, step: &str) -> OperationReport {
    OperationReport {
        operation: intent.operation.clone(),
        kind: intent.kind.word().to_owned(),
        subject: intent.kind.subject().name.to_string(),
        step: label_step(cx.record, step),
    }
}

fn run(cx: &Context<'_>, plan: &mut Plan, steps: &[Step]) -> Result<Option<Plan>, Outranked> {
    steps.iter().find_map(|step| step(cx, plan).transpose()).transpose()
}

fn begin_operation(cx: &Context<'_>, mut plan: Plan) -> Decision {
    if let Some(plan) = run(cx, &mut plan, BETWEEN_OPERATIONS)? {
        return Ok(plan);
    }
    for start in OPERATIONS {
        plan = topology_lock::admit(cx, start(cx, plan)?)?;
        if plan.act.is_some() || plan.holds_others_up {
            break;
        }
    }
    Ok(plan)
}

fn advance_operation(cx: &Context<'_>, mut plan: Plan, intent: &Operation) -> Decision {
    let operation = &intent.operation;
    plan.operation = Some(describe(cx, intent, ""));
    if let Some(plan) = run(cx, &mut plan, DURING_OPERATION)? {
        return Ok(plan);
    }
    let mut plan = match &intent.kind {
        OperationKind::Initialize { founder, .. } => form::advance(cx, plan, intent, founder),
        OperationKind::Join { joiner, move_aside } => {
            join::advance(cx, plan, Joining { operation, joiner, move_aside: move_aside.as_ref(), replaces: None })
        }
        OperationKind::Replace { joiner, identity } => {
            join::advance(cx, plan, Joining { operation, joiner, move_aside: None, replaces: Some(identity) })
        }
        OperationKind::Decommission { leaver, identity, granted } => {
            leave::advance(cx, plan, Leaving { intent, leaver, identity, granted: *granted })
        }
        OperationKind::Restart { member, pod } => restart::advance(cx, plan, &member.name, pod),
    }?;
    if let (Some(operation), Some(reason)) = (&mut plan.operation, plan.reasons.last()) {
        let step: String = reason.fact.chars().take(200).collect();
        operation.step = label_step(cx.record, &step);
    }
    if plan.act.is_none() { replace::report_losses(cx, plan) } else { Ok(plan) }
}

/// If the plan has no action: counts downtime, corrects drift, or updates the status of the cluster or of a pilot.
fn housekeeping(mut plan: Plan, world: &ObservedState) -> Decision {
    if plan.act.is_some() {
        return Ok(plan);
    }
    if let Some(facts) = &world.record
        && let Some(counted) = absence::count(&Context::new((), world, facts), &plan)?
    {
        return Ok(counted);
    }
    if let Some(corrected) = drift::next(&plan, world)? {
        return Ok(corrected);
    }
    plan.act = match document::news(world) {
        Some((document, status)) => {
            Some(Action::Tell(document.kept, document.object.target(world.epoch)?, Box::new(status)))
        }
        None => pilots::news(world)?,
    };
    Ok(plan)
}

fn fence_cluster_state(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    if cx.record.epoch >= cx.world.epoch {
        return Ok(None);
    }
    let fact = "recording the new coordinator's epoch in the cluster state ConfigMap";
    cx.write(plan.clone(), |_| {}, Rule::StampFirst, fact).map(Some)
}

fn fence_stateful_sets(world: &ObservedState, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    for set in world.sets() {
        let target = set.object.target(world.epoch)?;
        if set.object.stamp < world.epoch {
            let fact = "recording the new coordinator's epoch on the StatefulSet";
            return Ok(Some(plan.clone().act(Action::StampSet(target), &set.object.name, Rule::StampFirst, fact)));
        }
    }
    Ok(None)
}

fn wait_for_missing_stateful_set(cx: &Context<'_>, plan: &Plan) -> Option<Plan> {
    let name = racks::without_set(cx.world, cx.record)?;
    let why = format!(
        "the StatefulSet of its {} is missing or the pilots may not read it: all operations wait",
        cx.world.traits.terms.pool
    );
    Some(plan.clone().wait(name, Rule::UnknownHolds, why))
}
