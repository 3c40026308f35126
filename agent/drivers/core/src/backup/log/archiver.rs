//! Keeps a member's log archived, and reports the state of the archive.

use super::LogSource;
use super::clock::Jump;
use super::inventory::Inventory;
use super::tasks::Tasks;
use super::writer::{Progress, Writer};
use crate::backup::keys::Keys;
use crate::backup::{Repository, Result, StorageArgs};
use protocol::archive::ArchiveStatus;
use protocol::backup::Failure;
use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

/// The pause between two passes, which is most of the archive's lag.
const PASS_EVERY: Duration = Duration::from_secs(3);
const PASS_WITHIN: Duration = Duration::from_secs(120);
/// A *survey* lists the log after the newest backup, which finds segments that have vanished. One of the whole archive follows
/// each backup task.
const SURVEY_EVERY: Duration = Duration::from_secs(3600);
const SURVEY_RETRY: Duration = Duration::from_secs(15);
const SURVEY_WITHIN: Duration = Duration::from_secs(1800);
/// How often the credentials are read again.
const REOPEN_EVERY: Duration = Duration::from_secs(60);
/// A failover or a restart of the object store is over sooner.
const REPORT_FAILURE_AFTER: Duration = Duration::from_secs(30);
/// The status must fit into a gossip value, beside the rest of the admin report.
const MOST_RANGES: usize = 3;
const LONGEST_ERROR: usize = 300;

/// Failures in a row. The first message is kept, because each new one would rewrite a condition.
#[derive(Default)]
struct Failing(Option<(Instant, String)>);

impl Failing {
    fn note<T>(&mut self, what: &str, result: Result<T>) -> Option<T> {
        match &result {
            Ok(_) if self.0.is_some() => {
                tracing::info!("can {what} again");
                self.0 = None;
            }
            Err(error) if self.0.is_none() => {
                tracing::warn!(%error, "cannot {what}, retrying");
                self.0 = Some((Instant::now(), shorten(&error.message)));
            }
            Ok(_) | Err(_) => {}
        }
        result.ok()
    }

    fn lasting(&self) -> Option<String> {
        let (since, message) = self.0.as_ref()?;
        (since.elapsed() >= REPORT_FAILURE_AFTER).then(|| message.clone())
    }
}

/// Ends the pause of this process's archiver, because clients wait for the archive.
pub(crate) static HURRY: Notify = Notify::const_new();

/// Set when this process has stored a new timeline, which may end or extend a restorable range.
pub(crate) static TIMELINE_CHANGED: AtomicBool = AtomicBool::new(false);

async fn pause() {
    tokio::select! {
        () = sleep(PASS_EVERY) => {}
        () = HURRY.notified() => {}
    }
}

fn shorten(message: &str) -> String {
    message[..message.floor_char_boundary(LONGEST_ERROR)].to_owned()
}

/// Archives one member's log. Any number may run at once for a cluster, and each may be dropped at any time.
pub struct Archiver<'a> {
    storage: &'a StorageArgs,
    repository: Option<(Repository, Instant)>,
    /// The IDs of its keys.
    keys: Vec<String>,
    /// What they were when the last survey began.
    surveyed_keys: Vec<String>,
    writer: Writer<'a>,
    inventory: Inventory,
    /// The number of backup steps that the inventory reflects.
    surveyed: Option<u64>,
    /// When the last survey ended.
    surveyed_at: Option<Instant>,
    failing_passes: Failing,
    failing_surveys: Failing,
}

impl<'a> Archiver<'a> {
    /// An archiver for the cluster with this folder in the destination. It makes no request yet.
    pub fn new(storage: &'a StorageArgs, home: String, source: Box<dyn LogSource + 'a>) -> Self {
        Self {
            storage,
            repository: None,
            keys: Vec::new(),
            surveyed_keys: Vec::new(),
            writer: Writer::new(home, source),
            inventory: Inventory::default(),
            surveyed: None,
            surveyed_at: None,
            failing_passes: Failing::default(),
            failing_surveys: Failing::default(),
        }
    }

    /// Archives until it is dropped, and reports after each pass. It retries every failure, while the database keeps the log.
    pub async fn run(mut self, tasks: impl Fn() -> Tasks, report: impl Fn(ArchiveStatus)) -> Infallible {
        loop {
            let known = tasks();
            let progress = self.pass(known).await;
            // The pass came first, so it has seen every backup that the survey will find.
            if progress.is_some_and(|progress| progress != Progress::Waiting) && self.survey_is_due(known) {
                let survey = self.begin_survey(known);
                let meanwhile = async {
                    loop {
                        report(self.status());
                        pause().await;
                        while self.pass(tasks()).await == Some(Progress::Behind) {
                            report(self.status());
                        }
                    }
                };
                let result = tokio::select! {
                    result = survey => result,
                    never = meanwhile => never,
                };
                self.end_survey(known, result);
            }
            report(self.status());
            if progress != Some(Progress::Behind) {
                pause().await;
            }
        }
    }

    /// Stores some of what the archive lacks. `None` if that failed.
    pub(super) async fn pass(&mut self, tasks: Tasks) -> Option<Progress> {
        let result = within(PASS_WITHIN, self.write(tasks)).await;
        self.failing_passes.note("archive the log", result)
    }

    async fn write(&mut self, tasks: Tasks) -> Result<Progress> {
        let (mut repository, opened) = match self.repository.take() {
            Some((repository, opened)) if opened.elapsed() < REOPEN_EVERY => (repository, opened),
            Some(_) | None => (Repository::open(self.storage)?, Instant::now()),
        };
        // A backup reads the keys when it starts, and the log after it must not have one that was replaced before.
        repository.keys = Keys::read(self.storage.encryption_keys.as_deref())?;
        self.keys = repository.keys.ids();
        let progress = self.writer.pass(&repository, tasks).await?;
        self.repository = Some((repository, opened));
        Ok(progress)
    }

    fn survey_is_due(&self, tasks: Tasks) -> bool {
        let Some(age) = self.surveyed_at.map(|at| at.elapsed()) else { return true };
        if self.failing_surveys.0.is_some() {
            return age >= SURVEY_RETRY;
        }
        let task_has_ended = !tasks.is_running && self.surveyed != Some(tasks.sequence);
        self.writer.has_moved
            || task_has_ended
            || self.keys != self.surveyed_keys
            || age >= SURVEY_EVERY
            || TIMELINE_CHANGED.load(Ordering::Relaxed)
    }

    /// A survey that borrows nothing from the archiver, because listing a large archive must not hold up the passes.
    pub(super) fn begin_survey(&mut self, tasks: Tasks) -> impl Future<Output = Result<Inventory>> + use<'a> {
        TIMELINE_CHANGED.store(false, Ordering::Relaxed);
        self.inventory.spans.add_all(&std::mem::take(&mut self.writer.written));
        if std::mem::take(&mut self.writer.has_moved) || self.keys != self.surveyed_keys {
            self.surveyed = None;
        }
        self.surveyed_keys.clone_from(&self.keys);
        let earlier = (self.surveyed == Some(tasks.sequence)).then(|| self.inventory.clone());
        let storage = self.storage;
        let home = self.writer.home.clone();
        within(SURVEY_WITHIN, async move { Repository::open(storage)?.inventory(&home, earlier.as_ref()).await })
    }

    pub(super) fn end_survey(&mut self, tasks: Tasks, result: Result<Inventory>) {
        self.surveyed_at = Some(Instant::now());
        if let Some(inventory) = self.failing_surveys.note("list the log archive", result) {
            self.inventory = inventory;
            self.surveyed = Some(tasks.sequence);
        }
    }

    pub(super) fn status(&self) -> ArchiveStatus {
        let writer = &self.writer;
        let mut inventory = self.inventory.clone();
        inventory.spans.add_all(&writer.written);
        let mut ranges = inventory.ranges();
        let older_ranges = ranges.len().saturating_sub(MOST_RANGES);

        let mut status = ArchiveStatus::default();
        status.history.clone_from(&writer.history);
        status.complete_until = writer.complete_until;
        status.restorable = ranges.split_off(older_ranges);
        status.older_ranges = older_ranges;
        status.error = self.failing_passes.lasting().or_else(|| self.failing_surveys.lasting());
        let is_settled = !writer.has_moved && (writer.position().is_some() || writer.is_stranded());
        if is_settled && self.surveyed.is_some() {
            status.surveyed = self.surveyed;
            let fall = writer.position().and_then(|at| inventory.fall_without_backup(&writer.history, at));
            let has_base = writer.position().is_some_and(|at| inventory.has_base_for(&writer.history, at));
            status.unreplayable = inventory.barrier_without_backup(&writer.history);
            status.needs_backup = fall.is_some() || !has_base || status.unreplayable.is_some();
            status.clock_went_back = fall.map(Jump::size);
            if let Some(missing) = inventory.missing_key {
                status.missing_key = Some(missing.id);
                status.missing_key_backup = Some(missing.backup);
            }
        }
        status
    }
}

async fn within<T>(limit: Duration, work: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(limit, work).await.unwrap_or_else(|_| {
        Err(Failure::transient(format!("the destination did not answer within {} seconds", limit.as_secs())))
    })
}
