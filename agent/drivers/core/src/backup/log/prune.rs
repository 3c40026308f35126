//! Deletes the log that no backup needs any more.

use super::barrier;
use super::base::{bases_folder, damage_mark};
use super::clock::LOOKAHEAD;
use super::now;
use super::segment::{Log, Segment, histories_folder};
use super::thinned::thinned_folder;
use crate::backup::format::DAMAGED;
use crate::backup::{Backup, Repository, Result};

impl Repository {
    /// Keeps the log back to the oldest of these backups that has a base. They are sorted. It can be repeated.
    ///
    /// It deletes only what is older than one of them, so it is safe on a member that was frozen while others went on.
    pub(in crate::backup) async fn prune_log(&self, home: &str, kept: &[Backup], deleted: &str) -> Result<()> {
        let bases = self.bases(home).await?;
        if bases.is_empty() {
            return Ok(());
        }
        let Some(newest) = kept.last() else { return Ok(()) };
        let newest = &newest.marker;
        // A backup that was taken while the clock was ahead has a late name, but an early place in the log.
        let is_misdated = |name: &str| {
            let (Some(own), Some(newest)) = (bases.get(name), bases.get(&newest.name)) else { return false };
            let is_earlier = own.history == newest.history && own.point.position < newest.point.position;
            is_earlier && own.point.time > now().saturating_add(LOOKAHEAD)
        };
        // Names start with the time. Those after the newest backup's may belong to a running one.
        let may_run = |name: &str| name > newest.name.as_str() && name != deleted && !is_misdated(name);
        let is_needed = |name: &str| may_run(name) || kept.iter().any(|backup| backup.marker.name == name);
        for history in self.store.folders(&histories_folder(home)).await? {
            let needed = bases.iter().filter(|(name, base)| base.history == history && is_needed(name));
            let oldest = needed.map(|(_, base)| base.point.position).min();
            let is_old = |position: u64, time: u64| match oldest {
                Some(oldest) => position < oldest,
                None => time / 1000 < newest.created,
            };
            let is_unused = |segment: Segment| is_old(segment.last.position, segment.last.time);
            let log = Log { repository: self, home, history: &history };
            log.delete_pieces(|piece| is_old(piece.position, piece.time)).await?;
            barrier::delete(log, |barrier| is_old(barrier.position, barrier.time)).await?;
            for folder in log.folders().await? {
                if oldest.is_some_and(|oldest| folder >= oldest) {
                    break;
                }
                let mut names = self.store.names(&log.folder_key(folder)).await?;
                names.retain(|name| Segment::parse(folder, name.trim_end_matches(DAMAGED)).is_some_and(is_unused));
                self.store.delete(log.folder_key(folder), names).await?;
            }
        }
        let unused = bases.keys().filter(|name| !is_needed(name));
        let files = unused.flat_map(|name| [damage_mark(name), format!("{name}.json")]);
        self.store.delete(bases_folder(home), files.collect()).await?;
        let mut thinned = self.store.names(&thinned_folder(home)).await?;
        thinned.retain(|file| file.strip_suffix(".json").is_some_and(|name| !is_needed(name)));
        self.store.delete(thinned_folder(home), thinned).await
    }
}
