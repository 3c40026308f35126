//! What a member notes on its volume about rebuilds. Cassandra itself does not know whether a replica ever got its data.

use super::resume::Attempt;
use crate::notes;
use driver_core::volume::{ORDINARY, Volume, if_found};
use protocol::id::OperationId;
use protocol::rebuild::RebuildStage;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

/// The longest note, in bytes. It has room for thousands of keyspaces.
const LIMIT: u64 = 1 << 20;

/// Where a user keyspace has replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Placement {
    pub(super) keyspace: String,
    pub(super) is_here: bool,
    /// The other datacenters.
    pub(super) elsewhere: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Ledger {
    pub(super) stage: Option<RebuildStage>,
    /// The keyspaces that were seen without replicas here, and have not been rebuilt since.
    absent: BTreeSet<String>,
    /// The job that last rebuilt each keyspace.
    rebuilt: BTreeMap<String, OperationId>,
    /// The last call, until its keyspace is finished.
    pub(super) attempt: Option<Attempt>,
}

impl Ledger {
    /// The ledger of an empty volume.
    pub(super) fn new(stage: Option<RebuildStage>) -> Self {
        Self { stage, ..Self::default() }
    }

    pub(super) fn read(volume: &Path) -> io::Result<Self> {
        match if_found(Volume::new(volume).read(&volume.join(notes::REBUILD), LIMIT))? {
            Some(bytes) => Ok(serde_json::from_slice(&bytes)?),
            None => Ok(Self::default()),
        }
    }

    pub(super) fn write(&self, volume: &Path) -> io::Result<()> {
        Volume::new(volume).replace(&volume.join(notes::REBUILD), &serde_json::to_vec(self)?, ORDINARY)
    }

    /// Follows the schema. A keyspace without replicas here gets no writes here, which voids what was streamed for it.
    pub(super) fn observe(&mut self, placements: &[Placement]) {
        let is_here: BTreeMap<&str, bool> = placements.iter().map(|one| (one.keyspace.as_str(), one.is_here)).collect();
        let has_replicas = |keyspace: &str| is_here.get(keyspace) == Some(&true);
        self.absent.retain(|keyspace| is_here.contains_key(keyspace.as_str()));
        self.absent.extend(placements.iter().filter(|one| !one.is_here).map(|one| one.keyspace.clone()));
        self.rebuilt.retain(|keyspace, _| has_replicas(keyspace));
        self.attempt.take_if(|attempt| !has_replicas(&attempt.keyspace));
    }

    /// Whether this member lacks data of the keyspace that another datacenter has.
    pub(super) fn is_unbuilt(&self, placement: &Placement) -> bool {
        let is_new = self.stage == Some(RebuildStage::Awaited) && !self.rebuilt.contains_key(&placement.keyspace);
        placement.is_here && !placement.elsewhere.is_empty() && (is_new || self.absent.contains(&placement.keyspace))
    }

    pub(super) fn is_rebuilt_by(&self, keyspace: &str, job: &OperationId) -> bool {
        self.rebuilt.get(keyspace) == Some(job)
    }

    /// Ends the attempt, and notes its keyspace as rebuilt.
    pub(super) fn finish(&mut self) {
        if let Some(attempt) = self.attempt.take() {
            self.absent.remove(&attempt.keyspace);
            self.rebuilt.insert(attempt.keyspace, attempt.job);
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::resume::Part;
    use super::*;

    pub(in crate::job::rebuild) fn placed(keyspace: &str, is_here: bool, elsewhere: &[&str]) -> Placement {
        let elsewhere = elsewhere.iter().map(|name| (*name).to_owned()).collect();
        Placement { keyspace: keyspace.to_owned(), is_here, elsewhere }
    }

    fn begin(ledger: &mut Ledger) {
        let job = OperationId::new("rebuild-1");
        ledger.attempt = Some(Attempt { job, keyspace: "shop".to_owned(), part: Part::Whole, after: 0 });
    }

    #[test]
    fn extended_keyspace_is_unbuilt_across_restarts_and_a_new_one_is_not() {
        let volume = tempfile::tempdir().expect("a folder");
        let mut ledger = Ledger::read(volume.path()).expect("no note");
        ledger.observe(&[placed("shop", false, &["dc1"])]);
        ledger.write(volume.path()).expect("written");
        let mut ledger = Ledger::read(volume.path()).expect("the note");
        let placements = [placed("shop", true, &["dc1"]), placed("new", true, &["dc1"])];
        ledger.observe(&placements);
        assert!(ledger.is_unbuilt(&placements[0]));
        assert!(!ledger.is_unbuilt(&placements[1]));
        begin(&mut ledger);
        ledger.finish();
        assert!(!ledger.is_unbuilt(&placements[0]));
    }

    #[test]
    fn new_datacenter_lacks_every_keyspace_that_another_has() {
        let ledger = Ledger::new(Some(RebuildStage::Awaited));
        assert!(ledger.is_unbuilt(&placed("shop", true, &["dc1"])));
        assert!(!ledger.is_unbuilt(&placed("local", true, &[])));
    }

    #[test]
    fn losing_the_replicas_voids_a_running_attempt() {
        let mut ledger = Ledger::default();
        begin(&mut ledger);
        ledger.observe(&[placed("shop", false, &["dc1"])]);
        ledger.finish();
        assert!(ledger.is_unbuilt(&placed("shop", true, &["dc1"])));
        ledger.observe(&[]);
        assert_eq!(ledger, Ledger::default());
    }
}
