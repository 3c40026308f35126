//! The model driver's backups. Steps take time and die with their agent; the model records what the real ones rely on.

use crate::world::agents::Life;
use crate::world::{Happening, World};
use protocol::backup::{BackupTask, Failure, LATEST, Step, StepId, StepResult, Summary, drill};
use protocol::id::{DatabaseIdentity, Uid};
use protocol::restore::{RestoreFrom, RestoreStep};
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
    pub restore_from: Option<RestoreFrom>,
    /// A step that fails, and how.
    pub failing: Option<(Step, Failure)>,
    /// How much longer than other calls an upload takes, in milliseconds.
    pub upload_takes: u64,
    /// The complete backups, oldest first.
    pub complete: Vec<String>,
    /// The volumes that hold a snapshot or downloads.
    pub leftovers: BTreeSet<Uid>,
    /// The members that have finished each step of each task.
    pub finished: BTreeMap<StepId, BTreeSet<DatabaseIdentity>>,
    /// Steps that would have lost data.
    pub violations: Vec<String>,
    /// Each agent's outstanding call.
    calls: BTreeMap<Life, BackupCall>,
}

impl BackupModel {
    fn apply(
        &mut self,
        StepRun { task, host, .. }: StepRun,
        volume: Uid,
        reseeds: bool,
    ) -> Result<StepResult, Failure> {
        if let Some((_, failure)) = self.failing.as_ref().filter(|(step, _)| *step == task.step) {
            return Err(failure.clone());
        }
        let finished = |step, part| {
            let id = StepId { task: task.id.clone(), step, part };
            self.finished.get(&id).map_or(0, BTreeSet::len)
        };
        let restored = |step: RestoreStep| finished(step.step(), step.part());
        let all_have = |step| restored(step) >= task.members;
        let mut name = task.work.backup().to_owned();
        let promotes = matches!(task.work, BackupTask::Promote { .. });
        let is_safe = match (task.restore_step(), task.step) {
            (Some(RestoreStep::Fetch), _) if promotes => true,
            (Some(RestoreStep::Recheck), _) if promotes => all_have(RestoreStep::Fetch),
            (Some(RestoreStep::Confirm), _) if promotes => all_have(RestoreStep::Recheck),
            (Some(RestoreStep::Recheck), _) if reseeds => {
                all_have(RestoreStep::Fetch) && self.leftovers.contains(&volume)
            }
            // The reseed takes the place of the step before.
            (Some(RestoreStep::Load), _) if reseeds => all_have(RestoreStep::Recheck),
            (Some(RestoreStep::Pin), _) => true,
            (Some(RestoreStep::Plan), _) => restored(RestoreStep::Pin) == 1,
            (Some(RestoreStep::Fetch), _) => all_have(RestoreStep::Plan),
            (Some(RestoreStep::Reconcile), _) => all_have(RestoreStep::Fetch),
            (Some(RestoreStep::Seal), _) => all_have(RestoreStep::Reconcile) || task.members == 1,
            (Some(RestoreStep::Unstage), _) => all_have(RestoreStep::Seal),
            (Some(RestoreStep::Recheck), _) => all_have(RestoreStep::Unstage) && self.leftovers.contains(&volume),
            (Some(RestoreStep::Prepare), _) => all_have(RestoreStep::Recheck) && restored(RestoreStep::Load) == 0,
            (Some(RestoreStep::Load), _) => restored(RestoreStep::Prepare) == 1 && self.leftovers.contains(&volume),
            (Some(RestoreStep::Finish), _) => all_have(RestoreStep::Load),
            (Some(RestoreStep::Confirm), _) => restored(RestoreStep::Finish) == 1,
            (None, Step::Upload) if !self.leftovers.contains(&volume) => return Err(Failure::permanent("no snapshot")),
            (None, Step::Commit) => finished(Step::Upload, None) >= task.members,
            (None, Step::Delete) => self.complete.last() != Some(&name),
            (None, Step::Snapshot | Step::Upload | Step::Check | Step::Verify) => true,
            (None, drill::STEP) => {
                matches!(task.work, BackupTask::Drill { .. }) && task.members == 1 && self.complete.contains(&name)
            }
            (Some(RestoreStep::Approval) | None, _) => false,
        };
        if !is_safe {
            self.violations.push(format!("{host} ran {:?} of {} out of order", task.step, task.step_id()));
        }
        let is_drill = task.step == drill::STEP && matches!(task.work, BackupTask::Drill { .. });
        if task.step == Step::Snapshot || is_drill || task.restore_step() == Some(RestoreStep::Fetch) {
            self.leftovers.insert(volume);
        } else if task.step == Step::Commit && !self.complete.contains(&name) {
            self.complete.push(name.clone());
        } else if task.step == Step::Delete {
            self.complete.retain(|other| *other != name);
        } else if task.step == Step::Check {
            let found = self.complete.iter().rfind(|other| name == LATEST || **other == name);
            name = found.cloned().ok_or_else(|| Failure::permanent("no such backup"))?;
        }
        self.finished.entry(task.step_id()).or_default().insert(host);
        Ok(Summary { name, created: task.started, ..Summary::default() }.into())
    }
}

impl World {
    /// A user approves the open restore.
    pub fn approve_restore(&mut self) {
        let Some(task) = self.cluster.record().and_then(|record| record.jobs.backups.as_ref()?.task.clone()) else {
            return;
        };
        if let Some(claim) = task.members.keys().next().map(crate::world::cluster::claim_name) {
            self.cluster.annotate_claim(self.now, &claim, policies::assess::approval::APPROVE, task.id.as_str());
        }
    }

    pub(crate) fn call_backup(&mut self, life: Life, call: BackupCall) {
        if call != BackupCall::Abort {
            let uploads = matches!(&call, BackupCall::Run(run) if run.task.step == Step::Upload);
            let takes = CALL_TAKES + if uploads { self.backups.upload_takes } else { 0 };
            self.backups.calls.insert(life, call);
            self.after(takes, Happening::BackupCallEnds(life));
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
                Ok(StepResult::default())
            }
            BackupCall::Run(run) if run.task.step != Step::Upload && self.serving_process(&pod).is_none() => {
                Err(Failure::transient("the database does not answer"))
            }
            BackupCall::Run(run) => {
                self.tell(format!("{pod} ends {:?} of {}", run.task.step, run.task.step_id()));
                if run.task.restore_step() == Some(RestoreStep::Fetch) {
                    self.model.stage_restore(self, &volume, life, &run.task.id);
                }
                self.backups.apply(*run, volume, self.model.traits().reseeds)
            }
        };
        self.hear(life, Event::Backup(BackupReply::Ended(result)));
    }
}
