//! A held backup is stored in `jobs.retention` with its warnings, and not in `jobs.backups.complete`.
//!
//! A coordinator of 0.4.0 deletes any backup in that list that `keep` and `keepFor` do not cover, and drops the warnings of a
//! backup that is not in it.

use crate::backup::Summary;
use crate::backup::findings::Note;
use crate::backup::retention::{Hold, Retention};
use crate::job::JobsRecord;
use serde::{Deserialize, Serialize};
use std::mem::take;

/// The entry `jobs.retention`.
#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct StoredRetention {
    /// Oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    held: Vec<HeldBackup>,
    #[serde(flatten)]
    retention: Retention,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct HeldBackup {
    backup: Summary,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<Note>,
    #[serde(flatten)]
    hold: Hold,
}

impl StoredRetention {
    /// Takes the retention and the held backups out of `jobs`.
    pub(super) fn split_from(jobs: &mut JobsRecord) -> Self {
        let mut retention = take(&mut jobs.retention);
        let mut holds = take(&mut retention.holds);
        let mut held = Vec::new();
        let Some(backups) = &mut jobs.backups else { return Self { held, retention } };
        // A newer pilot may hold a backup for a reason that this one does not know.
        let as_read = jobs.preserved.values.get("retention").and_then(|stored| Self::deserialize(stored).ok());
        let as_read = as_read.unwrap_or_default().held;
        for backup in take(&mut backups.complete) {
            let is_as_read = |hold: &Hold| as_read.iter().any(|read| read.backup == backup && read.hold == *hold);
            match holds.remove(&backup.name).filter(|hold| hold.applies() || hold.thinned || is_as_read(hold)) {
                Some(hold) => {
                    let warnings = jobs.backup_details.warnings.remove(&backup.name).unwrap_or_default();
                    held.push(HeldBackup { backup, warnings, hold });
                }
                None => backups.complete.push(backup),
            }
        }
        Self { held, retention }
    }

    /// Puts them into `jobs`, with each held backup in its place among the others.
    pub(super) fn join_into(self, jobs: &mut JobsRecord) {
        jobs.retention = self.retention;
        let Some(backups) = &mut jobs.backups else { return };
        let mut unheld = take(&mut backups.complete).into_iter().peekable();
        for HeldBackup { backup, warnings, hold } in self.held {
            while let Some(earlier) = unheld.next_if(|other| is_earlier(other, &backup)) {
                backups.complete.push(earlier);
            }
            if !warnings.is_empty() {
                jobs.backup_details.warnings.insert(backup.name.clone(), warnings);
            }
            jobs.retention.holds.insert(backup.name.clone(), hold);
            backups.complete.push(backup);
        }
        backups.complete.extend(unheld);
    }
}

/// A name such as `20300101-020000-42` has the number of a step, which orders the backups without a clock.
fn is_earlier(one: &Summary, other: &Summary) -> bool {
    let step = |backup: &Summary| backup.name.split('-').nth(2)?.parse::<u64>().ok();
    match step(one).zip(step(other)) {
        Some((one, other)) => one < other,
        None => one.created < other.created,
    }
}
