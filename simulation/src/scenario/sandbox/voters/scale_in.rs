//! What a cycle of scaling out and in costs: no running read, and no space on the volume.

use super::operations::role_label;
use super::{Inspector, WITHIN, eventually};
use crate::kubernetes::{PatchKind, Request};
use crate::sandbox::manifests::NAMESPACE;
use crate::scenario::sandbox::volumes::find;
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must, steps};
use policies::world::declared_size::MEMBERS;
use protocol::primary::RoleLabel;
use protocol::request::PREFIX;
use serde_json::json;
use std::time::Instant;

/// Longer than new connections may arrive, and shorter than the wait in a terminating pod.
const READ_SECONDS: u32 = 12;

/// A database whose reads can be made to take a while.
pub(crate) trait SlowReads: Inspector {
    /// A client of one member.
    type Client;

    /// An application's connection to this pod.
    async fn connect(stage: &Stage, pod: &str) -> Result<Self::Client, StoryError>;

    /// One read that takes this long.
    async fn read(client: &Self::Client, seconds: u32) -> Result<(), StoryError>;
}

/// A fourth member is removed by `kubectl scale`, returns on its volume, and is removed by the declared size.
pub(crate) async fn cycle_costs_nothing<D: SlowReads>(stage: &mut Stage) -> Result<(), StoryError> {
    steps::scale(stage, 4).await?;
    let seen = D::await_clean(stage).await?;
    let first = seen.identity(&stage.pod_name(3)).ok_or_else(|| failed("the fourth member has no ID"))?;
    read_outlasts::<D>(stage, "kubectl scale", |stage| Ok(stage.sandbox.scale(3)?)).await?;

    let volume = stage.sandbox.options().layout.volume(&format!("data-{}", stage.pod_name(3)));
    steps::scale(stage, 4).await?;
    D::await_clean(stage).await?;
    must(find(&volume, &|name| name == "retired", 3), "the decommissioned member's data was not moved aside")?;
    let is_copy = |name: &str| name.contains("-join-") && name.contains(&first);
    eventually(async || must(!find(&volume, &is_copy, 4), "the decommissioned member's data stays")).await?;
    stage.evidence.fact("volume used again", "the data from before the decommission was removed", true);

    // The first size that is declared removes no member.
    declare_size(stage, Some("4"))?;
    let is_declared = |seen: &Snapshot| seen.record.as_ref().is_some_and(|record| record.size_declared_on.is_some());
    stage.until("the declared size to apply", WITHIN, is_declared).await?;
    read_outlasts::<D>(stage, "declared size", |stage| declare_size(stage, Some("3"))).await?;
    declare_size(stage, None)
}

/// A read that begins as the fourth member leaves its Service succeeds, and an idle connection holds nothing up.
async fn read_outlasts<D: SlowReads>(
    stage: &mut Stage,
    way: &str,
    scale_in: fn(&Stage) -> Result<(), StoryError>,
) -> Result<(), StoryError> {
    let pod = stage.pod_name(3);
    let has_label = |stage: &Stage| role_label(stage, &pod).is_ok_and(|label| label == RoleLabel::Replica.as_str());
    eventually(async || must(has_label(stage), format!("{pod} is not in the read Service"))).await?;
    let reader = D::connect(stage, &pod).await?;
    let pooled = D::connect(stage, &pod).await?;
    D::read(&reader, 0).await?;
    D::read(&pooled, 0).await?;

    let decisions = stage.last_decisions().await?;
    scale_in(stage)?;
    let is_terminating = |seen: &Snapshot| seen.pods.iter().any(|found| found.name == pod && found.terminating);
    stage.until("the member to leave its Service", WITHIN, |seen| is_terminating(seen) || !has_label(stage)).await?;
    let begun = Instant::now();
    D::read(&reader, READ_SECONDS).await?;
    stage.until("three members", WITHIN, |seen| seen.is_settled(3) && seen.replicas == 3).await?;
    let took = begun.elapsed();

    let decided = stage.decided_after(&decisions).await?;
    let reasons: Vec<_> = decided.iter().flat_map(|(_, entry)| &entry.reasons).collect();
    let says = |text: &str| reasons.iter().any(|reason| reason.fact.contains(text));
    must(says("running transaction"), "no decision says what the decommission waited for")?;
    must(!says("have not finished"), "an idle connection held the decommission up to its limit")?;
    D::await_clean(stage).await?;
    stage.evidence.step(&format!("scale in by {way}"), took, None, format!("a read of {READ_SECONDS} s finished"));
    Ok(())
}

/// Sets the annotation that `followMembers` renders. The pilots then keep the pod until its member has left.
fn declare_size(stage: &Stage, members: Option<&str>) -> Result<(), StoryError> {
    let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{}", stage.sandbox.set_name());
    let patch = json!({ "metadata": { "annotations": { format!("{PREFIX}{MEMBERS}"): members } } });
    stage.sandbox.ask(Request::patch("admin", &path, PatchKind::Merge, patch))?;
    Ok(())
}
