//! Backups, verifications and restores: which task starts, who runs its step, and when it ends.
//!
//! One task runs at a time, so retention never runs beside a backup or a restore.

mod conditions;
pub mod request;
mod schedule;
mod task;

pub use conditions::{BACKUP_FAILED, BACKUP_OVERDUE, RESTORE_FAILED, RESTORE_PENDING};

use crate::plan::{Decision, Plan, Rule};
use crate::world::{Context, Outranked, World};
use protocol::backup::{Action, Assignment, BackupReport, BackupsRecord, Outcome, Overview, Step, Task, Work};
use protocol::id::{OperationId, PilotName};
use protocol::record::ClusterRecord;
use request::Request;
use std::collections::BTreeMap;

/// The number of finished tasks that the cluster state lists.
const OUTCOMES_KEPT: usize = 16;

/// The inputs of a decision about backups.
struct Backups<'a> {
    cx: &'a Context<'a>,
    state: &'a BackupsRecord,
    /// The wall clock, in Unix seconds.
    now: u64,
}

/// What the coordinator gossips about backups. `None` until it has fenced the cluster state, which may be stale before.
pub fn overview(world: &World, record: &ClusterRecord) -> Option<Overview> {
    let state = record.jobs.backups.as_deref().filter(|_| record.epoch == world.epoch)?;
    let newest_first = || state.complete.iter().rev().filter(|backup| !backup.damaged);
    let restoring = match &state.task {
        Some(task) if state.awaits_restore => !task.work.action.restores() || task.step <= Step::Load,
        Some(Task { work, step, .. }) => {
            work.action == Action::Replace && work.only.is_empty() && matches!(step, Step::Prepare | Step::Load)
        }
        None => state.awaits_restore,
    };
    Some(Overview {
        revision: (world.epoch, state.sequence),
        newest: newest_first().next().map(|backup| backup.created),
        newest_verified: newest_first().find(|backup| backup.verified.is_some()).map(|backup| backup.created),
        restoring,
        task: state.task.as_ref().map(|task| Assignment {
            id: task.id.clone(),
            cluster: record.cluster.clone(),
            work: task.work.clone(),
            step: task.step,
            started: task.started,
            member: task::assignee(world, task).cloned(),
            members: task.members.len(),
            paused: world.is_paused(),
        }),
    })
}

/// Adds backups to the cluster state once a pilot has a destination.
///
/// `restoreFrom` counts only before the first member exists, and a request that is already there is ignored. So a cluster
/// state that is lost and rebuilt repeats no restore.
pub(crate) fn enable(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let (None, Some(now)) = (&cx.record.jobs.backups, cx.world.clock) else { return Ok(None) };
    if reports(cx.world).next().is_none() {
        return Ok(None);
    }
    let state = BackupsRecord {
        request: cx.world.set.requests.get(request::KEY).map(|text| request::digest(text)),
        awaits_restore: !cx.record.is_formed() && reports(cx.world).any(|report| report.restore_from.is_some()),
        since: now,
        last_scheduled: now,
        last_verify_scheduled: now,
        ..BackupsRecord::default()
    };
    let change = |record: &mut ClusterRecord| record.jobs.backups = Some(Box::new(state));
    cx.write(plan.clone(), change, Rule::Backup, "a backup destination is configured").map(Some)
}

/// Starts, advances or ends a task, and keeps the conditions up to date.
pub(crate) fn advance(cx: &Context<'_>, plan: Plan) -> Decision {
    let (None, Some(state), Some(now)) = (&plan.act, cx.record.jobs.backups.as_deref(), cx.world.clock) else {
        return Ok(plan);
    };
    let backups = Backups { cx, state, now };
    let plan = conditions::update(&backups, plan)?;
    if plan.act.is_some() || cx.world.is_paused() {
        return Ok(plan);
    }
    match (&state.task, cx.world.set.requests.get(request::KEY)) {
        (Some(task), _) => task::advance(&backups, plan, task),
        (None, Some(text)) if request::is_pending(state, text) => backups.take_request(plan, text),
        (None, _) => schedule::start_due(&backups, plan),
    }
}

fn report<'a>(world: &'a World, member: &PilotName) -> Option<&'a BackupReport> {
    world.live_report(member)?.jobs.backup.as_deref()
}

fn reports(world: &World) -> impl Iterator<Item = &BackupReport> {
    world
        .pilots
        .iter()
        .filter(|(_, pilot)| pilot.report.jobs.backup.is_some())
        .filter_map(|(name, _)| report(world, name))
}

fn rule(action: Action) -> Rule {
    if action.restores() { Rule::Restore } else { Rule::Backup }
}

/// For example "verification of backup 20300101-020000-4".
pub fn describe(work: &Work) -> String {
    let Work { action, backup, .. } = work;
    if *action == Action::Create { format!("backup {backup}") } else { format!("{action} of backup {backup}") }
}

fn add_outcome(state: &mut BackupsRecord, outcome: Outcome) {
    state.outcomes.push(outcome);
    if state.outcomes.len() > OUTCOMES_KEPT {
        // The last outcome of each action stays, because conditions are derived from it.
        let outcomes = &state.outcomes;
        let superseded =
            |at: &usize| outcomes[at + 1..].iter().any(|later| later.work.action == outcomes[*at].work.action);
        state.outcomes.remove((0..outcomes.len()).find(superseded).unwrap_or(0));
    }
}

impl Backups<'_> {
    /// The recorded state with the next sequence number.
    fn next_state(&self) -> BackupsRecord {
        BackupsRecord { sequence: self.state.sequence.saturating_add(1), ..self.state.clone() }
    }

    fn write(&self, plan: Plan, state: BackupsRecord, action: Action, fact: String) -> Decision {
        self.cx.write(plan, |record| record.jobs.backups = Some(Box::new(state)), rule(action), fact)
    }

    fn take_request(&self, plan: Plan, text: &str) -> Decision {
        let mut state = BackupsRecord { request: Some(request::digest(text)), ..self.next_state() };
        match Request::parse(text) {
            Ok(request) => self.open(plan, state, request.work(), Some(request.id), "on request"),
            Err(error) => {
                let error = format!("annotation {} is invalid: {error}", request::ANNOTATION);
                let work = Work { action: Action::Unknown, ..Work::default() };
                add_outcome(&mut state, Outcome { request: None, work, ended: self.now, error: Some(error.clone()) });
                self.write(plan, state, Action::Unknown, error)
            }
        }
    }

    fn open(
        &self,
        plan: Plan,
        mut state: BackupsRecord,
        mut work: Work,
        request: Option<String>,
        why: &str,
    ) -> Decision {
        let time = i64::try_from(self.now).ok().and_then(|now| jiff::Timestamp::from_second(now).ok());
        let name = format!("{}-{}", time.unwrap_or_default().strftime("%Y%m%d-%H%M%S"), state.sequence);
        let action = work.action;
        let id = OperationId::new(format!("{action}-{name}"));
        if action == Action::Create {
            work.backup = name;
        }
        let fact = format!("{} is queued {why}", describe(&work));
        state.task = Some(Task {
            id,
            request,
            work,
            step: Step::Queued,
            members: BTreeMap::new(),
            step_started: self.now,
            started: self.now,
            progress: String::new(),
            progress_at: self.now,
        });
        self.write(plan, state, action, fact)
    }

    /// The last finished task with one of these actions.
    fn last_outcome(&self, actions: &[Action]) -> Option<&Outcome> {
        self.state.outcomes.iter().rfind(|outcome| actions.contains(&outcome.work.action))
    }
}
