//! Minor upgrades, which roll, and a major upgrade, which waits for an approval.

use super::clients::use_application_database;
use super::upgrade_faults::ANALYZE_IS_DONE;
use super::{Postgres, await_on_all, major, primary};
use crate::database::postgresql::servers::servers;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::roll::roll_by;
use crate::scenario::sandbox::voters::upgrade::{self, UPGRADE_PAUSED};
use crate::scenario::sandbox::voters::{
    HELD_FOR, Inspector, approve, await_approval, await_condition, await_no_condition, eventually, writer,
};
use crate::scenario::sandbox::{Stage, StoryError, must};
use crate::scenario::steps as shared;
use policies::database::postgresql::UPGRADE_BLOCKED;
use std::time::Instant;

const VERSION: &str = "SELECT split_part(current_setting('server_version'), ' ', 1)";

/// The versions that the line begins and ends with.
fn versions(stage: &Stage) -> Result<(String, String), StoryError> {
    let servers = servers(&stage.sandbox)?;
    must(servers.first.version != servers.next.version, format!("both builds are {}", servers.next.version))?;
    Ok((servers.first.version.clone(), servers.next.version.clone()))
}

/// A minor version needs no approval, and can be rolled back.
pub(super) async fn minor_version_rolls(stage: &mut Stage) -> Result<(), StoryError> {
    let (older, newer) = versions(stage)?;
    await_on_all(stage, VERSION, &older).await?;
    for version in [newer, older] {
        roll_by(stage, &format!("roll to {version}"), |sandbox| sandbox.set_database_version(&version)).await?;
        Postgres::await_clean(stage).await?;
        await_on_all(stage, VERSION, &version).await?;
    }
    Ok(())
}

/// The pods roll and go on running the old version. After a backup and the approval, all members run the new one.
pub(super) async fn major_version_needs_approval(stage: &mut Stage) -> Result<(), StoryError> {
    let (older, newer) = versions(stage)?;
    let before = Postgres::await_clean(stage).await?;
    let earlier = backup(stage, "show").await?["name"].take();
    if major(stage).await? < 17 {
        roll_with_obstacles(stage, &newer).await?;
    } else {
        stage.sandbox.set_database_version(&newer)?;
    }
    let operation = await_approval(stage, UPGRADE_PAUSED).await?;
    let prefix = format!("finish-upgrade-{}-", &newer[..2]);
    must(operation.starts_with(&prefix), format!("{operation} does not name the new version"))?;
    must(backup(stage, "verify").await?["backup"] != earlier, "no backup precedes the approval")?;
    tokio::time::sleep(HELD_FOR).await;
    await_on_all(stage, VERSION, &older).await?;
    Postgres::mark(stage, "before-the-upgrade").await?;

    let begun = Instant::now();
    writer::with_pause(stage, async |stage: &mut Stage| {
        approve(stage, &operation).await?;
        await_on_all(stage, VERSION, &newer).await?;
        await_no_condition(stage, UPGRADE_PAUSED).await?;
        shared::check_same_members(&before, &Postgres::await_clean(stage).await?)
    })
    .await?;
    let took = begun.elapsed();
    must(Postgres::is_marked(stage, "before-the-upgrade").await?, "the upgrade lost a commit")?;
    primary(stage)?.must_return("SHOW data_checksums", "on").await?;
    use_application_database(stage).await?;
    eventually(async || primary(stage)?.must_return(ANALYZE_IS_DONE, "t").await).await?;
    stage.evidence.step(&format!("upgrade from {older} to {newer}"), took, None, format!("after {operation}"));
    Ok(())
}

/// An upgrade from before 17 would lose a subscription's position and a logical slot, so each blocks it.
async fn roll_with_obstacles(stage: &Stage, version: &str) -> Result<(), StoryError> {
    let subscribe = "SET LOCAL client_min_messages = error; \
        CREATE SUBSCRIPTION inbound CONNECTION '' PUBLICATION inbound WITH (connect = false, slot_name = NONE)";
    let await_obstacle = async |text: &str| {
        eventually(async || {
            let findings = await_condition(stage, UPGRADE_BLOCKED).await?;
            must(findings.contains(text), findings)
        })
        .await
    };
    primary(stage)?.execute(subscribe).await?;
    stage.sandbox.set_database_version(version)?;
    await_obstacle("subscriptions (inbound)").await?;
    primary(stage)?.execute("SELECT pg_create_logical_replication_slot('outbound', 'test_decoding')").await?;
    primary(stage)?.execute("DROP SUBSCRIPTION inbound").await?;
    await_obstacle("loses logical slots (outbound)").await?;
    primary(stage)?.execute("SELECT pg_drop_replication_slot('outbound')").await
}

pub(super) async fn downgrade_is_refused(stage: &mut Stage) -> Result<(), StoryError> {
    let (older, newer) = versions(stage)?;
    upgrade::downgrade_is_refused::<Postgres>(stage, &older, &newer).await
}
