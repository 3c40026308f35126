//! Cluster settings that the pilots maintain without a restart.

use super::{SETTINGS, await_clean, await_condition, condition, eventually, get};
use crate::sandbox::search::set_cluster_settings;
use crate::scenario::sandbox::{PATIENCE, Stage, StoryError, must, withheld};
use policies::database::search::conditions::SETTINGS_REJECTED;
use serde_json::{Value, json};

const RATE: &str = "indices.recovery.max_bytes_per_sec";
const LIST: &str = "cluster.routing.allocation.awareness.force.zone.values";

/// Settings are applied, a static one is reported as rejected, and removed ones are reset.
///
/// # Errors
/// If the server's settings do not follow, or a server restarts.
pub async fn dynamic(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let pids = stage.seen().pids_but("");
    let valid = format!("indices: {{ recovery.max_bytes_per_sec: 80mb }}\n{LIST}: [a, b]\n");
    set(stage, &valid)?;
    await_values(stage, json!(["80mb", ["a", "b"]])).await?;
    set(stage, &format!("{valid}http.max_content_length: 1mb\n"))?;
    let message = await_condition(stage, SETTINGS_REJECTED, withheld::DIRECTIONS).await?;
    withheld::must_hold(stage, &message, "http.max_content_length")?;
    set(stage, "")?;
    await_values(stage, json!([null, null])).await?;
    let seen =
        stage.until("the condition to end", PATIENCE, |seen| condition(seen, SETTINGS_REJECTED).is_none()).await?;
    seen.must_run(&pids, "by dynamic settings")?;
    stage.evidence.fact("dynamic settings applied, rejected and reset", message, true);
    Ok(())
}

fn set(stage: &Stage, yaml: &str) -> Result<(), StoryError> {
    let pods: Vec<String> = stage.sandbox.pods().into_iter().map(|pod| pod.uid).collect();
    Ok(set_cluster_settings(&stage.sandbox.options().layout, &pods, yaml).map_err(|error| error.to_string())?)
}

async fn await_values(stage: &Stage, expected: Value) -> Result<(), StoryError> {
    eventually(async || {
        let settings = get(stage, SETTINGS).await?["persistent"].take();
        must(json!([settings[RATE], settings[LIST]]) == expected, format!("the settings are {settings}"))
    })
    .await
}
