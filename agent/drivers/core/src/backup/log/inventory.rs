//! Finds out from listings alone which times can be restored.

use super::segment::{Log, Segment};
use super::{Base, Point};
use crate::backup::{Repository, Result};
use protocol::archive::TimeRange;
use std::collections::BTreeMap;

/// A part of the log without a gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) first: Point,
    pub(super) last: Point,
}

/// The archived parts of each history's log.
#[derive(Debug, Clone, Default)]
pub(super) struct Spans(BTreeMap<String, Vec<Span>>);

impl Spans {
    pub(super) fn add_segments(&mut self, history: &str, segments: &[Segment]) {
        self.add(history, segments.iter().map(|segment| Span { first: segment.first, last: segment.last }));
    }

    pub(super) fn add_all(&mut self, other: &Self) {
        for (history, spans) in &other.0 {
            self.add(history, spans.iter().copied());
        }
    }

    /// Adds spans, and joins those that share an entry.
    fn add(&mut self, history: &str, more: impl Iterator<Item = Span>) {
        let joined = self.0.entry(history.to_owned()).or_default();
        let mut spans = std::mem::take(joined);
        spans.extend(more);
        spans.sort_by_key(|span| span.first.position);
        for span in spans {
            match joined.last_mut() {
                Some(before) if span.first.position <= before.last.position => {
                    if span.last.position > before.last.position {
                        before.last = span.last;
                    }
                }
                Some(_) | None => joined.push(span),
            }
        }
    }

    pub(super) fn around(&self, history: &str, position: u64) -> Option<Span> {
        let holds = |span: &Span| (span.first.position..=span.last.position).contains(&position);
        self.0.get(history)?.iter().copied().find(holds)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Span> {
        self.0.values().flatten()
    }
}

/// A cluster's complete backups and its archived log.
#[derive(Debug, Clone, Default)]
pub(super) struct Inventory {
    /// The backups that have a base, by name and oldest first.
    pub(super) bases: Vec<(String, Base)>,
    pub(super) spans: Spans,
}

impl Inventory {
    /// The times to which a backup can be restored.
    pub(super) fn reach(&self, base: &Base) -> Option<TimeRange> {
        let span = self.spans.around(&base.history, base.point.position)?;
        let range = TimeRange { from: base.point.time, to: span.last.time };
        (range.from <= range.to).then_some(range)
    }

    /// The times to which any backup can be restored, oldest first.
    pub(super) fn ranges(&self) -> Vec<TimeRange> {
        let mut reaches: Vec<TimeRange> = self.bases.iter().filter_map(|(_, base)| self.reach(base)).collect();
        reaches.sort();
        let mut ranges: Vec<TimeRange> = Vec::new();
        for reach in reaches {
            match ranges.last_mut() {
                Some(before) if reach.from <= before.to => before.to = before.to.max(reach.to),
                Some(_) | None => ranges.push(reach),
            }
        }
        ranges
    }

    /// Whether the log leads from a backup to this position, or will reach a backup if it goes on from there.
    pub(super) fn has_base_for(&self, history: &str, position: u64) -> bool {
        let start = self.spans.around(history, position).map_or(position, |span| span.first.position);
        self.bases.iter().any(|(_, base)| base.history == history && base.point.position >= start)
    }
}

impl Repository {
    /// The times to which a cluster's backups can be restored, oldest first. Empty if it has no log archive.
    ///
    /// # Errors
    /// If the destination cannot be read.
    pub async fn restorable(&self, home: &str) -> Result<Vec<TimeRange>> {
        Ok(self.inventory(home).await?.ranges())
    }

    pub(super) async fn inventory(&self, home: &str) -> Result<Inventory> {
        let mut inventory = Inventory::default();
        let mut bases = self.bases(home).await?;
        if bases.is_empty() {
            return Ok(inventory);
        }
        for backup in self.list(home).await? {
            inventory.bases.extend(bases.remove_entry(&backup.marker.name));
        }
        let mut histories: Vec<&str> = inventory.bases.iter().map(|(_, base)| base.history.as_str()).collect();
        histories.sort_unstable();
        histories.dedup();
        for history in histories {
            let log = Log { repository: self, home, history };
            for folder in log.folders().await? {
                inventory.spans.add_segments(history, &log.segments(folder).await?);
            }
        }
        Ok(inventory)
    }
}
