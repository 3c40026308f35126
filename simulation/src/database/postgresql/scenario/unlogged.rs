//! Unlogged tables, whose rows a switchover would lose.

use super::primary;
use crate::scenario::sandbox::voters::{await_condition, await_no_condition};
use crate::scenario::sandbox::{Stage, StoryError, must};
use policies::plan::condition::ROWS_AT_RISK;
use std::time::{Duration, Instant};

/// Less than the shortest pause between two full scans.
const NOTICED_WITHIN: Duration = Duration::from_secs(12);

pub(super) async fn logged_table_is_noticed_soon(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute("CREATE UNLOGGED TABLE carts AS SELECT 1 AS id").await?;
    let message = await_condition(stage, ROWS_AT_RISK.name).await?;
    must(message.contains("public.carts"), message)?;

    primary(stage)?.execute("ALTER TABLE carts SET LOGGED").await?;
    let begun = Instant::now();
    await_no_condition(stage, ROWS_AT_RISK.name).await?;
    let took = begun.elapsed();
    must(took < NOTICED_WITHIN, format!("the condition lasted {took:?} after SET LOGGED"))?;
    stage.evidence.step("SET LOGGED", took, None, "RowsAtRisk is cleared");
    primary(stage)?.execute("DROP TABLE carts").await
}
