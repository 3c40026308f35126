//! Who votes, and what counts as a majority.

use crate::Term;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A volume. Drawn at random for a new one, and again for one that was restored or lost a state file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct VoterId(pub u64);

impl VoterId {
    /// The `application_name` of this standby in `term`. A primary of another term does not count it.
    pub fn standby_name(self, term: Term) -> String {
        format!("v{:016x}_t{}", self.0, term.0)
    }

    /// The slot that `upstream` keeps for this standby. No other server has it, so a reused address serves no WAL.
    pub fn slot_name(self, upstream: VoterId) -> String {
        format!("v{:016x}_on_{:016x}", self.0, upstream.0)
    }
}

/// Orders voter lists: by term, then version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Stamp {
    /// The term of the primary that wrote the list.
    pub term: Term,
    /// Rises with each change of members.
    pub version: u64,
}

/// A voter list.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Voters {
    /// How new the list is.
    pub stamp: Stamp,
    /// The voters, including the primary.
    pub members: BTreeSet<VoterId>,
}

impl Voters {
    /// Whether `counts` holds for more than half of the members.
    pub fn majority(&self, counts: impl Fn(VoterId) -> bool) -> bool {
        self.members.iter().filter(|member| counts(**member)).count() > self.standbys_needed()
    }

    /// How many standbys form a majority with the primary.
    pub fn standbys_needed(&self) -> usize {
        self.members.len() / 2
    }

    /// The value of `synchronous_standby_names` for the primary of `term`. Empty for a single voter.
    pub fn synchronous_standby_names(&self, primary: VoterId, term: Term) -> String {
        if self.standbys_needed() == 0 {
            return String::new();
        }
        self.any(self.standbys_needed(), primary, term)
    }

    /// The same names, but waiting for one more standby, as the list did before its last removal.
    pub fn narrowed_standby_names(&self, primary: VoterId, term: Term) -> String {
        self.any(self.standbys_needed() + 1, primary, term)
    }

    fn any(&self, needed: usize, primary: VoterId, term: Term) -> String {
        let standbys = self.members.iter().filter(|member| **member != primary);
        let names: Vec<String> = standbys.map(|member| member.standby_name(term)).collect();
        format!("ANY {needed} ({})", names.join(", "))
    }
}
