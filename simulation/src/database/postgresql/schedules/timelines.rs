//! Members whose WAL is on different timelines.

use super::Outcome;
use super::rig::{A, B, C, MARKS, MEBIBYTE, Member, Rig, SEGMENT, THREE, segment_name, until};
use crate::scenario::sandbox::{failed, must};
use election::{Lsn, Term};
use std::fs;
use steps::database::postgresql::observation::Work;

const THIRD_HISTORY: &str = "00000003.history";

/// Schedule 1. C is further along the old timeline than the winner, as a voter outside the deciding majority can be. If it
/// connected, its old position would acknowledge commits that it never received.
pub(super) async fn diverged_standby_acknowledges_nothing(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig.wire(B, A).hold();
    rig[A].write_record(MEBIBYTE).await?;
    rig[A].commit_locally("diverged").await?;
    rig[C].await_value(MARKS, "diverged").await?;
    rig.kill(A).await?;

    let diverged = rig.seal(3, &[B, C]).await?[&C];
    let lead = rig.promote(3, B, THREE).await?;
    let commit = rig[B].begin_commit("x").await?;
    // A copy that is made while a commit waits shows it only after a later transaction has ended.
    rig[B].query("SET synchronous_commit = local; SELECT pg_current_xact_id()").await?;
    let flushed = rig[B].flushed().await?;
    must(!lead.source.history.contains(diverged), "C has not diverged")?;
    must(diverged.lsn > flushed, "C's old position does not cover the commit")?;

    rig[C].order(3, lead.follow())?;
    commit.acknowledged().await?;
    rig.kill(B).await?;
    rig.seal(4, &[C]).await?;
    rig[C].must_return(MARKS, "x").await?;
    Ok(format!("C was {} bytes beyond a waiting commit, on the old timeline", diverged.lsn.0 - flushed.0))
}

/// Schedule 2. B is promoted and dies unseen. PostgreSQL would give the next winner the same timeline, and a rewind would
/// then find nothing to do.
pub(super) async fn promotions_never_share_a_timeline(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig.kill(A).await?;
    rig.seal(3, &[B, C]).await?;
    rig.promote(3, B, THREE).await?;
    rig[B].allow_rewind().await?;
    rig[B].commit_locally("unseen").await?;
    rig.kill(B).await?;

    rig[A].start().await?;
    rig.seal(4, &[A, C]).await?;
    for id in [A, C] {
        must(!rig[id].wal_file(THIRD_HISTORY).exists(), format!("{} has the history file of timeline 3", rig[id]))?;
    }
    let lead = rig.elect(4, &[A, C]).await?;
    rig[lead.primary()].commit("x").await?;

    rig[B].start().await?;
    let returned = rig.seal(4, &[B]).await?[&B];
    must(returned.timeline == Term(3), format!("B reports {returned:?} after its crash on timeline 3"))?;
    rig[B].must_return(MARKS, "unseen").await?;
    rig.rejoin(&lead, B).await?;
    rig.check_marks(&lead, THREE, "x").await?;
    must(rig[B].has_done(Work::Rewind)? && !rig[B].has_done(Work::Clone)?, "a rewind did not repair B")?;
    Ok("the winner of term 4 had no history file of timeline 3".to_owned())
}

/// Schedule 3. C has a commit, and begins to fetch its segment again under the next timeline's name. After a crash, the
/// server would prefer the short copy.
pub(super) async fn crashed_follower_keeps_its_commit(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig.wire(B, A).hold();
    let x = rig[A].commit("x").await?;
    rig.restart(A).await?;
    rig.seal(3, &[A, C]).await?;
    let lead = rig.promote(3, A, THREE).await?;
    rig.wire(C, A).hold_in_timeline(3, 512 << 10);
    rig.follow(&lead, &[C]).await?;
    until("a short copy of the segment on C", async || {
        must(rig.wire(C, A).is_holding(), "its stream goes on")?;
        must(copied_bytes(&rig[C], x)? > 0, "it is empty")
    })
    .await?;
    rig.kill(A).await?;
    rig.kill(C).await?;
    let copied = copied_bytes(&rig[C], x)?;
    must(copied < x.0 % SEGMENT, "the new timeline's segment has the commit")?;

    rig[C].start().await?;
    let positions = rig.seal(4, &[B, C]).await?;
    must(positions[&B].lsn < x, "B has the commit too")?;
    must(positions[&C].lsn > x, format!("C reports {:?}, but has acknowledged {x:?}", positions[&C]))?;
    let lead = rig.elect(4, &[B, C]).await?;
    rig.check_marks(&lead, &[B, C], "x").await?;
    Ok(format!("C's new segment ended {} bytes before the commit", x.0 % SEGMENT - copied))
}

/// How far the segment with this position is the same on timelines 2 and 3.
fn copied_bytes(member: &Member, lsn: Lsn) -> Outcome<u64> {
    let read = |timeline: u32| fs::read(member.wal_file(&segment_name(timeline, lsn)));
    let old = read(2).map_err(failed)?;
    let new = read(3).map_err(failed)?;
    Ok(old.iter().zip(&new).take_while(|(old, new)| old == new).count() as u64)
}

/// A running standby has fetched the history file of a promotion that is then abandoned. It must follow the next primary
/// without a repair.
pub(super) async fn abandoned_history_file_is_harmless(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig.wire(C, A).hold();
    rig[A].commit("x").await?;
    // The next timeline of A then branches off after that of B.
    rig.wire(B, A).hold();
    rig[A].commit_locally("y").await?;
    rig.kill(A).await?;

    rig.seal(3, &[B, C]).await?;
    let abandoned = rig.promote(3, B, THREE).await?;
    rig.wire(C, B).hold_in_timeline(3, 0);
    rig.follow(&abandoned, &[C]).await?;
    until("C to request timeline 3", async || must(rig.wire(C, B).is_holding(), "it has not")).await?;
    must(rig[C].wal_file(THIRD_HISTORY).exists(), "C has no history file of timeline 3")?;
    rig.kill(B).await?;

    rig[A].start().await?;
    let lead = rig.elect(4, &[A, C]).await?;
    must(lead.primary() == A, "C has won with a timeline that it never reached")?;
    rig.check_marks(&lead, &[A, C], "x y").await?;
    must(!rig[C].has_done(Work::Rewind)? && !rig[C].has_done(Work::Clone)?, "C needed a repair")?;

    rig.restart(C).await?;
    rig.rejoin(&lead, C).await?;
    rig.check_marks(&lead, &[C], "x y").await?;
    Ok("C had the history file of timeline 3, and none of its WAL".to_owned())
}
