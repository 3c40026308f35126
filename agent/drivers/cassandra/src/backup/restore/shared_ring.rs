//! A restore into a ring that has other datacenters. It drops nothing, stages in this datacenter alone, and repairs the others
//! from here before it opens new tables to clients.

use super::plan::{REPAIR_BYTES, REPAIR_TABLES, RestorePlan};
use super::sealed::Sealed;
use crate::backup::datacenters::Replication;
use crate::backup::schema;
use crate::backup::session::{ForeignNode, Session, TOOL_TIMEOUT};
use crate::backup::task::Task;
use crate::job::error::JobError;
use crate::job::ranges::{self, RangeRepair};
use crate::job::server::Server;
use crate::job::topology::{Topology, has_replicas_in, is_per_datacenter};
use driver_core::backup::Result;
use protocol::backup::Failure;
use std::collections::BTreeSet;

/// Why a restore cannot run beside other datacenters.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error(
        "--replace would drop data in datacenter {0} too. Restore without --replace, beside the live data with \
         `--only NAME --as NEW_NAME`, or into a new cluster"
    )]
    Replace(String),
    #[error(
        "keyspace {0} does not use NetworkTopologyStrategy, which a ring with several datacenters needs: create a \
         keyspace that does, and restore into that"
    )]
    Strategy(String),
    #[error("keyspace {keyspace} has no replicas in datacenter {own}: restore it in a datacenter that has some")]
    Elsewhere { keyspace: String, own: String },
    #[error("the ring's datacenters have changed since the data was staged: run the restore again")]
    Changed,
}

/// Refuses `--replace` unless this datacenter is alone.
pub(super) fn check_replace(others: &BTreeSet<String>) -> std::result::Result<(), Refusal> {
    others.first().map_or(Ok(()), |other| Err(Refusal::Replace(other.clone())))
}

/// Checks that this datacenter can stage every row of a keyspace that will have this replication.
pub(super) fn check_keyspace(
    keyspace: &str,
    replication: &Replication,
    own: &str,
    others: &BTreeSet<String>,
) -> std::result::Result<(), Refusal> {
    if is_per_datacenter(replication) {
        if !has_replicas_in(replication, own) {
            return Err(Refusal::Elsewhere { keyspace: keyspace.to_owned(), own: own.to_owned() });
        }
    } else if !others.is_empty() {
        return Err(Refusal::Strategy(keyspace.to_owned()));
    }
    Ok(())
}

/// Fails if a datacenter has joined since the plan was made, which an approval can leave hours for.
pub(super) async fn check_unchanged(session: &mut Session, plan: &RestorePlan) -> Result<()> {
    if session.other_datacenters().await?.is_subset(&plan.others) {
        return Ok(());
    }
    Err(Failure::permanent(Refusal::Changed))
}

/// Whether a keyspace with this replication has replicas in one of these datacenters.
pub(super) fn reaches(replication: &Replication, others: &BTreeSet<String>) -> bool {
    others.iter().any(|other| has_replicas_in(replication, other))
}

/// Repairs this member's share of the loaded tables against the other datacenters.
///
/// Staging has given this member every row of its ranges. The local replicas stay out, because they may still be loading.
pub(super) async fn spread(task: &Task<'_>, sealed: &Sealed) -> Result<()> {
    let mut session = task.server.session().await?;
    let topology = session.topology().await?;
    if !topology.has_others() {
        return Ok(());
    }
    let others = topology.others();
    let hosts = ranges::host_list(topology.foreign().map(|(address, _, _)| *address).chain([topology.own]));
    let server = Server { settings: task.server.settings, context: task.server.context };
    for (keyspace, replication) in &schema::read(&mut session).await?.replication {
        let loaded: Vec<_> = sealed.iter().filter(|(name, _)| schema::split(name).0 == keyspace).collect();
        if loaded.is_empty() || !reaches(replication, &others) {
            continue;
        }
        let failed = |why: JobError| {
            Failure::transient(format!("cannot copy keyspace {keyspace} to the other datacenters: {why}"))
        };
        let ring = server.local_ring(&topology, keyspace).await.map_err(failed)?;
        for (number, group) in loaded.chunks(REPAIR_TABLES).enumerate() {
            let tables: Vec<String> = group.iter().map(|(name, _)| schema::split(name).1.to_owned()).collect();
            let bytes: u64 = group.iter().flat_map(|(_, files)| files.values()).sum();
            let repair = RangeRepair { keyspace, tables: &tables, hosts: &hosts, paxos: false };
            for segment in ranges::share(&topology, &ring, bytes.div_ceil(REPAIR_BYTES), 0).map_err(failed)? {
                let receipt = format!("spread-{keyspace}-{number}-{}-{}", segment.start, segment.end);
                let work = async {
                    check_steady(task, &topology).await?;
                    server.call(repair.call(&segment.ranges), TOOL_TIMEOUT).await.map_err(failed)?;
                    check_steady(task, &topology).await
                };
                task.workspace.once(&receipt, work).await?;
            }
        }
    }
    Ok(())
}

/// A repair leaves out a node that is about to become a replica, and that node may have streamed before the rows arrived.
async fn check_steady(task: &Task<'_>, planned: &Topology) -> Result<()> {
    let mut session = task.server.session().await?;
    let gossip = session.foreign_gossip().await?;
    match topology_change(planned, &session.topology().await?, &gossip) {
        Some(why) => Err(Failure::transient(format!("the copy to the other datacenters waits, because {why}"))),
        None => Ok(()),
    }
}

fn topology_change(planned: &Topology, now: &Topology, gossip: &[ForeignNode]) -> Option<String> {
    const CHANGING: [&str; 4] = ["BOOT", "LEAVING", "MOVING", "removing"];
    if let Some(node) = gossip.iter().find(|node| CHANGING.iter().any(|status| node.status.starts_with(*status))) {
        return Some(format!("a node of datacenter {} joins, leaves or moves", node.datacenter));
    }
    if !planned.foreign().eq(now.foreign()) {
        return Some("their nodes have changed".to_owned());
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replace_is_refused_beside_any_other_datacenter() {
        assert_eq!(check_replace(&BTreeSet::new()), Ok(()));
        assert_eq!(check_replace(&["old".to_owned()].into()), Err(Refusal::Replace("old".to_owned())));
    }

    #[test]
    fn keyspace_needs_all_its_rows_in_this_datacenter() {
        let others = BTreeSet::from(["old".to_owned()]);
        let with = |class: &str, option: &str| -> Replication {
            [("class".to_owned(), class.to_owned()), (option.to_owned(), "3".to_owned())].into()
        };
        let simple = with("SimpleStrategy", "replication_factor");
        assert_eq!(check_keyspace("k", &simple, "new", &BTreeSet::new()), Ok(()));
        assert_eq!(check_keyspace("k", &simple, "new", &others), Err(Refusal::Strategy("k".to_owned())));
        assert_eq!(check_keyspace("k", &with("NetworkTopologyStrategy", "new"), "new", &others), Ok(()));
        let elsewhere = check_keyspace("k", &with("NetworkTopologyStrategy", "old"), "new", &others);
        assert_eq!(elsewhere, Err(Refusal::Elsewhere { keyspace: "k".to_owned(), own: "new".to_owned() }));
    }

    #[test]
    fn copy_does_not_count_while_or_after_a_foreign_node_joins() {
        let before = Topology::example(&[(1, "new", &[0]), (9, "old", &[5])]);
        let after = Topology::example(&[(1, "new", &[0]), (9, "old", &[5]), (10, "old", &[7])]);
        let gossip = |status: &str| [ForeignNode { datacenter: "old".into(), schema: None, status: status.into() }];
        assert_eq!(topology_change(&before, &before, &gossip("NORMAL,5")), None);
        assert!(topology_change(&before, &after, &gossip("NORMAL,7")).is_some());
        for status in ["BOOT,7", "BOOT_REPLACE,10.0.0.9", "LEAVING,5", "MOVING,6", "removing,id"] {
            assert!(topology_change(&before, &before, &gossip(status)).is_some(), "{status}");
        }
    }
}
