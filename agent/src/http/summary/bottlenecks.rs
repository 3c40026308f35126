//! Findings about a server that works, but keeps its clients waiting.

use super::writes::Writes;
use super::{Finding, Level};
use crate::pilot::state::StateDocument;
use protocol::internal::bottleneck::BottleneckCause as Cause;

impl Writes {
    /// One finding for each cause. `namespace` is the flag for suggested commands, with a leading space.
    pub(crate) fn bottlenecks(&self, state: &StateDocument, namespace: &str) -> Vec<Finding> {
        let mut all = Vec::new();
        for (name, health) in &self.members {
            all.extend(health.bottlenecks.iter().map(|bottleneck| (name, bottleneck)));
        }
        all.sort_by_key(|(name, it)| (it.cause, !it.urgent, Some(*name) != self.primary_name()));
        // A member falls behind while it restarts, or is locked for a backup.
        let expects_lag = state.operation.is_some() || super::backup_task(state).is_some();
        let mut findings = Vec::new();
        for same in all.chunk_by(|(_, one), (_, other)| one.cause == other.cause) {
            let [(name, worst), others @ ..] = same else { continue };
            let message = match others.len() {
                _ if worst.cause == Cause::ShardLimit => worst.message.clone(),
                0 => format!("on {name}, {}", worst.message),
                more => format!("on {name} (and {more} more), {}", worst.message),
            };
            let is_expected = worst.cause == Cause::Lag && expects_lag;
            let level = if worst.urgent && !is_expected { Level::Attention } else { Level::Healthy };
            findings.push(Finding::new(level, message, remedy(worst.cause, &format!("`pilot top{namespace} {name}`"))));
        }
        findings
    }
}

fn remedy(cause: Cause, top: &str) -> String {
    match cause {
        Cause::Locks => format!("{top} lists the blocking session first, and can end it"),
        Cause::ShardLimit => {
            "close or delete old indices, add a data member, or raise `cluster.max_shards_per_node`".to_owned()
        }
        Cause::CpuLimit => format!("raise or remove `resources.limits.cpu`, or find the expensive work with {top}"),
        Cause::Memory | Cause::Heap => {
            format!("raise `resources.limits.memory`, or find the large requests with {top}")
        }
        Cause::Tombstones => {
            "find the table in `system_views.tombstones_per_read`, and read fewer deleted rows".to_owned()
        }
        Cause::Rejections | Cause::Queue => {
            format!("{top} shows what runs: send fewer or smaller requests, or add resources")
        }
        Cause::Connections => format!("{top} shows which clients hold them"),
        Cause::Lag => format!("{top} shows what runs on the replica; also check its CPU, volume and network"),
        Cause::UnreadSlot => {
            format!("{top} lists the slots: start its consumer, or drop the slot if that is gone for good")
        }
        Cause::DiskFilling => format!("grow it with `pilot expand`, or find what writes with {top}"),
        Cause::OldTransaction => format!("{top} shows its session, and can end it"),
        Cause::Unknown => format!("run {top}"),
    }
}
