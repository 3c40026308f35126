//! Volumes that hang, crawl, fill up or fail.

use crate::support::{at_rest, pass, seeds, sound, until, world};
use VolumeCondition::{Failing, Full, Hung, ReadOnly, Slow};
use engine::world::World;
use engine::world::chance::Chance;
use engine::world::database::Model;
use engine::world::racks::{Sizes, machine};
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom};
use protocol::health::VolumeCondition;
use steps::database::mysql::observe::CAUGHT_UP_BACKLOG;
use summary::sample;

const MODELS: [&str; 4] = ["etcd", "mongodb", "mysql", "postgresql"];

fn rested(model: &str, seed: u64) -> World {
    println!("model {model}");
    let options = Options { aloud: std::env::var_os("ALOUD").is_some(), ..Options::calm(seed, 3) };
    let mut world = World::with_model(options, Model::named(model).expect("a registered model"));
    world.measure_health();
    at_rest(&mut world, 600_000);
    world
}

fn has_condition(world: &World, kind: &str) -> bool {
    world.kubernetes().record().is_some_and(|record| record.condition(kind).is_some())
}

fn all_run(world: &World) -> bool {
    (0..3).all(|ordinal| world.database_runs(&format!("db-{ordinal}")))
}

/// Breaks the primary's volume, and waits until another member commits.
#[track_caller]
fn fails_over(world: &mut World, condition: VolumeCondition, length: u64) {
    let sick = world.primary_ordinal().expect("a primary");
    world.break_volume(sick, condition, length);
    let within = if condition == Slow { 60_000 } else { 25_000 };
    let what = format!("the role leaves the {condition} volume");
    until(world, within, &what, |world| world.primary_ordinal().is_some_and(|primary| primary != sick));
    let rows = world.rows();
    until(world, 5_000, "writes resume", |world| world.rows() > rows);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn role_leaves_a_sick_volume_and_the_member_returns() {
    for model in MODELS {
        let healthy = rested(model, 1);
        for condition in sample(1, [Hung, Slow, Full, Failing]) {
            let mut world = healthy.clone();
            fails_over(&mut world, condition, 60_000);
            until(&mut world, 10_000, "it is reported", |world| has_condition(world, "VolumeUnhealthy"));
            until(&mut world, 80_000, "it recovers", |world| !has_condition(world, "VolumeUnhealthy"));
            at_rest(&mut world, 120_000);
        }
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn group_leaves_a_hung_primary_although_all_secondaries_lag() {
    let mut world = rested("mysql", 1);
    world.stall_mysql_appliers(true);
    // The client commits once a second.
    pass(&mut world, (CAUGHT_UP_BACKLOG + 60) * 1_000);
    fails_over(&mut world, Hung, 60_000);
}

#[test]
fn hung_mongodb_primary_is_killed_only_after_the_election() {
    const KILLED: &str = "a server on a sick volume is killed";
    let mut world = rested("mongodb", 1);
    fails_over(&mut world, Hung, 60_000);
    assert_eq!(world.marks.count(KILLED), 0);
    until(&mut world, 12_000, "it is killed", |world| world.marks.count(KILLED) > 0);
    at_rest(&mut world, 180_000);
}

#[test]
fn short_freeze_moves_nothing() {
    let mut world = rested("mongodb", 1);
    let first = world.primary_ordinal().expect("a primary");
    for _ in 0..5 {
        world.break_volume(first, Hung, 5_000);
        assert!(!world.run_while_not(20_300, |world| world.primary_ordinal() != Some(first)));
    }
}

#[test]
fn fault_of_all_volumes_is_only_reported() {
    let healthy = rested("mongodb", 1);
    for condition in sample(1, [Hung, Slow, Full]) {
        let mut world = healthy.clone();
        let first = world.primary_ordinal();
        for ordinal in 0..3 {
            world.break_volume(ordinal, condition, 60_000);
        }
        assert!(
            !world.run_while_not(50_000, |world| world.primary_ordinal() != first || !all_run(world)),
            "{condition}"
        );
        assert!(has_condition(&world, "VolumeUnhealthy"), "{condition}");
        assert_eq!(has_condition(&world, "CommitsStalled"), condition != Slow, "{condition}");
        assert!(!world.run_while_not(40_000, |world| world.primary_ordinal() != first), "{condition} has ended");
    }
}

#[test]
fn sick_coordinator_is_replaced_without_its_vote() {
    let mut world = rested("mongodb", 1);
    let sick = world.sole_coordinator_ordinal().expect("a coordinator");
    world.break_volume(sick, Hung, 90_000);
    until(&mut world, 12_000, "another coordinates", |world| {
        world.sole_coordinator_ordinal().is_some_and(|new| new != sick)
    });
    until(&mut world, 10_000, "it writes", |world| has_condition(world, "VolumeUnhealthy"));
}

#[test]
fn role_leaves_a_second_slow_volume_only_after_the_cooldown() {
    let mut world = rested("mongodb", 1);
    fails_over(&mut world, Slow, 40_000);
    let second = world.primary_ordinal().expect("a primary");
    world.break_volume(second, Slow, 900_000);
    assert!(!world.run_while_not(560_000, |world| world.primary_ordinal() != Some(second)));
    until(&mut world, 80_000, "it moves", |world| world.primary_ordinal() != Some(second));
}

#[test]
fn rollout_takes_no_healthy_member_down_beside_a_hung_one() {
    let mut world = rested("mongodb", 1);
    let sick = u32::from(world.primary_ordinal() == Some(0));
    world.break_volume(sick, Hung, 120_000);
    pass(&mut world, 15_000);
    world.act(&Action::Template(1));
    let is_down = |world: &World| (0..3).any(|other| other != sick && !world.database_runs(&format!("db-{other}")));
    assert!(!world.run_while_not(100_000, is_down));
    at_rest(&mut world, 600_000);
}

#[test]
fn member_starts_at_once_after_its_volume_is_repaired() {
    let mut world = rested("etcd", 1);
    let end = world.now() + 300_000;
    fails_over(&mut world, Failing, 300_000);
    world.run_until(end);
    until(&mut world, 5_000, "it starts", all_run);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn sick_volumes_among_other_faults_lose_no_write() {
    for seed in seeds(2) {
        for model in MODELS {
            let mut world = rested(model, seed);
            let mut chance = Chance::of(seed, model);
            for _ in 0..8 {
                let ordinal = *chance.pick(&[0, 1, 2]).expect("one");
                let victim = if chance.happens(500) { world.primary_ordinal().unwrap_or(ordinal) } else { ordinal };
                let condition = *chance.pick(&[Hung, Slow, Full, ReadOnly, Failing]).expect("one");
                world.break_volume(victim, condition, chance.between(2_000, 50_000));
                pass(&mut world, chance.between(0, 15_000));
                let others = [
                    Action::KillAgent(Whom::Coordinator),
                    Action::KillDatabase(ordinal),
                    Action::DeletePod(ordinal),
                    Action::Cut(vec![ordinal], 15_000),
                    Action::LoseNode(ordinal, 20_000),
                    Action::Template(ordinal),
                ];
                world.act(chance.pick(&others).expect("one"));
                pass(&mut world, chance.between(0, 40_000));
            }
            world.heal();
            world.settle(900_000);
            sound(&world);
        }
    }
}

/// A search cluster whose last node has a slow volume for 15 minutes, and has been stopped for it.
fn without_slow_node() -> World {
    let mut world = rested("elasticsearch", 1);
    world.break_volume(2, Slow, 900_000);
    until(&mut world, 60_000, "it is killed", |world| !world.database_runs("db-2"));
    pass(&mut world, 30_000);
    assert!(!world.database_runs("db-2"));
    world
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn slow_search_node_stays_out_until_its_volume_recovers() {
    let mut world = without_slow_node();
    assert!(!world.run_while_not(800_000, all_run));
    until(&mut world, 120_000, "it returns", all_run);
    at_rest(&mut world, 600_000);
}

#[test]
fn slow_search_node_returns_when_another_is_lost() {
    let mut world = without_slow_node();
    world.act(&Action::LoseNode(0, 300_000));
    until(&mut world, 90_000, "it returns", |world| world.database_runs("db-2"));
}

#[test]
fn slow_search_node_keeps_running_if_it_alone_has_a_role() {
    for (ingest_nodes, keeps_running) in [(1, true), (2, false)] {
        let options = Options::calm(46, 0).with_pools(Sizes([3, ingest_nodes, 2, 0]));
        let mut world = world(options);
        world.measure_health();
        at_rest(&mut world, 1_800_000);
        world.break_volume(machine(1, 0), Slow, 900_000);
        pass(&mut world, 90_000);
        assert_eq!(world.database_runs("db-b-0"), keeps_running, "{ingest_nodes} ingest nodes");
    }
}
