//! The member's steps of a restore. The switch itself is the coordinator's reseed.

use super::{Contents, Task};
use crate::container::is_at_least;
use crate::gateway::Range;
use crate::http::within;
use crate::launch::WithoutLog;
use crate::tool::{self, TaskFailure};
use crate::volume::Staged;
use crate::{BUMP_SINCE, Etcd, STAGING_RESERVE, counter};
use driver_core::JobContext;
use driver_core::backup::download::Reader;
use driver_core::backup::runner::Restores;
use driver_core::backup::{Backup, Result, io_failure};
use policies::database::etcd::VERSION_RULES;
use policies::world::version::Version;
use protocol::backup::Failure;
use protocol::reseed::Reseed;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// The workspace entry that says that the staging directory belongs to this task.
const BEGUN: &str = "begun";
/// The workspace entry with what was staged.
const STAGED: &str = "staged";
const READ_WITHIN: Duration = Duration::from_secs(60);

impl Restores for Etcd {
    async fn plan(task: &Task<'_>) -> Result<Vec<String>> {
        if !task.run.task.work.is_whole() {
            return Err(Failure::permanent(
                "a backup of etcd is restored whole: restore it into a new cluster, and copy the keys that you need from there",
            ));
        }
        let backup = task.backup(&task.repository()?).await?;
        task.workspace().require_space(check_backup(task, &backup).await?)?;
        let live = live_keys(task).await?;
        Ok(vec![
            format!(
                "{} live keys and all users, roles and leases are replaced; the old files are kept on each volume",
                live.count
            ),
            "`root` and the pilot keep the passwords of this cluster's Secrets".to_owned(),
        ])
    }

    async fn stage(task: &Task<'_>) -> Result<Vec<String>> {
        let Staged { keys, revision, .. } = task.workspace().once(STAGED, prove(task)).await?;
        Ok(vec![format!("the backup has {keys} keys, and the cluster continues at revision {revision}")])
    }

    async fn recheck(task: &Task<'_>) -> Result<()> {
        let files = &task.driver.files;
        let kind = Reseed::Restore.word();
        let staged: Staged = task.workspace().require(STAGED)?;
        if files.staged(kind).ok().as_ref() != Some(&staged) || !files.is_intact(kind, &staged).unwrap_or(false) {
            return Err(Failure::permanent("the staged data is gone: start the restore again"));
        }
        let probe = task.driver.probe_now(task.context.address).await.map_err(Failure::transient)?;
        if probe.metrics.version.as_ref() != Some(&staged.version) {
            return Err(Failure::permanent(
                "etcd's version has changed since the data was staged: start the restore again",
            ));
        }
        if live_keys(task).await?.header.revision >= staged.revision {
            return Err(Failure::permanent("the cluster has passed the staged revision: start the restore again"));
        }
        Ok(())
    }

    async fn confirm(task: &Task<'_>) -> Result<()> {
        let staged: Staged = task.workspace().require(STAGED)?;
        let mut gateway = task.driver.gateway(task.context.address);
        let header = within(READ_WITHIN, gateway.catch_up()).await.map_err(Failure::transient)?;
        if header.member_id != staged.member || header.revision < staged.revision {
            return Err(Failure::permanent("the member does not serve the staged data: restore again"));
        }
        match within(READ_WITHIN, gateway.count_keys(staged.revision)).await {
            Ok(found) if found.count == staged.keys => Ok(()),
            Ok(found) => Err(Failure::permanent(format!(
                "the cluster has {} of {} keys: restore again",
                found.count, staged.keys
            ))),
            // A client has compacted since, so only the member's ID can tell.
            Err(error) if error.says("compacted") => Ok(()),
            Err(error) => Err(Failure::transient(error)),
        }
    }

    async fn clean_up(&self, _context: JobContext<'_>) -> Result<()> {
        let staging = self.files.staging_dir(Reseed::Restore.word());
        self.files.volume().remove_all(&staging).map_err(io_failure("remove", &staging))
    }
}

/// Refuses a backup that this cluster cannot serve. Returns the bytes that the staging takes on the volume.
pub(super) async fn check_backup(task: &Task<'_>, backup: &Backup) -> Result<u64> {
    let contents = Contents::of(&backup.marker)?;
    let probe = task.driver.probe_now(task.context.address).await.map_err(Failure::transient)?;
    check_versions(backup, &contents, probe.metrics.version.as_deref().unwrap_or_default())?;
    let (bytes, quota) = (contents.summary.bytes, probe.seen.storage.quota);
    if quota > 0 && bytes >= quota {
        return Err(Failure::permanent(format!(
            "the backup has {} MiB, but the quota is {} MiB: raise `quota-backend-bytes` first",
            bytes >> 20,
            quota >> 20
        )));
    }
    Ok(bytes.saturating_mul(2).saturating_add(STAGING_RESERVE))
}

fn check_versions(backup: &Backup, contents: &Contents<'_>, running: &str) -> Result<()> {
    if !Version::parse(running).is_some_and(|running| is_at_least(&running, BUMP_SINCE)) {
        return Err(Failure::permanent(format!(
            "etcd {running} cannot raise the revision in a restore, so watchers would miss it: restore into a cluster of \
             {BUMP_SINCE} or later"
        )));
    }
    // During an upgrade, the data still has the format of the cluster's version.
    let member = &contents.summary.member;
    let format = member.compatibility_mode.as_ref().unwrap_or(&member.version);
    if VERSION_RULES.line_of(format) > VERSION_RULES.line_of(running) {
        return Err(Failure::permanent(format!(
            "backup {} is of etcd {format}, but this cluster runs {running}: restore it into a cluster of that version",
            backup.marker.name
        )));
    }
    Ok(())
}

/// The live keyspace, if this restore may replace it.
async fn live_keys(task: &Task<'_>) -> Result<Range> {
    let mut gateway = task.driver.gateway(task.context.address);
    let live = within(READ_WITHIN, gateway.count_keys(0)).await.map_err(Failure::transient)?;
    if live.count > 0 && !task.run.task.work.replaces() {
        return Err(Failure::permanent(format!(
            "the cluster has {} keys, which a restore would replace: add `--replace`, or restore into a new cluster",
            live.count
        )));
    }
    Ok(live)
}

async fn prove(task: &Task<'_>) -> Result<Staged> {
    let etcd = task.driver;
    let kind = Reseed::Restore.word();
    let directory = etcd.files.staging_dir(kind);
    // An earlier task's snapshot would be taken for a finished download.
    let clear = async { etcd.files.volume().remove_all(&directory).map_err(io_failure("remove", &directory)) };
    task.workspace().once(BEGUN, async { clear.await.map(|()| true) }).await?;
    let revision = download(task, &directory).await?;
    let highest = live_keys(task).await?.header.revision.max(revision);
    let bump = counter::after(highest, SystemTime::now()) - revision;
    let launch = etcd.launch(task.context.address, WithoutLog::Fail).map_err(Failure::permanent)?;
    let program = etcd.command(&["stage-restore", &bump.to_string()], &launch).map_err(Failure::permanent)?;
    match tool::run(task.context.tools, &program).await {
        Ok(()) => etcd.files.staged(kind).map_err(io_failure("read", &directory)),
        Err(TaskFailure::Failed(message)) => Err(Failure::permanent(message)),
        Err(error @ (TaskFailure::Unknown(_) | TaskFailure::Killed)) => Err(Failure::transient(error)),
    }
}

/// Downloads the snapshot into `directory`, and returns its revision.
pub(super) async fn download(task: &Task<'_>, directory: &Path) -> Result<u64> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let Contents { host, summary, revision } = Contents::of(&backup.marker)?;
    task.meter.set(0, summary.bytes);
    let reader = Reader { repository: &repository, backup: &backup, host, meter: task.meter };
    reader.download_to(task.driver.files.volume(), &repository.manifest(&backup, host).await?.files, directory).await?;
    Ok(revision)
}
