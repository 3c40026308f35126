//! Proves that a part needs none of the files that its download has left out. See [`crate::backup::omitted`].

use super::refused;
use crate::backup::handover::{LACKING, OMITTED};
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed};
use crate::sql::SqlError;
use driver_core::backup::staging::Staging;
use std::collections::BTreeSet;

/// A condition on `pg_class` for the catalogs. One that has been rewritten has a file with a user's number.
pub(super) const CATALOGS: &str = "oid < 16384";
/// The same for a whole database.
pub(super) const EVERYTHING: &str = "true";

/// The staged files that are only zeros.
pub(super) struct Zeros<'a> {
    staging: &'a Staging<'a>,
    numbers: BTreeSet<u32>,
}

impl<'a> Zeros<'a> {
    /// For a server that has recovered. From here on, only [`Self::require_none`] blames them for a failure.
    pub(super) fn read(staging: &'a Staging<'a>, has_any: bool) -> Result<Self, TaskError> {
        let mut zeros = Self { staging, numbers: BTreeSet::new() };
        // A task that has outlived its agent may find the files of a later download.
        if has_any || staging.has(OMITTED).map_err(failed("inspect", &staging.directory()))? {
            zeros.numbers = staging.load(OMITTED).map_err(failed("read", &staging.path(OMITTED)))?;
            zeros.blame(&BTreeSet::new())?;
        }
        Ok(zeros)
    }

    /// Fails unless the relations of this database that meet the condition have their real files.
    pub(super) async fn require_none(
        &self,
        server: &PrivateServer,
        database: &str,
        condition: &str,
    ) -> Result<(), TaskError> {
        if self.numbers.is_empty() {
            return Ok(());
        }
        let lacking = match file_numbers(server, database, condition).await {
            Ok(needed) => &needed & &self.numbers,
            Err(error) => {
                tracing::warn!(%error, database, "cannot list the files of the part");
                self.numbers.clone()
            }
        };
        if lacking.is_empty() {
            return Ok(());
        }
        self.blame(&lacking)?;
        Err(refused("the part needs files that have not been downloaded"))
    }

    fn blame(&self, lacking: &BTreeSet<u32>) -> Result<(), TaskError> {
        self.staging.save(LACKING, lacking).map_err(failed("write", &self.staging.path(LACKING)))
    }
}

async fn file_numbers(server: &PrivateServer, database: &str, condition: &str) -> Result<BTreeSet<u32>, SqlError> {
    let query =
        format!("SELECT pg_relation_filenode(oid), oid = tableoid FROM pg_class WHERE {CATALOGS} OR {condition}");
    let rows = server.connect(database).await?.rows(&query).await?;
    // If `pg_class` itself is zeros, it may lack any row.
    if !rows.iter().any(|row| row.flag(1)) {
        return Err(SqlError::Unexpected("pg_class does not list itself".to_owned()));
    }
    Ok(rows.iter().filter_map(|row| row.number(0)).collect())
}
