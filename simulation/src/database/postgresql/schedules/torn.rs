//! Standbys whose WAL ends inside a record.

use super::Outcome;
use super::rig::{A, B, C, MARKS, MEBIBYTE, Rig, SEGMENT, THREE, segment_name, until};
use crate::scenario::sandbox::{failed, must};
use election::{Lsn, VoterId};
use std::fs;
use std::os::unix::fs::FileExt;

/// What a file system writes at once.
const BLOCK: u64 = 4096;

/// Waits until both wires hold, and both standbys have flushed more than this.
async fn await_tear(rig: &Rig, after: Lsn) -> Outcome {
    for id in [B, C] {
        until("a part of the record on both standbys", async || {
            must(rig.wire(id, A).is_holding() && rig[id].received().await? > after, "it is on its way")
        })
        .await?;
    }
    Ok(())
}

/// The primary dies after a flush at the end of a segment, which is inside a record. B and C restart with that WAL.
pub(super) async fn tear_at_segment_end(rig: &mut Rig) -> Outcome {
    let flushed = rig[A].flushed().await?;
    let rest = SEGMENT - flushed.0 % SEGMENT;
    let boundary = Lsn(flushed.0 + rest);
    for id in [B, C] {
        rig.wire(id, A).hold_after(rest + MEBIBYTE);
    }
    rig[A].write_record(rest + 2 * MEBIBYTE).await?;
    await_tear(rig, boundary).await?;
    rig.kill(A).await?;
    // A sender's messages need not end at the boundary, so what has arrived after it is taken away.
    for id in [B, C] {
        rig.kill(id).await?;
        fs::remove_file(rig[id].wal_file(&segment_name(2, boundary))).map_err(failed)?;
        rig[id].start().await?;
    }
    Ok(())
}

/// The primary dies in the middle of a record, so replay never reaches the received position.
pub(super) async fn seal_ends_before_a_torn_record(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    let x = rig[A].commit("x").await?;
    rig.wire(B, A).hold_after(768 << 10);
    rig.wire(C, A).hold_after(384 << 10);
    rig[A].write_record(MEBIBYTE).await?;
    let torn = Lsn(x.0 + (128 << 10));
    await_tear(rig, torn).await?;
    rig.kill(A).await?;

    for (id, position) in rig.seal(3, &[B, C]).await? {
        let is_before_the_record = position.lsn > x && position.lsn < torn;
        must(is_before_the_record, format!("{} reports {position:?} for a record torn after {x:?}", rig[id]))?;
    }
    let lead = rig.elect(3, &[B, C]).await?;
    rig[lead.primary()].commit("y").await?;
    rig.check_marks(&lead, &[B, C], "x y").await?;
    Ok("both standbys had received a part of a record".to_owned())
}

/// Schedule 12. The follower waits for the rest of a record in the next segment. It would request the new timeline from
/// there, which the primary has not reached, and no term would open.
pub(super) async fn term_opens_after_a_torn_segment(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig[A].commit("x").await?;
    tear_at_segment_end(rig).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    Ok("the WAL of both standbys ended at a segment's end, inside a record".to_owned())
}

/// The same, but the primary has reached the next segment. By flushing that, the follower would acknowledge a commit in the
/// segment that it has skipped.
pub(super) async fn follower_with_a_torn_segment_skips_no_commit(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig[A].commit("x").await?;
    tear_at_segment_end(rig).await?;
    let sealed = rig.seal(3, &[B, C]).await?[&C];
    let lead = rig.promote(3, B, THREE).await?;
    let commit = rig[B].begin_commit("y").await?;
    let segment = sealed.lsn.0 / SEGMENT;
    must(rig[B].flushed().await?.0 / SEGMENT == segment, "the commit is not in the torn segment")?;
    rig[B].query("SELECT pg_switch_wal()").await?;
    rig[B].write_record(1).await?;
    must(rig[B].flushed().await?.0 / SEGMENT > segment, "B has not reached the next segment")?;

    rig[C].order(3, lead.follow())?;
    commit.acknowledged().await?;
    rig.kill(B).await?;
    rig.seal(4, &[C]).await?;
    rig[C].must_return(MARKS, "x y").await?;
    Ok("a commit waited in the segment at whose end C's WAL was torn".to_owned())
}

/// Schedule 13. A power cut loses a block of C's unflushed WAL, but not the records after it. C passes the history check. Once
/// B has filled the hole, C would replay those records past the fork, and acknowledge B's commits up to their end.
pub(super) async fn follower_with_a_hole_stops_at_the_fork(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig[A].commit("x").await?;
    // Only WAL that has not been replayed can be unflushed.
    rig[C].query("SELECT pg_wal_replay_pause()").await?;
    rig[C].await_value("SELECT pg_get_wal_replay_pause_state()", "paused").await?;
    let hole = Lsn(rig[A].flushed().await?.0.next_multiple_of(BLOCK) + 4 * BLOCK);
    rig[A].write_record(16 * BLOCK).await?;
    await_all_wal(rig, B).await?;
    rig.wire(B, A).hold();
    rig[A].commit_locally("diverged").await?;
    rig[A].write_record(16 * BLOCK).await?;
    await_all_wal(rig, C).await?;
    rig.kill(A).await?;
    rig.kill(C).await?;
    let segment = fs::File::options().write(true).open(rig[C].wal_file(&segment_name(2, hole))).map_err(failed)?;
    segment.write_all_at(&[0; BLOCK as usize], hole.0 % SEGMENT).map_err(failed)?;
    rig[C].start().await?;

    let sealed = rig.seal(3, &[B, C]).await?;
    must(sealed[&C].lsn < hole && hole < sealed[&B].lsn, format!("the seals are {sealed:?}, and the hole {hole:?}"))?;
    let lead = rig.promote(3, B, THREE).await?;
    let commit = rig[B].begin_commit("y").await?;
    rig.open(&lead, &[B, C]).await?;
    commit.acknowledged().await?;
    rig.check_marks(&lead, &[B, C], "x y").await?;
    Ok("C had a hole before the fork, and whole records after it".to_owned())
}

/// Schedule 14. A power cut leaves C two holes, and its connection breaks once the first is filled. It would replay on to the
/// record with the second, stream from the segment in which that record ends, and acknowledge commits that it cannot reach.
pub(super) async fn reconnected_follower_skips_no_hole(rig: &mut Rig) -> Outcome<String> {
    let lead = rig.found(THREE, THREE).await?;
    // Stale bytes at a segment's end have the same effect as the second hole.
    rig[C].must_return("SELECT current_setting('wal_recycle')", "off").await?;
    rig[A].query("SELECT pg_switch_wal()").await?;
    rig[A].commit("x").await?;
    rig[C].await_value(MARKS, "x").await?;
    rig[C].query("SELECT pg_wal_replay_pause()").await?;
    rig[C].await_value("SELECT pg_get_wal_replay_pause_state()", "paused").await?;
    let hole = Lsn(rig[A].flushed().await?.0.next_multiple_of(BLOCK) + 4 * BLOCK);
    let boundary = Lsn(hole.0.next_multiple_of(SEGMENT));
    rig[A].write_record(MEBIBYTE).await?;
    rig[A].write_record(SEGMENT).await?;
    await_all_wal(rig, C).await?;
    rig.kill(C).await?;
    fs::remove_file(rig[C].wal_file(&segment_name(2, boundary))).map_err(failed)?;
    let segment = fs::File::options().write(true).open(rig[C].wal_file(&segment_name(2, hole))).map_err(failed)?;
    for offset in [hole.0 % SEGMENT, SEGMENT - BLOCK] {
        segment.write_all_at(&[0; BLOCK as usize], offset).map_err(failed)?;
    }

    rig.wire(C, A).hold_after(2 * MEBIBYTE);
    rig[C].start().await?;
    rig[C].order(2, lead.follow())?;
    until("the first hole to be filled", async || {
        must(rig.wire(C, A).is_holding() && rig[C].replayed().await? > hole, "it is on its way")
    })
    .await?;
    rig.wire(B, A).hold();
    let commit = rig[A].begin_commit("y").await?;
    rig.wire(C, A).cut();
    rig.wire(C, A).release();
    commit.acknowledged().await?;
    rig[C].await_value(MARKS, "x y").await?;
    Ok("C's connection broke between two holes".to_owned())
}

/// Schedule 15. A power cut keeps the records after the fork in a follower's copy of the new timeline's first segment, but
/// loses an earlier block. The server would stop there, before a commit that it has acknowledged.
pub(super) async fn hole_before_the_fork_is_repaired(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    let hole = Lsn(rig[A].flushed().await?.0.next_multiple_of(BLOCK) + 4 * BLOCK);
    rig[A].write_record(16 * BLOCK).await?;
    rig[A].commit("x").await?;
    await_all_wal(rig, C).await?;
    rig.kill(A).await?;
    let sealed = rig.seal(3, &[B, C]).await?;
    let (winner, follower) = if sealed[&B] >= sealed[&C] { (B, C) } else { (C, B) };
    rig.promote(3, winner, THREE).await?;
    rig.kill(winner).await?;
    rig.kill(follower).await?;
    for name in ["00000003.history".to_owned(), segment_name(2, hole), segment_name(3, hole)] {
        fs::copy(rig[winner].wal_file(&name), rig[follower].wal_file(&name)).map_err(failed)?;
    }
    let copy = fs::File::options().write(true).open(rig[follower].wal_file(&segment_name(3, hole))).map_err(failed)?;
    copy.write_all_at(&[0; BLOCK as usize], hole.0 % SEGMENT).map_err(failed)?;

    rig[follower].start().await?;
    let position = rig.seal(4, &[follower]).await?[&follower];
    must(position > sealed[&winner], format!("the follower reports {position:?}"))?;
    rig[follower].must_return(MARKS, "x").await?;
    Ok("the new timeline's segment had a hole before the fork, and a record after it".to_owned())
}

/// Waits until a standby has flushed what A has now.
async fn await_all_wal(rig: &Rig, id: VoterId) -> Outcome {
    let flushed = rig[A].flushed().await?;
    until("all WAL on a standby", async || must(rig[id].received().await? >= flushed, "it is on its way")).await
}
