//! Declared databases and users. The comments on the fields are the reference that people read.

use crate::constraint::{ADD_NAME, Check, SECRET};
use crate::names::SUBDOMAIN;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The primary's pilot reads each user's Secret, and connects to each database, twice a minute.
pub(crate) const MOST_ENTRIES: usize = 64;
/// One line without spaces at its ends. Each server has further limits.
pub(crate) const NAME: &str = r"^[^\x00-\x20]([^\x00-\x1f]{0,62}[^\x00-\x20])?$";
const SHORT: Check<'_> = Check::Pattern("have at most 64 characters", "shorten it");

/// A database that the pilots create if it is missing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeclaredDatabase {
    /// Its name.
    #[schemars(regex(pattern = NAME))]
    #[schemars(extend("x-check" = SHORT, "x-missing" = ADD_NAME))]
    pub name: String,
    /// PostgreSQL only: the extensions to create in it. The image must have them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(inner(regex(pattern = NAME)))]
    pub extensions: Option<Vec<String>>,
}

/// A user of one database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeclaredUser {
    /// Its name.
    #[schemars(regex(pattern = NAME))]
    #[schemars(extend("x-check" = SHORT, "x-missing" = ADD_NAME))]
    pub name: String,
    /// Its database, which is created if it is missing.
    #[schemars(regex(pattern = NAME))]
    #[schemars(extend("x-check" = SHORT, "x-missing" = "add the line \"database: shop\""))]
    pub database: String,
    /// What it may do there.
    #[schemars(extend("x-missing" = "choose owner, readWrite or readOnly"))]
    pub access: DeclaredAccess,
    /// The Secret that is generated with its connection details. Default: `NAME-user-USER`, in lower case and with dashes
    /// for underscores.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = SUBDOMAIN))]
    #[schemars(extend("x-check" = SECRET))]
    pub secret: Option<String>,
    /// Your own Secret with its `password`. Default: a password is generated.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = SUBDOMAIN))]
    #[schemars(extend("x-check" = SECRET))]
    pub password_secret: Option<String>,
}

impl DeclaredUser {
    /// The name of the Secret with its connection details.
    pub fn secret_name(&self, cluster: &str) -> String {
        self.secret.clone().unwrap_or_else(|| format!("{cluster}-user-{}", self.name.to_lowercase().replace('_', "-")))
    }
}

/// What a user may do in its database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "AccessLevel")]
pub enum DeclaredAccess {
    /// Everything, including changes of the schema.
    Owner,
    /// Read and change data.
    ReadWrite,
    /// Read data.
    ReadOnly,
    /// What the existing account has: only its password is set. For PostgreSQL, MySQL and MongoDB.
    Keep,
}

impl DeclaredAccess {
    /// What the pilots grant, if anything.
    pub fn level(self) -> Option<AccessLevel> {
        match self {
            Self::Owner => Some(AccessLevel::Owner),
            Self::ReadWrite => Some(AccessLevel::ReadWrite),
            Self::ReadOnly => Some(AccessLevel::ReadOnly),
            Self::Keep => None,
        }
    }
}

/// Stores the users with `access: keep` in a list of their own, as 0.4.0 and the chart do.
pub(super) mod two_lists {
    use super::{DeclaredAccess, DeclaredUser};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    #[derive(Default, Serialize, Deserialize)]
    #[serde(rename_all = "camelCase", default)]
    struct Lists {
        users: Vec<DeclaredUser>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        password_users: Vec<DeclaredUser>,
    }

    pub(crate) fn serialize<S: Serializer>(all: &[DeclaredUser], serializer: S) -> Result<S::Ok, S::Error> {
        let (password_users, users) = all.iter().cloned().partition(|user| user.access == DeclaredAccess::Keep);
        Lists { users, password_users }.serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<DeclaredUser>, D::Error> {
        Lists::deserialize(deserializer).map(|lists| [lists.users, lists.password_users].concat())
    }
}

/// The privileges that the pilots grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum AccessLevel {
    /// Everything, including changes of the schema.
    Owner,
    /// Read and change data.
    ReadWrite,
    /// Read data.
    ReadOnly,
}
