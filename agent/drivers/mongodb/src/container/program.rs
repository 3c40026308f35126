//! The server's program, its version and its memory.

use super::error::{TaskError, failed};
use crate::launch::{Launch, VARIABLE};
use driver_core::memory::memory_limit;
use driver_core::program::program_path;
use policies::world::version::Version;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

const TUNABLES: &str = "GLIBC_TUNABLES";

/// The version in the output of `mongod --version`.
pub(crate) fn parse_version(output: &str) -> Option<Version> {
    output.lines().find_map(|line| Version::parse(line.strip_prefix("db version v")?))
}

/// `mongod`, without arguments.
pub(super) fn program(launch: &Launch) -> Command {
    let mut command = Command::new(program_path(launch.bin.as_deref(), "mongod"));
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

pub(super) fn installed_version(launch: &Launch) -> Result<Version, TaskError> {
    let output = program(launch).arg("--version").output().map_err(failed("run", Path::new("mongod")))?;
    let version = parse_version(&String::from_utf8_lossy(&output.stdout));
    version.ok_or_else(|| TaskError::Refused("`mongod --version` names no version: use the official image".to_owned()))
}

/// The size of WiredTiger's cache, if the container has a memory limit.
pub(super) fn cache_gigabytes() -> Option<f64> {
    memory_limit().map(cache_for)
}

fn cache_for(limit: u64) -> f64 {
    crate::cache::mebibytes_for(limit) as f64 / 1024.0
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
