//! What agents ask, what of it is refused, and what memory becomes by it.

use super::{Client, Edit, Effect, Machine, Process, Purpose, Tool, Waiting, Wish};
use crate::launch::memory::{LeaveMemory, Memory};
use protocol::id::OperationPurpose;
use protocol::launcher::{Ask, DatabaseProgram, Reply, StartPermission};
use protocol::time::Timestamp;
use std::path::{Component, Path};

/// Tools that may run at a time; more are refused, so that a mad agent cannot fill the container with processes.
pub(super) const TOOLS: usize = 8;

enum Answer {
    Now(Reply),
    /// When a tool has ended.
    Later,
    /// When this is durable.
    After(Edit),
}

impl Machine {
    /// Nothing is answered while something that it depends on is not known.
    pub(super) fn busy(&self) -> bool {
        self.waiting.is_some() || matches!(self.process, Process::Starting { .. })
    }

    pub(super) fn ask(&mut self, now: Timestamp, client: Client, id: u64, ask: Ask) {
        match self.consider(now, client, id, ask) {
            Ok(Answer::Now(reply)) => self.reply(client, id, reply),
            Ok(Answer::Later) => {}
            Ok(Answer::After(edit)) => {
                let next = self.edited(&edit);
                if next == self.memory {
                    self.apply(now, edit);
                    self.reply(client, id, Reply::Accepted);
                } else {
                    let sequence = self.remember(next);
                    self.waiting = Some(Waiting { sequence, client, id, edit });
                }
            }
            Err(why) => self.reply(client, id, Reply::Refused(why)),
        }
    }

    fn consider(&mut self, now: Timestamp, client: Client, id: u64, ask: Ask) -> Result<Answer, String> {
        match ask {
            Ask::Watch => {
                self.watchers.insert(client);
                Ok(Answer::Now(Reply::Status(self.status(now))))
            }
            Ask::Care(care) => {
                if care.backoff_from > care.backoff_to || care.crash_exits == 0 {
                    return Err(format!(
                        "invalid restart backoff from {} ms to {} ms with {} exits: the first pause must not exceed the longest, and exits must be at least 1",
                        care.backoff_from.0, care.backoff_to.0, care.crash_exits
                    ));
                }
                Ok(Answer::After(Edit::Care(care)))
            }
            Ask::Start { program, permission } => {
                let edit = self.consider_start(program, permission)?;
                self.confirm_start(now);
                Ok(Answer::After(edit))
            }
            Ask::Stop => Ok(Answer::After(Edit::Stop { drain: false })),
            Ask::DrainAndStop if self.terminating.is_some() => {
                // The permission stays: should only this container end, its next start needs nobody.
                self.wish = Wish::Stop { drain: true };
                Ok(Answer::Now(Reply::Accepted))
            }
            Ask::DrainAndStop => Ok(Answer::After(Edit::Stop { drain: true })),
            Ask::Leave { operation } => {
                let earlier = self.memory.leave.as_ref().filter(|leave| leave.operation == operation);
                let next = match earlier {
                    Some(leave) => LeaveMemory {
                        pod: self.settings.pod.clone(),
                        // Told again in another pod: peers did not believe what was said in the earlier one.
                        done: leave.done && leave.pod == self.settings.pod,
                        ..leave.clone()
                    },
                    None => LeaveMemory {
                        operation,
                        pod: self.settings.pod.clone(),
                        tries: u32::from(self.leave_job.is_some()),
                        last: None,
                        done: false,
                    },
                };
                if self.memory.leave.as_ref() != Some(&next) {
                    self.check_leave()?;
                }
                Ok(Answer::After(Edit::Leave(next)))
            }
            Ask::EndAfterLeave { operation } => match self.our_leave() {
                Some(leave) if leave.operation != operation && !retires_any_member(&operation) => Err(format!(
                    "cannot stop after decommission {operation}: this member's decommission is {}",
                    leave.operation
                )),
                Some(_) | None => Ok(Answer::After(Edit::Left(LeaveMemory {
                    operation,
                    pod: self.settings.pod.clone(),
                    tries: self.memory.leave.as_ref().map_or(0, |leave| leave.tries),
                    last: self.memory.leave.as_ref().and_then(|leave| leave.last.clone()),
                    done: true,
                }))),
            },
            Ask::Deadline { left } => {
                let deadline = now.plus(left.into());
                self.deadline = Some(deadline);
                match &mut self.terminating {
                    Some(terminating) => terminating.deadline = deadline,
                    // Only a pod that has been told to end has one: the signal came before anybody here could hear it.
                    None => self.terminate(now),
                }
                Ok(Answer::Now(Reply::Accepted))
            }
            Ask::Tool { program, timeout } => {
                if program.argv.is_empty() {
                    return Err("cannot run a tool with an empty command".to_owned());
                }
                if self.tools.len() >= TOOLS {
                    return Err(format!("the limit of {TOOLS} running tools is reached: retry when one has exited"));
                }
                let job = self.job();
                self.tools.insert(job, Tool { client, id, kill_at: now.plus(timeout.into()), killed: false });
                self.out.push(Effect::RunProgram { job, purpose: Purpose::Tool, program });
                Ok(Answer::Later)
            }
            Ask::Restart => {
                self.check_restart()?;
                match &mut self.process {
                    Process::Running(_) => self.restart = true,
                    Process::Backoff { until, .. } => *until = now,
                    // It is about to be started, or was asked to end: what follows is a start already.
                    Process::Held
                    | Process::Starting { .. }
                    | Process::Draining { .. }
                    | Process::Stopping { .. }
                    | Process::Stopped => {}
                }
                Ok(Answer::Now(Reply::Accepted))
            }
        }
    }

    fn consider_start(&self, program: DatabaseProgram, permission: StartPermission) -> Result<Edit, String> {
        if permission.pod != self.settings.pod {
            return Err(format!(
                "the start permission is for pod UID {}, but this pod's UID is {}",
                permission.pod, self.settings.pod
            ));
        }
        if self.terminating.is_some() {
            return Err("the container is terminating: the database starts again in the next pod".to_owned());
        }
        if let Some(identity) = &permission.identity
            && self.memory.left.contains(identity)
        {
            return Err(format!(
                "host ID {identity} was decommissioned and cannot start again: its data must be moved aside for a new member"
            ));
        }
        if program.run.argv.is_empty() && self.settings.command.is_empty() {
            return Err("no command is configured for the database: pass one to `pilot launch` after `--`".to_owned());
        }
        for path in program.files.keys() {
            self.check_file(Path::new(path))?;
        }
        Ok(Edit::Start { program, permission })
    }

    fn check_file(&self, path: &Path) -> Result<(), String> {
        let plain = path.is_absolute()
            && path.components().all(|part| matches!(part, Component::RootDir | Component::Normal(_)));
        let inside = self.settings.roots.iter().any(|root| path.starts_with(root) && path != root);
        if plain && inside {
            return Ok(());
        }
        let roots: Vec<String> = self.settings.roots.iter().map(|root| root.display().to_string()).collect();
        Err(format!(
            "cannot write {}: it must be an absolute path without `..` under one of [{}]; add its directory with `pilot launch --files-under`",
            path.display(),
            roots.join(", ")
        ))
    }

    fn check_leave(&self) -> Result<(), String> {
        if !self.permitted() {
            return Err("cannot decommission: the database has no permission to run in this pod yet".to_owned());
        }
        match &self.memory.program {
            Some(program) if !program.leave.argv.is_empty() => {}
            Some(_) | None => {
                return Err("cannot decommission: the database was started without a decommission command".to_owned());
            }
        }
        match self.wish {
            Wish::Run => Ok(()),
            Wish::Stop { .. } => {
                Err("cannot decommission: the database is already draining or stopping, so the next pod has to do it"
                    .to_owned())
            }
        }
    }

    fn check_restart(&self) -> Result<(), String> {
        if self.terminating.is_some() {
            return Err("cannot restart the database: the container is terminating".to_owned());
        }
        if !self.permitted() || self.wish != Wish::Run {
            return Err("cannot restart the database: it has no permission to run".to_owned());
        }
        if self.leave_job.is_some() || self.left() {
            return Err("cannot restart the database during or after its decommission".to_owned());
        }
        Ok(())
    }

    /// What memory becomes by this word.
    fn edited(&self, edit: &Edit) -> Memory {
        let mut memory = self.memory.clone();
        match edit {
            Edit::Care(care) => memory.care = Some(care.clone()),
            Edit::Start { program, permission } => {
                // A database that runs goes on leaving; one that has ended after its leave is asked for anew.
                let ended = matches!(self.process, Process::Held | Process::Stopped | Process::Backoff { .. });
                // A grant is for one member: whoever comes to be another here, or is not one yet, was granted nothing.
                let earlier = memory.permission.as_ref().and_then(|given| given.identity.as_ref());
                let another = permission.identity.is_none()
                    || earlier.is_some_and(|earlier| permission.identity.as_ref() != Some(earlier));
                if ended && (self.left() || another) {
                    memory.leave = None;
                }
                memory.program = Some(program.clone());
                memory.permission = Some(permission.clone());
            }
            Edit::Stop { .. } => {
                memory.permission = None;
                // What was granted to it and is not done is taken back with it: told to run again, it is granted anew. A
                // program that runs may still say that it is done.
                memory.leave = memory.leave.filter(|leave| leave.done || self.leave_job.is_some());
            }
            Edit::Leave(leave) => memory.leave = Some(leave.clone()),
            Edit::Left(leave) => {
                if let Some(identity) = memory.permission.take().and_then(|given| given.identity)
                    && !memory.left.contains(&identity)
                {
                    memory.left.push(identity);
                }
                memory.leave = Some(leave.clone());
            }
        }
        memory
    }

    /// The word is durable: it holds.
    pub(super) fn apply(&mut self, now: Timestamp, edit: Edit) {
        let next = self.edited(&edit);
        match edit {
            Edit::Care(_) => {}
            Edit::Start { .. } => {
                let other = next.program != self.memory.program;
                if other && let Process::Backoff { until, .. } = &mut self.process {
                    // Another program may well be the remedy; were it not, the next pause is the longer one.
                    *until = now;
                }
                if self.wish != Wish::Run {
                    self.accounts.forgive();
                }
                self.wish = Wish::Run;
            }
            Edit::Stop { drain } => self.wish = Wish::Stop { drain },
            // Said again, it must not shorten the pause after a failure.
            Edit::Leave(_) if next.leave == self.memory.leave => {}
            Edit::Leave(_) => {
                self.leave_next = now;
                self.leave_failures = 0;
            }
            Edit::Left(_) => self.wish = Wish::Stop { drain: false },
        }
        self.memory = next;
    }
}

/// Whether this operation retires a member also in the middle of its decommission.
fn retires_any_member(operation: &protocol::id::OperationId) -> bool {
    let purpose = operation.purpose();
    purpose.is_reseed() || purpose == OperationPurpose::Retire
}
