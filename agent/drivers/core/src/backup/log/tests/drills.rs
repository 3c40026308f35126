//! What a drill has its database replay.

use super::{Site, point};
use crate::backup::drill::{self, Drills};
use crate::backup::single::Task;
use crate::backup::staging::Staging;
use crate::backup::{Backup, BackupSettings, Meter, Repository, Result};
use crate::volume::Volume;
use crate::{BoxFuture, JobContext, ToolError, ToolRunner};
use protocol::backup::{Assignment, BackupTask, StepResult};
use protocol::id::{ClusterId, DatabaseIdentity, OperationId};
use protocol::launcher::{Program, ToolOutcome};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;
use steps::backup::StepRun;

/// A database that reads the log as far as its task says, as the real ones do.
struct Replayer {
    volume: tempfile::TempDir,
    /// The position of the last entry that it has read.
    reached: Cell<Option<u64>>,
}

impl Drills for Replayer {
    fn staging(&self) -> (Volume<'_>, Staging<'_>) {
        let volume = Volume::new(self.volume.path());
        (volume, Staging::new(volume, self.volume.path().join("staged/drill"), drill::KIND))
    }

    fn program(_task: &Task<'_, Self>, name: &str) -> Result<Program> {
        Ok(Program { argv: vec![name.to_owned()], env: BTreeMap::new() })
    }

    async fn check(_task: &Task<'_, Self>, _repository: &Repository, _backup: &Backup) -> Result<u64> {
        Ok(0)
    }

    async fn download(task: &Task<'_, Self>, _staging: &Staging<'_>) -> Result<()> {
        let Some(target) = task.run.task.work.log_target()? else { return Ok(()) };
        let repository = task.repository()?;
        let backup = task.backup(&repository).await?;
        let mut replay = repository.replay_to(&backup, target).await?;
        while replay.next_entries(task.meter).await?.is_some() {}
        task.driver.reached.set(Some(replay.reached().position));
        Ok(())
    }
}

/// A container in which every task succeeds.
struct Container;

impl ToolRunner for Container {
    fn run<'a>(
        &'a self,
        _program: &'a Program,
        _timeout: Duration,
    ) -> BoxFuture<'a, std::result::Result<ToolOutcome, ToolError>> {
        let outcome = ToolOutcome { code: Some(0), stdout: String::new(), stderr: String::new(), timed_out: false };
        Box::pin(async { Ok(outcome) })
    }
}

/// The result of a drill of the backup at entry 10, and the last entry that it has replayed.
async fn run_drill(site: &Site) -> (StepResult, Option<u64>) {
    let driver = Replayer { volume: tempfile::tempdir().unwrap(), reached: Cell::new(None) };
    let settings = BackupSettings {
        storage: site.storage.clone(),
        namespace: "shop".to_owned(),
        cluster: "orders".to_owned(),
        pod: "orders-0".to_owned(),
        restore_from: None,
        restore_storage: None,
        follow: None,
        workspace: driver.volume.path().join("workspace"),
    };
    let task = Assignment {
        id: OperationId::new("drill-1"),
        cluster: ClusterId::new("1"),
        work: BackupTask::drill("b010", &[]),
        part: None,
        step: protocol::backup::drill::STEP,
        started: 0,
        member: None,
        members: 1,
        paused: false,
    };
    let host = DatabaseIdentity::new("host");
    let run = StepRun { task, host, ring: Vec::new(), bandwidth: None, deadline: Duration::from_secs(60) };
    let context = JobContext { address: Ipv4Addr::LOCALHOST.into(), tools: &Container };
    let meter = Meter::new(None);
    let result = drill::run(&Task::new(&driver, &settings, &run, context, &meter), &[]).await.unwrap();
    (result, driver.reached.get())
}

#[tokio::test]
async fn drill_replays_as_far_as_it_says() {
    let site = Site::new();
    site.fill().await;
    let (result, reached) = run_drill(&site).await;
    assert_eq!(reached, Some(40));
    assert_eq!(result.notes()[0].as_str(), "replayed the log up to 1970-01-01T00:00:40.000Z");
}

#[tokio::test]
async fn drill_without_a_log_claims_no_replay() {
    let site = Site::new();
    site.back_up("h", point(10)).await;
    let (result, reached) = run_drill(&site).await;
    assert_eq!(reached, None);
    assert!(result.notes().is_empty());
}
