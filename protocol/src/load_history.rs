//! The hourly load of the last weeks, from which the coordinator forecasts the size.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The hours of a day in UTC.
pub const HOURS_PER_DAY: u64 = 24;
/// How many days a forecast looks back.
pub const DAYS_USED: u64 = 21;
/// Beside those: today, and the day before them, which has some of their hours in a zone east of UTC.
const DAYS_KEPT: usize = DAYS_USED as usize + 2;

/// One measure's peak in each hour of a day. An hour that no coordinator has watched has none.
pub type Peaks = [Option<u32>; HOURS_PER_DAY as usize];

/// What the coordinators have learned. Hours and days are counted from 1970 in UTC, so a change of time zone loses nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoadHistory {
    /// The peaks by day, and by the name of their measure.
    pub days: BTreeMap<u64, BTreeMap<String, Peaks>>,
    /// The last join that a coordinator saw from start to end.
    pub last_join: Option<TimedJoin>,
}

/// How long a join took.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimedJoin {
    /// The hour in which it ended.
    pub hour: u64,
    /// Its duration.
    pub seconds: u64,
}

impl LoadHistory {
    /// Notes a load in this hour. The highest one stays.
    pub fn note(&mut self, hour: u64, measure: &str, load: u32) {
        let day = self.days.entry(hour / HOURS_PER_DAY).or_default();
        let peak = &mut day.entry(measure.to_owned()).or_default()[(hour % HOURS_PER_DAY) as usize];
        *peak = Some(load).max(*peak);
    }

    /// Every peak with its hour and measure, day by day.
    pub fn peaks(&self) -> Vec<(u64, &str, u32)> {
        let mut all = Vec::new();
        for (day, measures) in &self.days {
            for (measure, peaks) in measures {
                for (hour, peak) in (0..).zip(peaks) {
                    let hour = day.saturating_mul(HOURS_PER_DAY).saturating_add(hour);
                    all.extend(peak.map(|load| (hour, measure.as_str(), load)));
                }
            }
        }
        all
    }

    /// Adds what was learned later.
    pub fn merge(&mut self, later: &Self) {
        for (hour, measure, load) in later.peaks() {
            self.note(hour, measure, load);
        }
        self.last_join = later.last_join.or(self.last_join);
    }

    /// Keeps the days that are nearest to this hour. A limit on their age would let one wrong clock erase them all.
    pub fn trim(&mut self, hour: u64) {
        let today = hour / HOURS_PER_DAY;
        while self.days.len() > DAYS_KEPT {
            let Some(farthest) = self.days.keys().copied().max_by_key(|day| day.abs_diff(today)) else { return };
            self.days.remove(&farthest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watch(history: &mut LoadHistory, hours: std::ops::Range<u64>) {
        for hour in hours {
            history.note(hour, "load", 7);
            history.trim(hour);
        }
    }

    #[test]
    fn history_of_a_year_is_no_larger_than_that_of_a_month() {
        let mut history = LoadHistory::default();
        watch(&mut history, 0..365 * 24);
        assert!(history.days.keys().copied().eq(342..365));
    }

    #[test]
    fn clock_that_jumps_years_ahead_and_back_costs_one_day() {
        let mut history = LoadHistory::default();
        watch(&mut history, 0..30 * 24);
        watch(&mut history, 9_000 * 24..9_000 * 24 + 5);
        watch(&mut history, 30 * 24..30 * 24 + 1);
        assert!(history.days.keys().copied().eq(8..=30));
    }

    #[test]
    fn hour_that_two_coordinators_watched_keeps_the_higher_peak() {
        let last_join = Some(TimedJoin { hour: 29, seconds: 60 });
        let mut first = LoadHistory { last_join, ..LoadHistory::default() };
        first.note(30, "load", 9);
        let mut second = LoadHistory::default();
        second.note(30, "load", 4);
        second.note(31, "load", 5);
        first.merge(&second);
        assert_eq!(first.peaks(), [(30, "load", 9), (31, "load", 5)]);
        assert_eq!(first.last_join, last_join);
    }
}
