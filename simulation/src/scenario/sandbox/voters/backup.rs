//! Backups to a directory, and restores from it.

use super::writer::{self, Written};
use super::{Inspector, WITHIN, approve, files};
use crate::sandbox::backups::{folder, variables_file};
use crate::sandbox::engine::{Options, Sandbox};
use crate::sandbox::layout::Layout;
use crate::sandbox::process::Signal;
use crate::scenario::sandbox::backup::{await_due, backup, pilot};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must, steps};
use std::path::{Path, PathBuf};
use std::time::Instant;
use std::{fs, io};

/// A backup, and what was written around it.
pub(crate) struct Saved {
    /// The rows that were acknowledged before it began.
    pub(crate) written: Written,
    /// A marker that was written after it.
    later: String,
    /// The backup's name.
    name: String,
}

impl Saved {
    /// Takes a backup while a client writes, and stops that client.
    pub(crate) async fn take<D: Inspector>(stage: &mut Stage) -> Result<Self, StoryError> {
        D::await_clean(stage).await?;
        Self::take_as_it_is::<D>(stage).await
    }

    /// As [`Self::take`], without waiting for all members.
    pub(crate) async fn take_as_it_is<D: Inspector>(stage: &mut Stage) -> Result<Self, StoryError> {
        let directory = writer::start(stage).await?;
        steps::first_rows(stage).await?;
        let later = format!("after-{directory}");
        let written = Written::so_far(stage, directory);
        let created = backup(stage, "create").await?;
        let name = created["backup"].as_str().ok_or_else(|| failed(format!("no name in {created}")))?;
        let name = name.to_owned();
        writer::stop(stage).await?;
        D::mark(stage, &later).await?;
        Ok(Self { written, later, name })
    }

    /// The end of a `PILOT_RESTORE_FROM` that restores this backup without the log after it.
    pub(crate) fn suffix(&self) -> String {
        format!("/{}", self.name)
    }

    pub(crate) async fn check_untouched<D: Inspector>(
        &self,
        stage: &Stage,
        before: &Snapshot,
    ) -> Result<(), StoryError> {
        must(D::is_marked(stage, &self.later).await?, "a marker that was written after the backup is gone")?;
        self.written.check(stage).await?;
        stage.seen().must_run(&before.pids_but(""), "by a restore that must not begin")
    }

    pub(crate) async fn check_restored<D: Inspector>(&self, stage: &Stage) -> Result<(), StoryError> {
        backup(stage, "wait").await?;
        await_due(stage).await?;
        D::await_clean(stage).await?;
        must(!D::is_marked(stage, &self.later).await?, "a marker that was written after the backup is still there")?;
        self.written.check(stage).await
    }
}

pub(crate) async fn is_verified<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let (before, begun) = (D::await_clean(stage).await?, Instant::now());
    let bytes = backup(stage, "create").await?["summary"]["bytes"].take();
    must(bytes.as_u64() > Some(0), format!("the backup has {bytes} bytes"))?;
    backup(stage, "verify").await?;
    stage.seen().must_run(&before.pids_but(""), "by the backup")?;
    stage.evidence.step("back up and verify", begun.elapsed(), None, format!("{bytes} bytes"));
    Ok(())
}

/// Of two backups of the same data, the second stores only a fraction.
pub(crate) async fn second_stores_less<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    D::await_clean(stage).await?;
    let begun = Instant::now();
    let first = stored_by_backup(stage).await?;
    let second = stored_by_backup(stage).await?;
    let seen = format!("the first stored {first} bytes, and the second {second}");
    must(second < first / 2, seen.as_str())?;
    backup(stage, "verify").await?;
    stage.evidence.step("two backups, and a verification", begun.elapsed(), None, seen);
    Ok(())
}

/// Takes a backup, and returns how much the destination has grown.
async fn stored_by_backup(stage: &Stage) -> Result<u64, StoryError> {
    let destination = folder(&stage.sandbox.options().layout);
    let size = || -> u64 {
        let mut stored = files(&destination);
        // The log of earlier writes may be archived during either backup.
        stored.retain(|file| !file.iter().any(|part| part == "log"));
        stored.iter().flat_map(|file| file.metadata()).map(|file| file.len()).sum()
    };
    let before = size();
    backup(stage, "create").await?;
    Ok(size().saturating_sub(before))
}

/// Exports the latest backup without the cluster, and returns the directory.
pub(crate) async fn export(stage: &Stage) -> Result<PathBuf, StoryError> {
    let options = stage.sandbox.options();
    let export = options.layout.root().join("export");
    let destination = format!("--backup-destination=file://{}", folder(&options.layout).display());
    let to = format!("--to={}", export.display());
    pilot(stage, &["backup", "export", stage.sandbox.set_name(), destination.as_str(), to.as_str()]).await?;
    Ok(export)
}

/// Requests a restore that needs an approval, and gives it.
pub(crate) async fn restore_with_approval(stage: &Stage, command: &str) -> Result<(), StoryError> {
    let pending = backup(stage, command).await?;
    let operation = pending["approval"].as_str().ok_or_else(|| failed(format!("no approval in {pending}")))?;
    approve(stage, operation).await
}

pub(crate) async fn restore_needs_replace<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<D>(stage).await?;
    let before = stage.seen();
    let message = refusal(stage, "restore latest").await?;
    must(message.contains("--replace"), format!("the refusal does not name --replace: {message}"))?;
    saved.check_untouched::<D>(stage, &before).await?;
    stage.evidence.fact("restore into a cluster with data", message, true);
    writer::write(stage).await
}

pub(crate) async fn damaged_backup_is_refused<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<D>(stage).await?;
    let (before, destination) = (stage.seen(), folder(&stage.sandbox.options().layout));
    must(invert_chunks(&destination).map_err(failed)? > 0, "the destination has no chunks")?;
    let refused = refusal(stage, "restore latest --replace").await;
    let unverified = refusal(stage, "verify").await;
    invert_chunks(&destination).map_err(failed)?;
    let message = refused?;
    saved.check_untouched::<D>(stage, &before).await?;
    stage.evidence.fact("restore of a damaged backup", message, true);
    stage.evidence.fact("verification of a damaged backup", unverified?, true);
    writer::write(stage).await
}

/// All agents are killed once the restore has stopped a member.
pub(crate) async fn restore_survives_killed_pilots<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<D>(stage).await?;
    let (before, begun) = (stage.seen(), Instant::now());
    approve_restore::<D>(stage, &saved).await?;
    let has_begun = |seen: &Snapshot| seen.must_run(&before.pids_but(""), "").is_err();
    stage.until("the restore to stop a member", WITHIN, has_begun).await?;
    for pod in &before.pods {
        must(stage.sandbox.signal(&pod.name, "pilot", Signal::Kill), format!("{} runs no pilot", pod.name))?;
    }
    saved.check_restored::<D>(stage).await?;
    stage.evidence.step("restore across kill -9 of all pilots", begun.elapsed(), None, "all rows of the backup");
    writer::write(stage).await
}

/// The cluster is shut down, and a new one starts with `restoreFrom`. With security, it has other passwords and another CA.
pub(crate) async fn restore_into_new_cluster<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<D>(stage).await?;
    let begun = Instant::now();
    start_restored_cluster(stage, &saved.suffix()).await?;
    saved.check_restored::<D>(stage).await?;
    stage.evidence.step("restore into a new cluster", begun.elapsed(), None, "read with the new cluster's Secrets");
    writer::write(stage).await
}

/// Requests a restore with `--replace`, checks that it waits, and approves it.
pub(crate) async fn approve_restore<D: Inspector>(stage: &Stage, saved: &Saved) -> Result<(), StoryError> {
    let before = stage.seen();
    let pending = backup(stage, "restore latest --replace").await?;
    let operation = pending["approval"].as_str().ok_or_else(|| failed(format!("no approval in {pending}")))?;
    saved.check_untouched::<D>(stage, &before).await?;
    approve(stage, operation).await
}

/// Replaces the sandbox with a new one that restores from its backups. `suffix` follows the name in `PILOT_RESTORE_FROM`.
pub(crate) async fn start_restored_cluster(stage: &mut Stage, suffix: &str) -> Result<(), StoryError> {
    start_cluster_from(stage, "new", "PILOT_BACKUP_DESTINATION", suffix).await
}

/// As [`start_restored_cluster`], in this directory, and with the old destination in that variable.
pub(super) async fn start_cluster_from(
    stage: &mut Stage,
    directory: &str,
    variable: &str,
    suffix: &str,
) -> Result<(), StoryError> {
    install_cluster_from(stage, directory, variable, suffix).await?;
    stage.until("the new cluster", WITHIN, |seen| seen.is_settled(3)).await.map(drop)
}

/// As [`start_cluster_from`], without waiting for the members.
pub(crate) async fn install_cluster_from(
    stage: &mut Stage,
    directory: &str,
    variable: &str,
    suffix: &str,
) -> Result<(), StoryError> {
    let old = stage.sandbox.options().clone();
    let layout = Layout::new(old.layout.root().with_file_name(directory));
    let destination = format!("{variable}=file://{}", folder(&old.layout).display());
    let variables = format!("{destination}\nPILOT_RESTORE_FROM={}{suffix}", stage.sandbox.set_name());
    fs::create_dir_all(layout.root()).map_err(failed)?;
    fs::write(variables_file(&layout), variables).map_err(failed)?;
    let sandbox = Sandbox::start(Options { layout, octet: old.octet ^ 1, ..old }).await?;
    let former = std::mem::replace(stage, Stage::new(sandbox));
    stage.evidence = former.evidence;
    former.sandbox.shutdown().await;
    Ok(())
}

/// The error of a backup command that must fail.
pub(crate) async fn refusal(stage: &Stage, command: &str) -> Result<String, StoryError> {
    match backup(stage, command).await {
        Ok(output) => Err(failed(format!("`{command}` succeeded: {output}"))),
        Err(error) => Ok(error.to_string()),
    }
}

/// Inverts a byte in the middle of every chunk, and returns their number. A second call undoes that.
fn invert_chunks(directory: &Path) -> io::Result<usize> {
    let is_of_chunks = directory.parent().is_some_and(|parent| parent.ends_with("chunks"));
    let mut count = 0;
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        // A verification may be writing such a mark, under a temporary name.
        let is_mark = path.to_string_lossy().contains(".damaged");
        if path.is_dir() {
            count += invert_chunks(&path)?;
        } else if is_of_chunks && !is_mark {
            let mut bytes = fs::read(&path)?;
            let middle = bytes.len() / 2;
            bytes[middle] ^= 0xff;
            fs::write(&path, bytes)?;
            count += 1;
        }
    }
    Ok(count)
}
