//! etcd's programs and their version.

use super::error::{TaskError, failed};
use crate::launch::{Launch, VARIABLE};
use driver_core::program::program_path;
use policies::world::version::Version;
use std::env;
use std::path::Path;
use std::process::Command;

/// The version in the output of `etcd --version`.
pub(crate) fn parse_version(output: &str) -> Option<Version> {
    output.lines().find_map(|line| Version::parse(line.strip_prefix("etcd Version:")?))
}

/// One of etcd's programs, without the container's `ETCD_` and `ETCDCTL_` variables.
pub(super) fn program(launch: &Launch, name: &str) -> Command {
    let mut command = Command::new(program_path(launch.bin.as_deref(), name));
    for (variable, _) in env::vars_os() {
        if variable.as_encoded_bytes().starts_with(b"ETCD") && variable != "ETCD_UNSUPPORTED_ARCH" {
            command.env_remove(variable);
        }
    }
    command.env_remove(VARIABLE);
    command
}

pub(super) fn installed_version(launch: &Launch) -> Result<Version, TaskError> {
    let output = program(launch, "etcd").arg("--version").output().map_err(failed("run", Path::new("etcd")))?;
    let version = parse_version(&String::from_utf8_lossy(&output.stdout));
    version.ok_or_else(|| TaskError::Refused("`etcd --version` names no version: use the official image".to_owned()))
}

/// Whether a version is this one or later.
pub(crate) fn is_at_least(version: &Version, least: &str) -> bool {
    Version::parse(least).is_some_and(|least| *version >= least)
}
