//! Backups to a directory, and restores from it.

use super::keys::{self, Written};
use super::{WITHIN, approve, ask, await_clean, revision};
use crate::database::etcd::etcdctl::{run, servers};
use crate::database::etcd::gateway::{PUT, RANGE, number, only, pair};
use crate::database::etcd::plain::{Member, PlainCluster};
use crate::database::etcd::{PEER_PORT, addresses};
use crate::sandbox::backups::{folder, variables_file};
use crate::sandbox::engine::{Options, Sandbox};
use crate::sandbox::layout::Layout;
use crate::sandbox::process::Signal;
use crate::scenario::sandbox::backup::{backup, pilot};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must, steps};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;
use std::{fs, io};
use tokio::process::Command;

/// A backup, and what was written around it.
struct Saved {
    /// The keys that were acknowledged before it began.
    written: Written,
    /// A key that was written after it.
    later: String,
}

impl Saved {
    /// Takes a backup while a client writes, and stops that client.
    async fn take(stage: &mut Stage) -> Result<Self, StoryError> {
        await_clean(stage).await?;
        let directory = keys::start(stage).await?;
        steps::first_rows(stage).await?;
        let later = format!("after-{directory}");
        let written = Written::so_far(stage, directory);
        backup(stage, "create").await?;
        keys::stop(stage).await?;
        ask(stage, PUT, pair(&later, "yes")).await?;
        Ok(Self { written, later })
    }

    async fn has_later_key(&self, stage: &Stage) -> Result<bool, StoryError> {
        Ok(number(&ask(stage, RANGE, only(&self.later)).await?["count"]) == 1)
    }

    async fn check_untouched(&self, stage: &Stage, before: &Snapshot) -> Result<(), StoryError> {
        must(self.has_later_key(stage).await?, "a key that was written after the backup is gone")?;
        self.written.check(stage).await?;
        stage.seen().must_run(&before.pids_but(""), "by a restore that must not begin")
    }

    async fn check_restored(&self, stage: &Stage) -> Result<(), StoryError> {
        backup(stage, "wait").await?;
        await_clean(stage).await?;
        must(!self.has_later_key(stage).await?, "a key that was written after the backup is still there")?;
        self.written.check(stage).await
    }
}

pub(super) async fn is_verified(stage: &mut Stage) -> Result<(), StoryError> {
    let (before, begun) = (await_clean(stage).await?, Instant::now());
    let bytes = backup(stage, "create").await?["summary"]["bytes"].take();
    must(bytes.as_u64() > Some(0), format!("the backup has {bytes} bytes"))?;
    backup(stage, "verify").await?;
    stage.seen().must_run(&before.pids_but(""), "by the backup")?;
    stage.evidence.step("back up and verify", begun.elapsed(), None, format!("{bytes} bytes"));
    Ok(())
}

/// The CLI verifies and exports a backup without the cluster. `etcdutl` restores the file, and a plain etcd serves its keys.
pub(super) async fn export_is_restored_by_etcdutl(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take(stage).await?;
    let (options, cluster, begun) = (stage.sandbox.options(), stage.sandbox.set_name(), Instant::now());
    let export = options.layout.root().join("export");
    let destination = format!("--backup-destination=file://{}", folder(&options.layout).display());
    let to = format!("--to={}", export.display());
    pilot(stage, &["backup", "verify", cluster, destination.as_str()]).await?;
    pilot(stage, &["backup", "export", cluster, destination.as_str(), to.as_str()]).await?;

    let peer_address = addresses::spare(options.octet, 0);
    let member = Member { name: "exported".to_owned(), peer_address, data: options.layout.volume("exported") };
    let peer_url = format!("http://{peer_address}:{PEER_PORT}");
    let mut restore = Command::new(servers(&stage.sandbox)?.current.bin.join("etcdutl"));
    restore.env_clear().args(["snapshot", "restore"]).arg(export.join("snapshot.db"));
    restore.arg("--data-dir").arg(&member.data).args([
        format!("--name={}", member.name),
        format!("--initial-cluster={}={peer_url}", member.name),
        format!("--initial-advertise-peer-urls={peer_url}"),
    ]);
    run(&mut restore).await?;
    let plain = PlainCluster::start(&stage.sandbox, &[member]).await?;
    saved.written.check_on(stage, &plain.contacts).await?;
    plain.stop().await?;
    stage.evidence.step("export, and restore with etcdutl", begun.elapsed(), None, "a plain etcd has all keys");
    keys::write(stage).await
}

pub(super) async fn restore_needs_replace(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take(stage).await?;
    let before = stage.seen();
    let message = refusal(stage, "restore latest").await?;
    must(message.contains("--replace"), format!("the refusal does not name --replace: {message}"))?;
    saved.check_untouched(stage, &before).await?;
    stage.evidence.fact("restore into a cluster with keys", message, true);
    keys::write(stage).await
}

pub(super) async fn damaged_backup_is_refused(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take(stage).await?;
    let (before, destination) = (stage.seen(), folder(&stage.sandbox.options().layout));
    must(invert_chunks(&destination).map_err(failed)? > 0, "the destination has no chunks")?;
    let refused = refusal(stage, "restore latest --replace").await;
    let unverified = refusal(stage, "verify").await;
    invert_chunks(&destination).map_err(failed)?;
    let message = refused?;
    saved.check_untouched(stage, &before).await?;
    stage.evidence.fact("restore of a damaged backup", message, true);
    stage.evidence.fact("verification of a damaged backup", unverified?, true);
    keys::write(stage).await
}

pub(super) async fn restore_replaces_after_approval(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take(stage).await?;
    let (old, begun) = (revision(stage).await?, Instant::now());
    approve_restore(stage, &saved).await?;
    saved.check_restored(stage).await?;
    let new = revision(stage).await?;
    let revisions = format!("the revision went from {old} to {new}");
    // The backup's own revision is lower than `old`, and the checks write only a few keys.
    must(new > old + 1_000, format!("{revisions}: it was not bumped"))?;
    stage.evidence.step("restore with --replace", begun.elapsed(), None, revisions);
    keys::write(stage).await
}

/// All agents are killed once the restore has stopped a member.
pub(super) async fn restore_survives_killed_pilots(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take(stage).await?;
    let (before, begun) = (stage.seen(), Instant::now());
    approve_restore(stage, &saved).await?;
    let has_begun = |seen: &Snapshot| seen.must_run(&before.pids_but(""), "").is_err();
    stage.until("the restore to stop a member", WITHIN, has_begun).await?;
    for pod in &before.pods {
        must(stage.sandbox.signal(&pod.name, "pilot", Signal::Kill), format!("{} runs no pilot", pod.name))?;
    }
    saved.check_restored(stage).await?;
    stage.evidence.step("restore across kill -9 of all pilots", begun.elapsed(), None, "all keys of the backup");
    keys::write(stage).await
}

/// The cluster is shut down, and a new one starts with `restoreFrom`. With security, it has other passwords and another CA.
pub(super) async fn restore_into_new_cluster(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take(stage).await?;
    let (old, begun) = (stage.sandbox.options().clone(), Instant::now());
    let layout = Layout::new(old.layout.root().with_file_name("new"));
    let (destination, name) = (folder(&old.layout), stage.sandbox.set_name());
    let variables = format!("PILOT_BACKUP_DESTINATION=file://{}\nPILOT_RESTORE_FROM={name}", destination.display());
    fs::create_dir_all(layout.root()).map_err(failed)?;
    fs::write(variables_file(&layout), variables).map_err(failed)?;
    let server = Arc::new(servers(&stage.sandbox)?.clone());
    let sandbox = Sandbox::start_with_server(Options { layout, octet: old.octet ^ 1, ..old }, server).await?;
    let former = std::mem::replace(stage, Stage::new(sandbox));
    stage.evidence = former.evidence;
    former.sandbox.shutdown().await;

    stage.until("the new cluster", WITHIN, |seen| seen.is_settled(3)).await?;
    saved.check_restored(stage).await?;
    stage.evidence.step("restore into a new cluster", begun.elapsed(), None, "read with the new cluster's Secrets");
    keys::write(stage).await
}

/// Requests a restore with `--replace`, checks that it waits, and approves it.
async fn approve_restore(stage: &Stage, saved: &Saved) -> Result<(), StoryError> {
    let before = stage.seen();
    let pending = backup(stage, "restore latest --replace").await?;
    let operation = pending["approval"].as_str().ok_or_else(|| failed(format!("no approval in {pending}")))?;
    saved.check_untouched(stage, &before).await?;
    approve(stage, operation).await
}

/// The error of a backup command that must fail.
async fn refusal(stage: &Stage, command: &str) -> Result<String, StoryError> {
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
        if path.is_dir() {
            count += invert_chunks(&path)?;
        } else if is_of_chunks && fs::metadata(&path)?.len() > 0 {
            let mut bytes = fs::read(&path)?;
            let middle = bytes.len() / 2;
            bytes[middle] ^= 0xff;
            fs::write(&path, bytes)?;
            count += 1;
        }
    }
    Ok(count)
}
