//! Keeps a member that admits no clients off the network.
//!
//! `pg_hba.conf` refuses a client with an authentication error, after which libpq tries no further host. It does go on if the
//! connection is refused, or the server is starting or stopping. So while another member may be the primary, a sealed server is
//! stopped or has no TCP port, and it returns with its clients' rules in place.

use election::Term;
use std::time::{Duration, Instant};

/// The states of the control file after a clean shutdown.
pub(super) const STOPPED_STANDBY: &str = "shut down in recovery";
pub(super) const STOPPED_PRIMARY: &str = "shut down";

/// The pilot reports twice a second, unless it restarts or waits for a slow volume.
const SILENT_AFTER: Duration = Duration::from_secs(6);
/// How long the pilot's report of a due election counts.
const DUE_FOR: Duration = Duration::from_secs(1);

/// Who can reach a server when it starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// Only its own pod, because it has no TCP port.
    Pod,
    /// The other members. `pg_hba.conf` refuses clients.
    Members,
    /// Clients too, once it is consistent.
    Clients,
}

/// What decides how the next server starts. No commit depends on it.
#[derive(Debug)]
pub(super) struct Closed {
    /// If the control file has this state, the data is sealed without a start. Any start clears it.
    pub(super) clean_state: Option<&'static str>,
    /// The last term that the pilot has declared open.
    pub(super) opened: Option<Term>,
    /// A start with the clients' rules has not led to an admission. A faulty rule fails a start, but not a reload.
    pub(super) has_tried_rules: bool,
    /// Whether the pilot reaches enough voters to know of any election.
    pub(super) is_in_touch: bool,
    /// When it last sent a request.
    pub(super) heard: Instant,
    /// When it last reported a majority without a primary.
    pub(super) election_due: Option<Instant>,
    /// The postmaster that was killed to take it off the network, which is no crash.
    pub(super) killed: Option<u32>,
}

impl Closed {
    pub(super) fn new() -> Self {
        Self {
            clean_state: Some(STOPPED_STANDBY),
            opened: None,
            has_tried_rules: false,
            is_in_touch: true,
            heard: Instant::now(),
            election_due: None,
            killed: None,
        }
    }

    /// Whether the others may have elected a primary without this member's knowledge.
    pub(super) fn is_cut_off(&self) -> bool {
        !self.is_in_touch || self.heard.elapsed() > SILENT_AFTER
    }

    /// Whether this member will soon need its port, and no other can serve its clients meanwhile.
    pub(super) fn expects_election(&self) -> bool {
        !self.is_cut_off() && self.election_due.is_some_and(|at| at.elapsed() < DUE_FOR)
    }

    /// How to start in order to seal. Getting the port takes a second start, so a member that may soon be elected keeps it.
    pub(super) fn to_seal(&self, followed: Option<Term>) -> Reach {
        let has_primary = followed.is_some() && followed == self.opened && !self.expects_election();
        if has_primary || self.is_cut_off() { Reach::Pod } else { Reach::Members }
    }

    /// How to start as a standby whose WAL is in the history of this term.
    pub(super) fn begin_following(&mut self, term: Term) -> Reach {
        if self.opened != Some(term) || self.has_tried_rules {
            return Reach::Members;
        }
        self.has_tried_rules = true;
        Reach::Clients
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_rules_are_tried_once_and_only_in_an_open_term() {
        let mut closed = Closed::new();
        closed.opened = Some(Term(3));
        assert_eq!(closed.begin_following(Term(4)), Reach::Members);
        assert_eq!(closed.begin_following(Term(3)), Reach::Clients);
        assert_eq!(closed.begin_following(Term(3)), Reach::Members);
    }
}
