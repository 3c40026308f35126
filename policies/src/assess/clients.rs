//! Whether the clients of a member that is about to stop have finished, and where new ones go.

use super::primary;
use crate::world::{Context, ObservedState};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::primary::RoleLabel;
use protocol::record::entry::Entry;
use protocol::record::{ClusterState, OperationKind};
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use std::time::Duration;

/// New connections may arrive for this long after a pod has left a Service, until every node's proxy knows.
const PROPAGATION: Duration = Duration::from_secs(5);
/// The longest wait for clients in a terminating pod. With the shortest grace period, its launcher stops the server by itself after 30 seconds.
const LIMIT_IF_TERMINATING: Duration = Duration::from_secs(20);

/// Since when this pilot, as the coordinator, has seen pods out of the Services. A new coordinator starts at zero.
#[derive(Debug, Clone, Default)]
pub struct OutOfService(BTreeMap<PilotName, Timestamp>);

impl OutOfService {
    /// Takes in one reconcile pass, and adds the durations to its state.
    pub fn follow(&mut self, now: Timestamp, world: &mut ObservedState) {
        let before = std::mem::take(&mut self.0);
        let leaver = world.record.as_ref().and_then(|facts| leaver(&facts.record));
        for (name, pod) in &world.pods {
            let has_lost_label = leaver == Some(name) && pod.role.is_none();
            if pod.terminating || has_lost_label {
                self.0.insert(name.clone(), before.get(name).copied().unwrap_or(now));
            }
        }
        world.out_of_service_for = self.0.iter().map(|(name, since)| (name.clone(), now.since(*since))).collect();
    }
}

/// The only pod that the write Service leads to, while a primary hands over and waits to hear that.
pub fn labelled_primary(world: &ObservedState) -> Option<&PilotName> {
    world.admin_reports().find(|(_, report)| report.hand_over.is_some())?;
    let mut labelled = world.pods.iter().filter(|(_, pod)| pod.role == Some(RoleLabel::Primary));
    let (name, _) = labelled.next()?;
    labelled.next().is_none().then_some(name)
}

/// Whether a pod must stay out of the Services. Before a hand-over, the primary may still refuse its fence.
pub(crate) fn withholds_label<L>(cx: &Context<'_, L>, name: &PilotName) -> bool {
    let report = cx.world.admin(name).and_then(|report| report.standby.as_ref());
    if !Entry::SITE.is_readable(cx.record) {
        // Only the members' own copies can tell. A site that serves must still fail over, and a closed one must not open.
        let is_fenced = report.is_some_and(|report| report.fenced || report.site.is_fenced());
        return is_fenced || cx.world.pods.values().all(|pod| pod.role.is_none());
    }
    let site = &cx.record.jobs.site;
    site.is_fenced() && (site.successor.is_none() || report.is_none_or(|report| report.fenced))
}

/// The pods that the write Service leads to. `None` if it should lead nowhere, as in a standby, or the database has no primary.
pub fn write_endpoints(world: &ObservedState) -> Option<Vec<PilotName>> {
    let cx = Context::new((), world, world.record.as_ref()?);
    if !world.traits.has_primary || cx.record.members.keys().all(|name| withholds_label(&cx, name)) {
        return None;
    }
    let labelled = world.pods.iter().filter(|(_, pod)| pod.role == Some(RoleLabel::Primary));
    let ready = labelled.filter(|(_, pod)| !pod.is_unready() && !pod.terminating);
    Some(ready.map(|(name, _)| name.clone()).collect())
}

/// The primary, if the write Service leads nowhere or to another member. A successor that holds logins is as good as the primary.
pub fn unrouted_primary(world: &ObservedState) -> Option<&PilotName> {
    let endpoints = write_endpoints(world)?;
    let cx = Context::new((), world, world.record.as_ref()?);
    let primary = primary::current(&cx)?;
    let takes_writes = |name: &PilotName| name == primary || primary::next(&cx) == Some(name);
    let is_routed = !endpoints.is_empty() && endpoints.iter().all(takes_writes);
    if is_routed { None } else { Some(primary) }
}

/// The member whose decommission is open.
fn leaver(record: &ClusterState) -> Option<&PilotName> {
    let intent = record.intent.as_ref().filter(|intent| matches!(intent.kind, OperationKind::Decommission { .. }))?;
    Some(&intent.kind.subject().name)
}

/// What the server of a member that is scaled in must still stay up for, if anything.
pub(crate) fn wait_reason(cx: &Context<'_>, name: &PilotName) -> Option<String> {
    let timeout = cx.world.policy.scale.drain_timeout;
    let limit = if primary::is_terminating(cx, name) { timeout.min(LIMIT_IF_TERMINATING) } else { timeout };
    wait_within(cx, name, limit)
}

/// The same for a replica that restarts. A primary has its switchover instead.
pub(crate) fn wait_before_restart(cx: &Context<'_>, name: &PilotName) -> Option<String> {
    let timeout = cx.world.policy.restart.transaction_timeout;
    if cx.world.role_label(name) != Some(RoleLabel::Replica) || timeout.is_zero() {
        return None;
    }
    wait_within(cx, name, PROPAGATION + timeout)
}

/// A pod that cannot be taken out of the Services keeps getting clients, so nothing would be gained by waiting.
fn wait_within(cx: &Context<'_>, name: &PilotName, limit: Duration) -> Option<String> {
    let elapsed = *cx.world.out_of_service_for.get(name)?;
    let health = cx.world.health(name).filter(|health| health.counts_transactions)?;
    if elapsed >= limit || cx.world.live_report(name)?.database.phase != DatabasePhase::Serving {
        return None;
    }
    let awaited = match health.running_transactions {
        _ if elapsed < PROPAGATION => format!("{} s for new connections to stop arriving", PROPAGATION.as_secs()),
        Some(0) => return None,
        Some(1) => format!("up to {} s for 1 running transaction or busy connection to finish", limit.as_secs()),
        Some(count) => {
            format!("up to {} s for {count} running transactions or busy connections to finish", limit.as_secs())
        }
        None => format!("up to {} s for its pilot to count the running transactions", limit.as_secs()),
    };
    Some(format!("it has left the Services: waiting {awaited}"))
}
