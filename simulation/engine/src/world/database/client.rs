//! The client that writes throughout a run, and the members that truly own data.

use super::Stage;
use crate::world::{Happening, World};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use std::collections::{BTreeMap, BTreeSet};

/// Between two rows.
const EVERY: u64 = 1_000;

/// Rows between two looks of a person who approves.
const LOOKS: u32 = 20;

/// A full member, by what lies on the volumes: the truth, whoever knows it.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) claim: Uid,
    pub(crate) identity: DatabaseIdentity,
    /// Its pod, where its process runs and can be written to and read from.
    pub(crate) serves_in: Option<PilotName>,
}

/// The client.
#[derive(Debug, Clone, Default)]
pub(crate) struct Rows {
    pub(super) next: u32,
    /// Those whose writing was acknowledged, and which nobody's lost disk has touched since.
    pub(super) acknowledged: BTreeSet<u32>,
    /// Those that a lost disk touched, by its claim: they are judged again when its member has been replaced.
    pub(super) endangered: BTreeMap<Uid, BTreeSet<u32>>,
    /// Claims of a set that was deleted: what lies there is another cluster's.
    pub(super) gone: BTreeSet<Uid>,
    /// So many writes were refused for want of a quorum.
    pub(crate) refused: u64,
}

impl Rows {
    /// The next write of a register that is never made smaller; `done` says whether it was acknowledged.
    pub(crate) fn registers(&mut self, done: bool) {
        let row = self.next;
        self.next += 1;
        if done {
            self.acknowledged.insert(row);
        } else {
            self.refused += 1;
        }
    }

    /// The number of the next write.
    pub(crate) fn coming(&self) -> u32 {
        self.next
    }

    /// What somebody's lost disk took with it.
    pub(crate) fn forget(&mut self, lost: impl Fn(u32) -> bool) {
        self.acknowledged.retain(|row| !lost(*row));
    }

    /// The client has deleted this row: it is no longer expected to be read.
    pub(crate) fn delete(&mut self, row: u32) {
        self.acknowledged.remove(&row);
    }

    pub(crate) fn all_acknowledged(&self) -> impl Iterator<Item = u32> {
        self.acknowledged.iter().copied()
    }

    pub(crate) fn acknowledged(&self) -> usize {
        self.acknowledged.len()
    }
}

impl World {
    /// The client makes its next write. Now and then a user also checks what the record asks for.
    pub(crate) fn write_row(&mut self) {
        self.after(EVERY, Happening::Row);
        if self.options.approves && self.rows.next.is_multiple_of(LOOKS) {
            self.approve();
            self.model.restore_lost_data(self);
        }
        if self.primary_cannot_write() {
            return self.rows.registers(false);
        }
        self.model.write(self);
    }

    /// All full members. Who took its part over, and was ended before anybody heard of that, is none as long as it is down: no
    /// ring has it, so others take from, and hand to, the members that would hold its part without it.
    pub(crate) fn full_members(&self) -> Vec<Member> {
        let members = self.who_took_a_part_over();
        let runs = |claim: &Uid| self.databases.processes.values().any(|process| process.claim == *claim);
        let counts = |member: &&Member| !self.is_unheard_of(&members, member) || runs(&member.claim);
        members.iter().filter(counts).cloned().collect()
    }

    /// Whether there are others, and none of them has heard that this one is a member.
    pub(super) fn is_unheard_of(&self, members: &[Member], member: &Member) -> bool {
        let others = || members.iter().filter(|other| other.claim != member.claim);
        others().next().is_some() && !others().any(|other| self.knows_of(&other.claim, &member.identity))
    }

    /// Whether it has written down that this one is a member like itself.
    fn knows_of(&self, claim: &Uid, identity: &DatabaseIdentity) -> bool {
        self.volumes.get(claim).and_then(|v| v.data.as_ref()).is_some_and(|data| data.peers.contains(identity))
    }

    pub(super) fn who_took_a_part_over(&self) -> Vec<Member> {
        let serving: BTreeMap<&Uid, &PilotName> = self
            .databases
            .processes
            .iter()
            .filter(|(_, p)| !p.hangs(self.now) && matches!(p.stage, Stage::Serving | Stage::Leaving(_)))
            .map(|(name, p)| (&p.claim, name))
            .collect();
        self.volumes
            .iter()
            .filter(|(claim, _)| !self.rows.gone.contains(*claim))
            .filter_map(|(claim, volume)| {
                let data = volume.data.as_ref().filter(|d| d.is_full_member())?;
                let serves_in = serving.get(claim).copied().cloned();
                Some(Member { claim: claim.clone(), identity: data.identity.clone(), serves_in })
            })
            .collect()
    }

    /// The set was made again: its rows are another cluster's.
    pub(crate) fn rows_of_another_cluster(&mut self) {
        self.rows.gone.extend(self.volumes.keys().cloned());
        self.rows.acknowledged.clear();
        self.rows.endangered.clear();
    }
}
