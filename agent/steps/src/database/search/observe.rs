//! What a pilot reports about its node, derived from the cluster state.

use super::{AdminView, Goal, Next, Node, next};
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus};
use protocol::id::DatabaseIdentity;
use protocol::search::{Health, HealthStatus, SearchReport};
use protocol::shared::Shared;
use std::collections::BTreeSet;

/// The number of red indices that a report names.
const RED_NAMED: usize = 5;

const GOALS: [Goal; 9] = [
    Goal::Admit,
    Goal::Drain,
    Goal::CancelDrain,
    Goal::Remove,
    Goal::PrepareRestart,
    Goal::FinishRestart,
    Goal::Tidy,
    Goal::Enrol,
    Goal::Configure,
];

/// The state of node `id` in a cluster with an elected manager: its phase, its ring, `dispensable` and the search report.
///
/// `health` must not be older than `seen`. `decommissioned` is whether the node's volume records a granted decommission.
pub fn observe(id: &DatabaseIdentity, seen: &AdminView, mut health: Health, decommissioned: bool) -> DatabaseState {
    let red = health.status == HealthStatus::Red;
    let unserved = seen.shards.iter().filter(|shard| red && shard.started.is_empty()).map(|shard| &shard.index);
    health.red_indices = unserved.collect::<BTreeSet<_>>().into_iter().take(RED_NAMED).cloned().collect();
    let report = SearchReport {
        health: Some(health),
        manager: seen.manager.as_ref() == Some(id),
        shards: u32::try_from(seen.shards_on(id).count()).ok(),
        draining: seen.node(id).excluded,
        drained: next(Goal::Drain, id, seen) == Next::Done,
        allocation_restricted: seen.allocation_restricted,
        unlisted: !seen.is_listed(),
        due: GOALS.into_iter().filter(|goal| matches!(next(*goal, id, seen), Next::Call(_))).collect(),
        needed_by: seen.needed_by(id).map(|shard| shard.index.clone()),
        settings_rejected: match next(Goal::Configure, id, seen) {
            Next::Wait(why) => Some(why),
            Next::Call(_) | Next::Done => None,
        },
        ..SearchReport::default()
    };
    DatabaseState {
        ring: Some(ring(seen, |_, node| node.is_present())),
        dispensable: Some(!red && report.needed_by.is_none()),
        search: Some(Box::new(report)),
        ..DatabaseState::bare(phase(id, seen, decommissioned))
    }
}

/// The ring of a node that has lost the cluster manager: the members of its last view, with only itself up.
pub fn ring_without_manager(id: &DatabaseIdentity, last: &AdminView) -> Shared<[RingMember]> {
    ring(last, |other, _| other == id)
}

fn phase(id: &DatabaseIdentity, seen: &AdminView, decommissioned: bool) -> DatabasePhase {
    let node = seen.node(id);
    if seen.is_member(id) {
        DatabasePhase::Serving
    } else if !node.excluded && !decommissioned {
        DatabasePhase::Joining
    } else if node.votes || seen.shards_on(id).next().is_some() {
        // It was down when its exclusions were cleared, and got a vote when it came back.
        DatabasePhase::Leaving
    } else {
        DatabasePhase::Left
    }
}

fn ring(seen: &AdminView, is_up: impl Fn(&DatabaseIdentity, &Node) -> bool) -> Shared<[RingMember]> {
    let listed = seen.is_listed();
    let line = |(id, node): (&DatabaseIdentity, &Node)| {
        let status = match (node.counts_as_member(listed), node.excluded) {
            (true, _) => RingStatus::Normal,
            (false, true) if listed || node.vote_excluded => RingStatus::Left,
            (false, false) if node.is_present() => RingStatus::Joining,
            (false, _) => return None,
        };
        Some(RingMember { identity: id.clone(), status, up: Some(is_up(id, node)) })
    };
    RingMember::in_order(seen.nodes.iter().filter_map(line).collect())
}
