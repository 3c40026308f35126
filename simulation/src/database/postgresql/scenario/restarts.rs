//! Members that start again without what they usually rely on.

use super::{Postgres, all_pods, member, timeline};
use crate::kubernetes::{PatchKind, Request};
use crate::sandbox::manifests::{CLAIM, NAMESPACE};
use crate::sandbox::process::Signal;
use crate::scenario::sandbox::voters::{Inspector, eventually, faults, recovery, secondaries, writer};
use crate::scenario::sandbox::{Stage, StoryError, failed, must, replacement};
use serde_json::{Value, json};
use std::time::Instant;

/// A standby's pod is replaced while the primary's pilot is frozen. It streams again, without an election.
pub(super) async fn standby_needs_no_primary_pilot(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let primary = Postgres::leader(stage).await?;
    let standby = secondaries::<Postgres>(stage).await?.remove(0);
    let before = timeline(stage).await?;
    let begun = Instant::now();
    must(stage.sandbox.signal_agent(&primary, Signal::Stop), format!("{primary} runs no pilot"))?;
    let restarted = restart_standby(stage, &standby).await;
    let took = begun.elapsed();
    stage.sandbox.signal_agent(&primary, Signal::Continue);
    restarted?;
    Postgres::await_clean(stage).await?;
    let after = timeline(stage).await?;
    must(after == before, format!("timeline {after} replaced timeline {before}, whose primary worked"))?;
    stage.evidence.step("a standby restarts beside a frozen pilot", took, None, "it streams, without an election");
    Ok(())
}

async fn restart_standby(stage: &Stage, pod: &str) -> Result<(), StoryError> {
    faults::take_down(stage, &[pod.to_owned()]).await?;
    faults::release(stage);
    eventually(async || member(stage, pod)?.must_return("SELECT status FROM pg_stat_wal_receiver", "streaming").await)
        .await
}

/// Every volume is on a new PVC, as after a restore of snapshots. Two are accepted, and the third is replaced.
pub(super) async fn all_volumes_are_restored(stage: &mut Stage) -> Result<(), StoryError> {
    let written = writer::write_some(stage).await?;
    let before = Postgres::await_clean(stage).await?;
    let pods = all_pods(stage);
    let old_claim = claim_uid(stage, &pods[0])?;
    for pod in &pods {
        retain_volume(stage, pod)?;
        faults::delete_claim(stage, pod)?;
    }
    faults::take_down(stage, &pods).await?;
    let set = stage.sandbox.set_name();
    for path in [
        format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{set}-pilots"),
        format!("/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/{set}-pilots"),
    ] {
        stage.sandbox.ask(Request::delete("admin", &path, Value::Null))?;
    }
    for pod in &pods[..2] {
        let volume = stage.sandbox.options().layout.volume(&format!("{CLAIM}-{pod}"));
        std::fs::write(volume.join("postgresql/postgresql-restored"), "drill\n").map_err(failed)?;
    }

    let begun = Instant::now();
    faults::release(stage);
    let is_new = async || must(claim_uid(stage, &pods[0])? != old_claim, "the old PVC still exists");
    eventually(is_new).await?;
    replacement::approve(stage, &pods[0], &format!("0-restore-{}", claim_uid(stage, &pods[0])?))?;
    recovery::await_replacement::<Postgres>(stage, &before, &pods[2]).await?;
    written.check(stage).await?;
    let seen = format!("all {} rows kept, and {} cloned again", written.numbers.len(), pods[2]);
    stage.evidence.step("all PVCs restored from snapshots", begun.elapsed(), None, seen);
    writer::write(stage).await
}

/// The pod's next PVC then gets the data of this one.
fn retain_volume(stage: &Stage, pod: &str) -> Result<(), StoryError> {
    let path = format!("/api/v1/persistentvolumes/pvc-{}", claim_uid(stage, pod)?);
    let policy = json!({ "spec": { "persistentVolumeReclaimPolicy": "Retain" } });
    stage.sandbox.ask(Request::patch("admin", &path, PatchKind::Merge, policy))?;
    Ok(())
}

fn claim_uid(stage: &Stage, pod: &str) -> Result<String, StoryError> {
    let path = format!("/api/v1/namespaces/{NAMESPACE}/persistentvolumeclaims/{CLAIM}-{pod}");
    let claim = stage.sandbox.ask(Request::get("admin", &path))?;
    claim["metadata"]["uid"].as_str().map(str::to_owned).ok_or_else(|| failed(format!("{pod} has no PVC")))
}
