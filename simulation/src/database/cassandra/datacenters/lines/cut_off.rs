//! Daily operations of a piloted datacenter while the other one is unreachable.

use super::super::cql::key_in_each_range;
use super::super::ring::{Ring, VMS};
use super::super::site::NO_HINTS;
use super::super::wait::{PATIENCE, retry};
use super::super::{Outcome, ensure};
use super::{PILOTED, Scenario, joined_by_vms};
use crate::scenario::Snapshot;
use crate::scenario::sandbox::replacement::lose_volume;
use crate::scenario::steps::{await_rollout, is_retired};
use std::collections::BTreeSet;
use std::net::IpAddr;

pub(super) const RESTART: &[Scenario] = scenarios![
    Setup other_datacenter_joins_and_becomes_unreachable,
    Previous rolling_restart_needs_no_other_datacenter,
    Previous repair_brings_a_foreign_row_from_every_range,
];

pub(super) const REPLACE: &[Scenario] = scenarios![
    Setup other_datacenter_joins_and_becomes_unreachable,
    Previous replacement_needs_only_local_survivors,
    Previous other_datacenter_accepts_the_replacement,
];

const MEMBERS: u32 = 3;
const LOST: &str = "cassandra-2";

async fn other_datacenter_joins_and_becomes_unreachable(ring: &mut Ring) -> Outcome {
    ring.overrides = NO_HINTS;
    joined_by_vms(ring, MEMBERS).await?;
    ring.partition()?;
    let own = &ring.piloted[0];
    own.await_nodes_of(VMS, 0, 1).await?;
    own.await_ready().await?;
    ring.writers[0].await_progress().await
}

async fn rolling_restart_needs_no_other_datacenter(ring: &mut Ring) -> Outcome {
    let own = &ring.piloted[0];
    let before = own.stage.seen();
    own.sandbox().set_database_env("RESTARTED", "while cut off")?;
    let rollout = tokio::time::timeout(PATIENCE, await_rollout(&own.stage, &before, MEMBERS as usize)).await;
    rollout.map_err(|_| "the rolling restart did not finish")??;
    own.await_ready().await?;
    ring.writers[0].await_progress().await
}

async fn repair_brings_a_foreign_row_from_every_range(ring: &mut Ring) -> Outcome {
    let foreign = ring.plain[0].cql().await?;
    let keys = key_in_each_range(&foreign.tokens().await?);
    ensure(keys.len() == 16, format!("four nodes with four tokens each have {} ranges", keys.len()))?;
    for key in &keys {
        foreign.run(&format!("INSERT INTO bulk.blobs (id) VALUES ({key})")).await?;
    }
    ring.heal();
    let own = &ring.piloted[0];
    own.await_nodes_of(VMS, 1, 0).await?;
    let local = own.cql().await?;
    ensure(local.missing_blobs("bulk", &keys).await? == keys, "a row arrived without a repair")?;
    repair_and_compare(ring).await?;
    let missing = local.missing_blobs("bulk", &keys).await?;
    ensure(missing.is_empty(), format!("the repair left out {} of {} ranges", missing.len(), keys.len()))
}

/// Repairs the ring. The other datacenter must then have the rows that it missed during the partition.
async fn repair_and_compare(ring: &Ring) -> Outcome {
    let acknowledged = ring.writers[0].rows.numbers();
    ring.piloted[0].repair().await?;
    ring.writers[0].check(&acknowledged, &ring.plain[0].contacts()).await
}

async fn replacement_needs_only_local_survivors(ring: &mut Ring) -> Outcome {
    let own = &ring.piloted[0];
    let before = own.stage.seen();
    let lost = before.identity(LOST).ok_or("the member has no host ID")?;
    lose_volume(&own.stage, LOST).await?;
    own.approve(VMS).await?;
    let is_replaced = |seen: &Snapshot| seen.has_members(MEMBERS as usize) && is_retired(seen, &lost);
    own.until("the replacement", PATIENCE, is_replaced).await?;
    ensure(own.stored_bytes(LOST, "shop") > 0, format!("{LOST} has received no data"))?;
    own.await_nodes_of(VMS, 0, 1).await?;
    own.await_ready().await?;
    own.stage.seen().must_run(&before.pids_but(LOST), "during the replacement")?;
    ring.writers[0].check_all(&own.contacts()).await
}

async fn other_datacenter_accepts_the_replacement(ring: &mut Ring) -> Outcome {
    ring.heal();
    let own = &ring.piloted[0];
    own.await_nodes_of(VMS, 1, 0).await?;
    let record = own.record().ok_or("there is no cluster state")?;
    let members: BTreeSet<String> = record.members.values().map(|member| member.identity.to_string()).collect();
    let foreign = ring.plain[0].cql().await?;
    let gossiped = format!("SELECT host_id FROM system_views.gossip_info WHERE dc = '{PILOTED}' ALLOW FILTERING");
    retry("the other datacenter to know exactly the present members", async || {
        // Not system.peers_v2: a node that missed the replacement keeps the replaced member's row there.
        let known = foreign.texts(&gossiped).await?;
        ensure(known == members, format!("it knows {known:?}, and the members are {members:?}"))
    })
    .await?;
    // The manual's remedy for that row.
    let peers = foreign.rows::<(IpAddr, String)>("SELECT peer, CAST(host_id AS text) FROM system.peers_v2").await?;
    for (address, _) in peers.iter().filter(|(_, identity)| !members.contains(identity)) {
        foreign.run(&format!("DELETE FROM system.peers_v2 WHERE peer = '{address}'")).await?;
        foreign.run(&format!("DELETE FROM system.peers WHERE peer = '{address}'")).await?;
    }
    let peers = foreign.texts("SELECT CAST(host_id AS text) FROM system.peers_v2").await?;
    ensure(peers == members, format!("its peers are {peers:?}, and the members are {members:?}"))?;
    repair_and_compare(ring).await
}
