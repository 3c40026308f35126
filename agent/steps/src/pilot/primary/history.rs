//! Turns observations of the members into a history of failovers and hand-overs.

use super::status::{ChangeCause, FailedHandOver, PrimaryChange, PrimaryStatus};
use protocol::health::VolumeCondition;
use protocol::id::{PilotName, Uid};
use protocol::time::Timestamp;
use std::time::Duration;

/// A database may elect a new primary before the pilots notice a hung volume or a lost node. The cause stays open this long.
const CAUSE_OPEN_FOR: Duration = Duration::from_secs(10);
/// A member that reports working commits has seen one within this time.
const RECENT_COMMIT: Duration = Duration::from_secs(10);
/// A failed hand-over is remembered across the pauses between attempts.
const FAILURE_KEPT_FOR: Duration = Duration::from_mins(10);
/// A hand-over that fails after this long was not refused. The database may still complete it, within the second time.
const OVERDUE_AFTER: Duration = Duration::from_secs(15);
const OVERDUE_FOR: Duration = Duration::from_mins(2);
/// A running pilot observes at least this often.
const LONGEST_TICK: Duration = Duration::from_secs(3);
pub(super) const CHANGES_KEPT: usize = 20;

/// The cluster at one moment.
pub(super) struct Cluster {
    pub(super) primary: Option<PilotName>,
    /// A reachable member has seen a recent commit.
    pub(super) commits: bool,
    /// This pilot reaches no other or was suspended, so it learns of changes late.
    pub(super) is_cut_off: bool,
}

/// The current or former primary at one moment.
#[derive(Default)]
pub(super) struct Member {
    /// What could cost it the role, and for how long that had lasted when it was detected.
    pub(super) signs: Vec<(ChangeCause, Duration)>,
    /// Set with [`ChangeCause::Volume`].
    pub(super) volume: Option<VolumeCondition>,
    /// Its pod, and the number of crashes in it.
    pub(super) crashes: Option<(Uid, u64)>,
    pub(super) oom_killed_at: Option<u64>,
    pub(super) failed_hand_over: Option<FailedHandOver>,
}

/// One member's time as the primary, and the evidence of why it ends.
#[derive(Debug, Clone)]
struct Tenure {
    name: PilotName,
    crashes: Option<(Uid, u64)>,
    /// The last kill for lack of memory that it has survived as the primary.
    oom_killed_at: Option<u64>,
    oom_killed: bool,
    cause: ChangeCause,
    volume: Option<VolumeCondition>,
    /// The estimated start of the fault or hand-over.
    trouble_since: Option<Timestamp>,
    /// Clients could commit at least until then.
    worked_until: Timestamp,
    observer_was_cut_off: bool,
    handing_over_since: Option<Timestamp>,
    /// The target of a hand-over that has timed out, and when that happened.
    overdue: Option<(PilotName, Timestamp)>,
}

impl Tenure {
    fn new(now: Timestamp, name: PilotName) -> Self {
        Self {
            name,
            crashes: None,
            oom_killed_at: None,
            oom_killed: false,
            cause: ChangeCause::Unknown,
            volume: None,
            trouble_since: None,
            worked_until: now,
            observer_was_cut_off: false,
            handing_over_since: None,
            overdue: None,
        }
    }

    /// Forgets what the member has survived as the primary.
    fn renew(&mut self, member: &Member) {
        self.crashes.clone_from(&member.crashes);
        self.oom_killed_at = member.oom_killed_at;
        self.oom_killed = false;
        self.cause = ChangeCause::Unknown;
        self.volume = None;
        self.observer_was_cut_off = false;
        if member.signs.is_empty() {
            self.trouble_since = None;
        }
    }

    fn add_evidence(&mut self, now: Timestamp, member: &Member) {
        for (cause, lasted) in &member.signs {
            self.add_sign(*cause, now.minus(*lasted));
        }
        self.volume = member.volume.or(self.volume);
        self.oom_killed |= member.oom_killed_at > self.oom_killed_at;
        if let (Some((old_pod, before)), Some((pod, crashes))) = (&self.crashes, &member.crashes) {
            if pod != old_pod {
                self.add_sign(ChangeCause::Stopped, now);
            } else if crashes > before {
                self.add_sign(ChangeCause::Crash, now);
            }
        }
    }

    fn follow_hand_over(&mut self, now: Timestamp, member: &Member) {
        if member.signs.iter().any(|(cause, _)| *cause == ChangeCause::HandOver) {
            self.handing_over_since.get_or_insert(now);
        } else if let Some(since) = self.handing_over_since.take()
            && let Some(failure) = &member.failed_hand_over
            && now.since(since) >= OVERDUE_AFTER
        {
            self.overdue = Some((failure.to.clone(), now));
        }
    }

    /// A hand-over that has timed out is still the cause if its target takes over.
    fn end(&mut self, now: Timestamp, successor: &PilotName) {
        if self.overdue.as_ref().is_some_and(|(target, at)| target == successor && now.since(*at) <= OVERDUE_FOR) {
            self.add_sign(ChangeCause::HandOver, now);
        }
    }

    fn add_sign(&mut self, cause: ChangeCause, since: Timestamp) {
        self.cause = self.cause.min(cause);
        self.trouble_since = Some(self.trouble_since.map_or(since, |known| known.min(since)));
    }

    fn change(&self, at: Timestamp, to: PilotName) -> PrimaryChange {
        let start = self.trouble_since.unwrap_or(at).max(self.worked_until);
        let millis = at.as_millis().saturating_sub(start.as_millis());
        let seconds = if self.observer_was_cut_off { None } else { Some(millis.div_ceil(1000).max(1)) };
        PrimaryChange {
            at,
            from: self.name.clone(),
            to,
            cause: self.cause,
            volume: self.volume,
            oom_killed: self.oom_killed,
            seconds,
        }
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct History {
    pub(super) status: PrimaryStatus,
    /// The last known primary.
    current: Option<Tenure>,
    /// Its predecessor, while the cause of the last change is open.
    former: Option<Tenure>,
    failure_seen_at: Timestamp,
}

impl History {
    /// Takes in the present state. Returns a change whose cause has become final.
    pub(super) fn observe(
        &mut self,
        now: Timestamp,
        cluster: &Cluster,
        member: impl Fn(&PilotName) -> Member,
    ) -> Option<PrimaryChange> {
        self.status.watching_since.get_or_insert(now);
        self.status.name.clone_from(&cluster.primary);
        self.status.absent_since = match cluster.primary {
            Some(_) => None,
            None => self.status.absent_since.or(Some(now)),
        };
        let last = self.current.as_ref().map(|tenure| &tenure.name);
        let successor = cluster.primary.as_ref().filter(|primary| Some(*primary) != last);
        let finished = self.follow_former(now, successor.is_some(), &member);
        self.follow_current(now, cluster, &member);
        if let Some(successor) = successor {
            self.begin_tenure(now, successor);
            self.follow_current(now, cluster, &member);
        }
        finished
    }

    /// Whether the cause of the last change can no longer be corrected.
    pub(super) fn is_cause_final(&self) -> bool {
        self.former.is_none()
    }

    /// The first primary of a restored cluster succeeds no other.
    pub(super) fn forget_primary(&mut self) {
        self.current = None;
    }

    fn follow_current(&mut self, now: Timestamp, cluster: &Cluster, member: impl Fn(&PilotName) -> Member) {
        let Some(tenure) = &mut self.current else { return };
        let member = member(&tenure.name);
        let is_primary = cluster.primary.as_ref() == Some(&tenure.name);
        if is_primary {
            tenure.renew(&member);
        } else {
            tenure.add_sign(ChangeCause::Unknown, now);
        }
        tenure.add_evidence(now, &member);
        tenure.follow_hand_over(now, &member);
        tenure.observer_was_cut_off |= cluster.is_cut_off;
        // A pilot can be down for hours while its primary serves. But commits that resume after an outage are the successor's.
        let recently = now.minus(RECENT_COMMIT);
        let had_outage = !is_primary && recently.since(tenure.worked_until) > LONGEST_TICK;
        if cluster.commits && !had_outage {
            tenure.worked_until = tenure.worked_until.max(recently);
        }
        if member.failed_hand_over.is_some() {
            self.status.failed_hand_over = member.failed_hand_over;
            self.failure_seen_at = now;
        } else if now.since(self.failure_seen_at) > FAILURE_KEPT_FOR {
            self.status.failed_hand_over = None;
        }
    }

    fn begin_tenure(&mut self, now: Timestamp, primary: &PilotName) {
        self.status.failed_hand_over = None;
        self.former = self.current.replace(Tenure::new(now, primary.clone()));
        let Some(former) = &mut self.former else { return };
        former.end(now, primary);
        if self.status.changes.len() == CHANGES_KEPT {
            self.status.changes.remove(0);
        }
        self.status.changes.push(former.change(now, primary.clone()));
    }

    fn follow_former(
        &mut self,
        now: Timestamp,
        moves_again: bool,
        member: impl Fn(&PilotName) -> Member,
    ) -> Option<PrimaryChange> {
        let former = self.former.as_mut()?;
        let change = self.status.changes.last_mut()?;
        // After a hand-over, the member is expected to stop.
        let is_certain = matches!(former.cause, ChangeCause::Volume | ChangeCause::HandOver);
        if !is_certain && !moves_again && now.since(change.at) < CAUSE_OPEN_FOR {
            former.add_evidence(now, &member(&former.name));
            *change = former.change(change.at, change.to.clone());
            return None;
        }
        self.former = None;
        *self.status.counts.entry(change.cause).or_default() += 1;
        Some(change.clone())
    }
}
