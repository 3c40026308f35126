//! An upgrade to the next major version, whose feature compatibility version (FCV) is set only after an approval.

use super::{Mongo, member};
use crate::database::mongodb::pymongo::PATIENT;
use crate::database::mongodb::servers::servers;
use crate::scenario::sandbox::voters::upgrade::{self, UPGRADE_PAUSED};
use crate::scenario::sandbox::voters::{HELD_FOR, Inspector, approve, await_approval, await_no_condition, eventually};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use crate::scenario::steps as shared;
use serde_json::json;
use std::time::Instant;

/// Checks that every member runs the version `binary`, and has the FCV of the version `compatible`.
async fn check_versions(stage: &Stage, binary: &str, compatible: &str) -> Result<(), StoryError> {
    let line = compatible.rsplit_once('.').map_or(compatible, |(line, _)| line);
    for pod in stage.sandbox.pods() {
        let member = member(stage, &pod.name)?;
        let build = member.admin("buildInfo").await.map_err(failed)?;
        must(build["version"] == binary, format!("{} runs {} instead of {binary}", pod.name, build["version"]))?;
        let body = json!({ "getParameter": 1, "featureCompatibilityVersion": 1 });
        let reply = member.command("admin", "getParameter", body, PATIENT).await.map_err(failed)?;
        let found = &reply["featureCompatibilityVersion"];
        must(*found == json!({ "version": line }), format!("{} has the FCV {found} instead of {line}", pod.name))?;
    }
    Ok(())
}

fn older(stage: &Stage) -> Result<String, StoryError> {
    Ok(servers(&stage.sandbox)?.first.version.clone())
}

fn newer(stage: &Stage) -> Result<String, StoryError> {
    Ok(servers(&stage.sandbox)?.current.version.clone())
}

/// Replaces every binary, and returns the operation that would set the FCV.
async fn upgrade_until_paused(stage: &Stage) -> Result<String, StoryError> {
    stage.sandbox.set_database_version(&newer(stage)?)?;
    let operation = await_approval(stage, UPGRADE_PAUSED).await?;
    Mongo::await_clean(stage).await?;
    tokio::time::sleep(HELD_FOR).await;
    check_versions(stage, &newer(stage)?, &older(stage)?).await?;
    Ok(operation)
}

pub(super) async fn rolled_back(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Mongo::await_clean(stage).await?;
    let begun = Instant::now();
    let older = older(stage)?;
    upgrade_until_paused(stage).await?;
    let upgraded = stage.seen();
    // The tag of a new sandbox's image, as after `kubectl rollout undo`.
    stage.sandbox.set_database_version("local")?;
    shared::await_rollout(&*stage, &upgraded, before.pods.len()).await?;
    await_no_condition(stage, UPGRADE_PAUSED).await?;
    shared::check_same_members(&before, &Mongo::await_clean(stage).await?)?;
    check_versions(stage, &older, &older).await?;
    stage.evidence.step("upgrade paused and rolled back", begun.elapsed(), None, format!("all run {older} again"));
    Ok(())
}

pub(super) async fn approved(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Mongo::await_clean(stage).await?;
    let begun = Instant::now();
    let newer = newer(stage)?;
    let operation = upgrade_until_paused(stage).await?;
    approve(stage, &operation).await?;
    eventually(async || check_versions(stage, &newer, &newer).await).await?;
    await_no_condition(stage, UPGRADE_PAUSED).await?;
    shared::check_same_members(&before, &Mongo::await_clean(stage).await?)?;
    stage.evidence.step(&format!("upgrade to {newer}"), begun.elapsed(), None, format!("FCV set after {operation}"));
    Ok(())
}

pub(super) async fn downgrade_is_refused(stage: &mut Stage) -> Result<(), StoryError> {
    let older = older(stage)?;
    let newer = newer(stage)?;
    upgrade::downgrade_is_refused::<Mongo>(stage, &older, &newer).await
}
