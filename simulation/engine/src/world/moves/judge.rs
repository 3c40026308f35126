//! What must never overlap. These invariants read the servers and the stored work, and neither the table nor the claim.

use super::import::ImportModel;
use crate::world::World;
use crate::world::invariant::oracle::Rule;
use protocol::backup::{BackupTask, Task};
use protocol::record::{ClusterState, OperationKind};
use steps::import::Step;

fn task(record: &ClusterState) -> Option<&Task> {
    record.jobs.backups.as_ref()?.task.as_ref()
}

fn replaces_data(record: &ClusterState) -> bool {
    let Some(task) = task(record) else { return false };
    let is_dry_run = record.jobs.backup_details.restore_of(&task.id).is_some_and(|restore| restore.dry_run);
    matches!(task.work, BackupTask::Restore { replaces: true, .. }) && !is_dry_run
}

/// Whether the source has paid for a copy that the user still wants.
fn needs_copy(model: &ImportModel) -> bool {
    let is_given_up = model.stored.cancelling || model.is_removed;
    (model.source.has_slot || model.source.is_fenced) && !model.is_open && !is_given_up
}

/// Whether the source's clients wait for the copy to be completed.
fn clients_wait(model: &ImportModel) -> bool {
    let completes = matches!(model.stored.step, Step::Fence | Step::Copy | Step::Finish);
    needs_copy(model) && model.source.is_fenced && completes
}

impl World {
    /// Whether a restore, a promotion or an import is under way.
    pub(crate) fn moves_data_in_bulk(&self, record: &ClusterState) -> bool {
        let promotes = task(record).is_some_and(|task| matches!(task.work, BackupTask::Promote { .. }));
        promotes || replaces_data(record) || self.moves.import.as_ref().is_some_and(needs_copy)
    }

    /// C-DATA: neither a restore nor a fence takes the cluster from an import, and a fenced site restores nothing.
    pub(super) fn judge_overlap(&mut self, record: &ClusterState) {
        let replaces = replaces_data(record);
        let is_fenced = record.jobs.site.is_fenced();
        let imports = self.moves.import.as_ref().is_some_and(needs_copy);
        let overlaps = [
            (imports && replaces, "a restore is to replace the copy of an import"),
            (imports && is_fenced, "the site is fenced during an import"),
            (replaces && is_fenced, "a restore is to replace the data of a fenced site"),
        ];
        if let Some((_, why)) = overlaps.into_iter().find(|(overlaps, _)| *overlaps) {
            self.oracle.broken(Rule::Data, why.to_owned());
        }
    }

    /// Judges a write of the cluster state.
    pub(crate) fn judge_moves(&mut self, before: &ClusterState, after: &ClusterState) {
        self.judge_overlap(after);
        let backs_up = task(before).is_none() && task(after).is_some_and(|task| task.work.is_backup());
        if backs_up && after.jobs.site.follows() {
            self.oracle.broken(Rule::Data, "a standby backs up its outdated data".to_owned());
        }
        if before.intent.is_some() {
            return;
        }
        let Some(intent) = &after.intent else { return };
        let stops_member = matches!(intent.kind, OperationKind::Restart { .. } | OperationKind::Decommission { .. });
        if stops_member && self.serving_process(&intent.kind.subject().name).is_some() {
            self.judge_disruption(intent.operation.as_str());
        }
    }

    /// S-BUDGET: nothing that could wait prolongs the outage of an import's source.
    pub(crate) fn judge_disruption(&mut self, what: &str) {
        if self.moves.import.as_ref().is_some_and(clients_wait) {
            self.oracle.broken(Rule::Budget, format!("{what} begins while the source of an import is fenced"));
        }
    }
}
