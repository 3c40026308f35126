//! The `pilot` command and other programs in scenarios.

use super::{Stage, StoryError, failed, must};
use crate::sandbox::manifests::NAMESPACE;

/// Runs a `pilot` command against the sandbox's API server, and returns its output.
pub(crate) async fn pilot(stage: &Stage, arguments: &str) -> Result<String, StoryError> {
    let mut command = tokio::process::Command::new(std::env::current_exe().map_err(failed)?);
    command.arg("pilot").args(arguments.split(' ')).args(["-n", NAMESPACE, "--kubeconfig"]);
    let output = command.arg(stage.sandbox.options().layout.kubeconfig("admin")).output().await.map_err(failed)?;
    must(output.status.success(), String::from_utf8_lossy(&[&*output.stdout, &output.stderr].concat()))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs a command to its end, and returns its output.
pub(crate) async fn run_to_end(command: &mut tokio::process::Command) -> Result<Vec<u8>, StoryError> {
    let program = command.as_std().get_program().to_string_lossy().into_owned();
    let output = command.kill_on_drop(true).output().await;
    let output = output.map_err(|error| failed(format!("cannot run {program}: {error}")))?;
    must(output.status.success(), format!("{program}: {}", String::from_utf8_lossy(&output.stderr).trim_end()))?;
    Ok(output.stdout)
}
