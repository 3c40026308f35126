//! The task that owns the upgrade's record. Between the pilot's steps, it checks the data or gathers statistics.

use super::{convert, end_programs, hold};
use crate::container::binaries::Binaries;
use crate::container::major::{self, statistics};
use crate::container::{TaskError, failed};
use crate::supervisor::duties::Duty;
use crate::supervisor::server::Server;
use crate::supervisor::{Input, refused};
use crate::upgrade::IMAGE_VERSION;
use driver_core::member::unblocked;
use driver_core::notes;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use steps::database::postgresql::observation::{Activity, Work};
use steps::database::postgresql::upgrade::{Record, Stage, Step, Verdict};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};

/// Work waits this long after an election.
const SETTLE: Duration = Duration::from_secs(1);
const RECHECK_PASSED: Duration = Duration::from_secs(600);
const RECHECK_FAILED: Duration = Duration::from_secs(10);
/// A check reads every catalog, so the pause after one is at least this many times as long.
const RECHECK_FACTOR: u32 = 5;
const ANALYZE_AGAIN: Duration = Duration::from_secs(300);

pub(super) struct Task {
    server: Arc<Server>,
    record: Record,
    /// The image's major version.
    image: u32,
    /// Whether the data is of an earlier one.
    is_behind: bool,
    /// The role that the verdict belongs to.
    duty: Duty,
    verdict: Verdict,
    /// The indexes that need a rebuild afterwards, according to the last check.
    stale_indexes: Option<String>,
    check_at: Instant,
}

impl Task {
    pub(super) async fn load(server: Arc<Server>) -> Result<Self, TaskError> {
        let files = &server.launch.files;
        let record = files.upgrade_record().map_err(failed("read the state of the major upgrade in", &files.root))?;
        let installed = Binaries::installed(&server.launch).await?;
        notes::write(&server.launch.config, IMAGE_VERSION, &installed.version.to_string()).map_err(refused)?;
        let mut task = Self {
            server,
            record,
            image: installed.major,
            is_behind: false,
            duty: Duty::Wait,
            verdict: Verdict::Unchecked,
            stale_indexes: None,
            check_at: Instant::now(),
        };
        task.change(|_| {}).await;
        Ok(task)
    }

    pub(super) async fn run(mut self, mut steps: mpsc::UnboundedReceiver<Step>) {
        let server = Arc::clone(&self.server);
        loop {
            let duty = duty_of(&server);
            if duty != self.duty {
                self.duty = duty;
                self.verdict = Verdict::Unchecked;
                self.check_at = Instant::now() + SETTLE;
            }
            // A clone may have replaced the data.
            self.change(|_| {}).await;
            self.tidy().await;
            let step = tokio::select! {
                step = steps.recv() => match step {
                    Some(step) => step,
                    None => return,
                },
                () = end_of(&server, duty) => continue,
                () = self.work() => continue,
            };
            self.take(step).await;
        }
    }

    /// Safe to cancel.
    async fn work(&mut self) {
        if !matches!(self.duty, Duty::Lead(_)) || self.record.holds_clients() {
            return pending().await;
        }
        if self.is_behind {
            sleep_until(self.check_at).await;
            return self.check().await;
        }
        sleep(SETTLE).await;
        while let Err(error) = statistics::gather_if_due(&self.server.launch).await {
            tracing::warn!(%error, "cannot gather the statistics that a major upgrade may have left due");
            sleep(ANALYZE_AGAIN).await;
        }
        pending().await
    }

    async fn take(&mut self, step: Step) {
        if let Step::Begin { failures } = step {
            self.begin(failures).await;
        } else if matches!(step, Step::Convert(_)) {
            self.convert().await;
        } else {
            self.change(|record| record.take(step)).await;
        }
    }

    async fn check(&mut self) {
        while !self.server.seen().admitted {
            sleep(SETTLE).await;
            if duty_of(&self.server) != self.duty {
                self.verdict = Verdict::Unchecked;
                return;
            }
        }
        let began = Instant::now();
        let result = major::check(&self.server.launch).await;
        let took = began.elapsed();
        let (verdict, pause) = match &result {
            Ok(_) => (Verdict::Passed, RECHECK_PASSED),
            Err(error) => (Verdict::Failed(major::describe(error)), RECHECK_FAILED),
        };
        if verdict != self.verdict {
            match &result {
                Ok(_) => tracing::info!(?took, "the data can be upgraded to PostgreSQL {}", self.image),
                Err(error) => tracing::warn!(?took, %error, "the data cannot be upgraded to PostgreSQL {}", self.image),
            }
        }
        self.verdict = verdict;
        self.stale_indexes = result.unwrap_or_default();
        self.check_at = Instant::now() + pause.max(took * RECHECK_FACTOR);
    }

    async fn begin(&mut self, failures: u32) {
        let is_current = self.record.stage() == Stage::Over && failures >= self.record.report().failures;
        if !is_current || !self.is_behind || self.verdict != Verdict::Passed {
            return;
        }
        // The approval may be days younger than the last check.
        self.tidy().await;
        self.check().await;
        let Some(voters) = self.server.voters() else { return };
        if self.verdict != Verdict::Passed || duty_of(&self.server) != self.duty {
            return;
        }
        let record = Record::begin(self.image, voters.members, failures);
        if let Err(error) = self.store(record.clone()).await {
            self.verdict = Verdict::Failed(major::describe(&error));
            self.check_at = Instant::now() + RECHECK_FAILED;
            return;
        }
        self.record = record;
        tracing::info!("holding clients for the upgrade to PostgreSQL {}", self.image);
        if let Some(indexes) = &self.stale_indexes {
            tracing::warn!("run REINDEX after the upgrade: {indexes}");
        }
        // The pilot gets the roster only once the clients are gone.
        self.server.observe(|seen| seen.upgrade.holds_clients = true);
        if let Err(error) = hold::clients(&self.server).await {
            self.change(|record| record.fail(major::describe(&error))).await;
        }
    }

    /// Always hands the server back to the gate.
    async fn convert(&mut self) {
        let server = Arc::clone(&self.server);
        server.observe(|seen| seen.activity = Some(Activity::new(Work::Upgrade)));
        self.change(Record::count_conversion).await;
        if self.record.stage() == Stage::Converting {
            let began = Instant::now();
            let result = convert::run(&server).await;
            end_programs(&server.launch).await;
            match result {
                Ok(()) => tracing::info!(took = ?began.elapsed(), "converted the data to PostgreSQL {}", self.image),
                Err(error) => {
                    tracing::warn!(took = ?began.elapsed(), %error, "the conversion has failed");
                    self.change(|record| record.fail(major::describe(&error))).await;
                }
            }
        }
        self.change(|_| {}).await;
        // An unfinished copy may have filled the volume.
        self.tidy().await;
        server.observe(|seen| seen.activity = None);
        // This fails only while the supervisor exits.
        let _ = server.inputs.send(Input::Converted);
    }

    /// Adapts the record to the data, changes it, and reports it. If it cannot be stored, a restart holds clients again.
    async fn change(&mut self, change: impl FnOnce(&mut Record)) {
        let data = unblocked(self.server.launch.files.clone(), |files| files.major()).await.unwrap_or_default();
        self.is_behind = data.is_some_and(|data| data < self.image);
        let mut record = self.record.clone();
        if let Some(data) = data {
            record.meet(data, self.image);
        }
        change(&mut record);
        if record != self.record {
            tracing::info!(?record, "the state of the major upgrade has changed");
            if let Err(error) = self.store(record.clone()).await {
                tracing::warn!("{error}");
            }
            self.record = record;
        }
        self.publish().await;
    }

    async fn store(&self, record: Record) -> Result<(), TaskError> {
        let files = &self.server.launch.files;
        let written = unblocked(files.clone(), move |files| files.write_upgrade_record(&record)).await;
        written.map_err(failed("store the state of the major upgrade in", &files.root))
    }

    async fn publish(&self) {
        let mut upgrade = self.record.report();
        if self.is_behind {
            upgrade.target = Some(self.image);
            upgrade.verdict = self.verdict.clone();
            if self.verdict == Verdict::Passed {
                upgrade.stale_indexes.clone_from(&self.stale_indexes);
            }
        }
        let releases = self.server.seen().upgrade.holds_clients && !upgrade.holds_clients;
        self.server.observe(|seen| seen.upgrade = upgrade);
        if releases && let Err(error) = self.server.configure(|_| {}).await {
            tracing::warn!(%error, "cannot admit clients yet");
        }
    }

    /// The old data is kept until the converted data has a second copy.
    async fn tidy(&self) {
        let launch = &self.server.launch;
        end_programs(launch).await;
        if self.record.holds_clients() && !self.is_behind {
            return;
        }
        if let Err(error) = major::discard(&launch.files).await {
            tracing::warn!("{error}");
        }
    }
}

fn duty_of(server: &Server) -> Duty {
    Duty::of(&server.status.borrow())
}

/// Completes when the server has another role or term.
async fn end_of(server: &Server, duty: Duty) {
    let mut status = server.status.subscribe();
    while duty_of(server) == duty && status.changed().await.is_ok() {}
}
