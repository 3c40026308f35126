//! Connects the steps of a restore to the shared drill.

use super::description::Description;
use super::handover::{ORDER, Order, drill_staging};
use super::{Task, restore};
use crate::Postgresql;
use driver_core::backup::drill::Drills;
use driver_core::backup::staging::Staging;
use driver_core::backup::{Backup, Repository, Result, io_failure};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use protocol::launcher::Program;

impl Drills for Postgresql {
    fn staging(&self) -> (Volume<'_>, Staging<'_>) {
        (self.files.volume(), drill_staging(&self.files))
    }

    fn program(task: &Task<'_>, name: &str) -> Result<Program> {
        let launch = task.driver.launch(task.context.address);
        task.driver.command(&[name], &launch).map_err(Failure::permanent)
    }

    async fn check(task: &Task<'_>, repository: &Repository, backup: &Backup) -> Result<u64> {
        let saved = Description::read(repository, backup).await?;
        saved.require_major(restore::live_major(task.driver)?)?;
        restore::needed_space(task, repository, backup).await
    }

    async fn download(task: &Task<'_>, staging: &Staging<'_>) -> Result<()> {
        let order = Order { wal: restore::download(task, staging, &|_| false).await?.wal, part: None, is_copy: false };
        staging.save(ORDER, &order).map_err(io_failure("write to", &staging.directory()))
    }
}
