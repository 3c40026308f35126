//! Front ends of the API that lie or refuse: one whose cache stands still, a store without a quorum, an admission webhook
//! or a changed Role that says no.

use crate::kubernetes::{ApiError, Body, Reason, Response};
use crate::world::agents::Life;
use crate::world::cluster::{Cluster, NAMESPACE};
use std::collections::{BTreeMap, BTreeSet};
use steps::event::CallId;
use steps::kubernetes::call::Call;
use steps::kubernetes::translate::HttpCall;

/// What writes go through to one kind of object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Door {
    /// The Lease.
    Lease,
    /// The record.
    Record,
    /// The set: its stamp and its size.
    Set,
    /// Claims.
    Claims,
    /// Pods: their stamps and their evictions.
    Pods,
}

/// Between a look at the API and the write that follows from it are at most so many milliseconds.
const READ: u64 = 10_000;

impl Door {
    /// All of them.
    pub const ALL: [Self; 5] = [Self::Lease, Self::Record, Self::Set, Self::Claims, Self::Pods];

    /// The kind of object that this call reads or writes.
    fn of(call: &Call) -> Option<Self> {
        #[expect(clippy::wildcard_enum_match_arm, reason = "other objects have no door")]
        match call {
            Call::GetLease | Call::CreateLease(_) | Call::ReplaceLease { .. } => Some(Self::Lease),
            Call::GetRecord | Call::CreateRecord(_) | Call::ReplaceRecord(..) => Some(Self::Record),
            Call::GetSet | Call::ListSets | Call::StampSet(_) | Call::Scale(..) => Some(Self::Set),
            Call::GetOwned(_) | Call::Make(..) | Call::Correct(..) => Some(Self::Set),
            Call::ListClaims | Call::GetOwnClaim | Call::MarkClaim(..) => Some(Self::Claims),
            Call::ListPods | Call::GetOwnPod | Call::EvictPod(_) | Call::GiveImage { .. } => Some(Self::Pods),
            _ => call.stamped_pod().map(|_| Self::Pods),
        }
    }
}

/// A front end whose cache stands still.
#[derive(Clone)]
struct Still {
    as_of: Cluster,
    until: u64,
    /// That of one kind of object only.
    only: Option<Door>,
    /// So many questions were asked, where only every third goes there.
    asked: Option<u64>,
}

impl Still {
    fn shows(&self, kind: Option<Door>) -> bool {
        self.only.is_none() || self.only == kind
    }

    /// Whether the next question goes there.
    fn is_asked(&mut self) -> bool {
        match &mut self.asked {
            Some(asked) => {
                *asked += 1;
                // By threes, so that each of the questions that are asked together meets either one in time.
                *asked % 3 == 0
            }
            None => true,
        }
    }
}

/// What is wrong with the front ends.
#[derive(Clone, Default)]
pub(crate) struct Fronts {
    /// By the ordinal of the pods that read through it.
    still: BTreeMap<u32, Still>,
    /// The store behind all of them has no quorum: what was cached is read, nothing is written.
    no_quorum: Option<Still>,
    refusing: BTreeMap<Door, u64>,
    slow_writes: BTreeMap<Door, Slow>,
    slow_reads: BTreeMap<Door, Slow>,
    /// Writes that are waiting for a slow admission webhook.
    pub(crate) in_admission: BTreeSet<(Life, CallId)>,
}

/// Added latency, in milliseconds.
#[derive(Clone, Copy)]
struct Slow {
    delay: u64,
    until: u64,
}

impl Fronts {
    /// From now on this pod reads what is so now: of all objects, or of one kind of them.
    pub(crate) fn stand_still(&mut self, ordinal: u32, as_of: Cluster, until: u64, only: Option<Door>) {
        self.still.insert(ordinal, Still { as_of, until, only, asked: None });
    }

    /// What this pod asks goes to such a front end now and then, and otherwise to the API as it is.
    pub(crate) fn lag(&mut self, ordinal: u32, as_of: Cluster, until: u64) {
        self.still.insert(ordinal, Still { as_of, until, only: None, asked: Some(0) });
    }

    /// Whether any has stood still since then.
    pub(crate) fn any_stands_still(&self, since: u64) -> bool {
        self.still.values().chain(&self.no_quorum).any(|still| still.until > since)
    }

    /// All show what is so now, and take every write.
    pub(crate) fn are_well(&self, now: u64) -> bool {
        let mut slow = self.slow_writes.values().chain(self.slow_reads.values());
        !self.any_stands_still(now)
            && self.refusing.values().all(|until| *until <= now)
            && slow.all(|slow| slow.until <= now)
    }

    /// Delays writes through this door.
    pub(crate) fn slow_writes(&mut self, door: Door, delay: u64, until: u64) {
        self.slow_writes.insert(door, Slow { delay, until });
    }

    /// Delays the answers to reads of this kind of object.
    pub(crate) fn slow_reads(&mut self, door: Door, delay: u64, until: u64) {
        self.slow_reads.insert(door, Slow { delay, until });
    }

    /// The latency added to this call, if any.
    pub(crate) fn delay(&self, now: u64, call: &Call) -> Option<u64> {
        let doors = if call.is_write() { &self.slow_writes } else { &self.slow_reads };
        let slow = doors.get(&Door::of(call)?);
        slow.filter(|slow| now < slow.until).map(|slow| slow.delay)
    }

    /// The store loses its quorum.
    pub(crate) fn lose_quorum(&mut self, as_of: Cluster, until: u64) {
        self.no_quorum = Some(Still { as_of, until, only: None, asked: None });
    }

    /// Writes through this door are refused.
    pub(crate) fn refuse(&mut self, door: Door, until: u64) {
        self.refusing.insert(door, until);
    }

    /// What this pod reads the record from, where that is not the API as it is.
    pub(crate) fn shown(&self, now: u64, ordinal: u32) -> Option<&Cluster> {
        let stands = |still: &&Still| now < still.until && still.shows(Some(Door::Record));
        let still = self.no_quorum.as_ref().filter(stands).or_else(|| self.still.get(&ordinal).filter(stands));
        still.map(|still| &still.as_of)
    }

    /// The smallest size that this pod may still be shown.
    pub(crate) fn smallest_size(&self, now: u64, ordinal: u32) -> Option<u32> {
        // What was read before it healed is on its way for some seconds.
        let shows = |still: &&Still| now < still.until + READ;
        let still = self.no_quorum.iter().chain(self.still.get(&ordinal)).filter(shows);
        still.flat_map(|still| still.as_of.replicas().into_iter().chain(still.as_of.document_size())).min()
    }

    /// What a front end answers by itself; nothing where the request goes through to the API as it is.
    pub(crate) fn answer(
        &mut self,
        now: u64,
        ordinal: u32,
        user: &str,
        call: &Call,
        http: &HttpCall,
    ) -> Option<Response> {
        let stands = |still: &&mut Still| now < still.until;
        if call.is_write() {
            if self.no_quorum.as_mut().filter(stands).is_some() {
                return Some(refusal(Reason::InternalError, "etcdserver: request timed out"));
            }
            let door = Door::of(call)?;
            let refused = self.refusing.get(&door).is_some_and(|until| now < *until);
            return refused
                .then(|| refusal(Reason::Forbidden, &format!("writes to {door:?} in {NAMESPACE} are refused")));
        }
        let kind = Door::of(call);
        let still = match self.no_quorum.as_mut().filter(stands) {
            Some(still) => Some(still),
            None => self
                .still
                .get_mut(&ordinal)
                .filter(stands)
                .and_then(|still| (still.shows(kind) && still.is_asked()).then_some(still)),
        };
        still.map(|still| still.as_of.handle(now, user, http))
    }
}

fn refusal(reason: Reason, message: &str) -> Response {
    Response { status: reason.code(), body: Body::Made(ApiError::new(reason, message).to_status()) }
}
