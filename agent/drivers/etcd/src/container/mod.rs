//! `pilot etcd`: what the launcher runs in the database's container, which has etcd's programs and no shell.

mod private;
mod stage;
mod start;

use crate::http::{ApiError, Connection, within};
use crate::launch::{Launch, VARIABLE};
use crate::{join, members};
use policies::version::Version;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, io};

/// A task of `pilot etcd`.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum Task {
    /// Replace this process with the server.
    Start,
    /// Finish a decommission that the coordinator has granted.
    Leave,
    /// Stage a new cluster from a copy of this member's database file.
    StageRecovery,
    /// Stage a new cluster from the downloaded snapshot.
    StageRestore {
        /// How many revisions to skip.
        bump: u64,
    },
}

/// Why a task failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskError {
    #[error("cannot {doing} {}: {source}", path.display())]
    Io { doing: &'static str, path: PathBuf, source: io::Error },
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The message names the problem and its remedy.
    #[error("{0}")]
    Refused(String),
}

fn failed(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> TaskError {
    move |source| TaskError::Io { doing, path: path.to_owned(), source }
}

impl Task {
    /// Runs the task. `Start` returns only if it fails.
    pub(crate) async fn run(self) -> Result<(), TaskError> {
        let launch = env::var(VARIABLE).ok().and_then(|json| serde_json::from_str::<Launch>(&json).ok());
        let launch =
            launch.ok_or_else(|| TaskError::Refused(format!("{VARIABLE} is unusable: only the launcher runs this")))?;
        match self {
            Self::Start => start::run(&launch).await,
            Self::Leave => leave(&launch).await,
            Self::StageRecovery => stage::recovery(&launch).await,
            Self::StageRestore { bump } => stage::restore(&launch, bump).await,
        }
    }
}

async fn leave(launch: &Launch) -> Result<(), TaskError> {
    let own = launch.files.owner().map_err(failed("read the log in", &launch.files.data_dir))?;
    let own =
        own.ok_or_else(|| TaskError::Refused("the data directory has no log, so its member is unknown".to_owned()))?;
    let mut peer_port = Connection::new(launch.peer_port, launch.peer_tls.clone());
    let entries = within(Duration::from_secs(5), members::local_list(&mut peer_port)).await?;
    Ok(join::leave(&entries, &own, &launch.access).await?)
}

/// The path of one of etcd's programs.
pub(crate) fn program_path(bin: Option<&Path>, name: &str) -> PathBuf {
    bin.map_or_else(|| name.into(), |bin| bin.join(name))
}

/// The version in the output of `etcd --version`.
pub(crate) fn parse_version(output: &str) -> Option<Version> {
    output.lines().find_map(|line| Version::parse(line.strip_prefix("etcd Version:")?))
}

/// One of etcd's programs, without the container's `ETCD_` and `ETCDCTL_` variables.
fn program(launch: &Launch, name: &str) -> Command {
    let mut command = Command::new(program_path(launch.bin.as_deref(), name));
    for (variable, _) in env::vars_os() {
        if variable.as_encoded_bytes().starts_with(b"ETCD") && variable != "ETCD_UNSUPPORTED_ARCH" {
            command.env_remove(variable);
        }
    }
    command.env_remove(VARIABLE);
    command
}

fn installed_version(launch: &Launch) -> Result<Version, TaskError> {
    let output = program(launch, "etcd").arg("--version").output().map_err(failed("run", Path::new("etcd")))?;
    let version = parse_version(&String::from_utf8_lossy(&output.stdout));
    version.ok_or_else(|| TaskError::Refused("`etcd --version` names no version: use the official image".to_owned()))
}

/// Whether a version is this one or later.
pub(crate) fn is_at_least(version: &Version, least: &str) -> bool {
    Version::parse(least).is_some_and(|least| *version >= least)
}
