//! When a site took no writes, and which site took them instead.
//!
//! A fenced server goes on logging heartbeats, so its archive alone makes outdated data look current. All times are in Unix
//! milliseconds.

pub(crate) mod restore;
#[cfg(test)]
mod tests;

use policies::job::backup::time::format;
use protocol::standby::Site;
use serde::{Deserialize, Serialize};

/// The notice is read every few seconds, so it must stay small.
const MOST_PERIODS: usize = 200;

/// One site's fences. A site that has always taken writes has the default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Timeline {
    /// The last [`Site::serial`] that it reflects.
    pub(crate) serial: u64,
    /// Oldest first. Only the last may be without an end.
    pub(crate) periods: Vec<Period>,
    pub(crate) unrecorded: Option<Unrecorded>,
    /// While this site is open beside one that was promoted in place of it, that one's home and the time of its promotion.
    pub(crate) replaced_by: Option<(String, u64)>,
}

/// A time in which the site was fenced.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Period {
    /// The [`Site::serial`] with which it began.
    pub(crate) serial: u64,
    /// No client's commit is later.
    pub(crate) from: u64,
    /// Whether the fence may be much older than `from`, because the notice that it was read from had no timeline.
    #[serde(default)]
    pub(crate) undated: bool,
    /// The token of the promotion to which the site handed over.
    pub(crate) successor: Option<String>,
    /// Whether the site has become a standby.
    pub(crate) follows: bool,
    /// The home of the cluster that it followed, or that was promoted in place of it.
    pub(crate) source: Option<String>,
    /// When that cluster was promoted, if that was before this site's fence.
    pub(crate) replaced: Option<u64>,
    pub(crate) end: Option<End>,
}

/// How a site came to take writes again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "by", rename_all = "camelCase")]
pub(crate) enum End {
    /// With its own data.
    Undo { time: u64 },
    /// With its source's data, whose log here has this history.
    Promotion { time: u64, serial: u64, history: String },
}

/// The past in which the site may have had fences that are not listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Unrecorded {
    pub(crate) until: u64,
    /// A history that is known to have been the one that took the writes.
    pub(crate) except: Option<String>,
}

/// What the primary's pilot knows.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Observation<'a> {
    pub(crate) site: &'a Site,
    /// Whether no client can write.
    pub(crate) holds: bool,
    pub(crate) history: &'a str,
    /// The site's serial and the time at which this member last lifted its fence.
    pub(crate) lifted: Option<(u64, u64)>,
    /// When the site's source was promoted in place of it.
    pub(crate) replaced: Option<u64>,
    pub(crate) now: u64,
}

impl Period {
    /// The ID of the cluster to which the site handed over, and the serial of its promotion.
    pub(crate) fn handed_over_to(&self) -> Option<(&str, u64)> {
        let (cluster, serial) = self.successor.as_ref()?.rsplit_once('.')?;
        Some((cluster, serial.parse().ok()?))
    }

    /// Names the site that took the writes, for a message.
    pub(crate) fn other_site(&self) -> String {
        match (&self.source, self.handed_over_to()) {
            (Some(home), _) => format!("cluster {home}"),
            (None, Some((id, _))) => format!("the cluster with the ID {id}"),
            (None, None) => "any site that was promoted".to_owned(),
        }
    }

    /// When it began, for a message.
    pub(crate) fn start(&self) -> String {
        if self.undated { "an unrecorded time, possibly long ago".to_owned() } else { format(self.from) }
    }

    /// The last time up to which this site has all writes.
    pub(crate) fn complete_until(&self) -> u64 {
        self.replaced.unwrap_or(self.from)
    }

    /// The time and the serial of the promotion that ended it.
    fn promotion(&self) -> Option<(u64, u64)> {
        match self.end {
            Some(End::Promotion { time, serial, .. }) => Some((time, serial)),
            Some(End::Undo { .. }) | None => None,
        }
    }
}

impl Timeline {
    /// For a site whose earlier fences are not known.
    pub(crate) fn unknown(until: u64, except: Option<String>) -> Self {
        Self { unrecorded: Some(Unrecorded { until, except }), ..Self::default() }
    }

    /// The present fence.
    pub(crate) fn fence(&self) -> Option<&Period> {
        self.periods.last().filter(|period| period.end.is_none())
    }

    /// The fence at which the data of this history and time stopped changing, unless it was undone.
    pub(crate) fn fence_of(&self, history: &str, time: u64) -> Option<&Period> {
        self.periods.iter().find(|period| match &period.end {
            None => true,
            Some(End::Undo { .. }) => false,
            // A new log may begin shortly before the fence is lifted.
            Some(End::Promotion { time: end, history: new, .. }) => time < *end && new != history,
        })
    }

    /// How recent the data is that a log entry of this history and time belongs to.
    pub(crate) fn data_time(&self, history: &str, time: u64) -> u64 {
        self.fence_of(history, time).map_or(time, |period| period.complete_until().min(time))
    }

    /// Whether another site may have taken the writes then, although no period says so.
    pub(crate) fn is_unrecorded(&self, history: &str, time: u64) -> bool {
        self.unrecorded.as_ref().is_some_and(|past| time <= past.until && past.except.as_deref() != Some(history))
    }

    /// When the site was last promoted.
    pub(crate) fn promoted(&self) -> Option<u64> {
        self.periods.iter().rev().find_map(Period::promotion).map(|(time, _)| time)
    }

    /// When it was last promoted in place of the cluster with this home.
    pub(crate) fn promoted_from(&self, home: &str) -> Option<u64> {
        let periods = self.periods.iter().filter(|period| period.source.as_deref() == Some(home));
        periods.rev().find_map(Period::promotion).map(|(time, _)| time)
    }

    /// Brings it up to date. The site may have changed several times while its destination was down.
    pub(crate) fn record(&mut self, seen: Observation<'_>) {
        if seen.site.serial < self.serial {
            return;
        }
        self.serial = seen.site.serial;
        // A fence that was read from an older notice has no serial. If it still stands, it follows all promotions.
        if let Some(period) = self.periods.last_mut().filter(|period| period.serial == 0 && seen.site.is_fenced()) {
            period.serial = fence_serial(seen.site);
        }
        self.replaced_by = if seen.holds { None } else { seen.site.source.clone().zip(seen.replaced) };
        self.record_end(seen);
        if seen.site.is_fenced() && seen.holds {
            self.record_fence(seen);
        }
        if self.periods.len() > MOST_PERIODS
            && let Some(End::Promotion { time, history, .. }) = self.periods.remove(0).end
        {
            self.unrecorded = Some(Unrecorded { until: time, except: Some(history) });
        }
    }

    fn record_end(&mut self, seen: Observation<'_>) {
        let site = seen.site;
        let recorded = self.periods.iter().rev().find_map(Period::promotion).map(|(_, serial)| serial);
        let promotion = site.completed.filter(|serial| Some(*serial) > recorded);
        let history = seen.history.to_owned();
        let last_fence = self.periods.last().map_or(0, |period| period.serial);
        let Some(period) = self.periods.last_mut().filter(|period| period.end.is_none()) else {
            // A promotion that no notice has announced. When the fence before it began is not known.
            if let Some(serial) = promotion.filter(|serial| *serial >= last_fence) {
                let time = seen.lifted.map(|(_, time)| time).or_else(|| site.promotion?.archived).unwrap_or_default();
                self.unrecorded.get_or_insert_with(|| Unrecorded { until: seen.now, except: Some(history.clone()) });
                let end = Some(End::Promotion { time, serial, history });
                self.periods.push(Period { serial, from: time, source: site.source.clone(), end, ..Period::default() });
            }
            return;
        };
        let lifted = seen.lifted.filter(|(serial, _)| *serial > period.serial);
        if site.is_fenced() && lifted.is_none() && promotion <= Some(period.serial) {
            return;
        }
        let time = lifted.map_or(seen.now, |(_, time)| time);
        if let Some(serial) = promotion.filter(|serial| *serial >= period.serial) {
            period.source = site.source.clone().or(period.source.take());
            period.end = Some(End::Promotion { time, serial, history });
        } else {
            period.end = Some(End::Undo { time });
        }
    }

    fn record_fence(&mut self, seen: Observation<'_>) {
        let site = seen.site;
        let promoted = self.promoted();
        if self.fence().is_none() {
            self.periods.push(Period { serial: fence_serial(site), from: seen.now, ..Period::default() });
        }
        let Some(period) = self.periods.last_mut() else { return };
        period.successor = site.successor.clone().or(period.successor.take());
        period.follows |= site.follows();
        if !site.follows() && seen.replaced.is_none() {
            return;
        }
        period.source = site.source.clone().or(period.source.take());
        // A successor opens only after the fence, whatever its clock says.
        if period.successor.is_none() && seen.replaced > promoted && seen.replaced < Some(period.from) {
            period.replaced = seen.replaced;
        }
    }
}

/// The serial for a fence that is first seen now. It precedes a promotion that is already under way.
fn fence_serial(site: &Site) -> u64 {
    site.promoting().map_or(site.serial, |promotion| promotion.serial)
}
