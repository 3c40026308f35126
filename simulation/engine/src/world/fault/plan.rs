//! Plans, enumerated instead of drawn: after each write of a workload, each thing that can go wrong there or that a user
//! may change their mind to. (Sieve's *intermediate state* and Acto's *declared state*, each for every step.)

use super::front::Door;
use super::schedule::{Action, Whom};
use crate::world::World;
use crate::world::agents::Life;
use crate::world::cluster::{CRASHES, HANGS, NO_IMAGE};
use crate::world::database::{Kind, Model};
use crate::world::invariant::oracle::Rule;
use crate::world::outcome::Outcome;
use crate::world::run::Options;
use policies::world::Kept;
use protocol::id::PilotName;
use protocol::record::OperationKind;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use steps::kubernetes::call::Call;

/// What a write that moved a workload on was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// The Lease was made, or passed to another life.
    LeaseTaken,
    /// The Lease was given back.
    LeaseReturned,
    /// The record was made, with the intent to found.
    RecordMade,
    /// The intent of a join was written, or went on.
    JoinIntent,
    /// The intent of a leave was written.
    LeaveIntent,
    /// The leave was granted.
    LeaveGranted,
    /// The intent of a restart was written.
    RestartIntent,
    /// The record was written without an intent.
    RecordRests,
    /// The set was stamped.
    SetStamped,
    /// The size was set.
    SizeSet,
    /// A claim was marked.
    ClaimMarked,
    /// A pod was stamped.
    PodStamped,
    /// A pod was evicted.
    PodEvicted,
    /// A pilot was given another image.
    ImageGiven,
    /// A pilot wrote its memory, and has not heard so yet.
    MemoryKept,
    /// The coordinator gave an order.
    OrderGiven,
    /// A pilot asked its launcher or its database for something.
    MemberAsked,
}

impl Step {
    /// Those that write to the API.
    pub const WRITES: [Self; 14] = [
        Self::LeaseTaken,
        Self::LeaseReturned,
        Self::RecordMade,
        Self::JoinIntent,
        Self::LeaveIntent,
        Self::LeaveGranted,
        Self::RestartIntent,
        Self::RecordRests,
        Self::SetStamped,
        Self::SizeSet,
        Self::ClaimMarked,
        Self::PodStamped,
        Self::PodEvicted,
        Self::ImageGiven,
    ];
    /// Those elsewhere. There a process is cut off in the middle of what it does.
    pub const ELSEWHERE: [Self; 3] = [Self::MemoryKept, Self::OrderGiven, Self::MemberAsked];

    /// What this write was, where it is one; `before` is the epoch that its object was stamped with. Renewals of the
    /// Lease and Events move nothing on.
    pub(crate) fn of(call: &Call, before: Option<u64>) -> Option<Self> {
        #[expect(clippy::wildcard_enum_match_arm, reason = "most calls are no step")]
        match call {
            Call::ReplaceLease { content, .. } if content.holder.is_none() => Some(Self::LeaseReturned),
            Call::ReplaceLease { content, .. } => (before != Some(content.epoch.0)).then_some(Self::LeaseTaken),
            Call::CreateLease(_) => Some(Self::LeaseTaken),
            Call::CreateRecord(_) => Some(Self::RecordMade),
            Call::ReplaceRecord(_, record) => Some(match record.intent.as_ref().map(|i| &i.kind) {
                Some(OperationKind::Initialize { .. }) => Self::RecordMade,
                Some(OperationKind::Join { .. } | OperationKind::Replace { .. }) => Self::JoinIntent,
                Some(OperationKind::Decommission { granted: false, .. }) => Self::LeaveIntent,
                Some(OperationKind::Decommission { granted: true, .. }) => Self::LeaveGranted,
                Some(OperationKind::Restart { .. }) => Self::RestartIntent,
                None => Self::RecordRests,
            }),
            Call::StampSet(_) => Some(Self::SetStamped),
            Call::Scale(..) => Some(Self::SizeSet),
            Call::MarkClaim(..) => Some(Self::ClaimMarked),
            Call::EvictPod(_) => Some(Self::PodEvicted),
            Call::GiveImage { .. } => Some(Self::ImageGiven),
            _ => call.stamped_pod().map(|_| Self::PodStamped),
        }
    }
}

/// The steps of a run so far, and the world right after each of them.
#[derive(Clone, Default)]
pub(crate) struct Steps {
    counting: bool,
    taken: Vec<Step>,
    writer: Option<Life>,
    worlds: Vec<World>,
}

impl Steps {
    pub(crate) fn last_writer(&self) -> Option<Life> {
        self.writer
    }
}

/// The power of a node is away for so long, in milliseconds.
const POWER_CUT: u64 = 30_000;

impl World {
    /// A write that moves things on was committed.
    pub(crate) fn step(&mut self, by: Life, step: Step) {
        if !self.steps.counting {
            return;
        }
        self.steps.taken.push(step);
        self.steps.writer = Some(by);
        let worlds = std::mem::take(&mut self.steps.worlds);
        let mut right_after = self.clone();
        right_after.steps.counting = false;
        self.steps.worlds = worlds;
        self.steps.worlds.push(right_after);
    }
}

/// What is asked of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Workload {
    /// Three found.
    Form,
    /// 3 -> 4.
    Grow,
    /// 4 -> 3.
    Shrink,
    /// 4 -> 3 with a grace period that is too short for the leave.
    ShrinkCutOff,
    /// 3 -> 4 where the fourth has been before: its claim holds the data of then.
    GrowAgain,
    /// 3 -> 2: refused where the model needs three members.
    TooSmall,
    /// A changed template.
    Roll,
    /// The coordinator is killed: another one takes over.
    Handover,
    /// Everything is deleted, and a set of the same name is made again: another cluster is founded.
    Recreate,
    /// 3 -> 4 by the cluster's document.
    Declare,
}

impl Workload {
    /// All of them.
    pub const ALL: [Self; 10] = [
        Self::Form,
        Self::Grow,
        Self::Shrink,
        Self::ShrinkCutOff,
        Self::GrowAgain,
        Self::TooSmall,
        Self::Roll,
        Self::Handover,
        Self::Recreate,
        Self::Declare,
    ];

    fn members(self) -> u32 {
        match self {
            Self::Form | Self::Grow | Self::TooSmall | Self::Roll | Self::Handover | Self::Recreate | Self::Declare => {
                3
            }
            Self::Shrink | Self::ShrinkCutOff | Self::GrowAgain => 4,
        }
    }

    /// The size that it ends with when nobody asks for another.
    fn size(self, min_members: u32) -> u32 {
        match self {
            Self::TooSmall => min_members,
            Self::Form | Self::Roll | Self::Shrink | Self::ShrinkCutOff | Self::Handover | Self::Recreate => 3,
            Self::Grow | Self::GrowAgain | Self::Declare => 4,
        }
    }

    /// The most pods there are in it.
    fn most(self) -> u32 {
        match self {
            Self::Form | Self::TooSmall | Self::Roll | Self::Handover | Self::Recreate => 3,
            Self::Grow | Self::Shrink | Self::ShrinkCutOff | Self::GrowAgain | Self::Declare => 4,
        }
    }

    /// A world just before it; nothing where that is not reached.
    fn prepared(self, seed: u64, model: Model) -> Option<World> {
        let grace = if self == Self::ShrinkCutOff { 6 } else { 120 };
        let document = (self == Self::Declare).then_some(Kept::Object);
        let mut world = World::with_model(Options { grace, document, ..Options::calm(seed, self.members()) }, model);
        if self != Self::Form && !world.settle(PATIENCE) {
            return None;
        }
        if self == Self::GrowAgain {
            world.act(&Action::Scale(3));
            if !world.settle(PATIENCE) {
                return None;
            }
        }
        world.steps.counting = true;
        Some(world)
    }

    fn begin(self, world: &mut World) {
        match self {
            Self::Form => {}
            Self::Grow | Self::GrowAgain => world.act(&Action::Scale(4)),
            Self::Shrink | Self::ShrinkCutOff => world.act(&Action::Scale(3)),
            Self::TooSmall => world.act(&Action::Scale(2)),
            Self::Roll => world.act(&Action::Template(1)),
            Self::Handover => world.act(&Action::KillAgent(Whom::Coordinator)),
            Self::Recreate => world.act(&Action::Recreate(3)),
            Self::Declare => world.act(&Action::Declare(Some(4))),
        }
    }

    /// Carries it out when nothing goes wrong, and keeps the world as it is right after each of its steps.
    ///
    /// # Errors
    /// When it does not come to rest.
    pub fn steps(self, seed: u64, database: Kind) -> Result<Vec<Reached>, String> {
        self.steps_on(seed, database.into())
    }

    fn steps_on(self, seed: u64, model: Model) -> Result<Vec<Reached>, String> {
        let Some(mut world) = self.prepared(seed, model) else {
            return Err(format!("{self:?} is not reached from seed {seed}"));
        };
        // Of a set that is made again nobody stays.
        let before = if self == Self::Recreate { BTreeMap::new() } else { members(&world) };
        self.begin(&mut world);
        if !world.settle(PATIENCE) {
            return Err(format!("{self:?} does not come to rest: {:?}", world.oracle.verdict));
        }
        let Steps { taken, worlds, .. } = std::mem::take(&mut world.steps);
        let reached = taken.into_iter().zip(worlds).enumerate();
        Ok(reached
            .map(|(at, (step, world))| Reached { workload: self, after: at + 1, step, before: before.clone(), world })
            .collect())
    }

    /// Everything that may happen right after one of its steps.
    pub fn actions(self, database: Kind) -> Vec<Action> {
        self.actions_on(database.into())
    }

    fn actions_on(self, model: Model) -> Vec<Action> {
        if self == Self::Declare {
            // What else may happen is told by the others. None takes the field out, and of the last two no cluster is.
            let sizes = [None, Some(2), Some(3), Some(4), Some(5), Some(0), Some(2_000)];
            let faults =
                [Action::KillAgent(Whom::Writer), Action::LoseReply(Whom::Writer), Action::Scale(3), Action::Scale(5)];
            return sizes.into_iter().map(Action::Declare).chain(faults).collect();
        }
        let mut actions = vec![
            Action::KillAgent(Whom::Writer),
            Action::Pause(Whom::Writer, 60_000),
            Action::CutApi(Whom::Writer, 30_000),
            Action::HoldWrite(Whom::Writer, 120_000),
            Action::LoseReply(Whom::Writer),
            Action::ApiOutage(20_000),
            Action::ApiFates(300, 60_000),
            Action::DeleteLease,
            Action::EmptyLease,
            Action::Template(0),
            Action::Template(2),
            Action::Template(NO_IMAGE),
            Action::Template(CRASHES),
            Action::Template(HANGS),
            Action::StaleReads(Whom::Writer, 60_000),
            Action::StaleRestart(Whom::Writer, 80_000),
            Action::LaggingFront(Whom::Writer, 60_000),
            Action::NoStoreQuorum(30_000),
            Action::Strip,
        ];
        actions.extend(Door::ALL.map(|door| Action::Refuse(door, 30_000)));
        actions.extend(Door::ALL.map(|kind| Action::StaleObjects(Whom::Writer, kind, 60_000)));
        for ordinal in 0..self.most() {
            actions.extend([
                Action::KillAgent(Whom::Ordinal(ordinal)),
                Action::KillDatabase(ordinal),
                Action::DeletePod(ordinal),
                Action::LoseMemory(ordinal),
                Action::RollBackMemory(ordinal),
                Action::Cut(vec![ordinal], 30_000),
                Action::Deaf(ordinal, 30_000),
                Action::HangDatabase(ordinal, 30_000),
                Action::StaleReads(Whom::Ordinal(ordinal), 60_000),
            ]);
        }
        actions.extend(model.0.plan_faults(self.most()));
        actions.push(Action::DeleteRecord { lease: false });
        // Before there is a member nobody but who coordinates can say whose cluster it was.
        if !matches!(self, Self::Form | Self::Recreate) {
            actions.push(Action::DeleteRecord { lease: true });
        }
        actions.extend((2..=5).map(Action::Scale));
        actions
    }
}

/// A workload that has come as far as one of its steps.
#[derive(Clone)]
pub struct Reached {
    workload: Workload,
    after: usize,
    step: Step,
    /// The members before it began.
    before: BTreeMap<String, String>,
    world: World,
}

impl Reached {
    /// Every plan that goes on from here.
    pub fn plans(&self) -> Vec<Plan> {
        let plan = |action| Plan { workload: self.workload, after: self.after, step: self.step, action };
        if Step::ELSEWHERE.contains(&self.step) {
            // The rest of what its writer was about to do is not in this world: only its end goes on from here.
            let writer = self.world.steps.writer.and_then(|life| self.world.agents.get(&life));
            let power = writer.and_then(|agent| agent.place().ordinal()).map(|n| Action::LoseNode(n, POWER_CUT));
            return power.into_iter().chain([Action::KillAgent(Whom::Writer)]).map(plan).collect();
        }
        self.workload.actions_on(Model(self.world.model)).into_iter().map(plan).collect()
    }
}

/// One of the plans.
#[derive(Debug, Clone)]
pub struct Plan {
    /// What is asked of the cluster.
    pub workload: Workload,
    /// After so many of its writes, from 1.
    pub after: usize,
    /// What that write is.
    pub step: Step,
    /// What happens then.
    pub action: Action,
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}, after step {} ({:?}): {}", self.workload, self.after, self.step, self.action)
    }
}

/// So long a cluster has to come to rest, in milliseconds.
const PATIENCE: u64 = 900_000;

impl Plan {
    /// Where every plan of this seed begins.
    ///
    /// # Errors
    /// When a workload does not come to rest although nothing goes wrong.
    pub fn all(seed: u64, database: Kind) -> Result<Vec<Reached>, String> {
        Self::all_on(seed, database.into())
    }

    /// [`Self::all`] for any registered model.
    ///
    /// # Errors
    /// When a workload does not come to rest without faults.
    pub fn all_on(seed: u64, model: Model) -> Result<Vec<Reached>, String> {
        let mut all = Vec::new();
        let has = |workload: &Workload| *workload != Workload::Declare || model.0.features().has_documents;
        for workload in Workload::ALL.into_iter().filter(has) {
            all.extend(workload.steps_on(seed, model)?);
        }
        Ok(all)
    }

    /// Carries it out from where it begins, and judges where it ends.
    pub fn run(&self, reached: &Reached) -> Outcome {
        let mut world = reached.world.clone();
        let begun = world.now();
        world.tell(format!("right after step {}, {:?}", self.after, self.step));
        world.act(&self.action);
        let wait = world.now() + HEALED_AFTER;
        world.run_until(wait);
        let mut rested = None;
        if world.oracle.verdict.is_none() {
            world.heal();
            world.answer_lost_quorum();
            if world.settle(PATIENCE) {
                rested = Some(world.now().saturating_sub(begun));
                self.judge_end(&mut world, &reached.before);
            }
        }
        world.outcome(rested)
    }

    /// The sizes it may end with: the one asked for last, if it is allowed.
    fn allowed_sizes(&self, min_members: u32) -> BTreeSet<u32> {
        match (&self.action, self.workload) {
            // Two members are enough as long as there are no three copies.
            (Action::Scale(2), Workload::Form | Workload::Recreate) => BTreeSet::from([2, 3]),
            // Where the document does not say it, it stays whatever it is then; likewise where it asks for what the cluster cannot have.
            (Action::Declare(None | Some(0 | 2 | 2_000)), _) => BTreeSet::from([3, 4]),
            (Action::Declare(Some(size)), _) => BTreeSet::from([(*size).max(min_members)]),
            // Who does not know of the document, as some do not, is set right.
            (Action::Scale(size), Workload::Declare) => BTreeSet::from([4, *size]),
            // While the leaver's pod is brought back the set shows just this size: asking for it changes nothing that
            // anybody could see.
            (Action::Scale(4), Workload::ShrinkCutOff) => BTreeSet::from([3, 4]),
            // What is wanted is noted beside it.
            (Action::Strip, Workload::ShrinkCutOff) => BTreeSet::from([3, 4]),
            // Nobody leaves by a size that is refused.
            (Action::Scale(size), _) if *size < min_members => BTreeSet::from([3, 4]),
            (Action::Scale(size), _) => BTreeSet::from([*size]),
            _ => BTreeSet::from([self.workload.size(min_members)]),
        }
    }

    /// The size is the one asked for last, and who was not asked to leave is who it was.
    fn judge_end(&self, world: &mut World, before: &BTreeMap<String, String>) {
        let min_members = world.model.features().min_members;
        let allowed = self.allowed_sizes(min_members);
        let size = world.kubernetes().replicas().unwrap_or(0);
        if !allowed.contains(&size) && !world.rescued {
            world.oracle.broken(Rule::Rest, format!("the size is {size}, allowed are {allowed:?}"));
        }
        let least = allowed.into_iter().chain([self.workload.size(min_members)]).min().unwrap_or(0);
        let now = members(world);
        let stays = |name: &str| PilotName::parse(name).ok().and_then(|n| n.ordinal()).is_some_and(|o| o < least);
        let changed: Vec<&String> = before
            .iter()
            .filter(|(name, was)| stays(name) && now.get(*name) != Some(*was))
            .map(|(name, _)| name)
            .collect();
        if !changed.is_empty() {
            let why = format!("{changed:?} are other members than before, although nobody asked them to leave");
            world.oracle.broken(Rule::Rest, why);
        }
    }
}

/// The longest of the faults is over by then.
const HEALED_AFTER: u64 = 130_000;

fn members(world: &World) -> BTreeMap<String, String> {
    let record = world.kubernetes().record();
    let members = record.iter().flat_map(|r| &r.members);
    members.map(|(name, member)| (name.to_string(), member.identity.to_string())).collect()
}
