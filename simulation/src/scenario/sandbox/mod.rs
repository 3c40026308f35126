//! Stories: what is done to a running mesh, and what must come of it. The tour tells them, the tests demand them.

pub(crate) mod accounts;
pub mod audit;
pub mod backup;
pub mod cleanup;
pub(crate) mod command;
pub mod coordinators;
pub mod deaths;
pub mod founding;
pub mod healthy;
pub mod membership;
pub mod outages;
pub mod policy;
pub mod released;
pub mod replacement;
pub mod returns;
pub mod roll;
pub mod rows;
pub mod spares;
pub mod steps;
mod target;
pub mod tune;
mod volumes;
pub(crate) mod voters;
pub(crate) mod withheld;

pub use super::{ScenarioError as StoryError, Snapshot, evidence, must, observer, own_phase};
pub use crate::database::cassandra::scenario::{exclusions, maintenance, repair, tools as cassandra, upgrade};
pub use crate::database::model::primary;
pub use crate::database::search::scenario as search;

use super::wait_until;
use crate::sandbox::client::{RowWriter, WriterSettings};
use crate::sandbox::engine::{PodView, Sandbox};
use crate::sandbox::process;
use ::steps::decisions::Entry;
use ::steps::pilot::state::DecisionsDocument;
use evidence::Evidence;
use observer::Observer;
use policies::plan::Verdict;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::future::Future;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// A machine under load takes its time: nothing is judged by the clock, but nothing waits for ever.
pub(crate) const PATIENCE: Duration = Duration::from_secs(600);

/// How often a pilot that must answer is asked: a busy machine may miss a moment.
const PATIENT: u32 = 5;

/// A sandbox with a writer and somebody who watches.
pub struct Stage {
    /// The sandbox.
    pub sandbox: Sandbox,
    /// Watches all pilots.
    pub observer: Observer,
    /// Writes numbered rows, once a story has started it.
    pub writer: Option<RowWriter>,
    /// Has written rows that are only much, and are read back like the others.
    pub bulk: Option<RowWriter>,
    /// What was seen, for the table.
    pub evidence: Evidence,
    /// Databases that a story killed: no other end may be counted that nobody asked for.
    pub killed: u64,
    /// Stretches on the writer's clock in which no row could be acknowledged, because a story had stopped too many.
    pub excused: Vec<(Duration, Duration)>,
    /// What is done or waited for now, in a sentence: for those who watch.
    note: watch::Sender<String>,
}

impl Stage {
    /// Sets the stage around a running sandbox.
    pub fn new(sandbox: Sandbox) -> Self {
        let observer = Observer::start(sandbox.api().clone(), sandbox.contacts(), sandbox.pods_reader());
        Self {
            sandbox,
            observer,
            writer: None,
            bulk: None,
            evidence: Evidence::default(),
            killed: 0,
            excused: Vec::new(),
            note: watch::channel(String::new()).0,
        }
    }

    /// Begins to write rows at QUORUM in the protocol of the database, and goes on to the end.
    pub fn start_writing(&mut self, settings: WriterSettings) {
        if self.writer.is_none() {
            self.writer = Some(super::rows::start_writer(self, settings));
        }
    }

    /// Tells those who watch what is done or waited for now.
    pub fn say(&self, sentence: impl Into<String>) {
        self.note.send_replace(sentence.into());
    }

    /// What is done or waited for now.
    pub fn notes(&self) -> watch::Receiver<String> {
        self.note.subscribe()
    }

    /// What is seen now.
    pub fn seen(&self) -> Snapshot {
        self.observer.now()
    }

    /// Waits until a snapshot satisfies this.
    ///
    /// # Errors
    /// When it does not in time; with what was seen last.
    pub async fn until(
        &self,
        what: &str,
        within: Duration,
        holds: impl FnMut(&Snapshot) -> bool,
    ) -> Result<Snapshot, StoryError> {
        wait_until(self.observer.changes(), what, within, holds).await
    }

    /// Looks on for so long and judges every look.
    ///
    /// # Errors
    /// The first judgement that is one.
    pub async fn watch_for(
        &self,
        how_long: Duration,
        mut judge: impl FnMut(&Snapshot) -> Result<(), StoryError>,
    ) -> Result<(), StoryError> {
        let ends = Instant::now() + how_long;
        let mut changes = self.observer.changes();
        loop {
            let now = changes.borrow_and_update().clone();
            judge(&now)?;
            let left = ends.saturating_duration_since(Instant::now());
            if left.is_zero() || tokio::time::timeout(left, changes.changed()).await.is_err() {
                return judge(&self.seen());
            }
        }
    }

    /// Waits for fresh acknowledgements, and excuses that there was none since `from` on the writer's clock.
    ///
    /// # Errors
    /// When none come.
    pub async fn excuse_since(&mut self, from: Duration, within: Duration) -> Result<(), StoryError> {
        let Some(writer) = &self.writer else {
            return Ok(());
        };
        let before = writer.acknowledged();
        self.until_true("new acknowledged writes", within, || async { writer.acknowledged() > before + 20 }).await?;
        let to = writer.elapsed();
        self.excused.push((from, to));
        Ok(())
    }

    /// The number of the last decision of every pilot: what it decides later has a higher one.
    ///
    /// # Errors
    /// When a pilot does not answer.
    pub async fn last_decisions(&self) -> Result<BTreeMap<String, u64>, StoryError> {
        let mut last = BTreeMap::new();
        for pod in self.sandbox.pods() {
            let document = self.decisions(&pod, PATIENT).await?;
            last.insert(pod.name, document.own.iter().map(|e| e.number).max().unwrap_or(0));
        }
        Ok(last)
    }

    /// What pilots decided themselves after these numbers, with who did. Pilots that are not named count from their start.
    ///
    /// # Errors
    /// When one of the named pilots does not answer.
    pub async fn decided_after(&self, last: &BTreeMap<String, u64>) -> Result<Vec<(String, Entry)>, StoryError> {
        let mut decided = Vec::new();
        for pod in self.sandbox.pods() {
            let is_named = last.contains_key(&pod.name);
            let document = match self.decisions(&pod, if is_named { PATIENT } else { 1 }).await {
                Ok(document) => document,
                Err(error) if is_named => return Err(error),
                Err(_not_up_yet) => continue,
            };
            let after = last.get(&pod.name).copied().unwrap_or(0);
            decided.extend(document.own.into_iter().filter(|e| e.number > after).map(|e| (pod.name.clone(), e)));
        }
        Ok(decided)
    }

    async fn decisions(&self, pod: &PodView, tries: u32) -> Result<DecisionsDocument, StoryError> {
        for _ in 0..tries {
            if let Some(document) = self.sandbox.decisions(pod).await {
                return Ok(document);
            }
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
        Err(StoryError::Wrong(format!("cannot read the decisions of the pilot of {}", pod.name)))
    }

    /// Waits until something asynchronous holds, asking again and again.
    ///
    /// # Errors
    /// When it does not in time.
    pub async fn until_true<F, Fut>(&self, what: &str, within: Duration, mut holds: F) -> Result<(), StoryError>
    where
        F: FnMut() -> Fut,
        Fut: Future<Output = bool>,
    {
        let begun = Instant::now();
        while !holds().await {
            if begun.elapsed() > within {
                let seen = self.seen().describe();
                return Err(StoryError::Late { what: what.to_owned(), waited: begun.elapsed(), seen });
            }
            tokio::time::sleep(Duration::from_millis(150)).await;
        }
        Ok(())
    }

    /// The name of a pod of the first StatefulSet.
    pub(crate) fn pod_name(&self, ordinal: usize) -> String {
        format!("{}-{ordinal}", self.sandbox.set_name())
    }

    /// The database servers that a launcher runs, without their tools.
    fn servers(&self, launcher: u32) -> Vec<u32> {
        process::servers(launcher, |command_line| self.sandbox.database().is_server_process(command_line))
    }

    /// A pod by name.
    ///
    /// # Errors
    /// When there is none.
    pub fn pod(&self, name: &str) -> Result<PodView, StoryError> {
        self.sandbox.pod(name).ok_or_else(|| StoryError::Wrong(format!("there is no pod {name}")))
    }
}

/// Turns any error into a failed scenario.
pub(crate) fn failed(error: impl Display) -> StoryError {
    StoryError::Wrong(error.to_string())
}

/// What these decisions did, one line for each act.
pub fn acts(decided: &[(String, Entry)]) -> Vec<String> {
    decided
        .iter()
        .flat_map(|(who, entry)| entry.reasons.iter().map(move |reason| (who, entry, reason)))
        .filter(|(_, _, reason)| reason.verdict == Verdict::Act)
        .map(|(who, entry, reason)| {
            format!("{who} at epoch {}, number {}: {} {}", entry.epoch, entry.number, reason.subject, reason.fact)
        })
        .collect()
}
