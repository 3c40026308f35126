//! Which keyspaces this member has rebuilt, and which it has yet to.

use super::ledger::{Ledger, Placement};
use crate::job::error::JobError;
use crate::replication;
use crate::replication::Replication;
use crate::rows::Keyspace;
use protocol::coverage::STAGING_PREFIX;
use protocol::datacenter::is_lock_keyspace;
use protocol::job::Job;
use protocol::rebuild::{RebuildStage, Target};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::{Mutex as AsyncMutex, Notify};

/// The ledger in memory, and its copy on the volume.
pub(crate) struct Rebuilds {
    volume: PathBuf,
    ledger: Mutex<Ledger>,
    saved: AsyncMutex<Ledger>,
    /// Whether the last write beside a probe has failed.
    pub(super) is_failing: AtomicBool,
    pub(super) cancelled: Notify,
}

impl Rebuilds {
    /// An unreadable note counts as none. The peers and the cluster state then restore the stage.
    pub(crate) fn load(volume: &Path) -> Self {
        let ledger = Ledger::read(volume).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read which keyspaces this member has rebuilt");
            Ledger::default()
        });
        Self {
            volume: volume.to_owned(),
            ledger: Mutex::new(ledger.clone()),
            saved: AsyncMutex::new(ledger),
            is_failing: AtomicBool::new(false),
            cancelled: Notify::new(),
        }
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(in crate::job) fn stage(&self) -> Option<RebuildStage> {
        self.ledger().stage
    }

    /// The next probe writes it to the volume.
    pub(in crate::job) fn raise(&self, stage: RebuildStage) {
        let mut ledger = self.ledger();
        ledger.stage = ledger.stage.max(Some(stage));
    }

    /// Stops waiting for the running stream, which Cassandra cannot abort. The member is then free for another job.
    pub(in crate::job) fn cancel(&self) {
        self.cancelled.notify_waiters();
    }

    pub(super) async fn save(&self) -> Result<(), JobError> {
        let mut saved = self.saved.lock().await;
        let ledger = self.ledger().clone();
        if ledger == *saved {
            return Ok(());
        }
        let volume = self.volume.clone();
        let written = tokio::task::spawn_blocking(move || ledger.write(&volume).map(|()| ledger)).await?;
        *saved = written.map_err(JobError::Ledger)?;
        Ok(())
    }
}

/// Those of these keyspaces that the member with this volume replicates and has yet to rebuild.
pub(crate) fn noted_unbuilt(volume: &Path, keyspaces: &[Keyspace], own: &str) -> BTreeSet<String> {
    let rebuilds = Rebuilds::load(volume);
    let ledger = rebuilds.ledger();
    let mut unbuilt = placements(keyspaces, own);
    unbuilt.retain(|placement| ledger.is_unbuilt(placement));
    unbuilt.into_iter().map(|placement| placement.keyspace).collect()
}

/// The user keyspaces that are replicated by datacenter.
pub(super) fn placements(keyspaces: &[Keyspace], own: &str) -> Vec<Placement> {
    let mut placements = Vec::new();
    for keyspace in keyspaces {
        let name = &keyspace.name;
        if replication::is_system(name) || is_lock_keyspace(name) || name.starts_with(STAGING_PREFIX) {
            continue;
        }
        if let Replication::PerDatacenter(mut factors) = Replication::of(keyspace) {
            let replicas = factors.remove(own).unwrap_or(0);
            placements.push(Placement { keyspace: name.clone(), replicas, elsewhere: factors.into_keys().collect() });
        }
    }
    placements
}

pub(super) fn target(job: &Job) -> Result<Target, JobError> {
    Target::of_scope(job.repair.scope.as_deref()).ok_or_else(|| JobError::NoSource(job.id.clone()))
}
