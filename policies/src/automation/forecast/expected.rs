//! The load that each of the next hours is expected to have.
//!
//! A load is expected if it came twice at that time of day: on the same weekday of the last weeks, or on the last days that are
//! like it. So a single spike or holiday changes nothing, and no day of the week is assumed to be the weekend.

use super::SECONDS_PER_HOUR;
use crate::policy::schedule::Zone;
use protocol::load_history::{DAYS_USED, HOURS_PER_DAY, LoadHistory, Peaks};
use std::collections::{BTreeMap, BTreeSet};

/// How many hours a forecast covers, with the present one.
pub(super) const HOURS_AHEAD: usize = 24;
const DAYS_PER_WEEK: u64 = 7;
/// Two weekdays are alike if the usual load of one is at most this multiple of the other's.
const ALIKE: f64 = 1.25;
/// The mean of a day with fewer known hours says more about the gap than about the day.
const HOURS_OF_A_WHOLE_DAY: usize = 20;

/// The expected loads from one hour on.
#[derive(Debug, Clone)]
pub(super) struct Expected {
    history: LoadHistory,
    zone: Zone,
    hour: u64,
    /// By the name of their measure in the history.
    pub(super) loads: BTreeMap<String, [Option<u32>; HOURS_AHEAD]>,
    /// How many hours they rest on.
    pub(super) learned_hours: usize,
}

impl Expected {
    pub(super) fn of(history: &LoadHistory, zone: &Zone, hour: u64) -> Self {
        let local = |hour: u64| zone.local_hour(hour * SECONDS_PER_HOUR);
        // Hours that are still to come were recorded by a wrong clock.
        let usable = hour.saturating_sub(DAYS_USED * HOURS_PER_DAY)..hour;
        let mut hours = BTreeSet::new();
        // On a local clock, a load keeps its hour when summer time begins or ends.
        let mut by_measure: BTreeMap<&str, LocalDays> = BTreeMap::new();
        for (past, measure, load) in history.peaks() {
            if usable.contains(&past)
                && let Some(local_hour) = local(past)
            {
                hours.insert(past);
                by_measure.entry(measure).or_default().note(local_hour, load);
            }
        }
        let mut loads = BTreeMap::new();
        for (measure, days) in by_measure {
            let usual = days.usual_loads();
            let next = std::array::from_fn(|ahead| days.expected(local(hour + ahead as u64)?, &usual));
            loads.insert(measure.to_owned(), next);
        }
        Self { history: history.clone(), zone: zone.clone(), hour, loads, learned_hours: hours.len() }
    }

    /// Whether [`Self::of`] would give the same again.
    pub(super) fn is_of(&self, history: &LoadHistory, zone: &Zone, hour: u64) -> bool {
        self.hour == hour && self.zone == *zone && self.history == *history
    }
}

/// One measure's peaks, by local day.
#[derive(Default)]
struct LocalDays(BTreeMap<u64, Peaks>);

/// The median of the daily means, by the remainder of the day's number after whole weeks.
type UsualLoads = BTreeMap<u64, f64>;

impl LocalDays {
    fn note(&mut self, hour: u64, load: u32) {
        let peak = &mut self.0.entry(hour / HOURS_PER_DAY).or_default()[(hour % HOURS_PER_DAY) as usize];
        *peak = Some(load).max(*peak);
    }

    fn usual_loads(&self) -> UsualLoads {
        let mut means: BTreeMap<u64, Vec<f64>> = BTreeMap::new();
        for (day, peaks) in &self.0 {
            let known: Vec<f64> = peaks.iter().flatten().copied().map(f64::from).collect();
            if known.len() >= HOURS_OF_A_WHOLE_DAY {
                means.entry(day % DAYS_PER_WEEK).or_default().push(known.iter().sum::<f64>() / known.len() as f64);
            }
        }
        means.into_iter().map(|(weekday, means)| (weekday, median(means))).collect()
    }

    /// The second highest peak that this hour had on similar days.
    fn expected(&self, hour: u64, usual: &UsualLoads) -> Option<u32> {
        let day = hour / HOURS_PER_DAY;
        let mut peaks = Vec::new();
        for (past, of_day) in self.0.range(day.saturating_sub(DAYS_USED)..day) {
            let age = day - past;
            if age.is_multiple_of(DAYS_PER_WEEK) || (age < DAYS_PER_WEEK && are_alike(usual, day, *past)) {
                peaks.extend(of_day[(hour % HOURS_PER_DAY) as usize]);
            }
        }
        peaks.sort_unstable();
        peaks.into_iter().nth_back(1)
    }
}

/// In the first week, a weekday that has not been seen yet is taken to be like the others.
fn are_alike(usual: &UsualLoads, day: u64, other: u64) -> bool {
    match (usual.get(&(day % DAYS_PER_WEEK)), usual.get(&(other % DAYS_PER_WEEK))) {
        (Some(one), Some(other)) => one.max(*other) <= ALIKE * one.min(*other),
        (None, _) | (_, None) => true,
    }
}

/// Of at least one value.
fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[(values.len() - 1) / 2].midpoint(values[values.len() / 2])
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    /// Monday 2027-03-08. Summer time begins in Berlin 20 days later.
    const MONDAY: u64 = 20_885;
    const QUIET: u32 = 10;
    const BUSY: u32 = 50;

    /// So many days from [`MONDAY`] on, with the load of each day and hour.
    fn history(days: u64, load: impl Fn(u64, u64) -> Option<u32>) -> LoadHistory {
        let mut history = LoadHistory::default();
        for hour in 0..days * 24 {
            if let Some(load) = load(hour / 24, hour % 24) {
                history.note(MONDAY * 24 + hour, "load", load);
            }
        }
        history
    }

    fn busy_if(is_busy: bool) -> Option<u32> {
        Some(if is_busy { BUSY } else { QUIET })
    }

    fn office(hour: u64) -> bool {
        (8..17).contains(&hour)
    }

    fn expected(history: &LoadHistory, zone: &str, day: u64) -> [Option<u32>; HOURS_AHEAD] {
        let expected = Expected::of(history, &Zone::parse(zone).unwrap(), (MONDAY + day) * 24);
        expected.loads.get("load").copied().unwrap_or_default()
    }

    fn busy_in(hours: Range<usize>) -> [Option<u32>; HOURS_AHEAD] {
        std::array::from_fn(|hour| busy_if(hours.contains(&hour)))
    }

    #[test]
    fn load_is_expected_once_it_came_on_two_days() {
        let history = history(2, |_, hour| busy_if(office(hour)));
        assert_eq!(expected(&history, "UTC", 1), [None; HOURS_AHEAD]);
        assert_eq!(expected(&history, "UTC", 2), busy_in(8..17));
    }

    #[test]
    fn weekend_is_learned_on_whichever_days_it_falls() {
        for weekend in [[5, 6], [4, 5]] {
            let history = history(14, |day, hour| busy_if(office(hour) && !weekend.contains(&(day % 7))));
            for day in 7..14 {
                let hours = if weekend.contains(&(day % 7)) { 0..0 } else { 8..17 };
                assert_eq!(expected(&history, "UTC", day), busy_in(hours), "day {day} with {weekend:?}");
            }
        }
    }

    #[test]
    fn single_spike_and_single_holiday_change_nothing() {
        let spike = history(21, |day, hour| busy_if(office(hour) || (day, hour) == (14, 3)));
        let holiday = history(21, |day, hour| busy_if(office(hour) && day != 14));
        for history in [spike, holiday] {
            assert_eq!(expected(&history, "UTC", 21), busy_in(8..17));
        }
    }

    #[test]
    fn weekly_peak_is_expected_only_on_its_weekday() {
        let history = history(22, |day, hour| busy_if(day.is_multiple_of(7) && hour == 9));
        assert_eq!(expected(&history, "UTC", 21), busy_in(9..10));
        assert_eq!(expected(&history, "UTC", 22), busy_in(0..0));
    }

    #[test]
    fn new_daily_load_is_expected_after_two_days_and_forgotten_after_two_weeks() {
        let begun = history(21, |day, hour| busy_if(office(hour) && day >= 19));
        assert_eq!(expected(&begun, "UTC", 21), busy_in(8..17));
        let ended = history(35, |day, hour| busy_if(office(hour) && day < 21));
        assert_eq!(expected(&ended, "UTC", 35), busy_in(0..0));
    }

    #[test]
    fn load_keeps_its_local_hour_when_summer_time_begins() {
        let history = history(20, |_, hour| busy_if(office(hour)));
        assert_eq!(expected(&history, "Europe/Berlin", 21), busy_in(7..16));
        assert_eq!(expected(&history, "UTC", 21), busy_in(8..17));
    }

    #[test]
    fn gap_is_no_quiet_time_and_old_or_future_hours_count_for_nothing() {
        let history = history(21, |day, hour| busy_if(office(hour)).filter(|_| !(12..19).contains(&day)));
        assert_eq!(expected(&history, "UTC", 21), busy_in(8..17));
        assert_eq!(expected(&history, "UTC", 42), [None; HOURS_AHEAD]);
        assert_eq!(expected(&history, "UTC", 0), [None; HOURS_AHEAD]);
    }
}
