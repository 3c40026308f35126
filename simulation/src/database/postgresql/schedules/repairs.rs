//! Clones and rewinds that do not finish.

use super::Outcome;
use super::rig::{A, B, C, MEBIBYTE, Rig, THREE, throughout, until};
use crate::scenario::sandbox::{failed, must};
use election::command::{Order, Role};
use std::fs;
use steps::database::postgresql::observation::Work;

/// More than the list of a data directory's files, and less than one WAL segment.
const PART_OF_A_COPY: u64 = 4 * MEBIBYTE;

/// Waits until A's wire to B holds in the middle of this action.
async fn await_stall(rig: &Rig, work: Work) -> Outcome {
    until("a stalled copy on A", async || {
        rig[A].must_be_doing(work)?;
        must(rig.wire(A, B).is_holding(), "it goes on")
    })
    .await
}

/// Schedule 8. Only A and the winner have a commit. A must be repaired before the term can open, and the winner's disk dies
/// during that.
pub(super) async fn unfinished_clone_keeps_the_second_copy(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig.wire(C, A).hold();
    let x = rig[A].commit("x").await?;
    rig.wire(B, A).hold();
    rig[A].commit_locally("y").await?;
    rig.restart(A).await?;

    let positions = rig.seal(3, THREE).await?;
    must(positions[&C].lsn < x, "C has the commit too")?;
    let lead = rig.promote(3, B, THREE).await?;
    must(!lead.source.history.contains(positions[&A]), "A needs no repair")?;
    rig.wire(A, B).hold_after(PART_OF_A_COPY);
    rig[A].order(3, lead.follow())?;
    await_stall(rig, Work::Clone).await?;
    let staged = fs::read_dir(rig[A].pod.staged_clone()).map_err(failed)?.count();
    must(staged > 0, "the clone has written nothing")?;
    rig.kill(B).await?;
    rig.restart(A).await?;

    let survivor = rig.seal(4, &[A]).await?[&A];
    must(survivor == positions[&A], format!("A reports {survivor:?} instead of {:?}", positions[&A]))?;
    let lead = rig.elect(4, &[A, C]).await?;
    rig.check_marks(&lead, &[A, C], "x y").await?;
    Ok("B was lost in the middle of A's clone, and C lacked the commit".to_owned())
}

/// The connection of a rewind breaks after it has overwritten files. No server may start on them, also after a restart.
pub(super) async fn failed_rewind_ends_in_a_clone(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig.wire(C, A).hold();
    rig[A].commit("x").await?;
    rig.wire(B, A).hold();
    rig[A].commit_locally("diverged").await?;
    rig.kill(A).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    must(lead.primary() == B, "C has won without the commit")?;

    rig[A].start().await?;
    rig.wire(A, B).hold_after(PART_OF_A_COPY);
    rig[A].order(3, Order::Open)?;
    rig[A].order(3, lead.follow())?;
    await_stall(rig, Work::Rewind).await?;
    rig.wire(A, B).cut();
    until("A to discard its data", async || {
        // A start would be a fault, which the check below reports.
        must(rig[A].has_server() || rig[A].has_done(Work::Clone)?, "it has not")
    })
    .await?;
    must(!rig[A].has_server(), "A has started on partly rewound data")?;

    rig.restart(A).await?;
    until("the status of A", async || rig[A].role(3)).await?;
    throughout(async || {
        rig[A].must_be(3, &Role::Unavailable)?;
        must(!rig[A].has_server(), "A has started on partly rewound data")
    })
    .await?;
    rig[B].commit("y").await?;
    rig.wire(A, B).release();
    rig.rejoin(&lead, A).await?;
    rig.check_marks(&lead, THREE, "x y").await?;
    Ok(format!("pg_rewind lost its connection after {} MiB", PART_OF_A_COPY / MEBIBYTE))
}

/// Schedule 16. A backup began at the checkpoint that A is rewound to. Its end record makes the control file look consistent, and
/// A crashes before it has the WAL that it needs.
pub(super) async fn crash_after_a_rewind_ends_in_a_clone(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig[A]
        .query("SET client_min_messages = error; SELECT pg_backup_start('b', true); SELECT pg_backup_stop(false)")
        .await?;
    rig[A].commit("x").await?;
    rig.wire(B, A).hold();
    rig.wire(C, A).hold();
    rig[A].commit_locally("diverged").await?;
    rig.restart(A).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    let primary = lead.primary();
    // Until the source has finished a checkpoint, a rewind starts from its last restartpoint.
    rig[primary].query("CHECKPOINT").await?;
    // The rewind then ends later than the WAL that it has copied.
    rig[primary].begin(
        "DO $$BEGIN LOOP PERFORM pg_logical_emit_message(false, 'padding', ''), pg_sleep(0.002); END LOOP; END$$",
    );
    rig.wire(A, primary).hold_in_timeline(3, 0);
    rig[A].order(3, Order::Open)?;
    rig[A].order(3, lead.follow())?;
    rig[A].await_log("completed backup recovery").await?;
    until("A to request WAL", async || must(rig.wire(A, primary).is_holding(), "it has not")).await?;
    rig[A].must_be_doing(Work::CatchUp)?;

    rig.restart(A).await?;
    rig.wire(A, primary).release();
    rig.rejoin(&lead, A).await?;
    rig.check_marks(&lead, THREE, "x").await?;
    Ok("A had ended its backup recovery, and was not consistent".to_owned())
}

/// A crashes after its rewind has begun, but before `pg_rewind` runs.
pub(super) async fn crash_before_a_rewind_needs_no_clone(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig[A].commit("x").await?;
    rig.wire(B, A).hold();
    rig.wire(C, A).hold();
    rig[A].commit_locally("diverged").await?;
    rig.restart(A).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    let before = rig.seal(3, &[A]).await?;

    rig.wire(A, lead.primary()).hold();
    rig[A].order(3, Order::Open)?;
    rig[A].order(3, lead.follow())?;
    until("A to stop for its rewind", async || {
        rig[A].must_be_doing(Work::Rewind)?;
        must(!rig[A].has_server(), "its server runs")
    })
    .await?;
    rig.restart(A).await?;
    let after = rig.seal(3, &[A]).await?;
    must(after == before, format!("A reports {after:?} instead of {before:?}"))?;

    rig.wire(A, lead.primary()).release();
    rig.rejoin(&lead, A).await?;
    must(!rig[A].has_done(Work::Clone)?, "A was cloned")?;
    rig.check_marks(&lead, THREE, "x").await?;
    Ok("A crashed while its rewind waited for the primary".to_owned())
}
