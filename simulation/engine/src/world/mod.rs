//! The deterministic simulator: pilots as in production, driven by one loop of events over models of everything else.
//!
//! One heap of (time, order, happening), ordered containers only, one generator per purpose, a clock per machine, faults
//! as a schedule. The oracle knows the true time and all state; pilots know what a pilot would.

mod agents;
mod api;
mod asked;
pub mod chance;
pub mod clock;
pub mod cluster;
pub mod database;
mod fault;
mod gossip;
mod invariant;
mod launchers;
pub mod load;
pub mod marks;
pub mod mass;
mod mesh;
pub mod moves;
pub mod noticed;
pub mod outcome;
mod pods;
mod pools;
mod prepared;
pub mod rack_rollout;
pub mod racks;
pub mod run;
pub mod story;
pub mod swarm;
mod volumes;

pub use database::{consensus, versions};
pub use fault::{front, plan, planted, schedule};
pub use invariant::{oracle, rule};

use agents::{Agent, Life};
use chance::Chance;
use clock::Clock;
use cluster::Cluster;
use database::model::DatabaseModel;
use database::{Databases, Model};
use marks::Marks;
use oracle::Oracle;
use pods::Pod;
use protocol::id::{DatabaseIdentity, PilotId, PilotName, Uid};
use protocol::time::Timestamp;
use racks::OnMachine;
use run::Options;
use schedule::{Action, Whom};
use serde_json::Value;
use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::sync::Arc;
use steps::durable::Durable;
use steps::event::{CallId, Event};
use steps::kubernetes::call::{Answer, Call};
use steps::launch::machine as launcher;
use steps::launch::memory::Memory;
use story::Story;
use volumes::Volume;

/// So long after its front end has lost touch a pilot is restarted that is to read through it, in milliseconds: the world has moved on.
const RESTARTED_AFTER: u64 = 20_000;

/// One request on its way to the API.
#[derive(Debug, Clone)]
pub(crate) struct Request {
    life: Life,
    from: PilotId,
    id: CallId,
    call: Box<Call>,
    /// Milliseconds until the answer is there, or no answer.
    answer_after: Option<u64>,
    /// It was held on purpose.
    held: bool,
    sent: invariant::members::Sent,
}

/// Something that happens at some time.
#[derive(Debug, Clone)]
pub(crate) enum Happening {
    /// A pilot's interval timer.
    Tick(Life),
    /// A pilot's next round of gossip.
    Gossip(Life),
    /// What one has told another arrives once more.
    Datagram(Life, Box<(gossip::Teller, gossip::Gossip)>),
    /// Its driver's next look at the database.
    Look(Life),
    /// Something reaches a pilot.
    Hear(Life, Box<Event>),
    /// A pilot waits no longer for this answer.
    Timeout(Life, CallId),
    /// A pilot's memory is on disk.
    Disk(Life, u64, Box<Durable>),
    /// The next message of this stream arrives.
    Pump(Life, Life),
    /// The other end of a stream is gone.
    Hangup(Life, Life),
    /// A stream that its dialler wants no more.
    Closed(Life, Life),
    /// Streams are made and given up.
    Streams,
    /// A request reaches the API.
    Request(Box<Request>),
    /// Something reaches a launcher.
    Launcher(PilotName, u64, Box<launcher::Event>),
    /// A launcher's memory is on disk.
    LauncherDisk(PilotName, u64, u64, Box<Memory>),
    /// An agent asks its launcher.
    Ask(Life, Option<u64>, Box<protocol::launcher::Ask>),
    /// Old data is moved aside.
    MoveAside(Life, u64),
    /// This agent's backup call ends.
    BackupCallEnds(Life),
    /// The piece of a job on this pod ends.
    PieceEnds(PilotName),
    /// One round of the databases' own gossip, and their turns.
    Ring,
    /// A step that the database model has scheduled between its turns.
    ModelStep,
    /// The controllers and kubelets work.
    Kubernetes,
    /// The client writes a row.
    Row,
    /// A driver or a leave program goes on, that changes members by calls.
    Errand(Box<consensus::Errand>),
    /// Such a call gets on.
    MemberCall(Box<consensus::Request>),
    /// An agent that was paused goes on.
    Resume(Life),
    /// The action of this number is due.
    Fault(usize),
    /// Something is done that follows from an action.
    Act(Box<Action>),
}

#[derive(Clone)]
struct Entry {
    at: u64,
    order: u64,
    happening: Happening,
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Entry {}

impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Entry {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.at, self.order).cmp(&(other.at, other.order))
    }
}

/// Generators by purpose.
#[derive(Clone)]
struct Chances {
    network: Chance,
    api: Chance,
    gossip: Chance,
    disk: Chance,
    kubelet: Chance,
    memory: Chance,
    rows: Chance,
}

/// What is broken just now.
#[derive(Clone, Default)]
struct Broken {
    /// Sides of partitions, and until when.
    cuts: Vec<(BTreeSet<u32>, u64)>,
    /// Pairs of pods that do not hear each other, and until when.
    parted: Vec<((u32, u32), u64)>,
    /// Pods to which nothing comes from the others, and until when.
    deaf: BTreeMap<u32, u64>,
    /// Pairs of pods between which streams stand still, and until when.
    clogs: Vec<((u32, u32), u64)>,
    /// Pods cut off from the API, and until when.
    api_cuts: BTreeMap<u32, u64>,
    outage_until: u64,
    /// So many requests in a thousand fare badly, until then.
    fates: (u64, u64),
    /// The next write of these lives is held for so long.
    held: BTreeMap<Life, u64>,
    /// The next write of these lives is done, and the answer is lost.
    replies_lost: BTreeSet<Life>,
    fronts: front::Fronts,
}

impl Broken {
    /// Whether anything is between this pod and the API, or wrong with that.
    fn hinders_calls(&self, now: u64, ordinal: u32) -> bool {
        now < self.outage_until.max(self.fates.1)
            || self.api_cuts.get(&ordinal).is_some_and(|until| now < *until)
            || !self.fronts.are_well(now)
    }

    /// Whether anything is between any two pods.
    fn hinders_streams(&self, now: u64) -> bool {
        self.cuts.iter().any(|(_, until)| now < *until)
            || self.deaf.values().any(|until| now < *until)
            || self.parted.iter().any(|(_, until)| now < *until)
            || self.clogs.iter().any(|(_, until)| now < *until)
    }
}

/// One run.
#[derive(Clone)]
pub struct World {
    options: Options,
    now: u64,
    order: u64,
    heap: BinaryHeap<Reverse<Entry>>,
    chances: Chances,
    clocks: BTreeMap<u32, Clock>,
    cluster: Cluster,
    volumes: BTreeMap<Uid, Volume>,
    pods: BTreeMap<PilotName, Pod>,
    agents: BTreeMap<Life, Agent>,
    /// Theirs, in order: a pilot among a thousand picks three of them twice a second.
    lives: Vec<Life>,
    /// Those that believed, when they heard something last, that they coordinate.
    leading: BTreeSet<Life>,
    links: BTreeMap<(Life, Life), mesh::Link>,
    databases: Databases,
    consensus: consensus::Consensus,
    model: &'static dyn DatabaseModel,
    states: database::registry::States,
    broken: Broken,
    nodes: fault::nodes::Nodes,
    sick_volumes: fault::volumes::SickVolumes,
    strays: fault::strays::Strays,
    /// When the pilot of this pod last held that life silent: only the oracle asks.
    held_silent: BTreeMap<(PilotName, PilotId), u64>,
    /// When each life last heard no other pilot. Only the oracle asks.
    lonely_at: BTreeMap<Life, u64>,
    next: u64,
    rescued: bool,
    excused: Option<String>,
    requests: u64,
    /// The record as a pilot has read it last: in a cluster of a thousand each reads the same, which names a thousand.
    record_read: Option<(Arc<Value>, Answer)>,
    writes_held: usize,
    /// Writes that were delayed have all reached the API by then.
    last_write_arrives: u64,
    held_answers: Vec<u16>,
    steps: plan::Steps,
    rows: database::client::Rows,
    pieces: database::jobs::RunningPieces,
    /// The backup destination.
    pub backups: database::backups::BackupModel,
    pub(crate) maintenance: database::maintenance::Maintenance,
    moves: moves::Moves,
    load: load::Load,
    watch: invariant::members::Watch,
    /// Who owned data on a disk that is lost.
    lost_identities: BTreeSet<DatabaseIdentity>,
    /// Nodes that a person has marked so.
    out_of_service: BTreeSet<String>,
    served: invariant::absence::Served,
    /// Pods whose pilot has given its word that the database may start there.
    permitted: BTreeSet<Uid>,
    /// Joiners whose streams have broken off.
    broken_joins: BTreeSet<DatabaseIdentity>,
    /// Rare paths that were taken.
    pub marks: Marks,
    /// What went wrong, if anything.
    pub oracle: Oracle,
    /// What happened.
    pub story: Story,
}

impl World {
    /// A world before anything has happened.
    pub fn new(options: Options) -> Self {
        let model = Model::from(options.database);
        Self::with_model(options, model)
    }

    /// A new world whose members run this model, whatever [`Options::database`] says.
    pub fn with_model(options: Options, model: Model) -> Self {
        let seed = options.seed;
        let mut clocks = Chance::of(seed, "clocks");
        let (slow, fast) = options.rates;
        let clocks = (0..options.members.max(64))
            .chain(racks::further_machines())
            .map(|ordinal| {
                let offset = clocks.between(1_000_000, 1_000_000_000);
                (ordinal, Clock::new(offset, clocks.between(slow, fast)))
            })
            .collect();
        let mut world = Self {
            now: 0,
            order: 0,
            heap: BinaryHeap::new(),
            chances: Chances {
                network: Chance::of(seed, "network"),
                api: Chance::of(seed, "api"),
                gossip: Chance::of(seed, "gossip"),
                disk: Chance::of(seed, "disk"),
                kubelet: Chance::of(seed, "kubelet"),
                memory: Chance::of(seed, "copies of memory"),
                rows: Chance::of(seed, "rows"),
            },
            clocks,
            cluster: Cluster::new(seed, options.members, options.grace, options.budget),
            volumes: BTreeMap::new(),
            pods: BTreeMap::new(),
            agents: BTreeMap::new(),
            lives: Vec::new(),
            leading: BTreeSet::new(),
            links: BTreeMap::new(),
            held_silent: BTreeMap::new(),
            lonely_at: BTreeMap::new(),
            databases: Databases::new(seed),
            consensus: consensus::Consensus::new(seed),
            model: model.0,
            states: database::registry::States::default(),
            broken: Broken::default(),
            nodes: fault::nodes::Nodes::default(),
            sick_volumes: fault::volumes::SickVolumes::default(),
            strays: fault::strays::Strays::default(),
            next: 0,
            rescued: false,
            excused: None,
            requests: 0,
            record_read: None,
            writes_held: 0,
            last_write_arrives: 0,
            held_answers: Vec::new(),
            steps: plan::Steps::default(),
            rows: database::client::Rows::default(),
            backups: Default::default(),
            moves: moves::Moves::default(),
            load: load::Load::default(),
            pieces: BTreeMap::new(),
            maintenance: Default::default(),
            watch: invariant::members::Watch::default(),
            lost_identities: BTreeSet::new(),
            out_of_service: BTreeSet::new(),
            served: invariant::absence::Served::default(),
            permitted: BTreeSet::new(),
            broken_joins: BTreeSet::new(),
            marks: Marks::default(),
            oracle: Oracle::new(options.planted),
            story: Story::new(options.aloud),
            options,
        };
        for (number, (at, _)) in world.options.schedule.clone().iter().enumerate() {
            world.at(*at, Happening::Fault(number));
        }
        if world.options.versions {
            // So that a user who sets it again later sets the same.
            world.cluster.change_template(0, versions::holding(0));
        }
        if world.options.prepared {
            world.prepare();
        }
        if let Some(kept) = world.options.document {
            let members = world.cluster.replicas().unwrap_or(0);
            world.cluster.make_document(0, members, kept);
        }
        if let Some(sizes) = world.options.pools {
            world.cluster.deploy_pools(sizes);
        } else if let Some(further) = &world.options.further_racks {
            world.cluster.deploy_racks(further, world.options.prepared, world.options.budget.is_some());
        }
        if world.options.adopts {
            world.prepare_without_pilots();
        }
        world.after(0, Happening::Kubernetes);
        world.after(100, Happening::Ring);
        world.after(50, Happening::Streams);
        world.after(1_000, Happening::Row);
        world
    }

    /// The true time in milliseconds.
    pub fn now(&self) -> u64 {
        self.now
    }

    /// Lets the time go on until then, or until something has gone wrong.
    pub fn run_until(&mut self, end: u64) {
        while self.oracle.verdict.is_none() {
            match self.heap.peek() {
                Some(Reverse(entry)) if entry.at <= end => {}
                Some(_) | None => break,
            }
            let Some(Reverse(entry)) = self.heap.pop() else { break };
            self.now = entry.at;
            self.story.mix(entry.at ^ (entry.order << 20));
            self.happen(entry.happening);
        }
        self.now = self.now.max(end);
    }

    fn happen(&mut self, happening: Happening) {
        match happening {
            Happening::Tick(life) => self.tick(life),
            Happening::Gossip(life) => self.gossip(life),
            Happening::Datagram(life, told) => self.hear_again(life, &told.0, &told.1),
            Happening::Look(life) => self.look(life),
            Happening::Hear(life, event) => self.hear(life, *event),
            Happening::Timeout(life, id) => self.timeout(life, id),
            Happening::Disk(life, number, durable) => self.on_disk(life, number, *durable),
            Happening::Pump(from, to) => self.pump(from, to),
            Happening::Hangup(gone, peer) => self.hangup(gone, peer),
            Happening::Closed(by, peer) => self.closed(by, peer),
            Happening::Streams => {
                self.tend_streams();
                self.after(250, Happening::Streams);
            }
            Happening::Request(request) => self.execute(*request),
            Happening::Launcher(pod, life, event) => {
                self.launcher_event(&self.strays.find(life, pod), life, *event);
            }
            Happening::LauncherDisk(pod, life, sequence, memory) => {
                self.launcher_on_disk(&self.strays.find(life, pod), life, sequence, *memory);
            }
            Happening::Ask(life, local, ask) => self.ask_launcher(life, local, *ask),
            Happening::MoveAside(life, local) => self.move_aside(life, local),
            Happening::BackupCallEnds(life) => self.end_backup_call(life),
            Happening::PieceEnds(pod) => self.end_piece(&pod),
            Happening::Ring => {
                self.turn_databases();
                self.after(500, Happening::Ring);
            }
            Happening::ModelStep => self.model.step(self),
            Happening::Kubernetes => {
                self.cluster.reconcile(self.now);
                self.kubelet();
                let pause = self.chances.kubelet.between(200, 400);
                self.after(pause, Happening::Kubernetes);
            }
            Happening::Row => self.write_row(),
            Happening::Errand(errand) => self.run_errand(&errand),
            Happening::MemberCall(request) => self.member_call(*request),
            Happening::Resume(life) => self.resume(life),
            Happening::Act(action) => self.act(&action),
            Happening::Fault(number) => {
                if let Some((_, action)) = self.options.schedule.get(number).cloned() {
                    self.act(&action);
                }
            }
        }
    }

    pub(crate) fn at(&mut self, at: u64, happening: Happening) {
        self.order += 1;
        self.heap.push(Reverse(Entry { at: at.max(self.now), order: self.order, happening }));
    }

    pub(crate) fn after(&mut self, wait: u64, happening: Happening) {
        self.at(self.now + wait, happening);
    }

    pub(crate) fn fresh(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    pub(crate) fn tell(&mut self, text: impl Into<String>) {
        self.story.tell(self.now, text.into());
    }

    pub(crate) fn clock(&self, pod: &PilotName) -> Clock {
        let ordinal = pod.machine().unwrap_or(0);
        self.clocks.get(&ordinal).cloned().unwrap_or_else(|| Clock::new(0, 1_000_000))
    }

    pub(crate) fn reads(&self, pod: &PilotName) -> Timestamp {
        self.clock(pod).read(self.now)
    }

    /// Whether what one pod sends arrives at the other.
    pub(crate) fn arrives(&self, from: &PilotName, to: &PilotName) -> bool {
        let (Some(from), Some(to)) = (from.machine(), to.machine()) else { return false };
        let cut =
            |(side, until): &(BTreeSet<u32>, u64)| self.now < *until && side.contains(&from) != side.contains(&to);
        let lost = |ordinal| self.nodes.is_lost(ordinal, self.now);
        !self.broken.cuts.iter().any(cut)
            && !self.broken.parted.iter().any(|parted| self.is_between(parted, from, to))
            && !lost(from)
            && !lost(to)
            && (from == to || self.broken.deaf.get(&to).is_none_or(|until| self.now >= *until))
    }

    /// Whether two pods hear each other.
    pub(crate) fn reaches(&self, a: &PilotName, b: &PilotName) -> bool {
        self.arrives(a, b) && self.arrives(b, a)
    }

    /// Whether what is said over a stream between them gets on.
    pub(crate) fn streams_flow(&self, a: &PilotName, b: &PilotName) -> bool {
        let (Some(one), Some(other)) = (a.machine(), b.machine()) else { return false };
        self.reaches(a, b) && !self.broken.clogs.iter().any(|clog| self.is_between(clog, one, other))
    }

    /// Whether this is in the way between these two now.
    fn is_between(&self, (pair, until): &((u32, u32), u64), one: u32, other: u32) -> bool {
        self.now < *until && *pair == (one.min(other), one.max(other))
    }

    /// Who is meant.
    fn whom(&self, whom: Whom) -> Option<Life> {
        let of = |ordinal: u32| self.agents.values().find(|a| a.place().machine() == Some(ordinal)).map(|a| a.life);
        match whom {
            Whom::Ordinal(ordinal) => of(ordinal),
            Whom::Coordinator => self.coordinators().last().map(|(life, _)| *life).or_else(|| of(0)),
            Whom::Writer => self.steps.last_writer(),
        }
    }

    /// The ordinal of who is meant.
    fn ordinal_of(&self, whom: Whom) -> Option<u32> {
        self.agents.get(&self.whom(whom)?)?.place().machine()
    }

    /// The one that coordinates; what is wrong where there is none, or another.
    pub(crate) fn sole_coordinator(&self) -> Result<(Life, u64), (oracle::Rule, String)> {
        let found = self.coordinators();
        if let [one] = found.as_slice() {
            return Ok(*one);
        }
        let epochs: Vec<String> = found.iter().map(|(_, epoch)| epoch.to_string()).collect();
        let why = format!("{} pilots coordinate (epochs {})", found.len(), epochs.join(", "));
        Err((oracle::Rule::Coordinator, why))
    }

    /// Lets the time go on until this holds; false when it does not within so many milliseconds.
    pub fn run_while_not(&mut self, within: u64, holds: impl Fn(&Self) -> bool) -> bool {
        let end = self.now + within;
        while self.now < end && self.oracle.verdict.is_none() {
            if holds(self) {
                return true;
            }
            let next = self.now + 20;
            self.run_until(next);
        }
        holds(self)
    }
}
