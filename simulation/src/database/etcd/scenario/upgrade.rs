//! An upgrade to the next minor version, with its pause before the point of no return.

use super::{
    Etcd, HELD_FOR, admin, approve, await_approval, await_clean, await_no_condition, contacts, eventually, statuses,
};
use crate::database::etcd::etcdctl::servers;
use crate::database::etcd::gateway::Gateway;
use crate::scenario::sandbox::voters::upgrade::{self, UPGRADE_PAUSED};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use crate::scenario::steps as shared;
use std::time::Instant;

/// The older and the newer version.
fn versions(stage: &Stage) -> Result<(String, String), StoryError> {
    let servers = servers(&stage.sandbox)?;
    Ok((servers.first.version.clone(), servers.current.version.clone()))
}

/// Waits until this many members run the version.
async fn await_running(stage: &Stage, version: &str, members: usize) -> Result<(), StoryError> {
    eventually(async || {
        let found = statuses(stage).await?.iter().filter(|status| status["version"] == version).count();
        must(found == members, format!("{found} members run {version} instead of {members}"))
    })
    .await
}

/// Checks that the members have agreed on this version's minor.
async fn check_cluster_version(stage: &Stage, version: &str) -> Result<(), StoryError> {
    let found = Gateway::new(&contacts(stage), &admin(stage)?).cluster_version().await.map_err(failed)?;
    must(found.split('.').take(2).eq(version.split('.').take(2)), format!("the cluster version is {found}"))
}

/// Begins the upgrade, and returns the operation that waits before the last member.
async fn upgrade_until_paused(stage: &Stage) -> Result<String, StoryError> {
    let (older, newer) = versions(stage)?;
    stage.sandbox.set_database_version(&newer)?;
    let operation = await_approval(stage, UPGRADE_PAUSED).await?;
    await_running(stage, &newer, 2).await?;
    let pids = await_clean(stage).await?.pids_but("");
    stage.watch_for(HELD_FOR, |seen| seen.must_run(&pids, "during the pause")).await?;
    await_running(stage, &older, 1).await?;
    check_cluster_version(stage, &older).await?;
    Ok(operation)
}

pub(super) async fn rolled_back(stage: &mut Stage) -> Result<(), StoryError> {
    let (before, begun) = (await_clean(stage).await?, Instant::now());
    let (older, newer) = versions(stage)?;
    upgrade_until_paused(stage).await?;
    // The tag of a new sandbox's image, as after `kubectl rollout undo`.
    stage.sandbox.set_database_version("local")?;
    await_running(stage, &older, 3).await?;
    await_no_condition(stage, UPGRADE_PAUSED).await?;
    shared::check_same_members(&before, &await_clean(stage).await?)?;
    let seen = format!("two members ran {newer}, and all are back on {older}");
    stage.evidence.step("upgrade paused and rolled back", begun.elapsed(), None, seen);
    Ok(())
}

pub(super) async fn approved(stage: &mut Stage) -> Result<(), StoryError> {
    let (before, begun) = (await_clean(stage).await?, Instant::now());
    let (_, newer) = versions(stage)?;
    let operation = upgrade_until_paused(stage).await?;
    approve(stage, &operation).await?;
    await_running(stage, &newer, 3).await?;
    eventually(async || check_cluster_version(stage, &newer).await).await?;
    await_no_condition(stage, UPGRADE_PAUSED).await?;
    shared::check_same_members(&before, &await_clean(stage).await?)?;
    stage.evidence.step(&format!("upgrade to {newer}"), begun.elapsed(), None, format!("finished after {operation}"));
    Ok(())
}

pub(super) async fn downgrade_is_refused(stage: &mut Stage) -> Result<(), StoryError> {
    let (older, newer) = versions(stage)?;
    upgrade::downgrade_is_refused::<Etcd>(stage, &older, &newer).await
}
