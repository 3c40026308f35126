//! The policy's rules, `pilot policy test` and `pilot plan`, compared with what the cluster really does.

use super::command::pilot;
use super::{PATIENCE, Snapshot, Stage, StoryError, audit, failed, must};
use crate::kubernetes::{Method, Request};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::manifests::NAMESPACE;
use crate::scenario::rows::start_writer;
use crate::scenario::steps::{await_rollout, settled};
use protocol::record::{ClusterState, OperationKind};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// The load that the rule must notice, and a threshold above the background client's load even if every replica counts.
const ROWS_PER_SECOND: u32 = 120;
const BUSY: &str = "writes.perSecond.sum > 60 && writes.latencyMillis.max < 60000";

/// A rule stays quiet under light load, and adds a member under heavy load. A replay of `/state/watch` agrees.
///
/// # Errors
/// If it fires without the load, or not with it.
pub async fn rule_scales_out_under_load(stage: &mut Stage) -> Result<(), StoryError> {
    let rule = |seconds: u32| format!("{{name: busy, when: '{BUSY}', for: {seconds}s, add: 2}}");
    set_rules(stage, &rule(20))?;
    // The recorded pilot may see the load later than the coordinator, and the real join would then hold the replayed rule back.
    let replayed_policy = tempfile::NamedTempFile::new().map_err(failed)?;
    std::fs::write(&replayed_policy, policy_with(stage, &rule(15))).map_err(failed)?;
    let recording = tempfile::NamedTempFile::new().map_err(failed)?;
    let mut curl = tokio::process::Command::new("curl");
    curl.args(["--silent", "--no-buffer", "--noproxy", "*", &format!("{}/state/watch", url(stage)?), "--output"]);
    let _recorder = curl.arg(recording.path()).kill_on_drop(true).spawn().map_err(failed)?;
    let replay = async || {
        let mut test = tokio::process::Command::new(std::env::current_exe().ok()?);
        test.args(["pilot", "policy", "test", "-o", "json"]).arg(replayed_policy.path()).arg(recording.path());
        Some(serde_json::from_slice::<Value>(&test.output().await.ok()?.stdout).ok()?["rules"][0].take())
    };
    stage.watch_for(Duration::from_secs(40), |seen| must(seen.replicas == 3, "the rule fired without load")).await?;
    let quiet = replay().await.unwrap_or_default();
    must(quiet["value"] == false && quiet["firedAt"] == json!([]), format!("without load, the replay says {quiet}"))?;

    let begun = Instant::now();
    let settings = WriterSettings { rows_per_second: ROWS_PER_SECOND, ..WriterSettings::default() }.named("load");
    let mut load = start_writer(&*stage, settings);
    let fired = stage.until("the rule to fire", PATIENCE, |seen| seen.replicas > 3).await?;
    let took = begun.elapsed();
    must(
        fired.replicas == 4 && took >= Duration::from_secs(20),
        format!("{} replicas after {took:?}", fired.replicas),
    )?;
    stage.until("the fourth member", PATIENCE, |seen| seen.is_settled(4)).await?;
    let busy = replay().await.unwrap_or_default();
    load.stop().await;
    must(busy["firedAt"][0].as_u64() >= Some(50), format!("with load, the replay says {busy}"))?;
    let seen = format!("before: {}, at {ROWS_PER_SECOND} more rows a second: {}", quiet["facts"], busy["facts"]);
    stage.evidence.step("a rule scales out", took, None, seen);
    stage.bulk = Some(load);
    set_rules(stage, "")
}

/// A rule removes a member, whose pod keeps running until it has left. The rule stands down when its change is reverted.
///
/// # Errors
/// If it does not, or the plan differs.
pub async fn rule_scales_in_and_yields(stage: &mut Stage) -> Result<(), StoryError> {
    set_rules(stage, "{name: idle, when: cluster.members > 3, for: 0s, remove: 1}")?;
    let policy = format!("--policy {}", stage.sandbox.options().layout.policy().display());
    compare(stage, &policy, async |stage, _| stage.until("three members", PATIENCE, |seen| seen.is_settled(3)).await)
        .await?;
    stage.sandbox.scale(4)?;
    let has_yielded = || async {
        let decided = stage.decided_after(&Default::default()).await.unwrap_or_default();
        decided
            .iter()
            .flat_map(|(_, entry)| &entry.reasons)
            .any(|reason| reason.fact.contains("from 4 to 3 members was reverted"))
    };
    stage.until_true("the rule to stand down", PATIENCE, has_yielded).await?;
    set_rules(stage, "")?;
    let has_reloaded = || async { plan(stage, "").await.is_ok() };
    stage.until_true("a plan without the rule", PATIENCE, has_reloaded).await
}

/// `pilot plan --members` names the steps that scaling then takes.
///
/// # Errors
/// If they differ.
pub async fn plan_predicts_scaling(stage: &mut Stage, members: u8) -> Result<(), StoryError> {
    compare(stage, &format!("--members {members}"), async |stage, _| {
        stage.sandbox.scale(members.into())?;
        stage.until("the new size", PATIENCE, |seen| seen.is_settled(members.into())).await
    })
    .await
}

/// `pilot plan --file` finds nothing to do for the live StatefulSet, and names the restarts that a changed one then causes.
///
/// # Errors
/// If they differ.
pub async fn plan_predicts_rollout(stage: &mut Stage) -> Result<(), StoryError> {
    settled(stage).await?;
    let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{}", stage.sandbox.set_name());
    let mut set = stage.sandbox.ask(Request::get("admin", &path))?;
    let file = tempfile::NamedTempFile::new().map_err(failed)?;
    let arguments = format!("--file {}", file.path().display());
    std::fs::write(&file, set.to_string()).map_err(failed)?;
    let unchanged = unblocked_plan(stage, &arguments).await?;
    must(unchanged.is_empty(), format!("an unchanged manifest would cause {unchanged:?}"))?;
    let variables = set["spec"]["template"]["spec"]["containers"][0]["env"].as_array_mut();
    variables.ok_or_else(|| failed("the database has no variables"))?.push(json!({ "name": "PLANNED", "value": "1" }));
    std::fs::write(&file, set.to_string()).map_err(failed)?;
    compare(stage, &arguments, async |stage, before| {
        stage.sandbox.set_database_env("PLANNED", "1")?;
        await_rollout(stage, before, before.pods.len()).await
    })
    .await
}

async fn compare(
    stage: &mut Stage,
    arguments: &str,
    change: impl AsyncFnOnce(&Stage, &Snapshot) -> Result<Snapshot, StoryError>,
) -> Result<(), StoryError> {
    let before = settled(stage).await?;
    // In a search cluster, the order of restarts and a drain depend on shards that may still be moving.
    unblocked_plan(stage, "--restart").await?;
    let (since, begun) = (audit::next(stage), Instant::now());
    let planned = unblocked_plan(stage, arguments).await?;
    let took = begun.elapsed();
    let is_write = |entry: &crate::kubernetes::AuditEntry| {
        entry.user == "admin" && matches!(entry.method, Method::Patch | Method::Delete | Method::Post)
    };
    must(!audit::entries(stage, since).iter().any(is_write), "`pilot plan` wrote to the API")?;
    change(stage, &before).await?;
    let writes = audit::record_writes(stage, since)?;
    let records: Vec<&ClusterState> = before.record.iter().chain(writes.iter().map(|write| &write.record)).collect();
    let mut steps: Vec<(String, Option<&OperationKind>)> = records
        .windows(2)
        .filter_map(|pair| Some((step(pair[0], pair[1])?, pair[1].intent.as_ref().map(|intent| &intent.kind))))
        .collect();
    // A postponed restart is opened again for the same pod. A second restart would name the new pod.
    steps.dedup_by(|next, last| next == last && matches!(next.1, Some(OperationKind::Restart { .. })));
    let taken: Vec<String> = steps.into_iter().map(|(step, _)| step).collect();
    must(!taken.is_empty() && planned == taken, format!("planned {planned:?}, but the cluster did {taken:?}"))?;
    stage.evidence.step("pilot plan", took, None, format!("planned and done: {}", taken.join(", ")));
    Ok(())
}

/// The operation that this write of the cluster state opens, or the cleanup that it finishes.
fn step(old: &ClusterState, new: &ClusterState) -> Option<String> {
    if let Some(intent) = new.intent.as_ref().filter(|_| old.intent.is_none()) {
        let action =
            if matches!(intent.kind, OperationKind::Decommission { .. }) { "decommission" } else { intent.kind.word() };
        return Some(format!("{action} {}", intent.kind.subject().name));
    }
    let (old_cleanup, new_cleanup) = (&old.jobs.cleanup.as_ref()?.members, &new.jobs.cleanup.as_ref()?.members);
    let mut members = new.members.iter();
    let (name, _) = members.find(|(_, member)| {
        [old_cleanup, new_cleanup].map(|done| done.get(&member.identity)) == [Some(&false), Some(&true)]
    })?;
    Some(format!("cleanup {name}"))
}

/// Retries a blocked plan: the pilot that is asked learns by gossip that its peers have recovered from the previous change.
async fn unblocked_plan(stage: &Stage, arguments: &str) -> Result<Vec<String>, StoryError> {
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        match plan(stage, arguments).await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(Duration::from_millis(200)).await,
            result => return result,
        }
    }
}

/// The planned steps that the cluster state records. A blocked plan is an error.
async fn plan(stage: &Stage, arguments: &str) -> Result<Vec<String>, StoryError> {
    let output = pilot(stage, format!("plan -o json --url {} {arguments}", url(stage)?).trim_end()).await?;
    let plan: Value = serde_json::from_str(&output).map_err(failed)?;
    let steps = plan["steps"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|step| step["action"].as_str().zip(step["subject"].as_str()));
    let recorded = steps.filter(|(action, _)| ["join", "cleanup", "decommission", "restart"].contains(action));
    Ok(recorded.map(|(action, subject)| format!("{action} {subject}")).collect())
}

pub(crate) fn url(stage: &Stage) -> Result<String, StoryError> {
    let first = stage.pod(&format!("{}-0", stage.sandbox.set_name()))?;
    Ok(first.state_url().trim_end_matches("/state").to_owned())
}

fn set_rules(stage: &Stage, rules: &str) -> Result<(), StoryError> {
    std::fs::write(stage.sandbox.options().layout.policy(), policy_with(stage, rules)).map_err(failed)
}

/// The volumes share a disk with everything else, so its usage is ignored.
fn policy_with(stage: &Stage, rules: &str) -> String {
    let options = stage.sandbox.options();
    let policy = options
        .policy
        .replace("bounds: { min: 1 }, ", "")
        .replace("scale: {", &format!("scale: {{ cooldown: 10s, bounds: {{ max: 4 }}, rules: [{rules}],"));
    policy + "  jobs: { maxDiskPercent: 100 }\n"
}
