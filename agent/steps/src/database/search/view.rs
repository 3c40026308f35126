//! The part of the cluster state that the procedures read.

use protocol::id::DatabaseIdentity;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A cluster with an elected manager.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AdminView {
    /// Every node that is present, a member, a voter or excluded.
    pub nodes: BTreeMap<DatabaseIdentity, Node>,
    /// The elected cluster manager.
    pub manager: Option<DatabaseIdentity>,
    /// Every shard of every index.
    pub shards: Vec<Shard>,
    /// Replicas are not being allocated, by the pilots' setting or the user's.
    pub allocation_restricted: bool,
    /// The pilots have set such a restriction and have to lift it.
    pub allocation_held: bool,
    /// The allocation filters in effect do not match the members and exclusions.
    pub filters_changed: bool,
    /// Some allocation has failed too often, and may be retried now.
    pub retry_due: bool,
    /// The user's dynamic settings.
    pub settings: DynamicSettings,
}

/// The persistent cluster settings that the user has asked the pilots to maintain.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DynamicSettings {
    /// What the user asks for, in the form that the server returns: strings and arrays of strings. `None` if unknown.
    pub wanted: Option<BTreeMap<String, Value>>,
    /// The cluster's persistent settings.
    pub current: BTreeMap<String, Value>,
    /// The names that the pilots have set. Only these are reset when the user no longer lists them.
    pub applied: BTreeSet<String>,
    /// Why the server has rejected `wanted`.
    pub rejected: Option<String>,
}

/// One node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// Its pod's name. Empty for an absent node that is not a member.
    pub name: String,
    /// How long it has been missing from the cluster. `None` if it is present.
    pub absent_for: Option<Duration>,
    /// It is in the list of members: it has been admitted and not removed.
    pub member: bool,
    /// It can be elected cluster manager.
    pub manager_eligible: bool,
    /// It has a data role.
    pub holds_data: bool,
    /// It is excluded from shard allocation.
    pub excluded: bool,
    /// It is in the voting configuration.
    pub votes: bool,
    /// It is excluded from the voting configuration.
    pub vote_excluded: bool,
}

/// One shard and its copies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Shard {
    /// Its index.
    pub index: String,
    /// Its number within the index.
    pub number: u32,
    /// The number of copies that the index asks for, including the primary, as far as its tier, filters and zones have room.
    pub wanted: usize,
    /// The nodes with an active copy.
    pub started: Vec<DatabaseIdentity>,
    /// The nodes that are receiving a copy.
    pub receiving: Vec<DatabaseIdentity>,
    /// The nodes with a search replica. It cannot become the primary, so the other fields leave it out.
    pub search_replicas: Vec<DatabaseIdentity>,
}

impl Node {
    /// A node that the cluster knows nothing about.
    pub const UNKNOWN: Self = Self {
        name: String::new(),
        absent_for: Some(Duration::ZERO),
        member: false,
        manager_eligible: true,
        holds_data: true,
        excluded: false,
        votes: false,
        vote_excluded: false,
    };

    /// Whether it is connected to the cluster manager.
    pub fn is_present(&self) -> bool {
        self.absent_for.is_none()
    }

    pub(super) fn counts_as_member(&self, listed: bool) -> bool {
        if listed { self.member } else { self.is_present() && !(self.excluded && self.vote_excluded) }
    }

    pub(super) fn has_left(&self) -> bool {
        !self.member && !self.is_present()
    }
}

impl AdminView {
    /// The node with this ID.
    pub fn node(&self, id: &DatabaseIdentity) -> &Node {
        static UNKNOWN: Node = Node::UNKNOWN;
        self.nodes.get(id).unwrap_or(&UNKNOWN)
    }

    /// Whether the cluster settings have a list of members. A new or adopted cluster has none until [`super::Goal::Enrol`].
    pub fn is_listed(&self) -> bool {
        self.nodes.values().any(|node| node.member)
    }

    /// The members. Without a list, these are the nodes that are present and not being removed.
    pub fn members(&self) -> impl Iterator<Item = (&DatabaseIdentity, &Node)> {
        let listed = self.is_listed();
        self.nodes.iter().filter(move |(_, node)| node.counts_as_member(listed))
    }

    /// Whether this node is one of [`Self::members`].
    pub fn is_member(&self, id: &DatabaseIdentity) -> bool {
        self.node(id).counts_as_member(self.is_listed())
    }

    /// The other members with this node's name.
    pub fn namesakes<'a>(&'a self, id: &'a DatabaseIdentity) -> impl Iterator<Item = (&'a DatabaseIdentity, &'a Node)> {
        let name = &self.node(id).name;
        self.nodes.iter().filter(move |(other, node)| *other != id && node.member && node.name == *name)
    }

    /// The shards with a copy on this node, active or not.
    pub fn shards_on<'a>(&'a self, id: &'a DatabaseIdentity) -> impl Iterator<Item = &'a Shard> {
        self.shards.iter().filter(move |shard| {
            shard.started.contains(id) || shard.receiving.contains(id) || shard.search_replicas.contains(id)
        })
    }

    /// A shard that keeps this node from counting as drained.
    ///
    /// After a restart an excluded node is not given its replicas back. It looks empty while its disk holds what the others lack,
    /// so a member is drained only when every shard has its copies elsewhere.
    pub fn undrained<'a>(&'a self, id: &'a DatabaseIdentity) -> Option<&'a Shard> {
        self.undrained_among(id, self.data_members())
    }

    /// The same after the decommission was granted. Members that are down do not count as places for a copy, because one that has
    /// lost its data is replaced only after the decommission.
    pub(super) fn undrained_after_grant<'a>(&'a self, id: &'a DatabaseIdentity) -> Option<&'a Shard> {
        let present = self.members().filter(|(_, node)| node.holds_data && node.is_present()).count();
        // However many are down, every shard needs a copy on another node.
        self.undrained_among(id, present.max(2))
    }

    fn undrained_among<'a>(&'a self, id: &'a DatabaseIdentity, data_nodes: usize) -> Option<&'a Shard> {
        let others = data_nodes.saturating_sub(1);
        let member = self.is_member(id) && self.node(id).holds_data;
        let lacks_copies = |shard: &&Shard| member && shard.started.len() < shard.wanted.min(others);
        self.shards_on(id).next().or_else(|| self.shards.iter().find(lacks_copies))
    }

    /// A shard that needs this node to stay up: the node has its only active copy, or a missing replica is being recovered from
    /// the active ones. An index without replicas never counts, or its node could never restart.
    pub fn needed_by(&self, id: &DatabaseIdentity) -> Option<&Shard> {
        let members = self.data_members();
        self.shards.iter().find(|shard| {
            let incomplete = shard.started.len() < shard.wanted.min(members);
            incomplete && shard.started.contains(id) && (shard.started.len() == 1 || !shard.receiving.is_empty())
        })
    }

    fn data_members(&self) -> usize {
        self.members().filter(|(_, node)| node.holds_data).count()
    }
}
