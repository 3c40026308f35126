//! A member of a replica set: its entry in the configuration, and its state.

pub use policies::database::mongodb::OpTime;

use protocol::id::DatabaseIdentity;
use strum::IntoStaticStr;

/// The name of the member tag that tells the pilots' members without a vote from those that a user has configured.
pub const TAG: &str = "pilotmesh";
const JOINING: &str = "joining";
const SPARE: &str = "spare";

/// The most seconds by which a member that has caught up is behind. An idle primary writes this often.
const CAUGHT_UP_SECONDS: u32 = 10;

/// A member's part in elections, according to the configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It has no vote, and has not caught up yet. Only such a member may start without data.
    Joining,
    /// It has joined while seven others voted, and gets a vote when one is free.
    Spare,
    /// It has just got its vote, and cannot be elected yet. Only a set with an arbiter needs this step.
    NewVoter,
    /// It votes, and can be elected.
    Voter,
    /// It votes, and a user has given it priority 0.
    Passive,
    /// A user has configured it without a vote. The pilots leave that as it is.
    NonVoter,
    /// It votes, and has neither data nor a pilot.
    Arbiter,
}

impl Standing {
    /// Reads an entry from `arbiterOnly`, whether `votes` and `priority` are above zero, and the value of its [`TAG`].
    pub fn of(is_arbiter: bool, votes: bool, has_priority: bool, tag: Option<&str>) -> Self {
        match (votes, has_priority, tag) {
            _ if is_arbiter => Self::Arbiter,
            (true, true, _) => Self::Voter,
            (true, false, Some(JOINING)) => Self::NewVoter,
            (true, false, _) => Self::Passive,
            (false, _, Some(JOINING)) => Self::Joining,
            (false, _, Some(SPARE)) => Self::Spare,
            (false, _, _) => Self::NonVoter,
        }
    }

    /// Whether `votes` is 1.
    pub fn votes(self) -> bool {
        matches!(self, Self::NewVoter | Self::Voter | Self::Passive | Self::Arbiter)
    }

    /// Whether `priority` is above zero.
    pub fn is_electable(self) -> bool {
        self == Self::Voter
    }

    /// The value of the entry's [`TAG`]. `None` if it has none.
    pub fn tag(self) -> Option<&'static str> {
        match self {
            Self::Joining | Self::NewVoter => Some(JOINING),
            Self::Spare => Some(SPARE),
            Self::Voter | Self::Passive | Self::NonVoter | Self::Arbiter => None,
        }
    }
}

/// A member's replication state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "UPPERCASE")]
pub enum State {
    /// `STARTUP`: it has no configuration yet.
    Startup,
    /// `PRIMARY`.
    Primary,
    /// `SECONDARY`.
    Secondary,
    /// `RECOVERING`: its data is not consistent yet, or it is too far behind.
    Recovering,
    /// `STARTUP2`: it copies all data, or replays its oplog after a start.
    Startup2,
    /// `UNKNOWN`: the observer has not heard from it yet.
    Unknown,
    /// `ARBITER`.
    Arbiter,
    /// `DOWN`: the observer cannot reach it.
    Down,
    /// `ROLLBACK`.
    Rollback,
    /// `REMOVED`: it does not find itself in its configuration.
    Removed,
}

impl State {
    /// The state with this number in `replSetGetStatus`.
    pub fn of(number: i64) -> Self {
        match number {
            0 => Self::Startup,
            1 => Self::Primary,
            2 => Self::Secondary,
            3 => Self::Recovering,
            5 => Self::Startup2,
            7 => Self::Arbiter,
            8 => Self::Down,
            9 => Self::Rollback,
            10 => Self::Removed,
            _ => Self::Unknown,
        }
    }

    /// MongoDB's name for it.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Whether the member's data is consistent and can be read.
    pub fn is_readable(self) -> bool {
        matches!(self, Self::Primary | Self::Secondary)
    }
}

/// One member, as one observer sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its `_id`, in decimal.
    pub id: DatabaseIdentity,
    /// Its host and port in the configuration.
    pub host: String,
    /// Its part in elections.
    pub standing: Standing,
    /// Its state.
    pub state: State,
    /// The last oplog entry that it has applied, if that is known.
    pub applied: Option<OpTime>,
    /// The version of its binary. Only [`may_finalize`](super::upgrade::may_finalize) needs it.
    pub version: Option<String>,
}

impl Member {
    /// A member whose position and version are unknown. Assign those if they are known.
    pub fn new(id: DatabaseIdentity, host: String, standing: Standing, state: State) -> Self {
        Self { id, host, standing, state, applied: None, version: None }
    }

    /// Whether it does its part: it replicates, or is a running arbiter.
    pub fn is_healthy(&self) -> bool {
        self.state.is_readable() || self.state == State::Arbiter
    }

    /// The seconds by which it is behind this primary, if both positions are known.
    pub fn seconds_behind(&self, primary: &Member) -> Option<u32> {
        Some(primary.applied?.seconds.saturating_sub(self.applied?.seconds))
    }

    /// Whether it is a secondary close behind this primary.
    pub fn has_caught_up(&self, primary: &Member) -> bool {
        self.state == State::Secondary && self.seconds_behind(primary).is_some_and(|lag| lag <= CAUGHT_UP_SECONDS)
    }
}

/// The primary among these members. A deposed one may be listed beside it for a moment, with an older term.
pub fn primary(members: &[Member]) -> Option<&Member> {
    members.iter().filter(|member| member.state == State::Primary).max_by_key(|member| member.applied)
}

/// How many members vote, and how many of those are healthy.
#[derive(Debug, Clone, Copy)]
pub(super) struct Votes {
    pub(super) all: usize,
    pub(super) healthy: usize,
}

impl Votes {
    pub(super) fn of<'a>(members: impl IntoIterator<Item = &'a Member>) -> Self {
        let mut votes = Self { all: 0, healthy: 0 };
        for voter in members.into_iter().filter(|member| member.standing.votes()) {
            votes.all += 1;
            votes.healthy += usize::from(voter.is_healthy());
        }
        votes
    }

    pub(super) fn have_majority(self) -> bool {
        self.healthy * 2 > self.all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_standing_is_read_back_from_its_entry() {
        use Standing::{Arbiter, Joining, NewVoter, NonVoter, Passive, Spare, Voter};
        for standing in [Joining, Spare, NewVoter, Voter, Passive, NonVoter, Arbiter] {
            let read = Standing::of(standing == Arbiter, standing.votes(), standing.is_electable(), standing.tag());
            assert_eq!(read, standing);
        }
    }
}
