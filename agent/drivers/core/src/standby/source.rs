//! What a member knows about the source's destination.

use super::{choose, within};
use crate::backup::log::cursor::last_entry;
use crate::backup::log::{Base, now};
use crate::backup::site::{Notice, Seed};
use crate::backup::timeline::Timeline;
use crate::backup::{FollowSettings, Repository, Result};
use protocol::backup::Failure;
use std::rc::Rc;
use std::time::Duration;
use tokio::time::Instant;

/// How often the backups are listed.
const SURVEY_EVERY: Duration = Duration::from_secs(10);
/// How often the credentials and keys are read again.
const REOPEN_EVERY: Duration = Duration::from_secs(60);
/// Several heartbeats of an idle source, and a failover.
const SILENT_AFTER: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Source {
    repository: Option<(Rc<Repository>, Instant)>,
    surveyed: Option<Instant>,
    pub(super) home: Option<String>,
    pub(super) seeds: Vec<Seed>,
    pub(super) notice: Option<Notice>,
    pub(super) timeline: Timeline,
    /// A later cluster of its name, which was found while it was silent.
    pub(super) replacement: Option<String>,
    others_listed: Option<Instant>,
    /// The time of the archive's last entry, and when that was first seen.
    archived: Option<(u64, Instant)>,
}

impl Source {
    pub(super) fn repository(&mut self, settings: &FollowSettings) -> Result<Rc<Repository>> {
        if let Some((repository, _)) = self.repository.as_ref().filter(|(_, opened)| opened.elapsed() < REOPEN_EVERY) {
            return Ok(repository.clone());
        }
        let repository = Rc::new(Repository::open(&settings.storage)?);
        self.repository = Some((repository.clone(), Instant::now()));
        Ok(repository)
    }

    /// Has the next pass read the keys and the backups again.
    pub(super) fn refresh(&mut self) {
        self.repository = None;
        self.surveyed = None;
    }

    /// Reads the backups and the notice, if that is due. The end of the history `followed` is known without a listing.
    pub(super) async fn survey(
        &mut self,
        repository: &Repository,
        name: &str,
        own: &str,
        followed: Option<&str>,
    ) -> Result<()> {
        if self.surveyed.is_some_and(|at| at.elapsed() < SURVEY_EVERY) {
            return Ok(());
        }
        let read = async {
            let home = match &self.home {
                Some(home) => home.clone(),
                None => self.home.insert(repository.find_source(name, own).await?).clone(),
            };
            repository.update_seeds(&home, &mut self.seeds).await?;
            // In another destination the source has no notice either, and would pass for a site that was never fenced.
            if self.seeds.is_empty() {
                let found = repository.find_source(name, own).await?;
                return Err(Failure::permanent(format!(
                    "`follow.archive.destination` has no backup of the source {home}: to follow another cluster, set \
                     `follow.archive.cluster` to {found}"
                )));
            }
            if let Some(newest) = self.newest().filter(|base| Some(base.history.as_str()) != followed).cloned() {
                let last = last_entry(repository, &home, &newest.history).await?;
                self.note_archived(last.map_or(0, |last| last.time).max(newest.point.time));
            }
            let notice = repository.notice(&home).await?;
            if notice != self.notice {
                self.timeline = repository.timeline_in(&home, notice.as_ref()).await?;
                self.notice = notice;
            }
            self.surveyed = Some(Instant::now());
            Ok(())
        };
        within(45, "the source's destination", read).await
    }

    /// A lost source that is restored becomes another cluster, with another home.
    pub(super) async fn find_replacement(&mut self, repository: &Repository, own: &str) -> Result<()> {
        let (true, Some(home), Some(end)) = (self.is_silent(), &self.home, self.archived()) else {
            self.replacement = None;
            return Ok(());
        };
        if self.others_listed.is_some_and(|at| at.elapsed() < 3 * SURVEY_EVERY) {
            return Ok(());
        }
        self.others_listed = Some(Instant::now());
        let name = home.split('/').next().unwrap_or(home);
        let others = within(45, "the source's destination", repository.clusters(name, &[home.as_str(), own])).await?;
        self.replacement = others.into_iter().rfind(|cluster| cluster.may_continue(end)).map(|cluster| cluster.home);
        Ok(())
    }

    /// Where the newest backup ends.
    pub(super) fn newest(&self) -> Option<&Base> {
        self.seeds.iter().rev().find_map(|(_, base)| base.as_ref())
    }

    /// The time of the oldest backup of that history.
    pub(super) fn began(&self) -> Option<u64> {
        let history = &self.newest()?.history;
        let mut bases = self.seeds.iter().filter_map(|(_, base)| base.as_ref());
        bases.find(|base| base.history == *history).map(|base| base.point.time)
    }

    pub(super) fn note_archived(&mut self, time: u64) {
        if self.archived().is_some_and(|known| choose::latest(known, time, now()) == known) {
            return;
        }
        // Only the first look depends on the source's clock.
        let age =
            if self.archived.is_none() { Duration::from_millis(now().saturating_sub(time)) } else { Duration::ZERO };
        let seen = Instant::now().checked_sub(age.min(SILENT_AFTER));
        self.archived = Some((time, seen.unwrap_or_else(Instant::now)));
    }

    pub(super) fn archived(&self) -> Option<u64> {
        self.archived.map(|(time, _)| time)
    }

    /// Whether a look at the archive has found nothing new for long.
    pub(super) fn is_silent(&self) -> bool {
        self.archived.zip(self.surveyed).is_some_and(|((_, seen), surveyed)| surveyed - seen >= SILENT_AFTER)
    }
}
