//! Finds out from listings alone which times can be restored.

use super::segment::{Log, Segment};
use super::{Base, Point};
use crate::backup::timeline::{Period, Timeline};
use crate::backup::{Repository, Result};
use protocol::archive::TimeRange;
use std::collections::BTreeMap;
use std::sync::Arc;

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
    pub(super) timeline: Timeline,
    /// What the listing of each folder showed, by history and folder.
    folders: Arc<BTreeMap<(String, u64), Vec<Span>>>,
}

impl Inventory {
    /// The times to which a backup can be restored.
    pub(super) fn reach(&self, base: &Base) -> Option<TimeRange> {
        let span = self.spans.around(&base.history, base.point.position)?;
        let range = TimeRange { from: base.point.time, to: span.last.time };
        (range.from <= range.to).then_some(range)
    }

    /// The part of that in which this site took the writes.
    fn served(&self, base: &Base) -> Option<TimeRange> {
        let mut range = self.reach(base)?;
        let fence = self.timeline.fence_of(&base.history, base.point.time);
        range.to = range.to.min(fence.map_or(u64::MAX, Period::complete_until));
        if let Some((_, replaced)) = self.timeline.replaced_by {
            range.to = range.to.min(replaced);
        }
        (range.from <= range.to).then_some(range)
    }

    /// The times to which any backup can be restored, oldest first.
    pub(super) fn ranges(&self) -> Vec<TimeRange> {
        let mut reaches: Vec<TimeRange> = self.bases.iter().filter_map(|(_, base)| self.served(base)).collect();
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
        Ok(self.inventory(home, None).await?.ranges())
    }

    /// Lists the archive. With an `earlier` inventory, the folders that end before the newest backup are taken from that.
    pub(super) async fn inventory(&self, home: &str, earlier: Option<&Inventory>) -> Result<Inventory> {
        self.inventory_of(home, self.complete_bases(home).await?, earlier).await
    }

    pub(super) async fn inventory_of(
        &self,
        home: &str,
        bases: Vec<(String, Base)>,
        earlier: Option<&Inventory>,
    ) -> Result<Inventory> {
        // With other backups, a folder may have been pruned, or may have grown since it was listed.
        let earlier = earlier.filter(|earlier| earlier.bases == bases);
        let newest: BTreeMap<&str, u64> =
            bases.iter().map(|(_, base)| (base.history.as_str(), base.point.position)).collect();
        let mut spans = Spans::default();
        let mut listed = BTreeMap::new();
        for (history, position) in newest {
            let log = Log { repository: self, home, history };
            let folders = log.folders().await?;
            for (index, &folder) in folders.iter().enumerate() {
                let key = (history.to_owned(), folder);
                let known = |folder: u64| earlier?.folders.get(&(history.to_owned(), folder));
                // A second writer may still fill the folder before the current one.
                let is_closed =
                    folders.get(index + 2).is_some_and(|later| *later <= position && known(*later).is_some());
                let own = match known(folder) {
                    Some(own) if is_closed => own.clone(),
                    Some(_) | None => {
                        let mut own = Spans::default();
                        own.add_segments(history, &log.segments(folder).await?);
                        own.all().copied().collect()
                    }
                };
                spans.add(history, own.iter().copied());
                listed.insert(key, own);
            }
        }
        let timeline = self.timeline(home).await?;
        Ok(Inventory { bases, spans, timeline, folders: Arc::new(listed) })
    }
}
