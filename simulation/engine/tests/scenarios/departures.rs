//! A replication group that stops while a member is down: when it starts again by itself, and when it must not.

use crate::spares::{FOR_GOOD, REPLACE, condition, is_replaced, rested, returns_to_three, takes_writes};
use crate::support::{pass, sound, until};
use engine::world::World;
use engine::world::schedule::{Action, Whom};
use summary::sample;

/// A group that has gone on without its former primary. Returns that member and the two others.
fn degraded(seed: u64, spec: &str) -> (World, u32, [u32; 2]) {
    let mut world = rested("mysql", seed, 3, spec);
    pass(&mut world, 10_000);
    let (_, dead) = world.mysql_primary().expect("a primary");
    world.act(&Action::LoseNode(dead, FOR_GOOD));
    pass(&mut world, 20_000);
    (world, dead, [(dead + 1) % 3, (dead + 2) % 3])
}

fn lineage(world: &World) -> Option<u64> {
    world.mysql_primary().map(|(group, _)| group.lineage)
}

#[track_caller]
fn waits_for(world: &mut World, missing: u32) {
    pass(world, 150_000);
    sound(world);
    assert!(condition(world, "GroupDown").contains(&format!("regroup-without-db-{missing}")));
}

#[test]
fn group_restarts_without_a_member_that_had_departed() {
    let (mut world, _, [one, other]) = degraded(1, "");
    let before = lineage(&world);
    for crashed in [vec![one], vec![other], vec![one, other]] {
        for ordinal in crashed {
            world.act(&Action::KillDatabase(ordinal));
        }
        pass(&mut world, 60_000);
        takes_writes(&mut world);
        assert_eq!(lineage(&world), before);
    }
    returns_to_three(&mut world);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn second_crash_at_any_time_does_not_stop_the_spare() {
    let (degraded, dead, survivors) = degraded(2, REPLACE);
    for delay in sample(2, (0..12).map(|step| step * 10_000)) {
        for crashed in survivors {
            let mut world = degraded.clone();
            pass(&mut world, delay);
            world.act(&Action::KillDatabase(crashed));
            world.act(&Action::KillAgent(Whom::Coordinator));
            until(&mut world, 600_000, "the replacement", |world| is_replaced(world, dead));
            takes_writes(&mut world);
        }
    }
}

#[test]
fn member_that_returned_unseen_is_waited_for() {
    let (mut world, returned, survivors) = degraded(3, "");
    for ordinal in survivors {
        world.act(&Action::Pause(Whom::Ordinal(ordinal), 100_000));
    }
    world.power_on(returned);
    pass(&mut world, 70_000);
    for ordinal in survivors {
        world.leave_group_cleanly(ordinal);
    }
    pass(&mut world, 10_000);
    assert_eq!(world.mysql_primary().map(|(_, primary)| primary), Some(returned));
    // It has the only copy of some writes, or even goes on taking them.
    for fault in sample(1, [Action::LoseNode(returned, FOR_GOOD), Action::Cut(vec![returned], FOR_GOOD)]) {
        let mut world = world.clone();
        world.act(&fault);
        waits_for(&mut world, returned);
        returns_to_three(&mut world);
    }
}

#[test]
fn departed_member_that_was_approved_to_start_alone_is_waited_for() {
    let (mut world, returned, survivors) = degraded(4, "");
    let hang_ends = world.now() + 300_000;
    for ordinal in survivors {
        world.act(&Action::HangDatabase(ordinal, 300_000));
    }
    world.power_on(returned);
    pass(&mut world, 120_000);
    world.act(&Action::Approve);
    until(&mut world, 120_000, "a new lineage", |world| world.mysql_primary().is_some());
    pass(&mut world, 20_000);
    world.act(&Action::LoseNode(returned, FOR_GOOD));
    for ordinal in survivors {
        world.act(&Action::KillDatabase(ordinal));
    }
    world.run_until(hang_ends);
    waits_for(&mut world, returned);
}
