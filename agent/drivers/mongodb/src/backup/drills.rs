//! Connects the steps of a restore to the shared drill.

use super::handover::ORDER;
use super::{Task, restore};
use crate::Mongo;
use driver_core::backup::drill::{Drills, KIND};
use driver_core::backup::staging::Staging;
use driver_core::backup::{Backup, Repository, Result, io_failure};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use protocol::launcher::Program;

impl Drills for Mongo {
    fn staging(&self) -> (Volume<'_>, Staging<'_>) {
        (self.files.volume(), self.files.staging(KIND))
    }

    fn program(task: &Task<'_>, name: &str) -> Result<Program> {
        let mongo = task.driver;
        let launch = mongo.launch(task.context.address).map_err(Failure::transient)?;
        mongo.command(&[name], &launch).map_err(Failure::permanent)
    }

    async fn check(task: &Task<'_>, repository: &Repository, backup: &Backup) -> Result<u64> {
        restore::check_backup(task, repository, backup).await
    }

    async fn download(task: &Task<'_>, staging: &Staging<'_>) -> Result<()> {
        let order = restore::download(task, staging).await?;
        staging.save(ORDER, &order).map_err(io_failure("write to", &staging.directory()))
    }
}
