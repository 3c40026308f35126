//! What a member notes on its volume about rebuilds. Cassandra itself does not know whether a replica ever got its data.

use super::resume::Attempt;
use crate::notes;
use driver_core::volume::{ORDINARY, Volume, if_found};
use protocol::id::OperationId;
use protocol::rebuild::{RebuildStage, Target};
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
    /// Its factor in this datacenter.
    pub(super) replicas: u32,
    /// The other datacenters.
    pub(super) elsewhere: BTreeSet<String>,
}

impl Placement {
    pub(super) fn is_here(&self) -> bool {
        self.replicas > 0
    }
}

/// The last rebuild of a keyspace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Rebuilt {
    job: OperationId,
    source: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Ledger {
    pub(super) stage: Option<RebuildStage>,
    /// The keyspaces that were seen without replicas here, and have not been rebuilt since.
    absent: BTreeSet<String>,
    /// Each keyspace's factor here, as last seen.
    factors: BTreeMap<String, u32>,
    rebuilt: BTreeMap<String, Rebuilt>,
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

    /// Follows the schema. What was streamed for a keyspace is void if it has no replicas here, because it then gets no writes,
    /// or if its factor has risen, because this member then has more ranges.
    pub(super) fn observe(&mut self, placements: &[Placement]) {
        let factors: BTreeMap<String, u32> =
            placements.iter().map(|one| (one.keyspace.clone(), one.replicas)).collect();
        let earlier = std::mem::take(&mut self.factors);
        let is_void = |keyspace: &str| match factors.get(keyspace) {
            None | Some(0) => true,
            Some(now) => earlier.get(keyspace).is_some_and(|before| now > before),
        };
        self.absent.retain(|keyspace| factors.contains_key(keyspace));
        self.absent.extend(placements.iter().filter(|one| !one.is_here()).map(|one| one.keyspace.clone()));
        self.rebuilt.retain(|keyspace, _| !is_void(keyspace));
        self.attempt.take_if(|attempt| is_void(&attempt.keyspace));
        self.factors = factors;
    }

    /// With no other datacenter left, no rebuild can bring these keyspaces. One that joins later does not have their data.
    pub(super) fn forget_absent(&mut self) {
        self.absent.clear();
    }

    /// Whether this member lacks data of the keyspace that another datacenter has, or had until its entry was removed.
    pub(super) fn is_unbuilt(&self, placement: &Placement) -> bool {
        let is_new = self.stage == Some(RebuildStage::Awaited) && !self.rebuilt.contains_key(&placement.keyspace);
        let is_shared = !placement.elsewhere.is_empty();
        placement.is_here() && ((is_new && is_shared) || self.absent.contains(&placement.keyspace))
    }

    /// Whether this job can skip the keyspace. The first whole rebuild keeps what earlier jobs have streamed from its source.
    pub(super) fn can_skip(&self, keyspace: &str, job: &OperationId, target: &Target) -> bool {
        let Some(rebuilt) = self.rebuilt.get(keyspace) else { return false };
        let is_first = self.stage == Some(RebuildStage::Awaited) && target.only.is_none();
        rebuilt.job == *job || (is_first && rebuilt.source == target.source)
    }

    /// Ends the attempt, and notes its keyspace as rebuilt.
    pub(super) fn finish(&mut self, source: &str) {
        if let Some(attempt) = self.attempt.take() {
            self.absent.remove(&attempt.keyspace);
            self.rebuilt.insert(attempt.keyspace, Rebuilt { job: attempt.job, source: source.to_owned() });
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::resume::Part;
    use super::*;

    pub(in crate::job::rebuild) fn placed(keyspace: &str, is_here: bool, elsewhere: &[&str]) -> Placement {
        let elsewhere = elsewhere.iter().map(|name| (*name).to_owned()).collect();
        Placement { keyspace: keyspace.to_owned(), replicas: u32::from(is_here), elsewhere }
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
        ledger.finish("dc1");
        assert!(!ledger.is_unbuilt(&placements[0]));
    }

    #[test]
    fn new_datacenter_lacks_every_keyspace_that_another_has() {
        let ledger = Ledger::new(Some(RebuildStage::Awaited));
        assert!(ledger.is_unbuilt(&placed("shop", true, &["dc1"])));
        assert!(!ledger.is_unbuilt(&placed("local", true, &[])));
    }

    fn with_shop_rebuilt() -> Ledger {
        let mut ledger = Ledger::new(Some(RebuildStage::Awaited));
        ledger.observe(&[placed("shop", true, &["dc1"])]);
        begin(&mut ledger);
        ledger.finish("dc1");
        ledger
    }

    #[test]
    fn higher_factor_voids_the_first_rebuild_of_a_keyspace() {
        let mut ledger = with_shop_rebuilt();
        for (replicas, is_unbuilt) in [(1, false), (3, true)] {
            let placements = [Placement { replicas, ..placed("shop", true, &["dc1"]) }];
            ledger.observe(&placements);
            assert_eq!(ledger.is_unbuilt(&placements[0]), is_unbuilt);
        }
    }

    #[test]
    fn keyspace_that_was_moved_here_in_one_statement_is_unbuilt() {
        let mut ledger = Ledger::default();
        ledger.observe(&[placed("shop", false, &["dc1"])]);
        let moved = [placed("shop", true, &[])];
        ledger.observe(&moved);
        assert!(ledger.is_unbuilt(&moved[0]));
    }

    #[test]
    fn only_the_first_whole_rebuild_from_the_same_source_keeps_earlier_work() {
        let skips = |ledger: &Ledger, scope: &str| {
            let target = Target::of_scope(Some(scope)).expect("a target");
            ledger.can_skip("shop", &OperationId::new("rebuild-2"), &target)
        };
        let mut ledger = with_shop_rebuilt();
        assert!(skips(&ledger, "@dc1"));
        assert!(!skips(&ledger, "@dc3"));
        assert!(!skips(&ledger, "shop@dc1"));
        ledger.stage = Some(RebuildStage::Complete);
        assert!(!skips(&ledger, "@dc1"));
    }

    #[test]
    fn losing_the_replicas_voids_a_running_attempt() {
        let mut ledger = Ledger::default();
        begin(&mut ledger);
        ledger.observe(&[placed("shop", false, &["dc1"])]);
        ledger.finish("dc1");
        assert!(ledger.is_unbuilt(&placed("shop", true, &["dc1"])));
        ledger.observe(&[]);
        assert_eq!(ledger, Ledger::default());
    }

    #[test]
    fn keyspace_of_a_retired_datacenter_needs_no_rebuild_from_a_later_one() {
        let mut placement = Placement { keyspace: "logs".to_owned(), replicas: 0, elsewhere: BTreeSet::new() };
        let mut ledger = Ledger::default();
        ledger.observe(std::slice::from_ref(&placement));
        placement.replicas = 3;
        assert!(ledger.is_unbuilt(&placement));
        ledger.forget_absent();
        ledger.observe(std::slice::from_ref(&placement));
        assert!(!ledger.is_unbuilt(&placement));
    }
}
