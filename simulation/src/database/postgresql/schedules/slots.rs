//! The slots that no standby streams through.

use super::Outcome;
use super::rig::{A, B, C, MEBIBYTE, Rig, THREE};
use election::VoterId;

/// A standby keeps a slot for each peer, in case it is promoted. One that stood still would keep all WAL up to the cap.
pub(super) async fn idle_slots_follow_their_members(rig: &mut Rig) -> Outcome<String> {
    let slot = |peer: VoterId| format!("FROM pg_replication_slots WHERE slot_name = '{}'", peer.slot_name(B));
    rig.found(THREE, THREE).await?;
    for peer in [A, C] {
        rig[B].await_value(&format!("SELECT active {}", slot(peer)), "f").await?;
    }
    rig[A].write_record(MEBIBYTE).await?;
    let x = rig[A].commit("x").await?;
    let keeps_commit = |peer: VoterId| format!("SELECT restart_lsn - '0/0' < {} {}", x.0, slot(peer));
    rig[B].must_return(&keeps_commit(A), "t").await?;

    rig[B].link()?.retention(vec![(A, rig[A].flushed().await?)]);
    rig[B].await_value(&keeps_commit(A), "f").await?;
    // B has not received C's position.
    rig[B].must_return(&keeps_commit(C), "t").await?;

    rig[B].forget(C)?;
    rig[B].await_value(&format!("SELECT count(*) {}", slot(C)), "0").await?;
    rig[B].must_return(&format!("SELECT count(*) {}", slot(A)), "1").await?;
    Ok("two inactive slots kept WAL on a standby".to_owned())
}
