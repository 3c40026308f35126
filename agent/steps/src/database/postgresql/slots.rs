//! Which physical replication slots a member keeps, and how far each is advanced.
//!
//! Every member has a slot for each peer, so that whichever is promoted still has the WAL that the others need.

use super::identity;
use super::observation::Sender;
use election::{Lsn, VoterId, Voters};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// The slot that keeps the WAL that is not archived yet.
pub const ARCHIVE_SLOT: &str = "pilotmesh_archive";

/// How far a listed standby may fall behind the others before logical senders stop waiting for it.
const TOLERATED_LAG: u64 = 16 << 20;

/// What the slots must keep.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Retention {
    /// Whether the cluster has a log archive.
    pub archiving: bool,
    /// The WAL before this position is in the archive.
    pub archived: Option<Lsn>,
    /// How far the members that lead or follow have flushed the current history.
    pub flushed: Vec<(VoterId, Lsn)>,
}

/// A physical slot, as `pg_replication_slots` shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Slot {
    /// Its name.
    pub name: String,
    /// Whether a WAL sender holds it.
    pub active: bool,
    /// The start of the WAL that it keeps.
    pub restart: Option<Lsn>,
    /// Whether the server has invalidated it.
    pub lost: bool,
}

impl Slot {
    /// An idle slot that keeps no WAL. Assign the fields that differ.
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), active: false, restart: None, lost: false }
    }
}

/// One call on the slot of this name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Create it, and reserve WAL at once.
    Create(String),
    /// Drop it.
    Drop(String),
    /// Release the WAL before this position.
    Advance(String, Lsn),
}

/// The calls that are due on `me`, in order. `reached` is the flushed LSN on a primary, and the replayed one on a standby.
///
/// Without a `retention`, nothing is advanced and the archive's slot stays as it is.
pub fn plan(
    me: VoterId,
    peers: &[VoterId],
    retention: Option<&Retention>,
    slots: &[Slot],
    reached: Option<Lsn>,
) -> Vec<Change> {
    let flushed = retention.map_or(&[][..], |retention| &retention.flushed);
    let mut wanted = Vec::new();
    for peer in peers.iter().filter(|peer| **peer != me) {
        let needed_from = flushed.iter().find(|(member, _)| member == peer).map(|(_, lsn)| *lsn);
        wanted.push((peer.slot_name(me), needed_from));
    }
    if let Some(retention) = retention
        && retention.archiving
    {
        wanted.push((ARCHIVE_SLOT.to_owned(), retention.archived));
    }

    let mut changes = Vec::new();
    // Drops come first, because the number of slots is limited.
    for slot in slots.iter().filter(|slot| !slot.active) {
        let is_managed = is_for_a_member(&slot.name) || (slot.name == ARCHIVE_SLOT && retention.is_some());
        if is_managed && !wanted.iter().any(|(name, _)| *name == slot.name) {
            changes.push(Change::Drop(slot.name.clone()));
        }
    }
    for (name, needed_from) in wanted {
        let target = needed_from.zip(reached).map(|(needed_from, reached)| needed_from.min(reached));
        match slots.iter().find(|slot| slot.name == name) {
            None => changes.push(Change::Create(name)),
            Some(slot) if slot.active => {}
            // A slot that reserves no WAL cannot be advanced.
            Some(slot) if slot.lost || slot.restart.is_none() => {
                changes.push(Change::Drop(name.clone()));
                changes.push(Change::Create(name));
            }
            Some(slot) => {
                if let Some(target) = target
                    && slot.restart < Some(target)
                {
                    changes.push(Change::Advance(name, target));
                }
            }
        }
    }
    changes
}

/// Whether [`VoterId::slot_name`] could have made this name.
fn is_for_a_member(name: &str) -> bool {
    let ids = name.strip_prefix('v').and_then(|ids| ids.split_once("_on_"));
    ids.is_some_and(|(standby, upstream)| identity::parse(standby).is_some() && identity::parse(upstream).is_some())
}

/// The standbys that the logical senders of the primary `me` wait for, in order of ID.
///
/// They always form a majority with it, so no subscriber gets a change that a failover could erase. Those in `current`
/// stay while they keep up.
pub fn synchronized(me: VoterId, voters: &Voters, senders: &[Sender], current: &[VoterId]) -> Vec<VoterId> {
    let flushed = |id: VoterId| senders.iter().find(|sender| sender.standby == id).and_then(|sender| sender.flushed);
    let mut standbys: Vec<VoterId> = voters.members.iter().copied().filter(|id| *id != me).collect();
    let furthest = standbys.iter().filter_map(|id| flushed(*id)).max().map_or(0, |lsn| lsn.0);
    standbys.sort_by_key(|id| {
        let keeps_up = flushed(*id).is_some_and(|lsn| furthest.saturating_sub(lsn.0) <= TOLERATED_LAG);
        Reverse((keeps_up, flushed(*id).is_some(), current.contains(id), flushed(*id)))
    });
    standbys.truncate(voters.standbys_needed());
    standbys.sort();
    standbys
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: VoterId = VoterId(1);
    const B: VoterId = VoterId(2);
    const C: VoterId = VoterId(3);

    fn slot(name: impl Into<String>, restart: u64) -> Slot {
        Slot { restart: Some(Lsn(restart)), ..Slot::new(name) }
    }

    #[test]
    fn idle_slot_follows_its_peer_as_far_as_this_member_has_come() {
        let retention = Retention { flushed: vec![(B, Lsn(900))], ..Retention::default() };
        let slots = [slot(B.slot_name(ME), 100), slot(C.slot_name(ME), 100)];
        let changes = plan(ME, &[B, C], Some(&retention), &slots, Some(Lsn(500)));
        assert_eq!(changes, [Change::Advance(B.slot_name(ME), Lsn(500))]);
        assert_eq!(plan(ME, &[B, C], Some(&retention), &slots, Some(Lsn(100))), []);
    }

    #[test]
    fn missing_and_invalidated_slots_are_created() {
        let slots = [Slot { lost: true, ..slot(B.slot_name(ME), 100) }];
        let expected =
            [Change::Drop(B.slot_name(ME)), Change::Create(B.slot_name(ME)), Change::Create(C.slot_name(ME))];
        assert_eq!(plan(ME, &[B, C], None, &slots, None), expected);
    }

    #[test]
    fn only_idle_slots_of_former_members_are_dropped() {
        let in_use = Slot { active: true, ..slot(C.slot_name(ME), 1) };
        let slots = [slot(B.slot_name(ME), 1), in_use, slot("vault_on_call", 1), slot(ARCHIVE_SLOT, 1)];
        assert_eq!(plan(ME, &[], None, &slots, None), [Change::Drop(B.slot_name(ME))]);
    }

    #[test]
    fn archive_slot_keeps_what_is_not_archived() {
        let slots = [slot(ARCHIVE_SLOT, 100)];
        let mut retention = Retention { archiving: true, ..Retention::default() };
        assert_eq!(plan(ME, &[], Some(&retention), &slots, Some(Lsn(500))), []);
        retention.archived = Some(Lsn(300));
        let advance = Change::Advance(ARCHIVE_SLOT.to_owned(), Lsn(300));
        assert_eq!(plan(ME, &[], Some(&retention), &slots, Some(Lsn(500))), [advance]);
        retention.archiving = false;
        assert_eq!(plan(ME, &[], Some(&retention), &slots, Some(Lsn(500))), [Change::Drop(ARCHIVE_SLOT.to_owned())]);
    }

    #[test]
    fn logical_senders_always_wait_for_a_majority() {
        let voters = Voters { members: [ME, B, C].into(), ..Voters::default() };
        let sender = |standby, lsn| Sender { flushed: Some(Lsn(lsn)), ..Sender::new(standby) };
        let learner = sender(VoterId(9), 1 << 40);
        assert_eq!(synchronized(ME, &voters, &[learner], &[C]), [C]);
        assert_eq!(synchronized(ME, &voters, &[sender(B, 200), sender(C, 100)], &[C]), [C]);
        assert_eq!(synchronized(ME, &voters, &[sender(B, 1 << 30), sender(C, 100)], &[C]), [B]);
        assert_eq!(synchronized(ME, &voters, &[sender(B, 200)], &[C]), [B]);
        let alone = Voters { members: [ME].into(), ..Voters::default() };
        assert_eq!(synchronized(ME, &alone, &[sender(B, 200)], &[B]), []);
    }
}
