//! Stories of founding: it waits for every declared member, and never happens twice.

use super::{PATIENCE, Snapshot, Stage, StoryError, audit, must};
use crate::kubernetes::Request;
use crate::sandbox::manifests::NAMESPACE;
use crate::sandbox::process::Signal;
use policies::plan::{Rule, Verdict};
use protocol::database::VolumeState;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use steps::kubernetes::translate;

/// So long nothing may be founded although a majority is ready: many times what a founding takes that may be.
const HELD_BACK: Duration = Duration::from_secs(15);

/// One declared member does not answer, all others are ready: nothing is founded until it does.
///
/// # Errors
/// When something is founded all the same, or it is not said for whom it waits.
pub async fn founding_waits(stage: &mut Stage) -> Result<(), StoryError> {
    let last: &str = &stage.pod_name(2);
    stage
        .until_true("the pilot of the last pod", PATIENCE, || async {
            stage.sandbox.pod(last).is_some_and(|p| p.processes.contains_key("pilot"))
        })
        .await?;
    must(stage.sandbox.signal(last, "pilot", Signal::Stop), format!("the pilot of {last} does not run"))?;
    let result = founding_is_held_back(stage, last).await;
    stage.sandbox.signal(last, "pilot", Signal::Continue);
    result?;
    stage.evidence.fact(
        "founding while a declared member is silent",
        format!("{} s with all others ready: refused, and said for whom it waits", HELD_BACK.as_secs()),
        true,
    );
    Ok(())
}

async fn founding_is_held_back(stage: &Stage, silent: &str) -> Result<(), StoryError> {
    let is_ready = |seen: &Snapshot, name: &str| {
        let own = seen.states.get(name).and_then(|s| s.members.iter().find(|m| m.name == s.me.name));
        own.and_then(|m| m.database.as_ref()).is_some_and(|d| d.volume == Some(VolumeState::Empty) && d.wants_start)
    };
    let ready = [stage.pod_name(0), stage.pod_name(1)];
    stage
        .until("two members with empty volumes that want to start", PATIENCE, |seen| {
            ready.iter().all(|name| is_ready(seen, name))
        })
        .await?;
    // What the decision rests on has to be gossiped first; from then on the time counts.
    let only_the_silent = || async {
        let decided = stage.decided_after(&BTreeMap::new()).await.unwrap_or_default();
        let newest = decided.into_iter().max_by_key(|(_, entry)| (entry.epoch, entry.number));
        newest.is_some_and(|(_, entry)| {
            entry.reasons.iter().all(|r| r.rule == Rule::FoundOnce && r.verdict == Verdict::Wait && r.subject == silent)
        })
    };
    let what = format!("a last decision that waits for {silent} alone");
    stage.until_true(&what, PATIENCE, only_the_silent).await?;
    stage
        .watch_for(HELD_BACK, |seen| {
            must(seen.record.is_none(), format!("a cluster was founded although {silent} had not answered"))
        })
        .await?;
    let asked = audit::foundings(stage, 0);
    must(asked == 0, format!("founding was asked of the API {asked} times although {silent} had not answered"))?;
    stage.until_true(&what, Duration::from_secs(5), only_the_silent).await?;
    let seen = stage.seen();
    must(ready.iter().all(|name| is_ready(&seen, name)), "the other two did not stay ready: nothing was shown")
}

/// Lease and record are deleted while claims carry identities: nothing is founded, the record is written anew as that of the same
/// cluster, and databases serve on.
///
/// # Errors
/// When another cluster comes of it, or none.
pub async fn record_written_anew(stage: &mut Stage) -> Result<(), StoryError> {
    let before =
        stage.until("a coordinator of three", PATIENCE, |s| s.is_settled(3) && s.coordinator().is_some()).await?;
    let identities: BTreeSet<String> = before.pods.iter().filter_map(|p| before.identity(&p.name)).collect();
    let claims = format!("/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims");
    stage
        .until_true("claims that carry the identities", PATIENCE, || async {
            let listed = stage.sandbox.ask(Request::get("admin", &claims)).unwrap_or_default();
            let marked: BTreeSet<String> = listed["items"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(|c| c["metadata"]["annotations"][translate::IDENTITY].as_str().map(str::to_owned))
                .collect();
            identities.is_subset(&marked)
        })
        .await?;
    let begun = Instant::now();
    let set = stage.sandbox.set_name();
    for path in [
        format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{set}-pilots"),
        format!("/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/{set}-pilots"),
    ] {
        stage.sandbox.ask(Request::delete("admin", &path, serde_json::Value::Null))?;
    }
    crate::scenario::steps::await_recreated_record(stage, &before).await?;
    stage.evidence.step(
        "Lease and record deleted, claims with identities",
        begun.elapsed(),
        None,
        "written anew: the same cluster and members; no database restarted",
    );
    Ok(())
}
