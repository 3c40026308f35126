//! A note, a warning and a recorded error are stored as their text. Some words in it have a meaning.

use super::stored_as_text;
use crate::backup::findings::{Finding, LEFT_OUT, NO_EARLIER_BACKUP, Note, OF_MEMBER, OTHER_BACKUP, PARTIAL};
use crate::backup::holdings::Holdings;
use crate::cause::{BAD_DATA_CODE, BAD_OBJECT_CODE, CANCELLED, Cause, Damage};
use crate::id::PilotName;
use std::fmt;

/// How releases up to 0.4.0 report a bad object.
const BAD_OBJECT_WORDS: &str = "is missing or corrupt";
/// How they report bad data.
const BAD_DATA_WORDS: [&str; 5] =
    [" is corrupt (", "it is corrupt: ", "it has a corrupt row", "has a corrupt page (", "a page is corrupt, so"];
/// In their errors, a user's query and the server's answer follow these words.
const QUOTED_QUERY: &str = "the query `";

const HOLDINGS_START: &str = "the destination lists [";
const NO_HOLDINGS: &str = "no backup";

stored_as_text!(Note);

impl From<String> for Note {
    fn from(text: String) -> Self {
        Self {
            finding: read_finding(&text),
            damage: read_damage(&text),
            is_member_error: member_error(&text).is_some(),
            worded_cause: Cause::of_older_release(&text),
            holdings_at_end: read_holdings(&text),
            text,
        }
    }
}

impl From<&str> for Note {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

/// Only the start of a text counts, because the rest may hold names that users have chosen.
fn read_finding(text: &str) -> Finding {
    if text == CANCELLED {
        return Finding::Cancelled;
    }
    if text == NO_EARLIER_BACKUP {
        return Finding::Holdings(Holdings::default());
    }
    if let Some(missing) = text.strip_prefix(PARTIAL) {
        return Finding::Partial(missing.to_owned());
    }
    if let Some(warning) = text.strip_prefix(OF_MEMBER) {
        return Finding::OfMember(warning.to_owned());
    }
    if let Some(rest) = member_error(text).unwrap_or(text).strip_prefix(OTHER_BACKUP)
        && let Some((name, _)) = rest.split_once('`')
    {
        return Finding::OtherBackupDamaged(name.to_owned());
    }
    if text.starts_with(HOLDINGS_START)
        && let Some(holdings) = read_holdings(text)
    {
        return Finding::Holdings(holdings);
    }
    if text.starts_with(LEFT_OUT) { Finding::LeftOut } else { Finding::Remark }
}

fn read_damage(note: &str) -> Option<Damage> {
    let note = note.strip_prefix("warning: ").unwrap_or(note);
    let note = note.strip_prefix("the part of ").and_then(member_error).unwrap_or(note);
    if note.starts_with(BAD_OBJECT_CODE) {
        return Some(Damage::Object);
    }
    note.starts_with(BAD_DATA_CODE).then_some(Damage::Data)
}

/// The member's own part of an error that the coordinator has recorded as `POD: ERROR`.
fn member_error(recorded: &str) -> Option<&str> {
    let (member, error) = recorded.split_once(": ")?;
    PilotName::parse(member).ok()?.ordinal().map(|_| error)
}

impl Cause {
    /// The cause of an error of a release up to 0.4.0, which states none. No other text may be passed.
    pub fn of_older_release(error: &str) -> Self {
        let own = error.split_once(QUOTED_QUERY).map_or(error, |(own, _)| own);
        if own.contains(BAD_DATA_CODE) {
            return Self::BadData;
        }
        if own.contains(BAD_OBJECT_CODE) || own.contains(BAD_OBJECT_WORDS) {
            return Self::BadObject;
        }
        if BAD_DATA_WORDS.iter().any(|words| own.contains(words)) { Self::BadData } else { Self::Other }
    }
}

impl fmt::Display for Holdings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return write!(f, "{HOLDINGS_START}{NO_HOLDINGS}]");
        }
        let ranges: Vec<String> = self.0.iter().map(|(first, last)| format!("{first} to {last}")).collect();
        write!(f, "{HOLDINGS_START}{}]", ranges.join(", "))
    }
}

fn read_holdings(text: &str) -> Option<Holdings> {
    let (_, rest) = text.rsplit_once(HOLDINGS_START)?;
    let ranges = rest.strip_suffix(']')?;
    if ranges == NO_HOLDINGS {
        return Some(Holdings::default());
    }
    let parse = |range: &str| range.split_once(" to ").map(|(first, last)| (first.to_owned(), last.to_owned()));
    ranges.split(", ").map(parse).collect::<Option<_>>().map(Holdings)
}
