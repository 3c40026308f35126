//! Whatever the policy, the load and the backups were, the size settles where the present policy and load put it.
//!
//! `SEEDS=100` runs more seeds, and `SEED=7` one. A seed picks its model.

use crate::spares::{condition, policy};
use crate::support::{at_rest, pass, seeds, size, until};
use engine::world::World;
use engine::world::chance::Chance;
use engine::world::database::Model;
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom};
use policies::plan::record::SIZE_REFUSED;
use policies::policy::{Limits, Policy};
use protocol::backup::{BackupsRecord, Step};
use protocol::record::ClusterState;
use serde_json::json;
use std::ops::RangeInclusive;
use std::sync::Arc;
use summary::sample;

const MODELS: [&str; 6] = ["postgresql", "ring", "mongodb", "mysql", "elasticsearch", "etcd"];
const FIRST_SIZE: u32 = 3;
/// In milliseconds, as are all times here.
const WITHIN: u64 = 1_800_000;
const UPLOAD_TAKES: u64 = 25_000;
/// Longer than a rule can wait for its time, its cooldown and a backup.
const STAYS: u64 = 120_000;

/// Reads per second that three members can take.
const QUIET: u32 = 50;
/// Too many for three replicas, and few enough for four.
const BUSY: u32 = 350;
/// Too many for the largest size.
const SPIKE: u32 = 2_000;

/// What sets the size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scaling {
    Off,
    Target,
    OwnRules,
    /// A schedule whose period has begun, for `bounds.max` members.
    InPeriod,
    OutsidePeriod,
}

#[derive(Debug, Clone, Copy)]
struct Goal {
    scaling: Scaling,
    min: u32,
    max: u32,
}

impl Goal {
    const TARGET: Self = Self { scaling: Scaling::Target, min: 3, max: 7 };

    fn draw(chance: &mut Chance) -> Self {
        let all = [
            Scaling::Off,
            Scaling::Target,
            Scaling::Target,
            Scaling::OwnRules,
            Scaling::InPeriod,
            Scaling::OutsidePeriod,
        ];
        let scaling = pick(chance, &all);
        let min = pick(chance, &[3, 3, 3, 4, 5]);
        // A period must ask for more than `bounds.min`.
        let has_period = matches!(scaling, Scaling::InPeriod | Scaling::OutsidePeriod);
        let max = pick(chance, &[3, 4, 5, 5, 6, 7]).max(min + u32::from(has_period));
        Self { scaling, min, max }
    }

    fn policy(self) -> Policy {
        let Self { scaling, min, max } = self;
        let rules = match scaling {
            Scaling::Off => String::new(),
            Scaling::Target => "target: { requestsPerSecond: 100, addAfter: 10s, removeAfter: 15s }".to_owned(),
            Scaling::OwnRules => {
                "rules: [{ name: busy, when: replicas.requests.perSecond.mean > 100, for: 10s, add: 1 }, \
                 { name: idle, when: replicas.requests.perSecond.sum < 100, for: 15s, remove: 2 }]"
                    .to_owned()
            }
            Scaling::InPeriod => format!("schedule: [{{ min: {max} }}]"),
            // Every run is on a Sunday.
            Scaling::OutsidePeriod => format!("schedule: [{{ min: {max}, days: Wed }}]"),
        };
        policy(&format!(
            "scale: {{ bounds: {{ min: {min}, max: {max} }}, cooldown: 15s, {rules} }}, backup: {{ schedule: '*/2 * * * *' }}"
        ))
    }
}

fn pick<T: Copy>(chance: &mut Chance, all: &[T]) -> T {
    *chance.pick(all).expect("a choice")
}

/// A cluster, and what its user has asked for.
struct Run {
    world: World,
    model: &'static str,
    goal: Goal,
    reads: u32,
    /// The value `members`, with `followMembers`.
    members: Option<u32>,
}

impl Run {
    fn new(model: &'static str, seed: u64, members: Option<u32>) -> Self {
        println!("model {model}");
        let goal = Goal::TARGET;
        let mut options = Options { aloud: std::env::var_os("ALOUD").is_some(), ..Options::calm(seed, FIRST_SIZE) };
        options.maintained = model == "ring";
        options.rules.limits = Limits::from(&goal.policy());
        options.rules.policy = Arc::new(goal.policy());
        let mut world = World::with_model(options, Model::named(model).expect("a registered model"));
        world.measure_health();
        world.set_load(QUIET);
        world.backups.enabled = true;
        world.backups.upload_takes = UPLOAD_TAKES;
        at_rest(&mut world, WITHIN);
        let mut run = Self { world, model, goal, reads: QUIET, members: None };
        run.declare(members);
        run
    }

    fn edit(&mut self, goal: Goal) {
        println!("at {}: {goal:?}", self.world.now());
        self.goal = goal;
        self.world.set_policy_with_bounds(goal.policy());
    }

    fn load(&mut self, reads: u32) {
        self.reads = reads;
        self.world.set_load(reads);
    }

    fn declare(&mut self, members: Option<u32>) {
        self.members = members;
        self.world.request("members", members.map(|members| members.to_string()).as_deref());
    }

    /// As the manual says, `followMembers` starts with the size that the cluster has.
    fn toggle_follow_members(&mut self) {
        if self.members.is_some() {
            self.declare(None);
        } else if self.world.unrest().is_none() {
            self.declare(Some(members(&self.world)));
        }
    }

    fn disturb(&mut self, chance: &mut Chance) {
        let faults = [
            Action::KillAgent(Whom::Coordinator),
            Action::Pause(Whom::Coordinator, 20_000),
            Action::HoldWrite(Whom::Coordinator, 40_000),
            Action::LoseReply(Whom::Coordinator),
            Action::ApiOutage(20_000),
            Action::KillDatabase(1),
        ];
        if chance.happens(700) {
            self.edit(Goal::draw(chance));
        }
        if chance.happens(600) {
            self.load(pick(chance, &[QUIET, BUSY, SPIKE]));
        }
        if chance.happens(250) {
            request_backup(&mut self.world);
        }
        if chance.happens(150) {
            self.toggle_follow_members();
        }
        if chance.happens(400) {
            self.world.act(chance.pick(&faults).expect("a fault"));
        }
    }

    /// The sizes that the present policy and load allow. `None` if they leave it as it is.
    fn expected(&self) -> Option<RangeInclusive<u32>> {
        let Goal { scaling, min, max } = self.goal;
        // A lower bound removes none of the members that the user has declared.
        let most = max.max(self.members.unwrap_or(0));
        let for_busy = if ["ring", "elasticsearch"].contains(&self.model) { 4 } else { 5 };
        Some(match scaling {
            Scaling::Off => self.members.filter(|members| (min..=max).contains(members)).map(|it| it..=it)?,
            Scaling::InPeriod => max..=max,
            Scaling::OutsidePeriod => min..=min,
            Scaling::Target | Scaling::OwnRules if self.reads == QUIET => min..=min,
            Scaling::Target | Scaling::OwnRules if self.model == "etcd" => min..=most,
            Scaling::Target | Scaling::OwnRules if self.reads == BUSY => for_busy.clamp(min, max)..=most,
            Scaling::Target | Scaling::OwnRules => max..=most,
        })
    }

    /// Heals the cluster, and checks that it comes to stay at the right size. Returns that.
    #[track_caller]
    fn settle(&mut self) -> u32 {
        let expected = self.expected();
        let world = &mut self.world;
        world.heal();
        let end = world.now() + WITHIN;
        let changes = |world: &World| (record(world).next_operation, world.resizes().len());
        let mut last = changes(world);
        let mut since = world.now();
        while world.now() < since + STAYS {
            assert!(world.now() < end, "the size does not settle\n{}", world.story.last(60).join("\n"));
            pass(world, 2_000);
            assert_no_backup_failed(world);
            if changes(world) != last || world.unrest().is_some() {
                last = changes(world);
                since = world.now();
            }
        }
        let size = members(world);
        let story = world.story.last(60).join("\n");
        assert!(expected.as_ref().is_none_or(|sizes| sizes.contains(&size)), "{size}, not {expected:?}\n{story}");
        assert_eq!(condition(world, SIZE_REFUSED), "", "{story}");
        assert_eq!(world.backups.violations, [""; 0]);
        assert!(!world.backups.complete.is_empty(), "{story}");
        size
    }
}

fn record(world: &World) -> Arc<ClusterState> {
    world.kubernetes().record().expect("a cluster state")
}

fn members(world: &World) -> u32 {
    size(world).try_into().expect("a small cluster")
}

fn backups(world: &World) -> BackupsRecord {
    record(world).jobs.backups.as_deref().cloned().unwrap_or_default()
}

fn request_backup(world: &mut World) {
    world.request("backup", Some(&json!({ "id": world.now().to_string(), "action": "create" }).to_string()));
}

#[track_caller]
fn assert_no_backup_failed(world: &World) {
    let failed = backups(world).outcomes.into_iter().find(|outcome| outcome.error.is_some());
    assert!(failed.is_none(), "{failed:?}\n{}", world.story.last(60).join("\n"));
}

fn has_operation(world: &World) -> bool {
    record(world).intent.is_some()
}

#[track_caller]
fn await_upload(world: &mut World) {
    until(world, WITHIN, "an upload", |world| backups(world).task.is_some_and(|task| task.step == Step::Upload));
}

#[test]
fn size_settles_after_any_edits_loads_backups_and_faults() {
    let chosen = std::env::var("SEED").ok().and_then(|seed| seed.parse().ok());
    for seed in chosen.into_iter().chain(seeds(60).filter(|_| chosen.is_none())) {
        let mut chance = Chance::of(seed, "settling");
        let members = chance.happens(500).then_some(FIRST_SIZE);
        let mut run = Run::new(MODELS[seed as usize % MODELS.len()], seed, members);
        run.load(BUSY);
        for _ in 0..chance.between(3, 8) {
            // Most changes then meet a join or a decommission, at any of its stages.
            run.world.run_while_not(45_000, has_operation);
            pass(&mut run.world, chance.between(0, 25_000));
            assert_no_backup_failed(&run.world);
            run.disturb(&mut chance);
        }
        run.settle();
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn minimum_raised_during_a_scale_in_is_reached() {
    for model in sample(1, MODELS) {
        let mut run = Run::new(model, 1, Some(FIRST_SIZE));
        run.edit(Goal { scaling: Scaling::InPeriod, min: 3, max: 5 });
        assert_eq!(run.settle(), 5);
        run.edit(Goal { scaling: Scaling::OutsidePeriod, min: 3, max: 7 });
        until(&mut run.world, WITHIN, "the first member to leave", |world| members(world) == 4);
        run.edit(Goal { scaling: Scaling::OutsidePeriod, min: 5, max: 7 });
        assert_eq!(run.settle(), 5);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn maximum_lowered_during_a_join_stops_no_later_rule() {
    for model in sample(1, MODELS) {
        let mut run = Run::new(model, 1, None);
        let five = Goal { scaling: Scaling::InPeriod, min: 3, max: 5 };
        run.edit(five);
        until(&mut run.world, WITHIN, "the first join", has_operation);
        run.edit(Goal { scaling: Scaling::Target, min: 3, max: 3 });
        // The join is given up if its database had not started yet.
        run.world.run_while_not(STAYS, |world| members(world) == 4);
        pass(&mut run.world, 10_000);
        run.edit(five);
        assert_eq!(run.settle(), 5);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn backup_outlasts_a_scale_in_by_hand() {
    for model in sample(1, MODELS) {
        let mut run = Run::new(model, 1, Some(5));
        run.edit(Goal { scaling: Scaling::Off, min: 3, max: 7 });
        assert_eq!(run.settle(), 5);
        until(&mut run.world, WITHIN, "the end of a backup", |world| backups(world).task.is_none());
        run.world.backups.upload_takes = STAYS;
        await_upload(&mut run.world);
        pass(&mut run.world, 5_000);
        run.world.backups.upload_takes = UPLOAD_TAKES;
        run.declare(Some(3));
        assert_eq!(run.settle(), 3);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn long_backup_holds_up_no_scale_out() {
    for model in sample(1, MODELS) {
        let mut run = Run::new(model, 1, None);
        until(&mut run.world, WITHIN, "the end of a backup", |world| backups(world).task.is_none());
        run.world.backups.upload_takes = 2 * WITHIN;
        await_upload(&mut run.world);
        let task = backups(&run.world).task.map(|task| task.id);
        run.edit(Goal { scaling: Scaling::InPeriod, min: 3, max: 5 });
        until(&mut run.world, WITHIN, "five members", |world| members(world) == 5);
        assert_eq!(backups(&run.world).task.map(|task| task.id), task);
    }
}
