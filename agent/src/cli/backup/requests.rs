//! Writes backup requests to the StatefulSet, and follows them in the cluster state.

use super::target::Target;
use super::view::{self, print};
use crate::cli::cluster::{Cluster, admission, objects};
use crate::cli::output::Done;
use crate::cli::output::text::quiet;
use anyhow::{Context, Error, anyhow, bail};
use clap::Args;
use policies::assess::activity::{Activity, RestorePhase};
use policies::job::backup::automatic::is_automatic as is_automatic_backup;
use policies::job::backup::describe;
use policies::job::backup::outcome::AFTER_FENCE;
use policies::job::backup::request::{ANNOTATION, CANCEL_ANNOTATION, RELEASE_ANNOTATION, Request, is_pending};
use protocol::backup::drill::Drills;
use protocol::backup::retention::{Retention, refusal_to_delete};
use protocol::backup::{Action, BackupTask, BackupsRecord, LATEST, Step, Summary};
use protocol::restore::BackupDetails;
use serde::Serialize;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

const POLL_EVERY: Duration = Duration::from_millis(250);
/// A request that waits longer than this for the coordinator is delayed.
const USUAL_WAIT: Duration = Duration::from_secs(15);
/// The coordinator and the StatefulSet controller write the same object.
const WRITE_ATTEMPTS: usize = 10;

/// What the cluster state holds about backups.
pub(super) struct State {
    pub(super) record: BackupsRecord,
    pub(super) details: BackupDetails,
    pub(super) retention: Retention,
    pub(super) drills: Drills,
}

pub(super) async fn state(cluster: &Cluster) -> anyhow::Result<State> {
    let jobs = cluster.record().await?.map(|record| record.jobs).unwrap_or_default();
    let record = jobs.backups.with_context(|| {
        format!(
            "cluster {} has no backup destination yet. If `backup.destination` is set, try again once its pods have \
             started with it. Otherwise set it",
            cluster.name
        )
    })?;
    Ok(State {
        record: *record,
        details: jobs.backup_details,
        retention: jobs.retention,
        drills: jobs.protection.drills,
    })
}

pub(super) fn listed<'a>(state: &'a BackupsRecord, name: &str) -> anyhow::Result<&'a Summary> {
    let found = state.complete.iter().rfind(|backup| name == LATEST || backup.name == name);
    found.with_context(|| format!("the cluster has no complete backup `{}`: run `pilot backup list`", quiet(name)))
}

/// The StatefulSet, the state, and whether a request has yet to be taken up.
async fn read(cluster: &Cluster) -> anyhow::Result<(Value, State, bool)> {
    let set = objects::read(&cluster.client, &cluster.set_path()).await?.context("the StatefulSet no longer exists")?;
    let state = state(cluster).await?;
    let pending =
        set["metadata"]["annotations"][ANNOTATION].as_str().is_some_and(|text| is_pending(&state.record, text));
    Ok((set, state, pending))
}

async fn annotate(cluster: &Cluster, name: &str, value: Option<&str>) -> anyhow::Result<()> {
    for _ in 0..WRITE_ATTEMPTS {
        let (set, _, pending) = read(cluster).await?;
        if pending && name == ANNOTATION && value.is_some() {
            bail!("an earlier request has not started yet: run `pilot backup wait` or `pilot backup cancel`");
        }
        let change = json!({ "metadata": { "annotations": { name: value } } });
        if objects::change(&cluster.client, &cluster.set_path(), "backup", &set, change).await? {
            return Ok(());
        }
    }
    bail!("StatefulSet {} kept changing while the request was being written: try again", cluster.name)
}

/// Whether a command follows its task.
#[derive(Debug, Args)]
pub(in crate::cli) struct Wait {
    /// Return once the request is written.
    #[arg(long)]
    no_wait: bool,
}

/// A new request, as a user would write it in the annotation.
pub(super) fn request(action: impl Serialize, backup: Option<String>) -> Value {
    let mut request = json!({ "id": format!("{:08x}", rand::random::<u32>()), "action": action });
    if let Some(backup) = backup {
        request["backup"] = json!(backup);
    }
    request
}

pub(super) async fn submit(target: &Target, annotation: Value, wait: &Wait) -> Done {
    let text = annotation.to_string();
    let request = Request::parse(&text).map_err(Error::msg)?;
    let cluster = target.connect().await?;
    if let (Action::Delete, Some(name)) = (request.action, &request.backup) {
        let state = state(&cluster).await?;
        // The coordinator would refuse too, but --no-wait does not show its answer.
        if state.retention.is_kept(name) {
            bail!(refusal_to_delete(name));
        }
        if let Err(unlisted) = listed(&state.record, name) {
            eprintln!("warning: {unlisted:#}. It is deleted only if this cluster's folder in the destination has it");
        }
    }
    if request.action.restores() {
        let wanted = Activity::wanted_by(&request.task(), request.dry_run, RestorePhase::Queued);
        let admitted = admission::require_beside_import(&cluster, wanted).await;
        admitted.map_err(|conflict| anyhow!("the restore is refused, because {conflict}"))?;
    }
    annotate(&cluster, ANNOTATION, Some(&text)).await?;
    if wait.no_wait {
        return print(target.output, &json!({ "request": request.id }), "requested; `pilot backup wait` follows it");
    }
    let mut progress = Progress::new(&cluster);
    loop {
        let (_, state, pending) = read(&cluster).await?;
        let is_ours = |id: &Option<String>| id.as_ref() == Some(&request.id);
        if state.details.restore.as_ref().is_some_and(|restore| is_ours(&restore.request)) {
            progress.describe_restore(&state);
        }
        if let Some(outcome) = state.record.outcomes.iter().find(|outcome| is_ours(&outcome.request)) {
            return view::outcome(&state, outcome, target.output);
        }
        match state.record.task.as_ref().filter(|task| is_ours(&task.request)) {
            // The condition that `pilot approve` needs is written after the step.
            Some(task) if task.step == Step::Approval => {
                let record = cluster.record().await?;
                if record.is_some_and(|record| record.awaited().any(|(_, approval)| approval.operation == task.id)) {
                    return view::approval(&cluster, &state, task, target.output);
                }
            }
            None if !pending => bail!(not_started(&state.record)),
            Some(_) | None => {}
        }
        progress.show(&state).await;
    }
}

/// Why a request is neither pending nor recorded.
fn not_started(state: &BackupsRecord) -> String {
    let invalid = state.outcomes.last().filter(|outcome| view::error_stands_alone(&outcome.work));
    match invalid.and_then(|outcome| outcome.error.as_ref()) {
        Some(error) => format!("the request did not start: the pilots may be older than this CLI. {}", quiet(error)),
        None => "the request was withdrawn before it started".to_owned(),
    }
}

pub(super) async fn wait(target: &Target) -> Done {
    let cluster = target.connect().await?;
    let mut progress = Progress::new(&cluster);
    let mut followed = None;
    loop {
        let (_, state, pending) = read(&cluster).await?;
        let record = &state.record;
        let running = record.task.as_ref().filter(|task| !follows_restore(record, &task.work));
        followed = if pending { None } else { followed.or_else(|| running.cloned()) };
        if followed.as_ref().is_some_and(|task| state.details.restore_of(&task.id).is_some()) {
            progress.describe_restore(&state);
        }
        let is_over = match &followed {
            Some(task) => record.task.as_ref().is_none_or(|running| running.id != task.id),
            None => !pending && !record.awaits_restore,
        };
        if is_over {
            let is_it = |action| followed.as_ref().is_none_or(|task| task.work.action() == action);
            let last = record
                .outcomes
                .iter()
                .rfind(|outcome| is_it(outcome.work.action()) && !follows_restore(record, &outcome.work));
            return view::outcome(&state, last.context("no backup task has run yet")?, target.output);
        }
        progress.show(&state).await;
    }
}

/// Whether this is the backup after a restore. `wait` reports on that restore, however soon the backup has started.
fn follows_restore(record: &BackupsRecord, work: &BackupTask) -> bool {
    let is_automatic = |work: &BackupTask| work.is_backup() && is_automatic_backup(work.backup());
    let last = record.outcomes.iter().rfind(|outcome| !is_automatic(&outcome.work));
    is_automatic(work) && last.is_some_and(|outcome| outcome.work.restores())
}

pub(super) async fn cancel(target: &Target) -> Done {
    let cluster = target.connect().await?;
    let (_, before, pending) = read(&cluster).await?;
    let Some(task) = before.record.task else {
        if !pending {
            bail!("no backup task is running. To stop a failing `restoreFrom`, remove it from the spec");
        }
        annotate(&cluster, ANNOTATION, None).await?;
        return print(target.output, &json!({ "cancelled": null }), "the request is withdrawn");
    };
    annotate(&cluster, CANCEL_ANNOTATION, Some(task.id.as_str())).await?;
    let mut progress = Progress::new(&cluster);
    loop {
        let state = state(&cluster).await?;
        if state.record.task.as_ref().is_none_or(|running| running.id != task.id) {
            let last = state.record.outcomes.iter().rfind(|outcome| outcome.work.action() == task.work.action());
            let error = last.and_then(|outcome| outcome.error.as_ref());
            let error = error.context("the task finished before it could be cancelled")?;
            let mut lines = vec![quiet(&format!("{}: {error}", describe(&task.work)))];
            lines.extend(view::incomplete(&state.details));
            let notes = state.details.restore_of(&task.id).into_iter().flat_map(|restore| &restore.notes);
            lines.extend(notes.filter(|note| note.as_str() == AFTER_FENCE).map(ToString::to_string));
            return print(target.output, &json!({ "cancelled": task.id }), &lines.join("\n"));
        }
        progress.show(&state).await;
    }
}

pub(super) async fn release(target: &Target) -> Done {
    let cluster = target.connect().await?;
    let mut progress = Progress::new(&cluster);
    let mut released = None;
    loop {
        let state = state(&cluster).await?;
        let Some(incomplete) = &state.details.incomplete else {
            let task = released.context("no restore is incomplete, so there is nothing to release")?;
            return print(
                target.output,
                &json!({ "released": task }),
                "released: the data stays as it is, and backups resume",
            );
        };
        if released.as_ref() != Some(&incomplete.task) {
            if let Some(task) = state.record.task.as_ref().filter(|task| task.work.restores()) {
                bail!("{} is running: wait for it, or run `pilot backup cancel` first", task.id);
            }
            annotate(&cluster, RELEASE_ANNOTATION, Some(incomplete.task.as_str())).await?;
            released = Some(incomplete.task.clone());
        }
        progress.show(&state).await;
    }
}

/// What has been printed on standard error.
struct Progress<'a> {
    cluster: &'a Cluster,
    last: String,
    described: Vec<String>,
    /// Since when no task has been running.
    idle_since: Instant,
}

impl<'a> Progress<'a> {
    fn new(cluster: &'a Cluster) -> Self {
        Self { cluster, last: String::new(), described: Vec::new(), idle_since: Instant::now() }
    }

    /// Prints what has become known about the backup that is restored.
    fn describe_restore(&mut self, state: &State) {
        for line in view::restored_backup(&self.cluster.name, state) {
            if !self.described.contains(&line) {
                eprintln!("{line}");
                self.described.push(line);
            }
        }
    }

    /// Prints what has changed, and waits for the next poll.
    async fn show(&mut self, state: &State) {
        let last_restore = state.record.outcomes.iter().rfind(|outcome| outcome.work.restores());
        let restore_error = last_restore.and_then(|outcome| outcome.error.as_ref());
        let line = match &state.record.task {
            Some(task) => {
                self.idle_since = Instant::now();
                Some(view::task(task, &state.details))
            }
            None if state.record.awaits_restore && restore_error.is_some() => restore_error
                .map(|error| format!("the last restore failed, and `restoreFrom` will be retried: {}", quiet(error))),
            None if self.idle_since.elapsed() > USUAL_WAIT => {
                Some("the coordinator has not started yet: `pilot why` explains the delay".to_owned())
            }
            None => None,
        };
        if let Some(line) = line.filter(|line| *line != self.last) {
            eprintln!("{line}");
            self.last = line;
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}
