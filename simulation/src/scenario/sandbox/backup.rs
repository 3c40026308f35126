//! Backups and restores through the `pilot` CLI, as a user runs them.

use super::{PATIENCE, Stage, StoryError, failed, must};
use crate::sandbox::engine::{Options, pilot_command};
use crate::scenario::{Snapshot, rows};
use serde_json::Value;
use std::time::Instant;

/// Runs `pilot` with the sandbox's kubeconfig, and returns its JSON output.
///
/// # Errors
/// With the last line of its error output, if it fails.
pub async fn pilot(stage: &Stage, arguments: &[&str]) -> Result<Value, StoryError> {
    run_pilot(stage.sandbox.options(), arguments).await
}

pub(crate) async fn run_pilot(options: &Options, arguments: &[&str]) -> Result<Value, StoryError> {
    let program = pilot_command(options).map_err(failed)?;
    let mut command = tokio::process::Command::new(&program[0]);
    command
        .args(&program[1..])
        .args(arguments)
        .args(["-o", "json"])
        .env("KUBECONFIG", options.layout.kubeconfig("admin"));
    let output =
        tokio::time::timeout(PATIENCE, command.kill_on_drop(true).output()).await.map_err(failed)?.map_err(failed)?;
    must(output.status.success(), String::from_utf8_lossy(&output.stderr).lines().last().unwrap_or_default())?;
    serde_json::from_slice(&output.stdout).map_err(failed)
}

/// Runs `pilot backup VERB CLUSTER ARGUMENTS`, given as `VERB ARGUMENTS`.
///
/// # Errors
/// As [`pilot`].
pub async fn backup(stage: &Stage, command: &str) -> Result<Value, StoryError> {
    let mut words: Vec<&str> = ["backup"].into_iter().chain(command.split(' ')).collect();
    words.insert(2, stage.sandbox.set_name());
    stage.say(format!("pilot {}", words.join(" ")));
    pilot(stage, &words).await
}

/// Whether the pilots have yet to back up a new, restored or recovered cluster.
pub(crate) fn is_due(seen: &Snapshot) -> bool {
    seen.record.as_ref().is_some_and(|record| record.jobs.protection.due.is_some())
}

/// Waits for that backup, so that it does not run beside the next scenario.
pub(crate) async fn await_due(stage: &Stage) -> Result<(), StoryError> {
    stage.until("the automatic backup", PATIENCE, |seen| !is_due(seen)).await.map(drop)
}

/// Backs up what the stopped writer has written, deletes it all, and restores it.
///
/// # Errors
/// If anything is missing afterwards.
pub async fn delete_and_restore(stage: &mut Stage) -> Result<(), StoryError> {
    let begun = Instant::now();
    let created = backup(stage, "create").await?;
    let size = format!("{} bytes in the sandbox's `backups` directory", created["summary"]["bytes"]);
    stage.evidence.step("back up", begun.elapsed(), None, size);
    let contacts = stage.sandbox.contacts().borrow().clone();
    stage.sandbox.database().delete_rows(&contacts, &stage.sandbox.options().layout).await.map_err(failed)?;
    let begun = Instant::now();
    backup(stage, "restore latest").await?;
    stage.evidence.step("delete all data, and restore", begun.elapsed(), None, "into the running cluster".to_owned());
    let writer = stage.writer.as_ref().ok_or_else(|| failed("nothing was written"))?;
    must(rows::read_back(writer, "read back after the restore", &mut stage.evidence).await?, "the restore lost data")
}
