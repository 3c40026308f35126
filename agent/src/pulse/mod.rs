//! The agent's side of its watchdog. Without one, as in tests, nothing here has an effect.
//!
//! The watchdog passes the [`History`] in a variable and the HTTP listener as standard input, and reads a [`Pulse`] from each line
//! of standard output.

mod history;

pub(crate) use history::{History, Pulse, Server};

use crate::gossip::boottime;
use anyhow::bail;
use driver_core::system::die_with_parent;
use protocol::health::PilotCrashes;
use rustix::process::Signal;
use std::io::{self, Write};
use std::net::TcpListener;
use std::os::fd::AsFd;
use std::sync::{Mutex, OnceLock, PoisonError};

pub(crate) const VARIABLE: &str = "PILOT_WATCHDOG_HISTORY";

static LINK: OnceLock<Link> = OnceLock::new();

struct Link {
    history: History,
    pulse: Mutex<Pulse>,
    pipe: std::fs::File,
}

impl Link {
    fn change(&self, must_send: bool, change: impl FnOnce(&mut Pulse)) {
        let mut pulse = self.pulse.lock().unwrap_or_else(PoisonError::into_inner);
        let before = pulse.clone();
        change(&mut pulse);
        if must_send || *pulse != before {
            let line = format!("{}\n", serde_json::json!(*pulse));
            // The pipe is full only if the watchdog is frozen, which must not stop the agent.
            let _ = (&self.pipe).write_all(line.as_bytes());
        }
    }
}

/// Connects to the watchdog. Returns false if none has started this process.
pub(crate) fn attach() -> io::Result<bool> {
    let Ok(json) = std::env::var(VARIABLE) else { return Ok(false) };
    let history: History = serde_json::from_str(&json)?;
    die_with_parent(Signal::KILL)?;
    let pipe = io::stdout().as_fd().try_clone_to_owned()?;
    rustix::io::ioctl_fionbio(&pipe, true)?;
    let pulse = Mutex::new(Pulse { ready: history.last.ready, ..Pulse::default() });
    Ok(LINK.set(Link { history, pulse, pipe: pipe.into() }).is_ok())
}

/// The HTTP listener, which the watchdog shares.
pub(crate) fn listener() -> Option<io::Result<TcpListener>> {
    LINK.get()?;
    Some(io::stdin().as_fd().try_clone_to_owned().map(TcpListener::from))
}

/// Shows that the main loop runs. Call it every second.
pub(crate) fn beat() {
    if let Some(link) = LINK.get() {
        link.change(true, |_| {});
    }
}

pub(crate) fn set_ready(server: Option<Server>) {
    if let Some(link) = LINK.get() {
        link.change(false, |pulse| pulse.ready = server);
    }
}

/// The server that was ready when the previous agent ended.
pub(crate) fn last_ready() -> Option<Server> {
    LINK.get()?.history.last.ready
}

pub(crate) fn crashes() -> Option<PilotCrashes> {
    LINK.get()?.history.crashes(boottime())
}

/// Running work, which the watchdog suspects if the agent crashes before this is dropped.
pub(crate) struct Work(String);

impl Work {
    /// Begins work that has an end. The error says why it must be given up instead.
    pub(crate) fn begin(name: String) -> anyhow::Result<Self> {
        if let Some(why) = LINK.get().and_then(|link| link.history.blame(&name)) {
            bail!(why);
        }
        Ok(Self::announce(name))
    }

    /// Begins work that cannot be given up. If that must pause first, `report` gets the reason.
    pub(crate) async fn resume(name: &str, report: impl FnOnce(String)) -> Self {
        if let Some(Link { history, .. }) = LINK.get()
            && let Some((pause, why)) = history.pause(name, boottime()).zip(history.blame(name))
        {
            tracing::warn!(work = name, ?pause, "{why}");
            report(why);
            tokio::time::sleep(pause).await;
        }
        Self::announce(name.to_owned())
    }

    fn announce(name: String) -> Self {
        if let Some(link) = LINK.get() {
            link.change(false, |pulse| pulse.work.extend([name.clone()]));
        }
        Self(name)
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        if let Some(link) = LINK.get() {
            link.change(false, |pulse| pulse.work.retain(|name| *name != self.0));
        }
    }
}
