//! The part of a driver that runs the steps of backups and restores.

use super::JobContext;
use crate::backup::{BackupSettings, Meter, Result};
use futures_util::future::LocalBoxFuture;
use protocol::backup::Summary;
use steps::backup::StepRun;

/// Runs backup steps. The calls may block: they have a thread of their own.
pub trait BackupDriver {
    /// The destination and the cluster's names.
    fn settings(&self) -> &BackupSettings;

    /// Runs this member's part of a step. Must be safe to interrupt and to repeat.
    fn run<'a>(
        &'a self,
        run: &'a StepRun,
        context: JobContext<'a>,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<Summary>>;

    /// Removes what the last task left on this member, however it ended.
    fn clean_up<'a>(&'a self, context: JobContext<'a>) -> LocalBoxFuture<'a, Result<()>>;
}
