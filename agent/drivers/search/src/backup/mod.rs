//! Backups through the servers' snapshot API. One member makes the calls, and the servers move the data.

mod api;
mod catalog;
mod repository;
mod restore;

use super::Product;
use super::client::Endpoint;
use super::settings::Settings;
use api::{Api, POLL_EVERY, Snapshot};
use bootstrap::database::search::HTTP_PORT;
use catalog::Catalog;
use driver_core::backup::{BackupSettings, Meter, Result, Workspace};
use driver_core::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use hyper::Method;
use policies::internal::is_automatic_backup;
use protocol::backup::{Failure, LATEST, Step, Summary, Work};
use protocol::restore::{RestoreStep, Source, pinned, with_notes};
use serde_json::{Value, json};
use std::net::SocketAddr;
use steps::backup::StepRun;

/// Starts the name of every index that a drill creates.
pub(crate) const DRILL_PREFIX: &str = ".pilot-drill-";
/// The repository that this cluster writes to.
const OWN: &str = "/_snapshot/pilotmesh";
/// The read-only repository of another cluster.
const SOURCE: &str = "/_snapshot/pilotmesh-source";
/// The workspace entry with the name of the snapshot that was started.
const STARTED: &str = "snapshot";
/// The workspace entry that is true while the cleanup must delete even a finished snapshot, and false after its commit.
///
/// The server may finish a snapshot whose backup was cancelled or postponed, or report success for one that it cannot read.
/// Either would become `latest`, and retention would not know it.
const PROVISIONAL: &str = "provisional";

/// The backup driver of one member.
pub(super) struct Backups {
    pub(super) product: Product,
    pub(super) server: Settings,
    pub(super) settings: BackupSettings,
}

impl Backups {
    /// The pilot's own user may not read or write documents, and a snapshot does both.
    fn api(&self, context: JobContext<'_>) -> Api {
        Api::new(Endpoint {
            address: SocketAddr::new(context.address, HTTP_PORT),
            tls: self.server.tls.client.as_ref().map(|certificate| certificate.secret.clone()),
            credentials: self.server.superuser.clone().or_else(|| self.server.credentials.clone()),
        })
    }

    async fn step(&self, run: &StepRun, api: &mut Api, meter: &Meter) -> Result<Summary> {
        let (work, workspace) = (&run.task.work, Workspace(&self.settings.workspace));
        let cluster = run.task.cluster.as_str();
        if matches!(run.task.step, Step::Snapshot | Step::Check | Step::Delete) {
            self.register(api, OWN, run).await?;
        }
        let path = &format!("{OWN}/{}", work.backup);
        match run.task.step {
            Step::Snapshot => {
                let namespace = &self.settings.namespace;
                if is_automatic_backup(&work.backup) {
                    Catalog::read(api, OWN).await?.require_sole_writer(cluster, namespace)?;
                }
                workspace.save(STARTED, &work.backup)?;
                if api.snapshot(path).await?.is_none() {
                    workspace.save(PROVISIONAL, &true)?;
                    // A member that was lost during a drill has not cleaned up.
                    restore::drill::discard(api).await?;
                    let body = json!({ "partial": false, "metadata": catalog::metadata(cluster, namespace) });
                    api.send(Method::PUT, path, Some(body)).await.map_err(explain_red_indices)?;
                }
            }
            Step::Upload => {
                while api.snapshot(path).await?.is_some_and(|snapshot| snapshot.state == "IN_PROGRESS") {
                    let stats = status(api, path).await?;
                    meter.set(bytes(&stats, "processed"), bytes(&stats, "incremental"));
                    tokio::time::sleep(POLL_EVERY).await;
                }
            }
            Step::Commit => {
                // If an earlier attempt passed, the cluster state may already list the backup.
                if workspace.load::<bool>(PROVISIONAL)?.is_none() {
                    workspace.save(PROVISIONAL, &true)?;
                }
                let name = api.complete_snapshot(path).await?.snapshot;
                let stats = status(api, path).await?;
                workspace.save(PROVISIONAL, &false)?;
                let (bytes, added_bytes) = (bytes(&stats, "total"), bytes(&stats, "incremental"));
                return Ok(Summary { name, created: run.task.started, bytes, added_bytes, ..Summary::default() });
            }
            Step::Check => return Ok(Summary { name: own_snapshot(api, run).await?.snapshot, ..Summary::default() }),
            Step::Verify => {
                api.send(Method::POST, &format!("{OWN}/_verify"), None).await?;
                status(api, path).await?;
            }
            Step::Delete if Catalog::read(api, OWN).await?.newest_of(cluster) == Some(&work.backup) => {
                let name = &work.backup;
                return Err(Failure::permanent(format!(
                    "{name} is the newest backup, which is always kept: take another first"
                )));
            }
            Step::Delete => api.delete(path).await?,
            Step::Queued
            | Step::Download
            | Step::Approval
            | Step::Prepare
            | Step::Load
            | Step::Repair
            | Step::Confirm
            | Step::Unknown => {
                return Err(Failure::permanent(format!("a {} has no step of {}", work.action, run.task.step)));
            }
        }
        Ok(Summary::default())
    }

    async fn rehearse(&self, run: &StepRun, queries: &[String], api: &mut Api, meter: &Meter) -> Result<Summary> {
        self.register(api, OWN, run).await?;
        let snapshot = own_snapshot(api, run).await?;
        let path = format!("{OWN}/{}", snapshot.snapshot);
        let bytes = bytes(&status(api, &path).await?, "total");
        let workspace = Workspace(&self.settings.workspace);
        let note = restore::drill::run(api, &path, &run.task, queries, workspace, meter).await?;
        let created = snapshot.start_time_in_millis / 1000;
        Ok(with_notes(Summary { name: snapshot.snapshot, created, bytes, ..Summary::default() }, [note]))
    }

    async fn restore_step(&self, step: RestoreStep, run: &StepRun, api: &mut Api, meter: &Meter) -> Result<Summary> {
        let (work, workspace) = (&run.task.work, Workspace(&self.settings.workspace));
        let repository = if Source::of(work).cluster.is_some() { SOURCE } else { OWN };
        let notes = match step {
            RestoreStep::Pin => {
                self.register(api, repository, run).await?;
                return pin(api, repository, work).await;
            }
            RestoreStep::Plan => {
                restore::plan(api, &format!("{repository}/{}", work.backup), &run.task, workspace).await?
            }
            RestoreStep::Fetch
            | RestoreStep::Reconcile
            | RestoreStep::Seal
            | RestoreStep::Unstage
            | RestoreStep::Approval
            | RestoreStep::Recheck
            | RestoreStep::Prepare
            | RestoreStep::Load
            | RestoreStep::Finish
            | RestoreStep::Confirm => restore::run(step, api, workspace, meter).await?,
        };
        Ok(with_notes(Summary::default(), notes))
    }
}

/// Finds the backup of this cluster that the task names.
async fn own_snapshot(api: &mut Api, run: &StepRun) -> Result<Snapshot> {
    let name = &run.task.work.backup;
    let catalog = Catalog::read(api, OWN).await?;
    let newest = if name == LATEST { catalog.newest_of(run.task.cluster.as_str()) } else { None };
    api.complete_snapshot(&format!("{OWN}/{}", newest.unwrap_or(name))).await
}

/// A backup without some shards would count as complete, and could expire the last one that has them.
fn explain_red_indices(mut failure: Failure) -> Failure {
    if failure.message.contains("have primary shards") {
        failure
            .message
            .push_str(". No index is backed up until you bring their nodes back, or restore or delete these indices");
    }
    failure
}

/// Finds the backup to restore.
async fn pin(api: &mut Api, repository: &str, work: &Work) -> Result<Summary> {
    let wanted = Source::of(work).id;
    let name = match work.backup.as_str() {
        LATEST => Catalog::read(api, repository).await?.latest(wanted)?.to_owned(),
        name => name.to_owned(),
    };
    let path = format!("{repository}/{name}");
    let (snapshot, stats) = (api.complete_snapshot(&path).await?, status(api, &path).await?);
    let created = snapshot.start_time_in_millis / 1000;
    let summary = Summary { name, created, bytes: bytes(&stats, "total"), ..Summary::default() };
    match (catalog::cluster_id(&snapshot), wanted) {
        (Some(id), Some(wanted)) if id != wanted => Err(Failure::permanent(format!(
            "backup {} is of the cluster with ID {id}, not {wanted}: check both",
            summary.name
        ))),
        (Some(id), _) => Ok(pinned(summary, id)),
        (None, _) if catalog::is_by_pilots(&snapshot) => Ok(summary),
        (None, _) => {
            Ok(with_notes(summary, ["the pilots did not take this snapshot, so it may lack indices".to_owned()]))
        }
    }
}

/// A snapshot's sizes. For a finished one, the server reads the metadata of every shard from the repository.
async fn status(api: &mut Api, path: &str) -> Result<Value> {
    let status = api.send(Method::GET, &format!("{path}/_status?filter_path=snapshots.stats"), None).await?;
    Ok(status["snapshots"][0]["stats"].clone())
}

fn bytes(stats: &Value, part: &str) -> u64 {
    stats[part]["size_in_bytes"].as_u64().unwrap_or_default()
}

impl BackupDriver for Backups {
    fn settings(&self) -> &BackupSettings {
        &self.settings
    }

    fn run<'a>(
        &'a self,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { self.step(run, &mut self.api(context), meter).await })
    }

    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { self.restore_step(step, run, &mut self.api(context), meter).await })
    }

    fn drill<'a>(
        &'a self,
        run: &'a StepRun,
        queries: &'a [String],
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>> {
        Box::pin(async move { self.rehearse(run, queries, &mut self.api(context), meter).await })
    }

    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (api, workspace) = (&mut self.api(context), Workspace(&self.settings.workspace));
            let undo = async {
                let is_provisional = workspace.load(PROVISIONAL)? == Some(true);
                // Deleting a snapshot also stops it.
                if let Some(path) = workspace.load::<String>(STARTED)?.map(|name| format!("{OWN}/{name}"))
                    && api.snapshot(&path).await?.is_some_and(|snapshot| is_provisional || !snapshot.succeeded())
                {
                    api.delete(&path).await?;
                }
                restore::clean_up(api, workspace).await
            };
            match undo.await {
                // A broken repository must not hold up the task that registers a working one.
                Err(error) if error.permanent => tracing::warn!(%error, "cannot clean up after the last backup task"),
                result => result?,
            }
            workspace.remove()
        })
    }
}
