//! Runs the log archiver on the primary, on a thread that may block.
//!
//! Two archivers at once are harmless, so this follows the member's own view of its role.

use crate::caught::caught;
use crate::pulse::Work;
use driver_core::Driver;
use driver_core::backup::log::{Archiver, Tasks};
use protocol::admin::{AdminReport, MemberRole};
use protocol::archive::ArchiveStatus;
use protocol::id::ClusterId;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::pilot::state::StateDocument;
use tokio::sync::watch;

const PAUSE_AFTER_PANIC: Duration = Duration::from_secs(30);

/// Starts and stops the archiver.
pub(super) struct Archive {
    driver: Arc<dyn Driver>,
    address: IpAddr,
    running: Option<Running>,
}

/// Dropping it stops the archiver.
struct Running {
    cluster: ClusterId,
    tasks: watch::Sender<Tasks>,
    status: watch::Receiver<ArchiveStatus>,
}

impl Archive {
    pub(super) fn new(driver: Arc<dyn Driver>, address: IpAddr) -> Self {
        Self { driver, address, running: None }
    }

    /// An unknown role changes nothing, because a new archiver has to list the whole archive.
    pub(super) fn follow(&mut self, state: &StateDocument, role: Option<MemberRole>) {
        let Some(cluster) = &state.cluster else { return };
        let is_primary = role == Some(MemberRole::Primary);
        let is_deposed = role.is_some() && !is_primary;
        self.running.take_if(|running| is_deposed || running.cluster != *cluster || running.tasks.is_closed());
        // The tasks are unknown until there is a coordinator, which archiving must not wait for.
        let tasks = state.backups.as_ref().map_or_else(Tasks::default, |backups| {
            let (_, sequence) = backups.revision;
            Tasks::new(sequence, backups.task.is_some())
        });
        if let Some(running) = &self.running {
            running.tasks.send_if_modified(|known| std::mem::replace(known, tasks) != tasks);
        } else if is_primary && self.driver.backups().is_some_and(|backups| backups.log_source(self.address).is_some())
        {
            self.running = self.start(cluster.clone(), tasks);
        }
    }

    /// Adds the archive's status to a primary's report.
    pub(super) fn add_status(&self, report: &mut AdminReport) {
        report.archive = match (&self.running, report.role) {
            (Some(running), Some(MemberRole::Primary)) => Some(running.status.borrow().clone()),
            _ => None,
        };
    }

    fn start(&self, cluster: ClusterId, tasks: Tasks) -> Option<Running> {
        let (tasks, known_tasks) = watch::channel(tasks);
        let (report, status) = watch::channel(ArchiveStatus::default());
        let driver = Arc::clone(&self.driver);
        let worker = Worker { driver, address: self.address, cluster: cluster.clone(), tasks: known_tasks, report };
        let work =
            move || match tokio::runtime::Builder::new_current_thread().max_blocking_threads(2).enable_all().build() {
                Ok(runtime) => runtime.block_on(worker.run()),
                Err(error) => tracing::error!(%error, "cannot start archiving the log"),
            };
        if let Err(error) = std::thread::Builder::new().name("log-archive".to_owned()).spawn(work) {
            tracing::error!(%error, "cannot start archiving the log");
            return None;
        }
        Some(Running { cluster, tasks, status })
    }
}

struct Worker {
    driver: Arc<dyn Driver>,
    address: IpAddr,
    cluster: ClusterId,
    tasks: watch::Receiver<Tasks>,
    report: watch::Sender<ArchiveStatus>,
}

impl Worker {
    async fn run(&self) {
        tokio::select! {
            () = self.archive() => {}
            () = self.report.closed() => {}
        }
    }

    async fn archive(&self) {
        let Some(backups) = self.driver.backups() else { return };
        let settings = backups.settings();
        let home = format!("{}/{}", settings.cluster, self.cluster);
        let _work = Work::resume("log archive", |why| self.report.send_modify(|status| status.error = Some(why))).await;
        while let Some(source) = backups.log_source(self.address) {
            let archiver = Archiver::new(&settings.storage, home.clone(), source);
            let report = |status: ArchiveStatus| self.report.send_modify(|known| *known = status);
            let Err(panic) = caught(archiver.run(|| *self.tasks.borrow(), report)).await;
            self.report.send_modify(|status| status.error = Some(panic.to_string()));
            tokio::time::sleep(PAUSE_AFTER_PANIC).await;
        }
    }
}
