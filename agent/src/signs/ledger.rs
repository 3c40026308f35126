//! Compares readings of the counters of statements and tables. It keeps their hashes and numbers, and no text.

use super::diagnosis::duration;
use super::history::push;
use driver_core::top::totals::{Ranking, Total, Totals};
use driver_core::top::{RANKED, Table};
use serde_json::{Value, json};
use std::collections::{BTreeSet, HashMap, VecDeque};

const READINGS: usize = 3;
/// A ranking covers at least so many seconds, if there is such a reading.
const SHORTEST_WINDOW: u64 = 30;
/// So many rows are listed for each further column of a ranking.
const ALSO_RANKED: usize = 3;
const REMEMBER_SECONDS: u64 = 3600;
/// A statement counts as new for so long after its first call.
const NEW_SECONDS: u64 = 900;
/// The usual time is learned from intervals with so many calls.
const LEAST_CALLS: f64 = 5.0;
/// A mean of up to this multiple of the usual one is ordinary.
const ORDINARY: f64 = 3.0;
const SLOW: f64 = 5.0;
/// A slow statement matters if its additional time keeps this share of a session busy.
const LEAST_EXTRA_LOAD: f64 = 0.05;

type Key = (&'static str, u64);

/// The statement that has lost the most time.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Slowed {
    /// What it is, such as "a statement".
    pub(crate) subject: &'static str,
    /// In Unix seconds.
    pub(crate) since: u64,
    pub(crate) usual_seconds: f64,
    pub(crate) seconds: f64,
}

#[derive(Default)]
pub(crate) struct Ledger {
    /// The oldest first.
    readings: VecDeque<Reading>,
    usual: HashMap<Key, Usual>,
    /// When the new statements appeared. Their usual time says nothing about the time before.
    appeared: HashMap<Key, u64>,
    /// Whether a statement has run between the last two readings.
    pub(crate) is_active: bool,
}

struct Reading {
    time: u64,
    counters: HashMap<Key, Box<[f64]>>,
}

/// How a statement ran while it was not slow.
struct Usual {
    seconds: f64,
    most_calls_a_second: f64,
    seen_at: u64,
    slow_since: Option<u64>,
}

impl Reading {
    /// The growth of the row's counters since this reading. A new or reset row counts whole.
    fn growth(&self, ranking: &Ranking, row: &Total) -> Vec<f64> {
        let counters = row.numbers.iter().take(ranking.counters.len());
        match self.counters.get(&(ranking.name, row.key)) {
            // Sums of decimals may differ in their last digits. A later counter can fall alone, as when an index is dropped.
            Some(before)
                if row.numbers.first().zip(before.first()).is_some_and(|(now, before)| *now >= before - 1e-6) =>
            {
                counters.zip(before).map(|(now, before)| (now - before).max(0.0)).collect()
            }
            Some(_) | None => counters.copied().collect(),
        }
    }
}

impl Usual {
    /// Takes in an interval. Returns since when the statement is slow, if it was in the previous one too.
    fn judge(&mut self, start: u64, end: u64, seconds: f64, calls: f64) -> Option<u64> {
        let length = (end - start) as f64;
        let mean = seconds / calls;
        let rate = calls / length;
        if mean < ORDINARY * self.seconds && calls >= LEAST_CALLS {
            let weight = if mean < self.seconds { 0.5 } else { 0.1 };
            self.seconds += weight * (mean - self.seconds);
            self.most_calls_a_second = self.most_calls_a_second.max(rate);
            self.seen_at = end;
        }
        let extra = mean - self.seconds;
        // A statement that slows down as it is called more often is merely busy.
        let is_slow = mean >= SLOW * self.seconds
            && extra >= 0.001
            && extra * rate >= LEAST_EXTRA_LOAD
            && rate <= 1.5 * self.most_calls_a_second;
        let since = self.slow_since.filter(|_| is_slow);
        self.slow_since = is_slow.then_some(since.unwrap_or(start));
        since
    }
}

impl Ledger {
    /// Adds a reading at this Unix time.
    pub(crate) fn record(&mut self, time: u64, totals: &[Totals]) -> Option<Slowed> {
        self.usual.retain(|_, usual| usual.seen_at + REMEMBER_SECONDS > time);
        self.is_active = false;
        let had_traffic = !self.usual.is_empty();
        let slowed = self.compare(time, totals);
        let mut counters = HashMap::new();
        for Totals { ranking, rows } in totals {
            for row in rows {
                let numbers = row.numbers.iter().take(ranking.counters.len()).copied().collect();
                counters.insert((ranking.name, row.key), numbers);
            }
        }
        self.appeared.retain(|key, since| counters.contains_key(key) && *since + NEW_SECONDS > time);
        if let Some(last) = self.readings.back()
            && had_traffic
        {
            let added = counters.keys().filter(|key| !last.counters.contains_key(key));
            self.appeared.extend(added.map(|key| (*key, last.time)));
        }
        push(&mut self.readings, Reading { time, counters }, READINGS);
        slowed
    }

    fn compare(&mut self, time: u64, totals: &[Totals]) -> Option<Slowed> {
        let last = self.readings.back().filter(|last| last.time < time)?;
        let mut worst: Option<(f64, Slowed)> = None;
        for Totals { ranking, rows } in totals {
            let Some(subject) = ranking.timed else { continue };
            for row in rows {
                let key = (ranking.name, row.key);
                let [seconds, calls, ..] = last.growth(ranking, row)[..] else { continue };
                self.is_active |= calls >= LEAST_CALLS || seconds >= 1.0;
                let Some(usual) = self.usual.get_mut(&key) else {
                    if calls >= LEAST_CALLS {
                        let most_calls_a_second = calls / (time - last.time) as f64;
                        let first =
                            Usual { seconds: seconds / calls, most_calls_a_second, seen_at: time, slow_since: None };
                        self.usual.insert(key, first);
                    }
                    continue;
                };
                let Some(since) = usual.judge(last.time, time, seconds, calls) else { continue };
                let lost = seconds - calls * usual.seconds;
                if worst.is_none_or(|(most, _)| lost > most) {
                    worst =
                        Some((lost, Slowed { subject, since, usual_seconds: usual.seconds, seconds: seconds / calls }));
                }
            }
        }
        worst.map(|(_, slowed)| slowed)
    }

    /// Ranks the rows of a reading that was just taken by their recent growth.
    pub(crate) fn table(&self, time: u64, totals: &Totals) -> Table {
        let ranking = totals.ranking;
        let old_enough = self.readings.iter().rfind(|reading| reading.time + SHORTEST_WINDOW <= time);
        let empty = Reading { time, counters: HashMap::new() };
        let (earlier, window) = match old_enough.or(self.readings.front()) {
            Some(earlier) => (earlier, format!("last {}", duration(time.saturating_sub(earlier.time) as f32))),
            None => (&empty, "since the counters were reset".to_owned()),
        };
        let numbers = |row: &Total| {
            let mut numbers = earlier.growth(ranking, row);
            numbers.extend(row.numbers.iter().skip(ranking.counters.len()));
            numbers
        };
        let numbers: Vec<Vec<f64>> = totals.rows.iter().map(numbers).collect();

        let mut columns = [ranking.counters, ranking.gauges].concat();
        let mut rows = Vec::new();
        for index in highest(ranking, &columns, &numbers) {
            let row = &totals.rows[index];
            let mut cells: Vec<Value> = columns.iter().zip(&numbers[index]).map(|(name, it)| cell(name, *it)).collect();
            if let (Some(_), [seconds, calls, ..]) = (ranking.timed, &numbers[index][..]) {
                let key = (ranking.name, row.key);
                let usual = self.usual.get(&key).map(|usual| 1000.0 * usual.seconds);
                let age = self.appeared.get(&key).map(|since| time.saturating_sub(*since));
                cells.splice(2..2, [json!(1000.0 * seconds / calls), json!(usual), json!(age)]);
            }
            cells.extend(row.labels.iter().map(|label| json!(label)));
            rows.push(Value::Array(cells));
        }
        if ranking.timed.is_some() {
            columns.splice(2..2, ["meanMs", "usualMs", "newForSeconds"]);
        }
        columns.extend(ranking.labels);
        let has_window = !ranking.counters.is_empty();
        let title = if has_window { format!("{}, {window}", ranking.title) } else { ranking.title.to_owned() };
        Table::new(ranking.name, &title, &columns, rows)
    }
}

/// The indexes of the rows to list, in their order.
fn highest(ranking: &Ranking, columns: &[&str], numbers: &[Vec<f64>]) -> Vec<usize> {
    let by = |column: usize, most: usize| {
        let mut indexes: Vec<usize> = (0..numbers.len()).filter(|index| numbers[*index][column] > 1e-6).collect();
        indexes.sort_by(|a, b| numbers[*b][column].total_cmp(&numbers[*a][column]));
        indexes.truncate(most);
        indexes
    };
    let mut listed = by(0, RANKED);
    for column in ranking.also_by.iter().filter_map(|name| columns.iter().position(|column| column == name)) {
        listed.extend(by(column, ALSO_RANKED));
    }
    let mut seen = BTreeSet::new();
    listed.retain(|index| seen.insert(*index));
    listed
}

/// Only times and sizes have decimals.
fn cell(column: &str, number: f64) -> Value {
    let has_decimals = ["seconds", "Seconds", "Mib"].iter().any(|unit| column.ends_with(unit));
    if has_decimals { json!(number) } else { json!(number.round() as u64) }
}
