//! Gives `pilot why` the objects that sessions wait for. Their names are users' data, so no pilot publishes them.

use crate::cli::cluster::KubeArgs;
use crate::cli::cluster::state::PilotState;
use crate::cli::top;
use protocol::health::bottleneck::{Bottleneck, BottleneckCause};
use std::time::Duration;
use tokio::time::timeout;

const READ_WITHIN: Duration = Duration::from_secs(10);
const MOST_MEMBERS: usize = 3;

/// A line for each member that reports waits for locks. It needs the permission of `pilot top`, and is left out without it.
pub(super) async fn lines(kube: &KubeArgs, state: &PilotState) -> String {
    let is_about_locks =
        |bottleneck: &Bottleneck| matches!(bottleneck.cause, BottleneckCause::Locks | BottleneckCause::Contention);
    let mut members = Vec::new();
    for (member, health) in &state.writes.members {
        if health.bottlenecks.iter().any(is_about_locks) {
            members.push(member.as_str());
        }
    }
    let mut lines = Vec::new();
    for member in members.into_iter().take(MOST_MEMBERS) {
        if let Ok(Ok(Some(objects))) = timeout(READ_WITHIN, top::locked_objects(kube, member)).await {
            lines.push(format!("\nOn {member}, {objects}.\n"));
        }
    }
    lines.concat()
}
