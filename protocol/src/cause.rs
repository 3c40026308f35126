//! Why a task ended or a command was refused.
//!
//! A [`Cause`] is a field. Releases up to 0.4.0 have only a text, in which they look for the constants here. Those are
//! therefore wire format, and must not be reworded.

use crate::backup::drill::BAD_OBJECT;
use crate::backup::{Failure, Outcome};
use crate::id::PilotName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt::Display;

const CANCELLED: &str = "cancelled";
const BAD_OBJECT_CODE: &str = "[BadObject]";
const BAD_DATA_CODE: &str = "[BadData]";
/// How older launchers report it. They run until their pods are recreated.
const BAD_DATA_WORDS: [&str; 5] =
    [" is corrupt (", "it is corrupt: ", "it has a corrupt row", "has a corrupt page (", "a page is corrupt, so"];
/// In the error of an older pilot or launcher, a user's query and the server's answer follow these words.
const QUOTED_QUERY: &str = "the query `";
const JOIN_IN_PROGRESS: &str = "this join is already in progress";

/// Why the coordinator ends a backup task early. It is displayed as [`Outcome::error`] stores it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TaskError {
    /// A user has cancelled it.
    #[error("{CANCELLED}")]
    Cancelled,
    /// It gives way to other work, which says nothing about its backup.
    #[error("interrupted, because {0}")]
    Interrupted(String),
    /// It cannot succeed.
    #[error(transparent)]
    Failed(Failure),
}

impl TaskError {
    /// Its kind.
    pub fn cause(&self) -> Cause {
        match self {
            Self::Cancelled | Self::Interrupted(_) => Cause::Other,
            Self::Failed(failure) => failure.cause(),
        }
    }
}

/// The kind of a backup task's failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "BackupFailureCause")]
pub enum Cause {
    /// A stored object is missing or corrupt.
    BadObject,
    /// The objects are as they were stored, but the database finds their content corrupt.
    BadData,
    /// The member lacks the memory or the space for a copy of the data.
    NoRoom,
    /// It says nothing about the backup.
    #[serde(other)]
    Other,
}

impl Cause {
    /// The cause of an error of a pilot or launcher that states none. No other text may be passed.
    pub fn of_older_release(error: &str) -> Self {
        let own = error.split_once(QUOTED_QUERY).map_or(error, |(own, _)| own);
        if own.contains(BAD_DATA_CODE) {
            return Self::BadData;
        }
        if own.contains(BAD_OBJECT_CODE) || own.contains(BAD_OBJECT) {
            return Self::BadObject;
        }
        if BAD_DATA_WORDS.iter().any(|words| own.contains(words)) { Self::BadData } else { Self::Other }
    }

    /// What it says about the backup.
    pub fn damage(self) -> Option<Damage> {
        match self {
            Self::BadObject => Some(Damage::Object),
            Self::BadData => Some(Damage::Data),
            Self::NoRoom | Self::Other => None,
        }
    }
}

/// The failure of a step that cannot use a stored object. The code comes first, because reports cut long messages.
pub fn bad_object(message: impl Display) -> Failure {
    Failure { cause: Some(Cause::BadObject), ..Failure::permanent(format!("{BAD_OBJECT_CODE} {message}")) }
}

/// The failure of a step that finds a backup's content corrupt, although its objects are as they were stored.
pub fn bad_data(message: impl Display) -> Failure {
    Failure { cause: Some(Cause::BadData), ..Failure::permanent(format!("{BAD_DATA_CODE} {message}")) }
}

/// The failure of a step that would take memory or space that the live server needs.
pub fn no_room(message: impl Display) -> Failure {
    Failure { cause: Some(Cause::NoRoom), ..Failure::permanent(message) }
}

/// What is wrong with a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Damage {
    /// A [`bad_object`], which a verification finds too.
    Object,
    /// [`bad_data`], which only the database can see.
    Data,
}

impl Damage {
    /// The damage that a note reports. Only its start counts, because the rest may hold names that users have chosen.
    pub fn of_note(note: &str) -> Option<Self> {
        let note = note.strip_prefix("warning: ").unwrap_or(note);
        let note = note.strip_prefix("the part of ").and_then(member_error).unwrap_or(note);
        if note.starts_with(BAD_OBJECT_CODE) {
            return Some(Self::Object);
        }
        note.starts_with(BAD_DATA_CODE).then_some(Self::Data)
    }

    /// The damage that a backup's stored warning reports: a note, or a member's error that was kept for its [`Cause`].
    pub fn of_warning(warning: &str) -> Option<Self> {
        member_error(warning).map_or_else(|| Self::of_note(warning), |error| Cause::of_older_release(error).damage())
    }
}

/// The member's own part of an error that the coordinator has recorded as `POD: ERROR`.
pub(crate) fn member_error(recorded: &str) -> Option<&str> {
    let (member, error) = recorded.split_once(": ")?;
    PilotName::parse(member).ok()?.ordinal().map(|_| error)
}

/// How a recorded backup task has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// It has done its work.
    Succeeded,
    /// A user cancelled it before it changed any data.
    Cancelled,
    /// It failed with a [`bad_object`].
    BadObject,
    /// It ended early for any other reason.
    Failed,
}

impl Ending {
    /// The ending of the task with this outcome.
    pub fn decode(outcome: &Outcome) -> Self {
        match outcome.error.as_deref() {
            None => Self::Succeeded,
            Some(CANCELLED) => Self::Cancelled,
            Some(_) if outcome.damage() == Some(Damage::Object) => Self::BadObject,
            Some(_) => Self::Failed,
        }
    }
}

/// Why a member refuses a command. It is displayed as [`crate::order::Outcome::Refused`] carries it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal<'a> {
    /// The member is already carrying out this join. The coordinator repeats the command until gossip shows the
    /// database running, so a healthy join can get this answer, and neither side records it as a decision.
    #[error("{JOIN_IN_PROGRESS}")]
    JoinInProgress,
    /// Any other reason, which is only reported.
    #[error("{0}")]
    Other(&'a str),
}

impl<'a> Refusal<'a> {
    /// The refusal that travels as this text.
    pub fn decode(text: &'a str) -> Self {
        if text == JOIN_IN_PROGRESS { Self::JoinInProgress } else { Self::Other(text) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::Work;

    fn ending(error: &str) -> Ending {
        let error = Some(error.to_owned());
        Ending::decode(&Outcome { request: None, work: Work::default(), ended: 0, error, cause: None })
    }

    #[test]
    fn texts_of_released_pilots_keep_their_meaning() {
        assert_eq!(TaskError::Cancelled.to_string(), "cancelled");
        assert_eq!(ending("cancelled"), Ending::Cancelled);
        assert_eq!(ending("cancelled. The data may be partly restored: run the restore again"), Ending::Failed);
        assert_eq!(ending("orders-2: a chunk of base/1 is missing or corrupt"), Ending::BadObject);
        assert_eq!(Refusal::decode("this join is already in progress"), Refusal::JoinInProgress);
    }

    #[test]
    fn stated_cause_outranks_any_words() {
        let sent = serde_json::to_string(&Failure::permanent("table [BadData] is missing or corrupt")).unwrap();
        assert_eq!(serde_json::from_str::<Failure>(&sent).unwrap().damage(), None);
    }

    #[test]
    fn failure_of_an_older_pilot_is_read_up_to_its_query() {
        let read = |message: &str| {
            let sent = serde_json::json!({ "message": message, "permanent": true });
            serde_json::from_value::<Failure>(sent).unwrap().damage()
        };
        assert_eq!(read("table `a`.`b`: [BadData] it has a corrupt row"), Some(Damage::Data));
        assert_eq!(read("the query `SELECT a::int` failed: the attachment is corrupt (again)"), None);
    }

    #[test]
    fn name_in_a_note_marks_no_damage() {
        assert_eq!(Damage::of_warning("the backup has NO ROWS of `shop`.`[BadData]`"), None);
        assert_eq!(Damage::of_warning("partial: it lacks a-1: [BadData]"), None);
        assert_eq!(Damage::of_warning("orders-2: table `a`.`b`: [BadData] it is corrupt"), Some(Damage::Data));
        assert_eq!(Damage::of_note(&format!("warning: {}", bad_object("a manifest"))), Some(Damage::Object));
    }

    #[test]
    fn bad_object_is_recognized_in_any_words() {
        assert_eq!(ending(&format!("orders-2: {}", bad_object("wrong checksum"))), Ending::BadObject);
    }
}
