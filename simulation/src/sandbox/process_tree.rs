//! A process with all its descendants, for a server that runs as many processes.

use super::process::{Signal, children, signal};

/// Suspended processes. They resume when this is dropped, so also if a run is interrupted.
pub(crate) struct Frozen(Vec<u32>);

impl Frozen {
    /// Suspends these processes and their descendants. A parent is suspended first, so that it starts no more children.
    pub(crate) fn new(roots: impl IntoIterator<Item = u32>) -> Self {
        let mut pending: Vec<u32> = roots.into_iter().collect();
        let mut suspended = Vec::new();
        while let Some(pid) = pending.pop() {
            signal(pid, Signal::Stop);
            suspended.push(pid);
            pending.extend(children(pid));
        }
        Self(suspended)
    }

    pub(crate) fn pids(&self) -> &[u32] {
        &self.0
    }

    /// Sends SIGKILL to them, so that they never resume.
    pub(crate) fn kill(&mut self) {
        for pid in self.0.drain(..) {
            signal(pid, Signal::Kill);
        }
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        // Children first, because a parent that resumes may wait for them.
        for pid in self.0.iter().rev() {
            signal(*pid, Signal::Continue);
        }
    }
}

/// Sends SIGKILL to these processes and their descendants. None of them sees another one exit.
pub(crate) fn kill(roots: impl IntoIterator<Item = u32>) {
    Frozen::new(roots).kill();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::process::runs;
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};
    use std::time::{Duration, Instant};

    fn is_suspended(pid: u32) -> bool {
        std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap().contains("State:\tT")
    }

    fn wait_until(holds: impl Fn() -> bool) {
        let begun = Instant::now();
        while !holds() {
            assert!(begun.elapsed() < Duration::from_secs(60));
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    #[test]
    fn child_in_another_session_is_frozen_and_killed_too() {
        let script = "setsid sh -c 'echo $$; exec sleep 100' & wait";
        let mut parent = Command::new("sh").args(["-c", script]).stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(parent.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let child: u32 = line.parse().unwrap();

        let frozen = Frozen::new([parent.id()]);
        wait_until(|| is_suspended(child));
        drop(frozen);
        wait_until(|| !is_suspended(child));
        kill([parent.id()]);
        parent.wait().unwrap();
        wait_until(|| !runs(child));
    }
}
