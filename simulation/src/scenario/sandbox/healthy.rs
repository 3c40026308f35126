//! A healthy cluster with default settings raises no alarm.

use super::voters::{HELD_FOR, condition, eventually, items};
use super::{PATIENCE, Stage, StoryError, failed, must};
use crate::sandbox::engine::pilot_command;
use serde_json::Value;

/// The conditions that judge a cluster's settings, and that no fault has to precede.
const ALARMS: [&str; 9] = [
    "BackupDestinationRemoved",
    "DefaultsKept",
    "DurabilityReduced",
    "IndexCreationBlocked",
    "TooFewReplicas",
    "TooFewVoters",
    "UnknownMember",
    "UsersNotLocked",
    "VolumeExpansionRefused",
];

/// `pilot doctor` passes the replication of a settled cluster, and no condition objects to its settings.
///
/// # Errors
/// If either finds a problem.
pub async fn raises_no_alarm(stage: &mut Stage) -> Result<(), StoryError> {
    let stage = &*stage;
    eventually(async || {
        let checks = doctor(stage).await?;
        let is_passed = items(&checks).iter().any(|check| check["check"] == "replication" && check["result"] == "ok");
        must(is_passed, format!("`pilot doctor` does not pass the replication: {checks}"))
    })
    .await?;
    stage
        .watch_for(HELD_FOR, |seen| {
            for kind in ALARMS {
                if let Some(message) = condition(seen, kind) {
                    return Err(failed(format!("the healthy cluster has the condition {kind}: {message}")));
                }
            }
            Ok(())
        })
        .await
}

/// All checks. The exit code is ignored, because it also depends on how well the sandbox imitates a deployment.
async fn doctor(stage: &Stage) -> Result<Value, StoryError> {
    let options = stage.sandbox.options();
    let program = pilot_command(options).map_err(failed)?;
    let mut command = tokio::process::Command::new(&program[0]);
    command.args(&program[1..]).args(["doctor", "-o", "json"]);
    command.env("KUBECONFIG", options.layout.kubeconfig("admin")).kill_on_drop(true);
    let output = tokio::time::timeout(PATIENCE, command.output()).await.map_err(failed)?.map_err(failed)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    serde_json::from_slice(&output.stdout).map_err(|error| failed(format!("`pilot doctor`: {error}: {errors}")))
}
