//! The step that this member has been assigned.

use super::declared_factors::DeclaredFactors;
use super::session::Server;
use driver_core::accounts::Grant;
use driver_core::backup::{Backup, BackupSettings, Meter, Repository, Result, Workspace};
use protocol::backup::Failure;
use std::collections::BTreeMap;
use std::sync::Mutex;
use steps::backup::StepRun;

/// What every step works with.
pub(super) struct Task<'a> {
    pub(super) run: &'a StepRun,
    pub(super) settings: &'a BackupSettings,
    pub(super) server: Server<'a>,
    /// This cluster's folder in the destination.
    pub(super) home: String,
    pub(super) workspace: Workspace<'a>,
    pub(super) meter: &'a Meter,
    pub(super) declared_users: &'a Mutex<BTreeMap<String, Grant>>,
    pub(super) declared_factors: &'a Mutex<DeclaredFactors>,
}

impl Task<'_> {
    /// Opens the destination. The switch of a restore never does.
    pub(super) fn repository(&self) -> Result<Repository> {
        Repository::open(self.settings.storage_for(&self.run.task.work))
    }

    /// The task's backup, if its key is configured.
    pub(super) async fn backup(&self, repository: &Repository) -> Result<Backup> {
        repository.find_for(&self.settings.cluster, &self.run.task).await
    }

    /// This member's place in the sorted ring, if it sees the members that the coordinator does.
    pub(super) fn rank(&self) -> Result<usize> {
        let StepRun { ring, host, task, .. } = self.run;
        let rank = ring.iter().position(|member| member == host).filter(|_| ring.len() == task.members);
        rank.ok_or_else(|| Failure::transient(format!("Cassandra reports {} of {} members", ring.len(), task.members)))
    }
}
