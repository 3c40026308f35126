//! The state of the whole model, and its invariants.

use super::server::{Flaw, Server, Wal, timeline};
use crate::gate::{self, Action, Gate};
use crate::message::Message;
use crate::pilot::{self, Pilot};
use crate::{Term, VoterId, Voters};
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

/// A set of nodes, one bit each.
pub(super) type Nodes = u8;

pub(super) fn id(node: usize) -> VoterId {
    VoterId(node as u64)
}

pub(super) fn index(id: VoterId) -> usize {
    id.0 as usize
}

pub(super) fn has(nodes: Nodes, node: usize) -> bool {
    nodes & (1 << node) != 0
}

pub(super) fn ids(nodes: Nodes) -> BTreeSet<VoterId> {
    (0..8).filter(|node| has(nodes, *node)).map(id).collect()
}

pub(super) fn members(voters: &Voters) -> Nodes {
    voters.members.iter().fold(0, |nodes, member| nodes | 1 << index(*member))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Violation {
    /// A primary opened without a commit that an earlier one acknowledged.
    LostCommit,
    /// A majority of volumes survives, but an acknowledged commit is on none of them.
    NoCopyLeft,
    TwoPrimariesOnOneTimeline,
    StartedOnTornData,
    /// Clients can read inherited commits that a failover may still erase.
    AdmittedBeforeOpen,
    /// A commit was acknowledged on one volume, although neither the old voters nor the goal allow that.
    Unreplicated,
    /// A run without further faults opens no primary, or leaves a voter behind.
    Stuck,
}

/// Something that a search must reach, or it proves little.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Milestone {
    Failover,
    Rewind,
    Clone,
    Grow,
    Shrink,
}

#[derive(Debug, Clone)]
pub(super) struct Node {
    pub(super) pilot: Pilot,
    pub(super) pilot_disk: pilot::Memory,
    pub(super) gate: Gate,
    pub(super) gate_disk: gate::Memory,
    pub(super) server: Server,
    /// An action that has begun and not ended.
    pub(super) action: Option<Action>,
    /// Something crashed or failed, so a retry is more than a repetition.
    pub(super) needs_retry: bool,
    pub(super) lost: bool,
    digest: OnceCell<u64>,
}

impl Node {
    fn new(pilot_disk: pilot::Memory, gate_disk: gate::Memory, server: Server) -> Self {
        let pilot = Pilot::new(pilot_disk.clone());
        let gate = Gate::new(gate_disk.clone());
        Self {
            pilot,
            pilot_disk,
            gate,
            gate_disk,
            server,
            action: None,
            needs_retry: false,
            lost: false,
            digest: OnceCell::new(),
        }
    }

    fn digest(&self) -> u64 {
        let Self { pilot, pilot_disk, gate, gate_disk, server, action, needs_retry, lost, digest } = self;
        *digest.get_or_init(|| hash((pilot, pilot_disk, gate, gate_disk, server, action, needs_retry, lost)))
    }

    pub(super) fn joiner(node: usize) -> Self {
        Self::new(pilot::Memory::joiner(id(node)), gate::Memory::joiner(), Server::empty())
    }
}

/// An event that was held up inside a pod.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Late {
    Pilot(pilot::Event),
    Gate(gate::Event),
}

#[derive(Debug, Clone)]
pub(super) struct World {
    pub(super) nodes: Vec<Rc<Node>>,
    /// Sorted, without duplicates.
    pub(super) network: Vec<Rc<Message>>,
    pub(super) late: BTreeSet<(usize, Late)>,
    /// The longest WAL that ends in an acknowledged commit.
    pub(super) acknowledged: Wal,
    /// The timelines that were created, one bit each.
    pub(super) timelines: u128,
    // The rest is not part of a state's identity.
    pub(super) flaw: Option<Flaw>,
    pub(super) violation: Option<Violation>,
    pub(super) milestones: u8,
}

impl World {
    /// Node 0 with initialized data, and empty nodes.
    pub(super) fn new(nodes: usize) -> Self {
        let server = Server { wal: vec![1], newest_timeline: 1, ..Server::default() };
        let founder = Node::new(pilot::Memory::founder(id(0), Term(1)), gate::Memory::founder(Term(1)), server);
        Self {
            nodes: [founder].into_iter().chain((1..nodes).map(Node::joiner)).map(Rc::new).collect(),
            network: Vec::new(),
            late: BTreeSet::new(),
            acknowledged: Vec::new(),
            timelines: 1 << 1,
            flaw: None,
            violation: None,
            milestones: 0,
        }
    }

    pub(super) fn node(&mut self, node: usize) -> &mut Node {
        let node = Rc::make_mut(&mut self.nodes[node]);
        node.digest.take();
        node
    }

    pub(super) fn live(&self) -> impl Iterator<Item = (usize, &Node)> {
        self.nodes.iter().map(Rc::as_ref).enumerate().filter(|(_, node)| !node.lost)
    }

    pub(super) fn is(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    pub(super) fn violate(&mut self, violation: Violation) {
        self.violation.get_or_insert(violation);
    }

    pub(super) fn reach(&mut self, milestone: Milestone) {
        self.milestones |= 1 << milestone as u8;
    }

    /// Whether the nodes for which `counts` holds are a majority of every list that a live node has.
    pub(super) fn majority_everywhere(&self, counts: impl Fn(usize) -> bool) -> bool {
        let mut lists = self.live().map(|(_, node)| &node.pilot_disk.voters);
        lists.all(|voters| voters.members.is_empty() || voters.majority(|voter| counts(index(voter))))
    }

    /// A term opens with an acknowledged commit. So every later primary has all earlier commits exactly if, of any two
    /// acknowledged WALs, one extends the other.
    pub(super) fn acknowledge(&mut self, wal: &[u8]) {
        if wal.starts_with(&self.acknowledged) {
            self.acknowledged = wal.to_vec();
        } else if !self.acknowledged.starts_with(wal) {
            self.violate(Violation::LostCommit);
        }
    }

    pub(super) fn check_copies(&mut self) {
        let kept = |server: &Server| server.wal.starts_with(&self.acknowledged);
        if !self.live().any(|(_, node)| kept(&node.server)) {
            self.violate(Violation::NoCopyLeft);
        }
    }

    pub(super) fn check_admission(&mut self, term: Term) {
        if u32::from(timeline(&self.acknowledged)) < term.0 {
            self.violate(Violation::AdmittedBeforeOpen);
        }
    }

    pub(super) fn fingerprint(&self, extra: impl Hash) -> u64 {
        let nodes = self.nodes.iter().fold(0, |digest, node| mix(digest ^ node.digest()));
        hash((nodes, &self.network, &self.late, &self.acknowledged, self.timelines, extra))
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = Fold(0);
    value.hash(&mut hasher);
    hasher.finish()
}

/// Mixes one word. Also the generator of the random walks.
pub(super) fn mix(value: u64) -> u64 {
    let product = u128::from(value ^ 0x2d35_8dcc_aa6c_78a5) * 0x9e37_79b9_7f4a_7c15;
    (product >> 64) as u64 ^ product as u64
}

/// Several times faster on small fields than the standard hasher.
struct Fold(u64);

impl Hasher for Fold {
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.0 = mix(self.0 ^ u64::from_le_bytes(word));
        }
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
