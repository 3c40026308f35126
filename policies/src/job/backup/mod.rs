//! Backups, verifications and restores: which task starts, who runs its step, and when it ends.
//!
//! One task runs at a time, so retention never runs beside a backup or a restore.

mod archive;
pub mod automatic;
pub(crate) mod clock;
mod conditions;
mod damage;
mod defaults;
mod destination;
mod drills;
mod holds;
mod incomplete;
mod intake;
mod keys;
mod last_commits;
pub mod mark;
pub mod outcome;
mod progress;
pub mod request;
mod reseed;
mod retention;
mod ring;
mod schedule;
mod secondary;
pub(crate) mod standby;
mod take_over;
mod task;
pub mod time;
mod wait;

pub use archive::{LOG_ARCHIVE_FAILING, LOG_ARCHIVE_GAP};
pub use conditions::{BACKUP_FAILED, BACKUP_OVERDUE, RESTORE_FAILED, RESTORE_INCOMPLETE, RESTORE_PENDING};

use crate::assess::replicas::Replicas;
use crate::plan::{Decision, Plan, Rule};
use crate::world::{Context, ObservedState, Outranked};
use protocol::backup::defaults::BackupDefaults;
use protocol::backup::findings::Note;
use protocol::backup::protection::{BackupCause, DueBackup, Protection};
use protocol::backup::retention::Retention;
use protocol::backup::scope::Scope;
use protocol::backup::{
    Action, Assignment, BackupReport, BackupTask, BackupsRecord, Outcome, Overview, Step, Task, drill,
};
use protocol::id::{OperationId, PilotName};
use protocol::record::entry::Entry;
use protocol::record::{ClusterState, entry};
use protocol::restore::log_target::LogTarget;
use protocol::restore::{BackupDetails, Restore, RestoreTarget};
use protocol::standby::Site;
use task::Current;

/// The inputs of a decision about backups.
#[derive(Clone, Copy)]
struct Backups<'a> {
    cx: &'a Context<'a>,
    state: &'a BackupsRecord,
    details: &'a BackupDetails,
    retention: &'a Retention,
    protection: &'a Protection,
    defaults: &'a BackupDefaults,
    site: &'a Site,
    /// The wall clock, in Unix seconds.
    now: u64,
}

/// Everything that the cluster state is to hold about backups after a write.
struct Next {
    state: BackupsRecord,
    details: BackupDetails,
    retention: Retention,
    protection: Protection,
    defaults: BackupDefaults,
    /// A changed site, and its setback.
    site: Option<(Site, Option<String>)>,
}

impl Next {
    fn with_site(self, mut site: Site, setback: Option<String>) -> Self {
        site.serial = site.serial.saturating_add(1);
        Self { site: Some((site, setback)), ..self }
    }

    fn store(mut self, record: &mut ClusterState) {
        let state = &self.state;
        let is_running = |name: &String| state.task.as_ref().is_some_and(|task| task.work.backup() == name);
        let is_listed = |name: &String| state.complete.iter().any(|backup| backup.name == *name);
        self.defaults.daily.retain(|name| is_running(name) || is_listed(name));
        self.retention.holds.retain(|name, hold| is_listed(name) && (hold.applies() || hold.thinned));
        let jobs = &mut record.jobs;
        jobs.backups = Some(Box::new(self.state));
        jobs.backup_details = self.details;
        jobs.retention = self.retention;
        jobs.protection = self.protection;
        jobs.backup_defaults = self.defaults;
        if let Some((site, setback)) = self.site {
            jobs.site = site;
            jobs.site_setback = setback;
        }
    }
}

/// What the coordinator gossips about backups. `None` until it has fenced the cluster state, which may be stale before.
pub fn overview(world: &ObservedState, record: &ClusterState) -> Option<Overview> {
    let state = record.jobs.backups.as_deref().filter(|_| record.epoch == world.epoch)?;
    let details = &record.jobs.backup_details;
    // A date in the future would make the backup look fresh until then.
    let is_misdated = |created: u64| world.clock.is_some_and(|now| schedule::is_ahead(created, now));
    let without_key = record.jobs.retention.missing_key.as_ref().map(|missing| &missing.backup);
    let readable = || state.complete.iter().rev().take_while(|backup| Some(&backup.name) != without_key);
    let newest_first = || readable().filter(|backup| !backup.damaged && !is_misdated(backup.created));
    let current = state.task.as_ref().map(|task| Current::new(task, details));
    // An unreadable mark of an incomplete restore must not make the pods ready.
    let stays_unready = !Entry::BACKUP_DETAILS.is_readable(record) && reports(world).any(|report| report.restoring);
    Some(Overview {
        revision: (world.epoch, state.sequence),
        newest: newest_first().next().map(|backup| backup.created),
        newest_verified: newest_first().find(|backup| backup.verified.is_some()).map(|backup| backup.created),
        restoring: stays_unready || incomplete::keeps_unready(state, details, current),
        task: current.map(|current| assignment(world, record, current, damage::needs_fresh_backup(state, details))),
    })
}

fn assignment(world: &ObservedState, record: &ClusterState, current: Current<'_>, fresh: bool) -> Assignment {
    let task = current.task;
    let mut work = task.work.clone();
    // Gossip is shown without a login, so the member reads the queries from the cluster state. One of 0.4.0 cannot.
    if let BackupTask::Drill { queries, .. } = &mut work
        && !queries.is_empty()
        && world.pilots_have_one_version()
    {
        *queries = vec![drill::WITHHELD.to_owned()];
    }
    if let BackupTask::Create { scope, .. } = &mut work {
        *scope = Scope { fresh, exclude: Vec::new(), unrepaired: Replicas::count(record, []).without_majority };
    }
    if let Some(id) = current.restore.and_then(|restore| restore.cluster_id.as_ref()) {
        work.pin(id);
    }
    Assignment {
        id: task.id.clone(),
        part: current.part(),
        cluster: record.cluster.clone(),
        work,
        // The members must not go on with a restore that is about to be ended.
        step: if current.is_from_another_release() { Step::Queued } else { task.step },
        started: task.started,
        member: progress::assignee(world, current).cloned(),
        members: task.members.len(),
        paused: world.is_paused() || entry::check(record).is_err(),
    }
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
        awaits_restore: !cx.record.is_formed() && reports(cx.world).any(|report| report.restore_from.is_some()),
        since: now,
        last_scheduled: now,
        last_verify_scheduled: now,
        ..BackupsRecord::default()
    };
    let mut next = Next {
        state,
        details: BackupDetails::default(),
        retention: Retention::default(),
        protection: cx.record.jobs.protection.clone(),
        defaults: BackupDefaults { since: Some(now), ..BackupDefaults::default() },
        site: None,
    };
    if !cx.record.is_formed() {
        next.protection.due = Some(DueBackup { cause: BackupCause::NewCluster, since: now });
    }
    if let Some(text) = cx.world.set.requests.get(request::KEY) {
        intake::remember(&mut next, text);
    }
    // The members still know that the lost cluster state kept them unready.
    if cx.record.is_formed() && reports(cx.world).any(|report| report.restoring) {
        let work = BackupTask::replace(incomplete::UNKNOWN_BACKUP);
        incomplete::mark(&mut next.details, OperationId::new(format!("restore-{now}")), work);
    }
    cx.write(plan.clone(), |record| next.store(record), Rule::Backup, "a backup destination is configured").map(Some)
}

/// Whether the size would change now. A higher layer knows that, and is asked only before a scheduled task.
type ReadyToScale = fn(&Context<'_>) -> bool;

/// Starts, advances or ends a task, and keeps the conditions up to date.
pub(crate) fn advance(cx: &Context<'_>, plan: Plan, is_ready_to_scale: ReadyToScale) -> Decision {
    let (None, Some(now)) = (&plan.act, cx.world.clock) else { return Ok(plan) };
    let Some(state) = cx.record.jobs.backups.as_deref() else { return Ok(plan) };
    let backups = Backups {
        cx,
        state,
        details: &cx.record.jobs.backup_details,
        retention: &cx.record.jobs.retention,
        protection: &cx.record.jobs.protection,
        defaults: &cx.record.jobs.backup_defaults,
        site: &cx.record.jobs.site,
        now,
    };
    let plan = standby::advance(&backups, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    let plan = destination::record(&backups, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    let plan = conditions::update(&backups, plan)?;
    let plan = archive::note_archive(&backups, plan)?;
    let plan = keys::record(&backups, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    let text = cx.world.set.requests.get(request::KEY).filter(|text| request::is_pending(state, text));
    if let Some(text) = text.filter(|text| intake::was_handled(&backups, text)) {
        return intake::ignore(&backups, plan, text);
    }
    if cx.world.is_paused() {
        return Ok(plan);
    }
    let plan = clock::record(&backups, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    if let Some(task) = &state.task {
        if automatic::delays_restore(&backups, task) || damage::delays_restore(&backups) {
            return automatic::postpone(&backups, plan, task);
        }
        let plan = if task.work.is_backup() {
            plan
        } else {
            schedule::note_held_backup(&backups, plan, format!("the {} has not ended", describe(&task.work)))
        };
        return task::advance(&backups, plan, Current::new(task, backups.details));
    }
    let plan = holds::assign_tiers(&backups, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    if incomplete::is_released(&backups) {
        return incomplete::release(&backups, plan);
    }
    if let Some(backup) = damage::to_verify_before_request(&backups) {
        return damage::verify(&backups, plan, backup);
    }
    match text {
        Some(text) => intake::take(&backups, plan, text),
        None => schedule::start_due(&backups, plan, is_ready_to_scale),
    }
}

fn report<'a>(world: &'a ObservedState, member: &PilotName) -> Option<&'a BackupReport> {
    world.live_report(member)?.jobs.backup.as_deref()
}

fn reports(world: &ObservedState) -> impl Iterator<Item = &BackupReport> {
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
pub fn describe(work: &BackupTask) -> String {
    match work {
        BackupTask::Create { backup, .. } => format!("backup {backup}"),
        BackupTask::Promote { .. } => "promotion of the standby".to_owned(),
        BackupTask::Thin { after } => format!("deletion of the log after backup {after}"),
        BackupTask::Keep { backup, keeps: true } => format!("request to keep backup {backup}"),
        BackupTask::Keep { backup, keeps: false } => format!("request to release backup {backup}"),
        BackupTask::Verify { .. }
        | BackupTask::Delete { .. }
        | BackupTask::Drill { .. }
        | BackupTask::Restore { .. }
        | BackupTask::Unknown(_) => {
            let target = match work.source().target {
                Some(RestoreTarget::Latest) => " to the end of its log".to_owned(),
                Some(RestoreTarget::Log(LogTarget::Time(time))) => format!(" to {}", time::format(time)),
                Some(RestoreTarget::Log(LogTarget::Before(entry))) => {
                    format!(" to just before {}", mark::format_mark(entry))
                }
                Some(RestoreTarget::Unknown(_)) | None => String::new(),
            };
            format!("{} of backup {}{target}", work.noun(), work.backup())
        }
    }
}

/// The sentence to append to a message about a restore that leaves archived commits out. Otherwise empty.
fn left_out(details: &BackupDetails, task: &Task) -> String {
    let note = details.restore_of(&task.id).and_then(Restore::left_out_note);
    note.map(|note| format!(". Note that {note}")).unwrap_or_default()
}

/// Why a task is opened.
enum Origin<'a> {
    /// The pilots start it themselves, for this reason.
    Automatic(&'a str),
    /// The default schedule takes a backup.
    Daily,
    /// The pilots take a backup to close a gap in the log archive.
    Gap,
    /// The pilots take a backup of a new, restored or recovered cluster.
    Protection {
        why: &'a str,
        suffix: &'a str,
    },
    Request {
        id: String,
        dry_run: bool,
    },
}

impl Backups<'_> {
    /// The recorded state with the next sequence number.
    fn next(&self) -> Next {
        let state = BackupsRecord { sequence: self.state.sequence.saturating_add(1), ..self.state.clone() };
        Next { state, ..self.next_without_step() }
    }

    /// The recorded state, for a change that is no step of a task.
    fn next_without_step(&self) -> Next {
        Next {
            state: self.state.clone(),
            details: self.details.clone(),
            retention: self.retention.clone(),
            protection: self.protection.clone(),
            defaults: self.defaults.clone(),
            site: None,
        }
    }

    /// The time by which backups expire.
    fn trusted_now(&self) -> u64 {
        clock::trusted(self.retention.clock.as_ref(), self.now)
    }

    /// The name of the task that this write opens, which is also that of its backup.
    fn new_name(&self, next: &Next, origin: &Origin<'_>) -> String {
        let suffix = match origin {
            Origin::Gap => archive::GAP_SUFFIX,
            Origin::Protection { suffix, .. } => suffix,
            Origin::Automatic(_) | Origin::Daily | Origin::Request { .. } => "",
        };
        self.name_with_suffix(next, suffix)
    }

    fn name_with_suffix(&self, next: &Next, suffix: &str) -> String {
        let time = i64::try_from(self.now).ok().and_then(|now| jiff::Timestamp::from_second(now).ok());
        format!("{}-{}{suffix}", time.unwrap_or_default().strftime("%Y%m%d-%H%M%S"), next.state.sequence)
    }

    fn write(&self, plan: Plan, next: Next, action: Action, fact: String) -> Decision {
        self.cx.write(plan, |record| next.store(record), rule(action), fact)
    }

    fn open(&self, plan: Plan, mut next: Next, mut work: BackupTask, origin: Origin<'_>) -> Decision {
        let name = self.new_name(&next, &origin);
        let action = work.action();
        let id = OperationId::new(format!("{}-{name}", work.noun()));
        if action == Action::Create {
            work.set_backup(name);
        }
        let (why, request, dry_run) = match origin {
            Origin::Automatic(why) | Origin::Protection { why, .. } => (why, None, false),
            Origin::Daily => {
                next.defaults.daily.insert(work.backup().to_owned());
                ("by the daily schedule", None, false)
            }
            Origin::Gap => ("because the log archive has a gap", None, false),
            Origin::Request { id, dry_run } => ("on request", Some(id), dry_run),
        };
        if action.restores() {
            let mut restore = Restore::new(id.clone(), request.clone(), dry_run);
            restore.notes.extend(automatic::skip_for_latest(self.state, &mut work).map(Note::from));
            next.details.restore = Some(restore);
        }
        let fact = format!("{} is queued {why}", describe(&work));
        next.state.task = Some(Task { request, ..task::queued(id, work, self.now) });
        self.write(plan, next, action, fact)
    }

    fn current(&self) -> Option<Current<'_>> {
        self.state.task.as_ref().map(|task| Current::new(task, self.details))
    }

    /// The last finished task with one of these actions.
    fn last_outcome(&self, actions: &[Action]) -> Option<&Outcome> {
        self.state.outcomes.iter().rfind(|outcome| actions.contains(&outcome.work.action()))
    }
}
