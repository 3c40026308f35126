//! Findings about a server that works, but keeps its clients waiting.

use super::admin::AdminView;
use super::{Finding, Level};
use crate::driver::registry;
use protocol::health::bottleneck::{Bottleneck, BottleneckCause as Cause};
use protocol::id::PilotName;
use std::cmp::Reverse;
use steps::pilot::state::StateDocument;

/// So many replicas are named for slow commits.
const MOST_REPLICAS: usize = 3;

/// The worst bottleneck of one cause.
struct Worst<'a> {
    member: &'a PilotName,
    bottleneck: &'a Bottleneck,
    message: String,
}

impl AdminView {
    /// One finding for each cause. `namespace` is the flag for suggested commands, with a leading space.
    pub(crate) fn bottlenecks(&self, state: &StateDocument, namespace: &str) -> Vec<Finding> {
        let mut all = self.worst_bottlenecks();
        if !all.iter().any(|worst| worst.bottleneck.cause.is_slowdown()) {
            all.retain(|worst| worst.bottleneck.cause != Cause::LongSnapshot);
        }
        // A member falls behind while it restarts, or is locked for a backup.
        let expects_lag = state.operation.is_some() || super::backup_task(state).is_some();
        let finding = |Worst { member, bottleneck, message }: Worst<'_>| {
            let is_expected = bottleneck.cause == Cause::Lag && expects_lag;
            let level = if bottleneck.urgent && !is_expected { Level::Attention } else { Level::Healthy };
            let all = if bottleneck.cause == Cause::SlowReplicas { " --all" } else { "" };
            Finding::new(level, message, remedy(bottleneck.cause, &format!("`pilot top{namespace} {member}{all}`")))
        };
        all.into_iter().map(finding).collect()
    }

    /// For a user who already looks for a cause, so a long transaction is always among them.
    pub(crate) fn bottleneck_messages(&self) -> Vec<String> {
        self.worst_bottlenecks().into_iter().map(|worst| worst.message).collect()
    }

    fn worst_bottlenecks(&self) -> Vec<Worst<'_>> {
        let mut all = Vec::new();
        for (name, health) in &self.writes.members {
            all.extend(health.bottlenecks.iter().map(|bottleneck| (name, bottleneck)));
        }
        all.sort_by_key(|(name, it)| (it.cause, !it.urgent, Some(*name) != self.writes.primary_name()));
        let mut worst = Vec::new();
        for same in all.chunk_by(|(_, one), (_, other)| one.cause == other.cause) {
            let [(member, bottleneck), others @ ..] = same else { continue };
            let mut message = match others.len() {
                _ if bottleneck.cause == Cause::ClusterLimit => bottleneck.message.clone(),
                0 => format!("on {member}, {}", bottleneck.message),
                more => format!("on {member} (and {more} more), {}", bottleneck.message),
            };
            if bottleneck.cause == Cause::SlowReplicas
                && let Some(replicas) = self.furthest_behind(member)
            {
                message.push_str(&format!(". Furthest behind: {replicas}"));
            }
            worst.push(Worst { member, bottleneck, message });
        }
        worst
    }

    fn furthest_behind(&self, primary: &PilotName) -> Option<String> {
        let others = self.writes.members.keys().filter(|name| *name != primary);
        let mut lags: Vec<_> = others.filter_map(|name| Some((name, self.report(name)?.lag?))).collect();
        lags.sort_by_key(|(_, lag)| Reverse((lag.millis, lag.behind)));
        let named = lags.iter().take(MOST_REPLICAS).map(|(name, lag)| match lag.millis {
            Some(millis @ 1..) => format!("{name} ({:.1} s)", millis as f64 / 1000.0),
            Some(_) | None => name.to_string(),
        });
        named.reduce(|list, name| format!("{list}, {name}"))
    }
}

fn remedy(cause: Cause, top: &str) -> String {
    match cause {
        Cause::Locks => format!("{top} lists the blocking session first, and can end it"),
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
        Cause::OldTransaction | Cause::HeldCleanup | Cause::LongSnapshot => {
            format!("{top} shows its session, and can end it")
        }
        Cause::SlowReplicas => {
            format!("{top} shows what runs on each replica; also check their CPU, volume and network")
        }
        Cause::SlowLog => format!("{top} shows what writes the most; also check the volume's latency and limits"),
        Cause::Contention => format!("{top} shows who blocks whom, and which statement has become slower"),
        Cause::SlowClients => {
            format!("{top} shows the clients that idle in a transaction, or read their results slowly")
        }
        Cause::Spills => format!("{top} shows the statement that spills: give it an index, fewer rows or more memory"),
        Cause::SlowStatements => format!("{top} ranks the statements by recent time, and the tables by their scans"),
        Cause::ConnectionStorm => format!("{top} shows the clients: have them keep their connections in a pool"),
        Cause::ClusterLimit | Cause::Unknown => match registry::LIMITS.iter().find(|limit| limit.cause == cause) {
            Some(limit) => limit.remedy.to_owned(),
            None => format!("run {top}"),
        },
    }
}
