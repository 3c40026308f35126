//! Point-in-time restores, and the purge of binary logs.

use super::failover::kill_primary;
use super::{MySql, executed, member, primary};
use crate::database::mysql::client::{create_table, numbers};
use crate::database::mysql::pymysql::Connection;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::archive::{self, without_storage};
use crate::scenario::sandbox::voters::ledger::Books;
use crate::scenario::sandbox::voters::{Inspector, eventually};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

const LIMIT: Duration = Duration::from_secs(5);
/// Longer than the pilots wait between two purges.
const PURGE_INTERVAL: Duration = Duration::from_secs(75);

pub(super) async fn restore_to_a_time(stage: &mut Stage) -> Result<(), StoryError> {
    archive::restore_to_a_time::<MySql, Tables>(stage, kill_primary).await
}

struct Tables(Connection);

impl Books for Tables {
    async fn open(stage: &Stage) -> Result<Self, StoryError> {
        let client = primary(stage)?;
        for table in ["debits", "credits"] {
            client.execute(&create_table("ledger", table)).await?;
        }
        Ok(Self(client))
    }

    async fn insert(&self, number: u64, is_transaction: bool) -> bool {
        let mut sql = format!("INSERT INTO ledger.debits (id) VALUES ({number})");
        if is_transaction {
            sql = format!("BEGIN; {sql}; INSERT INTO ledger.credits (id) VALUES ({number}); COMMIT");
        }
        self.0.run(&sql, LIMIT).await.is_ok()
    }

    async fn read(&self) -> Result<[BTreeSet<u64>; 2], StoryError> {
        let debits = numbers(&self.0, "ledger.debits").await.map_err(failed)?;
        let credits = numbers(&self.0, "ledger.credits").await.map_err(failed)?;
        Ok([debits, credits])
    }
}

/// With a retention of one second, every member keeps a log until it has been archived, and then purges it.
pub(super) async fn only_archived_logs_are_purged(stage: &mut Stage) -> Result<(), StoryError> {
    let seen = MySql::await_clean(stage).await?;
    backup(stage, "create").await?;
    let begun = Instant::now();
    let mut members = Vec::new();
    for pod in &seen.pods {
        members.push(member(stage, &pod.name)?);
    }
    let is_purged = without_storage(stage, async |stage: &mut Stage| {
        MySql::mark(stage, "unarchived").await?;
        let is_purged = format!("SELECT GTID_SUBSET('{}', @@gtid_purged)", executed(&primary(stage)?).await?);
        MySql::await_clean(stage).await?;
        for member in &members {
            member.execute("SET GLOBAL binlog_expire_logs_seconds = 1; FLUSH LOCAL BINARY LOGS").await?;
        }
        tokio::time::sleep(PURGE_INTERVAL).await;
        for member in &members {
            must(member.value(&is_purged).await? == 0, "a log was purged before it was archived")?;
        }
        Ok(is_purged)
    })
    .await?;
    for member in &members {
        eventually(async || must(member.value(&is_purged).await? == 1, "an archived log is not purged")).await?;
        member.execute("SET GLOBAL binlog_expire_logs_seconds = DEFAULT").await?;
    }
    stage.evidence.step("purge", begun.elapsed(), None, "the logs stayed until the storage was back");
    Ok(())
}
