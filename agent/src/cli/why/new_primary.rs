//! Gives `pilot why` the slowdown that no single pilot can see: that of a new primary, compared with the former one.

use crate::cli::cluster::Cluster;
use crate::cli::cluster::objects::name_of;
use crate::cli::cluster::source::Source;
use crate::cli::cluster::state::PilotState;
use crate::signs::succession::{self, Served};
use protocol::health::bottleneck::Bottleneck;
use protocol::id::PilotName;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(2);
/// The pilots keep no older history.
const HOUR_SECONDS: u64 = 3600;

/// Adds nothing if a history cannot be read, as when the former primary's pod is gone.
pub(super) async fn add_slowdown(source: &Source, state: &mut PilotState) {
    if let Some(cluster) = source.cluster()
        && let Some((primary, slowdown)) = compare(cluster, state).await
        && let Some(health) = state.writes.members.get_mut(&primary)
    {
        health.bottlenecks.push(slowdown);
    }
}

async fn compare(cluster: &Cluster, state: &PilotState) -> Option<(PilotName, Bottleneck)> {
    let change = state.writes.changes().last()?;
    let seconds_ago = state.document.me.now.since(change.at).as_secs() + change.seconds.unwrap_or_default();
    let own = &state.writes.members.get(&change.to)?.bottlenecks;
    if seconds_ago >= HOUR_SECONDS || own.iter().any(|bottleneck| bottleneck.cause.is_slowdown()) {
        return None;
    }
    let pods = cluster.pods().await.ok()?;
    let history = async |member: &PilotName| {
        let pod = pods.iter().find(|pod| name_of(pod) == member.as_str())?;
        Source::pod(cluster, pod, TIMEOUT).get::<Served>("/vitals").await.ok()
    };
    let former = history(&change.from).await?;
    let present = history(&change.to).await?;
    Some((change.to.clone(), succession::slowdown(&former, &present, seconds_ago, change.to_string())?))
}
