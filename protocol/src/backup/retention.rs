//! What the cluster state holds about retention, and the list of all backups.
//!
//! An older coordinator deletes any backup in `jobs.backups.complete` that `keep` and `keepFor` do not cover, and no other.
//! So a held backup is stored in `jobs.retention` instead, which it preserves. [`Catalog`] joins the two lists.

use crate::backup::{Action, BackupsRecord, Summary, Work};
use crate::job::JobsRecord;
use crate::restore::BackupDetails;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The `action` of a request to keep a backup.
pub const KEEP: &str = "keep";
const RELEASE: &str = "release";
/// Stands for the backup in a deletion that removes only log. An older member finds no backup of this name.
const ONLY_LOG: &str = "(log)";

/// A calendar period of which one backup is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Tier {
    /// From Monday to Sunday.
    Weekly,
    /// A calendar month.
    Monthly,
    /// A calendar year.
    Yearly,
}

impl fmt::Display for Tier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Weekly => "weekly",
            Self::Monthly => "monthly",
            Self::Yearly => "yearly",
        })
    }
}

/// Why a backup stays beyond `keep` and `keepFor`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hold {
    /// A user keeps it until it is released.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub kept: bool,
    /// The tiers in which it stands for its period.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub tiers: BTreeSet<Tier>,
    /// The log after it is no longer kept, so it restores only as it was taken.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub thinned: bool,
}

impl Hold {
    /// Whether any reason is left. A backup that a user took can also outlast its log without one.
    pub fn applies(&self) -> bool {
        self.kept || !self.tiers.is_empty()
    }
}

/// The coordinators' wall clock, as it was last recorded. All figures are seconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClockRecord {
    /// Its Unix time.
    pub seen: u64,
    /// After how long it is to be recorded again.
    pub interval: u64,
    /// The leaps that retention does not count yet, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub leaps: Vec<Leap>,
}

/// Time that no coordinator has seen pass. The clock was set ahead, or the cluster did not run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Leap {
    /// Its length.
    pub seconds: u64,
    /// For how much longer the clock must run before it counts.
    pub doubted_for: u64,
}

/// An encryption key that a backup needs, and that is not configured.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MissingKey {
    /// The key's ID.
    pub id: String,
    /// The newest backup that needs it.
    pub backup: String,
}

/// The result of comparing the stored backups with the configured encryption keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeySurvey {
    /// The number of backup steps that had run by then.
    pub sequence: u64,
    /// The key of the newest backup that cannot be decrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<MissingKey>,
    /// True if the destination has no backup of this cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub empty: bool,
}

/// What retention knows beyond the list of backups.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Retention {
    /// By the backups' names. Each is stored with its backup.
    #[serde(skip)]
    pub holds: BTreeMap<String, Hold>,
    /// Present while the policy lets anything expire with time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock: Option<ClockRecord>,
    /// The last [`KeySurvey::missing`], for a database without a log archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_key: Option<MissingKey>,
    /// How many backups the pilots have started because of that key.
    pub backups_for_key: u8,
}

impl Retention {
    /// Whether this backup stays beyond `keep` and `keepFor`.
    pub fn is_held(&self, backup: &str) -> bool {
        self.holds.get(backup).is_some_and(Hold::applies)
    }

    /// Whether a user keeps this backup.
    pub fn is_kept(&self, backup: &str) -> bool {
        self.holds.get(backup).is_some_and(|hold| hold.kept)
    }
}

/// The field `jobs.retention` of the cluster state.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Stored {
    /// Oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    held: Vec<HeldBackup>,
    #[serde(flatten)]
    retention: Retention,
}

impl Stored {
    pub(crate) const KEY: &str = "retention";
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct HeldBackup {
    backup: Summary,
    /// An older coordinator drops the warnings of a backup that it does not list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    #[serde(flatten)]
    hold: Hold,
}

/// All of a cluster's backups, held or not.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Catalog {
    /// Its `complete` includes the held backups.
    pub state: BackupsRecord,
    /// Its `warnings` include theirs.
    pub details: BackupDetails,
    /// Which they are.
    pub retention: Retention,
}

impl Catalog {
    /// What is recorded. `None` until a destination is configured.
    pub fn of(jobs: &JobsRecord) -> Option<Self> {
        let mut state = jobs.backups.as_deref()?.clone();
        let mut details = BackupDetails::of(jobs);
        let Stored { held, mut retention } = jobs.entry(Stored::KEY);
        let mut unheld = std::mem::take(&mut state.complete).into_iter().peekable();
        for HeldBackup { backup, warnings, hold } in held {
            while let Some(earlier) = unheld.next_if(|other| is_earlier(other, &backup)) {
                state.complete.push(earlier);
            }
            if !warnings.is_empty() {
                details.warnings.insert(backup.name.clone(), warnings);
            }
            retention.holds.insert(backup.name.clone(), hold);
            state.complete.push(backup);
        }
        state.complete.extend(unheld);
        Some(Self { state, details, retention })
    }

    /// Records this value.
    pub fn store(self, jobs: &mut JobsRecord) {
        let Self { mut state, mut details, mut retention } = self;
        let mut holds = std::mem::take(&mut retention.holds);
        let mut held = Vec::new();
        for backup in std::mem::take(&mut state.complete) {
            match holds.remove(&backup.name).filter(|hold| hold.applies() || hold.thinned) {
                Some(hold) => {
                    let warnings = details.warnings.remove(&backup.name).unwrap_or_default();
                    held.push(HeldBackup { backup, warnings, hold });
                }
                None => state.complete.push(backup),
            }
        }
        jobs.backups = Some(Box::new(state));
        details.store(jobs);
        jobs.set_entry(Stored::KEY, &Stored { held, retention });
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

/// The deletion of the log that only this held backup needs.
pub fn thinning(backup: &str) -> Work {
    Work { action: Action::Delete, backup: ONLY_LOG.to_owned(), from: None, only: vec![backup.to_owned()] }
}

/// The backup of a [`thinning`].
pub fn thinned_by(work: &Work) -> Option<&str> {
    let is_thinning = work.action == Action::Delete && work.backup == ONLY_LOG;
    work.only.first().filter(|_| is_thinning).map(String::as_str)
}

/// A request to keep a backup, or to release it. The coordinator grants it at once, so it has an outcome but no task.
pub fn keeping(backup: &str, keeps: bool) -> Work {
    let verb = if keeps { KEEP } else { RELEASE };
    Work { action: Action::Unknown, backup: backup.to_owned(), from: None, only: vec![verb.to_owned()] }
}

/// Whether a [`keeping`] keeps its backup. `None` for other work.
pub fn keeps(work: &Work) -> Option<bool> {
    match (work.action, work.only.as_slice()) {
        (Action::Unknown, [verb]) if verb == KEEP => Some(true),
        (Action::Unknown, [verb]) if verb == RELEASE => Some(false),
        (_, _) => None,
    }
}

/// Why a kept backup is not deleted.
pub fn refusal_to_delete(backup: &str) -> String {
    format!("{backup} is kept until you release it: run `pilot backup keep {backup} --release` first")
}
