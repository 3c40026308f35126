//! What the pilots of one cluster send each other. Either side may be the older build.

use super::Lineage;
use super::members::{Address, Roster};
use super::observation::{Sender, Succession};
use election::command::Source;
use election::message::Message;
use election::{Lsn, Term, VoterId, Voters};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Sent to all other pods twice a second, and at once when there is news. It may be lost, repeated or late.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The sender's volume.
    pub from: VoterId,
    /// The sender's lineage. A joiner has none until a primary has addressed it.
    #[serde(default)]
    pub lineage: Option<Lineage>,
    /// The sender's state.
    #[serde(default)]
    pub status: PeerStatus,
    /// Election messages, each for one recipient.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<Message>,
}

/// One member's state. It decides when an election or a change of voters is tried, and never whether a commit is safe.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PeerStatus {
    /// Its server.
    pub address: Address,
    /// Its promised term.
    pub term: Term,
    /// What its server is in that term.
    pub standing: Standing,
    /// Whether it has proposed or won that term, and has not given up.
    pub claims: bool,
    /// Whether it is handing the primary role over.
    pub resigns: bool,
    /// The member that is to prepare for that now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub successor: Option<VoterId>,
    /// Its own part in a change of the primary.
    pub succession: Succession,
    /// Whether its server answers and admits clients.
    pub serves: bool,
    /// Whether it is a standby that is close behind a working primary.
    pub caught_up: bool,
    /// How well it would do as the primary.
    pub fitness: Fitness,
    /// Changes whenever its gate gets further.
    pub progress: u64,
    /// The end of its durable WAL, if it leads or follows.
    pub flushed: Option<Lsn>,
    /// The change of its own vote that the coordinator has commanded.
    pub wish: Wish,
    /// The members during a major upgrade, from the pilot that runs it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub roster: Option<Roster>,
    /// How many attempts at the due major upgrade it knows from its own volume to have failed.
    pub failed_upgrades: u32,
    /// What only the term's primary knows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub primary: Option<PrimaryStatus>,
    /// The primary that it streams from, while that one's pilot is down.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub passed_on: Option<Box<KnownPrimary>>,
}

/// What the primary of an opened term has sent to its standbys. It is also kept on their volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownPrimary {
    /// Its lineage.
    pub lineage: Lineage,
    /// Its volume, and its timeline, which is its term.
    pub source: Source,
    /// Its voter list.
    pub voters: Voters,
    /// Its server.
    pub address: Address,
}

impl PeerStatus {
    /// Whether it differs from `sent` in something that peers must not wait for.
    pub(super) fn has_news(&self, sent: &Self) -> bool {
        self.term != sent.term
            || self.standing != sent.standing
            || self.claims != sent.claims
            || self.resigns != sent.resigns
            || self.successor != sent.successor
            || self.succession != sent.succession
            || self.serves != sent.serves
            || self.caught_up != sent.caught_up
            || self.fitness != sent.fitness
            || self.wish != sent.wish
            || self.roster != sent.roster
            || self.failed_upgrades != sent.failed_upgrades
            || self.settled() != sent.settled()
    }

    /// The primary's list, if no change of it is under way.
    pub(super) fn settled(&self) -> Option<&Voters> {
        self.primary.as_ref()?.settled.as_ref()
    }
}

/// The part of a status that only a primary has.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PrimaryStatus {
    /// The end of its last acknowledged heartbeat.
    pub acknowledged: Option<Lsn>,
    /// Its voter list, unless a change is under way.
    pub settled: Option<Voters>,
    /// The WAL before this position is in the archive.
    pub archived: Option<Lsn>,
    /// Its WAL senders.
    pub senders: Vec<Sender>,
    /// Whether its server answers queries without delay, even if its commits wait.
    pub responsive: bool,
    /// Its logical failover slots, if they are known.
    pub slots: Option<BTreeSet<String>>,
}

/// How well a member would do as the primary, from best to worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fitness {
    /// Nothing is known against it.
    #[default]
    Fit,
    /// Its promotion would lose a logical failover slot.
    LacksSlots,
    /// Its volume is sick, or it has a problem that this build does not know.
    #[serde(other)]
    Sick,
}

/// What a member's server is in the member's promised term.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// Its supervisor is not running, or is frozen.
    #[default]
    Absent,
    /// It is replaying its WAL, and will then be able to vote.
    Sealing,
    /// It is disconnected, and can vote at once.
    Sealed,
    /// It is a standby of the term's primary.
    Following,
    /// It is the term's primary.
    Primary,
    /// It is being promoted, rewound or cloned, has failed, or is in a state that this build does not know.
    #[serde(other)]
    Unavailable,
}

impl Standing {
    /// Whether the member could vote in a new term without lengthy work.
    pub(super) fn is_ready(self) -> bool {
        matches!(self, Self::Sealed | Self::Following | Self::Primary)
    }
}

/// What a member is to become.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Wish {
    /// A voter.
    Join,
    /// No member at all.
    Leave,
    /// What it is now.
    #[default]
    #[serde(other)]
    Stay,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_values_and_fields_are_tolerated() {
        let text = r#"{"from":7,"status":{"term":3,"standing":"witness","wish":"rest","colour":1},"later":true}"#;
        let envelope: Envelope = serde_json::from_str(text).unwrap();
        assert_eq!(envelope.status.term, Term(3));
        assert_eq!(envelope.status.standing, Standing::Unavailable);
        assert_eq!(envelope.status.wish, Wish::Stay);
    }
}
