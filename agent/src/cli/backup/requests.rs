//! Writes backup requests to the StatefulSet, and follows them in the cluster state.

use super::view::{self, print};
use super::{Target, Wait};
use crate::cli::cluster::Cluster;
use crate::cli::text::quiet;
use crate::cli::{Done, objects};
use policies::job::backup::describe;
use policies::job::backup::request::{ANNOTATION, CANCEL_ANNOTATION, Request, is_pending};
use protocol::backup::{Action, BackupsRecord, LATEST, Step, Summary};
use serde_json::{Value, json};
use std::time::Duration;

const POLL_EVERY: Duration = Duration::from_millis(500);
/// The coordinator and the StatefulSet controller write the same object.
const WRITE_ATTEMPTS: usize = 10;

pub(super) async fn state(cluster: &Cluster) -> Result<BackupsRecord, String> {
    let state = cluster.record().await?.and_then(|record| record.jobs.backups);
    state.map(|state| *state).ok_or_else(|| {
        format!(
            "cluster {} has no backup destination yet: set `backup.destination`, and wait for its pods to restart",
            cluster.name
        )
    })
}

pub(super) fn listed<'a>(state: &'a BackupsRecord, name: &str) -> Result<&'a Summary, String> {
    let found = state.complete.iter().rfind(|backup| name == LATEST || backup.name == name);
    found.ok_or_else(|| format!("the cluster has no complete backup `{}`: run `pilot backup list`", quiet(name)))
}

fn set_path(cluster: &Cluster) -> String {
    format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", cluster.namespace, cluster.name)
}

/// The StatefulSet, the state, and whether a request has yet to be taken up.
async fn read(cluster: &Cluster) -> Result<(Value, BackupsRecord, bool), String> {
    let set = objects::read(&cluster.client, &set_path(cluster)).await?.ok_or("the StatefulSet no longer exists")?;
    let state = state(cluster).await?;
    let pending = set["metadata"]["annotations"][ANNOTATION].as_str().is_some_and(|text| is_pending(&state, text));
    Ok((set, state, pending))
}

async fn annotate(cluster: &Cluster, name: &str, value: Option<&str>) -> Result<(), String> {
    for _ in 0..WRITE_ATTEMPTS {
        let (set, _, pending) = read(cluster).await?;
        if pending && name == ANNOTATION && value.is_some() {
            return Err(
                "an earlier request has not started yet: run `pilot backup wait` or `pilot backup cancel`".to_owned()
            );
        }
        let change = json!({ "metadata": { "annotations": { name: value } } });
        if objects::change(&cluster.client, &set_path(cluster), "backup", &set, change).await? {
            return Ok(());
        }
    }
    Err(format!("StatefulSet {} kept changing while the request was being written: try again", cluster.name))
}

pub(super) async fn submit(target: &Target, request: Request, wait: &Wait) -> Done {
    let text = json!(request).to_string();
    Request::parse(&text)?;
    let cluster = target.connect().await?;
    if let (Action::Delete, Some(name)) = (request.action, &request.backup)
        && let Err(unlisted) = listed(&state(&cluster).await?, name)
    {
        eprintln!("warning: {unlisted}. It is deleted only if this cluster's folder in the destination has it");
    }
    annotate(&cluster, ANNOTATION, Some(&text)).await?;
    if wait.no_wait {
        return print(target.output, &json!({ "request": request.id }), "requested; `pilot backup wait` follows it");
    }
    let mut progress = Progress::default();
    loop {
        let (_, state, pending) = read(&cluster).await?;
        let is_ours = |id: &Option<String>| id.as_ref() == Some(&request.id);
        if let Some(outcome) = state.outcomes.iter().find(|outcome| is_ours(&outcome.request)) {
            return view::outcome(&state, outcome, target.output);
        }
        match state.task.as_ref().filter(|task| is_ours(&task.request)) {
            // The condition that `pilot approve` needs is written after the step.
            Some(task) if task.step == Step::Approval => {
                let record = cluster.record().await?;
                if record.is_some_and(|record| record.awaited().any(|(_, approval)| approval.operation == task.id)) {
                    return view::approval(&cluster, task, target.output);
                }
            }
            None if !pending => return Err("the request was withdrawn before it started".to_owned()),
            Some(_) | None => {}
        }
        progress.show(&state).await;
    }
}

pub(super) async fn wait(target: &Target) -> Done {
    let cluster = target.connect().await?;
    let (mut progress, mut followed) = (Progress::default(), None);
    loop {
        let (_, state, pending) = read(&cluster).await?;
        followed = followed.filter(|_| !pending).or_else(|| state.task.clone().filter(|_| !pending));
        let is_over = match &followed {
            Some(task) => state.task.as_ref().is_none_or(|running| running.id != task.id),
            None => !pending && !state.awaits_restore,
        };
        if is_over {
            let is_it = |action| followed.as_ref().is_none_or(|task| task.work.action == action);
            let last = state.outcomes.iter().rfind(|outcome| is_it(outcome.work.action));
            return view::outcome(&state, last.ok_or("no backup task has run yet")?, target.output);
        }
        progress.show(&state).await;
    }
}

pub(super) async fn cancel(target: &Target) -> Done {
    let cluster = target.connect().await?;
    let (_, before, pending) = read(&cluster).await?;
    let Some(task) = before.task else {
        if !pending {
            return Err(
                "no backup task is running. To stop a failing `restoreFrom`, remove it from the spec".to_owned()
            );
        }
        annotate(&cluster, ANNOTATION, None).await?;
        return print(target.output, &json!({ "cancelled": null }), "the request is withdrawn");
    };
    annotate(&cluster, CANCEL_ANNOTATION, Some(task.id.as_str())).await?;
    let mut progress = Progress::default();
    loop {
        let state = state(&cluster).await?;
        if state.task.as_ref().is_none_or(|running| running.id != task.id) {
            let error = state
                .outcomes
                .iter()
                .rfind(|outcome| outcome.work.action == task.work.action)
                .and_then(|o| o.error.as_ref());
            let text =
                format!("{}: {}", describe(&task.work), error.ok_or("the task finished before it could be cancelled")?);
            return print(target.output, &json!({ "cancelled": task.id }), &quiet(&text));
        }
        progress.show(&state).await;
    }
}

/// The last line of progress on standard error.
#[derive(Default)]
struct Progress(String);

impl Progress {
    /// Prints what has changed, and waits for the next poll.
    async fn show(&mut self, state: &BackupsRecord) {
        let line = state
            .task
            .as_ref()
            .map_or_else(|| "waiting for the coordinator; `pilot why` explains a delay".to_owned(), view::task);
        if line != self.0 {
            eprintln!("{line}");
            self.0 = line;
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}
