//! Spares in a token ring, where they take over the tokens of the member that is down.

use crate::spares::{
    FOR_GOOD, REPLACE, condition, is_replaced, members, policy, rested, returns_to_three, spares, takes_writes,
};
use crate::support::{at_rest, pass, until};
use engine::world::World;
use engine::world::schedule::{Action, Whom};
use protocol::health::VolumeCondition;
use summary::sample;

pub(crate) fn gated_ring(seed: u64, members: u32) -> World {
    let mut world = rested("ring", seed, members, REPLACE);
    let gated = |world: &World| world.kubernetes().record().map_or(0, |record| record.gated_members.0.len());
    until(&mut world, 60_000, "every start gate", |world| gated(world) == members as usize);
    world
}

#[test]
fn spare_takes_over_after_a_repair_and_a_second_node_may_die() {
    let mut world = gated_ring(1, 3);
    // Rows that only the dead member and one other have.
    world.act(&Action::Cut(vec![0], 20_000));
    pass(&mut world, 40_000);
    world.act(&Action::LoseNode(1, FOR_GOOD));
    until(&mut world, 600_000, "the takeover", |world| is_replaced(world, 1));
    pass(&mut world, 120_000);
    assert!(condition(&world, "MemberRetired").contains("the spare db-3 stands in"));
    world.act(&Action::LoseNode(2, FOR_GOOD));
    takes_writes(&mut world);
    returns_to_three(&mut world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn old_member_may_return_at_every_step() {
    let healthy = gated_ring(2, 3);
    for fault in [Action::LoseNode(1, FOR_GOOD), Action::Cut(vec![1], FOR_GOOD)] {
        let mut world = healthy.clone();
        world.act(&fault);
        until(&mut world, 200_000, "a spare", |world| spares(world) == 1);
        let mut returns = Vec::new();
        while !is_replaced(&world, 1) {
            assert!(returns.len() < 40, "no takeover");
            returns.push(world.clone());
            pass(&mut world, 7_000);
        }
        returns.push(world);
        for mut world in sample(2, returns.into_iter().rev()) {
            println!("{fault:?} ends at {}", world.now());
            // The launcher of a server that crashes behind a partition must not restart it either.
            world.act(&Action::KillDatabase(1));
            returns_to_three(&mut world);
        }
    }
}

#[test]
fn retired_server_does_not_start_without_its_pilot() {
    let mut world = gated_ring(3, 3);
    world.act(&Action::Cut(vec![1], FOR_GOOD));
    world.act(&Action::Pause(Whom::Ordinal(1), FOR_GOOD));
    until(&mut world, 600_000, "the takeover", |world| is_replaced(world, 1));
    world.act(&Action::KillDatabase(1));
    assert!(!world.run_while_not(120_000, |world| world.database_runs("db-1")));
}

#[test]
fn crashed_server_restarts_through_the_gate() {
    let mut world = gated_ring(4, 3);
    world.act(&Action::KillDatabase(1));
    until(&mut world, 15_000, "the restart", |world| world.database_runs("db-1"));
    at_rest(&mut world, 300_000);
    for ordinal in 0..3 {
        world.act(&Action::LoseNode(ordinal, 20_000));
    }
    pass(&mut world, 30_000);
    returns_to_three(&mut world);
}

#[test]
fn member_that_died_before_its_gate_was_recorded_gets_no_spare() {
    let mut world = rested("ring", 5, 3, "");
    world.act(&Action::LoseNode(1, FOR_GOOD));
    pass(&mut world, 20_000);
    world.set_policy(policy(REPLACE));
    assert!(!world.run_while_not(300_000, |world| spares(world) > 0));
    assert!(condition(&world, "MemberDown").contains("take its tokens back"), "{}", condition(&world, "MemberDown"));

    // The others get the gate without a restart, and lose it with the setting.
    let gated = |world: &World| world.kubernetes().record().map_or(0, |record| record.gated_members.0.len());
    assert_eq!(gated(&world), 2);
    world.set_policy(policy(""));
    pass(&mut world, 30_000);
    assert_eq!(gated(&world), 0);
    world.act(&Action::Pause(Whom::Ordinal(2), FOR_GOOD));
    world.act(&Action::KillDatabase(2));
    until(&mut world, 15_000, "a restart without the pilot", |world| world.database_runs("db-2"));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn failing_volume_gets_a_spare() {
    let mut world = gated_ring(6, 3);
    let end = world.now() + 700_000;
    world.break_volume(1, VolumeCondition::Failing, 700_000);
    world.act(&Action::KillDatabase(1));
    until(&mut world, 600_000, "the takeover", |world| is_replaced(world, 1));
    world.run_until(end);
    returns_to_three(&mut world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn scale_in_goes_on_beside_a_dead_member() {
    let healthy = gated_ring(7, 4);
    for (dead, remaining) in [(3, [0, 1, 2]), (1, [0, 2, 3])] {
        let mut world = healthy.clone();
        world.act(&Action::LoseNode(dead, FOR_GOOD));
        pass(&mut world, 20_000);
        world.act(&Action::Scale(3));
        until(&mut world, 1_800_000, "three members", |world| members(world) == remaining);
        takes_writes(&mut world);
        world.power_on(dead);
        returns_to_three(&mut world);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn node_that_dies_in_a_rollout_gets_a_spare() {
    let mut world = gated_ring(8, 3);
    world.act(&Action::Template(1));
    let subject = |world: &World| world.kubernetes().record()?.intent.as_ref()?.kind.subject().name.ordinal();
    until(&mut world, 200_000, "a restart", |world| subject(world).is_some());
    let dead = subject(&world).expect("a restart");
    pass(&mut world, 2_000);
    world.act(&Action::LoseNode(dead, FOR_GOOD));
    until(&mut world, 900_000, "the takeover", |world| is_replaced(world, dead));
    returns_to_three(&mut world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn returned_pod_takes_over_from_a_second_dead_member() {
    let mut world = gated_ring(9, 3);
    world.act(&Action::LoseNode(1, FOR_GOOD));
    until(&mut world, 600_000, "the takeover", |world| is_replaced(world, 1));
    pass(&mut world, 120_000);
    world.act(&Action::LoseNode(2, FOR_GOOD));
    pass(&mut world, 60_000);
    world.power_on(1);
    until(&mut world, 900_000, "the second takeover", |world| is_replaced(world, 2));
    until(&mut world, 300_000, "one spare", |world| world.kubernetes().replicas() == Some(4));
    returns_to_three(&mut world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn spare_outlasts_restarts_of_the_other_pilots() {
    let mut world = gated_ring(10, 3);
    world.act(&Action::LoseNode(1, FOR_GOOD));
    until(&mut world, 200_000, "a spare", |world| spares(world) == 1);
    for ordinal in [0, 2] {
        world.act(&Action::KillAgent(Whom::Ordinal(ordinal)));
        assert!(!world.run_while_not(25_000, |world| spares(world) == 0));
    }
    until(&mut world, 600_000, "the takeover", |world| is_replaced(world, 1));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn start_that_waited_for_a_hung_volume_does_not_pass_the_gate() {
    for delay in [0, 500, 3_000] {
        let mut world = gated_ring(11, 3);
        let end = world.now() + 500_000;
        world.act(&Action::KillDatabase(1));
        pass(&mut world, delay);
        world.break_volume(1, VolumeCondition::Hung, 500_000);
        world.act(&Action::KillDatabase(1));
        until(&mut world, 490_000, "the takeover", |world| is_replaced(world, 1));
        world.run_until(end);
        returns_to_three(&mut world);
    }
}

#[test]
fn crashing_member_gets_a_spare_only_for_proven_damage() {
    let mut world = gated_ring(12, 3);
    let mut unproven = world.clone();
    unproven.damage_data(1, false);
    unproven.act(&Action::KillDatabase(1));
    assert!(!unproven.run_while_not(300_000, |world| spares(world) > 0));

    world.damage_data(1, true);
    world.act(&Action::KillDatabase(1));
    until(&mut world, 900_000, "the takeover", |world| is_replaced(world, 1));
    until(&mut world, 1_800_000, "a new copy", |world| members(world) == [0, 1, 2]);
    returns_to_three(&mut world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn spare_that_dies_before_the_takeover_gets_a_spare() {
    let mut world = gated_ring(13, 3);
    world.act(&Action::LoseNode(1, FOR_GOOD));
    until(&mut world, 200_000, "a spare", |world| spares(world) == 1);
    pass(&mut world, 20_000);
    world.act(&Action::LoseNode(3, FOR_GOOD));
    until(&mut world, 200_000, "the limit", |world| condition(world, "MemberDown").contains("allows only 1"));
    world.set_policy(policy("replace: { after: 60s, spares: 2 }"));
    until(&mut world, 200_000, "a second spare", |world| spares(world) == 2);
    for returned in [1, 3] {
        let mut world = world.clone();
        world.power_on(returned);
        until(&mut world, 1_800_000, "fewer spares", |world| spares(world) < 2 && members(world).len() == 3);
        returns_to_three(&mut world);
    }
    until(&mut world, 900_000, "the takeover", |world| members(world) == [0, 2, 4]);
    returns_to_three(&mut world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn spare_that_goes_silent_in_the_takeover_gets_no_rival() {
    let mut world = gated_ring(14, 3);
    world.set_policy(policy("replace: { after: 60s, spares: 2 }"));
    world.act(&Action::LoseNode(1, FOR_GOOD));
    until(&mut world, 600_000, "the spare's server", |world| world.database_runs("db-3"));
    world.act(&Action::LoseNode(3, FOR_GOOD));
    assert!(!world.run_while_not(200_000, |world| spares(world) > 1));
    assert!(condition(&world, "MemberRetired").contains("may still claim the tokens"));
    world.power_on(3);
    until(&mut world, 900_000, "the takeover", |world| is_replaced(world, 1));
    returns_to_three(&mut world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn scale_out_goes_on_once_the_spare_has_taken_over() {
    let healthy = gated_ring(15, 3);
    let mut before = healthy.clone();
    before.act(&Action::Scale(5));
    let mut worlds = Vec::new();
    for _ in 0..6 {
        let mut world = before.clone();
        world.act(&Action::LoseNode(1, FOR_GOOD));
        worlds.push(world);
        pass(&mut before, 9_000);
    }
    for delay in [20_000, 90_000, 130_000] {
        let mut world = healthy.clone();
        world.act(&Action::LoseNode(1, FOR_GOOD));
        pass(&mut world, delay);
        world.act(&Action::Scale(5));
        worlds.push(world);
    }
    for (case, mut world) in worlds.into_iter().enumerate() {
        until(&mut world, 1_800_000, &format!("five members in case {case}"), |world| {
            members(world) == [0, 2, 3, 4, 5]
        });
    }
}
