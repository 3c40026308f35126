//! The conditions that replication slots raise. Their messages have no numbers that change, because each change is a write.

use super::survey::{Listed, Survey};
use policies::database::postgresql::{
    ARCHIVE_FALLING_BEHIND, LOGICAL_SLOT_UNPROTECTED, SLOT_INVALIDATED, SLOT_RETAINS_WAL,
};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use steps::database::postgresql::slots::ARCHIVE_SLOT;

/// Stands for `max_slot_wal_keep_size` if that is unlimited.
pub(super) const ASSUMED_CAP: u64 = 4 << 30;
/// A burst of writes, or a slot that was just created, raises nothing.
const RAISE_AFTER: Duration = Duration::from_secs(10);
/// A standby needs a few of the primary's snapshots, which are 15 seconds apart, to synchronize a slot.
const SYNCHRONIZED_WITHIN: Duration = Duration::from_secs(120);
/// The conditions must fit into a gossip value.
const MOST_NAMES: usize = 2;

/// What is wrong with a slot. Of two with one condition, the later is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Problem {
    ArchiveBehind,
    PeerBehind,
    ConsumerBehind,
    Stranded,
    Invalidated,
    Unsynchronized,
    NoFailover,
    NoFailoverInVersion,
}

impl Problem {
    fn of(slot: &Listed, survey: &Survey) -> Vec<Self> {
        let cap = survey.cap.unwrap_or(ASSUMED_CAP);
        let kept = survey.reached.zip(slot.restart).map_or(0, |(reached, restart)| reached.0.saturating_sub(restart.0));
        let is_archive = slot.name == ARCHIVE_SLOT;
        let is_own = is_archive || slot.is_for_peer;
        // The primary reports the slots that a standby merely mirrors.
        let is_mirrored = survey.is_standby && (is_own || slot.is_synced);
        let has_peers = survey.slots.iter().any(|other| other.is_for_peer);

        let mut problems = Vec::new();
        if is_mirrored && slot.is_temporary {
            problems.push(Self::Unsynchronized);
        }
        if is_mirrored || slot.is_temporary {
            return problems;
        }
        if slot.is_invalidated && !is_own {
            return vec![Self::Invalidated];
        }
        if is_archive && kept > cap / 4 {
            problems.push(Self::ArchiveBehind);
        } else if kept > cap / 2 {
            problems.push(if is_own { Self::PeerBehind } else { Self::ConsumerBehind });
        }
        let predates_primary = slot.restart.is_some() && slot.restart <= survey.fork;
        if survey.is_standby && predates_primary && slot.holds_rows && !slot.is_active {
            problems.push(Self::Stranded);
        }
        if slot.is_logical && !slot.is_failover && !survey.is_standby && has_peers && !copies_table(&slot.name) {
            problems.push(if survey.lacks_failover_slots { Self::NoFailoverInVersion } else { Self::NoFailover });
        }
        problems
    }

    fn tolerated_for(self) -> Duration {
        match self {
            Self::Invalidated => Duration::ZERO,
            Self::Unsynchronized => SYNCHRONIZED_WITHIN,
            Self::ArchiveBehind
            | Self::PeerBehind
            | Self::ConsumerBehind
            | Self::Stranded
            | Self::NoFailover
            | Self::NoFailoverInVersion => RAISE_AFTER,
        }
    }

    fn condition(self) -> &'static str {
        match self {
            Self::ArchiveBehind => ARCHIVE_FALLING_BEHIND,
            Self::PeerBehind | Self::ConsumerBehind | Self::Stranded => SLOT_RETAINS_WAL,
            Self::Invalidated => SLOT_INVALIDATED,
            Self::Unsynchronized | Self::NoFailover | Self::NoFailoverInVersion => LOGICAL_SLOT_UNPROTECTED,
        }
    }

    fn message(self, member: &str, slots: &str) -> String {
        match self {
            Self::ArchiveBehind => {
                "the WAL that is not archived exceeds a quarter of max_slot_wal_keep_size, and at that \
                limit the archive gets a gap: check the backup destination and the log of the primary's pilot"
                    .to_owned()
            }
            Self::PeerBehind => format!(
                "a standby is down or behind by over half of max_slot_wal_keep_size ({slots}), and at that limit it is \
                 cloned again: find it with `pilot status`"
            ),
            Self::ConsumerBehind => format!(
                "over half of max_slot_wal_keep_size is kept for {slots}, and at that limit a slot is invalidated: start \
                 its consumer, or drop it with pg_drop_replication_slot()"
            ),
            Self::Stranded => format!(
                "{member} has {slots}, unread since the primary changed, which keeps WAL and holds back the primary's \
                 VACUUM: run pg_drop_replication_slot() on that standby, or connect the consumer to it"
            ),
            Self::Invalidated => format!(
                "PostgreSQL has invalidated {slots}, so a consumer has missed changes: drop the slot with \
                 pg_drop_replication_slot(), and initialize the consumer again"
            ),
            Self::Unsynchronized => format!(
                "a failover to {member} would lose logical {slots}: it is synchronized only once the consumer makes \
                 progress, so check that the consumer runs"
            ),
            Self::NoFailoverInVersion => format!(
                "a failover, switchover or rolling restart would lose logical {slots}: upgrade to PostgreSQL 17 or \
                 later, which has failover slots, or initialize the consumer again each time"
            ),
            Self::NoFailover => format!(
                "a failover or switchover would lose logical {slots}: set `failover = true` in the subscription, or in \
                 the consumer that creates the slot"
            ),
        }
    }
}

/// Whether a subscription has made this slot for the first copy of a table. It never has `failover`.
fn copies_table(name: &str) -> bool {
    name.starts_with("pg_") && name.contains("_sync_")
}

/// Raises the problems that last.
#[derive(Debug, Default)]
pub(crate) struct Alarms {
    /// The pod's name.
    member: String,
    /// When each slot's problem was first seen.
    since: BTreeMap<(Problem, String), Instant>,
}

impl Alarms {
    pub(crate) fn of(member: &str) -> Self {
        Self { member: member.to_owned(), ..Self::default() }
    }

    /// The messages of all slot conditions that hold, by type.
    pub(crate) fn conditions(&mut self, survey: &Survey, now: Instant) -> BTreeMap<String, String> {
        let before = std::mem::take(&mut self.since);
        let mut lasting: BTreeMap<Problem, Vec<&str>> = BTreeMap::new();
        for slot in &survey.slots {
            for problem in Problem::of(slot, survey) {
                let key = (problem, slot.name.clone());
                let since = before.get(&key).copied().unwrap_or(now);
                self.since.insert(key, since);
                if now.duration_since(since) >= problem.tolerated_for() {
                    lasting.entry(problem).or_default().push(&slot.name);
                }
            }
        }
        let mut conditions = BTreeMap::new();
        for (problem, names) in lasting {
            conditions.insert(problem.condition().to_owned(), problem.message(&self.member, &list(&names)));
        }
        conditions
    }
}

fn list(names: &[&str]) -> String {
    match names {
        [name] => format!("slot {name}"),
        _ if names.len() > MOST_NAMES => format!("slots {} and others", names[..MOST_NAMES].join(", ")),
        _ => format!("slots {}", names.join(" and ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use election::Lsn;

    const CAP: u64 = 1000;

    fn keeping(name: &str, bytes: u64) -> Listed {
        Listed { name: name.to_owned(), restart: Some(Lsn(CAP - bytes)), ..Listed::default() }
    }

    fn peer(bytes: u64) -> Listed {
        Listed { is_for_peer: true, ..keeping("peer", bytes) }
    }

    fn logical(name: &str) -> Listed {
        Listed { is_logical: true, ..keeping(name, 0) }
    }

    fn primary(slots: Vec<Listed>) -> Survey {
        Survey { reached: Some(Lsn(CAP)), cap: Some(CAP), slots, ..Survey::default() }
    }

    fn standby(slots: Vec<Listed>) -> Survey {
        Survey { is_standby: true, ..primary(slots) }
    }

    fn after(seconds: u64, survey: &Survey) -> BTreeMap<String, String> {
        let mut alarms = Alarms::default();
        let now = Instant::now();
        alarms.conditions(survey, now);
        alarms.conditions(survey, now + Duration::from_secs(seconds))
    }

    #[test]
    fn archive_is_reported_at_a_quarter_of_the_cap() {
        assert!(after(60, &primary(vec![keeping(ARCHIVE_SLOT, 250), peer(500)])).is_empty());
        let behind = primary(vec![keeping(ARCHIVE_SLOT, 251)]);
        assert!(after(9, &behind).is_empty());
        assert!(after(10, &behind)[ARCHIVE_FALLING_BEHIND].contains("backup destination"));
    }

    #[test]
    fn problem_that_returns_waits_again() {
        let behind = primary(vec![peer(600)]);
        let mut alarms = Alarms::default();
        let now = Instant::now();
        alarms.conditions(&behind, now);
        assert!(alarms.conditions(&behind, now + RAISE_AFTER).contains_key(SLOT_RETAINS_WAL));
        assert!(alarms.conditions(&primary(vec![peer(0)]), now + 2 * RAISE_AFTER).is_empty());
        assert!(alarms.conditions(&behind, now + 3 * RAISE_AFTER).is_empty());
    }

    #[test]
    fn standby_reports_only_the_slots_that_it_does_not_mirror() {
        let synced = Listed { is_synced: true, ..keeping("orders", 900) };
        assert!(after(600, &standby(vec![keeping(ARCHIVE_SLOT, 900), peer(900), synced])).is_empty());
        assert!(after(60, &standby(vec![keeping("stale", 900)]))[SLOT_RETAINS_WAL].contains("slot stale"));
    }

    #[test]
    fn invalidated_slot_is_reported_unless_it_is_recreated() {
        let lost = |slot| Listed { is_invalidated: true, restart: None, ..slot };
        assert!(after(60, &primary(vec![lost(peer(0)), lost(keeping(ARCHIVE_SLOT, 0))])).is_empty());
        assert!(after(0, &primary(vec![lost(logical("orders"))]))[SLOT_INVALIDATED].contains("slot orders"));
    }

    #[test]
    fn logical_slot_without_failover_is_named_if_there_are_peers() {
        assert!(after(60, &primary(vec![logical("orders")])).is_empty());
        let protected = Listed { is_failover: true, ..logical("safe") };
        let slots =
            vec![logical("a"), protected, logical("pg_16390_sync_16385_7"), logical("b"), logical("c"), peer(0)];
        assert!(after(60, &primary(slots))[LOGICAL_SLOT_UNPROTECTED].contains("slots a, b and others"));
    }

    #[test]
    fn slot_left_on_a_former_primary_is_named_until_it_is_read() {
        let mut survey = standby(vec![Listed { holds_rows: true, ..logical("orders") }]);
        survey.fork = Some(Lsn(CAP));
        assert!(after(60, &survey)[SLOT_RETAINS_WAL].contains("slot orders, unread"));
        survey.fork = Some(Lsn(CAP - 1));
        assert!(after(60, &survey).is_empty());
    }

    #[test]
    fn slot_that_stays_unsynchronized_is_named() {
        let survey = standby(vec![Listed { is_synced: true, is_temporary: true, ..logical("orders") }]);
        assert!(after(60, &survey).is_empty());
        assert!(after(120, &survey)[LOGICAL_SLOT_UNPROTECTED].contains("slot orders"));
    }
}
