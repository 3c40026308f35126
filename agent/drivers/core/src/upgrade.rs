//! The part of a driver that knows the versions of the server and of its data.

use crate::{BoxFuture, ToolError, ToolRunner, VolumeError};
use policies::world::version::VersionRules;
use protocol::database::Versions;
use protocol::maintenance::StorageMode;
use std::sync::Arc;

/// Lets the pilot refuse a start on data that the installed version would damage or could not read.
pub trait UpgradeDriver: Send + Sync {
    /// Which versions may follow each other on the same data.
    fn rules(&self) -> VersionRules;

    /// The version in the database's container, found without starting the server. `None` if the output names none.
    ///
    /// # Errors
    /// If the tool's outcome is unknown. The call is repeated.
    fn installed_version<'a>(
        &'a self,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<Option<String>, ToolError>>;

    /// The version in the image, if the running server may be of another one. May block.
    fn image_version(&self) -> Option<String> {
        None
    }

    /// The versions that wrote the data, according to the volume alone. Leave [`Versions::program`] empty. May block.
    fn volume_versions(&self) -> Versions;

    /// Records on the volume that this version has run on the data. Not needed if the server records that itself. May block.
    ///
    /// # Errors
    /// If the file system fails.
    fn record_version(&self, _version: &str) -> Result<(), VolumeError> {
        Ok(())
    }

    /// Runs before every start, for example to snapshot the data before a new major version opens it. If `mode` is set, the
    /// driver keeps it for this and all later starts, unless it already has a later one.
    ///
    /// # Errors
    /// If the database must not start yet. The call is repeated.
    fn before_start<'a>(
        &'a self,
        _mode: Option<StorageMode>,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<(), UpgradeError>> {
        Box::pin(async { Ok(()) })
    }
}

/// Why the data is not ready for the installed version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UpgradeError {
    /// A preparation has not succeeded. The message names the problem and the remedy.
    #[error("{0}")]
    NotPrepared(String),
}
