//! Backups through the servers' snapshot API. One member makes the calls, and the servers move the data.

mod api;
mod restore;

use super::client::Endpoint;
use super::settings::Settings;
use crate::backup::{BackupSettings, Meter, Provider, Result, Workspace};
use crate::driver::{BackupDriver, JobContext};
use api::{Api, POLL_EVERY, Snapshot};
use bootstrap::database::search::HTTP_PORT;
use futures_util::future::LocalBoxFuture;
use hyper::Method;
use protocol::backup::{Failure, LATEST, Step, Summary};
use serde_json::{Value, json};
use std::net::SocketAddr;
use steps::backup::StepRun;

/// The repository that this cluster writes to.
const OWN: &str = "/_snapshot/pilotmesh";
/// The read-only repository of another cluster.
const SOURCE: &str = "/_snapshot/pilotmesh-source";
/// The workspace entry with the name of the snapshot that was started.
const STARTED: &str = "snapshot";

/// The backup driver of one member.
pub(super) struct Backups {
    pub(super) server: Settings,
    pub(super) settings: BackupSettings,
}

impl Backups {
    /// The server settings that the destination needs.
    pub(super) fn server_settings(&self) -> Vec<(&'static str, String)> {
        let storage = &self.settings.storage;
        let Some(destination) = &storage.destination else { return Vec::new() };
        let endpoint = storage.endpoint.as_ref().map(|uri| uri.to_string().trim_end_matches('/').to_owned());
        let settings = match destination.provider {
            Provider::Folder => vec![("path.repo", Some(format!("/{}", destination.path)))],
            Provider::S3 => vec![
                ("s3.client.default.path_style_access", endpoint.as_ref().map(|_| true.to_string())),
                ("s3.client.default.endpoint", endpoint),
                ("s3.client.default.region", storage.region.clone()),
            ],
            Provider::Gcs => vec![("gcs.client.default.endpoint", endpoint)],
            Provider::Azure => Vec::new(),
        };
        settings.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }

    /// The pilot's own user may not read or write documents, and a snapshot does both.
    fn api(&self, context: JobContext<'_>) -> Api {
        Api::new(Endpoint {
            address: SocketAddr::new(context.address, HTTP_PORT),
            tls: self.server.tls.client.as_ref().map(|certificate| certificate.secret.clone()),
            credentials: self.server.superuser.clone().or_else(|| self.server.credentials.clone()),
        })
    }

    async fn register(&self, api: &mut Api, repository: &str, run: &StepRun) -> Result<()> {
        let destination =
            self.settings.storage.destination.as_ref().ok_or_else(|| Failure::permanent("no destination is set"))?;
        let path = format!("{}/{}", destination.path, run.task.work.from.as_ref().unwrap_or(&self.settings.cluster));
        let (bucket, path) = (&destination.bucket, path.trim_start_matches('/'));
        let (kind, mut settings) = match destination.provider {
            Provider::Folder => ("fs", json!({ "location": format!("/{path}") })),
            Provider::S3 => ("s3", json!({ "bucket": bucket, "base_path": path })),
            Provider::Gcs => ("gcs", json!({ "bucket": bucket, "base_path": path })),
            Provider::Azure => ("azure", json!({ "container": bucket, "base_path": path })),
        };
        settings["readonly"] = json!((repository == SOURCE).to_string());
        if let Some(bandwidth) = run.bandwidth {
            settings["max_snapshot_bytes_per_sec"] = json!(format!("{bandwidth}b"));
        }
        // The server refuses to register a repository that is in use, even with the same settings.
        let known = api.get(repository).await?;
        if known
            .as_object()
            .into_iter()
            .flatten()
            .any(|(_, known)| known["type"] == kind && known["settings"] == settings)
        {
            return Ok(());
        }
        api.send(Method::PUT, repository, Some(json!({ "type": kind, "settings": settings }))).await.map(drop)
    }

    async fn step(&self, run: &StepRun, api: &mut Api, meter: &Meter) -> Result<Summary> {
        let (work, workspace) = (&run.task.work, Workspace(&self.settings.workspace));
        let repository = if work.from.is_some() { SOURCE } else { OWN };
        if matches!(run.task.step, Step::Snapshot | Step::Check | Step::Delete) {
            self.register(api, repository, run).await?;
        }
        let path = &format!("{repository}/{}", work.backup);
        match run.task.step {
            Step::Snapshot => {
                workspace.save(STARTED, &work.backup)?;
                if api.snapshot(path).await?.is_none() {
                    api.send(Method::PUT, path, Some(json!({ "partial": false }))).await?;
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
                let (name, stats) = (api.complete_snapshot(path).await?.snapshot, status(api, path).await?);
                let (bytes, added_bytes) = (bytes(&stats, "total"), bytes(&stats, "incremental"));
                return Ok(Summary { name, created: run.task.started, bytes, added_bytes, ..Summary::default() });
            }
            Step::Check => {
                let newest = if work.backup == LATEST { newest(api, repository).await? } else { None };
                let path = format!("{repository}/{}", newest.as_ref().unwrap_or(&work.backup));
                return Ok(Summary { name: api.complete_snapshot(&path).await?.snapshot, ..Summary::default() });
            }
            Step::Verify => {
                api.send(Method::POST, &format!("{repository}/_verify"), None).await?;
                status(api, path).await?;
            }
            Step::Delete if newest(api, OWN).await?.as_ref() == Some(&work.backup) => {
                let name = &work.backup;
                return Err(Failure::permanent(format!(
                    "{name} is the newest backup, which is always kept: take another first"
                )));
            }
            Step::Delete => api.delete(path).await?,
            Step::Download => restore::plan(api, path, work, workspace).await?,
            Step::Prepare => restore::close_indices(api, workspace).await?,
            Step::Load => restore::load(api, path, workspace, meter).await?,
            // Replicas are copied from the restored primaries.
            Step::Repair => {}
            Step::Confirm => restore::confirm(api, workspace).await?,
            Step::Queued | Step::Approval | Step::Unknown => {
                return Err(Failure::permanent("members do not run this step"));
            }
        }
        Ok(Summary::default())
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

/// The newest successful snapshot. The server lists them in the order in which they were started.
async fn newest(api: &mut Api, repository: &str) -> Result<Option<String>> {
    let all = api.snapshots(&format!("{repository}/_all?filter_path=snapshots.snapshot,snapshots.state")).await?;
    Ok(all.into_iter().rfind(Snapshot::succeeded).map(|snapshot| snapshot.snapshot))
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

    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (api, workspace) = (&mut self.api(context), Workspace(&self.settings.workspace));
            let undo = async {
                // Deleting a snapshot also stops it.
                if let Some(path) = workspace.load::<String>(STARTED)?.map(|name| format!("{OWN}/{name}"))
                    && api.snapshot(&path).await?.is_some_and(|snapshot| !snapshot.succeeded())
                {
                    api.delete(&path).await?;
                }
                restore::reopen_indices(api, workspace).await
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
