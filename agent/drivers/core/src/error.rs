//! The errors that a driver and its parts share.

use std::net::IpAddr;
use std::path::PathBuf;

/// Why nothing can be rendered. The found value, the rule, the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RenderError {
    /// A join without anybody to join.
    #[error("{address} cannot join yet: no other serving member is known to use as a seed")]
    NobodyToJoin {
        /// Who wanted to join.
        address: IpAddr,
    },
    /// A replacement at the very address of whom it replaces.
    #[error(
        "{address} is also the address of the member being replaced, so the database would take over its retired \
         host ID: delete this pod so that it gets a new address"
    )]
    SameAddress {
        /// Both.
        address: IpAddr,
    },
    /// An empty name, or one that the database cannot carry.
    #[error("{what} is `{found}` but must be 1 to 64 letters, digits, spaces, `-`, `_` or `.`: choose another name")]
    Name {
        /// Which name.
        what: &'static str,
        /// Its value.
        found: String,
    },
    /// A database whose configuration is the pilot's cannot be started as it was without one.
    #[error(
        "the pilot generates the {driver} configuration here, so it cannot start the database with its configuration \
         from before adoption: remove --adopt, or the driver's settings"
    )]
    NotAsBefore {
        /// The driver.
        driver: &'static str,
    },
    /// The user's own settings file is no mapping.
    #[error("cannot read the custom database settings ({reason}): provide a YAML mapping of setting names to values")]
    Overrides {
        /// What is wrong with it.
        reason: String,
    },
    /// The database has no such step.
    #[error("the {driver} driver does not support `{step}`")]
    NoSuchStep {
        /// The driver.
        driver: &'static str,
        /// The step.
        step: &'static str,
    },
}

/// The file system refused.
#[derive(Debug, thiserror::Error)]
pub enum VolumeError {
    /// The label cannot be a folder's name.
    #[error(
        "`{found}` is not a valid directory name for retired data: use 1 to 100 letters, digits, `-`, `_` or `.`, \
         not beginning with `.`"
    )]
    Label {
        /// The label.
        found: String,
    },
    /// Reading, making or moving failed.
    #[error("cannot {doing} {path}: {source}; fix the file system and the step resumes where it stopped", path = path.display())]
    Io {
        /// What was being attempted.
        doing: &'static str,
        /// On what.
        path: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    /// Both the live folder and the retired one hold the same part.
    #[error("cannot move old data to {path}, which already exists: inspect both copies and keep one", path = path.display())]
    Occupied {
        /// The target.
        path: PathBuf,
    },
}
