//! Forming, scaling and planned changes of the primary.

use super::clients::use_application_database;
use super::outage::servers_are_killed;
use super::{ARCHIVE_SLOT, Postgres, Starts, await_on_all, insert_marker, session};
use crate::database::postgresql::sql::PATIENT;
use crate::scenario::sandbox::voters::operations::{replace, scale_back, scale_to_one, switch_to};
use crate::scenario::sandbox::voters::writer::with_pause;
use crate::scenario::sandbox::voters::{Inspector, WITHIN, faults, files, secondaries};
use crate::scenario::sandbox::{Stage, StoryError, must, steps};
use std::future::ready;
use std::time::Instant;

/// The cluster forms, and `psql` uses the application's database with the account from its Secret.
pub(super) async fn form(stage: &mut Stage) -> Result<(), StoryError> {
    steps::form(stage, 3).await?;
    Postgres::await_clean(stage).await?;
    use_application_database(stage).await
}

/// The first member's pod is killed during `initdb`, which writes `PG_VERSION` long before it ends.
pub(super) async fn form_with_interruption(stage: &mut Stage) -> Result<(), StoryError> {
    let volume = stage.sandbox.data_directory(&stage.pod_name(0));
    let is_initializing = || ready(files(&volume).iter().any(|file| file.ends_with("PG_VERSION")));
    stage.until_true("initdb to begin", WITHIN, is_initializing).await?;
    faults::take_down(stage, &[stage.pod_name(0)]).await?;
    faults::release(stage);
    form(stage).await
}

/// Afterwards the quorum fits the size, and each member keeps a slot for exactly its peers.
pub(super) async fn scale(stage: &mut Stage, members: u32) -> Result<(), StoryError> {
    steps::scale(stage, members).await?;
    Postgres::await_clean(stage).await?;
    let slots = format!("SELECT count(*) FROM pg_replication_slots WHERE slot_name <> '{ARCHIVE_SLOT}'");
    await_on_all(stage, &slots, &(members - 1).to_string()).await
}

/// The only member elects itself after a crash. The two removed members then return on their old volumes.
pub(super) async fn scale_to_one_and_back(stage: &mut Stage) -> Result<(), StoryError> {
    let three = scale_to_one::<Postgres>(stage).await?;
    with_pause(stage, servers_are_killed).await?;
    scale_back::<Postgres>(stage, &three).await
}

/// After `pilot switchover`, the former primary has closed its sessions, and no standby was restarted.
pub(super) async fn switchover(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Postgres::await_clean(stage).await?;
    let old = Postgres::leader(stage).await?;
    let target = secondaries::<Postgres>(stage).await?.remove(0);
    let standbys = Starts::read(stage).await?.without(&old);
    let client = session(stage, &old).await?;
    let begun = Instant::now();
    switch_to::<Postgres>(stage, &target).await?;
    let took = begun.elapsed();
    must(client.run("SELECT 1", PATIENT).await.is_err(), format!("{old} kept a session"))?;
    Postgres::await_clean(stage).await?.must_run(&before.pids_but(""), "by the switchover")?;
    standbys.check_unchanged(stage, "the switchover").await?;
    let write = session(stage, &old).await?.run(&insert_marker("on-a-standby"), PATIENT).await;
    must(write.is_err(), format!("{old} still accepts writes"))?;
    stage.evidence.step("pilot switchover", took, None, format!("{target} leads, and {old} follows it"));
    Ok(())
}

pub(super) async fn primary_loses_its_volume(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let pod = Postgres::leader(stage).await?;
    replace::<Postgres>(stage, &pod).await
}

pub(super) async fn standby_loses_its_volume(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let pod = secondaries::<Postgres>(stage).await?.remove(0);
    replace::<Postgres>(stage, &pod).await
}
