//! Runs the scripts that fetch a server, and the programs that print its version.

use std::process::{Command, Stdio};

/// The command's output, or the last line of its errors.
pub(crate) fn run(command: &mut Command) -> Result<String, String> {
    let output = command.stdin(Stdio::null()).output().map_err(|error| error.to_string())?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    Err(errors.lines().last().map_or_else(|| output.status.to_string(), str::to_owned))
}
