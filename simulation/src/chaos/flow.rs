//! Measures how long writes stopped or crawled.

use std::ops::Range;
use std::time::Duration;

/// This long without a commit is a pause. Pauses that are less than this apart form one gap, so a trickle does not end it.
const PAUSE: Duration = Duration::from_secs(1);
/// Writes have resumed once there was no pause for this long.
const STEADY_FOR: Duration = Duration::from_secs(3);

/// How commits went in a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Flow {
    pub(crate) longest_gap: Duration,
    /// Whether commits were steady at its end.
    pub(crate) is_steady: bool,
}

impl Flow {
    /// `commits` are the times of the acknowledgements, in order.
    pub(crate) fn of(commits: &[Duration], period: Range<Duration>) -> Self {
        let mut longest_gap = Duration::ZERO;
        let mut gap = period.start..period.start;
        let mut previous = period.start;
        for time in commits.iter().copied().filter(|time| period.contains(time)).chain([period.end]) {
            if time - previous >= PAUSE {
                if previous - gap.end >= PAUSE {
                    gap.start = previous;
                }
                gap.end = time;
            }
            longest_gap = longest_gap.max(time - previous).max(gap.end - gap.start);
            previous = time;
        }
        Self { longest_gap, is_steady: period.end - gap.end >= STEADY_FOR }
    }
}

/// The longest time without a commit in a period. `commits` are in order.
pub(crate) fn longest_pause(commits: &[Duration], period: Range<Duration>) -> Duration {
    let inside = commits.iter().copied().filter(|time| period.contains(time));
    let starts = [period.start].into_iter().chain(inside.clone());
    starts.zip(inside.chain([period.end])).map(|(start, end)| end - start).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Times are in tenths of a second, and the period is the first minute.
    fn flow(commits: impl Iterator<Item = u64>) -> (u128, bool) {
        let commits: Vec<Duration> = commits.map(|tenths| Duration::from_millis(100 * tenths)).collect();
        let flow = Flow::of(&commits, Duration::ZERO..Duration::from_secs(60));
        (flow.longest_gap.as_millis() / 100, flow.is_steady)
    }

    #[test]
    fn gap_may_begin_late_or_never_end() {
        assert_eq!(flow(0..600), (1, true));
        assert_eq!(flow((0..=100).chain(220..600)), (120, true));
        assert_eq!(flow((0..=100).chain(700..800)), (500, false));
        assert_eq!(flow(0..0), (600, false));
    }

    #[test]
    fn bursts_between_stalls_do_not_end_a_gap() {
        let bursts = (0..300).filter(|tenths| tenths % 20 < 3);
        assert_eq!(flow(bursts.chain(300..600)), (300, true));
    }

    #[test]
    fn steady_commits_separate_two_gaps() {
        assert_eq!(flow((50..=100).chain(180..600)), (80, true));
    }
}
