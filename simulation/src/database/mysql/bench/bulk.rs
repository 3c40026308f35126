//! A bulk load whose rows the server generates.

use super::tables::Tables;
use super::{gap, to_primary};
use crate::bench::mesh::Mesh;
use crate::bench::voters::bulk::{BATCH_ROWS, Loader};
use crate::bench::voters::shape::Schemas;
use crate::database::mysql::pymysql::Connection;
use crate::scenario::sandbox::voters::WITHIN;
use crate::scenario::sandbox::{StoryError, failed};
use serde_json::Value;
use std::collections::BTreeSet;

const CREATE: &str = "CREATE DATABASE loading; CREATE TABLE loading.batches (batch INT, n INT, body VARCHAR(1000), PRIMARY KEY (batch, n))";

pub(super) struct Rows(Connection);

impl Rows {
    /// A statement may wait for the members that the load has left behind.
    async fn run(&self, sql: &str) -> Result<Value, StoryError> {
        self.0.run(sql, WITHIN).await.map_err(failed)
    }
}

impl Loader for Rows {
    const SETTINGS: &'static str = Tables::SETTINGS;

    async fn start(mesh: &Mesh) -> Result<Self, StoryError> {
        let primary = to_primary(mesh)?;
        primary.execute(CREATE).await?;
        Ok(Self(primary))
    }

    async fn insert(&self, batch: u32) -> Result<(), StoryError> {
        let sql = format!(
            "SET cte_max_recursion_depth = 2 * {BATCH_ROWS}; INSERT INTO loading.batches \
             WITH RECURSIVE series (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM series WHERE n < {BATCH_ROWS}) \
             SELECT {batch}, n, REPEAT(LEFT(SHA2(CONCAT({batch}, '-', n), 256), 50), 20) FROM series"
        );
        self.run(&sql).await.map(drop)
    }

    async fn whole_batches(&self) -> Result<BTreeSet<u64>, StoryError> {
        let rows =
            self.run(&format!("SELECT batch FROM loading.batches GROUP BY 1 HAVING COUNT(*) = {BATCH_ROWS}")).await?;
        Ok(rows.as_array().into_iter().flatten().filter_map(|row| row[0].as_u64()).collect())
    }

    async fn remove(self) -> Result<(), StoryError> {
        self.run("DROP DATABASE loading").await.map(drop)
    }

    async fn gap_of_switchover(mesh: &Mesh) -> Result<f64, StoryError> {
        gap::through_the_service(mesh, gap::switch_over(mesh)).await
    }
}
