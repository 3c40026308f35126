//! A failing WAL archive, and point-in-time restores.

use super::failover::kill_primary;
use super::settings::{reload, set_overrides};
use super::{ARCHIVE_SLOT, Postgres, await_on_all, primary, switch_segments};
use crate::database::postgresql::client::{create_table, numbers};
use crate::database::postgresql::sql::Connection;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::archive::{self, without_storage};
use crate::scenario::sandbox::voters::ledger::Books;
use crate::scenario::sandbox::voters::{Inspector, await_condition, await_no_condition};
use crate::scenario::sandbox::{Stage, StoryError};
use policies::database::postgresql::ARCHIVE_FALLING_BEHIND;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

const INSERT_WITHIN: Duration = Duration::from_secs(5);

pub(super) async fn restore_to_a_time(stage: &mut Stage) -> Result<(), StoryError> {
    archive::restore_to_a_time::<Postgres, Ledger>(stage, kill_primary).await
}

struct Ledger {
    primary: Connection,
}

impl Books for Ledger {
    async fn open(stage: &Stage) -> Result<Self, StoryError> {
        let primary = primary(stage)?;
        primary.execute(&["debits", "credits"].map(|table| create_table("ledger", table)).join("; ")).await?;
        Ok(Self { primary })
    }

    async fn insert(&self, number: u64, is_transaction: bool) -> bool {
        let tables: &[&str] = if is_transaction { &["debits", "credits"] } else { &["debits"] };
        let inserts: String = tables.iter().map(|table| insert_into(table, number)).collect();
        self.primary.run(&inserts, INSERT_WITHIN).await.is_ok()
    }

    async fn read(&self) -> Result<[BTreeSet<u64>; 2], StoryError> {
        Ok([numbers(&self.primary, "ledger.debits").await?, numbers(&self.primary, "ledger.credits").await?])
    }
}

fn insert_into(table: &str, number: u64) -> String {
    format!("INSERT INTO ledger.{table} (id) VALUES ({number});")
}

/// While the storage is down, every member keeps the WAL, and a condition is raised before the limit. Commits go on.
pub(super) async fn failing_archive_is_reported_early(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    backup(stage, "create").await?;
    reload(stage, "max_slot_wal_keep_size", "256MB").await?;
    let (message, is_kept) = without_storage(stage, async |stage: &mut Stage| {
        let unarchived = primary(stage)?.text("SELECT pg_current_wal_lsn()").await?;
        let is_kept = format!(
            "SELECT restart_lsn <= '{unarchived}' AND wal_status IN ('reserved', 'extended') \
             FROM pg_replication_slots WHERE slot_name = '{ARCHIVE_SLOT}'"
        );
        // Five eighths of the limit.
        switch_segments(stage, 10).await?;
        let message = await_condition(stage, ARCHIVE_FALLING_BEHIND).await?;
        await_on_all(stage, &is_kept, "t").await?;
        Ok((message, is_kept))
    })
    .await?;
    let begun = Instant::now();
    await_on_all(stage, &is_kept, "f").await?;
    await_no_condition(stage, ARCHIVE_FALLING_BEHIND).await?;
    backup(stage, "verify").await?;
    set_overrides(stage, &[])?;
    stage.evidence.step("the archive catches up after an outage", begun.elapsed(), None, message);
    Ok(())
}
