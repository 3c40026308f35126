//! Rolling restarts and upgrades.

use super::{
    ENABLE, HELD_FOR, SETTINGS, admin, await_clean, await_condition, condition, eventually, get, last_pod, nodes,
    report, servers,
};
use crate::sandbox::client::Rest;
use crate::sandbox::engine::{DATABASE_SETTINGS, Sandbox, SandboxError};
use crate::scenario::sandbox::roll::roll_by;
use crate::scenario::sandbox::{PATIENCE, Snapshot, Stage, StoryError, audit, must};
use crate::scenario::steps as shared;
use http::Method;
use policies::reconcile::versions::VERSION_REFUSED;
use protocol::database::DatabasePhase;
use protocol::search::is_manager_eligible;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// A changed setting restarts every member.
///
/// # Errors
/// If the cluster turns red, a data node is down while replicas may be reallocated, or the managers are not last.
pub async fn roll(stage: &mut Stage) -> Result<(), StoryError> {
    let setting = "node.attr.rolled: again\n";
    roll_checked(stage, "roll to new settings", |sandbox| sandbox.set_database_env(DATABASE_SETTINGS, setting)).await?;
    all_nodes_have(stage, "/attributes/rolled", "again").await
}

/// A pod that a user deletes restarts under an allocation hold.
///
/// # Errors
/// If its node is down without one, or the hold stays.
pub async fn deleted_pod(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let before = stage.seen();
    stage.sandbox.delete_pod(&last_pod(&before), None)?;
    eventually(async || {
        let health = get(stage, "/_cluster/health").await?;
        must(health["number_of_nodes"] != before.pods.len(), "the node is still in the cluster")
    })
    .await?;
    let settings = get(stage, SETTINGS).await?;
    must(settings["persistent"][ENABLE] == "primaries", format!("a data node is down, with the settings {settings}"))?;
    await_clean(stage).await
}

/// Upgrades every member to one of the sandbox's other versions.
///
/// # Errors
/// As [`roll`].
pub async fn upgrade(stage: &mut Stage, other: usize) -> Result<(), StoryError> {
    let version = version(stage, other)?;
    roll_checked(stage, &format!("upgrade to {version}"), |sandbox| sandbox.set_database_version(version)).await?;
    all_nodes_have(stage, "/version", version).await
}

/// Sets the image to another version that must be refused, and then back to the tag `present`.
///
/// # Errors
/// If a server starts with that version, or more than one member stops.
pub async fn refused_version(stage: &mut Stage, other: usize, present: Option<usize>) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let (before, begun, refused) = (stage.seen(), Instant::now(), version(stage, other)?);
    stage.sandbox.set_database_version(refused)?;
    let message = await_condition(stage, VERSION_REFUSED, refused).await?;
    stage
        .watch_for(HELD_FOR, |seen| {
            let changed = seen.states.keys().filter(|pod| seen.database_pid(pod) != before.database_pid(pod));
            let pids: Vec<_> = changed.map(|pod| seen.database_pid(pod)).collect();
            must(pids.len() <= 1 && pids.iter().all(Option::is_none), format!("the changed processes are {pids:?}"))
        })
        .await?;
    stage.sandbox.set_database_version(present.map_or(Ok("local"), |present| version(stage, present))?)?;
    let is_back = |seen: &Snapshot| seen.is_settled(before.pods.len()) && condition(seen, VERSION_REFUSED).is_none();
    shared::check_same_members(&before, &stage.until("all members to serve", PATIENCE, is_back).await?)?;
    stage.evidence.step(&format!("version {refused} refused"), begun.elapsed(), None, message);
    await_clean(stage).await
}

/// A setting that the server rejects stops the rollout at the first member. Reverting it brings that member back.
///
/// # Errors
/// If a second member is restarted, or allocation stays held.
pub async fn broken_setting(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let (before, begun) = (stage.seen(), Instant::now());
    let former =
        stage.sandbox.database_env(DATABASE_SETTINGS).ok_or_else(|| "the template has no settings".to_owned())?;
    stage.sandbox.set_database_env(DATABASE_SETTINGS, "no.such.setting: 1\n")?;
    let crashing = |seen: &Snapshot| {
        seen.pods.iter().map(|pod| pod.name.clone()).find(|pod| seen.phase(pod) == Some(DatabasePhase::CrashLooping))
    };
    let broken = crashing(&stage.until("a crash loop", PATIENCE, |seen| crashing(seen).is_some()).await?);
    let broken = broken.unwrap_or_default();
    let others = before.pids_but(&broken);
    stage.watch_for(HELD_FOR, |seen| seen.must_run(&others, "while the rollout was stopped")).await?;
    stage.sandbox.set_database_env(DATABASE_SETTINGS, &former)?;
    let after = stage.until("all members to serve", PATIENCE, |seen| seen.is_settled(before.pods.len())).await?;
    shared::check_same_members(&before, &after)?;
    await_clean(stage).await?;
    stage.seen().must_run(&others, "after the template was reverted")?;
    let seen = format!("only {broken} was restarted; it returned with its node ID");
    stage.evidence.step("broken setting, then reverted", begun.elapsed(), None, seen);
    Ok(())
}

fn version(stage: &Stage, other: usize) -> Result<&'static str, StoryError> {
    let home = servers(stage)?.others.get(other).ok_or_else(|| "the sandbox lacks a version".to_owned())?;
    Ok(home.release.version)
}

async fn roll_checked(
    stage: &mut Stage,
    what: &str,
    change: impl FnOnce(&Sandbox) -> Result<(), SandboxError>,
) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let (before, since) = (stage.seen(), audit::next(stage));
    let (contacts, settings) = (stage.sandbox.contacts(), admin(stage)?);
    let data_nodes = get(stage, "/_cluster/health").await?["number_of_data_nodes"].take();
    let mut samples = 0;
    let watch_server = async {
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let rest = Rest::new(&contacts.borrow(), &settings);
            let get = async |path| rest.ask(Method::GET, path, Value::Null).await;
            // In this order: the hold begins before a member goes down, and ends after it is back.
            let answers = (get(SETTINGS).await, get("/_cluster/health").await, get(SETTINGS).await);
            let (Ok(earlier), Ok(health), Ok(later)) = answers else { continue };
            let is_held = |settings: &Value| settings["persistent"][ENABLE] == "primaries";
            let is_short = health["number_of_data_nodes"] != data_nodes;
            samples += usize::from(is_short);
            if health["status"] == "red" || (is_short && !is_held(&earlier) && !is_held(&later)) {
                return StoryError::Wrong(format!("during the rollout, health was {health} with settings {later}"));
            }
        }
    };
    tokio::select! {
        rolled = roll_by(stage, what, change) => rolled?,
        error = watch_server => return Err(error),
    }
    must(samples > 0, "the server was never sampled while a data node was down")?;
    let evictions = audit::entries(stage, since).into_iter().filter(|e| e.subresource == "eviction" && e.status < 300);
    let order: Vec<String> = evictions.map(|entry| entry.name).collect();
    let rank = |pod: &String| report(&before, pod).map(|report| (is_manager_eligible(&report.roles), report.manager));
    must(order.iter().map(rank).is_sorted(), format!("the managers, and the elected one, were not last: {order:?}"))?;
    let seen = format!("never red; allocation held in all {samples} samples with a data node down; managers last");
    stage.evidence.fact(what, seen, true);
    await_clean(stage).await
}

async fn all_nodes_have(stage: &Stage, pointer: &str, expected: &str) -> Result<(), StoryError> {
    let nodes = nodes(stage).await?;
    let found: BTreeSet<_> = nodes.iter().map(|node| node.pointer(pointer).and_then(Value::as_str)).collect();
    must(found == BTreeSet::from([Some(expected)]), format!("the nodes have {pointer} {found:?}, not {expected}"))
}
