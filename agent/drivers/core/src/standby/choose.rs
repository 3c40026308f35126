//! Decides from which backup a copy is staged, and when it is ready for a promotion.

use crate::backup::log::{Base, DISORDER};
use crate::backup::site::Notice;
use protocol::standby::PromotionGoal;

/// A backup, or a copy that was made from it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Place<'a> {
    pub(super) generation: u32,
    pub(super) end: &'a Base,
}

/// Why a copy may be replaced within its history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    None,
    /// A newer backup shortens its promotion.
    Newer,
    /// The log does not continue it.
    Stuck,
    /// The server fails on it, or it is past the time of a promotion.
    Unusable,
}

/// The generation of the backup to stage. The backups are oldest first, and no commit after `target` is wanted yet.
pub(super) fn backup(
    backups: &[Place<'_>],
    copy: Option<(Place<'_>, Need)>,
    target: u64,
    history: Option<&str>,
) -> Option<u32> {
    let is_due = |backup: &&Place<'_>| backup.end.point.time <= target;
    let Some((copy, need)) = copy else {
        // An earlier history may be from before the source was a standby itself.
        let mut present = backups.iter().filter(|backup| history.is_none_or(|history| backup.end.history == history));
        return present.clone().rfind(is_due).or_else(|| present.next()).map(|backup| backup.generation);
    };
    let is_after_copy = |backup: &&Place<'_>| {
        backup.end.history == copy.end.history && backup.end.point.position > copy.end.point.position
    };
    let newest = match backups.iter().rfind(is_due) {
        Some(newest) => newest,
        // The source keeps its backups for less than the delay.
        None if need == Need::Stuck => backups.first().filter(is_after_copy)?,
        None => return None,
    };
    let is_newer = newest.generation > copy.generation;
    let helps = match need {
        Need::Unusable => true,
        _ if newest.end.history != copy.end.history => is_newer,
        Need::Stuck => is_after_copy(&newest),
        Need::Newer => is_newer,
        Need::None => false,
    };
    helps.then_some(newest.generation)
}

/// Whether the source has stopped its clients for this promotion, and the copy has all their commits.
pub(super) fn is_handed_over(notice: &Notice, token: &str, copy: &Base) -> bool {
    let Some(hand_over) = &notice.hand_over else { return false };
    hand_over.successor == token && notice.history == copy.history && copy.point.position >= hand_over.position
}

/// The time up to which a log is known, once it has gone on to an entry of the time `seen`.
///
/// Times are slightly out of order, so the latest counts. But one in the future gives way when the source's clock returns.
pub(super) fn latest(known: u64, seen: u64, now: u64) -> u64 {
    let has_returned = known > now.max(seen).saturating_add(DISORDER);
    if has_returned { seen } else { known.max(seen) }
}

/// Whether a copy with the commits up to `applied` meets a goal in time. `progress` is `None` if it cannot advance.
pub(super) fn has_reached(goal: PromotionGoal, applied: u64, progress: Option<Progress>, now: u64) -> bool {
    match goal {
        PromotionGoal::HandOver => false,
        _ if progress == Some(Progress::Advanced) => false,
        // The approved commit was dated by a clock that has returned since.
        PromotionGoal::AtLeast(time) if time > now.saturating_add(DISORDER) && progress == Some(Progress::AtEnd) => {
            true
        }
        PromotionGoal::AtLeast(time) => applied >= time,
        PromotionGoal::Until(time) => applied == time || applied < time && progress == Some(Progress::AtLimit),
    }
}

/// How a step has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    Advanced,
    /// The next entry is later than the limit.
    AtLimit,
    /// The archive has nothing more, or has a gap here.
    AtEnd,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::log::Point;
    use crate::backup::site::HandOver;

    fn at(history: &str, position: u64) -> Base {
        Base::new(history.to_owned(), Point::new(position, 0, position))
    }

    /// Backups 1 and 2 are at 10 and 20. Backup 3 starts a new history at 30.
    fn chosen(copy: Option<(u64, Need)>, target: u64, history: Option<&str>) -> Option<u32> {
        let bases = [at("a", 10), at("a", 20), at("b", 30)];
        let backups: Vec<Place<'_>> =
            bases.iter().zip(1..).map(|(end, generation)| Place { generation, end }).collect();
        let end = &at("a", copy.map_or(0, |(position, _)| position));
        backup(&backups, copy.map(|(_, need)| (Place { generation: 1, end }, need)), target, history)
    }

    #[test]
    fn first_copy_respects_the_delay_within_the_present_history() {
        assert_eq!([5, 25, 99].map(|target| chosen(None, target, None)), [Some(1), Some(2), Some(3)]);
        assert_eq!(chosen(None, 25, Some("b")), Some(3));
        assert_eq!(chosen(None, 99, Some("c")), None);
    }

    #[test]
    fn copy_is_replaced_only_by_a_backup_that_helps() {
        assert_eq!(chosen(Some((15, Need::None)), 29, None), None);
        assert_eq!(chosen(Some((15, Need::None)), 30, None), Some(3));
        assert_eq!(chosen(Some((15, Need::Stuck)), 29, None), Some(2));
        assert_eq!(chosen(Some((22, Need::Stuck)), 29, None), None);
        assert_eq!(chosen(Some((22, Need::Newer)), 29, None), Some(2));
        assert_eq!(chosen(Some((22, Need::Unusable)), 15, None), Some(1));
    }

    #[test]
    fn hand_over_needs_the_token_the_history_and_the_position() {
        let hand_over = Some(HandOver { successor: "west.2".to_owned(), position: 20 });
        let notice = Notice { history: "a".to_owned(), fenced: true, hand_over, ..Notice::default() };
        assert!(is_handed_over(&notice, "west.2", &at("a", 20)));
        assert!(!is_handed_over(&notice, "west.5", &at("a", 20)));
        assert!(!is_handed_over(&notice, "west.2", &at("b", 20)));
        assert!(!is_handed_over(&notice, "west.2", &at("a", 19)));
    }

    #[test]
    fn time_of_a_clock_that_was_ahead_gives_way() {
        assert_eq!(latest(3_700_000, 100_000, 101_000), 100_000);
        assert_eq!(latest(100_000, 50_000, 101_000), 100_000);
        assert_eq!(latest(3_700_000, 3_699_000, 101_000), 3_700_000);
        assert!(has_reached(PromotionGoal::AtLeast(3_700_000), 100_000, Some(Progress::AtEnd), 101_000));
        assert!(!has_reached(PromotionGoal::AtLeast(3_700_000), 100_000, None, 101_000));
    }

    #[test]
    fn promotion_has_no_less_than_was_approved() {
        assert!(has_reached(PromotionGoal::AtLeast(10), 10, None, 20));
        assert!(!has_reached(PromotionGoal::AtLeast(10), 9, Some(Progress::AtEnd), 20));
        assert!(has_reached(PromotionGoal::Until(10), 9, Some(Progress::AtLimit), 20));
        assert!(!has_reached(PromotionGoal::Until(10), 9, Some(Progress::AtEnd), 20));
        assert!(!has_reached(PromotionGoal::Until(10), 11, Some(Progress::AtLimit), 20));
    }
}
