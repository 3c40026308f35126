//! `pilot mongodb`: what the launcher runs in the database's container, which has the server.

mod config;
mod private;
mod stage;
mod start;

use crate::certificate::{self, Bundle};
use crate::launch::{Launch, SEEDS, VARIABLE};
use crate::primary::Primary;
use crate::volume::identity;
use crate::wire::{Endpoint, WireError, within};
use crate::{election, endpoint};
use bootstrap::database::mongodb::PORT;
use bson::doc;
use driver_core::memory::memory_limit;
use policies::version::Version;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, fs, io};
use steps::database::mongodb::membership::{self, ReplicaSet};

const RELOAD_WITHIN: Duration = Duration::from_secs(20);
const TUNABLES: &str = "GLIBC_TUNABLES";

/// A task of `pilot mongodb`.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum Task {
    /// Replace this process with the server.
    Start,
    /// Finish a decommission that the coordinator has granted.
    Leave,
    /// Have the running server use the certificate that is in the Secret now.
    ReloadCertificate,
    /// Stage a new replica set from a copy of this member's data.
    StageRecovery,
    #[command(flatten)]
    Backup(stage::BackupTask),
}

/// Why a task failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskError {
    #[error("cannot {doing} {}: {source}", path.display())]
    Io { doing: &'static str, path: PathBuf, source: io::Error },
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The message names the problem and its remedy.
    #[error("{0}")]
    Refused(String),
}

fn failed(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> TaskError + use<> {
    let path = path.to_owned();
    move |source| TaskError::Io { doing, path, source }
}

impl Task {
    /// Runs the task. `Start` returns only if it fails.
    pub(crate) async fn run(self) -> Result<(), TaskError> {
        let launch: Launch = driver_core::task::description(VARIABLE).map_err(TaskError::Refused)?;
        match self {
            Self::Start => start::run(&launch).await,
            Self::Leave => leave(&launch).await,
            Self::ReloadCertificate => reload_certificate(&launch).await,
            Self::StageRecovery => stage::recovery(&launch).await,
            Self::Backup(task) => task.run(&launch).await,
        }
    }
}

/// The other members' addresses at the last start, and the name of the headless Service in case they have all moved.
fn seeds(launch: &Launch) -> Vec<Endpoint> {
    let text = fs::read_to_string(launch.config.join(SEEDS)).unwrap_or_default();
    let mut seeds: Vec<Endpoint> = text.lines().filter_map(|line| line.parse::<IpAddr>().ok()).map(endpoint).collect();
    seeds.extend(launch.domain.iter().map(|domain| Endpoint::Host(format!("{domain}:{PORT}"))));
    seeds
}

async fn leave(launch: &Launch) -> Result<(), TaskError> {
    let member = launch.files.member().map_err(failed("inspect", &launch.files.root))?;
    let id = identity(member.ok_or_else(|| TaskError::Refused("the volume names no member".to_owned()))?);
    // It may have been elected since its hand-over.
    election::step_down(&launch.access, &endpoint(launch.address)).await?;
    let mut primary = Primary { launch, contacts: seeds(launch) };
    primary.add_listed().await;
    Ok(primary.follow(&|set: &ReplicaSet| membership::remove(set, &id)).await?.require_done()?)
}

async fn reload_certificate(launch: &Launch) -> Result<(), TaskError> {
    let Some(secret) = &launch.access.tls else { return Ok(()) };
    certificate::check(launch).map_err(|error| TaskError::Refused(error.to_string()))?;
    let bundle = Bundle::read(secret).map_err(failed("read", secret))?;
    bundle.write(&launch.config).map_err(failed("write to", &launch.config))?;
    let rotate = async {
        let mut client = launch.access.connect_as_either(&endpoint(launch.address)).await?;
        client.admin(doc! { "rotateCertificates": 1 }).await
    };
    within(RELOAD_WITHIN, rotate).await?;
    bundle.mark_loaded(&launch.config).map_err(failed("write to", &launch.config))
}

/// The path of the server's program.
pub(crate) fn program_path(bin: Option<&Path>) -> PathBuf {
    bin.map_or_else(|| "mongod".into(), |bin| bin.join("mongod"))
}

/// The version in the output of `mongod --version`.
pub(crate) fn parse_version(output: &str) -> Option<Version> {
    output.lines().find_map(|line| Version::parse(line.strip_prefix("db version v")?))
}

/// `mongod`, without arguments.
fn program(launch: &Launch) -> Command {
    let mut command = Command::new(program_path(launch.bin.as_deref()));
    command.env_remove(VARIABLE);
    if let Ok(given) = env::var(TUNABLES) {
        let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        command.env(TUNABLES, tunables(&given, &kernel));
    }
    command
}

/// The official image turns on the allocator's per-CPU caches, with which the server fails from Linux 6.19 on (SERVER-121912).
fn tunables(given: &str, kernel: &str) -> String {
    if Version::parse(kernel) >= Version::parse("6.19") {
        return given.replace("glibc.pthread.rseq=0", "glibc.pthread.rseq=1");
    }
    given.to_owned()
}

fn installed_version(launch: &Launch) -> Result<Version, TaskError> {
    let output = program(launch).arg("--version").output().map_err(failed("run", Path::new("mongod")))?;
    let version = parse_version(&String::from_utf8_lossy(&output.stdout));
    version.ok_or_else(|| TaskError::Refused("`mongod --version` names no version: use the official image".to_owned()))
}

/// The size of WiredTiger's cache, if the container has a memory limit.
fn cache_gigabytes() -> Option<f64> {
    memory_limit().map(cache_for)
}

/// MongoDB's own rule: half of what is left after a gigabyte, and at least a quarter of one.
fn cache_for(limit: u64) -> f64 {
    let mebibytes = (limit >> 20).saturating_sub(1024) / 2;
    mebibytes.max(256) as f64 / 1024.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_follows_the_memory_limit() {
        assert_eq!([512 << 20, 2 << 30, 9 << 30].map(cache_for), [0.25, 0.5, 4.0]);
    }

    #[test]
    fn per_cpu_caches_are_off_on_a_kernel_that_breaks_them() {
        let given = "a=0:glibc.pthread.rseq=0";
        assert_eq!(tunables(given, "6.8.0-45-generic\n"), given);
        for kernel in ["6.19.0-rc1\n", "7.3.1+\n"] {
            assert_eq!(tunables(given, kernel), "a=0:glibc.pthread.rseq=1");
        }
    }

    #[test]
    fn version_is_read_from_the_first_line() {
        assert_eq!(parse_version("db version v8.0.23\nBuild Info: {"), Version::parse("8.0.23"));
    }
}
