//! Members that stay down: the operations beside them, and their spares.

use crate::support::{at_rest, pass, seeds, size, sound, until};
use engine::world::World;
use engine::world::chance::Chance;
use engine::world::cluster::CRASHES;
use engine::world::database::Model;
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom};
use policies::policy::Policy;
use protocol::health::VolumeCondition;
use std::sync::Arc;
use summary::sample;

/// The databases in which a spare joins like any new member.
const MODELS: [&str; 5] = ["etcd", "mongodb", "mysql", "postgresql", "elasticsearch"];
pub(crate) const FOR_GOOD: u64 = 1_000_000_000;
pub(crate) const REPLACE: &str = "replace: { after: 60s }";

pub(crate) fn policy(spec: &str) -> Policy {
    let text =
        format!("apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: {{ name: t }}\nspec: {{ {spec} }}");
    Policy::parse(&text, "test").expect("a policy")
}

pub(crate) fn rested(model: &str, seed: u64, members: u32, spec: &str) -> World {
    println!("model {model}");
    let mut options = Options { aloud: std::env::var_os("ALOUD").is_some(), ..Options::calm(seed, members) };
    options.rules.policy = Arc::new(policy(spec));
    let mut world = World::with_model(options, Model::named(model).expect("a registered model"));
    world.measure_health();
    at_rest(&mut world, 900_000);
    world
}

pub(crate) fn members(world: &World) -> Vec<u32> {
    let record = world.kubernetes().record().expect("a cluster state");
    record.members.keys().filter_map(|name| name.ordinal()).collect()
}

pub(crate) fn spares(world: &World) -> usize {
    world.kubernetes().record().map_or(0, |record| record.spares.0.len())
}

pub(crate) fn condition(world: &World, kind: &str) -> String {
    let record = world.kubernetes().record().expect("a cluster state");
    record.condition(kind).map(|condition| condition.message.clone()).unwrap_or_default()
}

fn has_operation(world: &World) -> bool {
    world.kubernetes().record().is_some_and(|record| record.intent.is_some())
}

/// Whether the spare of a cluster of three has taken this member's place.
pub(crate) fn is_replaced(world: &World, dead: u32) -> bool {
    members(world) == (0..4).filter(|ordinal| *ordinal != dead).collect::<Vec<_>>()
}

#[track_caller]
pub(crate) fn takes_writes(world: &mut World) {
    pass(world, 30_000);
    let rows = world.rows();
    until(world, 30_000, "writes go on", |world| world.rows() > rows + 3);
}

#[track_caller]
pub(crate) fn returns_to_three(world: &mut World) {
    world.heal();
    at_rest(world, 1_800_000);
    assert_eq!((members(world), spares(world)), (vec![0, 1, 2], 0));
    assert_eq!(condition(world, "MemberDown") + &condition(world, "MemberRetired"), "");
}

#[test]
fn cluster_survives_two_dead_nodes_in_a_row() {
    for model in sample(1, MODELS) {
        let mut world = rested(model, 1, 3, REPLACE);
        let dead = world.primary_ordinal().unwrap_or(0);
        world.act(&Action::LoseNode(dead, FOR_GOOD));
        until(&mut world, 90_000, "the countdown", |world| condition(world, "MemberDown").contains("within 1m"));
        until(&mut world, 400_000, "the replacement", |world| is_replaced(world, dead));
        pass(&mut world, 120_000);
        assert!(condition(&world, "MemberRetired").contains("the spare db-3 stands in"));
        world.act(&Action::LoseNode((dead + 1) % 3, FOR_GOOD));
        takes_writes(&mut world);
        pass(&mut world, 120_000);
        assert!(condition(&world, "MemberDown").contains("`replace.spares` allows only 1"));
        assert_eq!(world.kubernetes().replicas(), Some(4));
        returns_to_three(&mut world);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn old_member_may_return_at_every_step() {
    for model in MODELS {
        let healthy = rested(model, 2, 3, REPLACE);
        let dead = healthy.primary_ordinal().unwrap_or(0);
        for fault in sample(1, [Action::LoseNode(dead, FOR_GOOD), Action::Cut(vec![dead], FOR_GOOD)]) {
            let mut world = healthy.clone();
            world.act(&fault);
            until(&mut world, 200_000, "a spare", |world| spares(world) == 1);
            let mut returns = Vec::new();
            while !condition(&world, "MemberRetired").contains("stands in") {
                returns.push(world.clone());
                let writes = world.writes();
                until(&mut world, 200_000, "the next write", |world| world.writes() > writes);
            }
            returns.push(world);
            for mut world in sample(2, returns.into_iter().rev()) {
                println!("{fault:?} ends at {}", world.now());
                returns_to_three(&mut world);
            }
        }
    }
}

#[test]
fn nothing_is_replaced_without_the_policy_or_while_paused() {
    let mut world = rested("etcd", 3, 3, "");
    world.act(&Action::LoseNode(1, FOR_GOOD));
    assert!(!world.run_while_not(700_000, |world| spares(world) > 0 || size(world) != 3));

    let mut world = rested("etcd", 3, 3, REPLACE);
    world.request("pause", Some("maintenance"));
    world.act(&Action::LoseNode(1, FOR_GOOD));
    assert!(!world.run_while_not(200_000, |world| spares(world) > 0));
    assert!(condition(&world, "MemberDown").contains("paused"));
    world.request("pause", None);
    until(&mut world, 300_000, "the replacement", |world| is_replaced(world, 1));
}

#[test]
fn dead_pilot_beside_a_working_server_gets_no_spare() {
    for model in sample(1, ["postgresql", "etcd", "mongodb", "mysql", "elasticsearch"]) {
        let healthy = rested(model, 4, 3, REPLACE);
        let leader = healthy.primary_ordinal().unwrap_or(0);
        for ordinal in [leader, (leader + 1) % 3] {
            let mut world = healthy.clone();
            world.act(&Action::Pause(Whom::Ordinal(ordinal), FOR_GOOD));
            assert!(!world.run_while_not(150_000, |world| spares(world) > 0), "db-{ordinal}");
        }
    }
}

#[test]
fn template_that_stops_every_server_causes_no_replacement() {
    for model in sample(1, MODELS) {
        let mut world = rested(model, 5, 3, REPLACE);
        world.act(&Action::Template(CRASHES));
        assert!(!world.run_while_not(500_000, |world| spares(world) > 0 || size(world) != 3));
        assert!(condition(&world, "MemberDown").contains("pod template"), "{}", condition(&world, "MemberDown"));
    }
}

#[test]
fn spare_follows_a_change_of_the_requested_size() {
    let mut world = rested("postgresql", 13, 5, REPLACE);
    world.act(&Action::LoseNode(0, FOR_GOOD));
    until(&mut world, 400_000, "the replacement", |world| members(world) == [1, 2, 3, 4, 5]);
    world.act(&Action::Scale(3));
    until(&mut world, 600_000, "the scale-in", |world| members(world) == [1, 2, 3]);
    let spares = world.kubernetes().record().expect("a cluster state").spares.clone();
    assert_eq!(spares.0.values().map(|spare| spare.requested_size).collect::<Vec<_>>(), [3]);
    returns_to_three(&mut world);
}

#[test]
fn no_spare_is_added_without_a_majority() {
    let mut world = rested("etcd", 6, 3, REPLACE);
    world.act(&Action::LoseNode(0, FOR_GOOD));
    world.act(&Action::LoseNode(1, FOR_GOOD));
    assert!(!world.run_while_not(200_000, |world| spares(world) > 0 || size(world) != 3));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn failing_volume_gets_a_spare() {
    for model in sample(1, MODELS) {
        let mut world = rested(model, 7, 3, REPLACE);
        let sick = world.primary_ordinal().unwrap_or(0);
        let end = world.now() + 500_000;
        world.break_volume(sick, VolumeCondition::Failing, 500_000);
        world.act(&Action::KillDatabase(sick));
        until(&mut world, 400_000, "the replacement", |world| is_replaced(world, sick));
        world.run_until(end);
        returns_to_three(&mut world);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn spare_outlasts_a_tool_that_resets_the_replicas() {
    for model in sample(1, MODELS) {
        let mut world = rested(model, 8, 3, REPLACE);
        world.act(&Action::LoseNode(1, FOR_GOOD));
        until(&mut world, 200_000, "a spare", |world| world.kubernetes().replicas() == Some(4));
        for _ in 0..4 {
            world.act(&Action::Scale(3));
            pass(&mut world, 40_000);
        }
        until(&mut world, 400_000, "the replacement", |world| is_replaced(world, 1) && world.database_runs("db-3"));
        assert_eq!((world.kubernetes().replicas(), world.kubernetes().wanted()), (Some(4), Some(3)));
        returns_to_three(&mut world);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn primary_role_leaves_the_spare_and_rollouts_go_on() {
    let mut world = rested("postgresql", 9, 3, REPLACE);
    world.act(&Action::LoseNode(0, FOR_GOOD));
    until(&mut world, 400_000, "the replacement", |world| is_replaced(world, 0));
    pass(&mut world, 60_000);
    world.request("switchover", Some("1 to=db-3"));
    until(&mut world, 60_000, "the spare leads", |world| world.primary_ordinal() == Some(3));
    until(&mut world, 120_000, "a listed member leads", |world| {
        world.primary_ordinal().is_some_and(|primary| primary < 3)
    });
    let starts = world.database_starts();
    world.act(&Action::Template(1));
    let has_restarted = |world: &World, pod: &str| world.database_starts().get(pod) > starts.get(pod);
    until(&mut world, 900_000, "the rollout", |world| {
        ["db-1", "db-2", "db-3"].iter().all(|pod| has_restarted(world, pod))
    });
    returns_to_three(&mut world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn node_that_dies_in_a_rollout_gets_a_spare() {
    for model in sample(1, MODELS) {
        let mut rolling = rested(model, 10, 3, REPLACE);
        rolling.act(&Action::Template(1));
        let subject = |world: &World| world.kubernetes().record()?.intent.as_ref()?.kind.subject().name.ordinal();
        until(&mut rolling, 200_000, "a restart", |world| subject(world).is_some());
        let restarted = subject(&rolling).expect("a restart");
        pass(&mut rolling, 2_000);
        for dead in [restarted, (restarted + 1) % 3] {
            let mut world = rolling.clone();
            if dead != restarted {
                until(&mut world, 200_000, "it is down", |world| !world.database_runs(&format!("db-{restarted}")));
                until(&mut world, 200_000, "it starts", |world| world.database_runs(&format!("db-{restarted}")));
            }
            world.act(&Action::LoseNode(dead, FOR_GOOD));
            // A replication group that loses two of three members waits for both, and a shard for its only current copy.
            if !["mysql", "elasticsearch"].contains(&model) || dead == restarted {
                until(&mut world, 600_000, "the replacement", |world| is_replaced(world, dead));
            }
            returns_to_three(&mut world);
        }
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn spare_whose_own_node_dies_holds_up_nothing() {
    for model in sample(1, MODELS) {
        let mut joining = rested(model, 14, 3, REPLACE);
        joining.act(&Action::LoseNode(1, FOR_GOOD));
        until(&mut joining, 300_000, "the spare's join", has_operation);
        for delay in [0, 1_000, 4_000] {
            let mut world = joining.clone();
            pass(&mut world, delay);
            world.act(&Action::LoseNode(3, FOR_GOOD));
            pass(&mut world, 10_000);
            world.power_on(1);
            until(&mut world, 900_000, "the first three", |world| members(world) == [0, 1, 2] && !has_operation(world));
            pass(&mut world, 60_000);
            world.act(&Action::LoseNode(2, FOR_GOOD));
            takes_writes(&mut world);
            returns_to_three(&mut world);
        }
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn membership_changes_beside_a_dead_member() {
    for model in MODELS {
        let mut degraded = rested(model, 11, 4, "");
        degraded.act(&Action::LoseNode(3, FOR_GOOD));
        pass(&mut degraded, 60_000);

        let mut world = degraded.clone();
        world.act(&Action::Scale(5));
        until(&mut world, 900_000, "a join", |world| members(world).contains(&4));
        assert_eq!(members(&world).contains(&3), model != "etcd");
        world.heal();
        at_rest(&mut world, 900_000);

        let mut world = degraded.clone();
        world.act(&Action::Scale(3));
        until(&mut world, 120_000, "it is scaled away", |world| members(world) == [0, 1, 2]);
        pass(&mut world, 120_000);
        world.act(&Action::LoseNode(2, FOR_GOOD));
        takes_writes(&mut world);
        returns_to_three(&mut world);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn scale_in_beside_a_dead_member_keeps_a_majority() {
    for model in sample(1, MODELS) {
        let mut world = rested(model, 12, 4, "");
        world.act(&Action::LoseNode(0, FOR_GOOD));
        pass(&mut world, 60_000);
        world.act(&Action::Scale(3));
        until(&mut world, 600_000, "the decommission", |world| members(world) == [0, 1, 2]);
        world.act(&Action::Scale(2));
        assert!(!world.run_while_not(200_000, |world| size(world) < 3));
        takes_writes(&mut world);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn spares_among_other_faults_lose_no_write() {
    for seed in seeds(2) {
        for model in MODELS.into_iter().chain(["ring"]) {
            let mut world = rested(model, seed, 3, "replace: { after: 30s, spares: 2 }");
            let mut chance = Chance::of(seed, model);
            for _ in 0..3 {
                let dead = match world.primary_ordinal() {
                    Some(primary) if chance.happens(500) => primary,
                    Some(_) | None => world.sole_coordinator_ordinal().unwrap_or(0),
                };
                let outages =
                    [Action::LoseNode(dead, FOR_GOOD), Action::Cut(vec![dead], chance.between(60_000, 200_000))];
                world.act(chance.pick(&outages).expect("one"));
                for _ in 0..4 {
                    pass(&mut world, chance.between(10_000, 70_000));
                    let ordinal = *chance.pick(&[0, 1, 2, 3]).expect("one");
                    let others = [
                        Action::KillAgent(Whom::Coordinator),
                        Action::HoldWrite(Whom::Coordinator, 40_000),
                        Action::KillDatabase(ordinal),
                        Action::DeletePod(ordinal),
                        Action::Cut(vec![ordinal], 15_000),
                        Action::Scale(3),
                    ];
                    world.act(chance.pick(&others).expect("one"));
                }
                world.power_on(dead);
                pass(&mut world, chance.between(0, 120_000));
            }
            world.heal();
            world.settle(1_800_000);
            sound(&world);
        }
    }
}

#[test]
fn spare_that_dies_before_it_has_joined_gets_a_spare() {
    for model in sample(1, MODELS) {
        let mut world = rested(model, 15, 3, "replace: { after: 60s, spares: 2 }");
        world.act(&Action::LoseNode(1, FOR_GOOD));
        until(&mut world, 300_000, "the spare's join", has_operation);
        world.act(&Action::LoseNode(3, FOR_GOOD));
        until(&mut world, 900_000, "the second spare", |world| members(world) == [0, 2, 4]);
        pass(&mut world, 120_000);
        assert!(condition(&world, "MemberRetired").contains("the spare db-4 stands in"));
        returns_to_three(&mut world);
    }
}

#[test]
fn returned_pod_without_room_for_a_copy_holds_up_nothing() {
    let mut world = rested("etcd", 16, 3, REPLACE);
    world.act(&Action::LoseNode(1, FOR_GOOD));
    until(&mut world, 400_000, "the replacement", |world| is_replaced(world, 1));
    world.break_volume(1, VolumeCondition::Full, 400_000);
    world.power_on(1);
    until(&mut world, 120_000, "the remedy", |world| condition(world, "MemberRetired").contains("no room for a copy"));
    assert!(!world.run_while_not(120_000, has_operation));
    returns_to_three(&mut world);
}

#[test]
fn budget_allows_one_eviction_beside_a_retired_member() {
    let mut world = rested("etcd", 17, 3, REPLACE);
    world.act(&Action::LoseNode(0, FOR_GOOD));
    until(&mut world, 400_000, "the replacement", |world| is_replaced(world, 0));
    for (limit, expected) in [(0, 0), (3, 3), (1, 2)] {
        world.act(&Action::Budget(limit));
        pass(&mut world, 70_000);
        assert_eq!(world.kubernetes().max_unavailable(), Some(expected));
    }
    let starts = world.database_starts();
    world.act(&Action::Template(1));
    until(&mut world, 900_000, "the rollout", |world| {
        ["db-1", "db-2", "db-3"].iter().all(|pod| world.database_starts().get(*pod) > starts.get(*pod))
    });
    returns_to_three(&mut world);
    assert_eq!(world.kubernetes().max_unavailable(), Some(1));
}

#[test]
fn budget_allows_for_a_retired_member_in_a_cluster_of_one() {
    let mut world = rested("postgresql", 17, 3, REPLACE);
    // The first size that is declared removes no member.
    world.request("members", Some("3"));
    pass(&mut world, 20_000);
    world.act(&Action::Budget(1));
    world.act(&Action::LoseNode(0, FOR_GOOD));
    until(&mut world, 400_000, "the replacement", |world| is_replaced(world, 0));
    world.request("members", Some("1"));
    until(&mut world, 600_000, "the scale-in", |world| members(world) == [1]);
    pass(&mut world, 70_000);
    assert_eq!(world.kubernetes().max_unavailable(), Some(2));
}
