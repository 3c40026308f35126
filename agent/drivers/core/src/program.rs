//! The programs of a database's image, and the version that they print.

use crate::{ToolError, ToolRunner};
use protocol::launcher::{Program, ToolOutcome};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(20);

/// The path of a program in the directory `bin`, or its bare name for a search in `PATH`.
pub fn program_path(bin: Option<&Path>, name: &str) -> PathBuf {
    bin.map_or_else(|| PathBuf::from(name), |directory| directory.join(name))
}

/// Runs this program with these options and `--version` in the database's container.
///
/// # Errors
/// If its outcome is unknown.
pub async fn print_version(
    tools: &dyn ToolRunner,
    program: &Path,
    options: &[&str],
    env: BTreeMap<String, String>,
) -> Result<ToolOutcome, ToolError> {
    // The path comes from `driver.yaml`, and so is text.
    let mut argv = vec![program.display().to_string()];
    argv.extend(options.iter().map(|option| (*option).to_owned()));
    argv.push("--version".to_owned());
    tools.run(&Program { argv, env }, ANSWER_WITHIN).await
}
