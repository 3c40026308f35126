//! The entry `loadHistory`. A day's peaks are one text, such as `- - 40 310 …` with `-` for an unknown hour, because the cluster
//! state gives each number of a list a line of its own.

use crate::load_history::{LoadHistory, Peaks, TimedJoin};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const UNKNOWN: &str = "-";

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct StoredHistory {
    days: BTreeMap<u64, BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_join: Option<TimedJoin>,
}

super::stored_as!(LoadHistory, StoredHistory);

impl From<LoadHistory> for StoredHistory {
    fn from(history: LoadHistory) -> Self {
        Self { days: convert(history.days, write_peaks), last_join: history.last_join }
    }
}

impl From<StoredHistory> for LoadHistory {
    fn from(stored: StoredHistory) -> Self {
        Self { days: convert(stored.days, |text| read_peaks(&text)), last_join: stored.last_join }
    }
}

fn convert<A, B>(days: BTreeMap<u64, BTreeMap<String, A>>, one: fn(A) -> B) -> BTreeMap<u64, BTreeMap<String, B>> {
    let mut converted = BTreeMap::new();
    for (day, measures) in days {
        converted.insert(day, measures.into_iter().map(|(name, peaks)| (name, one(peaks))).collect());
    }
    converted
}

fn write_peaks(peaks: Peaks) -> String {
    peaks.map(|peak| peak.map_or_else(|| UNKNOWN.to_owned(), |load| load.to_string())).join(" ")
}

fn read_peaks(text: &str) -> Peaks {
    let mut words = text.split(' ');
    std::array::from_fn(|_| words.next()?.parse().ok())
}
