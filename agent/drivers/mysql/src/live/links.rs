//! Notices that the server's messages do not reach a member that is still `ONLINE`.
//!
//! A member that can send but not receive is never expelled. The connections to it then wait for TCP's next retransmission, also
//! after the network is repaired. The group commits without that member, so it cannot lose another one meanwhile.
//!
//! The pilot must not `KILL` those sessions: Group Replication keeps a pointer to each, and uses it after the session has ended.

use bootstrap::database::mysql::PORT;
use driver_core::tcp_table;
use driver_core::tcp_table::TcpConnection;
use protocol::regroup::Peer as Pod;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;
use steps::database::mysql::view::Peer;
use tokio::net::lookup_host;
use tokio::time::{Instant, timeout};

/// This many unanswered packets take at least three seconds.
const STALLED_AFTER: u32 = 4;
/// The kernel's table also lists every client, so it is not read at each probe.
const READ_EVERY: Duration = Duration::from_secs(4);
const RESOLVE_WITHIN: Duration = Duration::from_millis(200);

/// The server's connections to the other members.
#[derive(Default)]
pub(super) struct Links {
    read_at: Option<Instant>,
    stalled: BTreeSet<SocketAddr>,
}

impl Links {
    /// A voting member to which a connection has stalled: its pod's name, or else its `HOST:PORT`.
    pub(super) async fn stalled_member(&mut self, own: &Peer, pods: &[Pod]) -> Option<String> {
        if self.read_at.is_none_or(|at| at.elapsed() >= READ_EVERY) {
            self.read_at = Some(Instant::now());
            let connections = tokio::task::spawn_blocking(tcp_table::established).await;
            self.stalled = stalled_servers(&connections.ok().flatten().unwrap_or_default());
        }
        if self.stalled.is_empty() {
            return None;
        }
        // A connection to a pod that is gone stalls too, and is harmless.
        for member in own.view.members.iter().filter(|member| member.id != own.id && member.state.votes()) {
            let pod = pods.iter().find(|pod| pod.identity == Some(member.id.identity()));
            let is_at_pod = pod.is_some_and(|pod| self.stalled.contains(&SocketAddr::new(pod.address, PORT)));
            if is_at_pod || self.is_stalled_at(&member.host).await {
                return Some(pod.map_or_else(|| member.host.clone(), |pod| pod.name.to_string()));
            }
        }
        None
    }

    async fn is_stalled_at(&self, host: &str) -> bool {
        let Ok(Ok(mut addresses)) = timeout(RESOLVE_WITHIN, lookup_host(host)).await else { return false };
        addresses.any(|address| self.stalled.contains(&address))
    }
}

fn stalled_servers(connections: &[TcpConnection]) -> BTreeSet<SocketAddr> {
    let is_stalled =
        |connection: &&TcpConnection| connection.remote.port() == PORT && connection.unanswered >= STALLED_AFTER;
    connections.iter().filter(is_stalled).map(|connection| connection.remote).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_server_that_has_long_answered_nothing_is_stalled() {
        let to = |host: u8, port: u16, unanswered: u32| TcpConnection {
            local: SocketAddr::from(([10, 0, 0, 1], 40000)),
            remote: SocketAddr::from(([10, 0, 0, host], port)),
            unanswered,
        };
        let stalled = stalled_servers(&[to(2, 3306, 3), to(3, 3306, 4), to(4, 51000, 9)]);
        assert_eq!(stalled, BTreeSet::from([SocketAddr::from(([10, 0, 0, 3], 3306))]));
    }
}
