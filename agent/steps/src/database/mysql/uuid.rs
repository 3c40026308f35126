//! The UUIDs that name servers and groups.

use derive_more::Display;
use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};
use std::str::FromStr;
use uuid::fmt::Hyphenated;

/// A `server_uuid` or a group name. It is displayed in lower case, with hyphens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Display)]
#[serde(try_from = "String", into = "String")]
#[display("{}", self.0.hyphenated())]
pub struct Uuid(uuid::Uuid);

/// Text that is not a UUID.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a UUID: expected 32 hexadecimal digits in groups of 8, 4, 4, 4 and 12")]
pub struct UuidError(String);

impl Uuid {
    /// The UUID with these bytes, in the order of its text and of a binary log.
    pub fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(uuid::Uuid::from_bytes(bytes))
    }

    /// Its bytes, in the same order.
    pub fn to_bytes(self) -> [u8; 16] {
        self.0.into_bytes()
    }

    /// The identity of the member that has this `server_uuid`.
    pub fn identity(self) -> DatabaseIdentity {
        DatabaseIdentity::new(self.to_string())
    }
}

impl FromStr for Uuid {
    type Err = UuidError;

    fn from_str(text: &str) -> Result<Self, UuidError> {
        // The other forms, such as one without hyphens, could be the tag of a GTID.
        match text.parse::<Hyphenated>() {
            Ok(parsed) => Ok(Self(parsed.into_uuid())),
            Err(_) => Err(UuidError(text.to_owned())),
        }
    }
}

impl TryFrom<String> for Uuid {
    type Error = UuidError;

    fn try_from(text: String) -> Result<Self, UuidError> {
        text.parse()
    }
}

impl From<Uuid> for String {
    fn from(uuid: Uuid) -> Self {
        uuid.to_string()
    }
}
