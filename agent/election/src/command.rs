//! What a pilot and its launcher send each other. Commands are idempotent, and may arrive late.

use crate::{History, Position, Term, VoterId, Voters};
use serde::{Deserialize, Serialize};

/// An order for the gate. One with a higher term seals the server first, and one with a lower term is ignored.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Command {
    /// The pilot's promised term.
    pub term: Term,
    /// What to do in it.
    pub order: Order,
}

/// The content of a [`Command`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Order {
    /// End the work of all earlier terms.
    Seal,
    /// Become the primary, and wait for a majority of this list at each commit.
    Promote(Voters),
    /// As the primary, wait for a majority of this newer list.
    Reconfigure(Voters),
    /// Replicate from the term's primary, after a rewind or clone if necessary.
    Follow(Source),
    /// A probe has committed in this term, so clients and rewinds are allowed.
    Open,
    /// As the primary, hand all WAL to the standbys and stop.
    Resign,
}

/// The primary of a term.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Source {
    /// Its volume.
    pub primary: VoterId,
    /// The history of its timeline.
    pub history: History,
}

/// The gate's report to its pilot.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Status {
    /// The highest term that the gate has persisted.
    pub term: Term,
    /// What the server is in that term.
    pub role: Role,
    /// Whether the gate takes a primary from one voter to two. An older one needs an election for that.
    #[serde(default)]
    pub adds_second_voter: bool,
}

/// What a server is in one term.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Role {
    /// Stopped, changing its role, or without consistent data.
    #[default]
    Unavailable,
    /// A disconnected standby that has replayed all its WAL, up to here.
    Sealed(Position),
    /// A standby of the term's primary, with consistent data.
    Following,
    /// The term's primary.
    Primary {
        /// The list under which every WAL sender counts acknowledgements.
        voters: Voters,
        /// The history of its timeline.
        history: History,
    },
    /// It was the term's primary, or tried to be. Only a higher term can have another.
    Retired,
}
