//! Backups that stay beyond `keep`, and a replaced encryption key.

use super::archive::segments;
use super::backup::{refusal, restore_with_approval};
use super::{Inspector, WITHIN, await_condition, await_no_condition, drill, eventually, items};
use crate::sandbox::backups::{folder, variables_file};
use crate::sandbox::engine::wall;
use crate::sandbox::process::Signal;
use crate::scenario::sandbox::backup::{await_due, backup, pilot};
use crate::scenario::sandbox::policy::with_backup;
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use policies::job::backup::time;
use protocol::job::JobsRecord;
use serde_json::json;
use std::fs;
use std::time::Instant;

const KEY_MISSING: &str = "BackupKeyMissing";

fn set_retention(stage: &Stage, settings: &str) -> Result<(), StoryError> {
    let options = stage.sandbox.options();
    fs::write(options.layout.policy(), with_backup(&options.policy, settings)).map_err(failed)
}

/// The jobs of a cluster with backups, unless a task runs.
fn idle_jobs(seen: &Snapshot) -> Option<&JobsRecord> {
    let jobs = &seen.record.as_ref()?.jobs;
    jobs.backups.as_ref()?.task.is_none().then_some(jobs)
}

async fn await_exactly(stage: &Stage, names: &[&String]) -> Result<(), StoryError> {
    let is_listed = |jobs: &JobsRecord| {
        let complete = jobs.backups.iter().flat_map(|backups| &backups.complete);
        complete.map(|it| &it.name).eq(names.iter().copied())
    };
    stage
        .until(&format!("the backups {names:?}"), WITHIN, |seen| idle_jobs(seen).is_some_and(is_listed))
        .await
        .map(drop)
}

/// Stores a marker, and returns the name of a backup that has it.
async fn back_up_marker<D: Inspector>(stage: &Stage, marker: &str) -> Result<String, StoryError> {
    D::mark(stage, marker).await?;
    D::await_clean(stage).await?;
    let created = eventually(async || backup(stage, "create").await).await?;
    created["backup"].as_str().map(str::to_owned).ok_or_else(|| failed(format!("no name in {created}")))
}

/// Restores a backup over the cluster. It must have the first marker, and not the second.
async fn restore<D: Inspector>(stage: &mut Stage, name: &str, markers: [&str; 2]) -> Result<(), StoryError> {
    let begun = Instant::now();
    let [before, after] = markers;
    restore_with_approval(stage, &format!("restore {name} --replace")).await?;
    backup(stage, "wait").await?;
    await_due(stage).await?;
    D::await_clean(stage).await?;
    must(D::is_marked(stage, before).await?, format!("backup {name} lacks the marker {before}"))?;
    must(!D::is_marked(stage, after).await?, format!("backup {name} has the later marker {after}"))?;
    stage.evidence.step("restore of a held backup", begun.elapsed(), None, format!("has {before}, and not {after}"));
    Ok(())
}

/// A yearly and a kept backup outlast `keep: 1`, and are restored. With a log archive, they are left without their log.
pub(crate) async fn held_backups_are_restored<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    set_retention(stage, "keep: 1")?;
    let yearly = back_up_marker::<D>(stage, "in-yearly").await?;
    await_exactly(stage, &[&yearly]).await?;
    set_retention(stage, "keep: 1, keepYearly: 2")?;
    let is_held = |seen: &Snapshot| idle_jobs(seen).is_some_and(|it| it.retention.holds.contains_key(&yearly));
    stage.until("the yearly backup", WITHIN, is_held).await?;
    let has_log = idle_jobs(&stage.seen()).is_some_and(|jobs| jobs.backup_details.archives_log);
    let early_segment = if has_log { Some(drill::extend_archive::<D>(stage).await?) } else { None };
    let in_hole = wall().0;

    let kept = back_up_marker::<D>(stage, "in-kept").await?;
    backup(stage, &format!("keep {kept}")).await?;
    back_up_marker::<D>(stage, "in-deleted").await?;
    let newest = back_up_marker::<D>(stage, "in-newest").await?;
    await_exactly(stage, &[&yearly, &kept, &newest]).await?;
    let list = backup(stage, "list").await?;
    let reasons = json!({ &yearly: ["yearly"], &kept: ["until released"], &newest: ["recent"] });
    must(list["kept"] == reasons, format!("the list has the reasons {}", list["kept"]))?;
    let message = refusal(stage, &format!("delete {kept}")).await?;
    must(message.contains("--release"), message.as_str())?;
    stage.evidence.fact("deletion of a kept backup", message, true);
    if let Some(segment) = early_segment {
        must(!segments(stage).contains(&segment), "the log after the yearly backup is still there")?;
        check_hole(stage, in_hole, [&yearly, &kept]).await?;
    }

    set_retention(stage, "keep: 1")?;
    for task in ["verify", "drill"] {
        backup(stage, &format!("{task} {yearly}")).await?;
    }
    restore::<D>(stage, &kept, ["in-kept", "in-deleted"]).await?;
    restore::<D>(stage, &yearly, ["in-yearly", "in-kept"]).await?;

    backup(stage, &format!("keep {kept} --release")).await?;
    let newest = back_up_marker::<D>(stage, "after-release").await?;
    await_exactly(stage, &[&yearly, &newest]).await?;
    backup(stage, &format!("delete {yearly}")).await?;
    fs::write(stage.sandbox.options().layout.policy(), &stage.sandbox.options().policy).map_err(failed)?;
    drill::passes(stage, &[]).await
}

/// The list shows a time between two backups without log as a hole, and a restore to it names both.
async fn check_hole(stage: &mut Stage, target: u64, around: [&String; 2]) -> Result<(), StoryError> {
    // The sandbox's API has no pod proxy, through which the command would query a pilot.
    let destination = folder(&stage.sandbox.options().layout);
    // The hole ends at the newest backup's range, which begins with the first segment after that backup.
    let list = eventually(async || {
        let list = backup(stage, &format!("list --backup-destination=file://{}", destination.display())).await?;
        must(!items(&list["restorable"]).is_empty(), format!("no time is restorable: {list}"))?;
        Ok(list)
    })
    .await?;
    let target = time::format(target);
    let holds_target = |range: &serde_json::Value| {
        range["from"].as_str() < Some(target.as_str()) && Some(target.as_str()) < range["to"].as_str()
    };
    must(list["withoutLog"] == json!(around) && items(&list["holes"]).iter().any(holds_target), list.to_string())?;
    let message = refusal(stage, &format!("restore --to {target} --replace")).await?;
    must(around.iter().all(|name| message.contains(*name)), message.as_str())?;
    stage.evidence.fact("restore to a time in a hole", message, true);
    Ok(())
}

/// The only key gets a new value. The backups stop counting without any task reading them, and the pilots take a new one.
pub(crate) async fn replaced_key_is_reported<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let layout = stage.sandbox.options().layout.clone();
    let keys = layout.root().join("backup-keys");
    let set_key = |name: &str, value: &str| fs::write(keys.join(name), value.repeat(32)).map_err(failed);
    fs::create_dir_all(&keys).map_err(failed)?;
    set_key("key-2", "a")?;
    fs::write(variables_file(&layout), format!("PILOT_BACKUP_ENCRYPTION_KEYS={}", keys.display())).map_err(failed)?;
    for pod in &stage.seen().pods {
        must(stage.sandbox.signal(&pod.name, "pilot", Signal::Kill), format!("{} runs no pilot", pod.name))?;
    }
    let encrypted = back_up_marker::<D>(stage, "under-the-old-key").await?;

    // The pause holds the new backup, so that the state before it can be seen.
    pilot(stage, &["pause", stage.sandbox.set_name()]).await?;
    let begun = Instant::now();
    set_key("key-2", "b")?;
    let message = await_condition(stage, KEY_MISSING).await?;
    must(message.contains(&encrypted), message.as_str())?;
    stage.evidence.step("a replaced key is reported", begun.elapsed(), None, message);
    let all_announce = |seen: &Snapshot, has_backup: bool| {
        seen.states.values().all(|state| state.backups.as_ref().is_some_and(|it| it.newest.is_some() == has_backup))
    };
    stage.until("no backup to count", WITHIN, |seen| all_announce(seen, false)).await?;
    pilot(stage, &["resume", stage.sandbox.set_name()]).await?;
    stage.until("a backup with the new key", WITHIN, |seen| all_announce(seen, true)).await?;
    drill::passes(stage, &[]).await?;

    set_key("key-1", "a")?;
    await_no_condition(stage, KEY_MISSING).await?;
    backup(stage, &format!("verify {encrypted}")).await.map(drop)
}
