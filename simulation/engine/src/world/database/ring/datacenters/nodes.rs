//! The nodes of all datacenters, and how schema changes and gossip travel between them.
//!
//! As in Cassandra's `MigrationCoordinator`, a change is pushed once to the nodes that are up. A node that misses it pulls the
//! schema within a minute, or when it starts. The network within a datacenter never fails here.

use super::schema::{Key, Schema};
use crate::world::chance::Chance;
use crate::world::database::{DOWN_AFTER, FORGOTTEN_AFTER};
use protocol::database::RingStatus;
use std::collections::{BTreeMap, BTreeSet};

/// The longest delay of a push within a datacenter, in milliseconds.
const LOCAL_PUSH: u64 = 500;
/// The longest delay of a push between datacenters.
const REMOTE_PUSH: u64 = 3_000;
/// The pushes that are lost, in a thousand.
const LOST_PUSHES: u64 = 30;
/// The longest delay until gossip has a node's new status or schema version.
const GOSSIP: u64 = 2_500;
/// The default of `cassandra.schema_pull_interval_ms`.
const PULL_EVERY: u64 = 60_000;

/// What a node gossips about itself.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Announcement {
    status: RingStatus,
    version: String,
}

/// What one datacenter has heard of a node.
#[derive(Debug, Clone)]
struct Heard {
    announcement: Announcement,
    heartbeat: u64,
}

#[derive(Debug, Clone)]
pub(super) struct Node {
    pub(super) datacenter: String,
    pub(super) status: RingStatus,
    pub(super) schema: Schema,
    pub(super) runs: bool,
    /// When the bootstrap of a node without a pilot ends.
    pub(super) bootstraps_until: Option<u64>,
    heartbeat: u64,
    pulls_at: u64,
    announced: Announcement,
    announces_at: Option<u64>,
    /// By the datacenter that has heard it.
    heard: BTreeMap<String, Heard>,
}

impl Node {
    pub(super) fn is_changing(&self) -> bool {
        self.runs && matches!(self.status, RingStatus::Joining | RingStatus::Leaving)
    }

    fn advance(&mut self, now: u64, chance: &mut Chance) {
        if self.runs {
            self.heartbeat = now;
        } else {
            self.pulls_at = now;
        }
        if self.bootstraps_until.is_some_and(|until| now >= until) {
            self.bootstraps_until = None;
            self.status = RingStatus::Normal;
        }
        if self.status == RingStatus::Joining && now > self.heartbeat + FORGOTTEN_AFTER {
            self.status = RingStatus::Left;
        }
        if self.announced.status == self.status && self.announced.version == self.schema.version() {
            return;
        }
        let due = *self.announces_at.get_or_insert_with(|| now + chance.below(GOSSIP));
        if now >= due {
            self.announced = Announcement { status: self.status, version: self.schema.version().to_owned() };
            self.announces_at = None;
        }
    }

    fn gossip_to(&mut self, observer: &str) {
        match self.heard.get_mut(observer) {
            Some(heard) if heard.announcement == self.announced => heard.heartbeat = self.heartbeat,
            Some(_) | None => {
                let heard = Heard { announcement: self.announced.clone(), heartbeat: self.heartbeat };
                self.heard.insert(observer.to_owned(), heard);
            }
        }
    }
}

/// A node that has not left, according to the gossip in one datacenter.
pub(super) struct Peer<'a> {
    pub(super) host: &'a str,
    pub(super) datacenter: &'a str,
    pub(super) status: RingStatus,
    pub(super) version: &'a str,
    pub(super) up: bool,
}

/// The faults of the network between datacenters.
#[derive(Debug, Clone, Default)]
pub(super) struct Links {
    /// The datacenters that reach no other, and until when.
    pub(super) isolated: BTreeMap<String, u64>,
    /// Until then, gossip passes between datacenters and schema changes do not.
    pub(super) schema_delayed_until: u64,
}

impl Links {
    pub(super) fn is_isolated(&self, now: u64, datacenter: &str) -> bool {
        self.isolated.get(datacenter).is_some_and(|until| now < *until)
    }

    pub(super) fn connect(&self, now: u64, from: &str, to: &str) -> bool {
        from == to || !(self.is_isolated(now, from) || self.is_isolated(now, to))
    }

    fn carry_schema(&self, now: u64, from: &str, to: &str) -> bool {
        self.connect(now, from, to) && (from == to || now >= self.schema_delayed_until)
    }
}

#[derive(Debug, Clone)]
struct Push {
    arrives: u64,
    /// The sender's datacenter.
    from: String,
    /// The receiver's host ID.
    to: String,
    change: Schema,
}

/// All that the datacenters share.
#[derive(Debug, Clone, Default)]
pub(super) struct WholeRing {
    /// By host ID.
    pub(super) nodes: BTreeMap<String, Node>,
    pub(super) links: Links,
    /// The datacenters that have pilots. Only they read gossip.
    pub(super) piloted: Vec<String>,
    /// Those whose cluster state has an open join, decommission or replacement.
    pub(super) operating: BTreeSet<String>,
    /// The schema from before the run, with which every node begins.
    pub(super) first_schema: Schema,
    pushes: Vec<Push>,
    writes: u64,
}

/// The host ID by which other datacenters know a node. Two simulated clusters give their members the same identities.
pub(super) fn host_id(datacenter: &str, identity: &str) -> String {
    format!("{datacenter}.{identity}")
}

impl WholeRing {
    /// Notes that this node runs, and has this status. It is added if it is new.
    pub(super) fn run(&mut self, datacenter: &str, identity: &str, status: RingStatus) -> &mut Node {
        let schema = &self.first_schema;
        let node = self.nodes.entry(host_id(datacenter, identity)).or_insert_with(|| Node {
            datacenter: datacenter.to_owned(),
            status,
            schema: schema.clone(),
            runs: true,
            bootstraps_until: None,
            heartbeat: 0,
            pulls_at: 0,
            announced: Announcement { status, version: schema.version().to_owned() },
            announces_at: None,
            heard: BTreeMap::new(),
        });
        node.runs = true;
        node.status = status;
        node
    }

    /// Changes the schema on one node, which pushes the change to the others.
    pub(super) fn write(&mut self, now: u64, chance: &mut Chance, host: &str, key: Key, value: u32) {
        let Some(origin) = self.nodes.get_mut(host) else { return };
        self.writes += 1;
        let change = Schema::change(key, self.writes, value);
        origin.schema.merge(&change);
        let from = origin.datacenter.clone();
        for (to, node) in &self.nodes {
            if chance.happens(LOST_PUSHES) {
                continue;
            }
            let longest = if node.datacenter == from { LOCAL_PUSH } else { REMOTE_PUSH };
            let arrives = now + chance.below(longest);
            self.pushes.push(Push { arrives, from: from.clone(), to: to.clone(), change: change.clone() });
        }
    }

    pub(super) fn advance(&mut self, now: u64, chance: &mut Chance) {
        self.deliver_pushes(now);
        self.pull_schemas(now);
        for node in self.nodes.values_mut() {
            node.advance(now, chance);
            for observer in &self.piloted {
                if self.links.connect(now, &node.datacenter, observer) {
                    node.gossip_to(observer);
                }
            }
        }
    }

    fn deliver_pushes(&mut self, now: u64) {
        for push in std::mem::take(&mut self.pushes) {
            let Some(node) = self.nodes.get_mut(&push.to) else { continue };
            if !node.runs || !self.links.connect(now, &push.from, &node.datacenter) {
                continue;
            }
            if now >= push.arrives && self.links.carry_schema(now, &push.from, &node.datacenter) {
                node.schema.merge(&push.change);
            } else {
                self.pushes.push(push);
            }
        }
    }

    fn pull_schemas(&mut self, now: u64) {
        if !self.nodes.values().any(|node| node.runs && now >= node.pulls_at) {
            return;
        }
        let mut offered: BTreeMap<String, Schema> = BTreeMap::new();
        for node in self.nodes.values().filter(|node| node.runs) {
            offered.entry(node.datacenter.clone()).or_default().merge(&node.schema);
        }
        for node in self.nodes.values_mut().filter(|node| node.runs && now >= node.pulls_at) {
            node.pulls_at = now + PULL_EVERY;
            for (datacenter, schema) in &offered {
                if self.links.carry_schema(now, datacenter, &node.datacenter) {
                    node.schema.merge(schema);
                }
            }
        }
    }

    /// The nodes of all datacenters, as the members of this one see them.
    pub(super) fn peers(&self, now: u64, observer: &str) -> Vec<Peer<'_>> {
        let mut peers = Vec::new();
        for (host, node) in &self.nodes {
            let Some(Heard { announcement, heartbeat }) = node.heard.get(observer) else { continue };
            if announcement.status != RingStatus::Left {
                peers.push(Peer {
                    host,
                    datacenter: &node.datacenter,
                    status: announcement.status,
                    version: &announcement.version,
                    up: now < *heartbeat + DOWN_AFTER,
                });
            }
        }
        peers
    }

    /// The nodes that have not left, whatever gossip says.
    pub(super) fn present(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values().filter(|node| node.status != RingStatus::Left)
    }
}
