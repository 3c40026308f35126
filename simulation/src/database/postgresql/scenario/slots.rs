//! Logical slots across failovers, and the limit on the WAL that slots keep.

use super::failover::kill_primary;
use super::settings::set_overrides;
use super::{Postgres, await_on_all, member, primary, switch_segments};
use crate::database::postgresql::client::{ROWS, create_table};
use crate::database::postgresql::sql::Target;
use crate::sandbox::process_tree::Frozen;
use crate::scenario::sandbox::command::pilot;
use crate::scenario::sandbox::voters::operations::switch_to;
use crate::scenario::sandbox::voters::{
    Inspector, admin, await_condition, await_no_condition, contacts, eventually, faults, secondaries,
};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use crate::scenario::steps as shared;
use policies::database::postgresql::{LOGICAL_SLOT_UNPROTECTED, SLOT_INVALIDATED, SLOT_RETAINS_WAL};
use std::collections::BTreeSet;
use std::ops::Range;
use std::slice;
use std::time::Instant;

const SCHEMA: &str = "decoded";
const IS_SYNCHRONIZED: &str = "SELECT synced AND NOT temporary AND invalidation_reason IS NULL \
                               FROM pg_replication_slots WHERE slot_name = 'consumer'";
const CONSUME: &str = "SELECT count(*) FROM pg_logical_slot_get_changes('consumer', NULL, NULL)";

/// A consumer that is behind gets every commit from the next primary. In the second round, the slot must be back on the first.
pub(super) async fn logical_slot_survives_failovers(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute(&create_table(SCHEMA, ROWS)).await?;
    let create = "SELECT pg_create_logical_replication_slot('consumer', 'test_decoding', failover => true)";
    primary(stage)?.execute(create).await?;
    for start in [0, 20] {
        await_synchronized(stage).await?;
        insert(stage, start..start + 10).await?;
        kill_primary(stage).await?;
        insert(stage, start + 10..start + 20).await?;
        eventually(async || check_pending(stage, start..start + 20).await).await?;
    }
    primary(stage)?.execute("SELECT pg_drop_replication_slot('consumer')").await?;
    await_on_all(stage, "SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'", "0").await?;
    stage.evidence.fact("a logical slot across two failovers", "it delivered all 40 commits", true);
    Ok(())
}

/// The former primary cannot synchronize a slot whose consumer is behind, so a switchover back to it is refused.
pub(super) async fn switchover_loses_no_slot(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let first = Postgres::leader(stage).await?;
    let create = "SELECT pg_create_logical_replication_slot('consumer', 'test_decoding', failover => true)";
    primary(stage)?.execute(create).await?;
    await_synchronized(stage).await?;
    let second = secondaries::<Postgres>(stage).await?.remove(0);
    eventually(async || switch_to::<Postgres>(stage, &second).await).await?;
    Postgres::await_clean(stage).await?;
    eventually(async || {
        let refusal = pilot(stage, &format!("switchover {first}")).await.err().map(|error| error.to_string());
        must(refusal.as_ref().is_some_and(|why| why.contains("slot consumer")), format!("the refusal is {refusal:?}"))
    })
    .await?;
    await_synchronized(stage).await?;
    eventually(async || switch_to::<Postgres>(stage, &first).await).await?;
    primary(stage)?.execute("SELECT pg_drop_replication_slot('consumer')").await?;
    stage.evidence.fact("a switchover to a member without a slot", "refused until the slot was synchronized", true);
    Ok(())
}

/// A standby keeps its copy of a slot only after the consumer has passed the standby's own position.
async fn await_synchronized(stage: &Stage) -> Result<(), StoryError> {
    for pod in secondaries::<Postgres>(stage).await? {
        eventually(async || {
            let primary = primary(stage)?;
            primary.execute("SELECT pg_log_standby_snapshot()").await?;
            primary.execute(CONSUME).await?;
            member(stage, &pod)?.must_return(IS_SYNCHRONIZED, "t").await
        })
        .await?;
    }
    Ok(())
}

async fn insert(stage: &Stage, numbers: Range<u64>) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    for number in numbers {
        primary.execute(&format!("INSERT INTO {SCHEMA}.{ROWS} (id) VALUES ({number})")).await?;
    }
    Ok(())
}

/// Earlier changes may be delivered again after a failover, but none of these may be missing.
async fn check_pending(stage: &Stage, numbers: Range<u64>) -> Result<(), StoryError> {
    let sql = format!(
        "SELECT substring(data FROM 'id.bigint.:([0-9]+)') FROM pg_logical_slot_peek_changes('consumer', NULL, NULL) \
         WHERE data LIKE 'table {SCHEMA}.%'"
    );
    let found: BTreeSet<u64> = primary(stage)?.column(&sql).await?.iter().filter_map(|id| id.parse().ok()).collect();
    let missing: Vec<u64> = numbers.filter(|number| !found.contains(number)).collect();
    must(missing.is_empty(), format!("the slot does not deliver the rows {missing:?}"))
}

pub(super) async fn unprotected_slot_is_reported(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    primary(stage)?.execute("SELECT pg_create_logical_replication_slot('fragile', 'test_decoding')").await?;
    let message = await_condition(stage, LOGICAL_SLOT_UNPROTECTED).await;
    primary(stage)?.execute("SELECT pg_drop_replication_slot('fragile')").await?;
    let message = message?;
    must(message.contains("fragile"), format!("the condition does not name the slot: {message}"))?;
    await_no_condition(stage, LOGICAL_SLOT_UNPROTECTED).await?;
    stage.evidence.fact("a logical slot without failover", message, true);
    Ok(())
}

/// A slot without `failover` stays on the former primary, from where it holds back the new primary's vacuum.
pub(super) async fn stranded_slot_is_reported(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let former = Postgres::leader(stage).await?;
    let successor = secondaries::<Postgres>(stage).await?.remove(0);
    primary(stage)?.execute("SELECT pg_create_logical_replication_slot('stranded', 'test_decoding')").await?;
    eventually(async || switch_to::<Postgres>(stage, &successor).await).await?;
    let message = await_condition(stage, SLOT_RETAINS_WAL).await;
    member(stage, &former)?.execute("SELECT pg_drop_replication_slot('stranded')").await?;
    let message = message?;
    let is_named = message.contains("stranded") && message.contains(&former);
    must(is_named, format!("the condition does not name the slot and its member: {message}"))?;
    await_no_condition(stage, SLOT_RETAINS_WAL).await?;
    stage.evidence.fact("a logical slot on a former primary", message, true);
    Ok(())
}

/// Neither an abandoned slot nor that of an absent standby keeps WAL beyond the limit. The standby then gets a new copy.
pub(super) async fn retained_wal_is_bounded(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Postgres::await_clean(stage).await?;
    await_on_all(stage, "SELECT current_setting('max_slot_wal_keep_size') <> '-1'", "t").await?;
    set_overrides(stage, &["max_slot_wal_keep_size = 64MB", "wal_keep_size = 0"])?;
    await_on_all(stage, "SHOW max_slot_wal_keep_size", "64MB").await?;
    let absent = secondaries::<Postgres>(stage).await?.remove(0);
    faults::take_down(stage, slice::from_ref(&absent)).await?;

    let leader = primary(stage)?;
    leader.execute("SELECT pg_create_physical_replication_slot('abandoned', true)").await?;
    switch_segments(stage, 1).await?;
    let needed = leader.text("SELECT pg_walfile_name(pg_current_wal_lsn())").await?;
    let is_kept = format!("SELECT EXISTS (SELECT FROM pg_ls_waldir() WHERE name = '{needed}')");
    eventually(async || {
        switch_segments(stage, 1).await?;
        leader.must_return(&is_kept, "f").await
    })
    .await?;
    let message = await_condition(stage, SLOT_INVALIDATED).await?;
    must(message.contains("abandoned"), format!("the condition does not name the slot: {message}"))?;
    leader.execute("SELECT pg_drop_replication_slot('abandoned')").await?;

    let begun = Instant::now();
    faults::release(stage);
    shared::check_same_members(&before, &Postgres::await_clean(stage).await?)?;
    await_no_condition(stage, SLOT_INVALIDATED).await?;
    set_overrides(stage, &[])?;
    stage.evidence.step("a standby returns after its WAL was removed", begun.elapsed(), None, message);
    Ok(())
}

/// A checkpoint waits for the sender of a slot that exceeds the cap, which cannot send its last message to a frozen receiver.
pub(super) async fn frozen_receiver_blocks_no_checkpoint(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    set_overrides(stage, &["max_slot_wal_keep_size = 32MB", "wal_keep_size = 0"])?;
    await_on_all(stage, "SHOW max_slot_wal_keep_size", "32MB").await?;
    let standby = secondaries::<Postgres>(stage).await?.remove(0);
    let receiver = member(stage, &standby)?.text("SELECT pid FROM pg_stat_wal_receiver").await?;
    let frozen = Frozen::new([receiver.parse::<u32>().map_err(failed)?]);
    let begun = Instant::now();
    switch_segments(stage, 6).await?;
    let took = begun.elapsed();
    drop(frozen);
    set_overrides(stage, &[])?;
    Postgres::await_clean(stage).await?;
    stage.evidence.step("checkpoints beside a frozen WAL receiver", took, None, "all six have ended");
    Ok(())
}

/// A standby exits if it replays `DROP DATABASE` while it is still synchronizing a slot of that database. It must return as the
/// same member.
pub(super) async fn database_is_dropped_early(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Postgres::await_clean(stage).await?;
    primary(stage)?.execute("CREATE DATABASE brief").await?;
    let brief = Target::primary(&contacts(stage), &admin(stage)?).in_database("brief").client();
    brief.execute("SELECT pg_create_logical_replication_slot('brief', 'test_decoding', failover => true)").await?;
    drop(brief);
    let is_listed = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'brief'";
    await_on_all(stage, is_listed, "1").await?;
    // The commit waits for the standbys, so its outcome may stay unknown.
    eventually(async || primary(stage)?.execute("DROP DATABASE IF EXISTS brief").await).await?;
    shared::check_same_members(&before, &Postgres::await_clean(stage).await?)?;
    await_on_all(stage, is_listed, "0").await?;
    stage.evidence.fact("a database dropped with a new failover slot", "all members serve", true);
    Ok(())
}
