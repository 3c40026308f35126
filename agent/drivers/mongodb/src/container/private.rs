//! A server on staged data that only this process can reach.
//!
//! It listens on one Unix socket in a closed directory and asks for no password, so it can be administered whatever users its
//! data has. It changes nothing by itself: no document and no oplog entry expires.

use super::error::{TaskError, failed};
use super::program::program;
use super::refused_entry;
use crate::backup::handover::INCOMPLETE;
use crate::backup::staging::Staging;
use crate::launch::Launch;
use crate::settings::{Overrides, oplog_megabytes};
use crate::wire::{Client, Endpoint, WireError};
use bson::doc;
use protocol::backup::Failure;
use protocol::cause::bad_data;
use serde_json::Value;
use std::fs::{self, DirBuilder, File};
use std::io::{BufRead, BufReader};
use std::os::fd::AsRawFd;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus, Stdio};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The server's socket, relative to its working directory. It is also its `host` as a member.
pub(super) const HOST: &str = "./mongod.sock";
/// An election of one takes no time. The start before it, which applies the oplog, has no limit.
const PRIMARY_WITHIN: Duration = Duration::from_secs(600);
const POLL_EVERY: Duration = Duration::from_millis(20);
const PARAMETERS: [&str; 6] = [
    // The live server is in the same container. Each of these is 200 by default.
    "maxIndexBuildMemoryUsageMegabytes=100",
    "maxValidateMemoryUsageMB=100",
    "ttlMonitorEnabled=false",
    "disableLogicalSessionCacheRefresh=true",
    "diagnosticDataCollectionEnabled=false",
    "shutdownTimeoutMillisForSignaledShutdown=0",
];
/// An ordinary recovery keeps every version of every document, which can take many times the size of the oplog. With these,
/// the server forgets the old versions after each round of entries, and frequent checkpoints free their space.
const REPLAY: [&str; 3] = ["startupRecoveryForRestore=true", "replBatchLimitOperations=500", "syncdelay=5"];
/// The settings that must agree with the files, each with its flag.
const LAYOUT: [(&str, &str); 2] = [
    ("/directoryPerDB", "--directoryperdb"),
    ("/wiredTiger/engineConfig/directoryForIndexes", "--wiredTigerDirectoryForIndexes"),
];
/// The settings that name a compressor, each with its flag. A journal is read only with the one that wrote it.
const COMPRESSORS: [(&str, &str); 2] = [
    ("/wiredTiger/engineConfig/journalCompressor", "--wiredTigerJournalCompressor"),
    ("/wiredTiger/collectionConfig/blockCompressor", "--wiredTigerCollectionBlockCompressor"),
];
/// The user's parameters without which the server refuses their documents or indexes, or hashes passwords more weakly.
const INHERITED: [&str; 4] =
    ["maxBSONDepth", "indexMaxNumGeneratedKeysPerDocument", "scramIterationCount", "scramSHA256IterationCount"];
/// How long after its connections a dying server may end.
const EXIT_WITHIN: Duration = Duration::from_secs(2);
/// The signal with which the kernel ends a process for want of memory.
const KILLED: i32 = 9;
/// The exit status for data of another release.
const WRONG_VERSION: i32 = 62;

/// How the server treats its data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// It shows the last checkpoint, applies no oplog entry, and allows writes to the oplog.
    Standalone,
    /// It applies its whole oplog, as after a crash. Its configuration must list no host but [`HOST`].
    Member,
    /// The same for a long oplog, in bounded rounds. The data is of no use if this start is interrupted.
    Replay,
}

/// The running server. Dropping it kills it.
pub(super) struct PrivateServer {
    process: Process,
    pub(super) client: Client,
}

struct Process {
    child: Child,
    log: PathBuf,
}

impl PrivateServer {
    /// Starts a server on the staged data, and waits until it answers.
    pub(super) async fn start(launch: &Launch, staging: &Staging<'_>, mode: Mode) -> Result<Self, TaskError> {
        let mut flags = Vec::new();
        if mode == Mode::Standalone && staging.has(INCOMPLETE).map_err(failed("inspect", &staging.directory()))? {
            // The server then drops the collections that have no file.
            flags.push("--restore".to_owned());
        }
        if mode == Mode::Replay {
            flags.extend(REPLAY.map(|parameter| format!("--setParameter={parameter}")));
        }
        if mode != Mode::Standalone {
            flags.push(format!("--replSet={}", launch.replica_set));
            flags.extend(oplog_megabytes(&launch.overrides).map(|size| format!("--oplogSize={size}")));
        }
        Self::start_on(launch, staging.kind(), &staging.data(), &flags).await
    }

    /// Starts a standalone server on sealed data. Once it has stopped, the data refers to no oplog entry.
    pub(super) async fn start_for_new_oplog(launch: &Launch, data: &Path) -> Result<Self, TaskError> {
        let flags = ["--setParameter=takeUnstableCheckpointOnShutdown=true".to_owned()];
        Self::start_on(launch, "new-oplog", data, &flags).await
    }

    async fn start_on(launch: &Launch, kind: &str, data: &Path, flags: &[String]) -> Result<Self, TaskError> {
        let home = launch.config.join(format!("private-{kind}"));
        let directory = closed_directory(&home).map_err(failed("create", &home))?;
        let mut process = Process::spawn(launch, kind, data, flags, &home)?;
        // A socket's whole path may have only 107 bytes.
        let socket = Endpoint::Unix(Path::new("/proc/self/fd").join(directory.as_raw_fd().to_string()).join(HOST));
        loop {
            process.require_running()?;
            if let Ok(mut client) = Client::open(&socket, None).await
                && client.admin(doc! { "hello": 1 }).await.is_ok()
            {
                return Ok(Self { process, client });
            }
            sleep(POLL_EVERY).await;
        }
    }

    /// Waits until the server has elected itself, and takes writes.
    pub(super) async fn await_primary(&mut self) -> Result<(), TaskError> {
        let deadline = Instant::now() + PRIMARY_WITHIN;
        loop {
            self.process.require_running()?;
            let hello = self.client.admin(doc! { "hello": 1 }).await.map_err(TaskError::from);
            let hello = self.checked(hello).await?;
            if hello.get_bool("isWritablePrimary").unwrap_or(false) {
                return Ok(());
            }
            if Instant::now() >= deadline {
                let log = self.process.log.display();
                return Err(TaskError::Refused(format!("MongoDB does not become primary on the data: see {log}")));
            }
            sleep(POLL_EVERY).await;
        }
    }

    /// Turns a lost connection into a refusal if the server has died, because it would die again on the same work.
    pub(super) async fn checked<T>(&mut self, result: Result<T, TaskError>) -> Result<T, TaskError> {
        if matches!(result, Err(TaskError::Wire(WireError::Unreachable(_)))) {
            sleep(EXIT_WITHIN).await;
            self.process.require_running()?;
        }
        result
    }

    /// Stops the server, and fails unless it has written everything.
    pub(super) async fn stop(self) -> Result<(), TaskError> {
        let Self { mut process, client } = self;
        drop(client);
        let pid = rustix::process::Pid::from_child(&process.child);
        let signalled = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
        signalled.map_err(|error| failed("stop", Path::new("mongod"))(error.into()))?;
        loop {
            match process.status()? {
                Some(status) if status.success() => return Ok(()),
                Some(status) => return Err(process.ended(status)),
                None => sleep(POLL_EVERY).await,
            }
        }
    }
}

impl Process {
    fn spawn(launch: &Launch, kind: &str, data: &Path, flags: &[String], home: &Path) -> Result<Self, TaskError> {
        // It outlasts the staging directory, which is removed after a failure.
        let log = launch.files.staging_dir(kind).with_extension("log");
        for directory in [data].into_iter().chain(log.parent()) {
            fs::create_dir_all(directory).map_err(failed("create", directory))?;
        }
        let output = File::create(&log).map_err(failed("write", &log))?;
        let errors = output.try_clone().map_err(failed("write", &log))?;
        let mut command = program(launch);
        command.current_dir(home);
        command.arg("--dbpath").arg(data);
        command.args(["--bind_ip", HOST, "--nounixsocket", "--oplogMinRetentionHours", "876000"]);
        // The live server has its own cache in the same container.
        command.args(["--wiredTigerCacheSizeGB", "0.25"]);
        for parameter in PARAMETERS {
            command.args(["--setParameter", parameter]);
        }
        command.args(launch.overrides.get("storage").map(storage_flags).unwrap_or_default());
        command.args(inherited_flags(&launch.overrides));
        command.args(flags);
        command.stdin(Stdio::null()).stdout(output).stderr(errors);
        let child = command.spawn().map_err(failed("run", Path::new("mongod")))?;
        Ok(Self { child, log })
    }

    fn status(&mut self) -> Result<Option<ExitStatus>, TaskError> {
        self.child.try_wait().map_err(failed("wait for", Path::new("mongod")))
    }

    fn require_running(&mut self) -> Result<(), TaskError> {
        match self.status()? {
            Some(status) => Err(self.ended(status)),
            None => Ok(()),
        }
    }

    fn has_logged(&self, text: &str) -> bool {
        let Ok(log) = File::open(&self.log) else { return false };
        BufReader::new(log).lines().map_while(Result::ok).any(|line| line.contains(text))
    }

    /// The position after which the server has refused an entry of its oplog.
    fn refused_after(&self) -> Option<u64> {
        let log = File::open(&self.log).ok()?;
        BufReader::new(log).lines().map_while(Result::ok).find_map(|line| refused_entry::position_before(&line))
    }

    fn ended(&self, status: ExitStatus) -> TaskError {
        let refused_after = self.refused_after();
        let is_corrupt = status.code() != Some(WRONG_VERSION) && self.has_logged("checksum error");
        let remedy = if status.code() == Some(WRONG_VERSION) {
            "use the version of MongoDB that wrote the data"
        } else if is_corrupt {
            "a page is corrupt, so use another backup or member"
        } else if refused_after.is_some() {
            "it cannot apply an oplog entry, so restore to an earlier time, or from a later backup"
        } else if status.signal() == Some(KILLED) {
            "check that the container has 512 MiB of memory to spare"
        } else {
            "check the free space, and that `directoryPerDB`, `directoryForIndexes` and `journalCompressor` are as when the \
             data was written"
        };
        let message =
            format!("MongoDB ended with {status} on the staged data: {remedy}. Its log is {}", self.log.display());
        if is_corrupt {
            return Failure { refused_after, ..bad_data(message) }.into();
        }
        if refused_after.is_some() {
            return Failure { refused_after, ..Failure::permanent(message) }.into();
        }
        TaskError::Refused(message)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both fail only if it has ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The flags for what the user's section `storage` says about the files.
fn storage_flags(storage: &Value) -> Vec<String> {
    let mut flags = Vec::new();
    for (setting, flag) in LAYOUT {
        if storage.pointer(setting) == Some(&Value::Bool(true)) {
            flags.push(flag.to_owned());
        }
    }
    for (setting, flag) in COMPRESSORS {
        if let Some(name) = storage.pointer(setting).and_then(Value::as_str) {
            flags.push(format!("{flag}={name}"));
        }
    }
    flags
}

/// The flags for the user's other settings that the data may depend on.
fn inherited_flags(overrides: &Overrides) -> Vec<String> {
    let setting = |section: &str, name: &str| {
        let value = overrides.get(section)?.get(name).filter(|value| !value.is_null())?;
        Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    };
    let mut flags = Vec::new();
    for name in INHERITED {
        flags.extend(setting("setParameter", name).map(|value| format!("--setParameter={name}={value}")));
    }
    // Validators and views can name time zones.
    flags.extend(setting("processManagement", "timeZoneInfo").map(|path| format!("--timeZoneInfo={path}")));
    flags
}

/// Makes an empty directory that only this user can enter, and opens it.
fn closed_directory(path: &Path) -> std::io::Result<File> {
    driver_core::volume::if_found(fs::remove_dir_all(path))?;
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    File::open(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_opened_as_the_live_server_writes_them() {
        let engine = serde_json::json!({ "journalCompressor": "zstd", "directoryForIndexes": false, "cacheSizeGB": 9 });
        let storage = serde_json::json!({ "directoryPerDB": true, "wiredTiger": { "engineConfig": engine } });
        assert_eq!(storage_flags(&storage), ["--directoryperdb", "--wiredTigerJournalCompressor=zstd"]);
    }

    #[test]
    fn only_parameters_that_the_data_depends_on_are_inherited() {
        let parameters =
            serde_json::json!({ "maxBSONDepth": 250, "scramIterationCount": "20000", "notablescan": true });
        let overrides = Overrides::from_iter([("setParameter".to_owned(), parameters)]);
        let expected = ["--setParameter=maxBSONDepth=250", "--setParameter=scramIterationCount=20000"];
        assert_eq!(inherited_flags(&overrides), expected);
    }
}
