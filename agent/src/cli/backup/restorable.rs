//! The times that can be restored, for `pilot backup list`.

use crate::cli::cluster::Cluster;
use crate::cli::cluster::source::Source;
use crate::cli::cluster::state::PilotState;
use crate::cli::output::text::quiet;
use anyhow::Context;
use policies::job::backup::time;
use protocol::archive::{ArchiveStatus, TimeRange};
use protocol::backup::Failure;
use protocol::restore::BackupDetails;
use serde_json::{Value, json};
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// What is known about a log archive. The default is that of a database without one.
#[derive(Default)]
pub(super) struct Restorable {
    /// Oldest first.
    pub(super) ranges: Vec<TimeRange>,
    notes: Vec<String>,
    /// Whether the ranges could not be read.
    is_unknown: bool,
    lacks_older_ranges: bool,
}

impl Restorable {
    /// Asks a pilot, because the ranges grow too often for the cluster state.
    pub(super) async fn of_cluster(cluster: &Cluster, details: &BackupDetails) -> Self {
        if !details.archives_log {
            return Self::default();
        }
        match status(cluster).await {
            Ok((status, unrecorded)) => {
                let mut restorable = Self::of_status(status);
                restorable.warn_until(unrecorded);
                restorable
            }
            Err(error) => {
                let note =
                    format!("warning: the restorable times are unknown: {error:#}. --backup-destination lists them");
                Self { notes: vec![note], is_unknown: true, ..Self::default() }
            }
        }
    }

    /// Adds what a destination lists. A damaged archive must not hide the backups, which can be restored without it.
    pub(super) fn add(&mut self, listed: Result<Vec<TimeRange>, Failure>) {
        match listed {
            Ok(ranges) => self.ranges.extend(ranges),
            Err(error) => {
                self.notes.push(format!("warning: the restorable times are unknown: {error}"));
                self.is_unknown = true;
            }
        }
    }

    /// Warns of the times up to which the archive may lack a record of its site's fences.
    pub(super) fn warn_until(&mut self, unrecorded: Option<u64>) {
        if let Some(until) = unrecorded.filter(|until| self.ranges.iter().any(|range| range.from <= *until)) {
            self.notes.push(format!(
                "warning: this archive does not record the moves between sites up to {}. It lacks the writes of any time \
                 at which another site served",
                time::format(until)
            ));
        }
    }

    fn of_status(status: ArchiveStatus) -> Self {
        let mut notes = Vec::new();
        if status.older_ranges > 0 {
            notes.push(format!("older ranges: {}, which --backup-destination lists", status.older_ranges));
        }
        if status.surveyed.is_none() {
            notes.push(
                "warning: the restorable times may be incomplete: the primary is listing the log archive".to_owned(),
            );
        }
        if status.needs_backup {
            notes.push("warning: recent times cannot be restored until a new backup is complete".to_owned());
        }
        notes.extend(status.error.map(|error| format!("warning: the log archive is falling behind: {error}")));
        Self { ranges: status.restorable, notes, is_unknown: false, lacks_older_ranges: status.older_ranges > 0 }
    }

    /// The times between the ranges, without their ends. The first starts at `since`, if a backup without log is that old.
    fn holes(&self, since: Option<u64>) -> Vec<TimeRange> {
        let mut holes = Vec::new();
        let mut end = since.filter(|_| !self.lacks_older_ranges);
        for range in &self.ranges {
            holes.extend(end.filter(|end| end + 1 < range.from).map(|from| TimeRange { from, to: range.from }));
            end = end.max(Some(range.to));
        }
        holes
    }

    /// The ranges and the holes in the order of time, and then the notes. `since` is as for [`Self::holes`].
    pub(super) fn lines(&self, since: Option<u64>) -> Vec<String> {
        let mut parts: Vec<(TimeRange, &str)> = self.ranges.iter().map(|range| (*range, "restorable")).collect();
        parts.extend(self.holes(since).into_iter().map(|hole| (hole, "hole")));
        parts.sort();
        let line = |(part, kind): &(TimeRange, &str)| {
            format!("{:<11} {} to {}", format!("{kind}:"), time::format(part.from), time::format(part.to))
        };
        parts.iter().map(line).chain(self.notes.iter().map(|note| quiet(note))).collect()
    }

    /// Null if the ranges are unknown, because an empty list says that no time can be restored.
    pub(super) fn json(&self) -> Value {
        self.to_json(&self.ranges)
    }

    /// As [`Self::json`], for the [holes](Self::holes).
    pub(super) fn holes_json(&self, since: Option<u64>) -> Value {
        self.to_json(&self.holes(since))
    }

    fn to_json(&self, ranges: &[TimeRange]) -> Value {
        if self.is_unknown {
            return Value::Null;
        }
        ranges.iter().map(|range| json!({ "from": time::format(range.from), "to": time::format(range.to) })).collect()
    }
}

/// The primary's report, and the time for [`Restorable::warn_until`].
async fn status(cluster: &Cluster) -> anyhow::Result<(ArchiveStatus, Option<u64>)> {
    let state: PilotState = Source::best(cluster, ANSWER_WITHIN).await?.get("/state").await?;
    let newest = state.admin.values().filter(|report| report.archive.is_some()).max_by_key(|report| report.term);
    let status = newest.and_then(|report| report.archive.clone()).context("no primary reports on the log archive")?;
    Ok((status, newest.and_then(|report| report.standby.as_ref()?.unrecorded_until)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_archive_is_a_warning() {
        let mut restorable = Restorable::default();
        restorable.add(Err(Failure::permanent("a file is corrupt")));
        assert_eq!(restorable.lines(None), ["warning: the restorable times are unknown: a file is corrupt"]);
        assert_eq!(restorable.json(), Value::Null);
    }

    #[test]
    fn holes_lie_between_the_ranges_and_after_the_first_backup_without_log() {
        let mut restorable = Restorable::default();
        restorable.add(Ok(vec![TimeRange { from: 5_000, to: 6_000 }, TimeRange { from: 8_000, to: 9_000 }]));
        let lines: Vec<String> =
            restorable.lines(Some(1_000)).iter().map(|line| line.replace("1970-01-01T00:00:", "")).collect();
        let expected = [
            "hole:       01.000Z to 05.000Z",
            "restorable: 05.000Z to 06.000Z",
            "hole:       06.000Z to 08.000Z",
            "restorable: 08.000Z to 09.000Z",
        ];
        assert_eq!(lines, expected);
    }

    #[test]
    fn ranges_are_printed_as_times_that_a_restore_accepts() {
        let status = ArchiveStatus {
            surveyed: Some(1),
            restorable: vec![TimeRange { from: 1_001, to: 62_250 }],
            ..ArchiveStatus::default()
        };
        let restorable = Restorable::of_status(status);
        assert_eq!(restorable.lines(None), ["restorable: 1970-01-01T00:00:01.001Z to 1970-01-01T00:01:02.250Z"]);
        assert_eq!(restorable.json()[0]["to"].as_str().map(time::parse), Some(Ok(62_250)));
    }
}
