//! A cluster that is one datacenter of a larger ring. `SEEDS=100` runs more seeds of each scenario.

use crate::support::{at_rest, pass, seeds, size, until};
use engine::world::World;
use engine::world::chance::Chance;
use engine::world::database::{RingAction, RingLayout};
use engine::world::rule::Rule;
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom};
use policies::job::outcome;
use policies::plan::condition::{
    DATACENTER_REMOVED, DATACENTER_UNLISTED, DATACENTER_UNREACHABLE, REBUILD_NEEDED, TOPOLOGY_BLOCKED,
};
use protocol::job::JobKind;
use protocol::rebuild::REBUILD;
use protocol::record::ClusterState;
use protocol::removal::{REQUEST, RemovalRepair};

const MINUTE: u64 = 60_000;
const SEEDS: u64 = 3;
/// The limit for anything that must happen in the end.
const IN_THE_END: u64 = 30 * MINUTE;

fn in_ring(options: Options, layout: RingLayout) -> World {
    World::in_ring(Options { aloud: std::env::var_os("ALOUD").is_some(), ..options }, layout)
}

fn standing(options: Options, layout: RingLayout) -> World {
    let mut world = in_ring(options, layout);
    at_rest(&mut world, IN_THE_END);
    world
}

fn beside_plain_nodes(nodes: u32) -> RingLayout {
    RingLayout::new("dc2").with_plain("dc1", nodes)
}

/// The rival has three members. With every other seed it has the lower name, which wins if both claim the lock.
fn beside_rival(seed: u64) -> RingLayout {
    let name = if seed.is_multiple_of(2) { "dc1" } else { "dc3" };
    RingLayout::new("dc2").with_rival(name, Options::large(seed + 1_000, 3))
}

fn rival_size(world: &World) -> usize {
    world.rival().map_or(0, size)
}

fn recorded(world: &World, holds: impl Fn(&ClusterState) -> bool) -> bool {
    world.kubernetes().record().is_some_and(|record| holds(&record))
}

#[track_caller]
fn until_recorded(world: &mut World, what: &str, holds: impl Fn(&ClusterState) -> bool) {
    until(world, IN_THE_END, what, |world| recorded(world, &holds));
}

#[track_caller]
fn until_condition(world: &mut World, name: &str) {
    until_recorded(world, name, |record| record.condition(name).is_some());
}

#[track_caller]
fn request(world: &mut World, name: &str, value: &str) -> Result<(), String> {
    world.request(name, Some(value));
    until_recorded(world, "an answer to the request", |record| outcome(&record.jobs, name, value).is_some());
    let record = world.kubernetes().record().expect("a cluster state");
    outcome(&record.jobs, name, value).expect("an answer")
}

/// In each round: a killed coordinator, a killed pilot and an API outage in each cluster, and a partition between datacenters.
/// A round takes about a minute.
#[track_caller]
fn suffer(world: &mut World, seed: u64, rounds: u32) {
    let mut chance = Chance::of(seed + world.now(), "faults in datacenters");
    for _ in 0..rounds {
        let ordinal = u32::try_from(chance.below(3)).expect("an ordinal");
        let mut faults = [
            Action::KillAgent(Whom::Coordinator),
            Action::KillAgent(Whom::Ordinal(ordinal)),
            Action::ApiOutage(chance.between(2_000, 20_000)),
        ];
        faults.rotate_left(chance.index(3).expect("an index"));
        for fault in faults {
            pass(world, chance.below(15_000));
            world.act(&fault);
            pass(world, chance.below(15_000));
            world.act_in_rival(&fault);
        }
        pass(world, chance.below(15_000));
        world.act_on_ring(&RingAction::Partition(chance.between(2_000, 30_000)));
    }
    pass(world, 15_000);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn simultaneous_scale_outs_take_turns() {
    for seed in seeds(SEEDS) {
        let mut world = standing(Options::large(seed, 3), beside_rival(seed));
        world.act_on_ring(&RingAction::DelaySchema(IN_THE_END));
        world.act(&Action::Scale(4));
        world.act_in_rival(&Action::Scale(4));
        until(&mut world, 5 * MINUTE, "two claims", |world| world.lock_claimants().len() == 2);
        pass(&mut world, 20_000);
        assert!(recorded(&world, |record| record.intent.is_none() && record.members.len() == 3));
        world.act_on_ring(&RingAction::DelaySchema(0));
        suffer(&mut world, seed, 3);
        at_rest(&mut world, IN_THE_END);
        assert_eq!((size(&world), rival_size(&world)), (4, 4));
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn scale_in_takes_turns_with_a_scale_out_in_a_ring_of_three_datacenters() {
    for seed in seeds(SEEDS) {
        let mut world = standing(Options::large(seed, 4), beside_rival(seed).with_plain("vms", 3));
        world.act(&Action::Scale(3));
        world.act_in_rival(&Action::Scale(4));
        suffer(&mut world, seed, 3);
        at_rest(&mut world, IN_THE_END);
        assert_eq!((size(&world), rival_size(&world)), (3, 4));
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn pods_of_a_new_datacenter_are_ready_only_after_an_interrupted_rebuild_has_finished() {
    for seed in seeds(SEEDS) {
        let options = Options { maintained: true, ..Options::calm(seed, 3) };
        let mut world = in_ring(options, beside_plain_nodes(3).joining());
        suffer(&mut world, seed, 2);
        world.heal();
        until_recorded(&mut world, "three members", |record| record.members.len() == 3 && record.intent.is_none());
        until_condition(&mut world, REBUILD_NEEDED.name);
        let refusal = request(&mut world, REBUILD, "1 from=dc1").expect_err("the keyspace has no replicas here");
        assert!(refusal.contains("pilot doctor"), "{refusal}");

        world.act_on_ring(&RingAction::Replicate(true));
        pass(&mut world, 10_000);
        assert_eq!(request(&mut world, REBUILD, "2 now from=dc1"), Ok(()));
        until(&mut world, IN_THE_END, "the second member streams", |world| {
            world.running_jobs().any(|(pod, job)| job.kind == JobKind::Rebuild && pod.ordinal() == Some(1))
        });
        world.act_on_ring(&RingAction::Partition(MINUTE));
        let members = if seed.is_multiple_of(2) { 4 } else { 3 };
        world.act(&Action::Scale(members));
        pass(&mut world, 30_000);
        assert_eq!(world.ready_pods(), 0);
        suffer(&mut world, seed, 2);

        until(&mut world, IN_THE_END, "all pods are ready", |world| world.ready_pods() == members as usize);
        until_recorded(&mut world, "the repair after the rebuild", |record| !record.jobs.rebuild.repair_due);
        assert!(recorded(&world, |record| record.jobs.repair.is_some()));
        at_rest(&mut world, IN_THE_END);
        assert!(recorded(&world, |record| record.condition(REBUILD_NEEDED.name).is_none()));
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn restarts_and_a_replacement_go_on_while_the_other_datacenter_is_unreachable() {
    for seed in seeds(SEEDS) {
        let mut world = standing(Options { approves: true, ..Options::large(seed, 4) }, beside_rival(seed));
        world.act_on_ring(&RingAction::Partition(10 * IN_THE_END));
        until_condition(&mut world, DATACENTER_UNREACHABLE.name);
        world.act_in_rival(&Action::Scale(4));
        world.act(&Action::LoseVolume(1));
        suffer(&mut world, seed, 2);
        until_recorded(&mut world, "the replacement", |record| {
            record.retired.len() == 1 && record.members.len() == 4 && record.intent.is_none()
        });
        let record = world.kubernetes().record().expect("a cluster state");
        assert!(record.retired.values().all(|retired| retired.operation.as_str().contains("-isolated-")));

        world.act(&Action::Template(1));
        pass(&mut world, 5_000);
        assert!(world.kubernetes().outdated().is_some());
        until(&mut world, IN_THE_END, "the rolling restart", |world| {
            world.ready_pods() == 4 && world.kubernetes().outdated().is_none()
        });
        assert_eq!(rival_size(&world), 3);
        world.heal();
        at_rest(&mut world, IN_THE_END);
        assert_eq!((size(&world), rival_size(&world)), (4, 4));
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn removed_datacenter_starts_nothing_and_its_last_claim_blocks_no_other() {
    for seed in seeds(SEEDS) {
        let options = Options { maintained: true, ..Options::large(seed, 3) };
        let mut world = standing(options, beside_rival(seed).with_plain("vms", 3));
        assert_eq!(request(&mut world, REQUEST, "1 now"), Ok(()));
        suffer(&mut world, seed, 1);
        until_recorded(&mut world, "the repair", |record| {
            record.jobs.removal.as_ref().is_some_and(|removal| removal.repair == RemovalRepair::Over)
        });
        assert!(recorded(&world, |record| record.awaited().next().is_none()));

        world.act_on_ring(&RingAction::Replicate(false));
        until_recorded(&mut world, "an approval is offered", |record| record.awaited().next().is_some());
        assert_eq!(size(&world), 3);
        world.act(&Action::Approve);
        world.act_in_rival(&Action::Scale(4));
        suffer(&mut world, seed, 4);
        until_condition(&mut world, DATACENTER_REMOVED.name);
        let is_stopped = |world: &World| ["db-0", "db-1", "db-2", "db-3"].iter().all(|pod| !world.database_runs(pod));
        until(&mut world, IN_THE_END, "all databases stop", is_stopped);

        for action in [Action::DeletePod(0), Action::DeletePod(2), Action::Scale(4)] {
            world.act(&action);
        }
        world.act_in_rival(&Action::Scale(5));
        suffer(&mut world, seed, 1);
        until(&mut world, IN_THE_END, "the rival grows", |world| rival_size(world) == 5);
        assert!(is_stopped(&world));
        assert_eq!(size(&world), 0);
        assert!(world.lock_claimants().contains("dc2"));
    }
}

#[test]
fn scale_out_beside_300_foreign_nodes_waits_for_their_bootstrap() {
    for seed in seeds(SEEDS) {
        let mut world = standing(Options::large(seed, 3), beside_plain_nodes(300));
        world.act_on_ring(&RingAction::Bootstrap("dc1".to_owned(), 2 * MINUTE));
        pass(&mut world, 5_000);
        world.act(&Action::Scale(4));
        until_condition(&mut world, TOPOLOGY_BLOCKED.name);
        suffer(&mut world, seed, 3);
        at_rest(&mut world, IN_THE_END);
        assert_eq!(size(&world), 4);
    }
}

/// A single stranger that is down is what an abandoned join leaves behind, and the pilots would record that one.
#[test]
fn node_of_an_unlisted_datacenter_is_left_alone_until_it_is_listed() {
    for seed in seeds(SEEDS) {
        let mut world = standing(Options { approves: true, ..Options::large(seed, 3) }, beside_plain_nodes(1));
        world.act_on_ring(&RingAction::List(false));
        until_condition(&mut world, DATACENTER_UNLISTED.name);
        world.act(&Action::Scale(4));
        pass(&mut world, MINUTE);
        world.act_on_ring(&RingAction::Partition(IN_THE_END));
        suffer(&mut world, seed, 2);
        assert_eq!((size(&world), world.database_runs("db-3")), (3, false));

        world.heal();
        world.act_on_ring(&RingAction::List(true));
        at_rest(&mut world, IN_THE_END);
        assert_eq!(size(&world), 4);
        assert!(recorded(&world, |record| record.condition(DATACENTER_UNLISTED.name).is_none()));
    }
}

#[test]
fn bootstrap_that_ignores_the_lock_breaks_the_invariant() {
    let mut world = standing(Options::large(0, 3), beside_plain_nodes(3));
    world.act(&Action::Scale(4));
    until(&mut world, IN_THE_END, "the join", |world| world.joins("db-3"));
    world.act_on_ring(&RingAction::Bootstrap("dc1".to_owned(), MINUTE));
    world.run_until(world.now() + 1_000);
    assert_eq!(world.oracle.verdict.map(|(rule, _)| rule), Some(Rule::One));
}
