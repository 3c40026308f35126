//! One run of the server.

use super::closed::Reach;
use super::processes::{self, Startup};
use super::{Input, refused};
use crate::container::binaries::Binaries;
use crate::container::control::Control;
use crate::container::{TaskError, failed};
use rustix::process::Signal;
use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::process::Command;
use tokio::sync::{mpsc, watch};

/// Labels in the control file.
pub(super) const SEGMENT_SIZE: &str = "Bytes per WAL segment";
pub(super) const SYSTEM_IDENTIFIER: &str = "Database system identifier";
const READ_STATUS_EVERY: Duration = Duration::from_secs(2);

/// A postmaster that runs, or has exited.
#[derive(Clone)]
pub(super) struct Postmaster {
    pub(super) pid: u32,
    pub(super) binaries: Binaries,
    pub(super) system_identifier: u64,
    /// `wal_segment_size`, in bytes.
    pub(super) segment_size: u64,
    /// That of the primary, which a standby's is never below.
    pub(super) max_connections: usize,
    pub(super) reach: Reach,
    /// Whether the supervisor has begun a smart shutdown.
    refuses_logins: Arc<AtomicBool>,
    started: Instant,
    /// How it ended.
    exit: watch::Receiver<Option<String>>,
}

impl Postmaster {
    /// Its exit is sent to `inputs`.
    pub(super) fn spawn(
        mut command: Command,
        binaries: Binaries,
        data_dir: &Path,
        control: &Control,
        reach: Reach,
        inputs: mpsc::UnboundedSender<Input>,
    ) -> Result<Self, TaskError> {
        let system_identifier = control.number(SYSTEM_IDENTIFIER).ok_or_else(unreadable_control)?;
        let segment_size = control.number(SEGMENT_SIZE).ok_or_else(unreadable_control)?;
        let max_connections = control.number("max_connections setting").ok_or_else(unreadable_control)?;
        let mut child = command.spawn().map_err(failed("run", &binaries.path("postgres")))?;
        let pid = child.id().ok_or_else(|| refused("the server has no process ID"))?;
        tracing::info!(pid, version = %binaries.version, "started the server");
        let (exited, exit) = watch::channel(None);
        let pid_file = data_dir.join("postmaster.pid");
        let refuses_logins = Arc::new(AtomicBool::new(false));
        let is_intended = Arc::clone(&refuses_logins);
        tokio::spawn(async move {
            let status = tokio::select! {
                status = child.wait() => status,
                never = hurry_shutdown(pid, &pid_file, &is_intended) => match never {},
            };
            let how = status.map_or_else(|error| error.to_string(), |status| status.to_string());
            tracing::info!(pid, %how, "the server has exited");
            exited.send_replace(Some(how));
            // This fails only while the supervisor exits.
            let _ = inputs.send(Input::Exited);
        });
        Ok(Self {
            pid,
            binaries,
            system_identifier,
            segment_size,
            max_connections,
            reach,
            refuses_logins,
            started: Instant::now(),
            exit,
        })
    }

    pub(super) fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// Fails once it has exited.
    pub(super) fn check(&self) -> Result<(), TaskError> {
        let exit = self.exit.borrow().clone();
        match exit {
            Some(how) => Err(refused(format!("the server exited ({how}): see the log of the database container"))),
            None => Ok(()),
        }
    }

    pub(super) fn signal(&self, signal: Signal) {
        if self.check().is_ok() {
            processes::signal(self.pid, signal);
        }
    }

    /// Begins a smart shutdown, in which sessions go on and logins get SQLSTATE 57P03. Returns false if it has already begun.
    pub(super) fn refuse_logins(&self) -> bool {
        let is_first = !self.refuses_logins.swap(true, Ordering::Relaxed);
        if is_first {
            self.signal(Signal::TERM);
        }
        is_first
    }

    /// Returns whether it has exited in this time.
    pub(super) async fn exits_within(&self, limit: Duration) -> bool {
        let mut exit = self.exit.clone();
        let exited = async { while self.check().is_ok() && exit.changed().await.is_ok() {} };
        tokio::time::timeout(limit, exited).await.is_ok()
    }

    pub(super) fn startup(&self) -> Startup {
        Startup::find(self.pid)
    }
}

/// Turns a smart shutdown, as after a plain `kill`, into a fast one. It admits no new client, and would wait for the pilots'
/// sessions without end. The server ignores the signal in any other shutdown.
async fn hurry_shutdown(pid: u32, pid_file: &Path, is_intended: &AtomicBool) -> Infallible {
    loop {
        tokio::time::sleep(READ_STATUS_EVERY).await;
        let is_stopping = tokio::fs::read_to_string(pid_file).await.is_ok_and(|text| is_stopping(&text, pid));
        if is_stopping && !is_intended.load(Ordering::Relaxed) {
            processes::signal(pid, Signal::INT);
        }
    }
}

/// The first line of `postmaster.pid` has the process ID, and the eighth its status.
fn is_stopping(pid_file: &str, pid: u32) -> bool {
    let lines: Vec<&str> = pid_file.lines().map(str::trim).collect();
    lines.first() == Some(&pid.to_string().as_str()) && lines.get(7) == Some(&"stopping")
}

/// The error for a field that is missing in a control file.
pub(super) fn unreadable_control() -> TaskError {
    refused("pg_controldata does not print what PostgreSQL 15 to 18 do: use the official image")
}
