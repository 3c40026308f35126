//! Backups through the servers' snapshot API. One member makes the calls, and the servers move the data.

mod api;
mod catalog;
mod damage;
mod definitions;
mod folders;
mod repository;
mod restore;
mod rotation;
mod source;
mod take;

use super::Product;
use super::client::Endpoint;
use super::settings::Settings;
use api::Api;
use bootstrap::access::schema::DeclaredSchema;
use bootstrap::database::search::HTTP_PORT;
use driver_core::backup::{BackupSettings, Meter, Result, Workspace};
use driver_core::{BackupDriver, JobContext};
use futures_util::future::LocalBoxFuture;
use hyper::Method;
use protocol::backup::findings::nothing_deleted;
use protocol::backup::{BackupTask, Failure, LATEST, Step, StepResult, Summary};
use protocol::cause::bad_object;
use protocol::restore::RestoreStep;
use repository::Repository;
use restore::{Declared, Stored};
use rotation::Own;
use serde_json::Value;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use steps::backup::StepRun;

/// Starts the name of every index that a drill creates. After a dot, the pattern `.*` would match it although it is hidden.
pub(crate) const DRILL_PREFIX: &str = "pilotmesh-drill-";
/// That, and the prefix of indices that a drill before 0.4.0 may have left.
const DRILL_PREFIXES: [&str; 2] = [DRILL_PREFIX, ".pilot-drill-"];

/// Whether this index exists only while a drill or a backup runs.
pub(crate) fn is_scratch_index(name: &str) -> bool {
    name.starts_with(definitions::PREFIX) || DRILL_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// The backup driver of one member.
pub(super) struct Backups {
    pub(super) product: Product,
    pub(super) server: Settings,
    pub(super) settings: BackupSettings,
    declared: Mutex<Arc<Declared>>,
}

impl Backups {
    pub(super) fn new(product: Product, server: Settings, settings: BackupSettings) -> Self {
        Self { product, server, settings, declared: Mutex::default() }
    }

    /// Notes the templates and pipelines that take precedence over a backup's.
    pub(super) fn declare(&self, schema: &DeclaredSchema) {
        *self.declared.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(Declared::of(schema));
    }

    /// The pilot's own user may not read or write documents, and a snapshot does both.
    fn api(&self, context: JobContext<'_>) -> Api {
        Api::new(Endpoint {
            address: SocketAddr::new(context.address, HTTP_PORT),
            tls: self.server.tls.client.as_ref().map(|certificate| certificate.secret.clone()),
            credentials: self.server.superuser.clone().or_else(|| self.server.credentials.clone()),
        })
    }

    async fn step(&self, run: &StepRun, api: &mut Api, meter: &Meter) -> Result<StepResult> {
        let (work, workspace) = (&run.task.work, Workspace(&self.settings.workspace));
        match run.task.step {
            Step::Snapshot => self.start_snapshot(run, api).await,
            Step::Upload => take::await_upload(work.backup(), api, meter).await,
            Step::Commit => {
                // A cluster that entered itself at the same moment may have overwritten this one's entry.
                self.enter_in_directory(api, run).await?;
                take::commit(run, api, workspace).await
            }
            Step::Check => Ok(Summary { name: self.own_backup(run, api).await?, ..Summary::default() }.into()),
            Step::Verify => self.verify(run, api, meter).await.map(|()| StepResult::default()),
            Step::Delete => self.delete(run, api).await.map(|()| StepResult::default()),
            Step::Queued
            | Step::Download
            | Step::Approval
            | Step::Prepare
            | Step::Load
            | Step::Repair
            | Step::Confirm
            | Step::Unknown => Err(Failure::permanent(format!("a {} has no step of {}", work.action(), run.task.step))),
        }
    }

    /// The name of the backup of this cluster that the task asks for.
    async fn own_backup(&self, run: &StepRun, api: &mut Api) -> Result<String> {
        let own = self.own(api, run).await?;
        let name = match run.task.work.backup() {
            LATEST => own.catalog.newest_of(run.task.cluster.as_str()).unwrap_or(LATEST),
            name => name,
        };
        // The coordinator knows which backup should be there. The next step then finds it lost.
        if name == LATEST {
            return Ok(name.to_owned());
        }
        let path = rotation::locate(api, Repository::OWN, name).await?.snapshot(name);
        match api.usable_snapshot(&path).await {
            // If the cluster state lists it, it must stop counting as protection.
            Err(error) if error.permanent && own.catalog.has_lost(name) => {
                self.require_listed(api, &own, name, run).await?;
                Err(bad_object(error))
            }
            result => Ok(result?.snapshot),
        }
    }

    /// The repository with the task's backup, and the backup's place in it.
    async fn find(&self, first: Repository, run: &StepRun, api: &mut Api) -> Result<(Repository, Stored)> {
        let name = run.task.work.backup();
        let repository = rotation::locate(api, first, name).await?;
        let own_repository = repository.as_own(api).await?;
        Ok((repository, Stored { path: repository.snapshot(name), own_repository }))
    }

    /// As [`Self::find`], for a backup of this cluster that a new cluster must find too.
    async fn find_listed(&self, run: &StepRun, api: &mut Api) -> Result<(Repository, Stored)> {
        let own = self.own(api, run).await?;
        self.enter_in_directory(api, run).await?;
        self.require_listed(api, &own, run.task.work.backup(), run).await?;
        self.find(Repository::OWN, run, api).await
    }

    async fn verify(&self, run: &StepRun, api: &mut Api, meter: &Meter) -> Result<()> {
        let (repository, stored) = self.find_listed(run, api).await?;
        api.send(Method::POST, &format!("{}/_verify", repository.path()), None).await?;
        let stats = status(api, &stored.path).await;
        damage::check(api, repository, stats).await?;
        // Only a download shows whether this backup shares the files that another one has lost.
        let Some(suspects) = damage::marked(api, repository).await? else { return Ok(()) };
        restore::drill::verify(api, &stored, &run.task, &suspects, Workspace(&self.settings.workspace), meter).await
    }

    /// Fails if one of the backups that retention counts on has lost any of its descriptions.
    ///
    /// The servers have no call that looks for a snapshot's data files without downloading them.
    async fn check_kept(&self, own: &Own, run: &StepRun, api: &mut Api) -> Result<()> {
        let BackupTask::Delete { counted_on: kept, .. } = &run.task.work else { return Ok(()) };
        if kept.is_empty() {
            return Ok(());
        }
        let listed = self.stored_lists(api, own, run).await?.concat();
        for name in kept.iter().rev() {
            if !listed.contains(name) || !own.catalog.has(name) {
                return Err(nothing_deleted(name, "the repository does not list it, or has lost its description"));
            }
            let repository = rotation::locate(api, Repository::OWN, name).await?;
            match status(api, &repository.snapshot(name)).await {
                Err(failure) if damage::is_damage(&failure) => {
                    damage::mark(api, repository, &[]).await?;
                    return Err(nothing_deleted(name, failure));
                }
                stats => drop(stats?),
            }
        }
        Ok(())
    }

    async fn delete(&self, run: &StepRun, api: &mut Api) -> Result<()> {
        let name = run.task.work.backup();
        let own = self.own(api, run).await?;
        if own.catalog.newest_of(run.task.cluster.as_str()) == Some(name) {
            let why = format!("{name} is the newest backup, which is always kept: take another first");
            return Err(Failure::permanent(why));
        }
        self.check_kept(&own, run, api).await?;
        let (repository, stored) = self.find(Repository::OWN, run, api).await?;
        if repository.is_earlier {
            return if own.catalog.has(name) { self.delete_earlier(api, repository, run).await } else { Ok(()) };
        }
        let Err(error) = api.delete(&stored.path).await else { return Ok(()) };
        // The servers notice only now that the list of snapshots is gone, and with it this backup.
        if error.permanent && !self.own(api, run).await?.catalog.lists(name) { Ok(()) } else { Err(error) }
    }

    async fn rehearse(&self, run: &StepRun, queries: &[String], api: &mut Api, meter: &Meter) -> Result<StepResult> {
        let (repository, stored) = self.find_listed(run, api).await?;
        let snapshot = api.usable_snapshot(&stored.path).await?;
        let workspace = Workspace(&self.settings.workspace);
        let mut notes = restore::drill::run(api, &stored, &run.task, queries, workspace, meter).await?;
        notes.extend(catalog::missing_definitions(&snapshot));
        notes.extend(catalog::omission(&snapshot));
        let stats = status(api, &stored.path).await;
        let bytes = bytes(&damage::check(api, repository, stats).await?, "total");
        let created = snapshot.start_time_in_millis / 1000;
        let summary = Summary { name: snapshot.snapshot, created, bytes, ..Summary::default() };
        Ok(StepResult::from(summary).with_notes(notes))
    }

    async fn restore_step(&self, step: RestoreStep, run: &StepRun, api: &mut Api, meter: &Meter) -> Result<StepResult> {
        let (work, workspace) = (&run.task.work, Workspace(&self.settings.workspace));
        let first = if work.source().cluster.is_some() { Repository::SOURCE } else { Repository::OWN };
        let notes = match step {
            RestoreStep::Pin => return self.pin(first, run, api).await,
            RestoreStep::Plan => {
                let (_, stored) = self.find(first, run, api).await?;
                restore::plan(api, &stored, &run.task, workspace).await?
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
            | RestoreStep::Confirm => {
                let declared = self.declared.lock().unwrap_or_else(PoisonError::into_inner).clone();
                restore::run(step, self.product, &declared, api, workspace, meter).await?
            }
        };
        Ok(StepResult::of_notes(notes))
    }

    /// Finds the backup to restore.
    async fn pin(&self, first: Repository, run: &StepRun, api: &mut Api) -> Result<StepResult> {
        let work = &run.task.work;
        let wanted = work.source().id.as_deref();
        let name = if first.is_source {
            self.open_source(api, run).await?
        } else {
            self.open_own(api, run).await?;
            match work.backup() {
                LATEST => catalog::find_own_latest(api, wanted, run.task.cluster.as_str()).await?,
                name => name.to_owned(),
            }
        };
        let path = rotation::locate(api, first, &name).await?.snapshot(&name);
        let snapshot = api.usable_snapshot(&path).await?;
        let stats = damage::or_null(status(api, &path).await)?;
        let created = snapshot.start_time_in_millis / 1000;
        let summary = Summary { name, created, bytes: bytes(&stats, "total"), ..Summary::default() };
        let mut notes = Vec::from_iter(restore::missing_shards(&snapshot, work)?);
        if work.is_whole() {
            notes.extend(catalog::missing_definitions(&snapshot));
        }
        let result = match (snapshot.cluster_id(), wanted) {
            (Some(id), Some(wanted)) if id != wanted => {
                let why = format!("backup {} is of the cluster with ID {id}, not {wanted}: check both", summary.name);
                return Err(Failure::permanent(why));
            }
            (Some(id), _) => StepResult::pinned(summary, id),
            (None, _) if catalog::is_by_pilots(&snapshot) => summary.into(),
            (None, _) => {
                notes.push("the pilots did not take this snapshot, so it may lack indices".to_owned());
                summary.into()
            }
        };
        notes.extend(catalog::omission(&snapshot));
        Ok(result.with_notes(notes))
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
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async move { self.step(run, &mut self.api(context), meter).await })
    }

    fn restore<'a>(
        &'a self,
        step: RestoreStep,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async move { self.restore_step(step, run, &mut self.api(context), meter).await })
    }

    fn drill<'a>(
        &'a self,
        run: &'a StepRun,
        queries: &'a [String],
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<StepResult>> {
        Box::pin(async move { self.rehearse(run, queries, &mut self.api(context), meter).await })
    }

    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (api, workspace) = (&mut self.api(context), Workspace(&self.settings.workspace));
            let undo = async {
                take::clean_up(api, workspace).await?;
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
