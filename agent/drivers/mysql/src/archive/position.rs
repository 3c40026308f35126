//! Orders the transactions of a lineage alike on every member.
//!
//! A transaction's *position* has its group's generation in the upper bits and its GTID's number in the lower. A group numbers
//! transactions in the order in which it certifies them, which is also the order in which secondaries apply them.
//!
//! Transactions with a tag or with another UUID have no position.

use std::ops::RangeInclusive;
use steps::database::mysql::group::{GroupName, Lineage};
use steps::database::mysql::gtid::{GtidSet, Source};

/// The position before a lineage's first transaction.
pub(super) const BEGINNING: u64 = 0;
/// Part of the stored form.
const NUMBER_BITS: u32 = 42;
const LAST_NUMBER: u64 = (1 << NUMBER_BITS) - 1;
const LAST_GENERATION: u64 = u64::MAX >> NUMBER_BITS;

/// Whether the transactions of this group have positions.
pub(super) fn fits(group: GroupName) -> bool {
    group.generation() <= LAST_GENERATION
}

/// The position of a transaction, if it has one in this lineage.
pub(super) fn of(lineage: Lineage, source: &Source, number: u64) -> Option<u64> {
    let group = GroupName::from_uuid(source.uuid())?;
    if group.lineage() != lineage || !source.tag().is_empty() || !fits(group) || number > LAST_NUMBER {
        return None;
    }
    Some((group.generation() << NUMBER_BITS) | number)
}

/// The GTID at a position, for messages.
pub(super) fn gtid(lineage: Lineage, position: u64) -> String {
    format!("{}:{}", GroupName::new(lineage, position >> NUMBER_BITS), position & LAST_NUMBER)
}

/// Whether a member's transactions lead up to a position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Reached,
    /// It has yet to commit that transaction, or an earlier one.
    Awaited,
    /// It has gone on without it, as after `RESET BINARY LOGS AND GTIDS`.
    Lost,
}

/// The positions in a GTID set, in order.
#[derive(Debug)]
pub(super) struct Positions(Vec<RangeInclusive<u64>>);

impl Positions {
    pub(super) fn new(lineage: Lineage, set: &GtidSet) -> Self {
        let mut ranges = Vec::new();
        for (source, numbers) in set.intervals() {
            if let Some(first) = of(lineage, source, *numbers.start())
                && let Some(last) = of(lineage, source, LAST_NUMBER.min(*numbers.end()))
            {
                ranges.push(first..=last);
            }
        }
        ranges.sort_by_key(|range| *range.start());
        Self(ranges)
    }

    pub(super) fn highest(&self) -> u64 {
        self.0.last().map_or(BEGINNING, |range| *range.end())
    }

    /// The last position before which nothing can be added any more.
    ///
    /// A hole in the newest generation is a commit in progress. One in an older generation is a commit that an outage has
    /// prevented: each group starts from a member that has everything.
    pub(super) fn settled(&self) -> u64 {
        let first_of_newest = (self.highest() & !LAST_NUMBER) + 1;
        let last = self.0.iter().rfind(|range| *range.start() <= first_of_newest);
        last.map_or(BEGINNING, |range| *range.end())
    }

    /// `primary_of` is the group whose primary the member is. It has all that the groups before that have committed.
    pub(super) fn reach(&self, position: u64, primary_of: Option<GroupName>) -> Reach {
        let is_present = position == BEGINNING || self.0.iter().any(|range| range.contains(&position));
        let is_settled = position <= self.settled();
        let is_of_earlier_group = primary_of.is_some_and(|group| position >> NUMBER_BITS < group.generation());
        if is_present && is_settled {
            Reach::Reached
        } else if !is_present && (is_settled || is_of_earlier_group) {
            Reach::Lost
        } else {
            Reach::Awaited
        }
    }

    /// The position that follows this one, once it is settled.
    pub(super) fn after(&self, position: u64) -> Option<u64> {
        let range = self.0.iter().find(|range| *range.end() > position)?;
        let next = (position + 1).max(*range.start());
        if next > self.settled() {
            return None;
        }
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archive::testing::{at, group, lineage};

    fn positions(text: &str) -> Positions {
        Positions::new(lineage(), &text.parse().unwrap())
    }

    #[test]
    fn hole_is_awaited_until_a_later_generation_commits() {
        let open = positions(&format!("{}:1-2:4", group(1)));
        assert_eq!(open.after(BEGINNING), Some(at(1, 1)));
        assert_eq!(open.after(at(1, 2)), None);
        assert_eq!(open.settled(), at(1, 2));

        let closed = positions(&format!("{}:1-2:4,{}:1", group(1), group(3)));
        assert_eq!(closed.after(at(1, 2)), Some(at(1, 4)));
        assert_eq!(closed.after(at(1, 4)), Some(at(3, 1)));
        assert_eq!(closed.after(at(3, 1)), None);
    }

    #[test]
    fn new_generation_starts_with_its_first_number() {
        assert_eq!(positions(&format!("{}:1-2,{}:2", group(1), group(2))).settled(), at(1, 2));
    }

    #[test]
    fn position_is_lost_after_a_reset_and_awaited_in_a_backlog() {
        let behind = positions(&format!("{}:1-4:6", group(1)));
        assert_eq!(behind.reach(at(1, 4), Some(group(1))), Reach::Reached);
        assert_eq!(behind.reach(at(1, 5), Some(group(1))), Reach::Awaited);
        assert_eq!(behind.reach(at(1, 6), Some(group(1))), Reach::Awaited);
        assert_eq!(behind.reach(at(1, 9), None), Reach::Awaited);
        assert_eq!(behind.reach(at(1, 9), Some(group(2))), Reach::Lost);

        assert_eq!(positions("").reach(BEGINNING, Some(group(2))), Reach::Reached);
        assert_eq!(positions("").reach(at(1, 9), Some(group(2))), Reach::Lost);
        assert_eq!(positions(&format!("{}:1", group(2))).reach(at(1, 9), None), Reach::Lost);
    }

    #[test]
    fn tags_and_other_lineages_have_no_position() {
        let restored_from = GroupName::new(Lineage::derive("other"), 9);
        assert_eq!(positions(&format!("{}:tag:1-5,{restored_from}:1-7", group(1))).highest(), BEGINNING);
    }

    #[test]
    fn stored_positions_keep_their_layout() {
        assert_eq!(at(3, 5), 0x0000_0c00_0000_0005);
        assert_eq!(gtid(lineage(), at(3, 5)), format!("{}:5", group(3)));
    }
}
