//! How long before an hour its members start to join.

use super::SECONDS_PER_HOUR;
use std::time::Duration;

/// Time for a new pod to start, and for a join that is a little slower than the last.
const BUFFER: Duration = Duration::from_mins(5);
/// Members stay if they would have to start to join again within this time. It also covers a join that was quicker than expected.
const NOT_WORTH_LEAVING: Duration = Duration::from_hours(1);

/// The expected sizes, and the time that it takes to reach them.
pub(super) struct Lead<'a> {
    /// The size for each hour, from the present one on.
    pub(super) sizes: &'a [Option<u32>],
    /// How much of the present hour has passed.
    pub(super) elapsed: Duration,
    /// How long one join takes. Joins run one after another.
    pub(super) join: Duration,
    /// The wait between one scale-out and the next.
    pub(super) cooldown: Duration,
}

impl Lead<'_> {
    /// The size that a cluster of so many members must start to grow to now, if any.
    pub(super) fn add_up_to(&self, members: u32) -> Option<u32> {
        let over_before_a_join = (self.elapsed + self.join).as_secs() / SECONDS_PER_HOUR;
        let mut chosen = None;
        for (time_left, size) in self.hours().skip(over_before_a_join as usize) {
            let Some(size) = size.filter(|size| *size > chosen.unwrap_or(members)) else { continue };
            // A later hour is taken along if a scale-out of its own would come too late.
            let wait = if chosen.is_some() { self.cooldown } else { Duration::ZERO };
            if time_left <= self.joins(members, size) + wait + BUFFER {
                chosen = Some(size);
            }
        }
        chosen
    }

    /// The size that a scale-in must leave. The cluster could otherwise shrink to `least`.
    pub(super) fn keep(&self, least: u32) -> u32 {
        let mut keep = 0;
        let mut smallest = u32::MAX;
        for (time_left, size) in self.hours() {
            smallest = smallest.min(size.unwrap_or(least));
            if let Some(size) = size
                && time_left <= self.joins(smallest, size) + self.cooldown + NOT_WORTH_LEAVING
            {
                keep = keep.max(size);
            }
        }
        keep
    }

    /// The time until each hour begins, with its size.
    fn hours(&self) -> impl Iterator<Item = (Duration, Option<u32>)> {
        let time_left = move |ahead: u64| Duration::from_secs(ahead * SECONDS_PER_HOUR).saturating_sub(self.elapsed);
        (0..).map(time_left).zip(self.sizes.iter().copied())
    }

    fn joins(&self, from: u32, to: u32) -> Duration {
        self.join * to.saturating_sub(from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lead(sizes: &[Option<u32>], minute: u64) -> Lead<'_> {
        let join = Duration::from_mins(20);
        Lead { sizes, elapsed: Duration::from_mins(minute), join, cooldown: Duration::from_mins(5) }
    }

    #[test]
    fn scale_out_starts_early_by_all_of_its_joins() {
        let sizes = [3, 3, 7].map(Some);
        assert_eq!([34, 35].map(|minute| lead(&sizes, minute).add_up_to(3)), [None, Some(7)]);
        assert_eq!([34, 35].map(|minute| lead(&sizes[1..], minute).add_up_to(6)), [None, Some(7)]);
        assert_eq!(lead(&sizes, 59).add_up_to(7), None);
    }

    #[test]
    fn no_member_is_added_for_an_hour_that_ends_before_it_arrives() {
        let sizes = [7, 3].map(Some);
        assert_eq!([39, 40].map(|minute| lead(&sizes, minute).add_up_to(3)), [Some(7), None]);
    }

    #[test]
    fn later_hour_is_taken_along_if_the_cooldown_would_delay_it() {
        let sizes = [3, 5, 7].map(Some);
        assert_eq!(lead(&sizes, 15).add_up_to(3), Some(5));
        let slow = Lead { cooldown: Duration::from_mins(30), ..lead(&sizes, 15) };
        assert_eq!(slow.add_up_to(3), Some(7));
    }

    #[test]
    fn members_that_came_early_are_kept_and_a_long_lull_is_used() {
        assert_eq!(lead(&[3, 3, 7].map(Some), 35).keep(3), 7);
        assert_eq!(lead(&[Some(3), None, Some(7)], 35).keep(3), 7);
        assert_eq!(lead(&[5, 5, 7].map(Some), 0).keep(3), 5);
        assert_eq!(lead(&[None, None], 0).keep(3), 0);
    }
}
