//! The first process of the pilot's container. It restarts the agent there, because Kubernetes takes a pod with a stopped
//! container out of its Services, and delays each restart for longer.

mod child;
mod role_label;
mod stand_in;

pub(crate) use role_label::LabelledPod;

use crate::gossip::boottime;
use crate::http::{self, ServeError};
use crate::machine::{Host, Machine, Signals};
use crate::pulse::History;
use child::{Agent, Event};
use driver_core::volume::{ORDINARY, Volume};
use rustix::process::Signal;
use stand_in::StandIn;
use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// An agent that has run for this long is restarted at once.
const SETTLED: Duration = Duration::from_secs(30);
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
const MOST_HISTORY_BYTES: u64 = 32 << 10;

#[derive(Debug, thiserror::Error)]
pub(crate) enum WatchdogError {
    #[error(transparent)]
    Listen(#[from] ServeError),
    #[error("cannot run the agent: {0}")]
    Agent(#[from] io::Error),
}

struct Watchdog {
    listener: TcpListener,
    launcher: PathBuf,
    pod: Option<LabelledPod>,
    history: History,
    stand_in: Option<StandIn>,
    is_terminating: bool,
}

/// Runs the agent until it ends on purpose, and returns the container's exit code.
pub(crate) async fn run(listen: SocketAddr, launcher: &Path, pod: Option<LabelledPod>) -> Result<u8, WatchdogError> {
    let mut signals = Host.signals()?;
    let mut history = read_history(launcher).unwrap_or_default();
    if history.is_running {
        history.add_crash(boottime(), "its container was killed".to_owned());
    }
    let listener = http::listen(listen)?;
    let mut watchdog =
        Watchdog { listener, launcher: launcher.to_owned(), pod, history, stand_in: None, is_terminating: false };
    let code = watchdog.keep_agent(&mut signals).await?;
    watchdog.history.is_running = false;
    watchdog.save();
    Ok(code)
}

impl Watchdog {
    async fn keep_agent(&mut self, signals: &mut impl Signals) -> io::Result<u8> {
        let mut pause = Duration::ZERO;
        self.stand_in()?;
        loop {
            let began = Instant::now();
            let mut agent = Agent::spawn(&self.history, &self.listener)?;
            self.history.is_running = true;
            self.history.last.work.clear();
            self.save();
            let status = self.follow(&mut agent, signals).await?;
            if status.success() || self.is_terminating {
                return Ok(exit_code(status));
            }
            let cause = agent.cause(status);
            self.history.add_crash(boottime(), cause.clone());
            self.save();
            // With no server to keep reachable, Kubernetes shows a failed start best.
            if !self.stand_in()?.is_ready() {
                self.history.last.ready = None;
                if !agent.has_started {
                    return Ok(exit_code(status));
                }
            }
            if began.elapsed() >= SETTLED {
                pause = Duration::ZERO;
            }
            tracing::error!(?pause, "restarting the agent, because {cause}");
            if timeout(pause, signals.told_to_end()).await.is_ok() {
                return Ok(0);
            }
            pause = (pause * 2).clamp(FIRST_PAUSE, LONGEST_PAUSE);
        }
    }

    async fn follow(&mut self, agent: &mut Agent, signals: &mut impl Signals) -> io::Result<ExitStatus> {
        loop {
            let event = tokio::select! {
                event = agent.next() => event?,
                () = signals.told_to_end() => {
                    self.is_terminating = true;
                    agent.signal(Signal::TERM);
                    continue;
                }
            };
            match event {
                Event::Pulse(pulse) => {
                    self.stand_in = None;
                    if pulse != self.history.last {
                        self.history.last = pulse;
                        self.save();
                    }
                }
                Event::Late => {
                    self.stand_in()?;
                }
                Event::Exited(status) => return Ok(status),
            }
        }
    }

    /// Answers probes until the agent's next pulse.
    fn stand_in(&mut self) -> io::Result<&StandIn> {
        let stand_in = match self.stand_in.take() {
            Some(running) => running,
            None => StandIn::start(&self.listener, &self.launcher, self.pod.as_ref(), self.history.last.ready)?,
        };
        Ok(self.stand_in.insert(stand_in))
    }

    /// It is not flushed, because it describes processes that a power cut ends.
    fn save(&self) {
        let (directory, path) = history_file(&self.launcher);
        let write = || directory.create(&path, ORDINARY)?.write_all(&serde_json::to_vec(&self.history)?);
        if let Err(error) = write() {
            tracing::debug!(%error, "cannot write {}", path.display());
        }
    }
}

/// Beside the launcher's socket, where it outlives the container but not the pod.
fn history_file(launcher: &Path) -> (Volume<'_>, PathBuf) {
    (Volume::new(launcher.parent().unwrap_or(launcher)), launcher.with_extension("watchdog"))
}

fn read_history(launcher: &Path) -> Option<History> {
    let (directory, path) = history_file(launcher);
    serde_json::from_slice(&directory.read(&path, MOST_HISTORY_BYTES).ok()?).ok()
}

fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1)
}
