//! Pilots take over one datacenter of a ring that ran without them.

use super::super::members::Installation;
use super::super::plain::Plain;
use super::super::ring::{Ring, VMS};
use super::super::wait::PATIENCE;
use super::super::{Outcome, ensure};
use super::{PILOTED, Scenario};
use crate::scenario::Snapshot;
use crate::scenario::steps::check_same_members;
use driver_core::StartKind;
use protocol::database::DatabasePhase;
use serde_json::json;
use std::collections::BTreeSet;

pub(super) const SCENARIOS: &[Scenario] = scenarios![
    Setup two_datacenters_run_without_pilots,
    Previous adoption_refuses_an_unlisted_datacenter,
    Previous listed_datacenter_is_left_out_of_the_adoption,
    Previous adopted_member_restarts_in_the_larger_ring,
];

const MEMBERS: u32 = 2;
const FIRST: &str = "cassandra-0";

async fn two_datacenters_run_without_pilots(ring: &mut Ring) -> Outcome {
    ring.add_vms()?;
    ring.plain[0].add(StartKind::Found, Vec::new()).await?;
    let seeds = ring.plain[0].addresses();
    let mut unpiloted = ring.next_site(PILOTED)?;
    unpiloted.root.set_file_name("before-adoption");
    let mut unpiloted = Plain::new(unpiloted)?;
    // Its JMX ports would otherwise be those of the other plain datacenter.
    unpiloted.first_host = 101;
    ring.plain.push(unpiloted);
    ring.install(PILOTED, Installation { adopted_seeds: Some(seeds.clone()), ..Installation::default() }).await?;
    for ordinal in 0..MEMBERS {
        let volume = ring.piloted[0].sandbox().data_directory(&format!("cassandra-{ordinal}"));
        ring.plain[1].add_on(volume, StartKind::Return, seeds.clone()).await?;
    }
    let cql = ring.plain[1].cql().await?;
    for keyspace in ["shop", "stock"] {
        cql.create_numbered(keyspace, &[(PILOTED, MEMBERS), (VMS, 1)]).await?;
    }
    ring.write("shop", None, ring.plain[1].contacts()).await?;
    ring.write("stock", None, ring.plain[0].contacts()).await?;
    ring.noted = ring.plain[0].cql().await?.texts("SELECT CAST(host_id AS text) FROM system.peers_v2").await?;
    Ok(())
}

async fn adoption_refuses_an_unlisted_datacenter(ring: &mut Ring) -> Outcome {
    for _ in 0..MEMBERS {
        ring.plain[1].stop_last().await?;
    }
    let own = &ring.piloted[0];
    own.sandbox().scale(MEMBERS)?;
    let serves = |seen: &Snapshot| {
        let serving = seen.pods.iter().filter(|pod| seen.phase(&pod.name) == Some(DatabasePhase::Serving));
        serving.count() == MEMBERS as usize
    };
    own.until("the databases to serve", PATIENCE, serves).await?;
    ring.writers[0].move_to(own.contacts()).await?;
    let why = own.await_output("why", &["ring.datacenters", VMS]).await?;
    ensure(!why.contains("removenode"), format!("the refusal advises removing a healthy node: {why}"))?;
    ensure(own.record().is_none(), "the cluster was adopted although a datacenter is not listed")
}

async fn listed_datacenter_is_left_out_of_the_adoption(ring: &mut Ring) -> Outcome {
    let own = &ring.piloted[0];
    let foreign = ring.plain[0].cql().await?;
    let replication = foreign.replication().await?;
    let databases = own.stage.seen().pids_but("");
    own.set_ring(json!({ "seeds": ring.plain[0].addresses(), "datacenters": [VMS] }))?;
    own.await_members(MEMBERS as usize).await?;
    let seen = own.stage.seen();
    seen.must_run(&databases, "when the other datacenter was listed")?;
    let adopted: BTreeSet<String> = seen.pods.iter().filter_map(|pod| seen.identity(&pod.name)).collect();
    ensure(adopted == ring.noted, format!("the host IDs were {:?} and are {adopted:?}", ring.noted))?;
    // It has its data, so it needs no rebuild.
    own.await_ready().await?;
    own.await_nodes_of(VMS, 1, 0).await?;
    ensure(foreign.replication().await? == replication, "the adoption changed the replication of a keyspace")
}

async fn adopted_member_restarts_in_the_larger_ring(ring: &mut Ring) -> Outcome {
    let own = &ring.piloted[0];
    let before = own.stage.seen();
    let old = own.stage.pod(FIRST)?.uid;
    own.sandbox().delete_pod(FIRST, None)?;
    let is_back = |seen: &Snapshot| seen.has_members(MEMBERS as usize) && seen.pods.iter().all(|pod| pod.uid != old);
    own.until("the restarted member", PATIENCE, is_back).await?;
    check_same_members(&before, &own.stage.seen())?;
    own.await_nodes_of(VMS, 1, 0).await?;
    ring.writers[0].await_progress().await?;
    ring.writers[1].await_progress().await
}
