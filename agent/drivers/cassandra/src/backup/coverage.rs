//! Whether a backup that runs without some members holds every write that was acknowledged at QUORUM.

use super::datacenters;
use super::session::Session;
use super::task::Task;
use crate::job::repair::local_ranges;
use crate::job::server::Server;
use crate::job::topology::{TokenRange, Topology};
use driver_core::backup::Result;
use driver_core::backup::format::Schema;
use protocol::backup::Failure;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The nodes of this datacenter that own tokens, and take no part in the task.
pub(super) async fn absent_nodes(task: &Task<'_>, session: &mut Session, topology: &Topology) -> Result<Vec<IpAddr>> {
    let local_tokens: BTreeSet<&String> = topology.local().flat_map(|(_, _, tokens)| tokens).collect();
    let mut hosts = BTreeSet::new();
    let mut saved_tokens = BTreeSet::new();
    for (host, _, tokens) in session.ring().await? {
        let takes_part = task.run.ring.iter().any(|member| Some(member.as_str()) == host.as_deref());
        if takes_part && tokens.iter().any(|token| local_tokens.contains(token)) {
            hosts.insert(host);
            saved_tokens.extend(tokens);
        }
    }
    let expected = task.run.task.members;
    if hosts.len() != expected {
        let found = hosts.len();
        return Err(Failure::transient(format!("Cassandra reports {found} members, but the backup is for {expected}")));
    }
    let absent = topology.local().filter(|(_, _, tokens)| tokens.iter().any(|token| !saved_tokens.contains(token)));
    Ok(absent.map(|(address, _, _)| *address).collect())
}

/// The keyspaces with a range that has too few replicas among the other nodes.
pub(super) async fn uncovered(
    task: &Task<'_>,
    topology: &Topology,
    schema: &Schema,
    absent: &[IpAddr],
) -> Result<Vec<String>> {
    let server = Server { settings: task.server.settings, context: task.server.context };
    // Keyspaces with the same replication have the same ranges.
    let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for (keyspace, replication) in &schema.replication {
        groups.entry(replication).or_default().push(keyspace.clone());
    }
    let mut uncovered = Vec::new();
    for (replication, keyspaces) in groups {
        let ranges = local_ranges(server, topology, &keyspaces[0]).await.map_err(Failure::transient)?;
        // Beside other datacenters, a range with a single replica is listed without it.
        let is_single = datacenters::factor_in(replication, &topology.datacenter) == Some(1);
        if is_single || datacenters::is_unrepaired(replication) || !ranges.iter().all(|range| is_covered(range, absent))
        {
            uncovered.extend(keyspaces);
        }
    }
    Ok(uncovered)
}

/// Whether every quorum of the range's replicas includes a node that is not absent.
fn is_covered(range: &TokenRange, absent: &[IpAddr]) -> bool {
    let missing = range.replicas.iter().filter(|replica| absent.contains(replica)).count();
    missing <= range.replicas.len() / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_is_covered_unless_a_quorum_of_it_is_absent() {
        let absent = [1, 2].map(|last| IpAddr::from([10, 0, 0, last]));
        let covered = |replicas: &[u8]| is_covered(&TokenRange::example(0, 9, replicas), &absent);
        assert!(covered(&[3]) && covered(&[1, 3]) && covered(&[1, 3, 4]) && covered(&[1, 2, 3, 4]));
        assert!(!covered(&[1]) && !covered(&[1, 2]) && !covered(&[1, 2, 3]));
    }
}
