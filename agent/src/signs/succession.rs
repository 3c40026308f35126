//! Compares a new primary with the former one, because its own history is that of a replica.

use super::history::{History, MarkKind};
use super::slowdown;
use driver_core::health::signs::Sign;
use protocol::health::bottleneck::Bottleneck;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::ops::RangeBounds;

/// A history as a pilot serves it. A newer pilot may have signs that this one lacks.
#[derive(Deserialize)]
pub(crate) struct Served {
    times: Vec<u64>,
    signs: BTreeMap<String, Vec<Option<f64>>>,
}

impl Served {
    fn copy_to(&self, history: &mut History, times: impl RangeBounds<u64>) {
        let known = self.signs.iter().filter_map(|(name, series)| Some((Sign::deserialize(json!(name)).ok()?, series)));
        let known: Vec<_> = known.collect();
        for (index, time) in self.times.iter().enumerate().filter(|(_, time)| times.contains(time)) {
            let values = known.iter().filter_map(|(sign, series)| Some((*sign, (*series.get(index)?)?)));
            history.record(*time, &values.collect::<Vec<_>>());
        }
    }
}

/// The slowdown across a change of the primary, which began so many seconds ago.
pub(crate) fn slowdown(former: &Served, present: &Served, seconds_ago: u64, event: String) -> Option<Bottleneck> {
    let changed = present.times.last()?.saturating_sub(seconds_ago);
    let mut history = History::default();
    former.copy_to(&mut history, ..changed);
    present.copy_to(&mut history, changed..);
    history.mark(changed, MarkKind::Failover, event);
    slowdown::find(&history)
}
