//! Finds out from listings alone which times can be restored.

use super::barrier::{self, Barrier};
use super::clock::{Jump, LOOKAHEAD};
use super::segment::Log;
use super::span::{Span, Spans};
use super::{Base, now};
use crate::backup::timeline::{Period, Timeline};
use crate::backup::{Backup, Repository, Result};
use protocol::archive::TimeRange;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Whether backups and segments count although their encryption key is not configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Keyless {
    Included,
    LeftOut,
}

/// The newest backup that was left out, and the ID of its key.
#[derive(Debug, Clone)]
pub(super) struct MissingKey {
    pub(super) backup: String,
    pub(super) id: String,
}

/// A cluster's complete backups and its archived log.
#[derive(Debug, Clone, Default)]
pub(super) struct Inventory {
    /// The backups that have a base, by name and oldest first.
    pub(super) bases: Vec<(String, Base)>,
    pub(super) spans: Spans,
    pub(super) timeline: Timeline,
    pub(super) missing_key: Option<MissingKey>,
    /// The entries that cannot be replayed, by history and in the order of the log.
    barriers: BTreeMap<String, Vec<Barrier>>,
    /// What the listing of each folder showed, by history and folder.
    folders: Arc<BTreeMap<(String, u64), Vec<Span>>>,
}

impl Inventory {
    /// The times to which a backup can be restored.
    pub(super) fn reach(&self, base: &Base) -> Vec<TimeRange> {
        let span = self.spans.around(&base.history, base.point.position);
        span.map(|span| span.reach(base.point)).unwrap_or_default()
    }

    /// The part of that in which this site took the writes, and which a server can replay.
    fn served(&self, base: &Base) -> Vec<TimeRange> {
        let fence = self.timeline.fence_of(&base.history, base.point.time);
        let mut end = fence.map_or(u64::MAX, Period::complete_until);
        if let Some((_, replaced)) = self.timeline.replaced_by {
            end = end.min(replaced);
        }
        if let Some(barrier) = self.barriers_of(&base.history).iter().find(|it| it.position > base.point.position) {
            end = end.min(barrier.until);
        }
        let served = self.reach(base).into_iter().filter(|range| range.from <= end);
        served.map(|range| TimeRange { from: range.from, to: range.to.min(end) }).collect()
    }

    /// The times to which any backup can be restored, oldest first.
    pub(super) fn ranges(&self) -> Vec<TimeRange> {
        let mut reaches: Vec<TimeRange> = self.bases.iter().flat_map(|(_, base)| self.served(base)).collect();
        // A backup that was taken while the clock was far ahead restores only times that no user means.
        let horizon = now().saturating_add(LOOKAHEAD);
        reaches.retain(|reach| reach.from <= horizon);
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

    fn barriers_of(&self, history: &str) -> &[Barrier] {
        self.barriers.get(history).map(Vec::as_slice).unwrap_or_default()
    }

    /// The time of the last entry of a history that cannot be replayed, unless a backup has followed it.
    pub(super) fn barrier_without_backup(&self, history: &str) -> Option<u64> {
        let barrier = self.barriers_of(history).last()?;
        let follows = |base: &Base| base.history == history && base.point.position >= barrier.position;
        (!self.bases.iter().any(|(_, base)| follows(base))).then_some(barrier.time)
    }

    /// The last fall of the clock in the log that leads to this position, unless a backup has followed it.
    pub(super) fn fall_without_backup(&self, history: &str, position: u64) -> Option<Jump> {
        let fall = self.spans.around(history, position)?.last_fall()?;
        let follows = |base: &Base| base.history == history && base.point.position >= fall.position;
        (!self.bases.iter().any(|(_, base)| follows(base))).then_some(fall)
    }
}

impl Repository {
    /// The times to which a cluster's backups can be restored, oldest first. Empty if it has no log archive.
    ///
    /// # Errors
    /// If the destination cannot be read.
    pub async fn restorable(&self, home: &str) -> Result<Vec<TimeRange>> {
        // Listing needs no key, so a user who gives none asks what the archive holds.
        let keyless = if self.keys.ids().is_empty() { Keyless::Included } else { Keyless::LeftOut };
        Ok(self.inventory_of(home, self.intact_bases(home).await?, None, keyless).await?.ranges())
    }

    /// Lists what the configured keys can restore. With an `earlier` inventory, the folders that end before the newest backup are taken from that.
    pub(super) async fn inventory(&self, home: &str, earlier: Option<&Inventory>) -> Result<Inventory> {
        self.inventory_of(home, self.intact_bases(home).await?, earlier, Keyless::LeftOut).await
    }

    pub(super) async fn inventory_of(
        &self,
        home: &str,
        mut bases: Vec<(String, Base)>,
        earlier: Option<&Inventory>,
        keyless: Keyless,
    ) -> Result<Inventory> {
        let is_left_out = |key_id: Option<&str>| keyless == Keyless::LeftOut && self.keys.find(key_id).is_err();
        let mut missing_key = None;
        if keyless == Keyless::LeftOut {
            for Backup { marker, .. } in self.list(home).await? {
                if let Some(id) = marker.key_id.filter(|id| is_left_out(Some(id))) {
                    bases.retain(|(name, _)| *name != marker.name);
                    missing_key = Some(MissingKey { backup: marker.name, id });
                }
            }
        }
        // With other backups, a folder may have been pruned, or may have grown since it was listed.
        let earlier = earlier.filter(|earlier| earlier.bases == bases);
        let newest: BTreeMap<&str, u64> =
            bases.iter().map(|(_, base)| (base.history.as_str(), base.point.position)).collect();
        let mut spans = Spans::default();
        let mut listed = BTreeMap::new();
        let mut barriers = BTreeMap::new();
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
                        let mut segments = log.segments(folder).await?;
                        segments.retain(|segment| !is_left_out(segment.key_id.as_deref()));
                        own.add_segments(history, &segments);
                        own.all().cloned().collect()
                    }
                };
                spans.add(history, own.iter().cloned());
                listed.insert(key, own);
            }
            barriers.insert(history.to_owned(), barrier::list(log).await?);
        }
        let timeline = self.timeline(home).await?;
        Ok(Inventory { bases, spans, timeline, missing_key, barriers, folders: Arc::new(listed) })
    }
}
