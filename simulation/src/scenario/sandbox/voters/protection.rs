//! What protects a cluster for which no backup was ever requested, and the old data that its restore leaves.

use super::backup::{refusal, restore_with_approval, start_cluster_from};
use super::{Inspector, eventually, files, items, writer};
use crate::sandbox::backups::folder;
use crate::sandbox::engine::{pilot_command, wall};
use crate::scenario::sandbox::backup::{await_due, backup};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use policies::job::backup::time;
use protocol::backup::findings::LEFT_OUT;
use std::fs;
use std::path::PathBuf;
use tokio::process::Command;

/// The cluster returns from its first backup and its log. It must have no other backup yet.
pub(crate) async fn restore_to_latest<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    writer::stop(stage).await?;
    archive_marker::<D>(stage, "only-in-the-archive").await?;
    await_status(stage, "since the end of the log archive").await?;
    let message = refusal(stage, "restore latest --replace").await?;
    must(message.contains("may hold no data"), message)?;
    let list = backup(stage, "list").await?;
    let first = list["backups"][0]["name"].as_str().unwrap_or_default();
    let dry_run = backup(stage, &format!("restore {first} --replace --dry-run")).await?["restore"]["notes"].to_string();
    must(dry_run.contains(LEFT_OUT), dry_run.as_str())?;
    stage.evidence.fact("a restore without the log", dry_run, true);

    restore_with_approval(stage, "restore --to latest --replace").await?;
    check_restored::<D>(stage, "only-in-the-archive", 2).await?;
    writer::write(stage).await
}

/// Follows a restore of the whole cluster.
pub(crate) async fn old_data_is_removed<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let before = D::await_clean(stage).await?;
    eventually(async || {
        let list = printed(stage, &["old-data", "list"]).await?;
        must(before.pods.iter().all(|pod| list.contains(&pod.name)), list)
    })
    .await?;
    await_status(stage, "pilot old-data list").await?;
    let volumes = stage.sandbox.options().layout.root().join("volumes");
    let has_old_files = || files(&volumes).iter().any(|file| file.iter().any(|part| part == "retired"));
    let unconfirmed = printed(stage, &["old-data", "remove", stage.sandbox.set_name()]).await;
    must(unconfirmed.is_err() && has_old_files(), "old data was removed without --yes")?;
    let removed = printed(stage, &["old-data", "remove", stage.sandbox.set_name(), "--yes"]).await?;
    must(!has_old_files(), format!("old data is left after: {removed}"))?;
    D::await_clean(stage).await?.must_run(&before.pids_but(""), "by the removal of old data")?;
    stage.evidence.fact("old data", removed.lines().last().unwrap_or_default(), true);
    Ok(())
}

/// The destination gets a second cluster of this name, which has only its first backup.
pub(crate) async fn recreated_cluster_hides_no_backup(stage: &mut Stage) -> Result<(), StoryError> {
    let created = backup(stage, "create").await?;
    let home = clusters_folder(stage).join("recreated");
    let is_first =
        |file: &PathBuf| file.iter().any(|part| part == "complete") && file.to_string_lossy().ends_with("-first.json");
    let marker =
        files(&clusters_folder(stage)).into_iter().find(is_first).ok_or_else(|| failed("there is no first backup"))?;
    fs::create_dir_all(home.join("complete")).map_err(failed)?;
    fs::copy(&marker, home.join("complete").join(marker.file_name().unwrap_or_default())).map_err(failed)?;

    let command = format!("restore latest --replace --dry-run --from {}", stage.sandbox.set_name());
    // The other cluster may be the one that is meant.
    for command in [command.clone(), format!("{command} --to latest")] {
        let message = refusal(stage, &command).await?;
        must(message.contains("ambiguous"), message)?;
    }
    let id = stage.seen().record.map(|record| record.cluster.to_string()).unwrap_or_default();
    let chosen = backup(stage, &format!("{command}/{id}")).await?;
    must(chosen["backup"] == created["backup"], format!("another backup was chosen: {chosen}"))?;
    fs::remove_dir_all(home).map_err(failed)
}

/// A new cluster replays the whole archive of another destination unasked, and backs itself up to its own.
pub(crate) async fn restore_from_another_destination<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    writer::stop(stage).await?;
    archive_marker::<D>(stage, "before-the-loss").await?;
    let source = clusters_folder(stage);
    start_cluster_from(stage, "elsewhere", "PILOT_RESTORE_DESTINATION", "").await?;
    check_restored::<D>(stage, "before-the-loss", 1).await?;
    must(fs::read_dir(source).map_err(failed)?.count() == 1, "the new cluster has written to its source")?;
    await_status(stage, "since the end of the log archive").await?;
    writer::write(stage).await
}

fn clusters_folder(stage: &Stage) -> PathBuf {
    folder(&stage.sandbox.options().layout).join(stage.sandbox.set_name())
}

/// Writes a marker, and waits until the archive has it.
async fn archive_marker<D: Inspector>(stage: &Stage, marker: &str) -> Result<(), StoryError> {
    D::mark(stage, marker).await?;
    let written = time::format(wall().0);
    let command = format!("list --backup-destination=file://{}", folder(&stage.sandbox.options().layout).display());
    eventually(async || {
        let list = backup(stage, &command).await?;
        let has_it = items(&list["restorable"]).iter().any(|range| range["to"].as_str() >= Some(written.as_str()));
        must(has_it, format!("the archive does not reach {written}: {list}"))
    })
    .await
}

async fn check_restored<D: Inspector>(stage: &Stage, marker: &str, backups: usize) -> Result<(), StoryError> {
    backup(stage, "wait").await?;
    D::await_clean(stage).await?;
    await_due(stage).await?;
    must(D::is_marked(stage, marker).await?, format!("the marker {marker} was not replayed"))?;
    let last = backup(stage, "wait").await?;
    must(last["restore"].is_object(), format!("`wait` no longer reports the restore: {last}"))?;
    let list = backup(stage, "list").await?;
    must(items(&list["backups"]).len() == backups, format!("expected {backups} backups: {list}"))
}

async fn await_status(stage: &mut Stage, text: &str) -> Result<(), StoryError> {
    let line = eventually(async || {
        let status = printed(stage, &["status"]).await?;
        let line = status.lines().find(|line| line.contains(text));
        line.map(str::to_owned).ok_or_else(|| failed(format!("the status lacks `{text}`: {status}")))
    })
    .await?;
    stage.evidence.fact("pilot status", line, true);
    Ok(())
}

/// The output of a command that queries a pilot. The sandbox's API has no pod proxy, so it gets the pilot's address.
async fn printed(stage: &Stage, arguments: &[&str]) -> Result<String, StoryError> {
    let options = stage.sandbox.options();
    let url = stage.seen().pods.last().map(|pod| pod.state_url()).ok_or_else(|| failed("there is no pod"))?;
    let program = pilot_command(options).map_err(failed)?;
    let mut command = Command::new(&program[0]);
    command.args(&program[1..]).args(arguments).args(["--url", &url]);
    let output = command.env("KUBECONFIG", options.layout.kubeconfig("admin")).output().await.map_err(failed)?;
    must(output.status.success(), String::from_utf8_lossy(&output.stderr))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
