//! Restarts after which PostgreSQL alone would not serve again.

use super::Outcome;
use super::rig::{A, B, C, CONNECTIONS, MARKS, Rig, THREE, until};
use super::torn::tear_at_segment_end;
use crate::sandbox::process::Signal;
use crate::scenario::sandbox::must;
use driver_postgresql::harness::Error;
use election::VoterId;
use election::command::Order;

/// A transaction that stays open with more subtransactions than a checkpoint can list.
const OVERFLOW: &str = "DO $$BEGIN FOR i IN 1..80 LOOP \
    BEGIN INSERT INTO public.marks VALUES ('open'); EXCEPTION WHEN OTHERS THEN RAISE; END; \
    END LOOP; PERFORM pg_sleep(600); END$$";
/// It sleeps once it has them all.
const HAS_OVERFLOWED: &str = "SELECT bool_or(wait_event = 'PgSleep') FROM pg_stat_activity";
const LIMIT: &str = "SHOW max_connections";
const ORDINARY_CONNECTIONS: &str = "SELECT current_setting('max_connections')::int \
    - coalesce(current_setting('reserved_connections', true)::int, 0) \
    - current_setting('superuser_reserved_connections')::int";

/// Commits `x`, and has every member take a checkpoint that sees over 64 subtransactions.
async fn checkpoint_an_overflow(rig: &Rig) -> Outcome {
    rig[A].begin(OVERFLOW);
    rig[A].await_value(HAS_OVERFLOWED, "t").await?;
    rig[A].query("CHECKPOINT").await?;
    rig[A].commit("x").await?;
    for id in [B, C] {
        rig[id].await_value(MARKS, "x").await?;
        rig[id].query("CHECKPOINT").await?;
    }
    Ok(())
}

async fn must_refuse_connections(rig: &Rig, members: &[VoterId]) -> Outcome {
    for id in members {
        let answer = rig[*id].pod.query("SELECT 1").await;
        must(matches!(answer, Err(Error::NotAccepting(_))), format!("{} answers with {answer:?}", rig[*id]))?;
    }
    Ok(())
}

/// All members restart from such a checkpoint. No standby accepts a connection then.
pub(super) async fn election_needs_no_sql(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    checkpoint_an_overflow(rig).await?;
    rig.wire(C, A).hold();
    let y = rig[A].commit("y").await?;
    for id in [A, B, C] {
        rig.kill(id).await?;
    }

    rig.start().await?;
    let positions = rig.seal(3, THREE).await?;
    must_refuse_connections(rig, THREE).await?;
    let are_exact = positions[&A].lsn > y && positions[&B].lsn > y && positions[&C].lsn < y;
    must(are_exact, format!("only A and B have {y:?}, but the reports are {positions:?}"))?;
    let lead = rig.elect(3, THREE).await?;
    rig.check_marks(&lead, THREE, "x y").await?;
    Ok("no sealed member accepted a connection".to_owned())
}

/// The same with a startup process that waits for a segment which does not exist, and so shows no progress.
pub(super) async fn election_without_sql_passes_a_torn_segment(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    checkpoint_an_overflow(rig).await?;
    tear_at_segment_end(rig).await?;
    rig.seal(3, &[B, C]).await?;
    must_refuse_connections(rig, &[B, C]).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    Ok("no sealed member accepted a connection, or had the next segment".to_owned())
}

/// The WAL of a clone ends with a whole segment, and this one accepts no connection.
pub(super) async fn clone_is_sealed_without_sql(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig[A].commit("x").await?;
    rig[B].await_value(MARKS, "x").await?;
    rig.wire(B, A).hold();
    rig[A].commit_locally("diverged").await?;
    rig.restart(A).await?;
    rig.seal(3, THREE).await?;
    let lead = rig.promote(3, B, THREE).await?;
    rig[B].begin(OVERFLOW);
    rig[B].await_value(HAS_OVERFLOWED, "t").await?;

    rig.follow(&lead, &[A]).await?;
    let answer = rig[A].pod.query("SELECT 1").await;
    must(matches!(answer, Err(Error::NotAccepting(_))), format!("A answers with {answer:?}"))?;
    rig[B].commit("y").await?;
    Ok("the clone accepted no connection, and acknowledged a commit".to_owned())
}

/// The primary dies with a lock that blocks the supervisor's statements. Its standbys hold it until a promotion.
pub(super) async fn election_needs_no_catalog(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig[A].commit("x").await?;
    rig[A].begin("BEGIN; LOCK pg_stat_wal_receiver; SELECT pg_sleep(600)");
    let locks = "SELECT count(*) FROM pg_locks \
        WHERE relation = 'pg_stat_wal_receiver'::regclass AND mode = 'AccessExclusiveLock' AND granted";
    for id in [B, C] {
        rig[id].await_value(locks, "1").await?;
    }
    rig.kill(A).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    Ok("both standbys held a lock on a system view".to_owned())
}

/// A user closes the database in which the supervisors work.
pub(super) async fn promotion_reopens_the_database(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig[A].commit("x").await?;
    rig[A].query("UPDATE pg_database SET datallowconn = false WHERE datname = 'postgres'").await?;
    for id in [B, C] {
        until("a closed database", async || must(rig[id].query("SELECT 1").await.is_err(), "it is open")).await?;
    }
    rig.kill(A).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    Ok("the database postgres refused connections on all members".to_owned())
}

/// A standby that lacks a tablespace's directory would exit at each start.
pub(super) async fn tablespace_is_refused(rig: &mut Rig) -> Outcome<String> {
    let lead = rig.found(THREE, THREE).await?;
    let volume = rig[A].pod.data().with_file_name("");
    let answer = rig[A].pod.query(&format!("CREATE TABLESPACE fast LOCATION '{}'", volume.display())).await;
    let is_refused = matches!(&answer, Err(Error::Sql(message)) if message.contains("pg_tblspc"));
    must(is_refused, format!("A answers with {answer:?}"))?;
    rig[A].commit("x").await?;
    rig.check_marks(&lead, THREE, "x").await?;
    Ok("a superuser named a directory that the primary can write".to_owned())
}

/// The primary has a higher `max_connections` than its standbys, whose replay pauses. B must resume by itself, and C must
/// still be able to seal.
pub(super) async fn raised_connection_limit_stalls_no_standby(rig: &mut Rig) -> Outcome<String> {
    let raised = 2 * CONNECTIONS;
    rig.found(THREE, THREE).await?;
    rig.kill(A).await?;
    rig[A].start_with_limit(raised).await?;
    rig.seal(3, THREE).await?;
    let lead = rig.promote(3, A, THREE).await?;
    rig.wire(C, A).hold();
    rig.follow(&lead, &[B, C]).await?;
    rig[C].signal(Signal::Stop);
    rig.wire(C, A).release();

    let x = rig[A].commit("x").await?;
    let end = rig[A].flushed().await?;
    rig[B].await_log("insufficient parameter settings").await?;
    rig[B].await_value(MARKS, "x").await?;
    rig[B].must_return(LIMIT, &raised.to_string()).await?;
    rig[C].await_value("SELECT pg_get_wal_replay_pause_state()", "paused").await?;
    until("the commit on C", async || must(rig[C].received().await? >= end, "it is on its way")).await?;
    must(rig[C].replayed().await? < x, "C has replayed the commit")?;
    rig.kill(A).await?;

    rig[C].order(4, Order::Seal)?;
    rig[C].signal(Signal::Continue);
    let position = rig.seal(4, &[C]).await?[&C];
    must(position.lsn > x, format!("C reports {position:?}, but has acknowledged {x:?}"))?;
    let lead = rig.elect(4, &[B, C]).await?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    Ok("replay paused on both standbys, before an acknowledged commit".to_owned())
}

/// A standby restarts with a lower `max_connections` than its primary, with which PostgreSQL refuses to start.
pub(super) async fn lowered_connection_limit_stops_no_standby(rig: &mut Rig) -> Outcome<String> {
    let lowered = CONNECTIONS / 2;
    let lead = rig.found(THREE, THREE).await?;
    rig[A].must_return(LIMIT, &CONNECTIONS.to_string()).await?;
    let before = rig[B].query(ORDINARY_CONNECTIONS).await?;
    let fewer = rig[B].query(&format!("SELECT {before} - {}", CONNECTIONS - lowered)).await?;
    rig.kill(B).await?;
    rig[B].start_with_limit(lowered).await?;
    rig.rejoin(&lead, B).await?;
    rig[B].must_return(ORDINARY_CONNECTIONS, &fewer).await?;

    rig.wire(C, A).hold();
    rig[A].commit("x").await?;
    rig.kill(A).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    must(lead.primary() == B, "C has won without the commit")?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    rig[B].must_return(ORDINARY_CONNECTIONS, &fewer).await?;
    Ok(format!("B was to start with {lowered} connections, and its primary had {CONNECTIONS}"))
}

/// Two stopped members replay before the election. Neither starts again to lead or to follow.
pub(super) async fn stopped_members_replay_before_the_election(rig: &mut Rig) -> Outcome<String> {
    const STARTED: &str = "SELECT pg_postmaster_start_time()";
    rig.found(THREE, THREE).await?;
    rig[A].commit("x").await?;
    for id in [B, C] {
        rig[id].await_value(MARKS, "x").await?;
    }
    rig.kill(A).await?;
    let mut starts = Vec::new();
    for id in [B, C] {
        rig.restart_cleanly(id).await?;
        rig.seal(3, &[id]).await?;
        must(!rig[id].has_server(), format!("{} has started without need", rig[id]))?;
        rig[id].link()?.election_due();
        rig[id].await_value(MARKS, "x").await?;
        rig[id].must_refuse_clients().await?;
        starts.push((id, rig[id].query(STARTED).await?));
    }

    let lead = rig.elect(3, &[B, C]).await?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    for (id, started) in starts {
        rig[id].must_return(STARTED, &started).await?;
    }
    Ok("both members were sealed without a server".to_owned())
}
