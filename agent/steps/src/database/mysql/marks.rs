//! Records in the group's own transactions which members may be in it, so that a regroup need not wait for the others.
//!
//! A *mark* is an empty transaction. Its GTID's UUID names a lineage and a member, and the highest number gives that member's
//! [`Place`]. So a mark that is committed late or twice changes nothing.
//!
//! A UUID never leaves `gtid_executed`, and Group Replication sends that whole set with every transaction. So only the first
//! members of a lineage get a UUID. Later ones share one that never shows a departure, and a regroup waits for them.

use super::gtid::{GtidSet, Source};
use super::uuid::Uuid;
use super::view::View;
use policies::assess::departures::member_token;
use protocol::regroup::Departures;
use std::collections::BTreeMap;

/// The middle of `LLLLLLLL-LLLL-8d5a-b10d-TTTTTTTTTTTT`, between the lineage and the member's token.
const MIDDLE: u128 = 0x8d5a_b10d;
const TOKEN_BITS: u32 = 48;
const PLACES: u64 = 3;
/// The token of the members that have no UUID of their own.
const SHARED: u64 = 0;
/// With this many UUIDs in a lineage, a new member gets none.
const MOST_SOURCES: usize = 32;
/// The same for one of the first three members of a group, which a scale-in rarely removes.
const MOST_SOURCES_IN_SMALL_GROUP: usize = 96;
const SMALL_GROUP: usize = 3;

/// The GTID of a mark.
pub type Mark = (Source, u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    /// 1, 4, 7 and so on: it may enter the group at any time.
    Announced,
    /// The primary has seen it in the group since. A server never enters again by itself.
    Entered,
    /// The primary has seen the group without it since.
    Departed,
}

impl Place {
    fn of(number: u64) -> Self {
        match number % PLACES {
            1 => Self::Announced,
            2 => Self::Entered,
            _ => Self::Departed,
        }
    }
}

/// The number of transactions in a set, without the marks of any lineage. A mark commits even under the global read lock.
pub fn count_without_marks(executed: &GtidSet) -> u64 {
    let is_mark =
        |source: &Source| (u128::from_be_bytes(source.uuid().to_bytes()) >> TOKEN_BITS) as u32 == MIDDLE as u32;
    let others = executed.intervals().filter(|(source, _)| !is_mark(source));
    others.map(|(_, numbers)| numbers.end() - numbers.start() + 1).fold(0, u64::saturating_add)
}

/// The marks of one lineage in a GTID set.
#[derive(Debug, Clone, Copy)]
pub struct Marks<'a> {
    /// The lineage, as a report names it.
    pub lineage: u64,
    /// A server's `gtid_executed`.
    pub executed: &'a GtidSet,
}

impl Marks<'_> {
    /// The mark that the primary must have committed before this member starts replication in a group of so many `others`.
    ///
    /// A shared mark is committed too. That proves that this primary is current, so no other has a departure of the member.
    pub fn announcement(self, id: Uuid, others: usize) -> Mark {
        let limit = if others < SMALL_GROUP { MOST_SOURCES_IN_SMALL_GROUP } else { MOST_SOURCES };
        let source = self.source(if self.has_room_for(id, limit) { token(id) } else { SHARED });
        let last = self.executed.last(&source).unwrap_or(0);
        (source, last.next_multiple_of(PLACES) + 1)
    }

    /// Whether this member may announce itself on a primary that is open to clients, or is not.
    ///
    /// A closed one may be a joiner, for which no regroup waits. Its commit could be lost, and leave a departure as the last mark.
    pub fn may_announce(self, id: Uuid, is_open: bool) -> bool {
        is_open || !self.departures().members.contains(&token(id))
    }

    /// The first mark of a member that is in the group without one. Its own pilot commits it, which shows that it announces.
    pub fn first(self, id: Uuid) -> Option<Mark> {
        let source = self.source(token(id));
        let is_due = self.executed.last(&source).is_none() && self.has_room_for(id, MOST_SOURCES);
        is_due.then_some((source, 1))
    }

    /// The marks for the primary to commit. It must read its view after its GTID set.
    pub fn due(self, view: &View) -> Vec<Mark> {
        let mut due = Vec::new();
        for (member, last) in self.highest() {
            let source = self.source(member);
            let is_listed = view.members.iter().any(|listed| token(listed.id) == member);
            let has_moved = match Place::of(last) {
                Place::Announced | Place::Departed => is_listed,
                // A mark that only one member has would make it diverge after an approved start without it.
                Place::Entered => !is_listed && view.online().count() > 1,
            };
            // The numbers that an announcement has skipped would lengthen the GTID set forever.
            let skipped = (1..last).find(|number| !self.executed.has(&source, *number));
            due.extend(skipped.map(|number| (source.clone(), number)));
            if has_moved {
                due.push((source, last + 1));
            }
        }
        due
    }

    /// What a member reports for a regroup.
    pub fn departures(self) -> Departures {
        let mut departed = self.highest();
        departed.retain(|_, last| Place::of(*last) == Place::Departed);
        Departures { size: self.executed.count(), members: departed.into_keys().collect() }
    }

    /// Whether this is the source of some member's marks.
    pub(super) fn has_source(self, source: &Source) -> bool {
        *source == self.source(token_in(source))
    }

    fn has_room_for(self, id: Uuid, limit: usize) -> bool {
        let known = self.highest();
        known.contains_key(&token(id)) || known.len() < limit
    }

    /// The last number of each member, by token.
    fn highest(self) -> BTreeMap<u64, u64> {
        let marks = self.executed.intervals().filter(|(source, _)| self.has_source(source));
        marks.filter_map(|(source, _)| Some((token_in(source), self.executed.last(source)?))).collect()
    }

    fn source(self, token: u64) -> Source {
        let prefix = (u128::from(self.lineage) << u32::BITS) | MIDDLE;
        Source::untagged(Uuid::from_bytes(((prefix << TOKEN_BITS) | u128::from(token)).to_be_bytes()))
    }
}

fn token(id: Uuid) -> u64 {
    member_token(&id.identity())
}

fn token_in(source: &Source) -> u64 {
    let [.., a, b, c, d, e, f] = source.uuid().to_bytes();
    u64::from_be_bytes([0, 0, a, b, c, d, e, f])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::mysql::fixtures::{id, view};

    fn marks(executed: &GtidSet) -> Marks<'_> {
        Marks { lineage: 7, executed }
    }

    fn announce(executed: &mut GtidSet) {
        let (source, number) = marks(executed).announcement(id(2), 2);
        executed.insert(&source, number);
    }

    /// Lets the primary see these members, and returns whether member 2 has departed.
    fn see(executed: &mut GtidSet, members: &[u8]) -> bool {
        for (source, number) in marks(executed).due(&view(1, 1, members)) {
            executed.insert(&source, number);
        }
        marks(executed).departures().members == [token(id(2))]
    }

    /// Lets this member enter a group of `others`, and leave it again.
    fn enter_and_depart(executed: &mut GtidSet, member: u8, others: &[u8]) {
        let (source, number) = marks(executed).announcement(id(member), others.len());
        executed.insert(&source, number);
        see(executed, &[others, &[member]].concat());
        see(executed, others);
    }

    fn has_departed(executed: &GtidSet, member: u8) -> bool {
        marks(executed).departures().members.contains(&token(id(member)))
    }

    #[test]
    fn gtid_set_stops_growing_with_new_members() {
        let executed = &mut GtidSet::default();
        for member in 3..=200 {
            enter_and_depart(executed, member, &[0, 1, 2]);
        }
        assert_eq!(executed.intervals().count(), MOST_SOURCES + 1);
        assert_eq!(marks(executed).departures().members.len(), MOST_SOURCES);
        assert!(!has_departed(executed, 200));
        assert_eq!(marks(executed).first(id(200)), None);

        enter_and_depart(executed, 201, &[0, 1]);
        assert!(has_departed(executed, 201), "one of three members still gets a UUID");
        for member in 100..=200 {
            enter_and_depart(executed, member, &[0, 1]);
        }
        assert_eq!(executed.intervals().count(), MOST_SOURCES_IN_SMALL_GROUP);
    }

    #[test]
    fn departed_member_announces_under_its_own_uuid_in_a_full_set() {
        let executed = &mut GtidSet::default();
        for member in 3..=200 {
            enter_and_depart(executed, member, &[0, 1, 2]);
        }
        assert!(has_departed(executed, 3));
        let (source, number) = marks(executed).announcement(id(3), 3);
        executed.insert(&source, number);
        assert!(!has_departed(executed, 3));
    }

    #[test]
    fn marks_do_not_count_as_commits() {
        let executed = &mut GtidSet::default();
        executed.insert_range(&Source::untagged(id(0)), 1..=5);
        announce(executed);
        assert_eq!((executed.count(), count_without_marks(executed)), (6, 5));
    }

    #[test]
    fn member_departs_only_after_its_announced_entry() {
        let executed = &mut GtidSet::default();
        assert!(!see(executed, &[0, 1, 2]) && !see(executed, &[0, 1]), "it was never announced");
        announce(executed);
        assert!(!see(executed, &[0, 1]) && !see(executed, &[0, 1]), "its start may still be running");
        assert!(!see(executed, &[0, 1, 2]));
        assert!(see(executed, &[0, 1]));
        assert!(Marks { lineage: 8, executed }.departures().members.is_empty());
        assert!(!see(executed, &[0, 1, 2]), "it was started by hand");
    }

    #[test]
    fn late_departure_does_not_undo_an_announcement() {
        let executed = &mut GtidSet::default();
        announce(executed);
        see(executed, &[0, 1, 2]);
        announce(executed);
        assert!(!see(executed, &[0, 1]));
        assert_eq!(executed.to_string(), "00000000-0007-8d5a-b10d-bf73e7464d02:1-4");
    }
}
