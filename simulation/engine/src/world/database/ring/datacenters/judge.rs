//! The invariants of a ring with several datacenters. The one about readiness is in `rebuild.rs`.

use super::Site;
use super::nodes::host_id;
use crate::world::World;
use crate::world::database::REPLICATION;
use crate::world::invariant::oracle::Rule;
use protocol::datacenter::LockRecord;
use protocol::id::PilotName;
use protocol::record::{ClusterState, OperationKind};
use std::collections::BTreeSet;

/// The lines of the rival's story that go with its verdict.
const STORY_LINES: usize = 60;

fn topology_change(record: &ClusterState) -> Option<&OperationKind> {
    let kind = &record.intent.as_ref()?.kind;
    let changes =
        matches!(kind, OperationKind::Join { .. } | OperationKind::Decommission { .. } | OperationKind::Replace { .. });
    if changes { Some(kind) } else { None }
}

impl Site {
    /// S-OWN: a foreign node is never recorded, replaced or retired, and no condition advises removing it.
    fn touches_foreign_node(&self, record: &ClusterState) -> Option<(Rule, String)> {
        let is_foreign = |host: &str| self.ring.nodes.get(host).is_some_and(|node| node.datacenter != self.name);
        let members = record.members.values().map(|member| &member.identity);
        let replaced = topology_change(record).and_then(OperationKind::replaces);
        let mut recorded = members.chain(replaced).chain(record.retired.keys()).chain(record.given_up.values());
        if let Some(identity) = recorded.find(|identity| is_foreign(identity.as_str())) {
            return Some((Rule::Own, format!("the cluster state has the foreign node {identity}")));
        }
        let advises_removal = |message: &str| {
            let mut words = message.split([' ', '`', ',', ':']);
            message.contains("remove") && words.any(|word| is_foreign(word.trim_end_matches('.')))
        };
        let condition = record.conditions.iter().find(|condition| advises_removal(&condition.message))?;
        Some((Rule::Own, format!("{} advises removing a foreign node: {}", condition.kind, condition.message)))
    }

    /// C-ONE: an operation is opened only under the lock or an approval to do without, and never beside another datacenter's.
    fn opens_unsafely(
        &self,
        kind: &OperationKind,
        lock: &LockRecord,
        approved: &BTreeSet<String>,
    ) -> Option<(Rule, String)> {
        let operation = format!("{} opens a {} of {}", self.name, kind.word(), kind.subject().name);
        // The last decommission of a removed datacenter stays open for a while after its node has left.
        let has_nodes = |name: &String| self.ring.present().any(|node| node.datacenter == *name);
        if let Some(other) = self.ring.operating.iter().find(|other| **other != self.name && has_nodes(other)) {
            return Some((Rule::One, format!("{operation} while {other} has an operation open")));
        }
        let is_excused = kind.replaces().is_some() && approved.iter().any(|name| name.contains("-isolated-"));
        if !lock.held && !is_excused && self.ring.present().any(|node| node.datacenter != self.name) {
            return Some((Rule::One, format!("{operation} without the topology lock")));
        }
        None
    }

    /// S-APPROVE and C-DRAIN: a removal needs its own approval, and ends only when the last member has left.
    fn removes_unsafely(&self, record: &ClusterState, approved: &BTreeSet<String>) -> Option<(Rule, String)> {
        let removal = record.jobs.removal.as_ref()?;
        if removal.approved && !approved.iter().any(|name| name.starts_with("remove-datacenter-")) {
            return Some((Rule::Approve, format!("the removal of {} goes ahead without an approval", self.name)));
        }
        if removal.finished && self.ring.present().any(|node| node.datacenter == self.name) {
            return Some((Rule::Left, format!("{} is recorded as removed, and still has a node", self.name)));
        }
        None
    }
}

impl World {
    pub(crate) fn judge_record_in_ring(&mut self, before: &ClusterState, after: &ClusterState) {
        let Some(site) = &mut self.states.ring.site else { return };
        let approved = &self.oracle.approved;
        let mut broken = site.touches_foreign_node(after).or_else(|| site.removes_unsafely(after, approved));
        if let Some(kind) = topology_change(after) {
            if topology_change(before).is_none() {
                broken = broken.or_else(|| site.opens_unsafely(kind, &after.jobs.topology_lock, approved));
            }
            site.ring.operating.insert(site.name.clone());
        } else {
            site.ring.operating.remove(&site.name);
        }
        site.is_removed |= after.jobs.removal.as_ref().is_some_and(|removal| removal.finished);
        if let Some((rule, why)) = broken {
            self.oracle.broken(rule, why);
        }
    }

    /// C-ONE: the nodes that join or leave are all in one datacenter.
    pub(super) fn judge_changing_datacenters(&mut self) {
        let Some(site) = self.site() else { return };
        let changing = site.ring.present().filter(|node| node.is_changing());
        let datacenters: BTreeSet<&str> = changing.map(|node| node.datacenter.as_str()).collect();
        if datacenters.len() > 1 {
            let why = format!("the datacenters {datacenters:?} change the topology at the same time");
            self.oracle.broken(Rule::One, why);
        }
    }

    /// S-REUSE: no database starts in a datacenter that was removed.
    pub(crate) fn judge_start_after_removal(&mut self, pod: &PilotName) {
        if self.site().is_some_and(|site| site.is_removed) {
            self.oracle.broken(Rule::Reuse, format!("{pod} starts after its datacenter was removed"));
        }
    }

    /// For C-RF, the members that must remain after this one. The last replica of the system keyspaces may leave by force.
    pub(crate) fn members_needed_after(&self, leaver: &PilotName) -> u32 {
        let Some(site) = self.site().filter(|site| !site.replicated) else { return REPLICATION };
        let process = self.databases.processes.get(leaver);
        let node = process.and_then(|process| site.ring.nodes.get(&host_id(&site.name, process.identity.as_str())));
        match node.map_or(REPLICATION, |node| node.schema.system_replicas(&site.name)) {
            1 => 0,
            factor => factor,
        }
    }

    /// L-ESR: at rest, no claim on the lock is left, and the rival is at rest too.
    pub(crate) fn unrest_of_datacenters(&self, record: &ClusterState) -> Option<(Rule, String)> {
        let site = self.site()?;
        if let Some(claim) = &record.jobs.topology_lock.claim {
            return Some((Rule::Rest, format!("{} has not released the claim {claim}", site.name)));
        }
        if let Some(datacenter) = self.lock_claimants().first() {
            return Some((Rule::Rest, format!("a claim of {datacenter} is left in the schema")));
        }
        let (rule, why) = self.rival()?.unrest()?;
        Some((rule, format!("in the rival: {why}")))
    }

    pub(crate) fn judge_rows_of_rival(&mut self) {
        if let Some(rival) = self.rival_mut() {
            rival.judge_rows_of_ring();
        }
        self.take_verdict_of_rival();
    }

    /// A rule that is broken in the rival ends the whole run.
    pub(super) fn take_verdict_of_rival(&mut self) {
        let Some(rival) = self.rival() else { return };
        let Some((rule, why)) = rival.oracle.verdict.clone() else { return };
        let story = rival.story.last(STORY_LINES).join("\n");
        self.oracle.broken(rule, format!("in the rival: {why}\n{story}"));
    }
}

#[cfg(test)]
mod tests {
    use super::super::RingLayout;
    use super::*;
    use crate::world::run::Options;
    use protocol::id::DatabaseIdentity;
    use protocol::removal::Removal;

    /// Its databases have yet to start.
    fn world() -> World {
        World::in_ring(Options::large(0, 3), RingLayout::new("dc2").with_plain("dc1", 3))
    }

    fn write_record(world: &mut World, change: impl FnOnce(&mut ClusterState)) {
        let before = world.cluster.record().expect("a cluster state");
        let mut after = ClusterState::clone(&before);
        change(&mut after);
        world.judge_record_in_ring(&before, &after);
    }

    fn verdict(mut world: World) -> Option<Rule> {
        world.run_until(60_000);
        world.oracle.verdict.map(|(rule, _)| rule)
    }

    #[test]
    fn foreign_node_in_the_cluster_state_is_a_violation() {
        let mut world = world();
        write_record(&mut world, |record| {
            let member = record.members.values_mut().next().expect("a member");
            member.identity = DatabaseIdentity::new(host_id("dc1", "0"));
        });
        assert_eq!(verdict(world), Some(Rule::Own));
    }

    #[test]
    fn start_after_a_removal_is_a_violation() {
        let mut world = world();
        let removal = Removal { finished: true, ..Removal::default() };
        write_record(&mut world, |record| record.jobs.removal = Some(removal));
        assert_eq!(verdict(world), Some(Rule::Reuse));
    }

    #[test]
    fn ready_pod_without_the_older_rows_is_a_violation() {
        let mut world = world();
        let site = world.states.ring.site.as_mut().expect("a site");
        site.is_new = true;
        site.replicated = false;
        assert_eq!(verdict(world), Some(Rule::Data));
    }
}
