//! The volume as a voter: its identity, and what its pilot and its gate must not forget.

use super::state_file::{self, if_whole};
use super::{COMPANIONS, Files};
use driver_core::layout;
use driver_core::volume::if_found;
use election::{Term, VoterId, gate, pilot};
use serde::{Deserialize, Serialize};
use std::io;
use steps::database::postgresql::Lineage;

pub(super) const MEMBER: &str = "postgresql-member";
pub(super) const GATE: &str = "postgresql-gate";
pub(super) const PILOT: &str = "postgresql-pilot";

/// Whose volume this is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) id: VoterId,
    /// `None` until a joiner has found its primary.
    pub(crate) lineage: Option<Lineage>,
}

impl Files {
    /// `None` if the volume has no identity, or has lost any part of its state.
    pub(crate) fn member(&self) -> io::Result<Option<Member>> {
        let stored = if_whole(state_file::read::<Member>(self.volume(), &self.root.join(MEMBER)))?;
        let Some(member) = stored else { return Ok(None) };
        let has_promise = if_whole(self.pilot_memory())?.is_some_and(|memory| memory.id == member.id);
        if has_promise && if_whole(self.gate_memory())?.is_some() { Ok(Some(member)) } else { Ok(None) }
    }

    /// Flushes what a killed process has written or renamed. Otherwise a power cut could undo it after its successor has
    /// acted on it.
    pub(crate) fn flush_state(&self) -> io::Result<()> {
        for name in [MEMBER, GATE, PILOT] {
            self.volume().open(&self.root.join(name))?.sync_data()?;
        }
        for parent in self.data_dir.ancestors().skip(1).take_while(|parent| parent.starts_with(&self.root)) {
            if_found(self.volume().sync_directory(parent))?;
        }
        Ok(())
    }

    /// Stores a joiner's lineage.
    pub(crate) fn write_member(&self, member: &Member) -> io::Result<()> {
        state_file::update(self.volume(), &self.root.join(MEMBER), member)
    }

    pub(crate) fn gate_memory(&self) -> io::Result<gate::Memory> {
        state_file::read(self.volume(), &self.root.join(GATE))
    }

    pub(crate) fn write_gate_memory(&self, memory: &gate::Memory) -> io::Result<()> {
        state_file::update(self.volume(), &self.root.join(GATE), memory)
    }

    pub(crate) fn pilot_memory(&self) -> io::Result<pilot::Memory> {
        state_file::read(self.volume(), &self.root.join(PILOT))
    }

    /// Fails if the volume has been given another identity meanwhile.
    pub(crate) fn write_pilot_memory(&self, memory: &pilot::Memory) -> io::Result<()> {
        if self.pilot_memory()?.id != memory.id {
            return Err(io::Error::other("the volume now belongs to another voter"));
        }
        state_file::update(self.volume(), &self.root.join(PILOT), memory)
    }

    /// Whether the volume was ever given an identity, even if it can no longer vote.
    pub(crate) fn was_member(&self) -> io::Result<bool> {
        self.volume().exists(&self.root.join(MEMBER))
    }

    /// Ends the identity, for a copy of a volume that may have forgotten promises and commits. The data stays.
    pub(crate) fn disown(&self) -> io::Result<()> {
        self.remove_note(PILOT)
    }

    /// Makes the volume that of a new member, which has yet to clone. What is in the data directory is moved aside.
    pub(crate) fn begin_joiner(&self) -> io::Result<VoterId> {
        self.make_room()?;
        let id = VoterId(rand::random());
        self.begin(&Member { id, lineage: None }, &pilot::Memory::joiner(id), &gate::Memory::joiner())?;
        Ok(id)
    }

    /// Makes the volume the only voter of a lineage, whose data is on `timeline`.
    pub(crate) fn begin_founder(&self, id: VoterId, lineage: Lineage, timeline: Term) -> io::Result<()> {
        let member = Member { id, lineage: Some(lineage) };
        self.begin(&member, &pilot::Memory::founder(id, timeline), &gate::Memory::founder(timeline))
    }

    /// Moves whatever is in the data directory to `retired`.
    pub(super) fn make_room(&self) -> io::Result<()> {
        let mut leftovers = self.volume().entries(self.data_dir.parent().unwrap_or(&self.root))?;
        leftovers.retain(|entry| entry.path == self.data_dir);
        if layout::any_file(self.volume(), &self.data_dir)? {
            tracing::warn!("moving the contents of {} to {}", self.data_dir.display(), self.retired_dir().display());
            layout::move_leftovers(&self.root, &self.retired_dir(), &leftovers)?;
            return self.volume().sync_file_system(&self.root);
        }
        self.volume().remove_all(&self.data_dir)
    }

    /// The identity is written last, so that there is no voter without its state.
    fn begin(&self, member: &Member, promise: &pilot::Memory, gate: &gate::Memory) -> io::Result<()> {
        for name in COMPANIONS {
            self.remove_note(name)?;
        }
        self.clear_staging(super::CLONE)?;
        state_file::create(self.volume(), &self.root.join(GATE), gate)?;
        state_file::create(self.volume(), &self.root.join(PILOT), promise)?;
        state_file::create(self.volume(), &self.root.join(MEMBER), member)
    }
}
