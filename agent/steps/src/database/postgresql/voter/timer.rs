//! How long the promised term has been silent, and how long it may be.

use derive_more::Display;
use election::{Lsn, Term};
use protocol::time::Timestamp;
use std::time::Duration;

/// Heartbeats are a second apart, so a shorter timeout would depose a working primary.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(2);
/// How long evidence must last.
const CONFIRMATION: Duration = Duration::from_millis(300);
/// The waits double with each term that does not open, this many times.
const MOST_DOUBLINGS: u32 = 4;
/// How long a member leaves the proposal to one with a lower ID.
const GIVING_WAY: Duration = Duration::from_secs(1);
/// The least timeout for a primary that still answers queries. It outlasts a volume's freeze of five seconds.
const RESPONSIVE_TIMEOUT: Duration = Duration::from_secs(8);
/// How long after the timeout an outage counts as long.
const LONG_OUTAGE: Duration = Duration::from_secs(15);
/// How long a term counts as new.
const NEW_TERM: Duration = Duration::from_secs(2);

/// A sign that the term has no primary, and will get none by waiting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display)]
pub(super) enum Evidence {
    #[display("this member was its primary, and its server has stopped")]
    Retired,
    #[display("this member is the only voter, and is not the primary")]
    Alone,
    #[display("its primary refuses connections")]
    Refused,
    #[display("no WAL is streamed, and no reachable pilot leads it")]
    Unclaimed,
}

#[derive(Debug, Clone)]
pub(super) struct Timer {
    timeout: Duration,
    /// The number of terms entered since a primary last worked.
    attempts: u32,
    /// When a primary last worked, and when the term was entered.
    worked: Timestamp,
    entered: Timestamp,
    current: Current,
}

/// What is known about one term.
#[derive(Debug, Clone, Default)]
struct Current {
    term: Term,
    quiet_since: Timestamp,
    evidence: Option<(Evidence, Timestamp)>,
    acknowledged: Mark,
    received: Mark,
    /// When this member last timed out, and whether a lower ID has canvassed since.
    expired: Timestamp,
    has_rival: bool,
}

/// The highest value of an LSN, and when it was reached.
#[derive(Debug, Clone, Copy, Default)]
struct Mark(Option<(Lsn, Timestamp)>);

impl Mark {
    fn raise(&mut self, now: Timestamp, lsn: Lsn) -> bool {
        let rises = self.0.is_none_or(|(known, _)| known < lsn);
        if rises {
            self.0 = Some((lsn, now));
        }
        rises
    }

    fn at(self) -> Option<Timestamp> {
        self.0.map(|(_, at)| at)
    }
}

impl Timer {
    pub(super) fn new(now: Timestamp, term: Term, timeout: Duration) -> Self {
        let current = Current { term, quiet_since: now, ..Current::default() };
        Self { timeout, attempts: 0, worked: now, entered: now, current }
    }

    pub(super) fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Starts over if this is another term.
    pub(super) fn enter(&mut self, now: Timestamp, term: Term) {
        if term != self.current.term {
            self.attempts = self.attempts.saturating_add(1);
            self.entered = now;
            self.current = Current { term, quiet_since: now, ..Current::default() };
        }
    }

    /// The term has made progress. Evidence still counts.
    pub(super) fn postpone(&mut self, now: Timestamp) {
        self.current.quiet_since = now;
    }

    /// Neither the silence nor the evidence so far counts.
    pub(super) fn restart(&mut self, now: Timestamp) {
        self.postpone(now);
        self.current.evidence = None;
    }

    /// The primary has committed up to here.
    pub(super) fn acknowledge(&mut self, now: Timestamp, lsn: Lsn) {
        if self.current.acknowledged.raise(now, lsn) {
            self.worked = now;
            self.attempts = 0;
            self.restart(now);
        }
    }

    /// This standby has received WAL up to here.
    pub(super) fn receive(&mut self, now: Timestamp, lsn: Lsn) {
        if self.current.received.raise(now, lsn) {
            self.worked = now;
            self.attempts = 0;
            self.restart(now);
        }
    }

    pub(super) fn last_acknowledged(&self) -> Option<Timestamp> {
        self.current.acknowledged.at()
    }

    pub(super) fn last_received(&self) -> Option<Timestamp> {
        self.current.received.at()
    }

    /// Takes the present evidence. One kind may turn into another without a new wait.
    pub(super) fn weigh(&mut self, now: Timestamp, evidence: Option<Evidence>) {
        let since = self.current.evidence.map_or(now, |(_, since)| since);
        self.current.evidence = evidence.map(|evidence| (evidence, since));
    }

    pub(super) fn is_long_outage(&self, now: Timestamp) -> bool {
        now.since(self.worked) > self.timeout + LONG_OUTAGE
    }

    pub(super) fn is_new_term(&self, now: Timestamp) -> bool {
        now.since(self.entered) < NEW_TERM
    }

    /// When the term is given up.
    pub(super) fn deadline(&self, is_primary_responsive: bool) -> Timestamp {
        let shortest = if is_primary_responsive { RESPONSIVE_TIMEOUT } else { SHORTEST_TIMEOUT };
        let patience = doubled(self.timeout.max(shortest), self.attempts.saturating_sub(1));
        let silent = self.current.quiet_since.plus(patience);
        match self.current.evidence {
            Some((Evidence::Retired | Evidence::Alone, since)) if self.attempts == 0 => since,
            Some((_, since)) => silent.min(since.plus(doubled(CONFIRMATION, self.attempts))),
            None => silent,
        }
    }

    /// Records a timeout, and returns its reason.
    pub(super) fn expire(&mut self, now: Timestamp) -> String {
        self.current.expired = now;
        self.current.has_rival = false;
        match self.current.evidence {
            Some((evidence, _)) => evidence.to_string(),
            None => format!("no commit or progress for {} ms", now.since(self.current.quiet_since).as_millis()),
        }
    }

    pub(super) fn give_way(&mut self) {
        self.current.has_rival = true;
    }

    pub(super) fn gives_way(&self, now: Timestamp) -> bool {
        self.current.has_rival && now.since(self.current.expired) < GIVING_WAY
    }
}

fn doubled(wait: Duration, times: u32) -> Duration {
    wait.saturating_mul(1_u32 << times.min(MOST_DOUBLINGS))
}
