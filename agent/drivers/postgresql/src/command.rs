//! `pilot postgresql`: the commands that the launcher runs in the database's container.

use crate::container::{TaskError, exec, failed, provide, restore};
use crate::launch::{Launch, VARIABLE};
use crate::{leave, pooler, supervisor};
use driver_core::import::container::serve;
use driver_core::task;

/// A task of `pilot postgresql`.
#[derive(Debug, Clone, clap::Subcommand)]
pub(crate) enum Task {
    /// Initialize or adopt the data if the pilot has allowed it, and supervise the server.
    Run,
    /// Replace this process with a program that ends when its parent does.
    Exec(exec::Exec),
    /// Finish a decommission that the coordinator has granted.
    Leave,
    /// Run the connection pooler, in a pod of its own.
    Pooler(pooler::Pooler),
    /// Make one call of an import.
    Import,
    #[command(flatten)]
    Backup(restore::BackupTask),
}

impl Task {
    pub(crate) async fn run(self) -> Result<(), TaskError> {
        let launch = || task::description::<Launch>(VARIABLE).map_err(TaskError::Refused);
        match self {
            Self::Run => {
                let launch = launch()?;
                provide::refuse_root()?;
                provide::run(&launch).await?;
                supervisor::run(&launch).await
            }
            Self::Exec(exec) => exec.run(),
            Self::Pooler(pooler) => pooler.run().await,
            Self::Leave => leave::run(&launch()?).await,
            Self::Import => {
                let launch = launch()?;
                serve(&launch.config, &launch.files.root, &launch).await.map_err(failed("import in", &launch.config))
            }
            Self::Backup(task) => task.run(&launch()?).await,
        }
    }
}
