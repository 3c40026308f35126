//! One process of the agent, as its watchdog sees it.

use crate::pulse::{self, History, Pulse};
use rustix::process::{Pid, Signal, kill_process};
use std::net::TcpListener;
use std::os::fd::OwnedFd;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use std::{env, fs, io};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::sleep;

/// The agent sends a pulse every second. Two readiness probes in a row take at least three to fail.
const LATE_AFTER: Duration = Duration::from_millis(2_500);
const HUNG_AFTER: Duration = Duration::from_secs(30);
const STARTS_WITHIN: Duration = Duration::from_secs(120);
/// How often the memory is read once half of the limit is in use.
const MEMORY_EVERY: Duration = Duration::from_millis(50);

pub(super) enum Event {
    Pulse(Pulse),
    Late,
    Exited(ExitStatus),
}

pub(super) struct Agent {
    child: Child,
    pulses: Lines<BufReader<ChildStdout>>,
    memory_limit: Option<u64>,
    /// Waits are added up, so that a container that was frozen does not blame its agent.
    silence: Duration,
    pub(super) has_started: bool,
    /// Why the watchdog has killed it.
    killed_because: Option<&'static str>,
}

impl Agent {
    /// Runs this program again, with the same arguments.
    pub(super) fn spawn(history: &History, listener: &TcpListener) -> io::Result<Self> {
        // The path gives the process its name. It is gone if the program was replaced.
        let program = env::current_exe().ok().filter(|path| path.exists());
        let mut command = Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()));
        command.args(env::args_os().skip(1)).env(pulse::VARIABLE, serde_json::to_string(history)?);
        command.stdin(OwnedFd::from(listener.try_clone()?)).stdout(Stdio::piped());
        let mut child = command.spawn()?;
        let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Self {
            child,
            pulses: BufReader::new(output).lines(),
            memory_limit: driver_core::memory::memory_limit(),
            silence: Duration::ZERO,
            has_started: false,
            killed_because: None,
        })
    }

    /// Waits for news, and kills an agent that hangs or is about to exceed the container's memory. Safe to cancel.
    pub(super) async fn next(&mut self) -> io::Result<Event> {
        loop {
            let memory_percent = self.memory_percent().unwrap_or(0);
            // With cgroup v2, the kernel would kill the whole container.
            if memory_percent >= 90 {
                self.kill("it ran out of memory");
            }
            if self.silence >= if self.has_started { HUNG_AFTER } else { STARTS_WITHIN } {
                self.kill("it hung");
            }
            let wait = if memory_percent >= 50 { MEMORY_EVERY } else { LATE_AFTER };
            tokio::select! {
                biased;
                Ok(Some(line)) = self.pulses.next_line() => {
                    if let Ok(pulse) = serde_json::from_str(&line) {
                        self.silence = Duration::ZERO;
                        self.has_started = true;
                        return Ok(Event::Pulse(pulse));
                    }
                }
                status = self.child.wait() => return status.map(Event::Exited),
                () = sleep(wait) => self.silence += wait,
            }
            if self.silence >= LATE_AFTER {
                return Ok(Event::Late);
            }
        }
    }

    pub(super) fn signal(&self, signal: Signal) {
        let pid = self.child.id().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
        if let Some(pid) = pid
            && let Err(error) = kill_process(pid, signal)
        {
            tracing::debug!(%error, "cannot signal the agent");
        }
    }

    /// Why it has ended with this status, as a clause.
    pub(super) fn cause(&self, status: ExitStatus) -> String {
        self.killed_because.map_or_else(|| format!("it ended with {status}"), str::to_owned)
    }

    fn kill(&mut self, cause: &'static str) {
        self.killed_because.get_or_insert(cause);
        self.signal(Signal::KILL);
    }

    /// The share of the limit that the kernel cannot reclaim from it.
    fn memory_percent(&self) -> Option<u64> {
        let limit = self.memory_limit?;
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id()?)).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
        let kibibytes: u64 = line.split_whitespace().next()?.parse().ok()?;
        (kibibytes * 1024 * 100).checked_div(limit)
    }
}
