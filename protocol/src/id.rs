//! Names and identities that must not be mixed up. Their texts are shared: they are copied from fact to fact all day.

use crate::reseed::Reseed;
use crate::shared::Shared;
use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Deref;

/// Why a text is not a valid name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// The text is empty or too long.
    #[error("`{found}` has {length} characters but must have 1 to {most}: choose another name")]
    Length {
        /// What was given.
        found: String,
        /// Its length in characters.
        length: usize,
        /// The most that is allowed.
        most: usize,
    },
    /// A character outside of those Kubernetes allows in names.
    #[error("`{found}` contains `{character}`: use lower-case letters, digits, `-` and `.` only, as Kubernetes does")]
    Character {
        /// What was given.
        found: String,
        /// The first offending character.
        character: char,
    },
}

fn check_name(text: &str, most: usize) -> Result<(), NameError> {
    let length = text.chars().count();
    if length == 0 || length > most {
        return Err(NameError::Length { found: text.to_owned(), length, most });
    }
    match text.chars().find(|c| !(c.is_ascii_lowercase() || c.is_ascii_digit() || *c == '-' || *c == '.')) {
        Some(character) => Err(NameError::Character { found: text.to_owned(), character }),
        None => Ok(()),
    }
}

macro_rules! text_newtype {
    ($(#[$doc:meta])* $name:ident($text:ty)) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
        #[serde(transparent)]
        pub struct $name($text);

        impl $name {
            /// Takes the text as it is.
            pub fn new(text: impl Into<String>) -> Self {
                Self(<$text>::from(text.into()))
            }

            /// The text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

text_newtype! {
    /// The cluster's unique ID, generated at initialization and stored on the Lease, in the cluster state, and on every
    /// PVC and volume.
    ClusterId(Shared<str>)
}
text_newtype! {
    /// The UID of a Kubernetes object. A recreated object has the same name but a new UID.
    Uid(Shared<str>)
}
text_newtype! {
    /// The database's own ID for a member: in Cassandra, the host ID.
    DatabaseIdentity(Shared<str>)
}
text_newtype! {
    /// The unique name of an operation. It stays the same if the coordinator changes.
    OperationId(OperationName)
}

impl OperationId {
    /// What the operation is for. State files, launchers and approvals store only its name.
    pub fn purpose(&self) -> OperationPurpose {
        self.0.purpose
    }
}

/// An operation's name, with the purpose that was decoded from it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(from = "String")]
pub(crate) struct OperationName {
    pub(crate) text: Shared<str>,
    pub(crate) purpose: OperationPurpose,
}

impl Deref for OperationName {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Debug for OperationName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

/// The purposes that change what an operation's commands mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OperationPurpose {
    /// A reseed from a survivor of a lost majority.
    Recover,
    /// A reseed from a backup.
    Restore,
    /// A replacement without a repair before it.
    Replace,
    /// The retirement of a member that is down.
    Retire,
    /// Any other operation, including the first initialization.
    Other,
}

impl OperationPurpose {
    /// Where the staged data comes from, if this is a reseed.
    pub fn reseed(self) -> Option<Reseed> {
        match self {
            Self::Recover => Some(Reseed::Recover),
            Self::Restore => Some(Reseed::Restore),
            Self::Replace | Self::Retire | Self::Other => None,
        }
    }

    /// Whether this starts the cluster again from staged data.
    pub fn is_reseed(self) -> bool {
        self.reseed().is_some()
    }
}

/// The name of a pilot's pod, valid as a Kubernetes name (1 to 63 of `a-z 0-9 - .`).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, JsonSchema, Display)]
#[serde(transparent)]
#[display("{}", &*self.0)]
pub struct PilotName(Shared<str>);

impl PilotName {
    /// Checks and takes a pod name.
    ///
    /// # Errors
    /// When the text is no valid pod name.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        check_name(text, 63)?;
        Ok(Self(Shared::from(text)))
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// What stands before the last dash: the name of the StatefulSet that makes such a pod.
    pub fn set(&self) -> &str {
        let dash = self.0.bytes().rposition(|byte| byte == b'-');
        dash.and_then(|dash| self.0.get(..dash)).unwrap_or_default()
    }

    /// The number behind the last dash, which a StatefulSet gives its pods; `None` where there is none.
    pub fn ordinal(&self) -> Option<u32> {
        // Byte by byte: it is asked for at each step of everything.
        let text = self.0.as_bytes();
        let digits = text.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
        let (before, digits) = text.split_at(text.len() - digits);
        let is_number = !digits.is_empty() && (digits.len() == 1 || !digits.starts_with(b"0"));
        let number = |sum: u32, digit: &u8| sum.checked_mul(10)?.checked_add(u32::from(digit - b'0'));
        if before.ends_with(b"-") && is_number { digits.iter().try_fold(0, number) } else { None }
    }
}

impl<'de> Deserialize<'de> for PilotName {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Self::parse(&text).map_err(serde::de::Error::custom)
    }
}

/// A pilot's process generation. It increases with every start and is never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct Generation(pub u64);

/// One process generation of one pod's pilot.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema, Display)]
#[display("{name}/{}", self.generation.0)]
pub struct PilotId {
    /// The pod's name.
    pub name: PilotName,
    /// The process generation.
    pub generation: Generation,
}

impl PilotId {
    /// Reads the form that `Display` writes: `pod/generation`.
    pub fn parse(text: &str) -> Option<Self> {
        let (name, generation) = text.rsplit_once('/')?;
        Some(Self { name: PilotName::parse(name).ok()?, generation: Generation(generation.parse().ok()?) })
    }
}

/// A voting member. The same pod name with another PVC is a different voter.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
pub struct Voter {
    /// The pod's name.
    pub name: PilotName,
    /// The UID of its PVC.
    pub claim: Uid,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ordinal_is_read_only_from_a_set_like_name() {
        let ordinal = |t: &str| PilotName::parse(t).expect("valid").ordinal();
        assert_eq!(ordinal("cassandra-12"), Some(12));
        assert_eq!(ordinal("cassandra-0"), Some(0));
        assert_eq!(ordinal("cassandra-01"), None);
        assert_eq!(ordinal("cassandra"), None);
    }

    #[test]
    fn a_name_that_kubernetes_refuses_is_refused_here_too() {
        assert!(PilotName::parse("").is_err());
        assert!(PilotName::parse("Cassandra-0").is_err());
        assert!(PilotName::parse(&"a".repeat(64)).is_err());
    }

    #[test]
    fn a_pilot_id_reads_back_what_it_prints() {
        let id = PilotId { name: PilotName::parse("c-3").expect("valid"), generation: Generation(77) };
        assert_eq!(PilotId::parse(&id.to_string()), Some(id));
    }
}
