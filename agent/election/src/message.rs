//! What pilots send each other. Any message may be lost, repeated or reordered.

use crate::{History, Position, Stamp, Term, VoterId, Voters};
use serde::{Deserialize, Serialize};

/// A message between two pilots of one cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Message {
    /// The sender.
    pub from: VoterId,
    /// The recipient. Another volume at the same address ignores the message.
    pub to: VoterId,
    /// The sender's promised term.
    pub term: Term,
    /// The content.
    pub body: Body,
}

/// The content of a [`Message`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Body {
    /// The sender finds the term's primary unusable. It holds the list with this stamp.
    Canvass(Stamp),
    /// Answers a canvass: the sender finds it unusable too.
    Agree,
    /// Proposes the term, to be decided by a majority of this list.
    Ask(Voters),
    /// The sender has promised the term to the recipient, and its sealed WAL ends here.
    Promise(Position),
    /// The recipient has won the term, and inherits this list.
    Chosen(Voters),
    /// The sender is the term's primary.
    Lead {
        /// The list to store.
        voters: Voters,
        /// The history of the term's timeline. It may lack its oldest forks.
        history: History,
        /// Whether a probe has committed in this term.
        open: bool,
    },
    /// The sender follows with consistent data, and has stored the list with this stamp.
    Following(Stamp),
    /// The recipient's term or list is outdated. This is the sender's list.
    Outdated(Voters),
}
