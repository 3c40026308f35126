//! The database's part of the `pilot backup` commands that read a destination without a cluster.

use super::drops::Scanner;
use super::format::Marker;
use super::{Backup, Meter, Repository, Result};
use futures_util::future::LocalBoxFuture;
use serde_json::Value;
use std::path::Path;

/// Interprets the contents of a backup. Listing and verifying need no such knowledge, and work for every database.
pub trait OfflineBackups: Sync {
    /// Whether this database wrote the backup. At most one family may claim it.
    fn recognizes(&self, marker: &Marker) -> bool;

    /// What `pilot backup show` prints after the members.
    fn describe<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
    ) -> LocalBoxFuture<'a, Result<Vec<Detail>>>;

    /// Writes the backup into `folder` as files that the database's own tools can load. Must resume after an interruption.
    fn export<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
        folder: &'a Path,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<()>>;

    /// Finds the drops and truncations in the log archive that follows a backup which it [`recognizes`](Self::recognizes).
    fn drop_scanner(&self, _marker: &Marker) -> Option<Box<dyn Scanner>> {
        None
    }
}

/// One fact about a backup's contents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Detail {
    /// The line's label, and the field's name in JSON.
    pub name: &'static str,
    /// The rest of the line.
    pub text: String,
    /// The field's value.
    pub value: Value,
}

impl Detail {
    /// A fact with its text and JSON forms.
    pub fn new(name: &'static str, text: String, value: Value) -> Self {
        Self { name, text, value }
    }
}
