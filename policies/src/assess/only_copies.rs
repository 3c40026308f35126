//! The keyspaces of which one member may have the only copy of some rows.

use protocol::factors::{Factors, RecordedFactors};
use protocol::job::replication::{FactorStep, ReplicationChange};
use protocol::record::ClusterState;
use std::collections::BTreeMap;
use std::fmt;

/// A message names so many keyspaces, and counts the rest.
const MOST_DESCRIBED: usize = 5;

/// What giving up a member would lose, by keyspace.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OnlyCopies(BTreeMap<String, Cause>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Cause {
    OneReplica,
    Unrepaired(FactorStep),
    NoRepairOnRecord,
}

impl OnlyCopies {
    /// As far as the cluster state tells.
    pub fn of(record: &ClusterState) -> Self {
        Self::with(record, record.replication_factors.as_ref().unwrap_or(&RecordedFactors::default()))
    }

    /// Also counts what a member has now. The coordinator records no change while its own database is down.
    pub fn seeing(record: &ClusterState, seen: &Factors) -> Self {
        let mut copies = Self::with(record, &RecordedFactors::after_seeing(record, seen));
        copies.0.retain(|unit, _| seen.contains_key(unit));
        copies
    }

    fn with(record: &ClusterState, recorded: &RecordedFactors) -> Self {
        // Each cause replaces a less certain one.
        let mut causes = BTreeMap::new();
        for (unit, unrepaired) in &recorded.unrepaired {
            if unrepaired.predates_record {
                causes.insert(unit.clone(), Cause::NoRepairOnRecord);
            }
        }
        for step in recorded.changes().cloned().chain(ReplicationChange::unrepaired(&record.jobs)) {
            if step.may_leave_one_copy() {
                causes.insert(step.unit.clone(), Cause::Unrepaired(step));
            }
        }
        for (unit, factor) in &recorded.factors {
            if *factor == 1 {
                causes.insert(unit.clone(), Cause::OneReplica);
            }
        }
        Self(causes)
    }

    /// Whether all rows are known to have another copy.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The keyspaces, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }
}

impl fmt::Display for OnlyCopies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        for (unit, cause) in self.0.iter().take(MOST_DESCRIBED) {
            parts.push(match cause {
                Cause::OneReplica => format!("{unit} has one replica"),
                Cause::Unrepaired(step) => format!("the repair after {step} has not finished"),
                Cause::NoRepairOnRecord => {
                    format!("{unit} has not been repaired since the pilots began to record its replication factor")
                }
            });
        }
        if self.0.len() > MOST_DESCRIBED {
            parts.push(format!("and {} more", self.0.len() - MOST_DESCRIBED));
        }
        f.write_str(&parts.join("; "))
    }
}
