//! Connects the steps of a restore to the shared drill.

use super::handover::ORDER;
use super::{Task, description, restore, server};
use crate::Mysql;
use driver_core::backup::drill::{Drills, KIND};
use driver_core::backup::staging::Staging;
use driver_core::backup::{Backup, Repository, Result, io_failure};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use protocol::launcher::Program;

impl Drills for Mysql {
    fn staging(&self) -> (Volume<'_>, Staging<'_>) {
        (self.files.volume(), self.files.staging(KIND))
    }

    fn program(task: &Task<'_>, name: &str) -> Result<Program> {
        let launch = task.driver.launch(task.context.address).map_err(Failure::transient)?;
        task.driver.command(&[name], &launch).map_err(Failure::permanent)
    }

    async fn check(task: &Task<'_>, repository: &Repository, backup: &Backup) -> Result<u64> {
        let (_, saved) = description::read(repository, backup).await?;
        let mut local = server::local(&task.driver.access).await.map_err(Failure::transient)?;
        let live = server::facts(&mut local).await.map_err(Failure::transient)?;
        local.close().await;
        saved.server.require_readable_by(&live)?;
        restore::needed_space(task, repository, backup).await
    }

    async fn download(task: &Task<'_>, staging: &Staging<'_>) -> Result<()> {
        let order = restore::download(task, staging).await?;
        staging.save(ORDER, &order).map_err(io_failure("write to", &staging.directory()))
    }
}
