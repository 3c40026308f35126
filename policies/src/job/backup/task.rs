//! Takes the open task through its steps.

use super::standby;
use super::wait::TaskWait;
use super::{
    Backups, Next, archive, damage, describe, drills, last_commits, outcome, progress, report, request, reseed, ring,
    rule, schedule, secondary, take_over,
};
use crate::assess::activity::{Activity, RestorePhase, Running};
use crate::assess::availability::not_all_serving;
use crate::assess::peers::schema_unsettled;
use crate::assess::restore::missing_members;
use crate::assess::{datacenters, down, primary, size, upgrade};
use crate::database::BackupBy;
use crate::plan::{self, Decision, Plan};
use crate::policy::schedule::rfc3339;
use crate::world::{ClaimFacts, Context, ObservedState};
use humantime::format_duration;
use protocol::backup::findings::Note;
use protocol::backup::{Action, BackupTask, Failure, LATEST, Step, StepId, StepResult, Task, drill};
use protocol::cause::TaskError;
use protocol::database::DatabasePhase;
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::record::{ClusterState, Operation, OperationKind};
use protocol::reseed::Reseed;
use protocol::restore::{BackupDetails, Restore, RestoreStep, RestoreTarget, StepPart};
use std::collections::BTreeMap;
use std::time::Duration;

/// Snapshots are to be close in time, and they hold up joins and decommissions.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(600);
/// The shortest time between two writes of the progress, in seconds.
const PROGRESS_EVERY: u64 = 5;
/// For how many seconds a queued backup waits for an operation to end.
const AWAITS_OPERATION: u64 = 120;
/// For how many seconds a task that cannot start keeps its place in the queue.
const GIVES_WAY_AFTER: u64 = 60;
/// The most notes that are kept about one restore.
const MOST_NOTES: usize = 16;
/// The most warnings that are kept about one backup.
const MOST_WARNINGS: usize = 8;

pub(super) type Members = BTreeMap<PilotName, DatabaseIdentity>;

pub(super) enum Stage {
    Failed(Failure),
    Cancelled,
    /// The task gives way to other work, for this reason.
    Interrupted(String),
    /// The task can leave the queue, with these members.
    Ready(Members),
    /// Its member is down or leaves, and this one takes over.
    TakenOver(Members),
    /// It has failed because this member came or went, which says nothing about the next attempt.
    MemberChanged(PilotName),
    /// The cluster has started on the restored data, with these members.
    Reseeded(Members),
    /// The members must fence their clients before the switch.
    MustClose,
    /// The step is done, with each member's result.
    StepDone(Vec<StepResult>),
    /// The task waits for this.
    Blocked(String),
    /// The members are working, with this progress.
    Running(String),
}

/// The open task, with what is recorded beside it.
#[derive(Clone, Copy)]
pub(super) struct Current<'a> {
    pub(super) task: &'a Task,
    pub(super) restore: Option<&'a Restore>,
}

impl<'a> Current<'a> {
    pub(super) fn new(task: &'a Task, details: &'a BackupDetails) -> Self {
        // In a cluster state from before 0.4.0, the task may have gone on without its restore.
        let is_in_step = |restore: &&Restore| restore.step.map_or(Step::Queued, RestoreStep::step) == task.step;
        Self { task, restore: details.restore_of(&task.id).filter(is_in_step) }
    }

    pub(super) fn restore_step(self) -> Option<RestoreStep> {
        self.restore?.step
    }

    pub(super) fn part(self) -> Option<StepPart> {
        self.restore_step()?.part()
    }

    pub(super) fn step_id(self) -> StepId {
        StepId { task: self.task.id.clone(), step: self.task.step, part: self.part() }
    }

    /// Whether it is a restore whose steps a coordinator of another release has assigned.
    pub(super) fn is_from_another_release(self) -> bool {
        self.task.work.restores() && self.restore.is_none()
    }

    pub(super) fn has_changed_data(self) -> bool {
        match self.restore_step() {
            Some(step) => step.changes_data(),
            None => self.task.work.restores() && self.task.step >= Step::Prepare,
        }
    }

    pub(super) fn is_dry_run(self) -> bool {
        self.restore.is_some_and(|restore| restore.dry_run)
    }

    fn doing(self) -> String {
        self.restore_step().map_or_else(|| self.task.work.describe_step(self.task.step), |step| step.to_string())
    }
}

pub(super) fn advance(backups: &Backups<'_>, plan: Plan, current: Current<'_>) -> Decision {
    let task = current.task;
    let what = describe(&task.work);
    let subject = &backups.cx.world.set.object.name;
    let end = |plan, error| outcome::end(backups, plan, backups.next(), current, Err(error));
    match stage(backups, current) {
        Stage::Failed(failure) => end(plan, TaskError::Failed(failure)),
        Stage::Cancelled => end(plan, TaskError::Cancelled),
        Stage::Interrupted(why) => end(plan, TaskError::Interrupted(why)),
        Stage::Ready(members) => {
            let task = &Task { members, started: backups.now, ..task.clone() };
            next_step(backups, plan, Current { task, ..current }, &[])
        }
        Stage::TakenOver(members) => take_over::reassign(backups, plan, task, members),
        Stage::MemberChanged(name) => {
            let mut next = backups.next();
            let mut why = format!("{name} joined, left, returned or was replaced meanwhile");
            if schedule::repeat(backups, &mut next, task) {
                why.push_str(", so it is repeated");
            }
            outcome::end(backups, plan, next, current, Err(TaskError::Failed(Failure::transient(why))))
        }
        Stage::Reseeded(members) => {
            let task = &Task { members, ..task.clone() };
            next_step(backups, plan, Current { task, ..current }, &[])
        }
        Stage::MustClose => last_commits::close(backups, plan, task),
        Stage::StepDone(results) => next_step(backups, plan, current, &results),
        Stage::Blocked(why) => {
            record_progress(backups, plan.wait(subject, rule(task.work.action()), format!("{what}: {why}")), task, why)
        }
        Stage::Running(progress) => {
            let plan = plan.wait(subject, rule(task.work.action()), format!("{what}: {}", current.doing()));
            record_progress(backups, plan, task, progress)
        }
    }
}

fn stage(backups: &Backups<'_>, current: Current<'_>) -> Stage {
    let Context { world, record, .. } = *backups.cx;
    let task = current.task;
    if task.step == Step::Unknown || matches!(task.work, BackupTask::Keep { .. } | BackupTask::Unknown(_)) {
        return Stage::Failed(Failure::transient("a newer pilot started it"));
    }
    if current.is_from_another_release() {
        return Stage::Failed(Failure::transient("a pilot of another release started it, so it must start over"));
    }
    if let Some(stage) = reseed::stage(backups.cx, current) {
        return stage;
    }
    // Data must not be dropped after the cancellation has been reported.
    let is_dropping = current.restore_step() == Some(RestoreStep::Prepare);
    let may_cancel = !is_dropping || progress::failing_member(world, current).is_some();
    let cancelled = world.set.requests.get(request::CANCEL_KEY).and_then(|id| id.split('/').next());
    if may_cancel && cancelled == Some(task.id.as_str()) {
        return Stage::Cancelled;
    }
    if let Some(stage) = drills::must_stop(backups, task) {
        return stage;
    }
    let stage = if let Some(stage) = take_over::stage(backups, task) {
        stage
    } else if let Some(name) = changed_member(world, record, task) {
        Stage::MemberChanged(name.clone())
    } else if let Some(name) = take_over::dead_worker(backups, current) {
        Stage::Failed(Failure::transient(format!("{name} went down meanwhile, and has not returned")))
    } else if task.step == Step::Queued {
        participants(backups, task).map_or_else(|why| give_way(backups, task, why.to_string()), Stage::Ready)
    } else if task.step == Step::Approval {
        approval(world, record, task)
    } else {
        reseed::check_before_switch(backups, current, progress::reported_stage(backups, current))
    };
    // Staging may take any time, but it must not hold up the cluster for a member that does not return.
    let limit = world.policy.backup.deadline;
    if let Stage::Blocked(why) = &stage
        && task.step == Step::Download
        && task.progress == *why
        && backups.now.abs_diff(task.progress_at) > limit.as_secs()
    {
        return Stage::Failed(Failure::transient(format!("no progress for {}: {why}", format_duration(limit))));
    }
    match (&stage, deadline(world, current)) {
        (Stage::Blocked(why) | Stage::Running(why), Some(limit))
            if backups.now.abs_diff(task.step_started) > limit.as_secs() =>
        {
            let limit = format_duration(limit);
            Stage::Failed(Failure::transient(format!("still {} after {limit}: {why}", current.doing())))
        }
        (_, _) => stage,
    }
}

/// How long the step may take. A restore has no limit while it moves data: giving up would leave it half done.
fn deadline(world: &ObservedState, current: Current<'_>) -> Option<Duration> {
    let limit = world.policy.backup.deadline;
    if current.task.step == Step::Snapshot {
        return Some(limit.min(SNAPSHOT_DEADLINE));
    }
    let is_staging = current.task.step == Step::Download && current.task.work.restores();
    (!is_staging && !current.has_changed_data()).then_some(limit)
}

/// A member that the task needs and that is gone, or a new one whose data it would miss.
fn changed_member<'a>(world: &ObservedState, record: &'a ClusterState, task: &'a Task) -> Option<&'a PilotName> {
    let is_gone = |(name, identity): &(&PilotName, &DatabaseIdentity)| {
        record.members.get(*name).is_none_or(|member| member.identity != **identity)
    };
    let needs_all = task.holds_membership() && world.traits.backup == BackupBy::EveryMember;
    let is_left_out = |name: &PilotName| !task.work.restores() && world.down_for.contains_key(name);
    let is_missed = |name: &&PilotName| needs_all && !task.members.contains_key(*name) && !is_left_out(name);
    let joined = record.members.keys().find(is_missed);
    task.members.iter().find(is_gone).map(|(name, _)| name).or(joined)
}

/// A task that has entered the queue at this time.
pub(super) fn queued(id: OperationId, work: BackupTask, since: u64) -> Task {
    Task {
        id,
        request: None,
        work,
        step: Step::Queued,
        members: Members::new(),
        step_started: since,
        started: since,
        progress: String::new(),
        progress_at: since,
    }
}

/// Whether a backup that has waited since this time could leave the queue.
pub(super) fn could_back_up(backups: &Backups<'_>, since: u64) -> bool {
    let backup = queued(OperationId::new("backup"), BackupTask::create(""), since);
    participants(backups, &backup).is_ok_and(|members| !members.is_empty())
}

/// The members that will run the task, or what it waits for.
pub(super) fn participants(backups: &Backups<'_>, task: &Task) -> Result<Members, TaskWait> {
    let Context { world, record, .. } = *backups.cx;
    let members = record.members.iter().map(|(name, member)| (name.clone(), member.identity.clone()));
    if let BackupTask::Drill { .. } = task.work {
        let chosen = drills::choose(backups.cx)?;
        return Ok(members.filter(|(name, _)| name == chosen).collect());
    }
    let wait_if = |why: Option<TaskWait>| why.map_or(Ok(()), Err);
    let mut running = Running::observed_by_task(world, record);
    if record.intent.as_ref().is_some_and(|intent| may_run_beside(backups, task, intent)) {
        running = running.without(Activity::OPERATIONS);
    }
    let is_dry_run = Current::new(task, backups.details).is_dry_run();
    let wanted = Activity::wanted_by(&task.work, is_dry_run, RestorePhase::Staging);
    wait_if(running.delay(wanted).map(TaskWait::Conflict))?;
    if backups.state.awaits_restore {
        wait_if(missing_members(world, record).map(TaskWait::MissingMembers))?;
    }
    let unconfigured =
        record.members.keys().find(|name| world.live_report(name).is_some() && report(world, name).is_none());
    wait_if(unconfigured.cloned().map(TaskWait::NoDestination))?;
    // A reseed from one member would finish an upgrade, or undo it.
    if world.traits.reseeds && task.work.restores() {
        wait_if(upgrade::mixed(world, record).map(TaskWait::MixedVersions))?;
    }
    if let BackupTask::Promote { .. } = task.work {
        let chosen = standby::choose(backups)?;
        return Ok(members.filter(|(name, _)| name == chosen).collect());
    }
    let serves = |name: &PilotName| world.live_report(name).is_some_and(|r| r.database.phase == DatabasePhase::Serving);
    // A cluster with `restoreFrom` is the new one already.
    if task.work.restores() && !backups.state.awaits_restore && !record.members.keys().any(serves) {
        return Err(TaskWait::NothingToRestoreInto);
    }
    if world.traits.backs_up_secondary && task.work.is_backup() && record.members.len() > 1 {
        let chosen = secondary::choose(backups.cx)?;
        return Ok(members.filter(|(name, _)| name == chosen).collect());
    }
    if let Some(chosen) = holder_of_chunks(backups, task) {
        return Ok(members.filter(|(name, _)| name == chosen).collect());
    }
    if world.traits.backup == BackupBy::OneMember || task.work.action() == Action::Delete {
        let wanted = size::wanted(backups.cx);
        let serving = members.filter(|(name, _)| serves(name));
        let chosen = serving.min_by_key(|(name, _)| wanted.exclude(world, name)).ok_or(TaskWait::NoServingMember)?;
        return Ok(Members::from([chosen]));
    }
    if !task.work.restores()
        && let Some(survivors) = ring::survivors(world, record, backups.now.saturating_sub(task.step_started))?
    {
        // Members divide a verification by their place in the ring, which changes if the others return.
        let workers = if task.work.action() == Action::Verify { 1 } else { usize::MAX };
        return Ok(members.filter(|(name, _)| survivors.members.contains_key(name)).take(workers).collect());
    }
    wait_if(not_all_serving(world, record, None).map(TaskWait::NotAllServing))?;
    wait_if(schema_unsettled(world, record, None).map(TaskWait::SchemaUnsettled))?;
    if task.work.restores() {
        // Its schema changes and its data must reach every datacenter.
        wait_if(datacenters::any_down(world).map(TaskWait::Datacenters))?;
        wait_if(datacenters::changing(world).map(TaskWait::Datacenters))?;
        wait_if(upgrade::mixed(world, record).map(TaskWait::MixedVersions))?;
    }
    Ok(members.collect())
}

/// The member that takes the backups, for a restore of one of them. Members with the same rows have different bytes in their
/// files, so only this one can take most chunks from its own.
fn holder_of_chunks<'a>(backups: &Backups<'a>, task: &Task) -> Option<&'a PilotName> {
    let cx = backups.cx;
    let is_own = task.work.restores() && task.work.source().cluster.is_none() && !backups.state.awaits_restore;
    let has_data = task.work.replaces() || !task.work.is_whole();
    if !is_own || !has_data || !cx.world.traits.backs_up_secondary {
        return None;
    }
    let chosen = secondary::choose(cx).ok()?;
    let stays = !size::wanted(cx).exclude(cx.world, chosen);
    (stays && primary::serving_report(cx, chosen).is_some()).then_some(chosen)
}

/// A task that changes no data waits only briefly for an operation, which may need hours or a dead node.
fn may_run_beside(backups: &Backups<'_>, task: &Task, intent: &Operation) -> bool {
    let Context { world, record, .. } = *backups.cx;
    (world.traits.backup == BackupBy::OneMember || ring::concerns_dead_member(world, record, intent))
        && !task.work.restores()
        && !matches!(intent.kind, OperationKind::Initialize { .. })
        && backups.now.abs_diff(task.step_started) > AWAITS_OPERATION
}

/// Ends a task that cannot start, if another one is waiting behind it.
fn give_way(backups: &Backups<'_>, task: &Task, why: String) -> Stage {
    let Backups { cx, state, now, .. } = *backups;
    let is_due = match task.work {
        BackupTask::Promote { .. } => return Stage::Blocked(why),
        BackupTask::Drill { .. } => schedule::backup_is_due(backups) || backups.protection.due.is_some(),
        BackupTask::Create { .. }
        | BackupTask::Verify { .. }
        | BackupTask::Delete { .. }
        | BackupTask::Thin { .. }
        | BackupTask::Keep { .. }
        | BackupTask::Restore { .. }
        | BackupTask::Unknown(_) => schedule::backup_is_due(backups),
    };
    let has_waited = now.abs_diff(task.step_started) > GIVES_WAY_AFTER && !state.awaits_restore;
    let is_requested = cx.world.set.requests.get(request::KEY).is_some_and(|text| request::is_pending(state, text));
    let backup_could_start = || is_due && could_back_up(backups, task.step_started);
    if has_waited && (is_requested || backup_could_start()) {
        return Stage::Failed(Failure::transient(format!("it could not start, and gave way to the next task: {why}")));
    }
    Stage::Blocked(why)
}

pub(super) fn approval_claim<'a>(world: &'a ObservedState, task: &Task) -> Option<&'a ClaimFacts> {
    world.claims.get(task.members.keys().next()?)
}

fn approval(world: &ObservedState, record: &ClusterState, task: &Task) -> Stage {
    if approval_claim(world, task).is_none_or(|claim| claim.approved.as_ref() != Some(&task.id)) {
        return Stage::Blocked(format!("run `pilot approve {}` to replace the data", task.id));
    }
    not_all_serving(world, &down::without_left_out(world, record), None)
        .map_or(Stage::StepDone(Vec::new()), Stage::Blocked)
}

fn next_step(backups: &Backups<'_>, plan: Plan, current: Current<'_>, results: &[StepResult]) -> Decision {
    let mut next = backups.next();
    let mut task = current.task.clone();
    let result = results.first().cloned().unwrap_or_default();
    let step = match current.restore {
        Some(restore) => next_restore_step(backups, &mut next, &mut task, restore.clone(), results),
        None => next_backup_step(&mut next, &mut task, results),
    };
    let Some((step, doing)) = step else { return outcome::end(backups, plan, next, current, Ok(result)) };
    let action = task.work.action();
    let fact = format!("{}: {doing}", describe(&task.work));
    let now = backups.now;
    let restore_step = next.details.restore_of(&task.id).and_then(|restore| restore.step);
    let mut next = standby::open(backups, next, &task, restore_step);
    let reseed_from = reseed::first_member(backups.cx, &task, restore_step);
    next.state.task = Some(Task { step, step_started: now, progress: String::new(), progress_at: now, ..task });
    let change = |record: &mut ClusterState| {
        next.store(record);
        if let Some(first) = reseed_from {
            for name in down::left_out(backups.cx.world, backups.cx.record) {
                plan::retirement::retire(record, name);
            }
            plan::reseed::open(record, backups.cx.world, Reseed::Restore, first);
        }
    };
    backups.cx.write(plan, change, rule(action), fact)
}

/// Records the results of a step. Returns the next step and its description, unless that was the last.
fn next_backup_step(next: &mut Next, task: &mut Task, results: &[StepResult]) -> Option<(Step, String)> {
    if let (Step::Check, Some(result)) = (task.step, results.first()) {
        let is_latest = task.work.backup() == LATEST;
        let found = result.summary.name.as_str();
        task.work.set_backup(if is_latest { damage::latest_to_read(&next.state, found) } else { found });
    }
    if matches!(task.step, Step::Snapshot | Step::Upload) {
        record_warnings(next, task.work.backup(), results);
    }
    let steps: &[Step] = match task.work {
        BackupTask::Create { .. } => &[Step::Snapshot, Step::Upload, Step::Commit],
        BackupTask::Verify { .. } => &[Step::Check, Step::Verify],
        BackupTask::Delete { .. } | BackupTask::Thin { .. } => &[Step::Delete],
        BackupTask::Drill { .. } => &[Step::Check, drill::STEP],
        BackupTask::Keep { .. } | BackupTask::Restore { .. } | BackupTask::Promote { .. } | BackupTask::Unknown(_) => {
            &[]
        }
    };
    steps.iter().find(|step| **step > task.step).map(|step| (*step, task.work.describe_step(*step)))
}

fn record_warnings(next: &mut Next, backup: &str, results: &[StepResult]) {
    // What any member has saved can be restored.
    let is_general = |note: &Note| results.iter().all(|result| result.notes().contains(note));
    for note in results.iter().flat_map(StepResult::notes) {
        if let Some(other) = note.other_damaged_backup() {
            damage::record_other(next, other);
            continue;
        }
        let Some(warning) = note.standing_alone().or_else(|| is_general(note).then(|| note.clone())) else {
            continue;
        };
        if let Some(holdings) = warning.reported_holdings() {
            damage::record_holdings(next, holdings);
        } else {
            add_note(next.details.warnings.entry(backup.to_owned()).or_default(), &warning, MOST_WARNINGS);
        }
    }
}

/// Adds a new note. The first that reports missing data or a kind of damage has consequences, so it exceeds any limit.
fn add_note(notes: &mut Vec<Note>, note: &Note, most: usize) {
    let meaning = |note: &Note| (note.missing().is_some(), note.damage());
    let is_first_of_its_kind = notes.iter().all(|known| meaning(known) != meaning(note));
    if (notes.len() < most || is_first_of_its_kind) && notes.iter().all(|known| known != note) {
        notes.push(note.clone());
    }
}

/// As [`next_backup_step`].
fn next_restore_step(
    backups: &Backups<'_>,
    next: &mut Next,
    task: &mut Task,
    mut restore: Restore,
    results: &[StepResult],
) -> Option<(Step, String)> {
    let mut found = String::new();
    if let (Some(RestoreStep::Pin), Some(result)) = (restore.step, results.first()) {
        let name = result.summary.name.as_str();
        restore.notes.extend(archive::latest_note(&task.work, name).map(Note::from));
        if backups.state.complete.iter().any(|backup| backup.name == name && backup.damaged) {
            restore.notes.push("this backup is damaged or partial: name an earlier one if you can".into());
        }
        if task.work.is_to_latest() {
            task.work.set_target(result.end_of_log.map(RestoreTarget::time));
        }
        task.work.set_backup(name);
        restore.backup = Some(result.summary.clone());
        restore.cluster_id = result.cluster_id.clone();
        let cluster = task.work.source().cluster.as_deref().unwrap_or(&backups.cx.world.set.object.name);
        found = format!(", which cluster {cluster} took at {}", rfc3339(result.summary.created));
    }
    for note in results.iter().flat_map(StepResult::notes) {
        add_note(&mut restore.notes, note, MOST_NOTES);
    }
    // The data of a database that reseeds is in its final form after `Fetch`, also for a restore of a part.
    let stages_in_one_step = backups.cx.world.traits.reseeds;
    let is_needed = |step: &RestoreStep| {
        let is_skipped = *step == RestoreStep::Approval && !task.work.replaces()
            || *step == RestoreStep::Reconcile && task.members.len() == 1
            || matches!(step, RestoreStep::Seal | RestoreStep::Unstage) && stages_in_one_step
            || *step > RestoreStep::Plan && restore.dry_run
            || matches!(task.work, BackupTask::Promote { .. }) && !standby::STEPS.contains(step);
        Some(*step) > restore.step && !is_skipped
    };
    let step = RestoreStep::ALL.into_iter().find(is_needed);
    restore.step = step.or(restore.step);
    next.details.restore = Some(restore);
    step.map(|step| (step.step(), format!("{step}{found}")))
}

/// Writes the progress for `pilot backup`, without an Event.
fn record_progress(backups: &Backups<'_>, plan: Plan, task: &Task, progress: String) -> Decision {
    let is_first_error = progress::has_just_stalled(backups.cx.world, Current::new(task, backups.details));
    let is_too_soon = backups.now.abs_diff(task.progress_at) < PROGRESS_EVERY && !is_first_error;
    if task.progress == progress || is_too_soon {
        return Ok(plan);
    }
    let mut next = backups.next_without_step();
    next.state.task = Some(Task { progress, progress_at: backups.now, ..task.clone() });
    backups.write(plan, next, task.work.action(), String::new()).map(Plan::without_event)
}
