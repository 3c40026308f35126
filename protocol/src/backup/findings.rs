//! The notes of a backup task's step that have consequences. Their prefixes are wire format, and must not be reworded.

use crate::backup::Failure;
use crate::backup::holdings::Holdings;
use crate::cause::{Cause, Damage};
use serde::Deserialize;
use std::fmt::{self, Display};
use std::ops::Deref;

pub(crate) const PARTIAL: &str = "partial: ";
pub(crate) const OF_MEMBER: &str = "member: ";
pub(crate) const OTHER_BACKUP: &str = "cannot read backup `";

/// The note of a backup whose destination is new or has been emptied. The listed backups then stop counting.
pub const NO_EARLIER_BACKUP: &str = "the destination has no earlier backup";

/// Starts the note about archived commits that a restore does not replay.
pub const LEFT_OUT: &str = "the log archive goes on to";

/// A note, warning or recorded error of a backup task: its text for the user, and what decisions need of it.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub struct Note {
    pub(crate) text: String,
    pub(crate) finding: Finding,
    pub(crate) damage: Option<Damage>,
    /// Whether the coordinator has recorded it as a member's error.
    pub(crate) is_member_error: bool,
    /// The cause that its words name, if it is an error that was stored without one.
    pub(crate) worded_cause: Cause,
    pub(crate) holdings_at_end: Option<Holdings>,
}

/// What a [`Note`] reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Finding {
    /// A user has cancelled the task.
    Cancelled,
    /// A [`partial`] backup or restore lacks this.
    Partial(String),
    /// The warning in an [`of_member`].
    OfMember(String),
    /// See [`other_backup_is_damaged`].
    OtherBackupDamaged(String),
    /// What the destination lists.
    Holdings(Holdings),
    /// See [`LEFT_OUT`].
    LeftOut,
    /// Nothing that has consequences.
    Remark,
}

impl Note {
    /// The text.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// What is missing, if it is a [`partial`] one.
    pub fn missing(&self) -> Option<&str> {
        let Finding::Partial(missing) = &self.finding else { return None };
        Some(missing)
    }

    /// The warning to record, if it needs no other member's agreement.
    pub fn standing_alone(&self) -> Option<Self> {
        if let Finding::OfMember(warning) = &self.finding {
            return Some(warning.as_str().into());
        }
        self.missing().map(|_| self.clone())
    }

    /// The backup that an [`other_backup_is_damaged`] at its start names.
    pub fn other_damaged_backup(&self) -> Option<&str> {
        let Finding::OtherBackupDamaged(name) = &self.finding else { return None };
        Some(name)
    }

    /// What the destination lists, if the note says nothing else.
    pub fn reported_holdings(&self) -> Option<&Holdings> {
        let Finding::Holdings(holdings) = &self.finding else { return None };
        Some(holdings)
    }

    /// What an error reports at its end. `None` also if that part was cut short.
    pub fn holdings_at_end(&self) -> Option<&Holdings> {
        self.holdings_at_end.as_ref()
    }

    /// The damage that a step's note reports.
    pub fn damage(&self) -> Option<Damage> {
        self.damage
    }

    /// The damage that a backup's stored warning reports: a note, or a member's error that was kept for its [`Cause`].
    pub fn damage_as_warning(&self) -> Option<Damage> {
        if self.is_member_error { self.worded_cause.damage() } else { self.damage }
    }
}

impl Deref for Note {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl PartialEq<&str> for Note {
    fn eq(&self, text: &&str) -> bool {
        self.text == *text
    }
}

impl Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.text)
    }
}

/// The note that makes a backup or a restore partial. It names what is missing, and the remedy.
pub fn partial(missing: impl Display) -> String {
    format!("{PARTIAL}{missing}")
}

/// Whether the backup with these warnings is partial.
pub fn is_partial(warnings: &[Note]) -> bool {
    warnings.iter().any(|warning| warning.missing().is_some())
}

/// A warning about a backup that holds even if no other member reports it.
pub fn of_member(warning: impl Display) -> String {
    format!("{OF_MEMBER}{warning}")
}

/// The part of a note or an error which says that the task has found damage in another backup than its own.
pub fn other_backup_is_damaged(name: &str) -> String {
    format!("{OTHER_BACKUP}{name}`")
}

/// The failure of a deletion by retention that has found this problem in a backup that it keeps.
pub fn nothing_deleted(kept: &str, problem: impl Display) -> Failure {
    let finding = other_backup_is_damaged(kept);
    let message = format!("{finding}, so nothing was deleted: take a new backup. The cause: {problem}");
    Failure { cause: Some(Cause::BadObject), ..Failure::permanent(message) }
}

/// The sentence about a task that has ended with this recorded error.
pub fn describe_error(task: &str, error: &Note) -> String {
    match error.missing() {
        Some(missing) => format!("{task} is partial: {missing}"),
        None => format!("{task} failed: {error}"),
    }
}
