//! Connects the steps of a restore to the shared drill.

use super::{Task, restore};
use crate::Etcd;
use crate::launch::WithoutLog;
use crate::volume::Files;
use driver_core::backup::drill::{Drills, KIND};
use driver_core::backup::staging::Staging;
use driver_core::backup::{Backup, Repository, Result};
use driver_core::volume::Volume;
use protocol::backup::Failure;
use protocol::launcher::Program;

impl Files {
    /// The directory in which a drill stages its copy.
    pub(crate) fn drill_staging(&self) -> Staging<'_> {
        Staging::new(self.volume(), self.staging_dir(KIND), KIND)
    }
}

impl Drills for Etcd {
    fn staging(&self) -> (Volume<'_>, Staging<'_>) {
        (self.files.volume(), self.files.drill_staging())
    }

    fn program(task: &Task<'_>, name: &str) -> Result<Program> {
        let launch = task.driver.launch(task.context.address, WithoutLog::Fail).map_err(Failure::permanent)?;
        task.driver.command(&[name], &launch).map_err(Failure::permanent)
    }

    async fn check(task: &Task<'_>, _repository: &Repository, backup: &Backup) -> Result<u64> {
        restore::check_backup(task, backup).await
    }

    async fn download(task: &Task<'_>, staging: &Staging<'_>) -> Result<()> {
        restore::download(task, &staging.directory()).await.map(drop)
    }
}
