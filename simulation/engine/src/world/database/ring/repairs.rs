//! Repairs: whatever one member holds, all that are to have a copy of it get.

use super::rows::homes;
use crate::world::World;
use crate::world::database::client::Member;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use std::collections::BTreeSet;

impl World {
    /// A person repairs all full members but this one: whatever one of them holds, all of its homes have. False where one of
    /// them is away.
    pub(crate) fn repair_all_but(&mut self, lost: &Uid) -> bool {
        let mut members = self.full_members();
        members.retain(|member| member.claim != *lost);
        if members.iter().any(|member| member.serves_in.is_none()) {
            return false;
        }
        self.make_agree(&members, None, |_| true);
        true
    }

    /// `nodetool repair -hosts`: every member of the ring that is not lost takes part, or the repair fails.
    pub(crate) fn repair_among_survivors(
        &mut self,
        pod: &PilotName,
        lost: &[DatabaseIdentity],
        covers: impl Fn(u32) -> bool,
    ) -> Result<(), String> {
        let process = self.serving_process(pod).ok_or("it does not serve")?;
        let (own, ring) = (process.identity.clone(), process.look(self.now).ring.ok_or("it has no ring")?);
        let members = self.full_members();
        let mut survivors = Vec::new();
        for line in ring.iter().filter(|line| line.status.is_of_a_member() && !lost.contains(&line.identity)) {
            let answers = |member: &&Member| member.serves_in.as_ref().is_some_and(|other| self.reaches(pod, other));
            let member = members.iter().find(|member| member.identity == line.identity).filter(answers);
            survivors.push(member.ok_or_else(|| format!("{} does not answer", line.identity))?.clone());
        }
        self.make_agree(&survivors, Some(&own), covers);
        Ok(())
    }

    /// Whatever one of these holds all of its homes among them have; or only what has one of them for a home.
    fn make_agree(&mut self, members: &[Member], of: Option<&DatabaseIdentity>, covers: impl Fn(u32) -> bool) {
        let racks = self.options.placement();
        // A member that is left out keeps its ranges, so no other member receives them.
        let ring = self.full_members();
        let holds = self.rows_held();
        let held = members.iter().filter_map(|member| holds.get(&member.identity));
        let held: BTreeSet<u32> = held.flat_map(|rows| rows.iter().copied()).collect();
        for row in held.difference(&self.states.ring.deletes.done).copied().filter(|row| covers(*row)) {
            let homes = homes(row, ring.iter().map(|m| &m.identity), racks);
            if of.is_some_and(|own| !homes.contains(&own)) {
                continue;
            }
            for member in members.iter().filter(|m| homes.contains(&&m.identity)) {
                if let Some(data) = self.volumes.get_mut(&member.claim).and_then(|v| v.data.as_mut()) {
                    data.rows.insert(row);
                }
            }
        }
    }
}
