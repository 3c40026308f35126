//! The rows that a new datacenter lacks, the rebuild that streams them, and the readiness that waits for it.

use super::nodes::host_id;
use crate::world::World;
use crate::world::database::ring::rows::homes;
use crate::world::invariant::oracle::Rule;
use protocol::id::{PilotName, Uid};
use protocol::job::Job;
use protocol::rebuild::{RebuildStage, Target};
use std::collections::BTreeSet;

impl World {
    /// Makes the client's next write in the other datacenters, if this one has no replicas. Returns whether it did.
    pub(crate) fn write_row_elsewhere(&mut self) -> bool {
        let Some(site) = self.states.ring.site.as_mut().filter(|site| !site.replicated) else { return false };
        site.rows_elsewhere.insert(self.rows.next);
        self.rows.next += 1;
        true
    }

    /// The driver's part of the first member's start.
    pub(crate) fn note_first_member(&mut self, claim: &Uid) {
        if let Some(site) = self.states.ring.site.as_mut().filter(|site| site.is_new) {
            site.notes.entry(claim.clone()).or_default().rebuild = Some(RebuildStage::Awaited);
        }
    }

    /// Each agent keeps on its volume what its pilot has learned.
    pub(super) fn note_rebuild_stages(&mut self) {
        let Some(site) = &mut self.states.ring.site else { return };
        for agent in self.agents.values() {
            let notes = site.notes.entry(agent.claim.clone()).or_default();
            notes.rebuild = notes.rebuild.max(agent.pilot.rebuild_stage());
        }
    }

    /// The agent's readiness check.
    pub(crate) fn awaits_rebuild(&self, pod: &PilotName) -> bool {
        let Some(site) = self.site() else { return false };
        let Some(agent) = self.pods.get(pod).and_then(|pod| self.agents.get(&pod.agent?)) else { return false };
        agent.pilot.rebuild_stage().max(site.notes_on(&agent.claim).rebuild) == Some(RebuildStage::Awaited)
    }

    /// `nodetool rebuild`. It succeeds without streaming anything if the member's schema gives it no replicas.
    pub(crate) fn rebuild_piece(
        &mut self,
        pod: &PilotName,
        job: &Job,
        covers: impl Fn(u32) -> bool,
    ) -> Result<(), String> {
        let site = self.site().ok_or("the ring has one datacenter")?;
        let process = self.serving_process(pod).ok_or("it does not serve")?;
        let source = Target::of_scope(job.repair.scope.as_deref()).ok_or("the job names no source")?.source;
        let is_foreign = source != site.name && site.ring.present().any(|node| node.datacenter == source);
        if !is_foreign || !site.ring.links.connect(self.now, &source, &site.name) {
            return Err(format!("no node of {source} streams the data"));
        }
        let node = site.ring.nodes.get(&host_id(&site.name, process.identity.as_str()));
        if node.is_none_or(|node| node.schema.user_replicas(&site.name) == 0) {
            return Ok(());
        }
        let members = self.full_members();
        let mut rows = self.rows_to_rebuild();
        rows.retain(|row| {
            let replicas = homes(*row, members.iter().map(|member| &member.identity), self.options.placement());
            covers(*row) && replicas.contains(&&process.identity)
        });
        let claim = process.claim.clone();
        let data = self.volumes.get_mut(&claim).and_then(|volume| volume.data.as_mut()).ok_or("it has no data")?;
        data.rows.extend(rows);
        if let Some(site) = &mut self.states.ring.site {
            site.notes.entry(claim).or_default().streamed = true;
        }
        Ok(())
    }

    /// C-DATA: no pod of a new datacenter is ready before every replica has the older rows. From then on, they must stay.
    pub(super) fn judge_first_readiness(&mut self) {
        if !self.site().is_some_and(|site| site.is_new) || self.ready_pods() == 0 {
            return;
        }
        let rows = self.rows_to_rebuild();
        let held = self.rows_held();
        // A retired member's volume still has its data, but owns no range.
        let members = self.full_members();
        let lacking = rows.iter().find_map(|row| {
            let replicas = homes(*row, members.iter().map(|member| &member.identity), self.options.placement());
            let replica =
                replicas.into_iter().find(|replica| held.get(*replica).is_none_or(|own| !own.contains(row)))?;
            Some(format!("a pod is ready before its datacenter is rebuilt: {replica} lacks row {row}"))
        });
        if let Some(why) = lacking {
            self.oracle.broken(Rule::Data, why);
        }
        self.rows.acknowledged.extend(rows);
        if let Some(site) = &mut self.states.ring.site {
            site.is_new = false;
        }
    }

    fn rows_to_rebuild(&self) -> BTreeSet<u32> {
        let Some(site) = self.site() else { return BTreeSet::new() };
        site.rows_elsewhere.difference(&self.states.ring.deletes.done).copied().collect()
    }
}
