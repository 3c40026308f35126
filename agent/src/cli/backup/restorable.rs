//! The times that can be restored, for `pilot backup list`.

use crate::cli::cluster::Cluster;
use crate::cli::source::Source;
use crate::cli::state::ClusterState;
use crate::cli::text::quiet;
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
                    format!("warning: the restorable times are unknown: {error}. --backup-destination lists them");
                Self { ranges: Vec::new(), notes: vec![note], is_unknown: true }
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
        Self { ranges: status.restorable, notes, is_unknown: false }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let line =
            |range: &TimeRange| format!("restorable: {} to {}", time::format(range.from), time::format(range.to));
        self.ranges.iter().map(line).chain(self.notes.iter().map(|note| quiet(note))).collect()
    }

    /// Null if the ranges are unknown, because an empty list says that no time can be restored.
    pub(super) fn json(&self) -> Value {
        if self.is_unknown {
            return Value::Null;
        }
        self.ranges
            .iter()
            .map(|range| json!({ "from": time::format(range.from), "to": time::format(range.to) }))
            .collect()
    }
}

/// The primary's report, and the time for [`Restorable::warn_until`].
async fn status(cluster: &Cluster) -> Result<(ArchiveStatus, Option<u64>), String> {
    let state: ClusterState = Source::best(cluster, ANSWER_WITHIN).await?.get("/state").await?;
    let newest = state.admin.values().filter(|report| report.archive.is_some()).max_by_key(|report| report.term);
    let status = newest.and_then(|report| report.archive.clone()).ok_or("no primary reports on the log archive")?;
    Ok((status, newest.and_then(|report| report.standby.as_ref()?.unrecorded_until)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_archive_is_a_warning() {
        let mut restorable = Restorable::default();
        restorable.add(Err(Failure::permanent("a file is corrupt")));
        assert_eq!(restorable.lines(), ["warning: the restorable times are unknown: a file is corrupt"]);
        assert_eq!(restorable.json(), Value::Null);
    }

    #[test]
    fn ranges_are_printed_as_times_that_a_restore_accepts() {
        let mut status = ArchiveStatus::default();
        status.surveyed = Some(1);
        status.restorable = vec![TimeRange { from: 1_001, to: 62_250 }];
        let restorable = Restorable::of_status(status);
        assert_eq!(restorable.lines(), ["restorable: 1970-01-01T00:00:01.001Z to 1970-01-01T00:01:02.250Z"]);
        assert_eq!(restorable.json()[0]["to"].as_str().map(time::parse), Some(Ok(62_250)));
    }
}
