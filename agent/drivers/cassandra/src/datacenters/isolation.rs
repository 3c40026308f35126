//! Lets a replacement bootstrap while another datacenter is unreachable.

use super::view::View;
use crate::facts::{HEARTBEAT_MAY_REST, Heartbeats, see};
use crate::mutex::locked;
use crate::wire::{CqlError, access};
use crate::{Cassandra, MEMBER_ANSWERS_WITHIN, node};
use anyhow::bail;
use driver_core::StartContext;
use protocol::datacenter::NodeCounts;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// With Paxos v2, a bootstrap first repairs Paxos state, which needs a quorum in every datacenter.
/// `paxos_topology_repair_no_dc_checks` is no substitute: it still needs a majority of all replicas of every keyspace.
const SKIP_PAXOS_REPAIR: &str = "-Dcassandra.skip_paxos_repair_on_topology_change=true";
/// Cassandra refuses a bootstrap while gossip shows a node that joins, leaves or moves, even a dead one. The option changes
/// nothing else for a replacement, which never streams with strict consistency.
const ALLOW_OTHER_CHANGES: &str = "-Dcassandra.consistent.rangemovement=false";
/// Long enough to detect from a node's heartbeat that it is down.
const WATCH_FOR: Duration = HEARTBEAT_MAY_REST.saturating_add(Duration::from_secs(1));

fn options(view: &View, is_approved: bool) -> Vec<&'static str> {
    let names = view.extents().into_keys().filter(|name| *name != view.own);
    let (unreachable, reachable): (Vec<NodeCounts>, Vec<NodeCounts>) =
        names.map(|name| view.counts(&name)).partition(NodeCounts::is_unreachable);
    let changes = |datacenters: &[NodeCounts]| datacenters.iter().any(|nodes| nodes.changing() > 0);
    let mut options = Vec::new();
    if is_approved && !unreachable.is_empty() {
        options.push(SKIP_PAXOS_REPAIR);
    }
    if changes(&unreachable) && !changes(&reachable) {
        options.push(ALLOW_OTHER_CHANGES);
    }
    options
}

impl Cassandra {
    /// The JVM options of the replacement that is about to start. A member shows which datacenters are unreachable.
    pub(super) async fn replacement_options(&self, context: &StartContext) -> anyhow::Result<Vec<&'static str>> {
        for member in context.seeds.iter().copied().filter(|member| *member != context.address) {
            match timeout(WATCH_FOR + MEMBER_ANSWERS_WITHIN, self.watch_ring(member)).await {
                Ok(Ok(view)) => {
                    let is_approved = *locked(&self.datacenters.isolated_approval);
                    return Ok(options(&view, is_approved));
                }
                Ok(Err(error)) => tracing::debug!(%member, %error, "cannot watch the ring through this member"),
                Err(_) => tracing::debug!(%member, "timed out watching the ring through this member"),
            }
        }
        bail!("cannot start the replacement yet: no member reported the state of the other datacenters")
    }

    /// Those options, as they were found for the next start.
    pub(crate) fn isolation_options(&self) -> Vec<&'static str> {
        locked(&self.datacenters.next_start).isolation.clone()
    }

    /// Whether those options turn the Paxos repair off.
    pub(crate) fn skips_paxos_repair(&self) -> bool {
        self.isolation_options().contains(&SKIP_PAXOS_REPAIR)
    }

    pub(crate) fn set_isolated_approval(&self, approved: bool) {
        *locked(&self.datacenters.isolated_approval) = approved;
    }

    async fn watch_ring(&self, member: IpAddr) -> Result<View, CqlError> {
        let address = SocketAddr::new(member, self.settings.ports.native);
        let mut node = node::Node::open(address, access(&self.settings, false)).await?;
        let mut heartbeats = Heartbeats::default();
        let first = node.look().await?;
        see(&first, Duration::ZERO, &mut heartbeats);
        sleep(WATCH_FOR).await;
        let rows = node.look().await?;
        let mut seen = see(&rows, WATCH_FOR, &mut heartbeats);
        Ok(View::split(&rows, node.labels(), None, &mut seen))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::view;
    use super::*;
    use protocol::database::RingStatus;

    #[test]
    fn checks_are_skipped_only_for_an_unreachable_datacenter() {
        let mut view = view(&["b", "b", "a", "c"]);
        view.nodes[1].up = Some(false);
        assert!(options(&view, true).is_empty());
        view.nodes[2].up = Some(false);
        assert_eq!(options(&view, true), [SKIP_PAXOS_REPAIR]);
        view.nodes[2].status = RingStatus::Leaving;
        assert_eq!(options(&view, true), [SKIP_PAXOS_REPAIR, ALLOW_OTHER_CHANGES]);
        view.nodes[3].moving = true;
        assert_eq!(options(&view, true), [SKIP_PAXOS_REPAIR]);
    }

    #[test]
    fn paxos_repair_is_kept_without_an_isolated_approval() {
        let mut view = view(&["b", "b", "a"]);
        view.nodes[2].up = Some(false);
        assert!(options(&view, false).is_empty());
        view.nodes[2].status = RingStatus::Leaving;
        assert_eq!(options(&view, false), [ALLOW_OTHER_CHANGES]);
    }
}
