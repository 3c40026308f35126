//! The model driver's backups. Steps take time and die with their agent; the model records what the real ones rely on.

use crate::world::agents::Life;
use crate::world::{Happening, World};
use protocol::backup::{Action, Failure, LATEST, Step, Summary};
use protocol::id::{DatabaseIdentity, OperationId, Uid};
use std::collections::{BTreeMap, BTreeSet};
use steps::backup::{BackupCall, BackupReply, StepRun};
use steps::event::Event;

/// How long a call takes, in milliseconds.
const CALL_TAKES: u64 = 2_500;

/// The backup destination, and what backup steps have done.
#[derive(Debug, Clone, Default)]
pub struct BackupModel {
    /// Whether agents that start have a destination.
    pub enabled: bool,
    /// Their `restoreFrom`.
    pub restore_from: Option<String>,
    /// A step that fails, and how.
    pub failing: Option<(Step, Failure)>,
    /// The complete backups, oldest first.
    pub complete: Vec<String>,
    /// The volumes that hold a snapshot or downloads.
    pub leftovers: BTreeSet<Uid>,
    /// The members that have finished each step of each task.
    pub finished: BTreeMap<(OperationId, Step), BTreeSet<DatabaseIdentity>>,
    /// Steps that would have lost data.
    pub violations: Vec<String>,
    /// Each agent's outstanding call.
    calls: BTreeMap<Life, BackupCall>,
}

impl BackupModel {
    fn apply(&mut self, StepRun { task, host, .. }: StepRun, volume: Uid) -> Result<Summary, Failure> {
        if let Some((_, failure)) = self.failing.as_ref().filter(|(step, _)| *step == task.step) {
            return Err(failure.clone());
        }
        let finished = |step| self.finished.get(&(task.id.clone(), step)).map_or(0, BTreeSet::len);
        let mut name = task.work.backup.clone();
        let is_safe = match task.step {
            Step::Upload if !self.leftovers.contains(&volume) => return Err(Failure::permanent("no snapshot")),
            Step::Commit => finished(Step::Upload) >= task.members,
            Step::Delete => self.complete.last() != Some(&name),
            Step::Prepare => {
                finished(Step::Download) >= task.members
                    && (task.work.action == Action::Restore || finished(Step::Load) == 0)
            }
            Step::Load => finished(Step::Prepare) == 1,
            Step::Repair | Step::Confirm => finished(Step::Load) >= task.members,
            Step::Snapshot | Step::Upload | Step::Check | Step::Verify | Step::Download => true,
            Step::Queued | Step::Approval | Step::Unknown => false,
        };
        if !is_safe {
            self.violations.push(format!("{host} ran {:?} of {} out of order", task.step, task.id));
        }
        if matches!(task.step, Step::Snapshot | Step::Download) {
            self.leftovers.insert(volume);
        } else if task.step == Step::Commit && !self.complete.contains(&name) {
            self.complete.push(name.clone());
        } else if task.step == Step::Delete {
            self.complete.retain(|other| *other != name);
        } else if task.step == Step::Check {
            let found = self.complete.iter().rfind(|other| name == LATEST || **other == name);
            name = found.cloned().ok_or_else(|| Failure::permanent("no such backup"))?;
        }
        self.finished.entry((task.id, task.step)).or_default().insert(host);
        Ok(Summary { name, created: task.started, ..Summary::default() })
    }
}

impl World {
    /// A user approves the open restore.
    pub fn approve_restore(&mut self) {
        let Some(task) = self.cluster.record().and_then(|record| record.jobs.backups.as_ref()?.task.clone()) else {
            return;
        };
        if let Some(claim) = task.members.keys().next().map(crate::world::cluster::claim_name) {
            self.cluster.annotate_claim(self.now, &claim, policies::replace::APPROVE, task.id.as_str());
        }
    }

    pub(crate) fn call_backup(&mut self, life: Life, call: BackupCall) {
        if call != BackupCall::Abort {
            self.backups.calls.insert(life, call);
            self.after(CALL_TAKES, Happening::BackupCallEnds(life));
        } else if let Some(outstanding) = self.backups.calls.get_mut(&life) {
            *outstanding = call;
        }
    }

    pub(crate) fn end_backup_call(&mut self, life: Life) {
        let (Some(call), Some(agent)) = (self.backups.calls.remove(&life), self.agents.get(&life)) else { return };
        let (pod, volume) = (agent.place().clone(), agent.claim.clone());
        let result = match call {
            BackupCall::Abort => Err(Failure::transient("aborted")),
            BackupCall::CleanUp => {
                self.backups.leftovers.remove(&volume);
                Ok(Summary::default())
            }
            BackupCall::Run(run) if run.task.step != Step::Upload && self.serving_process(&pod).is_none() => {
                Err(Failure::transient("the database does not answer"))
            }
            BackupCall::Run(run) => {
                self.tell(format!("{pod} ends {:?} of {}", run.task.step, run.task.id));
                self.backups.apply(*run, volume)
            }
        };
        self.hear(life, Event::Backup(BackupReply::Ended(result)));
    }
}
