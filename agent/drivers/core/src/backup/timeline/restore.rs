//! Decides whether a restore would pass off a fenced site's data as that of a later time.

use super::{End, Period, Timeline};
use crate::backup::log::Base;
use crate::backup::{Backup, Repository};
use policies::job::backup::time::format;
use protocol::backup::Failure;

/// The state that a restore asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wanted {
    /// That of a named backup.
    Backup,
    /// The newest. The log is replayed up to this time, if any.
    Latest(Option<u64>),
    /// That of this time.
    Time(u64),
}

/// Why a restore may lack another site's writes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Doubt {
    /// Both sites were open.
    #[error("{other} took writes from {} on, and this restore has none of them", format(*.since))]
    Replaced {
        /// The other site.
        other: String,
        /// When it was promoted.
        since: u64,
    },
    /// The site took no writes then.
    #[error("this site was fenced at {}, and this restore has no later write of {other}", format(*.since))]
    Fenced {
        /// The other site.
        other: String,
        /// When the fence began.
        since: u64,
    },
    /// The site may have been replaced before its fence.
    #[error("this site was demoted at {}: if another was promoted earlier, this restore lacks its writes", format(*.0))]
    Demoted(u64),
    /// The stored notice has no timeline, or is damaged.
    #[error("this archive cannot tell whether another site took the writes then. If so, this restore lacks them")]
    Unrecorded,
}

impl Doubt {
    /// Whether the user must accept it before the restore runs.
    pub fn needs_consent(&self) -> bool {
        !matches!(self, Self::Demoted(_))
    }
}

/// A restore that is known to lack another site's writes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "cannot restore to {target}: this site took no writes after {since}, and has none of {other}. Restore from that site's \
     destination with `restoreFrom.source`. For the last data of this site, {remedy}"
)]
pub(crate) struct Elsewhere {
    target: String,
    since: String,
    other: String,
    remedy: String,
}

impl Elsewhere {
    fn new(period: &Period, target: String, remedy: String) -> Self {
        Self { target, since: period.start(), other: period.other_site(), remedy }
    }
}

impl Timeline {
    /// The refusal of a time that no backup reaches because the site was fenced.
    pub(crate) fn refuse_time(&self, target: u64) -> Option<Elsewhere> {
        let period = self.fence_of("", target).filter(|period| target > period.from)?;
        Some(Elsewhere::new(period, format(target), "see `pilot backup list`".to_owned()))
    }

    /// Judges the restore of the backup with this name and base.
    pub(crate) fn judge(&self, name: &str, base: &Base, wanted: Wanted) -> Result<Option<Doubt>, Elsewhere> {
        let time = match wanted {
            Wanted::Backup | Wanted::Latest(None) => base.point.time,
            Wanted::Latest(Some(time)) | Wanted::Time(time) => time,
        };
        if let Some(period) = self.fence_of(&base.history, base.point.time) {
            let remedy = match wanted {
                Wanted::Latest(Some(_)) | Wanted::Time(_) if base.point.time <= period.from => {
                    format!("restore backup {name} to {}", format(time.min(period.from)))
                }
                Wanted::Backup | Wanted::Latest(_) | Wanted::Time(_) => format!("restore backup {name} without a time"),
            };
            match wanted {
                Wanted::Latest(_) => return Err(Elsewhere::new(period, "`latest`".to_owned(), remedy)),
                Wanted::Time(_) if time > period.from => return Err(Elsewhere::new(period, format(time), remedy)),
                Wanted::Time(_) | Wanted::Backup => {}
            }
        }
        Ok(self.doubt(base, time))
    }

    fn doubt(&self, base: &Base, time: u64) -> Option<Doubt> {
        let fence = self.fence_of(&base.history, base.point.time);
        if let Some(period) = fence
            && let Some(since) = period.replaced.filter(|since| time > *since)
        {
            return Some(Doubt::Replaced { other: period.other_site(), since });
        }
        if let Some((home, since)) = self.replaced_by.as_ref().filter(|(_, since)| time > *since) {
            return Some(Doubt::Replaced { other: format!("cluster {home}"), since: *since });
        }
        if self.is_unrecorded(&base.history, time) || fence.is_some_and(|period| period.undated) {
            return Some(Doubt::Unrecorded);
        }
        let is_undone_later = |period: &&Period| matches!(period.end, Some(End::Undo { time: end }) if time < end);
        let mut later = self.periods.iter().filter(is_undone_later).chain(fence);
        if let Some(period) = later.find(|period| time > period.from) {
            return Some(Doubt::Fenced { other: period.other_site(), since: period.from });
        }
        let unplanned = fence.filter(|period| period.successor.is_none() && period.replaced.is_none())?;
        Some(Doubt::Demoted(unplanned.from))
    }
}

impl Repository {
    /// Why the restore of this backup may lack the writes of another site.
    ///
    /// # Errors
    /// If it is known to lack them, or the destination cannot be read.
    pub async fn check_sites(&self, backup: &Backup, wanted: Wanted) -> Result<Option<Doubt>, Failure> {
        let timeline = self.timeline(&backup.home).await?;
        if timeline == Timeline::default() {
            return Ok(None);
        }
        match self.place_in_log(backup).await {
            Ok(Some(base)) => timeline.judge(&backup.marker.name, &base, wanted).map_err(Failure::permanent),
            Err(error) if !error.permanent => Err(error),
            // A backup can be restored without its archive, even if that is damaged.
            Ok(None) | Err(_) => Ok(Some(Doubt::Unrecorded)),
        }
    }

    /// Up to when the archive of the cluster with this home may lack a record of its fences.
    ///
    /// # Errors
    /// If the destination cannot be read.
    pub async fn unrecorded_until(&self, home: &str) -> Result<Option<u64>, Failure> {
        Ok(self.timeline(home).await?.unrecorded.map(|past| past.until))
    }
}
