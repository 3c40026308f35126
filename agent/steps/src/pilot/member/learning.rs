//! What a pilot reads from the Kubernetes API before it votes or starts its database.

use crate::pilot::Pilot;
use protocol::database::DatabasePhase;
use protocol::id::DatabaseIdentity;
use protocol::time::Timestamp;

/// What is known from the API about this member's right to start.
#[derive(Debug, Clone, Default)]
pub(crate) struct Learning {
    /// Whether the Lease and the cluster state were both read, so that the highest epoch is known.
    pub(crate) floor_known: bool,
    pub(crate) lease_read: bool,
    /// The record, as read in this life: `Some(None)` is the API's word that there is none.
    pub(crate) record: Option<Option<Box<policies::world::RecordFacts>>>,
    /// When the read that returned it was sent.
    pub(crate) record_asked: Option<Timestamp>,
    /// When the own claim was read last, and how often it was.
    pub(crate) claim_read: Option<Timestamp>,
    pub(crate) claim_readings: u32,
    /// The own pod was read, and whose its name is.
    pub(crate) pod_read: bool,
    /// Whether it had been told to end before anybody here could hear of it: once for each life of the pilot, and of the launcher.
    pub(crate) end_known: bool,
    /// The Lease or the own claim tells of a cluster of pilots.
    pub(crate) cluster_was_here: bool,
    pub(crate) next: Option<Timestamp>,
}

impl Pilot {
    /// The host ID that the cluster state had for this pod when it was last read.
    pub fn recorded_identity(&self) -> Option<&DatabaseIdentity> {
        let Some(Some(facts)) = &self.learning.record else { return None };
        facts.record.members.get(self.own()).map(|member| &member.identity)
    }

    /// Whether a joiner has entered its replication group, and admits no clients until the cluster state records it.
    pub(crate) fn awaits_record(&self) -> bool {
        let database = &self.member.database;
        self.setup.traits.regroups
            && self.phase() == DatabasePhase::Joining
            && database.ring.is_some()
            && self.recorded_identity() != database.identity.as_ref()
    }
}
