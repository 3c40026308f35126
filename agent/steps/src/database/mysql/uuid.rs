//! The UUIDs that name servers and groups.

use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// A `server_uuid` or a group name. It is displayed in lower case, with hyphens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Uuid(u128);

/// Text that is not a UUID.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a UUID: expected 32 hexadecimal digits in groups of 8, 4, 4, 4 and 12")]
pub struct UuidError(String);

impl Uuid {
    /// The UUID with these bytes, in the order of its text and of a binary log.
    pub fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(u128::from_be_bytes(bytes))
    }

    /// Its bytes, in the same order.
    pub fn to_bytes(self) -> [u8; 16] {
        self.0.to_be_bytes()
    }

    /// The identity of the member that has this `server_uuid`.
    pub fn identity(self) -> DatabaseIdentity {
        DatabaseIdentity::new(self.to_string())
    }
}

impl FromStr for Uuid {
    type Err = UuidError;

    fn from_str(text: &str) -> Result<Self, UuidError> {
        let digits = text.replace('-', "");
        let is_grouped = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
        let is_hexadecimal = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        match u128::from_str_radix(&digits, 16) {
            Ok(number) if is_grouped && is_hexadecimal => Ok(Self(number)),
            Ok(_) | Err(_) => Err(UuidError(text.to_owned())),
        }
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = format!("{:032x}", self.0);
        write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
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
