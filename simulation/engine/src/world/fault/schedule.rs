//! Faults as a list of timed actions drawn from a seed: a failing run shrinks by leaving actions out.

use super::front::Door;
use crate::world::chance::Chance;
use crate::world::cluster::{CRASHES, HANGS, NO_IMAGE};
use crate::world::database::Model;
use crate::world::database::consensus::CutCall;
use crate::world::racks::{Meddling, Sizes};
use std::fmt;

/// Whom a fault meets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Whom {
    /// The pod of this ordinal.
    Ordinal(u32),
    /// Whoever believes that it coordinates then; the pod of ordinal 0 where nobody does.
    Coordinator,
    /// Whoever's write was committed last, renewals of the Lease aside.
    Writer,
}

/// One thing that goes wrong, or that a user does. Lengths are milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// The agent's process is killed; its container is started again.
    KillAgent(Whom),
    /// The agent's process is stopped (SIGSTOP) and goes on later.
    Pause(Whom, u64),
    /// These pods hear nothing of the others, nor their databases of theirs.
    Cut(Vec<u32>, u64),
    /// These pairs of pods do not hear each other, nor do their databases; whoever is in no pair hears all.
    Part(Vec<(u32, u32)>, u64),
    /// This pod's agent does not reach the API.
    CutApi(Whom, u64),
    /// Nobody reaches the API.
    ApiOutage(u64),
    /// Requests fare badly, so many in a thousand.
    ApiFates(u64, u64),
    /// The next write of this pilot, but to the Lease, reaches the API only so much later.
    HoldWrite(Whom, u64),
    /// Somebody deletes the Lease.
    DeleteLease,
    /// Somebody empties the Lease.
    EmptyLease,
    /// Somebody deletes the record, or the Lease with it.
    DeleteRecord {
        /// The Lease, too.
        lease: bool,
    },
    /// Somebody sets the wall clock of a pod's machine.
    WallJump(u32, i64),
    /// A user sets the size.
    Scale(u32),
    /// A user sets the size in the cluster's document, or takes that field out of it.
    Declare(Option<u32>),
    /// A user names these racks in the cluster's document after the first, by their numbers from 1.
    Racks(Vec<usize>),
    /// A user lists pools of these sizes in the cluster resource.
    Pools(Sizes),
    /// Somebody does this to the set of a further rack.
    ToRack(usize, Meddling),
    /// Somebody gives the clients' Service another selector.
    Drift {
        /// Or deletes it.
        deleted: bool,
    },
    /// A user deletes a pod.
    DeletePod(u32),
    /// A user drains the node of a pod, and lets it take pods again so much later.
    Drain(u32, u64),
    /// A user deletes a pod by force, or its kubelet works from an old list: what runs there stands still for so long and then goes on for so
    /// long, beside the next pod of that name.
    DeleteByForce(u32, u64, u64),
    /// Somebody makes a pod by hand under a name that the set has not used yet.
    ForeignPod(u32),
    /// The database process is killed.
    KillDatabase(u32),
    /// A user changes the pod template, to this version of it.
    Template(u32),
    /// A user sets another image for the pilots, of this version.
    PilotImage(u32),
    /// A user brings pilots into the template of a set whose databases ran without, or takes them out again.
    Pilots(bool),
    /// The agent's process is killed, and what it remembers on its volume is gone.
    LoseMemory(u32),
    /// The agent's process is killed, and what it remembers is replaced by an older copy of it.
    RollBackMemory(u32),
    /// This pod hears nothing of the others, while they hear it.
    Deaf(u32, u64),
    /// What these two pods say over their stream stands still; gossip goes on.
    Clog(u32, u32, u64),
    /// The next write of this pilot, but to the Lease, is done, and the answer is lost.
    LoseReply(Whom),
    /// The database process is stopped (SIGSTOP) and goes on later.
    HangDatabase(u32, u64),
    /// A user changes the schema, and the database of this pod takes so long to hear of it.
    ChangeSchema(u32, u64),
    /// What the database streams for its join or leave breaks off.
    FailMove(u32),
    /// The disk with this pod's volume is lost; the claim stays.
    LoseVolume(u32),
    /// The same, and a user deletes the claim: the pod gets another one.
    LoseClaim(u32),
    /// A person approves what the record asks for.
    Approve,
    /// What this pilot reads of the API stands still: the front end that it reads through has lost touch.
    StaleReads(Whom, u64),
    /// Of one kind of object only: each has a cache of its own.
    StaleObjects(Whom, Door, u64),
    /// Of two front ends one has lost touch, and what this pilot asks goes to the one and to the other.
    LaggingFront(Whom, u64),
    /// What this pilot reads stands still, and soon its process is killed: the next one reads the same.
    StaleRestart(Whom, u64),
    /// The API's own store has no quorum: everybody reads what was so then, and nothing can be written.
    NoStoreQuorum(u64),
    /// Writes to such objects are refused: by an admission webhook, a quota, a Role that was changed.
    Refuse(Door, u64),
    /// An admission webhook delays writes to such objects by the first duration, for the second duration. As on a real API
    /// server, a write is cancelled if its client gives up meanwhile.
    SlowWrites(Door, u64, u64),
    /// Answers to reads of such objects are delayed by the first duration, for the second duration.
    SlowReads(Door, u64, u64),
    /// The power of a pod's node is cut, and comes back later.
    LoseNode(u32, u64),
    /// Somebody takes every annotation off the set, its pods and its claims.
    Strip,
    /// A user lets so many pods be unavailable.
    Budget(u32),
    /// Somebody makes a second budget for the same pods, or takes it away again.
    SecondBudget(bool),
    /// A user deletes the set with everything under that name, and makes another one of the same name.
    Recreate(u32),
    /// The next call of this kind that changes members is cut there.
    CutMemberCall(CutCall),
    /// The disk of this pod is filled beyond the high watermark of Elasticsearch.
    FillDisk(u32, u64),
    /// A user sets `number_of_replicas` of one index of Elasticsearch.
    Replicas(u32),
}

impl Action {
    /// The pods that it names.
    pub(crate) fn pods_mut(&mut self) -> Vec<&mut u32> {
        match self {
            Self::KillAgent(whom)
            | Self::Pause(whom, _)
            | Self::CutApi(whom, _)
            | Self::HoldWrite(whom, _)
            | Self::LoseReply(whom)
            | Self::StaleReads(whom, _)
            | Self::StaleObjects(whom, ..)
            | Self::LaggingFront(whom, _)
            | Self::StaleRestart(whom, _) => match whom {
                Whom::Ordinal(pod) => vec![pod],
                Whom::Coordinator | Whom::Writer => Vec::new(),
            },
            Self::Cut(side, _) => side.iter_mut().collect(),
            Self::Part(pairs, _) => pairs.iter_mut().flat_map(|(one, other)| [one, other]).collect(),
            Self::Clog(one, other, _) => vec![one, other],
            Self::WallJump(pod, _)
            | Self::DeletePod(pod)
            | Self::Drain(pod, _)
            | Self::DeleteByForce(pod, ..)
            | Self::ForeignPod(pod)
            | Self::KillDatabase(pod)
            | Self::LoseMemory(pod)
            | Self::RollBackMemory(pod)
            | Self::Deaf(pod, _)
            | Self::HangDatabase(pod, _)
            | Self::ChangeSchema(pod, _)
            | Self::FailMove(pod)
            | Self::LoseVolume(pod)
            | Self::LoseClaim(pod)
            | Self::LoseNode(pod, _)
            | Self::FillDisk(pod, _) => vec![pod],
            Self::ApiOutage(_)
            | Self::ApiFates(..)
            | Self::DeleteLease
            | Self::EmptyLease
            | Self::DeleteRecord { .. }
            | Self::Scale(_)
            | Self::Declare(_)
            | Self::Racks(_)
            | Self::Pools(_)
            | Self::ToRack(..)
            | Self::Drift { .. }
            | Self::Template(_)
            | Self::PilotImage(_)
            | Self::Pilots(_)
            | Self::Approve
            | Self::NoStoreQuorum(_)
            | Self::Refuse(..)
            | Self::SlowWrites(..)
            | Self::SlowReads(..)
            | Self::Strip
            | Self::Budget(_)
            | Self::SecondBudget(_)
            | Self::Recreate(_)
            | Self::CutMemberCall(_)
            | Self::Replicas(_) => Vec::new(),
        }
    }

    /// The family it belongs to: whole families are left out of half of the runs.
    pub fn family(&self) -> &'static str {
        match self {
            Self::KillAgent(_) => "kill",
            Self::Pause(..) => "pause",
            Self::Cut(..) | Self::CutApi(..) => "cut",
            Self::Part(..) => "part",
            Self::Deaf(..) => "deaf",
            Self::Clog(..) => "clog",
            Self::LoseReply(_) => "reply",
            Self::HangDatabase(..) => "hang",
            Self::ChangeSchema(..) => "schema",
            Self::FailMove(_) => "move",
            Self::LoseVolume(_) | Self::LoseClaim(_) => "disk",
            Self::Approve => "approval",
            Self::ApiOutage(_) => "outage",
            Self::ApiFates(..) => "fates",
            Self::HoldWrite(..) => "held",
            Self::DeleteLease | Self::EmptyLease => "lease",
            Self::DeleteRecord { .. } => "record",
            Self::WallJump(..) => "wall",
            Self::Scale(_) | Self::Declare(_) | Self::Pools(_) => "scale",
            Self::Racks(_) | Self::ToRack(..) => "racks",
            Self::Drift { .. } => "drift",
            Self::DeletePod(_) | Self::Drain(..) => "delete",
            Self::DeleteByForce(..) => "force",
            Self::ForeignPod(_) => "foreign",
            Self::KillDatabase(_) => "database",
            Self::Template(NO_IMAGE) => "image",
            Self::Template(CRASHES | HANGS) => "settings",
            Self::Template(_) => "template",
            Self::Pilots(_) => "pilots",
            Self::PilotImage(_) => "pilot image",
            Self::LoseMemory(_) | Self::RollBackMemory(_) => "memory",
            Self::StaleReads(..) | Self::StaleObjects(..) | Self::LaggingFront(..) | Self::StaleRestart(..) => "stale",
            Self::NoStoreQuorum(_) => "store",
            Self::Refuse(..) => "refuse",
            Self::SlowWrites(..) | Self::SlowReads(..) => "slow",
            Self::LoseNode(..) => "node",
            Self::Strip => "strip",
            Self::Budget(_) | Self::SecondBudget(_) => "budget",
            Self::Recreate(_) => "recreate",
            Self::CutMemberCall(_) => "call",
            Self::FillDisk(..) => "watermark",
            Self::Replicas(_) => "replicas",
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

pub use crate::world::database::kind::families::*;

/// Timed actions, in order of time.
pub type Schedule = Vec<(u64, Action)>;

/// What is drawn. Each family from a generator of its own: one more changes nothing of the others.
pub const FAMILIES: [&str; 25] = [
    "kill", "pause", "cut", "outage", "fates", "held", "lease", "wall", "scale", "delete", "database", "memory",
    "template", "deaf", "clog", "reply", "hang", "move", "disk", "image", "stale", "store", "refuse", "strip", "node",
];

/// Faults that are rarer than those of the families: in runs that have them a few.
pub fn draw_rarer(seed: u64, members: u32, end: u64) -> Schedule {
    let mut chance = Chance::of(seed, "rarer faults");
    let many = chance.between(1, 6);
    let mut schedule = Schedule::new();
    for _ in 0..many {
        let at = chance.between(5_000, end.max(5_001));
        let ordinal = u32::try_from(chance.below(u64::from(members))).unwrap_or(0);
        let whom = if chance.happens(500) { Whom::Coordinator } else { Whom::Ordinal(ordinal) };
        let length = chance.between(2_000, 90_000);
        let action = match chance.below(6) {
            // Two sides, and one whom both hear.
            0 => {
                let sides: Vec<bool> = (0..members).map(|_| chance.happens(500)).collect();
                let side = |ordinal: u32| usize::try_from(ordinal).ok().and_then(|at| sides.get(at).copied());
                let pairs = (0..members).flat_map(|a| (0..a).map(move |b| (b, a)));
                let apart = |(a, b): &(u32, u32)| *a != ordinal && *b != ordinal && side(*a) != side(*b);
                Action::Part(pairs.filter(apart).collect(), length)
            }
            1 => {
                let further = u32::try_from(chance.between(1, u64::from(members.max(2)) - 1)).unwrap_or(1);
                Action::Part(vec![(ordinal, (ordinal + further) % members.max(2))], length)
            }
            2 => {
                let frozen = if chance.happens(500) { chance.between(5_000, 200_000) } else { 0 };
                Action::DeleteByForce(ordinal, frozen, length)
            }
            3 => Action::StaleObjects(whom, *chance.pick(&Door::ALL).unwrap_or(&Door::Record), length),
            4 => Action::LaggingFront(whom, length),
            _ => Action::StaleRestart(whom, length + 20_000),
        };
        schedule.push((at, action));
    }
    schedule
}

/// Changes of the schema: now and then one comes as somebody joins or leaves.
pub fn draw_schemas(seed: u64, members: u32, end: u64) -> Schedule {
    let mut chance = Chance::of(seed, "schemas");
    let mut change = || {
        let ordinal = u32::try_from(chance.below(u64::from(members))).unwrap_or(0);
        let at = chance.between(5_000, end.max(5_001));
        (at, Action::ChangeSchema(ordinal, chance.between(2_000, 60_000)))
    };
    (0..8).map(|_| change()).collect()
}

/// Draws a schedule of these families for a run of `members` pods whose faults end at `end`.
pub fn draw(seed: u64, members: u32, end: u64, families: &[&str]) -> Schedule {
    let mut schedule: Schedule = Vec::new();
    let many = u64::from(members);
    for family in families.iter().copied() {
        let mut chance = Chance::of(seed, family);
        // A lost disk ends in most runs with a member that waits for a person: it is rarer than the others.
        if chance.happens(if family == "disk" { 900 } else { 500 }) {
            continue;
        }
        // The mean pause between two of a kind, drawn as well, so that quiet and wild runs both come up.
        let mean = chance.between(20_000, 120_000);
        let mut at = chance.between(5_000, 60_000);
        while at < end {
            let whom = |chance: &mut Chance| {
                if chance.happens(500) {
                    Whom::Coordinator
                } else {
                    Whom::Ordinal(u32::try_from(chance.below(many)).unwrap_or(0))
                }
            };
            let ordinal = |chance: &mut Chance| u32::try_from(chance.below(many)).unwrap_or(0);
            let action = match family {
                "kill" => Action::KillAgent(whom(&mut chance)),
                "pause" => Action::Pause(whom(&mut chance), chance.between(500, 40_000)),
                "cut" if chance.happens(300) => Action::CutApi(whom(&mut chance), chance.between(3_000, 60_000)),
                "cut" => {
                    let side = (0..members).filter(|_| chance.happens(400)).collect();
                    Action::Cut(side, chance.between(1_000, 60_000))
                }
                "outage" => Action::ApiOutage(chance.between(1_000, 60_000)),
                "fates" => Action::ApiFates(chance.between(10, 300), chance.between(5_000, 90_000)),
                "held" => Action::HoldWrite(whom(&mut chance), chance.between(2_500, 120_000)),
                "lease" if chance.happens(500) => Action::DeleteLease,
                "lease" => Action::EmptyLease,
                "wall" => {
                    let by = i64::try_from(chance.below(1_200_000)).unwrap_or(0) - 600_000;
                    Action::WallJump(ordinal(&mut chance), by)
                }
                "scale" => Action::Scale(u32::try_from(chance.between(2, many + 2)).unwrap_or(3)),
                "delete" => Action::DeletePod(ordinal(&mut chance)),
                "template" => Action::Template(u32::try_from(chance.below(3)).unwrap_or(0)),
                "memory" if chance.happens(500) => Action::LoseMemory(ordinal(&mut chance)),
                "memory" => Action::RollBackMemory(ordinal(&mut chance)),
                "deaf" => Action::Deaf(ordinal(&mut chance), chance.between(1_000, 60_000)),
                "clog" => Action::Clog(ordinal(&mut chance), ordinal(&mut chance), chance.between(1_000, 60_000)),
                "reply" => Action::LoseReply(whom(&mut chance)),
                "hang" => Action::HangDatabase(ordinal(&mut chance), chance.between(2_000, 60_000)),
                "move" => Action::FailMove(ordinal(&mut chance)),
                "disk" => Action::LoseVolume(ordinal(&mut chance)),
                "image" => Action::Template(if chance.happens(500) { NO_IMAGE } else { 0 }),
                "stale" => Action::StaleReads(whom(&mut chance), chance.between(5_000, 120_000)),
                "store" => Action::NoStoreQuorum(chance.between(5_000, 60_000)),
                "refuse" => {
                    let door = *chance.pick(&Door::ALL).unwrap_or(&Door::Record);
                    Action::Refuse(door, chance.between(5_000, 60_000))
                }
                "strip" => Action::Strip,
                "node" => Action::LoseNode(ordinal(&mut chance), chance.between(5_000, 500_000)),
                _ => match Model::all().find_map(|model| model.0.draw_fault(family, members, &mut chance)) {
                    Some(action) => action,
                    None => Action::KillDatabase(ordinal(&mut chance)),
                },
            };
            schedule.push((at, action));
            if family == "disk" {
                // One: with a second one lost data would be the user's to find.
                break;
            }
            at += chance.between(mean / 2, mean * 2);
        }
    }
    schedule.sort_by_key(|(at, _)| *at);
    schedule
}
