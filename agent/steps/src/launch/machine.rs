//! The launcher's decisions: events in, effects out. No IO, no clock, no randomness.
//!
//! An event changes facts; [`Machine::settle`] then looks at all facts together and derives what is to be done next, so
//! that the order in which things become known does not matter. Whoever runs the machine carries its effects out in
//! order, answers [`Effect::Remember`], [`Effect::StartDatabase`] and [`Effect::RunProgram`] with their events, and calls
//! [`Event::Tick`] at [`Machine::wake`].
//!
//! The rules in short:
//! - The database runs only with a permission for this pod in memory that is *durable*; every word that changes memory is
//!   acted upon and answered after it was made durable, and refused when that fails.
//! - Told to end (`terminating`), it waits for the agent's word until so much is left as drain and stop need, or until no
//!   agent has been there for `reattach`; then it drains and stops.
//! - A granted leave goes on until it is done or the launcher is killed; one that has *failed* and waits for its next try
//!   gives way to drain and stop when their time has come.
//! - A terminating launcher does not start the database again, but for a granted leave that is not done: only a running
//!   database can leave, and a leave cut off by a crash can be asked for again. Not enough time: it ends, and the leave
//!   is taken up by the next pod.
//! - Where the leave program has said `done`, an ended database stays ended; a terminating launcher then waits for its
//!   agent's word as if it ran.

mod asks;
mod effect;
mod event;
mod gate;
mod news;
mod settle;

pub use effect::Effect;
pub use event::{Client, End, Event, Job, Purpose, Signal};

use super::accounts::Accounts;
use super::memory::{LeaveMemory, Memory};
use protocol::id::Uid;
use protocol::launcher::{
    Ask, Care, DatabaseProgram, LauncherStatus, LeaveState, ProcessState, Reply, StartPermission,
};
use protocol::time::{Millis, Timestamp};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::time::Duration;

/// Notices kept for the status.
const NOTICES: usize = 5;
/// A memory that could not be written is tried again after so long.
const SAVE_AGAIN: Duration = Duration::from_secs(1);

/// What does not change in a launcher's life.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MachineSettings {
    /// The pod it runs in.
    pub pod: Uid,
    /// A number drawn at its start.
    pub life: u64,
    /// The pod's grace period, from the stop signal on, unless an agent knows better.
    pub grace: Duration,
    /// So long without any agent, a terminating launcher no longer waits for a word.
    pub reattach: Duration,
    /// How a dying database is treated before an agent has said so.
    pub care: Care,
    /// The database's command where an agent names none.
    pub command: Vec<String>,
    /// Folders in which a [`DatabaseProgram`] may write files.
    pub roots: Vec<PathBuf>,
    /// This start of the machine; times of another one mean nothing.
    pub boot: String,
}

/// What the database shall do, by the last word or the clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Wish {
    Run,
    Stop { drain: bool },
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Process {
    Held,
    /// Its start was ordered; no answer yet.
    Starting {
        job: Job,
        since: Timestamp,
    },
    Running(Alive),
    Backoff {
        since: Timestamp,
        until: Timestamp,
    },
    Draining {
        alive: Alive,
        drain: Job,
        since: Timestamp,
    },
    Stopping {
        alive: Alive,
        kill_at: Timestamp,
        killed: bool,
    },
    Stopped,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Alive {
    job: Job,
    pid: u32,
    since: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Terminating {
    since: Timestamp,
    deadline: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Tool {
    client: Client,
    id: u64,
    kill_at: Timestamp,
    killed: bool,
}

/// A change of memory that waits until it is durable.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Waiting {
    sequence: u64,
    client: Client,
    id: u64,
    edit: Edit,
}

/// The words that change memory.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Edit {
    Care(Care),
    Start { program: DatabaseProgram, permission: StartPermission },
    Stop { drain: bool },
    Leave(LeaveMemory),
    Left(LeaveMemory),
}

/// The launcher. See the module's text.
#[derive(Debug, Clone)]
pub struct Machine {
    settings: MachineSettings,
    memory: Memory,
    accounts: Accounts,
    process: Process,
    wish: Wish,
    restart: bool,
    gate: gate::Gate,
    terminating: Option<Terminating>,
    /// Told by an agent, also before the stop signal came.
    deadline: Option<Timestamp>,
    watchers: BTreeSet<Client>,
    /// Since when nobody watches.
    alone_since: Timestamp,
    leave_job: Option<Job>,
    /// The leave program was told to end because the database under it has ended.
    leave_killed: bool,
    leave_next: Timestamp,
    leave_failures: u32,
    tools: BTreeMap<Job, Tool>,
    waiting: Option<Waiting>,
    queue: VecDeque<(Client, u64, Ask)>,
    next_job: u64,
    next_save: u64,
    /// A change that nobody waits for has not been kept yet: try (again) then.
    unsaved: Option<Timestamp>,
    saving: Option<u64>,
    /// The exit code of a database that ended unasked while the launcher was terminating.
    crashed: Option<u8>,
    notices: VecDeque<String>,
    revision: u64,
    told: Option<LauncherStatus>,
    wake: Option<Timestamp>,
    exited: bool,
    out: Vec<Effect>,
}

impl Machine {
    /// A launcher at its start, with what it has found on its disk.
    pub fn new(
        settings: MachineSettings,
        now: Timestamp,
        memory: Memory,
        mut accounts: Accounts,
    ) -> (Self, Vec<Effect>) {
        let before = accounts.unintended_ends;
        let care = memory.care.clone().unwrap_or_else(|| settings.care.clone());
        let found = accounts.clone();
        accounts.begin(now, &settings.pod, &settings.boot, &care);
        // The database died together with its launcher: that is a crash like any other.
        let process = match accounts.unintended_ends > before {
            true => Process::Backoff { since: now, until: now.plus(accounts.pause(&care)) },
            false => Process::Held,
        };
        let changed = accounts != found;
        let mut machine = Self {
            settings,
            memory,
            accounts,
            process,
            wish: Wish::Run,
            restart: false,
            gate: gate::Gate::default(),
            terminating: None,
            deadline: None,
            watchers: BTreeSet::new(),
            alone_since: now,
            leave_job: None,
            leave_killed: false,
            leave_next: now,
            leave_failures: 0,
            tools: BTreeMap::new(),
            waiting: None,
            queue: VecDeque::new(),
            next_job: 1,
            next_save: 1,
            unsaved: None,
            saving: None,
            crashed: None,
            notices: VecDeque::new(),
            revision: 0,
            told: None,
            wake: None,
            exited: false,
            out: Vec::new(),
        };
        if changed {
            machine.account();
        }
        if !machine.permitted() {
            machine.process = Process::Held;
        }
        let effects = machine.finish(now);
        (machine, effects)
    }

    /// Something has happened.
    pub fn handle(&mut self, now: Timestamp, event: Event) -> Vec<Effect> {
        if self.exited {
            return Vec::new();
        }
        match event {
            Event::Ask { client, id, ask } => self.queue.push_back((client, id, ask)),
            Event::Gone(client) => {
                self.watchers.remove(&client);
                self.queue.retain(|(asker, _, _)| *asker != client);
                if self.watchers.is_empty() {
                    self.alone_since = now;
                }
            }
            Event::Terminate => self.terminate(now),
            Event::Remembered { sequence, result } => self.remembered(now, sequence, result),
            Event::Spawned { job, pid } => self.spawned(job, pid),
            Event::NotSpawned { job, why } => self.not_spawned(now, job, &why),
            Event::Ended { job, end } => self.ended(now, job, end),
            Event::Trouble(text) => self.note(text),
            Event::Tick => {}
        }
        self.finish(now)
    }

    /// When [`Event::Tick`] is due, if nothing happens before.
    pub fn wake(&self) -> Option<Timestamp> {
        self.wake
    }

    /// What it knows, as it would be said now.
    pub fn status(&self, now: Timestamp) -> LauncherStatus {
        let ours = |leave: &&LeaveMemory| leave.pod == self.settings.pod;
        LauncherStatus {
            version: Some(env!("CARGO_PKG_VERSION").to_owned()),
            protocol: self.protocol(),
            revision: self.revision,
            life: self.settings.life,
            process: self.process_state(now),
            terminating: self.terminating.is_some(),
            terminating_for: self.terminating.map(|t| now.since(t.since).into()),
            permission: self.memory.permission.clone(),
            leave: self.memory.leave.as_ref().filter(ours).map(|leave| LeaveState {
                operation: leave.operation.clone(),
                tries: leave.tries,
                running: self.leave_job.is_some(),
                last: leave.last.clone(),
                done: leave.done,
            }),
            starts: self.accounts.starts,
            unintended_ends: self.accounts.unintended_ends,
            ends: self.accounts.ends.clone(),
            resident: None,
            open_files: None,
            deadline_left: self.terminating.map(|t| t.deadline.since(now).into()),
            notices: self.notices.iter().cloned().collect(),
        }
    }

    fn process_state(&self, now: Timestamp) -> ProcessState {
        match &self.process {
            // Nobody sees `Starting`: its answer comes before anything else is said.
            Process::Held | Process::Starting { .. } => ProcessState::Held,
            Process::Running(alive) => ProcessState::Running { pid: alive.pid, since: now.since(alive.since).into() },
            Process::Backoff { until, .. } => ProcessState::Backoff {
                failures: self.accounts.failures,
                crash_loop: self.accounts.looping,
                left: until.since(now).into(),
            },
            Process::Draining { alive, .. } => ProcessState::Draining { pid: alive.pid },
            Process::Stopping { alive, .. } => ProcessState::Stopping { pid: alive.pid },
            Process::Stopped => ProcessState::Stopped,
        }
    }

    fn finish(&mut self, now: Timestamp) -> Vec<Effect> {
        self.wake = None;
        self.settle(now);
        while !self.busy() && !self.exited {
            let Some((client, id, ask)) = self.queue.pop_front() else {
                break;
            };
            self.ask(now, client, id, ask);
            self.settle(now);
        }
        self.tell(now);
        std::mem::take(&mut self.out)
    }

    // ---- what is the case ----

    fn care(&self) -> &Care {
        self.memory.care.as_ref().unwrap_or(&self.settings.care)
    }

    /// What is kept for drain and stop; half of a grace period at most, so that a short one leaves time for a word.
    fn time_to_drain(&self, terminating: Terminating) -> Duration {
        let whole = terminating.deadline.since(terminating.since);
        Duration::from(self.care().time_to_drain).min(whole / 2)
    }

    /// A permission for this pod is on disk.
    fn permitted(&self) -> bool {
        self.memory.program.is_some()
            && self.memory.permission.as_ref().is_some_and(|given| given.pod == self.settings.pod)
    }

    fn our_leave(&self) -> Option<&LeaveMemory> {
        self.memory.leave.as_ref().filter(|leave| leave.pod == self.settings.pod)
    }

    /// A leave was granted to this pod and is not done.
    fn leaving(&self) -> bool {
        self.permitted() && self.our_leave().is_some_and(|leave| !leave.done)
    }

    /// The leave program has said so, in this pod.
    fn left(&self) -> bool {
        self.our_leave().is_some_and(|leave| leave.done)
    }

    fn may_start(&self, now: Timestamp) -> bool {
        if !self.permitted() || self.wish != Wish::Run || self.left() {
            return false;
        }
        match self.terminating {
            None => true,
            Some(terminating) => {
                let at = match self.process {
                    Process::Backoff { until, .. } => until.max(now),
                    Process::Held
                    | Process::Starting { .. }
                    | Process::Running(_)
                    | Process::Draining { .. }
                    | Process::Stopping { .. }
                    | Process::Stopped => now,
                };
                self.leaving() && at < terminating.deadline.minus(self.time_to_drain(terminating))
            }
        }
    }

    // ---- small things ----

    /// Whether this moment has come; where it has not, the machine is woken then.
    fn due(&mut self, now: Timestamp, at: Timestamp) -> bool {
        if now >= at {
            return true;
        }
        self.wake = Some(self.wake.map_or(at, |wake| wake.min(at)));
        false
    }

    fn job(&mut self) -> Job {
        let job = Job(self.next_job);
        self.next_job += 1;
        job
    }

    fn remember(&mut self, memory: Memory) -> u64 {
        let sequence = self.next_save;
        self.next_save += 1;
        self.out.push(Effect::Remember { sequence, memory: Box::new(memory) });
        sequence
    }

    fn account(&mut self) {
        self.out.push(Effect::Account(Box::new(self.accounts.clone())));
    }

    fn signal(&mut self, job: Job, signal: Signal) {
        self.out.push(Effect::Signal { job, signal });
    }

    fn reply(&mut self, client: Client, id: u64, reply: Reply) {
        self.out.push(Effect::Reply { client, id, reply });
    }

    fn note(&mut self, text: String) {
        self.out.push(Effect::Note(text.clone()));
        if self.notices.back() != Some(&text) {
            self.notices.push_back(text);
        }
        if self.notices.len() > NOTICES {
            self.notices.pop_front();
        }
    }

    /// Tells those who watch where something but the time has changed, and last of all ends.
    fn tell(&mut self, now: Timestamp) {
        if !matches!(self.process, Process::Starting { .. }) {
            let status = self.status(now);
            let timeless = timeless(status);
            if self.told.as_ref() != Some(&timeless) {
                self.revision += 1;
                self.told = Some(LauncherStatus { revision: self.revision, ..timeless });
                if !self.watchers.is_empty() {
                    self.out.push(Effect::Changed {
                        clients: self.watchers.iter().copied().collect(),
                        status: Box::new(self.status(now)),
                    });
                }
            }
        }
        if self.exited {
            self.out.push(Effect::Exit(self.crashed.unwrap_or(0)));
        }
    }
}

/// The status without what changes by itself.
fn timeless(status: LauncherStatus) -> LauncherStatus {
    let process = match status.process {
        ProcessState::Running { pid, .. } => ProcessState::Running { pid, since: Millis(0) },
        ProcessState::Backoff { failures, crash_loop, .. } => {
            ProcessState::Backoff { failures, crash_loop, left: Millis(0) }
        }
        same @ (ProcessState::Held
        | ProcessState::Draining { .. }
        | ProcessState::Stopping { .. }
        | ProcessState::Stopped) => same,
    };
    LauncherStatus { process, terminating_for: None, deadline_left: None, ..status }
}

#[cfg(test)]
mod tests;
