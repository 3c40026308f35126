//! A user's mistakes and changes of mind, from the join of a datacenter to its removal.

use super::super::indexes::{SAI, SECONDARY};
use super::super::piloted::Piloted;
use super::super::ring::Ring;
use super::super::site::SLOW_STREAMS;
use super::super::wait::{BRIEFLY, PATIENCE, retry};
use super::super::{Outcome, ensure};
use super::Scenario;
use super::two_meshes::{EAST, WEST, await_repair_before_removal, join, remove_replicas, run_last_statements};
use crate::sandbox::process::Signal;
use policies::plan::condition::{DATACENTER_REMOVAL, DATACENTER_REMOVED, REBUILD_NEEDED};
use protocol::database::DatabasePhase;
use protocol::datacenter::RingDetails;
use protocol::maintenance::RunState;
use protocol::removal::RemovalRepair;
use std::collections::BTreeSet;
use std::fs;

pub(super) const SCENARIOS: &[Scenario] = scenarios![
    Setup keyspace_moved_in_one_statement_blocks_the_rebuild,
    Previous cancelled_rebuild_leaves_the_pod_unready,
    Previous restarted_rebuild_includes_a_keyspace_extended_meanwhile,
    Previous indexes_answer_after_the_rebuild,
    Previous keyspace_extended_later_is_reported_and_rebuilt_alone,
    Previous cancelled_removal_leaves_the_datacenter_serving,
    Previous only_copy_holds_up_the_repair_before_the_removal,
    Previous removal_ends_although_the_last_pod_is_recreated,
];

const POD: &str = "cassandra-0";
const BOTH: &[(&str, u32)] = &[(EAST, 1), (WEST, 1)];

/// The size of a keyspace, in megabytes, unless something has to happen while it is streamed.
const SMALL: u32 = 1;
/// The size of `archive`, during whose stream the rebuild is cancelled.
const ARCHIVE: u32 = 8;
/// The size of `bulk`, during whose stream another keyspace is created and extended.
const BULK: u32 = 20;

/// Waits until the member's view of the ring shows this.
async fn await_view(datacenter: &Piloted, what: &str, holds: impl Fn(&RingDetails) -> bool) -> Outcome {
    retry(what, async || {
        let views = datacenter.views().await?;
        ensure(views.first().is_some_and(&holds), format!("the views are {views:?}"))
    })
    .await
}

fn is_unbuilt(view: &RingDetails, keyspace: &str) -> bool {
    view.keyspaces.iter().flatten().any(|one| one.name == keyspace && one.unbuilt)
}

/// Fills a keyspace in `east`, and then gives it these factors.
async fn create_and_alter(ring: &Ring, keyspace: &str, megabytes: u32, factors: &[(&str, u32)]) -> Outcome {
    ring.piloted[0].cql().await?.create_blobs(keyspace, &[(EAST, 1)], megabytes).await?;
    alter(ring, keyspace, factors).await
}

/// Gives a keyspace of `east` these factors, once `west` has seen it without replicas there.
async fn alter(ring: &Ring, keyspace: &str, factors: &[(&str, u32)]) -> Outcome {
    let cql = ring.piloted[0].cql().await?;
    let west = &ring.piloted[1];
    let is_missing = |view: &RingDetails| view.missing.iter().any(|statement| statement.keyspace == keyspace);
    await_view(west, &format!("{keyspace} to lack replicas in west"), is_missing).await?;
    cql.replicate(keyspace, factors).await?;
    await_view(west, &format!("{keyspace} to need a rebuild"), |view| is_unbuilt(view, keyspace)).await
}

/// Fails unless a rebuild has brought these keyspaces. The repair after it would bring the rows too, but leaves the mark `unbuilt`.
async fn check_rebuilt(west: &Piloted, keyspaces: &[(&str, u32)]) -> Outcome {
    for &(keyspace, megabytes) in keyspaces {
        let bytes = west.stored_bytes(POD, keyspace);
        ensure(bytes >= u64::from(megabytes) * 1_000_000, format!("the rebuild brought {bytes} bytes of {keyspace}"))?;
    }
    let cql = west.cql().await?;
    for &(keyspace, megabytes) in keyspaces {
        await_view(west, &format!("{keyspace} to count as rebuilt"), |view| !is_unbuilt(view, keyspace)).await?;
        cql.check_blobs(keyspace, megabytes).await?;
    }
    west.until("the end of RebuildNeeded", BRIEFLY, |_| west.condition(REBUILD_NEEDED.name).is_none()).await
}

async fn await_condition(datacenter: &Piloted, kind: &str, text: &str) -> Outcome {
    let what = format!("the condition {kind} with `{text}`");
    datacenter.until(&what, BRIEFLY, |_| datacenter.condition(kind).is_some_and(|said| said.contains(text))).await
}

async fn keyspace_moved_in_one_statement_blocks_the_rebuild(ring: &mut Ring) -> Outcome {
    ring.overrides = SLOW_STREAMS;
    join(ring, 1).await?;
    create_and_alter(ring, "moved", SMALL, &[(WEST, 1)]).await?;
    let east = &ring.piloted[0];
    let west = &ring.piloted[1];
    let command = format!("job start rebuild --from {EAST}");
    let reason = format!("{EAST} has no replicas of a keyspace that needs a rebuild");
    retry("the refusal of the rebuild", async || west.refused(&command, &reason).await).await?;
    ensure(west.rebuild_state().run.is_none(), "a rebuild has started although no source has `moved`")?;
    ensure(!west.is_rebuilt().await?, "west counts as rebuilt without the rows of `moved`")?;
    east.cql().await?.replicate("moved", BOTH).await
}

async fn cancelled_rebuild_leaves_the_pod_unready(ring: &mut Ring) -> Outcome {
    let cql = ring.piloted[0].cql().await?;
    let west = &ring.piloted[1];
    cql.create_blobs("archive", &[(EAST, 1)], ARCHIVE).await?;
    cql.index_blobs("archive", ARCHIVE, &SAI).await?;
    cql.index_blobs("archive", ARCHIVE, &SECONDARY).await?;
    alter(ring, "archive", BOTH).await?;
    west.start_rebuild(EAST).await?;
    west.await_streaming("archive").await?;
    west.pilot("job cancel rebuild").await?;
    await_condition(west, REBUILD_NEEDED.name, "has joined without data").await?;
    let state = west.rebuild_state().run.map(|run| run.state);
    ensure(state == Some(RunState::Cancelled), format!("the cancelled rebuild is {state:?}"))?;
    ensure(!west.is_rebuilt().await?, "a cancelled rebuild counts as finished")
}

async fn restarted_rebuild_includes_a_keyspace_extended_meanwhile(ring: &mut Ring) -> Outcome {
    create_and_alter(ring, "bulk", BULK, BOTH).await?;
    let cql = ring.piloted[0].cql().await?;
    let west = &ring.piloted[1];
    west.start_rebuild(EAST).await?;
    // The member has planned its work by now, and `meanwhile` is not part of it.
    west.await_streaming("bulk").await?;
    cql.create_blobs("meanwhile", &[(EAST, 1)], SMALL).await?;
    cql.replicate("meanwhile", BOTH).await?;
    ensure(!west.is_rebuilt().await?, "the rebuild finished before the keyspace could be extended")?;
    west.await_rebuilt().await?;
    check_rebuilt(west, &[("meanwhile", SMALL), ("moved", SMALL), ("archive", ARCHIVE), ("bulk", BULK)]).await
}

async fn indexes_answer_after_the_rebuild(ring: &mut Ring) -> Outcome {
    let west = &ring.piloted[1];
    let cql = west.cql().await?;
    cql.check_index("archive", ARCHIVE, &SAI).await?;
    cql.check_index("archive", ARCHIVE, &SECONDARY).await?;
    west.await_repair_after_rebuild().await
}

async fn keyspace_extended_later_is_reported_and_rebuilt_alone(ring: &mut Ring) -> Outcome {
    create_and_alter(ring, "later", SMALL, BOTH).await?;
    let west = &ring.piloted[1];
    await_condition(west, REBUILD_NEEDED.name, "1 keyspace(s) were extended").await?;
    west.await_ready().await?;
    let created = west.pilot("backup create cassandra").await?;
    ensure(created.contains("await a rebuild: later"), format!("no warning that the backup lacks rows: {created}"))?;

    let finished = west.rebuild_state().finished;
    let twice = west.stored_bytes(POD, "bulk") + u64::from(BULK) * 1_000_000;
    west.pilot(&format!("job start rebuild --from {EAST} --only later")).await?;
    west.until("the rebuild of one keyspace", PATIENCE, |_| west.rebuild_state().finished > finished).await?;
    ensure(west.stored_bytes(POD, "bulk") < twice, "`--only later` has streamed `bulk` too")?;
    check_rebuilt(west, &[("later", SMALL)]).await
}

/// Requests the removal, and fails unless it waits for `drafts`, which has replicas only in `west`.
async fn request_blocked_removal(west: &Piloted) -> Outcome {
    west.await_output(&format!("datacenter check {WEST}"), &["drafts exists ONLY"]).await?;
    west.pilot("datacenter remove").await?;
    await_condition(west, DATACENTER_REMOVAL.name, "1 keyspace(s) may have no copy elsewhere").await?;
    let record = west.record().ok_or("west has no cluster state")?;
    let repair = record.jobs.removal.as_ref().map(|removal| removal.repair);
    ensure(repair == Some(RemovalRepair::Due), format!("the repair is {repair:?} although `drafts` has no copy"))?;
    let is_offered = record.awaited().next().is_some();
    ensure(!is_offered, "the removal can be approved although `drafts` has no copy")
}

async fn cancelled_removal_leaves_the_datacenter_serving(ring: &mut Ring) -> Outcome {
    let west = &ring.piloted[1];
    let cql = west.cql().await?;
    cql.create_blobs("drafts", &[(WEST, 1)], SMALL).await?;
    let databases = west.stage.seen().pids_but("");
    request_blocked_removal(west).await?;
    west.pilot("datacenter remove --cancel").await?;
    west.until("the end of DatacenterRemoval", BRIEFLY, |_| west.condition(DATACENTER_REMOVAL.name).is_none()).await?;
    ensure(west.record().is_some_and(|record| record.jobs.removal.is_none()), "the removal is still recorded")?;
    west.await_members(1).await?;
    west.await_ready().await?;
    cql.check_blobs("drafts", SMALL).await?;
    ring.writers[0].await_progress().await?;
    ring.writers[0].check_all(&west.contacts()).await?;
    Ok(west.stage.seen().must_run(&databases, "by a cancelled removal")?)
}

async fn only_copy_holds_up_the_repair_before_the_removal(ring: &mut Ring) -> Outcome {
    let east = &ring.piloted[0];
    let west = &ring.piloted[1];
    request_blocked_removal(west).await?;
    let cql = east.cql().await?;
    cql.replicate("drafts", BOTH).await?;
    await_repair_before_removal(west).await?;
    // East was not rebuilt, so only a repair can have brought these rows.
    cql.check_blobs("drafts", SMALL).await
}

async fn removal_ends_although_the_last_pod_is_recreated(ring: &mut Ring) -> Outcome {
    let east = &ring.piloted[0];
    let west = &ring.piloted[1];
    remove_replicas(east, west, &["archive", "bulk", "drafts", "later", "meanwhile", "moved", "shop"]).await?;
    west.approve("Its data was repaired").await?;
    west.until("the decommission", PATIENCE, |seen| seen.phase(POD) == Some(DatabasePhase::Leaving)).await?;
    // The launcher finishes the decommission alone. Its result is lost with the pod, before a pilot can record it.
    ensure(west.sandbox().signal(POD, "pilot", Signal::Stop), format!("{POD} runs no pilot"))?;
    let log = west.sandbox().options().layout.log(POD, "database");
    let has_left = || fs::read_to_string(&log).is_ok_and(|text| text.contains("DECOMMISSIONED"));
    west.until("the end of the decommission", PATIENCE, |_| has_left()).await?;
    ensure(west.condition(DATACENTER_REMOVED.name).is_none(), "the removal ended before the pod could be deleted")?;
    let deleted = west.stage.pod(POD)?.uid;
    west.sandbox().delete_pod(POD, Some(1))?;

    let removed = west.find("the condition DatacenterRemoved", PATIENCE, |_| west.condition(DATACENTER_REMOVED.name));
    let message = removed.await?;
    ensure(west.stage.pod(POD)?.uid != deleted, "the deleted pod has recorded the removal itself")?;
    run_last_statements(east, &message).await?;
    let cql = east.cql().await?;
    ensure(cql.datacenters().await? == BTreeSet::from([EAST.to_owned()]), "the ring still has a node of west")?;
    for keyspace in ["moved", "meanwhile", "later", "drafts"] {
        cql.check_blobs(keyspace, SMALL).await?;
    }
    ring.writers[0].await_progress().await
}
