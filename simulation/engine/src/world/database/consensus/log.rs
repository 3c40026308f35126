//! The log: who leads, what is committed, and who has how much of it.

use super::{Configuration, Directory, quorum};
use crate::world::World;
use crate::world::database::Stage;
use crate::world::invariant::oracle::Rule;
use protocol::id::{DatabaseIdentity, PilotName, Uid};

/// A process that takes part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Peer {
    pub(crate) pod: PilotName,
    pub(crate) claim: Uid,
    pub(crate) identity: DatabaseIdentity,
    pub(crate) entries: u64,
}

impl World {
    /// What lies of the log on this volume.
    pub(crate) fn directory_of(&self, claim: &Uid) -> Option<&Directory> {
        self.volumes.get(claim)?.data.as_ref()?.log.as_ref()
    }

    /// The same, to be changed.
    pub(crate) fn directory_mut(&mut self, claim: &Uid) -> Option<&mut Directory> {
        self.volumes.get_mut(claim)?.data.as_mut()?.log.as_mut()
    }

    /// All processes that speak with others, in order of their pods.
    pub(crate) fn peers(&self) -> Vec<Peer> {
        let now = self.now;
        self.databases
            .processes
            .iter()
            .filter(|(_, p)| !p.hangs(now) && !matches!(p.stage, Stage::Starting(until) if now < until))
            .filter_map(|(pod, p)| {
                let directory = self.directory_of(&p.claim).filter(|d| self.consensus.cluster == Some(d.cluster))?;
                let (claim, identity) = (p.claim.clone(), p.identity.clone());
                Some(Peer { pod: pod.clone(), claim, identity, entries: directory.entries })
            })
            .collect()
    }

    /// Who leads. In a model that holds its own elections, only the incumbent can.
    pub(crate) fn leader(&self, peers: &[Peer]) -> Option<Peer> {
        if !self.model.features().holds_elections {
            return self.best_candidate(peers);
        }
        let incumbent = peers.iter().find(|peer| self.consensus.incumbent.as_ref() == Some(&peer.identity))?;
        self.is_elected(incumbent, peers).then(|| incumbent.clone())
    }

    /// Who wins an election: a voter, by its own log, that a majority of the voters of that same configuration vote for. They vote for
    /// nobody whose log is shorter than theirs.
    pub(crate) fn best_candidate(&self, peers: &[Peer]) -> Option<Peer> {
        let mut candidates: Vec<&Peer> = peers.iter().collect();
        let is_incumbent = |peer: &Peer| self.consensus.incumbent.as_ref() == Some(&peer.identity);
        candidates.sort_by(|a, b| (b.entries, is_incumbent(b), &a.pod).cmp(&(a.entries, is_incumbent(a), &b.pod)));
        candidates.into_iter().find(|candidate| self.is_elected(candidate, peers)).cloned()
    }

    /// Whether a majority would vote for this candidate.
    pub(crate) fn is_elected(&self, candidate: &Peer, peers: &[Peer]) -> bool {
        let Some(configuration) = self.consensus.configuration(candidate.entries) else { return false };
        if !configuration.is_voter(&candidate.identity) {
            return false;
        }
        let votes = |peer: &&Peer| {
            configuration.is_voter(&peer.identity)
                && peer.entries <= candidate.entries
                && self.reaches(&peer.pod, &candidate.pod)
        };
        peers.iter().filter(votes).count() >= quorum(configuration.votes())
    }

    /// The configuration that this one goes by.
    pub(crate) fn configuration_of(&self, peer: &Peer) -> Option<&Configuration> {
        self.consensus.configuration(peer.entries)
    }

    /// Whether this process is led by that leader.
    pub(crate) fn is_led(&self, peer: &Peer, leader: &Peer) -> bool {
        let member = self.configuration_of(leader).is_some_and(|c| c.has(&peer.identity));
        member && self.reaches(&peer.pod, &leader.pod)
    }

    /// The leader that the process in this pod hears, if any.
    pub(crate) fn leader_of(&self, pod: &PilotName) -> Option<Peer> {
        let peers = self.peers();
        let leader = self.leader(&peers)?;
        peers.iter().find(|peer| peer.pod == *pod).filter(|peer| self.is_led(peer, &leader))?;
        Some(leader)
    }

    /// One more entry, a change of the configuration or a write, on a majority of the voters that it is to have; false where
    /// there is none. Who is not needed for it gets it now or a little later.
    pub(crate) fn commit(&mut self, change: Option<Configuration>) -> bool {
        let peers = self.peers();
        let Some(leader) = self.leader(&peers) else { return false };
        let Some(before) = self.configuration_of(&leader).cloned() else { return false };
        let after = change.clone().unwrap_or_else(|| before.clone());
        let agree = if self.model.features().joint_consensus { vec![before, after] } else { vec![after] };
        let mut needed: Vec<usize> = agree.iter().map(|configuration| quorum(configuration.votes())).collect();
        let mut voters: Vec<&Peer> = peers
            .iter()
            .filter(|p| agree.iter().any(|c| c.is_voter(&p.identity)) && self.reaches(&p.pod, &leader.pod))
            .filter(|p| self.model.takes_entries(self, p, &leader))
            .collect();
        let reached = |c: &Configuration| voters.iter().filter(|p| c.is_voter(&p.identity)).count();
        if agree.iter().zip(&needed).any(|(configuration, needed)| reached(configuration) < *needed) {
            return false;
        }
        let counts = |needed: &mut Vec<usize>, identity: &DatabaseIdentity| {
            for (configuration, needed) in agree.iter().zip(needed) {
                *needed = needed.saturating_sub(usize::from(configuration.is_voter(identity)));
            }
        };
        let entry = leader.entries + 1;
        let mut have = vec![leader.claim.clone()];
        voters.retain(|p| p.pod != leader.pod);
        counts(&mut needed, &leader.identity);
        while !voters.is_empty() {
            let at = usize::try_from(self.consensus.chance.below(voters.len() as u64)).unwrap_or(0);
            let voter = voters.swap_remove(at);
            let lacks = agree.iter().zip(&needed).any(|(c, needed)| *needed > 0 && c.is_voter(&voter.identity));
            if lacks || self.consensus.chance.happens(500) {
                have.push(voter.claim.clone());
                counts(&mut needed, &voter.identity);
            }
        }
        for claim in have {
            if let Some(directory) = self.directory_mut(&claim) {
                directory.entries = entry;
            }
        }
        self.consensus.committed = self.consensus.committed.max(entry);
        if let Some(configuration) = change {
            self.consensus.history.retain(|(from, _)| *from < entry);
            self.consensus.history.push((entry, configuration));
        }
        true
    }

    /// The leader sends what its followers lack; a learner has it when it has streamed everything.
    pub(crate) fn replicate(&mut self) {
        let now = self.now;
        let peers = self.peers();
        let leader = self.leader(&peers);
        if let Some(leader) = &leader
            && leader.entries < self.consensus.committed
        {
            let why = format!(
                "{} leads with {} entries, and {} were acknowledged",
                leader.pod, leader.entries, self.consensus.committed
            );
            self.oracle.broken(Rule::Register, why);
        }
        self.consensus.led.clear();
        let mut there: Vec<DatabaseIdentity> = Vec::new();
        for peer in &peers {
            let Some(leader) = leader.as_ref().filter(|leader| self.is_led(peer, leader)) else { continue };
            self.consensus.led.insert(peer.pod.clone());
            there.push(peer.identity.clone());
            let votes = self.configuration_of(leader).is_some_and(|c| c.is_voter(&peer.identity));
            let streamed = self.databases.processes.get(&peer.pod).is_some_and(|p| match p.stage {
                Stage::Joining(until) => now >= until,
                Stage::JoinFailed | Stage::Starting(_) => false,
                Stage::Serving | Stage::Leaving(_) | Stage::Announcing(_) | Stage::Left | Stage::Draining => true,
            });
            let entries = leader.entries;
            if (votes || streamed)
                && peer.entries < entries
                && self.model.takes_entries(self, peer, leader)
                && let Some(directory) = self.directory_mut(&peer.claim)
            {
                directory.entries = entries;
            }
        }
        let voters: Vec<DatabaseIdentity> =
            self.consensus.committed_configuration().map(|c| c.voters().cloned().collect()).unwrap_or_default();
        let before = std::mem::take(&mut self.consensus.away);
        for voter in voters.into_iter().filter(|voter| !there.contains(voter)) {
            let since = before.get(&voter).copied().unwrap_or(now);
            self.consensus.away.insert(voter, since);
        }
    }

    /// Whether the only member's directory lies on this volume, and no record knows of it yet: it will be founded again.
    pub(crate) fn cluster_is_lost_with(&self, claim: &Uid) -> bool {
        let lies_there = self.volumes.get(claim).and_then(|v| v.data.as_ref());
        lies_there.is_some_and(|data| self.consensus.is_voter(&data.identity))
            && self.cluster.record().is_none_or(|record| record.members.is_empty() && record.open_reseed().is_none())
    }
}
