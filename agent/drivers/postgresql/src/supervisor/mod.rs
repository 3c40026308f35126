//! `pilot postgresql run`: the parent of the postmaster, and the only process that acts on the server.
//!
//! It feeds the [`Gate`] with the pilot's commands and performs its effects. It decides nothing that a commit depends on.

mod accounts;
mod action;
mod clone;
mod closed;
mod closing_sessions;
mod database;
mod door;
mod drain;
mod duties;
mod early_start;
mod failures;
pub(crate) mod fence;
mod first_copy;
mod heartbeat;
mod held_logins;
mod identify;
pub(crate) mod last_commits;
mod listener;
mod observe;
mod postmaster;
mod primary;
mod processes;
mod reserve;
pub(crate) mod resignation;
mod rewind;
mod rewind_mark;
mod seal;
mod server;
mod session;
pub(crate) mod slots;
mod start;
mod subscriptions;
mod succession;
mod tablespaces;
mod timelines;
mod tool;
mod unlogged;
mod upgrade;
mod upstream;
mod waiting;
mod waiting_commits;

use crate::container::{TaskError, failed, refused};
use crate::launch::Launch;
use crate::link::Request;
use action::Running;
use driver_core::health::crashes::REPLACE_MEMBER;
use duties::{Duties, Duty};
use election::Term;
use election::command::{Order, Role, Status};
use election::gate::{Action, Effect, Event, Gate, Memory, Outcome};
use failures::Failures;
use policies::database::postgresql::wraparound::TRANSACTION_IDS_EXHAUSTED;
use rewind_mark::RewindMark;
use server::Server;
use session::Session;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use steps::database::postgresql::observation::Receiver;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};
use upgrade::Upgrade;

const RETRY_EVERY: Duration = Duration::from_secs(1);
/// A shutdown that takes longer becomes an immediate one.
const SHUTDOWN_WITHIN: Duration = Duration::from_secs(120);
const DRAIN_ANSWERS_WITHIN: Duration = Duration::from_secs(1);

/// What wakes the loop.
#[derive(Debug)]
enum Input {
    Request(Request),
    /// A postmaster has exited.
    Exited,
    /// The primary of this term cannot send the WAL that comes next.
    WalMissing(Term),
    /// A rewind is about to overwrite files. It is answered once the data is durably marked as not intact.
    MarkRewind(oneshot::Sender<()>),
    /// The replay before a rewind has failed. The rewind waits to be interrupted.
    ReplayFailed,
    Finished(Result<Outcome, TaskError>),
    /// A major upgrade hands the server back to the gate.
    Converted,
    Retry,
}

struct Supervisor {
    server: Arc<Server>,
    gate: Gate,
    running: Option<Running>,
    duty: Duty,
    duties: Duties,
    failures: Failures,
    rewind_mark: RewindMark,
    /// The last action has sealed the data, and no other action, exit or early start has followed.
    may_start_early: bool,
    upgrade: Upgrade,
    retry_at: Instant,
}

/// Supervises the server until SIGTERM or SIGINT. It fails if the gate's state cannot be stored, or the server keeps crashing.
pub(crate) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let terminate = signal(SignalKind::terminate()).map_err(refused)?;
    let interrupt = signal(SignalKind::interrupt()).map_err(refused)?;
    door::ignore_knocks().map_err(refused)?;
    let files = &launch.files;
    let Some(member) = files.member().map_err(failed("read the identity in", &files.root))? else {
        return Err(refused(format!("the volume has lost its identity: {REPLACE_MEMBER}")));
    };
    files.flush_state().map_err(failed("flush the state files in", &files.root))?;
    let memory = files.gate_memory().map_err(failed("read the gate's state in", &files.root))?;
    tracing::info!(voter = %format!("{:016x}", member.id.0), ?memory, "supervising the server");

    last_commits::reset(&launch.access)?;
    let (sender, inputs) = mpsc::unbounded_channel();
    let is_new = memory == Memory::joiner();
    let gate = Gate::new(memory);
    let server = Arc::new(Server::new(launch, member.id, gate.status(), sender)?);
    server.is_new.store(is_new, Ordering::Relaxed);
    let upgrade = Upgrade::resume(&server).await?;
    server.fence().await;
    server.end_tools().await;
    let link = tokio::spawn(listener::serve(listener::bind(&launch.config)?, Arc::clone(&server)));
    let mut supervisor = Supervisor {
        duty: Duty::Wait,
        duties: Duty::Wait.begin(&server),
        server,
        gate,
        running: None,
        failures: Failures::default(),
        rewind_mark: RewindMark::default(),
        may_start_early: false,
        upgrade,
        retry_at: Instant::now(),
    };
    let served = supervisor.serve(inputs, terminate, interrupt).await;
    supervisor.upgrade.interrupt(launch).await;
    let result = match served {
        Ok(()) => supervisor.shut_down().await,
        Err(error) => Err(error),
    };
    supervisor.running = None;
    supervisor.server.fence().await;
    supervisor.server.end_tools().await;
    link.abort();
    // A server without a pilot may be the next on this data.
    result.and(supervisor.server.on_volume(unlogged::reveal).await)
}

impl Supervisor {
    async fn serve(
        &mut self,
        mut inputs: mpsc::UnboundedReceiver<Input>,
        mut terminate: Signal,
        mut interrupt: Signal,
    ) -> Result<(), TaskError> {
        loop {
            let input = tokio::select! {
                _ = terminate.recv() => return Ok(()),
                _ = interrupt.recv() => return Ok(()),
                Some(input) = inputs.recv() => input,
                result = action::finished(&mut self.running) => Input::Finished(result),
                () = sleep_until(self.retry_at) => Input::Retry,
                never = &mut self.duties => match never {},
            };
            self.take(input).await?;
            self.notice_exit().await?;
        }
    }

    async fn take(&mut self, input: Input) -> Result<(), TaskError> {
        match input {
            Input::Request(Request::Command(command)) => {
                if let Order::Follow(source) = &command.order
                    && command.term >= self.gate.status().term
                {
                    self.server.followed.send_replace(Some((command.term, source.history.clone())));
                }
                if command.order == Order::Open && command.term >= self.gate.status().term {
                    self.server.closed().opened = Some(command.term);
                }
                return self.handle(Event::Command(command)).await;
            }
            Input::Request(Request::Peers(peers)) => self.server.set_peers(&peers),
            Input::Request(Request::Probe(stamp)) => self.server.request_probe(stamp),
            Input::Request(Request::Retention(retention)) => self.server.set_retention(retention),
            Input::Request(Request::Upgrade(step)) => return self.take_upgrade_step(step).await,
            Input::Request(Request::SickVolume(is_sick)) => self.server.is_sick.store(is_sick, Ordering::Relaxed),
            Input::Request(Request::InTouch(is_in_touch)) => self.server.closed().is_in_touch = is_in_touch,
            Input::Request(Request::ElectionDue) => {
                self.server.closed().election_due = Some(Instant::now().into_std());
                self.start_early().await;
            }
            Input::Request(Request::Clients(clients)) => {
                if let Some(timeout) = clients.transaction_timeout {
                    self.server.transaction_timeout.send_replace(timeout);
                }
                self.server.routing.set_pending(clients.is_routing_pending);
                self.server.successor.send_replace(clients.successor);
                if clients.is_successor {
                    succession::prepare(&self.server);
                }
            }
            Input::Converted => {
                self.upgrade.is_converting = false;
                self.retry_at = Instant::now();
            }
            Input::WalMissing(term) if term == self.gate.status().term => return self.handle(Event::WalMissing).await,
            Input::WalMissing(_) | Input::Exited => {}
            Input::MarkRewind(stored) => {
                self.store_rewind_mark().await?;
                // This fails only if the rewind has been interrupted.
                let _ = stored.send(());
            }
            Input::ReplayFailed => {
                if self.running.as_ref().is_some_and(|running| matches!(running.action, Action::Rewind(_))) {
                    return self.handle(Event::Exited).await;
                }
            }
            Input::Finished(result) => return self.finish(result).await,
            Input::Retry => {
                self.retry_at = Instant::now() + RETRY_EVERY;
                if let Some(postmaster) = self.server.postmaster() {
                    self.failures.note_uptime(postmaster.uptime(), self.duty != Duty::Wait);
                    self.server.observe(|seen| seen.crashes = self.failures.crashes());
                }
                self.stop_if_cut_off().await?;
                return self.handle(Event::Retry).await;
            }
        }
        Ok(())
    }

    /// Has the gate seal an idle server again, which takes it off the network. See [`closed`].
    async fn stop_if_cut_off(&mut self) -> Result<(), TaskError> {
        let is_sealed = matches!(self.gate.status().role, Role::Sealed(_) | Role::Retired);
        let is_idle = self.running.is_none() && !self.upgrade.is_converting;
        if !is_sealed || !is_idle || !self.server.has_port() || !self.server.closed().is_cut_off() {
            return Ok(());
        }
        tracing::info!("stopping the server until its pilot reaches a majority, so that clients try other members");
        self.server.closed().clean_state = Some(closed::STOPPED_STANDBY);
        self.handle(Event::Exited).await
    }

    /// See [`early_start`]. A primary that has resigned has nothing to replay.
    async fn start_early(&mut self) {
        let has_resigned = self.server.closed().clean_state == Some(closed::STOPPED_PRIMARY);
        if !self.may_start_early || has_resigned || self.server.has_port() {
            return;
        }
        self.may_start_early = false;
        // The duties are not polled meanwhile, so none may be queued for the lock on the settings.
        self.duties = self.duty.begin(&self.server);
        if let Err(error) = early_start::begin(&self.server).await {
            tracing::warn!(%error, "cannot start the server before the election");
        }
    }

    /// A running action watches the server by itself, and may have stopped it on purpose.
    async fn notice_exit(&mut self) -> Result<(), TaskError> {
        if self.running.is_some() || self.upgrade.is_converting {
            return Ok(());
        }
        let Some((postmaster, error)) = self.server.take_exited() else { return Ok(()) };
        let is_intended = self.server.closed().killed.take() == Some(postmaster.pid);
        if !is_intended {
            self.server.observe(|seen| seen.exits = seen.exits.saturating_add(1));
            self.fail(error.to_string(), failures::is_crash(postmaster.uptime()))?;
        }
        self.handle(Event::Exited).await
    }

    async fn finish(&mut self, result: Result<Outcome, TaskError>) -> Result<(), TaskError> {
        let Some(running) = self.running.take() else { return Ok(()) };
        self.server.observe(|seen| seen.activity = None);
        let outcome = match result {
            Ok(outcome) => outcome,
            Err(_) if running.is_interrupted() => Outcome::Failed,
            Err(error) => {
                let is_start = matches!(running.action, Action::Restart | Action::Disconnect);
                self.fail(format!("{} failed: {error}", running.work()), is_start)?;
                Outcome::Failed
            }
        };
        if let Outcome::Sealed(position) = &outcome {
            self.server.sealed.send_replace(Some(*position));
            self.may_start_early = !running.is_interrupted();
        }
        if outcome != Outcome::Untouched {
            self.store_rewind_mark().await?;
        }
        self.handle(Event::Finished(outcome)).await
    }

    async fn store_rewind_mark(&mut self) -> Result<(), TaskError> {
        match self.rewind_mark.take() {
            Some(memory) => persist(&self.server, memory).await,
            None => Ok(()),
        }
    }

    /// Reports a failure and delays the next attempt. Repeated crashes end the supervisor, which the launcher reports.
    fn fail(&mut self, message: String, is_crash: bool) -> Result<(), TaskError> {
        let delay = self.failures.add(is_crash);
        tracing::warn!(retry_in = ?delay, "{message}");
        self.retry_at = Instant::now() + delay;
        self.server.observe(|seen| {
            seen.failure = Some(message.clone());
            seen.crashes = self.failures.crashes();
        });
        if self.failures.is_crash_loop() { Err(TaskError::Refused(message)) } else { Ok(()) }
    }

    async fn handle(&mut self, event: Event) -> Result<(), TaskError> {
        // The pilot repeats its commands.
        if self.upgrade.is_converting {
            return Ok(());
        }
        if event == Event::Exited {
            self.may_start_early = false;
        }
        let effects = self.gate.handle(event);
        let begins_rewind = effects.iter().any(|effect| matches!(effect, Effect::Run(Action::Rewind(_))));
        for effect in effects {
            #[allow(clippy::wildcard_enum_match_arm, reason = "`Effect` is not exhaustive")]
            match effect {
                Effect::Persist(memory) => {
                    let memory = self.rewind_mark.delay(memory, begins_rewind);
                    persist(&self.server, memory).await?;
                }
                Effect::Run(action) => {
                    self.may_start_early = false;
                    self.running = Some(Running::begin(&self.server, action));
                }
                Effect::Interrupt => self.running.iter().for_each(Running::interrupt),
                Effect::Report(status) => self.report(status),
            }
        }
        Ok(())
    }

    fn report(&mut self, status: Status) {
        let duty = Duty::of(&status);
        if duty != self.duty {
            // The old duties are dropped here, so nothing that they saw is reported with the new status.
            self.duty = duty;
            self.duties = duty.begin(&self.server);
            self.server.observe(|seen| {
                seen.received = None;
                seen.replayed = None;
                seen.receiver = Receiver::Idle;
                seen.flushed = None;
                seen.acknowledged = None;
                seen.overdue = false;
                seen.failover_slots = None;
                seen.senders.clear();
                seen.checks.clear();
                seen.conditions.remove(TRANSACTION_IDS_EXHAUSTED);
                if duty != Duty::Wait {
                    seen.failure = None;
                }
            });
        }
        if self.server.status.send_replace(status.clone()) != status {
            tracing::info!(term = status.term.0, role = ?status.role, "the gate's status has changed");
        }
    }

    async fn shut_down(&mut self) -> Result<(), TaskError> {
        tracing::info!("shutting down");
        self.duties = Box::pin(std::future::pending());
        self.server.observe(|seen| seen.stopping = true);
        if let Some(running) = &self.running {
            running.interrupt();
            let outcome = action::finished(&mut self.running).await.unwrap_or(Outcome::Failed);
            self.running = None;
            // The outcome may show that the data is intact. The gate's next action is not begun, so it must not be stored.
            if let Some(memory) = self.memory_after(outcome) {
                persist(&self.server, memory).await?;
            }
        }
        // The poolers stay paused while this connection is open, so it must last until the server stops.
        let mut session = Session::with_deadline(&self.server.launch.access, DRAIN_ANSWERS_WITHIN);
        if self.may_drain() {
            succession::dismiss(&self.server);
            let limit = *self.server.transaction_timeout.borrow();
            drain::finish_transactions(&self.server, &mut session, limit, drain::Then::Stop).await;
        }
        self.server.stop(SHUTDOWN_WITHIN).await;
        Ok(())
    }

    /// A primary that has not handed over must not delay the failover.
    fn may_drain(&self) -> bool {
        let seen = self.server.seen();
        let has_successors = self.server.voters().is_some_and(|voters| voters.standbys_needed() > 0);
        seen.admitted && seen.answers && !has_successors && !self.server.is_sick.load(Ordering::Relaxed)
    }

    /// What the gate stores when its action ends and no other may begin.
    fn memory_after(&mut self, outcome: Outcome) -> Option<Memory> {
        let mut effects = self.gate.handle(Event::Exited);
        effects.extend(self.gate.handle(Event::Finished(outcome)));
        effects.into_iter().find_map(|effect| if let Effect::Persist(memory) = effect { Some(memory) } else { None })
    }
}

async fn persist(server: &Server, memory: Memory) -> Result<(), TaskError> {
    let files = server.launch.files.clone();
    let write = move || files.write_gate_memory(&memory).map_err(failed("store the gate's state in", &files.root));
    tokio::task::spawn_blocking(write).await.map_err(refused)?
}
