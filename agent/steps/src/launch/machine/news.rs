//! What has happened, and which facts that changes.

use super::{Alive, End, Job, Machine, Process, SAVE_AGAIN, Signal, Terminating};
use crate::launch::accounts::doubled;
use protocol::launcher::{ProcessEnd, Reply, ToolOutcome};
use protocol::time::Timestamp;

/// So much of a leave program's output is kept, in characters.
const LEAVE_OUTPUT: usize = 2000;

impl Machine {
    pub(super) fn terminate(&mut self, now: Timestamp) {
        if self.terminating.is_some() {
            return;
        }
        let deadline = match self.deadline {
            Some(told) if told > now => told,
            Some(_) | None => now.plus(self.settings.grace),
        };
        self.terminating = Some(Terminating { since: now, deadline });
        self.restart = false;
        if let Some(run) = &mut self.accounts.open {
            run.ending = true;
            self.account();
        }
    }

    pub(super) fn remembered(&mut self, now: Timestamp, sequence: u64, result: Result<(), String>) {
        if let Some(waiting) = self.waiting.take_if(|waiting| waiting.sequence == sequence) {
            match result {
                Ok(()) => {
                    self.apply(now, waiting.edit);
                    self.reply(waiting.client, waiting.id, Reply::Accepted);
                }
                Err(why) => {
                    let text = format!("cannot write the launcher's state file ({why}): the request was not applied");
                    self.note(text.clone());
                    // What is on disk now is not known: the state in force is written again.
                    self.unsaved = Some(now.plus(SAVE_AGAIN));
                    self.reply(waiting.client, waiting.id, Reply::Refused(text));
                }
            }
        } else if self.saving == Some(sequence) {
            self.saving = None;
            if let Err(why) = result {
                self.note(format!("cannot write the launcher's state file ({why}): retrying"));
                self.unsaved = Some(now.plus(SAVE_AGAIN));
            }
        }
    }

    pub(super) fn spawned(&mut self, job: Job, pid: u32) {
        if let Process::Starting { job: starting, since } = self.process
            && starting == job
        {
            self.process = Process::Running(Alive { job, pid, since });
        }
    }

    pub(super) fn not_spawned(&mut self, now: Timestamp, job: Job, why: &str) {
        if let Process::Starting { job: starting, .. } = self.process
            && starting == job
        {
            self.note(format!("the database could not be started: {why}"));
        }
        let end = End { stderr: why.to_owned(), ..End::default() };
        self.ended(now, job, end);
    }

    pub(super) fn ended(&mut self, now: Timestamp, job: Job, end: End) {
        if let Some(tool) = self.tools.remove(&job) {
            let outcome =
                ToolOutcome { code: end.code, stdout: end.stdout, stderr: end.stderr, timed_out: tool.killed };
            self.reply(tool.client, tool.id, Reply::Tool(outcome));
        } else if self.leave_job == Some(job) {
            self.leave_ended(now, &end);
        } else {
            match self.process.clone() {
                Process::Draining { alive, drain, .. } if drain == job => {
                    if end.code != Some(0) {
                        self.note(format!("the drain failed ({}): stopping the database anyway", describe(&end)));
                    }
                    self.begin_stop(now, alive);
                }
                Process::Starting { job: ours, since } if ours == job => {
                    self.database_ended(now, since, &end, false);
                }
                Process::Running(alive) if alive.job == job => {
                    self.database_ended(now, alive.since, &end, false);
                }
                Process::Draining { alive, drain, .. } if alive.job == job => {
                    self.signal(drain, Signal::Kill);
                    self.database_ended(now, alive.since, &end, true);
                }
                Process::Stopping { alive, .. } if alive.job == job => {
                    self.database_ended(now, alive.since, &end, true);
                }
                // A drain that outlived its database.
                Process::Held
                | Process::Starting { .. }
                | Process::Running(_)
                | Process::Backoff { .. }
                | Process::Draining { .. }
                | Process::Stopping { .. }
                | Process::Stopped => {}
            }
        }
    }

    fn leave_ended(&mut self, now: Timestamp, end: &End) {
        self.leave_job = None;
        self.leave_killed = false;
        let done = end.code == Some(0);
        if let Some(leave) = &mut self.memory.leave {
            let printed = [end.stdout.trim_end(), end.stderr.trim_end()].join("\n");
            leave.last = Some((end.code, tail(printed.trim(), LEAVE_OUTPUT)));
            // What its peers said holds, however the program ends.
            leave.done |= done;
            if !leave.done && self.memory.permission.is_none() {
                self.memory.leave = None;
            }
        }
        if done {
            self.leave_failures = 0;
            // Whatever became of the database under it: this is an orderly end.
            self.crashed = None;
        } else {
            self.leave_failures = self.leave_failures.saturating_add(1);
            self.leave_next = now.plus(doubled(self.care(), self.leave_failures));
        }
        self.unsaved = Some(now);
    }

    fn database_ended(&mut self, now: Timestamp, since: Timestamp, end: &End, asked: bool) {
        // One that has left may end by itself.
        let unintended = !asked && !self.left();
        // A database may exit cleanly on its removal before the leave program reports it. That is no crash, but the
        // database is started again if the leave then fails.
        let exited_on_removal = self.leave_job.is_some() && end.code == Some(0);
        let care = self.care().clone();
        self.accounts.ended(
            now,
            &care,
            ProcessEnd {
                code: end.code,
                signal: end.signal,
                unintended: unintended && !exited_on_removal,
                out_of_memory: end.out_of_memory,
                ran: now.since(since).into(),
            },
        );
        self.account();
        if unintended && self.terminating.is_some() {
            self.crashed = Some(exit_code(end));
        }
        self.process = if unintended {
            Process::Backoff { since: now, until: now.plus(self.accounts.pause(&care)) }
        } else {
            Process::Stopped
        };
        // A restart has ended what it was to end.
        self.restart = false;
    }
}

/// What a shell would say of such an end.
fn exit_code(end: &End) -> u8 {
    let code = match (end.code, end.signal) {
        (Some(code), _) => code,
        (None, Some(signal)) => 128 + signal,
        (None, None) => 1,
    };
    u8::try_from(code).unwrap_or(1)
}

fn describe(end: &End) -> String {
    let how = match (end.code, end.signal) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => "not started".to_owned(),
    };
    match end.stderr.trim() {
        "" => how,
        complaint => format!("{how}: {}", tail(complaint, 200)),
    }
}

/// The last so many characters.
fn tail(text: &str, most: usize) -> String {
    let skip = text.chars().count().saturating_sub(most);
    text.chars().skip(skip).collect()
}
