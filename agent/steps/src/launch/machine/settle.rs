//! What follows from all facts together.

use super::{Alive, Effect, Job, Machine, Process, Purpose, Signal, Terminating, Wish};
use protocol::time::Timestamp;
use std::time::Duration;

/// A kill comes at least so long before the pod's own end, so that the end can still be written down.
const BEFORE_END: Duration = Duration::from_millis(500);

impl Machine {
    /// Derives from all facts what is to be done next. Repeating it changes nothing.
    pub(super) fn settle(&mut self, now: Timestamp) {
        self.settle_memory(now);
        self.settle_tools(now);
        // Each round does one step; each step leads on, so this ends.
        while !self.exited && self.settle_process(now) {}
    }

    fn settle_memory(&mut self, now: Timestamp) {
        if self.saving.is_none()
            && self.waiting.is_none()
            && let Some(at) = self.unsaved
            && self.due(now, at)
        {
            self.unsaved = None;
            let sequence = self.remember(self.memory.clone());
            self.saving = Some(sequence);
        }
    }

    fn settle_tools(&mut self, now: Timestamp) {
        let running: Vec<(Job, Timestamp)> =
            self.tools.iter().filter(|(_, tool)| !tool.killed).map(|(job, tool)| (*job, tool.kill_at)).collect();
        for (job, kill_at) in running {
            if self.due(now, kill_at) {
                self.signal(job, Signal::Kill);
                if let Some(tool) = self.tools.get_mut(&job) {
                    tool.killed = true;
                }
            }
        }
    }

    /// One step of the database; whether there was one.
    fn settle_process(&mut self, now: Timestamp) -> bool {
        match self.process.clone() {
            Process::Starting { .. } => false,
            Process::Held | Process::Stopped => {
                if self.may_start(now) && self.pass_gate(now) {
                    self.start(now);
                    return true;
                }
                self.settle_end(now);
                false
            }
            Process::Backoff { since, until } => self.settle_backoff(now, since, until),
            Process::Running(alive) => self.settle_running(now, alive),
            Process::Draining { alive, drain, since } => {
                let give_up = self.drain_deadline(since);
                let skip = self.wish == Wish::Stop { drain: false };
                if skip || self.due(now, give_up) {
                    self.signal(drain, Signal::Kill);
                    if !skip {
                        self.note("the drain timed out: stopping the database anyway".to_owned());
                    }
                    self.begin_stop(now, alive);
                    return true;
                }
                false
            }
            Process::Stopping { alive, kill_at, killed: false } => {
                if self.due(now, kill_at) {
                    self.signal(alive.job, Signal::Kill);
                    self.note("the database did not exit in time after SIGTERM and was killed".to_owned());
                    self.process = Process::Stopping { alive, kill_at, killed: true };
                    return true;
                }
                false
            }
            Process::Stopping { killed: true, .. } => false,
        }
    }

    fn settle_backoff(&mut self, now: Timestamp, since: Timestamp, until: Timestamp) -> bool {
        // The leave program may still say that it has left, whatever became of the database under it.
        if let Some(job) = self.leave_job {
            if !self.leave_killed && self.due(now, since.plus(self.care().stop_timeout.into())) {
                self.signal(job, Signal::Kill);
                self.leave_killed = true;
            }
            return false;
        }
        if !self.may_start(now) {
            if self.terminating.is_some() && !self.left() {
                // Too late for another try, also in a moment when no pause is left to be waited for.
                self.wish = Wish::Stop { drain: false };
            }
            self.process = if self.wish == Wish::Run && self.memory.permission.is_none() {
                Process::Held
            } else {
                Process::Stopped
            };
            return true;
        }
        if self.due(now, until) && self.pass_gate(now) {
            self.start(now);
            return true;
        }
        if let Some(terminating) = self.terminating {
            // Wakes up to notice that the time is over.
            self.due(now, terminating.deadline);
        }
        false
    }

    fn settle_running(&mut self, now: Timestamp, alive: Alive) -> bool {
        if let Wish::Stop { drain } = self.wish {
            if let Some(job) = self.leave_job
                && !self.left()
                && !self.leave_killed
            {
                self.signal(job, Signal::Kill);
                self.leave_killed = true;
            }
            if drain {
                self.begin_drain(now, alive);
            } else {
                self.begin_stop(now, alive);
            }
            return true;
        }
        if self.restart {
            self.begin_stop(now, alive);
            return true;
        }
        let leaving = self.leaving();
        if let Some(terminating) = self.terminating
            && let Some(wish) = self.end_of_waiting(now, terminating, leaving)
        {
            self.wish = wish;
            return true;
        }
        if leaving && self.leave_job.is_none() && self.due(now, self.leave_next) {
            self.try_leave(now);
            return true;
        }
        false
    }

    /// Whether a terminating launcher waits no longer, and what it does then.
    fn end_of_waiting(&mut self, now: Timestamp, terminating: Terminating, leaving: bool) -> Option<Wish> {
        let drain_time = self.time_to_drain(terminating);
        let stop_time = Duration::from(self.care().stop_timeout).min(drain_time);
        let drain_by = terminating.deadline.minus(drain_time);
        let stop_by = terminating.deadline.minus(stop_time);
        let nobody = match self.watchers.is_empty() {
            true => {
                let from = self.alone_since.max(terminating.since);
                self.due(now, from.plus(self.settings.reattach))
            }
            false => false,
        };
        if self.left() {
            return (nobody || self.due(now, stop_by)).then_some(Wish::Stop { drain: false });
        }
        if leaving {
            // One that runs goes on until it is done or killed; one that has failed gives way.
            return (self.leave_job.is_none() && self.due(now, drain_by)).then_some(Wish::Stop { drain: true });
        }
        (nobody || self.due(now, drain_by)).then_some(Wish::Stop { drain: true })
    }

    /// Nothing runs and nothing will. One that has left and whose database has ended by itself waits as if it ran: until the
    /// others have recorded that it left, its pilot's voice may be the one they need, and ends with this.
    fn settle_end(&mut self, now: Timestamp) {
        let Some(terminating) = self.terminating else {
            return;
        };
        let waits = self.left() && self.wish == Wish::Run && self.end_of_waiting(now, terminating, false).is_none();
        if !waits && self.leave_job.is_none() && self.waiting.is_none() && self.saving.is_none() {
            self.exited = true;
        }
    }

    fn start(&mut self, now: Timestamp) {
        let Some(program) = self.memory.program.clone() else {
            return;
        };
        let mut run = program.run;
        if run.argv.is_empty() {
            run.argv.clone_from(&self.settings.command);
        }
        let job = self.job();
        self.accounts.starting(now, &self.settings.pod);
        if let Some(open) = &mut self.accounts.open {
            open.ending = self.terminating.is_some();
        }
        self.account();
        self.crashed = None;
        self.process = Process::Starting { job, since: now };
        self.out.push(Effect::StartDatabase { job, files: program.files, program: run });
    }

    fn begin_drain(&mut self, now: Timestamp, alive: Alive) {
        let program = self.memory.program.as_ref().map(|program| program.drain.clone());
        let Some(program) = program.filter(|program| !program.argv.is_empty()) else {
            self.begin_stop(now, alive);
            return;
        };
        let drain = self.job();
        self.out.push(Effect::RunProgram { job: drain, purpose: Purpose::Drain, program });
        self.process = Process::Draining { alive, drain, since: now };
    }

    /// When a drain that began at `since` is abandoned. In a terminating pod it gets the rest of the grace period, otherwise
    /// `time_to_drain`. The stop keeps its `stop_timeout` out of that, but no more than half.
    fn drain_deadline(&self, since: Timestamp) -> Timestamp {
        let available = match self.terminating {
            Some(terminating) => terminating.deadline.since(since),
            None => self.care().time_to_drain.into(),
        };
        let stop_time = Duration::from(self.care().stop_timeout).min(available / 2);
        since.plus(available.saturating_sub(stop_time))
    }

    pub(super) fn begin_stop(&mut self, now: Timestamp, alive: Alive) {
        let mut kill_at = now.plus(self.care().stop_timeout.into());
        if let Some(terminating) = self.terminating {
            let last = terminating.deadline.minus(BEFORE_END);
            // A deadline that has passed was wrong, as the launcher still lives: then the stop has its full time.
            if last > now {
                kill_at = kill_at.min(last);
            }
        }
        self.signal(alive.job, Signal::Stop);
        self.process = Process::Stopping { alive, kill_at, killed: false };
    }

    fn try_leave(&mut self, now: Timestamp) {
        let Some(program) = self.memory.program.as_ref().map(|program| program.leave.clone()) else {
            return;
        };
        let Some(leave) = &mut self.memory.leave else {
            return;
        };
        leave.tries = leave.tries.saturating_add(1);
        let job = self.job();
        self.leave_job = Some(job);
        // The grant is durable already; a count that is lost costs nothing.
        self.unsaved = Some(now);
        self.settle_memory(now);
        self.out.push(Effect::RunProgram { job, purpose: Purpose::Leave, program });
    }
}
