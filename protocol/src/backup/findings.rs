//! The notes of a backup task's step that have consequences. Their prefixes are wire format, and must not be reworded.

use crate::backup::Failure;
use crate::cause::{Cause, member_error};
use std::fmt::Display;

const PARTIAL: &str = "partial: ";
const OF_MEMBER: &str = "member: ";
const OTHER_BACKUP: &str = "cannot read backup `";

/// The note of a backup whose destination is new or has been emptied. The listed backups then stop counting.
pub const NO_EARLIER_BACKUP: &str = "the destination has no earlier backup";

/// The note that makes a backup or a restore partial. It names what is missing, and the remedy.
pub fn partial(missing: impl Display) -> String {
    format!("{PARTIAL}{missing}")
}

/// What is missing, if this note or recorded error is a [`partial`] one.
pub fn missing(note: &str) -> Option<&str> {
    note.strip_prefix(PARTIAL)
}

/// Whether the backup with these warnings is partial.
pub fn is_partial(warnings: &[String]) -> bool {
    warnings.iter().any(|warning| missing(warning).is_some())
}

/// A warning about a backup that holds even if no other member reports it.
pub fn of_member(warning: impl Display) -> String {
    format!("{OF_MEMBER}{warning}")
}

/// The warning to record for a note that needs no other member's agreement.
pub fn standing_alone(note: &str) -> Option<&str> {
    if missing(note).is_some() { Some(note) } else { note.strip_prefix(OF_MEMBER) }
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

/// The backup that an [`other_backup_is_damaged`] at the start of this note or recorded error names.
pub fn other_damaged_backup(text: &str) -> Option<&str> {
    let rest = member_error(text).unwrap_or(text).strip_prefix(OTHER_BACKUP)?;
    let (name, _) = rest.split_once('`')?;
    Some(name)
}

/// The sentence about a task that has ended with this recorded error.
pub fn describe_error(task: &str, error: &str) -> String {
    match missing(error) {
        Some(missing) => format!("{task} is partial: {missing}"),
        None => format!("{task} failed: {error}"),
    }
}
