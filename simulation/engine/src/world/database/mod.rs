//! The databases of a run: the processes and volumes that all models share, and one folder for each model.
//!
//! A model implements `DatabaseModel` and has a line in `registry.rs`. Code outside its folder reaches it only through that trait.

pub mod backups;
pub(super) mod client;
pub mod consensus;
mod elasticsearch;
mod etcd;
pub(super) mod jobs;
pub(super) mod kind;
pub(crate) mod maintenance;
pub(super) mod model;
mod mongodb;
mod mysql;
pub(super) mod plain;
mod postgresql;
pub(super) mod registry;
mod ring;
pub(super) mod running;
pub mod versions;

pub use kind::Kind;
pub use registry::Model;
pub use ring::{RingAction, RingLayout};

use super::chance::Chance;
use consensus::Directory;
use litemap::LiteMap;
use protocol::database::{DatabasePhase, DatabaseState, Progress, RingMember, RingStatus};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use versions::Written;

/// A peer whose heartbeat has not grown for so long is down.
pub(super) const DOWN_AFTER: u64 = 6_000;
/// A joining member that died is forgotten after so long.
pub(super) const FORGOTTEN_AFTER: u64 = 30_000;
/// A joiner that finds no seed gives up after so long.
pub(super) const SEEDS_WITHIN: u64 = 30_000;
/// Copies of every piece of data.
pub const REPLICATION: u32 = 3;
/// After a cut, streams need so long to go on.
pub(super) const STREAMS_AGAIN: u64 = 2_000;

/// What a database leaves on its volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Data {
    /// Who it is.
    pub identity: DatabaseIdentity,
    /// It has been a full member.
    pub bootstrapped: bool,
    /// It has left, and would refuse to come up again.
    pub decommissioned: bool,
    /// The truth, whatever its disk says: others hold its part now, and it has not served since.
    pub handed_over: bool,
    /// Whose part it has taken over, if anybody's.
    pub replaced: Option<DatabaseIdentity>,
    /// Full members it knew.
    pub peers: BTreeSet<DatabaseIdentity>,
    /// The numbers of the rows that it holds.
    pub rows: BTreeSet<u32>,
    /// What lies there of a log, where the database is one that keeps one.
    pub log: Option<Directory>,
    /// Which releases have written it.
    pub written: Written,
}

impl Data {
    /// What lies on the volume of a member that has just begun.
    pub fn new(identity: DatabaseIdentity, log: Option<Directory>) -> Self {
        Self {
            identity,
            bootstrapped: false,
            decommissioned: false,
            handed_over: false,
            replaced: None,
            peers: BTreeSet::new(),
            rows: BTreeSet::new(),
            log,
            written: Written::default(),
        }
    }

    /// It owns its part: it has taken it over, and has not handed it over for good.
    pub fn is_full_member(&self) -> bool {
        self.bootstrapped && !self.decommissioned && !self.handed_over
    }
}

/// The name of a member, and the address of its pod.
pub type Seed = (PilotName, Uid);

/// `pod@uid`, as seeds are written.
pub(crate) fn seed(text: &str) -> Option<Seed> {
    let (name, uid) = text.split_once('@')?;
    Some((PilotName::parse(name).ok()?, Uid::new(uid)))
}

/// How a database is started, as the driver writes it into the command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Start {
    /// With nobody but itself as seed.
    Founder,
    /// With these members as seeds.
    Joiner(Vec<Seed>),
    /// As before, with these others and itself as seeds.
    Returner(Vec<Seed>),
    /// As the member of this identity, which the others have added already.
    Added(DatabaseIdentity, Vec<Seed>),
    /// With these members as seeds, to take over the part of this one, whose data is lost.
    Replacer(DatabaseIdentity, Vec<Seed>),
}

impl Start {
    /// Those that it is given; none where it founds.
    fn seeds(&self) -> Option<&[Seed]> {
        match self {
            Self::Founder => None,
            Self::Joiner(seeds) | Self::Returner(seeds) | Self::Added(_, seeds) | Self::Replacer(_, seeds) => {
                Some(seeds)
            }
        }
    }
}

/// Where a process stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Comes up until then.
    Starting(u64),
    /// Streams until then.
    Joining(u64),
    /// What it streamed broke off: it runs and owns nothing, until it is started again.
    JoinFailed,
    /// Serves.
    Serving,
    /// Streams its data away until then.
    Leaving(u64),
    /// Has left, and makes sure until then that all others hear of it.
    Announcing(u64),
    /// Has left.
    Left,
    /// Said that it stops.
    Draining,
}

/// What one process knows of one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Line {
    pub(super) status: RingStatus,
    /// Orders what a member said of itself.
    pub(super) version: u64,
    pub(super) beat: u64,
    /// When the heartbeat was last seen to grow.
    pub(super) grew: Option<u64>,
    pub(super) since: u64,
}

/// One running database process.
#[derive(Debug, Clone)]
pub struct Process {
    /// The volume it runs on.
    pub claim: Uid,
    /// Who it is.
    pub identity: DatabaseIdentity,
    /// Where it stands.
    pub stage: Stage,
    pub(super) start: Start,
    /// It is one of its own seeds: it comes up also where it finds nobody.
    pub(super) seeds_itself: bool,
    pub(super) bootstrapped: bool,
    pub(super) began: u64,
    /// When it is stopped: then it says nothing and hears nothing.
    pub(super) stopped: Range<u64>,
    /// Until when it has another schema than the others.
    pub(super) other_schema: u64,
    pub(super) ring: LiteMap<DatabaseIdentity, Line>,
    /// Who is in it, or as what, has changed since that was written to its disk.
    pub(super) changed: bool,
}

/// What a process did by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Turn {
    /// It ended with this exit code.
    Exit(i32),
    /// It began to stream data in.
    Joining,
    /// It serves.
    Serving,
    /// It has taken its part over, and serves.
    Joined,
    /// It hands over what it holds; when all of it has arrived, it announces that it has left.
    HandsOver,
    /// It has left.
    Left,
}

/// What broke off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokenOff {
    /// A join.
    Join,
    /// A leave: its program ends with an error.
    Leave,
}

/// All processes that run, by the pod they run in.
#[derive(Debug, Clone)]
pub struct Databases {
    /// The running ones.
    pub processes: BTreeMap<PilotName, Process>,
    chance: Chance,
    minted: u64,
}

impl Databases {
    /// None yet.
    pub fn new(seed: u64) -> Self {
        Self { processes: BTreeMap::new(), chance: Chance::of(seed, "database"), minted: 0 }
    }

    /// Begins to leave; false where it does not serve.
    pub fn leave(&mut self, now: u64, pod: &PilotName) -> bool {
        let length = self.chance.between(5_000, 60_000);
        let Some(process) = self.processes.get_mut(pod) else { return false };
        if process.stage != Stage::Serving {
            return false;
        }
        process.stage = Stage::Leaving(now + length);
        process.say(now, RingStatus::Leaving);
        true
    }

    /// What it streams breaks off: a leave has failed and it serves as before, a join stands still. Tells which.
    pub fn break_off(&mut self, now: u64, pod: &PilotName) -> Option<BrokenOff> {
        let process = self.processes.get_mut(pod)?;
        match process.stage {
            Stage::Leaving(_) => {
                process.stage = Stage::Serving;
                process.say(now, RingStatus::Normal);
                Some(BrokenOff::Leave)
            }
            Stage::Joining(_) => {
                process.stage = Stage::JoinFailed;
                Some(BrokenOff::Join)
            }
            Stage::Starting(_)
            | Stage::JoinFailed
            | Stage::Serving
            | Stage::Announcing(_)
            | Stage::Left
            | Stage::Draining => None,
        }
    }

    /// The process is stopped (SIGSTOP) and goes on later.
    pub fn hang(&mut self, now: u64, pod: &PilotName, length: u64) {
        if let Some(process) = self.processes.get_mut(pod) {
            let since = if process.hangs(now) { process.stopped.start } else { now };
            process.stopped = since..process.stopped.end.max(now + length);
        }
    }

    /// The schema is changed, and this one hears of it only so much later. (Who starts reads it from the others.)
    pub fn change_schema(&mut self, now: u64, pod: &PilotName, length: u64) {
        if let Some(process) = self.processes.get_mut(pod) {
            process.other_schema = process.other_schema.max(now + length);
        }
    }

    /// Those that were stopped go on, and all have the same schema.
    pub fn heal(&mut self) {
        for process in self.processes.values_mut() {
            process.stopped = 0..0;
            process.other_schema = 0;
        }
    }

    /// The leave program was killed: what streams goes on in the database.
    pub fn drain(&mut self, now: u64, pod: &PilotName) {
        if let Some(process) = self.processes.get_mut(pod)
            && matches!(process.stage, Stage::Serving | Stage::Leaving(_))
        {
            if process.stage == Stage::Serving {
                process.say(now, RingStatus::Shutdown);
            }
            process.stage = Stage::Draining;
        }
    }

    /// Members that own data, by their own account.
    pub fn serving(&self) -> usize {
        self.processes.values().filter(|p| p.stage == Stage::Serving).count()
    }
}

impl Process {
    /// One that starts now and is `ready` later. It needs nobody to come up, and knows nobody yet.
    pub(super) fn starting(
        now: u64,
        ready: u64,
        claim: &Uid,
        identity: DatabaseIdentity,
        bootstrapped: bool,
        start: Start,
    ) -> Self {
        Self {
            claim: claim.clone(),
            identity,
            stage: Stage::Starting(ready),
            start,
            seeds_itself: true,
            bootstrapped,
            began: now,
            stopped: 0..0,
            other_schema: 0,
            ring: LiteMap::new(),
            changed: false,
        }
    }

    /// Whose part it takes over.
    pub(crate) fn replaces(&self) -> Option<&DatabaseIdentity> {
        match &self.start {
            Start::Replacer(lost, _) => Some(lost),
            Start::Founder | Start::Joiner(_) | Start::Returner(_) | Start::Added(..) => None,
        }
    }

    fn say(&mut self, now: u64, status: RingStatus) {
        let line = Line { status, version: now + 1, beat: now, grew: Some(now), since: now };
        self.ring.insert(self.identity.clone(), line);
        self.changed = true;
    }

    /// A person takes a member that is gone for good out of the ring (`nodetool removenode`).
    pub(crate) fn removes(&mut self, now: u64, gone: &DatabaseIdentity) {
        self.says_left(now, Some(gone));
        self.changed = true;
    }

    /// That this one has the tokens says of the other who had them that he is gone, wherever it is heard, and again at each start.
    fn says_left(&mut self, now: u64, replaced: Option<&DatabaseIdentity>) {
        if let Some(line) = replaced.and_then(|lost| self.ring.get_mut(lost)) {
            line.status = RingStatus::Left;
            line.version = now + 1;
        }
    }

    /// Whether this one is a member in its ring.
    pub fn knows(&self, identity: &DatabaseIdentity) -> bool {
        self.ring.get(identity).is_some_and(|l| l.status != RingStatus::Left)
    }

    /// It is stopped.
    pub fn hangs(&self, now: u64) -> bool {
        self.stopped.contains(&now)
    }

    /// Whether it has been stopped for so long that everybody holds it down.
    pub fn hangs_for_long(&self, now: u64) -> bool {
        self.hangs(now) && now > self.stopped.start + DOWN_AFTER
    }

    /// One look of the driver.
    pub fn look(&self, now: u64) -> DatabaseState {
        if self.hangs(now) {
            // Who has never answered may be about to.
            let starts = matches!(self.stage, Stage::Starting(_));
            return DatabaseState::bare(if starts { DatabasePhase::Starting } else { DatabasePhase::Unresponsive });
        }
        let phase = match self.stage {
            Stage::Starting(_) => DatabasePhase::Starting,
            Stage::Joining(_) => DatabasePhase::Joining,
            Stage::JoinFailed => DatabasePhase::JoinFailed,
            Stage::Serving => DatabasePhase::Serving,
            Stage::Leaving(_) | Stage::Announcing(_) => DatabasePhase::Leaving,
            Stage::Left => DatabasePhase::Left,
            Stage::Draining => DatabasePhase::Draining,
        };
        let mut state = DatabaseState::bare(phase);
        if matches!(self.stage, Stage::Starting(_)) {
            return state;
        }
        state.identity = Some(self.identity.clone());
        state.version = Some("model".to_owned());
        state.schema_agreed = Some(now >= self.other_schema);
        state.replication = Some(REPLICATION);
        state.streaming = match self.stage {
            Stage::Joining(until) | Stage::Leaving(until) => {
                Some(Progress { done: 60_000u64.saturating_sub(until.saturating_sub(now)), total: 60_000 })
            }
            Stage::Starting(_)
            | Stage::JoinFailed
            | Stage::Serving
            | Stage::Announcing(_)
            | Stage::Left
            | Stage::Draining => None,
        };
        let line = |(identity, line): (&DatabaseIdentity, &Line)| {
            let silent = line.grew.map(|at| now.saturating_sub(at));
            let up = match silent {
                _ if line.status == RingStatus::Shutdown => Some(false),
                Some(silent) => Some(silent < DOWN_AFTER),
                None => (now > line.since + DOWN_AFTER).then_some(false),
            };
            RingMember { identity: identity.clone(), status: line.status, up }
        };
        state.ring = Some(self.ring.iter().map(line).collect());
        state
    }
}
