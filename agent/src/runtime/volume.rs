//! What is read of the own member's volume, beside the looks at its database.
//!
//! A volume may hang for as long as it likes. That stops no look, and holds one thread: only one thing is read at a time.

use super::versions::{Asked, KnownVersions};
use crate::machine::Machine;
use driver_core::{Driver, ToolRunner};
use protocol::database::{Versions, VolumeState};
use protocol::id::DatabaseIdentity;
use std::pin::Pin;
use std::sync::Arc;

/// What is to be read.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Wanted {
    /// Before a start: what lies there, seen by who knows this identity, and the versions that a start would bring together.
    Held { identity: Option<DatabaseIdentity>, launcher: Option<u64> },
    /// The versions while a database runs, if it says its own.
    Running(Option<String>),
}

/// What was read.
#[derive(Debug, Default)]
pub(super) struct Found {
    /// Where they are news. To be told before the volume: a start may be refused for them.
    pub(super) versions: Option<Versions>,
    /// What lies there.
    pub(super) volume: Option<VolumeState>,
    /// The launcher has not told yet what a start would run.
    pub(super) again: bool,
}

type Reading = Pin<Box<dyn Future<Output = (KnownVersions, Found)> + Send>>;

/// Reads one thing after the other.
pub(super) struct Reader<M> {
    machine: M,
    driver: Arc<dyn Driver>,
    tools: Arc<dyn ToolRunner>,
    /// With whatever is being read.
    known: KnownVersions,
    reading: Option<(Wanted, Reading)>,
    next: Option<Wanted>,
}

impl<M: Machine> Reader<M> {
    pub(super) fn new(machine: M, driver: Arc<dyn Driver>, tools: Arc<dyn ToolRunner>) -> Self {
        Self { machine, driver, tools, known: KnownVersions::default(), reading: None, next: None }
    }

    /// Has this read as soon as nothing else is, and forgets what else was to be read.
    pub(super) fn want(&mut self, wanted: Wanted) {
        match &self.reading {
            None => {
                let known = std::mem::take(&mut self.known);
                let (machine, driver, tools) = (self.machine.clone(), self.driver.clone(), self.tools.clone());
                self.reading = Some((wanted.clone(), Box::pin(read(machine, driver, tools, known, wanted))));
            }
            // It is being read, and nothing else was the case since that began.
            Some((reading, _)) if *reading == wanted && self.next.is_none() => {}
            Some(_) => self.next = Some(wanted),
        }
    }

    /// What was read next; never, while nothing is. Cancel-safe.
    pub(super) async fn found(&mut self) -> Found {
        let Some((_, reading)) = &mut self.reading else { return std::future::pending().await };
        let (known, mut found) = reading.await;
        (self.known, self.reading) = (known, None);
        if let Some(next) = self.next.take() {
            // The database has run since, or it is known now whose data it is.
            found.volume = None;
            self.want(next);
        }
        found
    }
}

async fn read(
    machine: impl Machine,
    driver: Arc<dyn Driver>,
    tools: Arc<dyn ToolRunner>,
    mut known: KnownVersions,
    wanted: Wanted,
) -> (KnownVersions, Found) {
    let mut found = Found::default();
    match wanted {
        Wanted::Running(None) => {}
        Wanted::Running(Some(version)) => found.versions = known.of_running(&machine, &driver, &version).await,
        Wanted::Held { identity, launcher } => {
            let volume_of = driver.clone();
            match machine.beside(move || volume_of.volume(identity.as_ref())).await {
                Ok(volume) => match known.of_held(&machine, &driver, &tools, launcher, &volume).await {
                    Asked::Known(versions) => (found.versions, found.volume) = (versions, Some(volume)),
                    Asked::Again => found.again = true,
                },
                Err(error) => tracing::error!(%error, "cannot inspect the data volume"),
            }
        }
    }
    (known, found)
}
