//! A simulated cluster as one datacenter of a larger ring.
//!
//! Another datacenter is either plain nodes without pilots, or the rival: a second [`World`] with its own pilots and Kubernetes
//! API. The two worlds share only the ring, which the first lends to the rival while that catches up with its clock.
//!
//! A world that was not made by [`World::in_ring`] has no [`Site`], and none of this affects its run.

mod driver;
mod judge;
mod nodes;
mod rebuild;
mod schema;

use crate::world::World;
use crate::world::agents::Life;
use crate::world::chance::Chance;
use crate::world::database::{REPLICATION, Stage};
use crate::world::fault::schedule::Action;
use crate::world::run::Options;
use nodes::{Links, WholeRing, host_id};
use protocol::database::RingStatus;
use protocol::datacenter::ClaimId;
use protocol::id::Uid;
use protocol::rebuild::RebuildStage;
use schema::{Key, Schema};
use std::collections::{BTreeMap, BTreeSet};

/// The datacenters of a ring.
#[derive(Debug, Clone)]
pub struct RingLayout {
    own: String,
    joins: bool,
    plain: Vec<(String, u32)>,
    rival: Option<(String, Options)>,
}

impl RingLayout {
    /// A ring in which the simulated cluster is the datacenter `own`, and has its data.
    pub fn new(own: &str) -> Self {
        Self { own: own.to_owned(), joins: false, plain: Vec::new(), rival: None }
    }

    /// The simulated cluster joins the ring as a new datacenter instead, and needs a rebuild.
    #[must_use]
    pub fn joining(mut self) -> Self {
        self.joins = true;
        self
    }

    /// Adds a datacenter of nodes without pilots.
    #[must_use]
    pub fn with_plain(mut self, name: &str, nodes: u32) -> Self {
        self.plain.push((name.to_owned(), nodes));
        self
    }

    /// Sets the datacenter that is a second simulated cluster.
    #[must_use]
    pub fn with_rival(mut self, name: &str, options: Options) -> Self {
        self.rival = Some((name.to_owned(), options));
        self
    }
}

/// A fault between datacenters, or what a user does to the ring. Lengths are milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RingAction {
    /// The simulated cluster reaches no other datacenter. It does not shorten an earlier partition.
    Partition(u64),
    /// Schema changes do not pass between datacenters, while gossip does. It replaces an earlier delay.
    DelaySchema(u64),
    /// A node without a pilot bootstraps into this datacenter, regardless of the topology lock.
    Bootstrap(String, u64),
    /// A user lists the other datacenters in `ring.datacenters`, or takes them out. They are listed at first.
    List(bool),
    /// A user gives the simulated cluster replicas of the user keyspace, or takes them away.
    Replicate(bool),
}

/// What the driver has noted on a volume.
#[derive(Debug, Clone, Copy, Default)]
struct Notes {
    rebuild: Option<RebuildStage>,
    /// Whether a rebuild has streamed the user keyspace.
    streamed: bool,
    removal: bool,
}

/// One world's place in the ring.
#[derive(Clone)]
pub(super) struct Site {
    name: String,
    /// Empty in the rival, except while it runs.
    ring: WholeRing,
    rival: Option<Box<World>>,
    chance: Chance,
    lists_others: bool,
    /// By PVC.
    notes: BTreeMap<Uid, Notes>,
    /// The claim that each pilot process made last, and the schema that it read just after.
    last_claims: BTreeMap<Life, (ClaimId, Schema)>,
    /// Whether the user keyspace has replicas here.
    replicated: bool,
    /// The rows that were written while it had none.
    rows_elsewhere: BTreeSet<u32>,
    /// It has joined the ring, and no pod has been ready yet.
    is_new: bool,
    /// The cluster state has recorded the end of its removal.
    is_removed: bool,
}

impl Site {
    fn new(name: String, seed: u64) -> Self {
        Self {
            name,
            ring: WholeRing::default(),
            rival: None,
            chance: Chance::of(seed, "datacenters"),
            lists_others: true,
            notes: BTreeMap::new(),
            last_claims: BTreeMap::new(),
            replicated: true,
            rows_elsewhere: BTreeSet::new(),
            is_new: false,
            is_removed: false,
        }
    }

    fn notes_on(&self, claim: &Uid) -> Notes {
        self.notes.get(claim).copied().unwrap_or_default()
    }

    fn run_rival_until(&mut self, now: u64) {
        let Some(rival) = &mut self.rival else { return };
        rival.swap_ring(&mut self.ring);
        rival.run_until(now);
        rival.swap_ring(&mut self.ring);
    }
}

impl World {
    /// A new world whose cluster is one datacenter of this ring. All clusters must be of the default model.
    pub fn in_ring(options: Options, layout: RingLayout) -> Self {
        let mut site = Site::new(layout.own.clone(), options.seed);
        site.ring.piloted.push(layout.own.clone());
        if layout.joins {
            site.is_new = true;
            site.replicated = false;
            site.ring.first_schema = Schema::change(Key::UserReplicas(layout.own), 0, 0);
        }
        for (name, nodes) in layout.plain {
            for number in 0..nodes {
                site.ring.run(&name, &number.to_string(), RingStatus::Normal);
            }
        }
        if let Some((name, options)) = layout.rival {
            site.ring.piloted.push(name.clone());
            let other = Site::new(name, options.seed);
            let mut rival = Self::new(options);
            rival.states.ring.site = Some(other);
            site.rival = Some(Box::new(rival));
        }
        let mut world = Self::new(options);
        world.states.ring.site = Some(site);
        world
    }

    /// The second simulated cluster of the ring.
    pub fn rival(&self) -> Option<&Self> {
        self.site()?.rival.as_deref()
    }

    /// Carries an action out in the rival.
    pub fn act_in_rival(&mut self, action: &Action) {
        self.tell(format!("in the rival: {action}"));
        if let Some(rival) = self.rival_mut() {
            rival.act(action);
        }
    }

    /// Carries an action out on the ring.
    pub fn act_on_ring(&mut self, action: &RingAction) {
        self.tell(format!("in the ring: {action:?}"));
        let now = self.now;
        let Some(site) = &mut self.states.ring.site else { return };
        match action {
            RingAction::Partition(length) => {
                let until = site.ring.links.isolated.entry(site.name.clone()).or_default();
                *until = (now + length).max(*until);
            }
            RingAction::DelaySchema(length) => site.ring.links.schema_delayed_until = now + length,
            RingAction::Bootstrap(datacenter, length) => {
                let identity = format!("new-{}", site.ring.nodes.len());
                site.ring.run(datacenter, &identity, RingStatus::Joining).bootstraps_until = Some(now + length);
            }
            RingAction::List(listed) => site.lists_others = *listed,
            RingAction::Replicate(replicated) => self.alter_user_keyspace(*replicated),
        }
    }

    /// The datacenters of which some node's schema has a claim on the topology lock.
    pub fn lock_claimants(&self) -> BTreeSet<String> {
        let nodes = self.site().into_iter().flat_map(|site| site.ring.present());
        nodes.flat_map(|node| node.schema.claims()).map(|claim| claim.datacenter).collect()
    }

    /// The number of pods that are ready.
    pub fn ready_pods(&self) -> usize {
        self.pods.values().filter(|pod| pod.ready).count()
    }

    pub(super) fn turn_datacenters(&mut self) {
        self.copy_members_into_ring();
        self.note_rebuild_stages();
        let Some(site) = &mut self.states.ring.site else { return };
        site.run_rival_until(self.now);
        site.ring.advance(self.now, &mut site.chance);
        self.take_verdict_of_rival();
        self.judge_changing_datacenters();
        self.judge_first_readiness();
    }

    pub(super) fn heal_datacenters(&mut self) {
        let Some(site) = &mut self.states.ring.site else { return };
        site.ring.links = Links::default();
        if let Some(rival) = &mut site.rival {
            rival.heal();
        }
    }

    pub(super) fn lose_notes(&mut self, claim: &Uid) {
        if let Some(site) = &mut self.states.ring.site {
            site.notes.remove(claim);
        }
    }

    pub(super) fn is_partitioned_from_datacenters(&self) -> bool {
        self.site().is_some_and(|site| site.ring.links.is_isolated(self.now, &site.name))
    }

    fn site(&self) -> Option<&Site> {
        self.states.ring.site.as_ref()
    }

    fn rival_mut(&mut self) -> Option<&mut Self> {
        self.states.ring.site.as_mut()?.rival.as_deref_mut()
    }

    fn swap_ring(&mut self, ring: &mut WholeRing) {
        if let Some(site) = &mut self.states.ring.site {
            std::mem::swap(&mut site.ring, ring);
        }
    }

    /// A member whose process is down keeps its last status, until another member knows that it has left.
    fn copy_members_into_ring(&mut self) {
        let Some(site) = &mut self.states.ring.site else { return };
        for node in site.ring.nodes.values_mut().filter(|node| node.datacenter == site.name) {
            node.runs = false;
        }
        for process in self.databases.processes.values() {
            for (identity, _) in process.ring.iter().filter(|(_, line)| line.status == RingStatus::Left) {
                if let Some(node) = site.ring.nodes.get_mut(&host_id(&site.name, identity.as_str())) {
                    node.status = RingStatus::Left;
                }
            }
        }
        for process in self.databases.processes.values().filter(|process| !process.hangs(self.now)) {
            let status = match process.stage {
                Stage::Joining(_) | Stage::JoinFailed => RingStatus::Joining,
                Stage::Serving => RingStatus::Normal,
                Stage::Leaving(_) => RingStatus::Leaving,
                Stage::Announcing(_) | Stage::Left => RingStatus::Left,
                Stage::Starting(_) | Stage::Draining => continue,
            };
            site.ring.run(&site.name, process.identity.as_str(), status);
        }
    }

    /// The user runs the statement in another datacenter. Rows without replicas here are no longer this cluster's to keep.
    fn alter_user_keyspace(&mut self, replicated: bool) {
        let Some(site) = &mut self.states.ring.site else { return };
        let foreign = site.ring.nodes.iter().find(|(_, node)| node.runs && node.datacenter != site.name);
        let Some(host) = foreign.map(|(host, _)| host.clone()) else { return };
        let factor = if replicated { REPLICATION } else { 0 };
        site.ring.write(self.now, &mut site.chance, &host, Key::UserReplicas(site.name.clone()), factor);
        site.replicated = replicated;
        if !replicated {
            self.rows.forget(|_| true);
            for data in self.volumes.values_mut().filter_map(|volume| volume.data.as_mut()) {
                data.rows.clear();
            }
        }
    }
}
