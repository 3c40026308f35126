//! The invariants of quorum commit, and the facts that the shared ones need.

use super::wal::Record;
use super::{Disk, State, voter_id};
use crate::world::World;
use crate::world::database::consensus::Configuration;
use crate::world::invariant::oracle::Rule;
use election::{Term, VoterId, Voters};
use policies::database::postgresql::position;
use protocol::id::Uid;
use protocol::record::ClusterState;
use std::collections::BTreeSet;
use steps::database::postgresql::Lineage;

/// What is true of the newest lineage, whichever member knows it.
#[derive(Debug, Clone, Default)]
pub(super) struct Ledger {
    lineage: Option<Lineage>,
    /// The newest list that a majority of it has stored.
    pub(super) voters: Voters,
    /// The timelines that promotions have created.
    pub(super) timelines: BTreeSet<Term>,
    /// Each acknowledged row, with its commit.
    pub(super) commits: Vec<(u32, Record)>,
}

impl State {
    /// Adds a member with which a lineage begins. Only a recovery, which needs an approval, can lack a commit.
    pub(super) fn begin_lineage(&mut self, world: &mut World, disk: Disk) {
        let mut commits = Vec::new();
        for (row, commit) in std::mem::take(&mut self.ledger.commits) {
            if disk.wal.as_ref().is_some_and(|wal| wal.holds(commit)) {
                commits.push((row, commit));
            } else {
                world.rows.delete(row);
                world.marks.mark("a recovery loses a write");
            }
        }
        let voters = disk.pilot.voters.clone();
        self.ledger = Ledger { lineage: disk.lineage, voters, timelines: BTreeSet::new(), commits };
        self.disks.insert(disk.pilot.id, disk);
    }

    /// D-NEW: no timeline is created twice. D-REG: a new primary has every commit of the earlier terms.
    pub(super) fn judge_promotion(&mut self, world: &mut World, id: VoterId, term: Term) {
        let Some(disk) = self.disks.get(&id).filter(|disk| disk.lineage == self.ledger.lineage) else { return };
        if !self.ledger.timelines.insert(term) {
            world.oracle.broken(Rule::NewOnce, format!("{} creates timeline {} a second time", disk.pod, term.0));
        }
        if self.ledger.timelines.last() == Some(&term) {
            world.consensus.incumbent = Some(disk.identity.clone());
        }
        if let Some(why) = self.lacks_commit(disk, term) {
            world.oracle.broken(Rule::Register, why);
        }
    }

    /// D-NEW: only the primary that was promoted onto the highest timeline acknowledges a commit.
    pub(super) fn judge_commit(&self, world: &mut World, commit: Record) {
        let Some(disk) = self.disks.get(&commit.author) else { return };
        let term = commit.end.timeline;
        if disk.lineage != self.ledger.lineage || self.ledger.timelines.last() != Some(&term) {
            let why = format!("{} acknowledges a commit in term {}, beside a later primary", disk.pod, term.0);
            world.oracle.broken(Rule::NewOnce, why);
        }
    }

    /// D-REG, at rest: why the primary does not have every acknowledged row, if it does not.
    pub(super) fn lost_write(&self, world: &World) -> Option<String> {
        let (server, _) = self.open_primaries(world).pop()?;
        self.lacks_commit(self.disks.get(&server.id)?, Term(u32::MAX))
    }

    /// A winner whose promotion is late lacks the commits of later terms, and can never commit itself.
    fn lacks_commit(&self, disk: &Disk, before: Term) -> Option<String> {
        let wal = disk.wal.as_ref()?;
        let is_lacking = |commit: Record| commit.end.timeline < before && !wal.holds(commit);
        let (row, commit) = self.ledger.commits.iter().find(|(_, commit)| is_lacking(*commit))?;
        Some(format!("{} is a primary without row {row}, which term {} acknowledged", disk.pod, commit.end.timeline.0))
    }

    /// Takes the list that this member has just stored, if a majority of it now has.
    pub(super) fn note_voters(&mut self, world: &mut World, id: VoterId) {
        let Some(disk) = self.disks.get(&id) else { return };
        let voters = &disk.pilot.voters;
        let has_stored =
            |voter: VoterId| self.disks.get(&voter).is_some_and(|other| other.pilot.voters.members == voters.members);
        let is_newer = disk.lineage == self.ledger.lineage && voters.stamp > self.ledger.voters.stamp;
        if !is_newer || !voters.majority(has_stored) {
            return;
        }
        let mut configuration = Configuration::default();
        for member in voters.members.iter().filter_map(|voter| self.disks.get(voter)) {
            configuration = configuration.with(&member.identity, &member.pod, true);
        }
        world.consensus.set_configuration(configuration);
        self.ledger.voters = voters.clone();
    }

    /// Gives each volume the number by which the coordinator compares survivors.
    pub(super) fn note_positions(&self, world: &mut World) {
        let claims: Vec<Uid> = world.volumes.keys().cloned().collect();
        for claim in claims {
            let end = self.disk_on(world, &claim).and_then(Disk::consistent_wal).map(|wal| wal.end());
            if let Some(directory) = world.directory_mut(&claim) {
                directory.entries = end.map_or(0, |end| position(end.timeline.0, end.lsn.0));
            }
        }
    }

    /// Whether only a rewind or clone that lost its source keeps the voters that still have volumes from being a majority.
    pub(super) fn lacks_consistent_majority(&self, world: &World) -> bool {
        let disks: Vec<&Disk> = world.volumes.keys().filter_map(|claim| self.disk_on(world, claim)).collect();
        let disk_of = |voter: VoterId| disks.iter().find(|disk| disk.pilot.id == voter);
        let voters = &self.ledger.voters;
        voters.members.iter().any(|voter| disk_of(*voter).is_none())
            && voters.majority(|voter| disk_of(voter).is_some())
            && !voters.majority(|voter| disk_of(voter).is_some_and(|disk| disk.consistent_wal().is_some()))
    }

    /// Why the servers are not one primary and its standbys as the cluster state has them, if they are not.
    pub(super) fn unrest(&self, world: &World, record: &ClusterState) -> Option<String> {
        let open = self.open_primaries(world);
        let [(server, primary)] = open[..] else { return Some(format!("{} primaries admit clients", open.len())) };
        let recorded: BTreeSet<VoterId> =
            record.members.values().map(|member| voter_id(world, &member.identity)).collect();
        if primary.names != recorded || primary.needed != recorded.len() / 2 {
            return Some(format!(
                "{} waits for {} of {:?}, not of {recorded:?}",
                server.pod, primary.needed, primary.names
            ));
        }
        let standbys = self.standbys(world, server.id);
        let streams = |id: VoterId| id == server.id || standbys.contains(&(id, primary.term));
        let (name, _) = record.members.iter().find(|(_, member)| !streams(voter_id(world, &member.identity)))?;
        Some(format!("{name} does not stream from {}", server.pod))
    }
}
