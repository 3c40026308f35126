//! Indexes on the table that [`Cql::create_blobs`] writes, and queries that Cassandra can answer only through them.

use super::cql::{Cql, blob_ids};
use super::wait::retry;
use super::{Outcome, ensure};
use std::collections::BTreeSet;

/// The number of different values in an indexed column.
const GROUPS: i64 = 5;

/// An index on a column of its own.
pub(super) struct Index {
    column: &'static str,
    class: &'static str,
}

/// Its files are attached to the table's SSTables. It needs Cassandra 5.0.
pub(super) const SAI: Index = Index { column: "color", class: "USING 'sai'" };

/// A hidden table, which each node builds from the rows that it receives.
pub(super) const SECONDARY: Index = Index { column: "shape", class: "" };

impl Cql {
    /// Adds the index and its column, and gives every row a value.
    pub(super) async fn index_blobs(&self, keyspace: &str, megabytes: u32, index: &Index) -> Outcome {
        let Index { column, class } = index;
        let mut statements = vec![
            format!("ALTER TABLE {keyspace}.blobs ADD IF NOT EXISTS {column} bigint"),
            format!("CREATE INDEX IF NOT EXISTS blobs_{column} ON {keyspace}.blobs ({column}) {class}"),
        ];
        for id in blob_ids(megabytes) {
            statements.push(format!("UPDATE {keyspace}.blobs SET {column} = {} WHERE id = {id}", id % GROUPS));
        }
        self.alter(&statements).await
    }

    /// Fails unless the index finds exactly the rows of each value in this datacenter. It waits while the index is being built.
    pub(super) async fn check_index(&self, keyspace: &str, megabytes: u32, index: &Index) -> Outcome {
        for group in 0..GROUPS {
            let query = format!("SELECT id FROM {keyspace}.blobs WHERE {} = {group}", index.column);
            let rows = retry("an answer through the index", async || self.rows::<(i64,)>(&query).await).await?;
            let found: BTreeSet<i64> = rows.into_iter().map(|(id,)| id).collect();
            let expected: BTreeSet<i64> = blob_ids(megabytes).filter(|id| id % GROUPS == group).collect();
            ensure(found == expected, format!("`{query}` finds {found:?} instead of {expected:?}"))?;
        }
        Ok(())
    }
}
