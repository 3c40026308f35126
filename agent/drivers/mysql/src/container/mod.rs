//! `pilot mysql`: what the launcher runs in the database's container, which has the server.

pub(crate) mod clone;
mod clone_fixup;
pub(crate) mod config;
mod form;
mod memory;
mod persisted;
pub(crate) mod preload;
mod private;
pub(crate) mod replay;
pub(crate) mod restore;
pub(crate) mod start;
mod unflushed;
mod user_files;

use crate::access::PRIVATE;
use crate::launch::{Launch, Progress, VARIABLE};
use crate::sql::SqlError;
use driver_core::program::program_path;
use driver_core::volume::Volume;
use policies::world::version::Version;
use protocol::backup::Failure;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Why a task failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskError {
    #[error(transparent)]
    Sql(#[from] SqlError),
    #[error("cannot {doing} {}: {source}", path.display())]
    Io { doing: &'static str, path: PathBuf, source: io::Error },
    /// The message names the problem and its remedy.
    #[error("{0}")]
    Refused(String),
    /// A failure whose cause the agent needs.
    #[error(transparent)]
    Backup(#[from] Failure),
}

impl From<TaskError> for Failure {
    fn from(error: TaskError) -> Self {
        if let TaskError::Backup(failure) = error { failure } else { Self::permanent(error) }
    }
}

pub(crate) fn failed(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> TaskError + use<> {
    let path = path.to_owned();
    move |source| TaskError::Io { doing, path, source }
}

/// `mysqld` with this option file and no other.
fn program(launch: &Launch, option_file: &Path) -> Command {
    let mut command = Command::new(program_path(launch.bin.as_deref(), "mysqld"));
    command.env_remove(VARIABLE);
    command.arg(format!("--defaults-file={}", option_file.display()));
    command
}

/// The version in the output of `mysqld --version`. MariaDB, which has no Group Replication, has none.
pub(crate) fn parse_version(output: &str) -> Option<Version> {
    if output.contains("MariaDB") {
        return None;
    }
    let word = output.split_once(" Ver ")?.1.split_whitespace().next()?;
    Version::parse(word.split('-').next()?)
}

/// Writes a file that only this user can read, and returns its path.
fn write_private(directory: &Path, name: &str, text: &str) -> Result<PathBuf, TaskError> {
    let path = directory.join(name);
    Volume::new(directory).replace(&path, text.as_bytes(), PRIVATE).map_err(failed("write", &path))?;
    Ok(path)
}

/// Shows a step of the start in the container's log and in the pilot's reports.
fn announce(launch: &Launch, doing: &str) {
    tracing::info!("{doing}");
    Progress::step(doing).publish(&launch.config);
}

fn installed_version(launch: &Launch) -> Result<Version, TaskError> {
    let path = program_path(launch.bin.as_deref(), "mysqld");
    let output = Command::new(&path).args(["--no-defaults", "--version"]).output().map_err(failed("run", &path))?;
    let unknown =
        || TaskError::Refused("`mysqld --version` names no version of MySQL: use the official image".to_owned());
    parse_version(&String::from_utf8_lossy(&output.stdout)).ok_or_else(unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_is_read_without_its_suffix() {
        assert_eq!(parse_version("/usr/sbin/mysqld  Ver 8.4.2 for Linux on x86_64"), Version::parse("8.4.2"));
        assert_eq!(parse_version("mysqld  Ver 9.6.0-commercial for Linux"), Version::parse("9.6.0"));
        assert_eq!(parse_version("mysqld  Ver 11.4.2-MariaDB for debian-linux-gnu"), None);
    }
}
