//! A member's part in a [regroup](protocol::regroup): its promise, its holdings, and the one bootstrap.

use super::gtid::GtidSet;
use super::view::Peer;
use protocol::regroup::{Group, Holdings};
use serde::{Deserialize, Serialize};

/// What a member persists about groups. Each change must be on disk before the step that it allows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ledger {
    /// It joins and starts no group of an earlier generation.
    pub promised: u32,
    /// The last group that it has joined or started with its present data, or has tried to.
    pub last: Option<Group>,
}

/// Why a member does not bootstrap a group.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StartRefused {
    /// The command is for another generation than its promise.
    #[error("generation {commanded} is not bootstrapped, because the member is prepared for generation {promised}")]
    OtherGeneration {
        /// The generation of the command.
        commanded: u32,
        /// The generation of the promise.
        promised: u32,
    },
    /// It does not have the transactions for which it was chosen.
    #[error("the group is not bootstrapped, because the member's GTID set has changed since it was chosen")]
    OtherTransactions,
}

impl Ledger {
    /// The earliest generation that the member may be in.
    pub fn floor(self) -> u64 {
        u64::from(self.promised.max(self.last.map_or(0, |last| last.generation)))
    }

    /// The ledger to persist before replication is stopped for this generation. `None` if the command is late.
    pub fn prepare(self, generation: u32) -> Option<Self> {
        if self.promised > generation || self.has_reached(generation) {
            return None;
        }
        Some(Self { promised: generation, ..self })
    }

    /// The ledger to persist before the bootstrap. `None` if that was already tried, whatever came of it.
    ///
    /// # Errors
    /// If the member is not in the state in which it was chosen.
    pub fn start(self, group: Group, digest: &str, executed: &GtidSet) -> Result<Option<Self>, StartRefused> {
        if self.has_reached(group.generation) {
            return Ok(None);
        }
        if self.promised != group.generation {
            return Err(StartRefused::OtherGeneration { commanded: group.generation, promised: self.promised });
        }
        if executed.digest() != digest {
            return Err(StartRefused::OtherTransactions);
        }
        Ok(Some(Self { last: Some(group), ..self }))
    }

    fn has_reached(self, generation: u32) -> bool {
        self.last.is_some_and(|last| last.generation >= generation)
    }
}

/// The holdings of a member that is prepared for this generation, compared with the peers' `executed`.
pub fn holdings(generation: u32, executed: &GtidSet, peers: &[Peer]) -> Holdings {
    let mut holdings = Holdings::new(generation, executed.digest(), executed.count());
    // The sizes alone show that it does not contain a different set that is as large.
    for peer in peers.iter().filter(|peer| peer.executed.count() < holdings.size) {
        if executed.contains(&peer.executed) {
            holdings.contains.insert(peer.executed.digest());
        } else {
            holdings.lacks.insert(peer.executed.digest());
        }
    }
    holdings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::mysql::fixtures::{group, peers, up_to};
    use crate::database::mysql::view::View;

    #[test]
    fn generation_is_bootstrapped_at_most_once() {
        let second = group(2).group();
        let executed = up_to(5);
        let prepared = Ledger::default().prepare(2).expect("a promise");
        let started = prepared.start(second, &executed.digest(), &executed).expect("allowed").expect("a first try");
        assert_eq!(started.start(second, &executed.digest(), &executed), Ok(None));
        assert_eq!(started.prepare(2), None);
    }

    #[test]
    fn late_command_changes_nothing() {
        let prepared = Ledger::default().prepare(3).expect("a promise");
        assert_eq!(prepared.prepare(2), None);
        let refusal = StartRefused::OtherGeneration { commanded: 2, promised: 3 };
        assert_eq!(prepared.start(group(2).group(), &up_to(5).digest(), &up_to(5)), Err(refusal));
    }

    #[test]
    fn member_whose_set_has_changed_does_not_bootstrap() {
        let prepared = Ledger::default().prepare(1).expect("a promise");
        let result = prepared.start(group(1).group(), &up_to(5).digest(), &up_to(4));
        assert_eq!(result, Err(StartRefused::OtherTransactions));
    }

    #[test]
    fn larger_set_does_not_cover_a_fork() {
        let mut others = peers(&View::default(), &[1, 2]);
        others[1].executed.insert(&group(2).source(), 1);
        let own = holdings(3, &up_to(20), &others);
        assert_eq!(own.covers(&holdings(3, &others[0].executed, &[])), Some(true));
        assert_eq!(own.covers(&holdings(3, &others[1].executed, &[])), Some(false));
    }
}
