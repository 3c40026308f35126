//! Forming, scaling and failing over.

use super::{Mongo, find_data, primary};
use crate::database::mongodb::pymongo::{Connection, PATIENT};
use crate::kubernetes::Request;
use crate::sandbox::manifests::NAMESPACE;
use crate::scenario::sandbox::voters::{Inspector, WITHIN, admin, contacts, eventually, faults, items};
use crate::scenario::sandbox::{Stage, StoryError, failed, must, steps};
use serde_json::json;

pub(super) async fn form(stage: &mut Stage) -> Result<(), StoryError> {
    steps::form(stage, 3).await?;
    Mongo::await_clean(stage).await?;
    let application = Connection::discovering(&contacts(stage), &admin(stage)?);
    application.insert("discovered", "rows", vec![json!({})], PATIENT).await.map_err(failed)
}

/// The first member's pod is killed as soon as it has files.
pub(super) async fn form_with_interruption(stage: &mut Stage) -> Result<(), StoryError> {
    let with_files = || {
        let mut pods = stage.sandbox.pods().into_iter().map(|pod| pod.name);
        pods.find(|pod| find_data(&stage.sandbox.data_directory(pod)).is_some())
    };
    stage.until_true("the first member's files", WITHIN, || std::future::ready(with_files().is_some())).await?;
    let first = with_files().ok_or_else(|| failed("the first member's files are gone"))?;
    faults::take_down(stage, &[first]).await?;
    faults::release(stage);
    form(stage).await
}

pub(super) async fn scale(stage: &mut Stage, members: u32) -> Result<(), StoryError> {
    steps::scale(stage, members).await?;
    Mongo::await_clean(stage).await.map(drop)
}

/// The eighth member has no vote, and its pod is ready like the others.
pub(super) async fn scale_to_eight(stage: &mut Stage) -> Result<(), StoryError> {
    scale(stage, 8).await?;
    for pod in stage.sandbox.pods() {
        let path = format!("/api/v1/namespaces/{NAMESPACE}/pods/{}", pod.name);
        eventually(async || {
            let object = stage.sandbox.ask(Request::get("admin", &path))?;
            let conditions = items(&object["status"]["conditions"]);
            let is_ready = conditions.iter().any(|one| one["type"] == "Ready" && one["status"] == "True");
            must(is_ready, format!("{} is not ready: {conditions:?}", pod.name))
        })
        .await?;
    }
    Ok(())
}

/// The next primary is elected because a pilot requested it, and not because the election timeout passed.
pub(in crate::database::mongodb) async fn kill_primary(stage: &mut Stage) -> Result<(), StoryError> {
    Mongo::await_clean(stage).await?;
    let killed = Mongo::leader(stage).await?;
    steps::kill_database(stage, &killed).await?;
    Mongo::await_clean(stage).await?;
    let successor = Mongo::leader(stage).await?;
    let status = primary(stage)?.admin("replSetGetStatus").await.map_err(failed)?;
    let reason = status["electionCandidateMetrics"]["lastElectionReason"].as_str().unwrap_or_default();
    let seen = format!("{successor} follows {killed}; the reason for its election is {reason}");
    must(successor != killed && reason.starts_with("stepUpRequest"), seen.as_str())?;
    stage.evidence.fact("failover", seen, true);
    Ok(())
}
