//! A *reseed* retires all members, and starts the cluster again from one member's staged data. The others then join it.

use serde::{Deserialize, Serialize};

/// Where the staged data of a reseed comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reseed {
    /// From a survivor of a lost majority.
    Recover,
    /// From a backup.
    Restore,
}

impl Reseed {
    /// Its word in the names of its operation and its staging directory.
    pub fn word(self) -> &'static str {
        match self {
            Self::Recover => "recover",
            Self::Restore => "restore",
        }
    }
}
