//! What a pilot must not forget.

use crate::{Stamp, Term, VoterId, Voters};
use serde::{Deserialize, Serialize};

/// A pilot's state on the member's volume, outside the data directory.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Memory {
    /// This volume.
    pub id: VoterId,
    /// The highest term that it has heard of. It takes no part in lower ones.
    pub promised: Term,
    /// The only proposer to which it reports in that term.
    pub proposer: Option<VoterId>,
    /// Whether it was chosen as that term's primary.
    pub won: bool,
    /// The newest list that it knows.
    pub voters: Voters,
}

impl Memory {
    /// For the first member, whose initialized or adopted data is on `timeline`. It is the only voter.
    pub fn founder(id: VoterId, timeline: Term) -> Self {
        let voters = Voters { stamp: Stamp { term: timeline, version: 1 }, members: [id].into() };
        Self { promised: timeline, voters, ..Self::joiner(id) }
    }

    /// For a member that waits to be added by a primary.
    pub fn joiner(id: VoterId) -> Self {
        Self { id, promised: Term(0), proposer: None, won: false, voters: Voters::default() }
    }
}
