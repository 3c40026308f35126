//! Two piloted datacenters, each with its own Kubernetes API and mesh.

use super::super::cql::alter_statements;
use super::super::members::Installation;
use super::super::piloted::Piloted;
use super::super::ring::Ring;
use super::super::site::SLOW_STREAMS;
use super::super::wait::{BRIEFLY, Deadline, PATIENCE, retry};
use super::super::writer::with_logins;
use super::super::{Outcome, ensure};
use super::Scenario;
use crate::sandbox::process::Signal;
use crate::scenario::Snapshot;
use policies::plan::condition::DATACENTER_REMOVED;
use protocol::database::DatabasePhase;
use protocol::removal::RemovalRepair;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;

pub(super) const PARTITION: &[Scenario] = scenarios![
    Setup second_datacenter_joins_a_piloted_cluster,
    Previous rebuild_survives_a_partition_and_a_killed_pilot,
    Previous simultaneous_scale_outs_never_overlap,
];

pub(super) const REMOVAL: &[Scenario] = scenarios![
    Setup second_datacenter_joins_with_passwords_and_rebuilds,
    Previous removal_waits_while_a_keyspace_depends_on_it,
    Previous approved_removal_leaves_the_other_datacenter_whole,
];

pub(super) const EAST: &str = "east";
pub(super) const WEST: &str = "west";
const MEGABYTES: u32 = 12;

/// Founds `east` with one member and a client, and lets `west` join it.
pub(super) async fn join(ring: &mut Ring, members: u32) -> Outcome {
    let listed = json!({ "datacenters": [EAST, WEST] });
    ring.install(EAST, Installation { members: 1, ring: listed, ..Installation::default() }).await?;
    let east = &ring.piloted[0];
    east.await_members(1).await?;
    let views = retry("the cluster name", async || east.views().await).await?;
    let name = views.first().ok_or("east has no pod")?.cluster_name.clone();
    east.await_output("status", &[name.as_str()]).await?;
    let cql = east.cql().await?;
    cql.prepare_system_keyspaces(EAST, 1).await?;
    cql.create_numbered("shop", &[(EAST, 1)]).await?;
    let seed = east.stage.pod("cassandra-0")?.address;
    ring.write("shop", ring.superuser.clone(), ring.piloted[0].contacts()).await?;

    let joining = json!({ "cluster_name": name, "seeds": [seed], "datacenters": [EAST, WEST] });
    ring.install(WEST, Installation { members, ring: joining, ..Installation::default() }).await?;
    ring.piloted[1].await_members(members as usize).await?;
    ring.piloted[0].await_nodes_of(WEST, members, 0).await?;
    cql.replicate("shop", &[(EAST, 1), (WEST, members)]).await
}

async fn second_datacenter_joins_a_piloted_cluster(ring: &mut Ring) -> Outcome {
    ring.overrides = SLOW_STREAMS;
    join(ring, 1).await?;
    let cql = ring.piloted[0].cql().await?;
    cql.create_blobs("bulk", &[(EAST, 1)], MEGABYTES).await?;
    cql.replicate("bulk", &[(EAST, 1), (WEST, 1)]).await
}

async fn rebuild_survives_a_partition_and_a_killed_pilot(ring: &mut Ring) -> Outcome {
    ring.piloted[1].start_rebuild(EAST).await?;
    let pod = ring.piloted[1].await_streaming("bulk").await?;
    ring.partition()?;
    let east = &ring.piloted[0];
    let west = &ring.piloted[1];
    west.await_nodes_of(EAST, 0, 1).await?;
    east.await_nodes_of(WEST, 0, 1).await?;
    ensure(west.sandbox().signal(&pod, "pilot", Signal::Kill), format!("{pod} runs no pilot"))?;
    ring.writers[0].await_progress().await?;
    west.await_output("why", &[EAST]).await?;
    east.await_ready().await?;
    ensure(!west.is_rebuilt().await?, "the rebuild has finished without its source")?;

    ring.heal();
    let west = &ring.piloted[1];
    west.await_rebuilt().await?;
    // Before the repair, which would hide a rebuild that skipped the interrupted ranges.
    let bytes = west.stored_bytes(&pod, "bulk");
    ensure(bytes >= u64::from(MEGABYTES) * 1_000_000, format!("{pod} is ready with only {bytes} bytes of bulk"))?;
    west.cql().await?.check_blobs("bulk", MEGABYTES).await?;
    west.await_repair_after_rebuild().await?;
    ring.writers[0].check_all(&west.contacts()).await
}

/// Whether a join is open in the cluster state, or a database is bootstrapping.
fn is_joining(datacenter: &Piloted) -> bool {
    let seen = datacenter.stage.seen();
    let bootstraps = seen.pods.iter().any(|pod| seen.phase(&pod.name) == Some(DatabasePhase::Joining));
    bootstraps || datacenter.record().is_some_and(|record| record.intent.is_some())
}

async fn simultaneous_scale_outs_never_overlap(ring: &mut Ring) -> Outcome {
    let cql = ring.piloted[0].cql().await?;
    cql.create_numbered("stock", &[(EAST, 1), (WEST, 1)]).await?;
    ring.write("stock", None, ring.piloted[1].contacts()).await?;
    for datacenter in &ring.piloted {
        datacenter.sandbox().scale(2)?;
    }
    let mut observed = BTreeSet::new();
    let deadline = Deadline::new("both scale-outs", PATIENCE + BRIEFLY);
    while !ring.piloted.iter().all(|datacenter| datacenter.stage.seen().has_members(2)) {
        let joining: Vec<&Piloted> = ring.piloted.iter().filter(|datacenter| is_joining(datacenter)).collect();
        ensure(joining.len() <= 1, "both datacenters change the topology at the same time")?;
        observed.extend(joining.iter().map(|datacenter| datacenter.site().name));
        deadline.pause().await?;
    }
    ensure(observed.len() == 2, format!("only the join in {observed:?} was observed"))?;
    retry("the release of the lock", async || cql.check_unlocked().await).await?;
    for datacenter in &ring.piloted {
        datacenter.await_ready().await?;
        datacenter.cql().await?.check_blobs("bulk", MEGABYTES).await?;
        for writer in &ring.writers {
            writer.check_all(&datacenter.contacts()).await?;
        }
    }
    Ok(())
}

async fn second_datacenter_joins_with_passwords_and_rebuilds(ring: &mut Ring) -> Outcome {
    ring.superuser = Some(("admin".to_owned(), format!("{:x}", rand::random::<u64>())));
    join(ring, 2).await?;
    let west = &ring.piloted[1];
    west.start_rebuild(EAST).await?;
    west.await_rebuilt().await?;
    west.await_repair_after_rebuild().await?;
    ring.writers[0].move_to(west.contacts()).await
}

pub(super) async fn await_repair_before_removal(west: &Piloted) -> Outcome {
    let is_repaired = |seen: &Snapshot| {
        let removal = seen.record.as_ref().and_then(|record| record.jobs.removal.as_ref());
        removal.is_some_and(|removal| removal.repair == RemovalRepair::Over && !removal.unrepaired)
    };
    west.until("the repair before the removal", PATIENCE, is_repaired).await
}

/// Runs the statements that `pilot datacenter check` prints for these keyspaces, which are all that have replicas in `west`.
pub(super) async fn remove_replicas(east: &Piloted, west: &Piloted, keyspaces: &[&str]) -> Outcome {
    let mut statements = alter_statements(&west.refused(&format!("datacenter check {WEST}"), "shop").await?);
    statements.retain(|statement| !statement.contains("system_"));
    ensure(
        statements.len() == keyspaces.len(),
        format!("expected a statement for each of {keyspaces:?}: {statements:?}"),
    )?;
    east.cql().await?.alter(&statements).await
}

/// Runs the statements in the message of `DatacenterRemoved`, and fails if the schema still names `west`.
pub(super) async fn run_last_statements(east: &Piloted, message: &str) -> Outcome {
    east.await_nodes_of(WEST, 0, 0).await?;
    let cql = east.cql().await?;
    cql.alter(&alter_statements(message)).await?;
    for keyspace in cql.replication().await?.keys().filter(|name| protocol::datacenter::is_lock_keyspace(name)) {
        // The last member cannot release its claim.
        ensure(message.contains(keyspace), format!("the claim {keyspace} is left, and not named in: {message}"))?;
        cql.run(&format!("DROP KEYSPACE IF EXISTS {keyspace}")).await?;
    }
    cql.check_no_trace_of(WEST).await
}

async fn removal_waits_while_a_keyspace_depends_on_it(ring: &mut Ring) -> Outcome {
    let east = &ring.piloted[0];
    let west = &ring.piloted[1];
    east.await_output("datacenter list", &[EAST, WEST]).await?;
    ring.writers[0].move_to(east.contacts()).await?;
    west.pilot("datacenter remove").await?;
    await_repair_before_removal(west).await?;
    west.await_output("why", &["pilot datacenter check", WEST]).await?;
    let record = west.record().ok_or("west has no cluster state")?;
    ensure(record.awaited().next().is_none(), "the removal can be approved although shop has replicas there")?;
    ensure(record.members.len() == 2 && record.intent.is_none(), "a member leaves although shop has replicas there")?;
    remove_replicas(east, west, &["shop"]).await
}

async fn approved_removal_leaves_the_other_datacenter_whole(ring: &mut Ring) -> Outcome {
    let east = &ring.piloted[0];
    let west = &ring.piloted[1];
    let login = ring.superuser.as_ref().ok_or("the ring has no passwords")?;
    let databases = east.stage.seen().pids_but("");
    west.approve(WEST).await?;
    let removal =
        west.find("the condition DatacenterRemoved", 2 * PATIENCE, |_| west.condition(DATACENTER_REMOVED.name));
    let message = with_logins(east.contacts(), login, removal).await?;
    run_last_statements(east, &message).await?;

    for pod in west.sandbox().pods() {
        west.sandbox().delete_pod(&pod.name, Some(5))?;
    }
    // Longer than a recreated pod needs to start its database.
    tokio::time::sleep(Duration::from_secs(25)).await;
    let running = west.stage.seen().pids_but("");
    ensure(running.values().all(Option::is_none), format!("the removed datacenter started a database: {running:?}"))?;
    ensure(west.condition(DATACENTER_REMOVED.name).is_some(), "the removal is not final")?;
    let cql = east.cql().await?;
    ensure(cql.datacenters().await? == BTreeSet::from([EAST.to_owned()]), "the ring still has a node of west")?;
    ring.writers[0].await_progress().await?;
    Ok(east.stage.seen().must_run(&databases, "during the removal of the other datacenter")?)
}
