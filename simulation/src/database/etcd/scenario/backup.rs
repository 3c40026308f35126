//! Exports, and the revision after a restore.

use super::{Etcd, keys, revision};
use crate::database::etcd::etcdctl::{run, servers};
use crate::database::etcd::plain::{Member, PlainCluster};
use crate::database::etcd::{PEER_PORT, addresses};
use crate::sandbox::backups::folder;
use crate::scenario::sandbox::backup::pilot;
use crate::scenario::sandbox::voters::backup::{Saved, approve_restore, start_restored_cluster};
use crate::scenario::sandbox::{Stage, StoryError, must};
use std::time::Instant;
use tokio::process::Command;

/// The CLI verifies and exports a backup without the cluster. `etcdutl` restores the file, and a plain etcd serves its keys.
pub(super) async fn export_is_restored_by_etcdutl(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<Etcd>(stage).await?;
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

pub(super) async fn restore_replaces_after_approval(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<Etcd>(stage).await?;
    let (old, begun) = (revision(stage).await?, Instant::now());
    approve_restore::<Etcd>(stage, &saved).await?;
    saved.check_restored::<Etcd>(stage).await?;
    let new = revision(stage).await?;
    let revisions = format!("the revision went from {old} to {new}");
    // The backup's own revision is lower than `old`, and the checks write only a few keys.
    must(new > old + 1_000, format!("{revisions}: it was not bumped"))?;
    stage.evidence.step("restore with --replace", begun.elapsed(), None, revisions);
    keys::write(stage).await
}

/// The lost cluster has been restored since the backup, so its revision is far above the backup's.
pub(super) async fn new_cluster_passes_lost_revision(stage: &mut Stage) -> Result<(), StoryError> {
    let saved = Saved::take::<Etcd>(stage).await?;
    approve_restore::<Etcd>(stage, &saved).await?;
    saved.check_restored::<Etcd>(stage).await?;
    let lost = revision(stage).await?;
    let begun = Instant::now();
    start_restored_cluster(stage, "").await?;
    saved.check_restored::<Etcd>(stage).await?;
    let new = revision(stage).await?;
    let revisions = format!("the revision went from {lost} to {new}");
    must(new > lost + 1_000, format!("{revisions}: a watcher would miss the restore"))?;
    stage.evidence.step("restore into a new cluster", begun.elapsed(), None, revisions);
    keys::write(stage).await
}
