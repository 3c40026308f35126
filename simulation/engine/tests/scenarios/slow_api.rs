//! Slow admission webhooks and slow reads: operations complete, and the coordinator keeps its Lease.

use crate::support::{at_rest, epoch, founded, pass, size, until};
use engine::world::World;
use engine::world::front::Door;
use engine::world::schedule::{Action, Whom};
use summary::sample;

const HOUR: u64 = 3_600_000;
/// Everything but the Lease.
const OBJECTS: [Door; 4] = [Door::Record, Door::Set, Door::Claims, Door::Pods];

fn slow(world: &mut World, action: fn(Door, u64, u64) -> Action, doors: &[Door], delay: u64) {
    for door in doors {
        world.act(&action(*door, delay, 10 * HOUR));
    }
}

/// The faults stay in force throughout.
#[track_caller]
fn scale(world: &mut World, members: u32) {
    world.act(&Action::Scale(members));
    until(world, HOUR, "the new size", |world| size(world) == members as usize);
    settle(world);
}

/// The last annotations take longer to write than `at_rest` waits for them.
#[track_caller]
fn settle(world: &mut World) {
    pass(world, 180_000);
    at_rest(world, HOUR);
}

#[test]
fn join_completes_behind_a_3s_webhook_on_pvcs() {
    let mut world = founded(900, 3);
    let before = epoch(&world);
    slow(&mut world, Action::SlowWrites, &[Door::Claims], 3_000);
    scale(&mut world, 4);
    assert_eq!(epoch(&world), before, "the coordinator kept its Lease");
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn scaling_and_rollout_complete_behind_30s_webhooks() {
    let mut world = founded(901, 3);
    let before = epoch(&world);
    slow(&mut world, Action::SlowWrites, &OBJECTS, 30_000);
    scale(&mut world, 4);
    assert_eq!(epoch(&world), before, "the Lease was renewed while writes were pending");
    scale(&mut world, 3);
    let starts = world.database_starts();
    world.act(&Action::Template(1));
    at_rest(&mut world, HOUR);
    assert!(world.database_starts().iter().all(|(pod, count)| *count > starts[pod]), "every member was restarted");
}

#[test]
fn join_completes_behind_a_3s_webhook_that_covers_the_lease() {
    let mut world = founded(902, 3);
    slow(&mut world, Action::SlowWrites, &Door::ALL, 3_000);
    pass(&mut world, 90_000);
    let before = epoch(&world);
    scale(&mut world, 4);
    assert_eq!(epoch(&world), before, "the coordinator kept its Lease");
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn scaling_and_failover_complete_with_slow_reads() {
    for (doors, delay) in
        sample(1, [(&[Door::Claims][..], 5_000), (&[Door::Claims, Door::Pods], 30_000), (&OBJECTS, 10_000)])
    {
        let mut world = founded(903, 3);
        let before = epoch(&world);
        slow(&mut world, Action::SlowReads, doors, delay);
        scale(&mut world, 4);
        assert_eq!(epoch(&world), before, "{doors:?}: the coordinator kept its Lease");
        world.act(&Action::KillAgent(Whom::Coordinator));
        until(&mut world, 120_000, "another coordinator", |world| epoch(world) > before);
        scale(&mut world, 3);
    }
}

#[test]
fn slow_writes_of_a_deposed_coordinator_break_no_invariant() {
    for seed in sample(1, 910..918) {
        let mut world = founded(seed, 3);
        let before = epoch(&world);
        slow(&mut world, Action::SlowWrites, &OBJECTS, 4_000 + (seed % 4) * 8_000);
        world.act(&Action::Scale(4));
        for _ in 0..4 {
            pass(&mut world, 45_000 + (seed % 8) * 7_000);
            // A stopped process keeps its connections open, so its writes still complete.
            world.act(&Action::Pause(Whom::Coordinator, 40_000));
        }
        at_rest(&mut world, HOUR);
        assert!(size(&world) == 4 && epoch(&world) > before, "seed {seed}");
    }
}
