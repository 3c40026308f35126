//! A sealed member has replayed all its WAL, and acknowledges nothing of an earlier term. Only a standby keeps its clients.

use super::Outcome;
use super::rig::{A, B, C, MARKS, Rig, THREE, throughout, until};
use crate::database::postgresql::sql::PATIENT;
use crate::scenario::sandbox::{failed, must};
use election::command::{Order, Role};
use election::{Stamp, Term, Voters};
use std::fs;
use std::pin::pin;

const STARTUP: &str = "backend_type = 'startup'";
const IN_RECOVERY: &str = "SELECT pg_is_in_recovery()";
const SENDERS: &str = "SELECT count(*) FROM pg_stat_replication";

/// Schedule 4. The startup process sleeps without a WAL receiver, as it does after a complete replay, but has yet to read
/// an acknowledged commit.
pub(super) async fn seal_waits_for_a_sleeping_replay(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    // The startup process sleeps only after its second failure to stream.
    let receiver = rig[C].query("SELECT pid FROM pg_stat_wal_receiver").await?;
    rig.wire(C, A).cut();
    rig[C]
        .await_value(&format!("SELECT status FROM pg_stat_wal_receiver WHERE pid <> {receiver}"), "streaming")
        .await?;
    // With the supervisor's own interval, that sleep is too short to be caught every time.
    let altered = rig[C].pod.data().join("postgresql.auto.conf");
    fs::write(&altered, "wal_retrieve_retry_interval = '10min'\n").map_err(failed)?;
    rig[C].query("SELECT pg_reload_conf()").await?;
    rig[C].await_value("SHOW wal_retrieve_retry_interval", "10min").await?;

    let replay = rig[C].freeze(STARTUP, "RecoveryWalStream").await?;
    rig.wire(B, A).hold();
    let x = rig[A].commit("x").await?;
    rig.kill(A).await?;
    rig[C].await_value("SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'walreceiver'", "0").await?;
    drop(replay);
    let replay = rig[C].freeze(STARTUP, "RecoveryRetrieveRetryInterval").await?;
    fs::write(&altered, "").map_err(failed)?;
    let replayed = rig[C].replayed().await?;
    must(replayed < x && rig[C].received().await? > x, "the commit does not wait for its replay on C")?;

    rig[C].order(3, Order::Seal)?;
    throughout(async || {
        let role = rig[C].reports()?.status.role;
        must(!matches!(role, Role::Sealed(position) if position.lsn <= x), format!("C is {role:?}, before {x:?}"))
    })
    .await?;
    drop(replay);
    let lead = rig.elect(3, &[B, C]).await?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    Ok(format!("C slept without a receiver, {} bytes before the commit", x.0 - replayed.0))
}

/// A user has paused replay on one standby, and a client's lock blocks it on the other.
pub(super) async fn seal_unblocks_replay(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig[B].query("SELECT pg_wal_replay_pause()").await?;
    rig[B].await_value("SELECT pg_get_wal_replay_pause_state()", "paused").await?;
    let reader = rig[C].client().await?;
    reader.run("BEGIN; LOCK TABLE public.marks IN ACCESS SHARE MODE", PATIENT).await?;
    rig[A].query("TRUNCATE public.marks").await?;
    let x = rig[A].commit("x").await?;
    let end = rig[A].flushed().await?;
    rig[C].await_value(&format!("SELECT wait_event_type FROM pg_stat_activity WHERE {STARTUP}"), "Lock").await?;
    for id in [B, C] {
        until("the commit on both standbys", async || must(rig[id].received().await? >= end, "it is on its way"))
            .await?;
        must(rig[id].replayed().await? < x, format!("{} has replayed the commit", rig[id]))?;
    }
    rig.kill(A).await?;

    for (id, position) in rig.seal(3, &[B, C]).await? {
        must(position.lsn > x, format!("{} reports {position:?}, but has acknowledged {x:?}", rig[id]))?;
    }
    let lead = rig.elect(3, &[B, C]).await?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    Ok("replay was paused on B, and waited for a lock on C".to_owned())
}

/// The startup process waits without a limit for the exit of a WAL receiver.
pub(super) async fn seal_outlasts_a_frozen_receiver(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig.wire(B, A).hold();
    rig[A].commit("x").await?;
    let receiver = rig[C].freeze("backend_type = 'walreceiver'", "WalReceiverMain").await?;
    rig.kill(A).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    drop(receiver);
    rig.check_marks(&lead, &[B, C], "x").await?;
    Ok("only C had the commit, and its WAL receiver was frozen".to_owned())
}

/// Schedule 7. A pilot freezes between its check and its command. A late order to follow would undo a seal, and a late
/// promotion would outrank the current term.
pub(super) async fn late_commands_are_ignored(rig: &mut Rig) -> Outcome<String> {
    let old = rig.found(THREE, THREE).await?;
    let positions = rig.seal(3, &[B, C]).await?;
    let commit = rig[A].begin_commit("late").await?;
    for id in [B, C] {
        rig[id].order(2, old.follow())?;
        rig[id].order(2, Order::Open)?;
    }
    throughout(async || {
        rig[B].must_be(3, &Role::Sealed(positions[&B]))?;
        rig[C].must_be(3, &Role::Sealed(positions[&C]))?;
        commit.must_be_unacknowledged()
    })
    .await?;
    rig[A].must_return(IN_RECOVERY, "f").await?;
    rig[A].must_return(SENDERS, "0").await?;
    rig.kill(A).await?;

    let lead = rig.elect(4, &[B, C]).await?;
    let standby = if lead.primary() == B { C } else { B };
    let promote = Order::Promote(Voters { stamp: Stamp { term: Term(3), version: 1 }, ..old.voters });
    rig[standby].order(3, promote.clone())?;
    throughout(async || rig[standby].must_be(4, &Role::Following)).await?;

    // A restarted supervisor has only its volume to go by.
    rig.restart(standby).await?;
    rig[standby].order(3, promote)?;
    rig[standby].await_value(IN_RECOVERY, "t").await?;
    throughout(async || {
        rig[standby].role(4)?;
        rig[standby].must_return(IN_RECOVERY, "t").await
    })
    .await?;
    rig.rejoin(&lead, standby).await?;
    rig.check_marks(&lead, &[B, C], "").await?;
    Ok("the old primary had a waiting commit, and a standby of term 4 was to win term 3".to_owned())
}

/// Schedule 9. The old primary keeps running. A standby of the next term restarts, and then reaches it at a reused address.
pub(super) async fn old_primary_gets_no_standby_back(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig.wire(C, A).hold();
    rig[A].commit("x").await?;
    let sealed = rig.seal(3, &[B, C]).await?[&C];
    let commit = rig[A].begin_commit("late").await?;
    let lead = rig.promote(3, B, THREE).await?;

    rig.kill(C).await?;
    rig.wire(C, A).release();
    rig[C].start().await?;
    must(rig.seal(3, &[C]).await?[&C] == sealed, "C has received WAL since its seal")?;
    rig[A].must_return(SENDERS, "0").await?;

    rig.wire(C, B).redirect(rig[A].address);
    rig[C].order(3, lead.follow())?;
    rig[A].await_log(&format!("replication slot \"{}\" does not exist", C.slot_name(B))).await?;
    commit.stays_unacknowledged().await?;
    rig[A].must_return(IN_RECOVERY, "f").await?;
    must(rig[C].replayed().await? == sealed.lsn, "C has replayed WAL of the old primary")?;

    rig.wire(C, B).release();
    rig.open(&lead, &[B, C]).await?;
    rig.rejoin(&lead, A).await?;
    rig.check_marks(&lead, THREE, "x").await?;
    commit.must_be_unacknowledged()?;
    Ok("C requested WAL from the old primary, which had a waiting commit".to_owned())
}

/// Schedule 10. The primary crashes with a commit that no standby has. It is visible after the restart, although a failover
/// then erases it.
pub(super) async fn unreplicated_commit_is_never_read(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    let reader = rig[B].client().await?;
    rig.wire(B, A).hold();
    rig.wire(C, A).hold();
    let commit = rig[A].begin_commit("erased").await?;
    rig[A].crash_server()?;
    rig[A].await_value(MARKS, "erased").await?;
    rig[A].must_return(IN_RECOVERY, "t").await?;
    rig[A].must_refuse_clients().await?;

    rig.seal(3, &[A, B]).await?;
    must(reader.run(MARKS, PATIENT).await? == [[""]], "a client on B has read the commit")?;
    let unopened = rig.promote(3, A, THREE).await?;
    rig[A].link()?.probe(unopened.voters.stamp);
    throughout(async || {
        must(rig[A].reports()?.probed != Some(unopened.voters.stamp), "a probe has committed without a standby")?;
        rig[A].must_refuse_clients().await
    })
    .await?;
    rig.kill(A).await?;

    let lead = rig.elect(4, &[B, C]).await?;
    rig[A].start().await?;
    rig[A].order(4, Order::Open)?;
    rig.seal(4, &[A]).await?;
    rig[A].must_return(MARKS, "erased").await?;
    rig[A].must_refuse_clients().await?;
    rig.rejoin(&lead, A).await?;
    rig.check_marks(&lead, THREE, "").await?;
    commit.must_be_unacknowledged()?;
    Ok("the commit was visible on A as a standby and as a primary, and was then erased".to_owned())
}

/// Two standbys keep their readers while they vote. Only the winner's lose their sessions, and its logins wait for the open term.
pub(super) async fn winner_holds_logins_until_its_term_is_open(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    let on_winner = rig[B].client().await?;
    let on_standby = rig[C].client().await?;
    rig.kill(A).await?;
    let positions = rig.seal(3, &[B, C]).await?;
    on_winner.run("SELECT 1", PATIENT).await?;
    let (winner, on_winner, on_standby) =
        if positions[&B] >= positions[&C] { (B, on_winner, on_standby) } else { (C, on_standby, on_winner) };
    let lead = rig.promote(3, winner, THREE).await?;
    must(on_winner.run("SELECT 1", PATIENT).await.is_err(), "a client has a session before the term is open")?;

    let mut login = pin!(rig[winner].patient_client());
    // Each of these queries is a login of the supervisor's role, for which the hold opens.
    let pass = throughout(async || rig[winner].must_return(IN_RECOVERY, "f").await);
    tokio::select! {
        result = &mut login => return Err(failed(format!("a login has ended early, with {:?}", result.err()))),
        result = pass => result?,
    }
    let (client, ()) = tokio::try_join!(login, rig.open(&lead, &[B, C]))?;
    client.run("CREATE TABLE written ()", PATIENT).await?;
    on_standby.run("SELECT 1", PATIENT).await?;
    Ok("a login waited on a promoted server whose term was not open".to_owned())
}

/// The others open a term while C still replays. Its authentication error would keep libpq from reaching them.
pub(super) async fn slow_seal_leaves_the_network(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    let replay = rig[C].freeze(STARTUP, "RecoveryWalStream").await?;
    rig[A].commit("x").await?;
    let lead = rig.elect(3, &[A, B]).await?;
    rig.rejoin(&lead, C).await?;
    drop(replay);
    rig[C].await_log("it keeps clients from other members").await?;
    rig.check_marks(&lead, THREE, "x").await?;
    Ok("C had WAL to replay in an open term".to_owned())
}
