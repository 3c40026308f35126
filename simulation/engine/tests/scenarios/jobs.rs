//! Cleanup and repair as jobs, with the model's stale replicas.

use crate::support::{at_rest, founded, size, until, world};
use engine::world::World;
use engine::world::planted::Planted;
use engine::world::rule::Rule;
use engine::world::run::{Options, run};
use engine::world::schedule::{Action, Whom};
use policies::job::cleanup::outstanding;
use protocol::job::JobKind;
use std::cell::Cell;

fn uncleaned(world: &World) -> usize {
    world.kubernetes().record().map_or(0, |record| outstanding(&record).count())
}

/// The ordinal of the member whose database runs a piece of this kind.
fn working_on(world: &World, kind: JobKind) -> Option<u32> {
    world.running_jobs().find(|(_, job)| job.kind == kind).and_then(|(pod, _)| pod.ordinal())
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn scaling_out_and_in_resurrects_rows_only_without_cleanup() {
    let without = run(Planted::CleanupOff.options(1));
    assert_eq!(without.verdict.map(|(rule, _)| rule), Some(Rule::Stale));
    assert_eq!(run(Options { planted: None, ..Planted::CleanupOff.options(1) }).verdict, None);
}

#[test]
fn cleanup_starts_after_the_last_join_and_runs_on_one_member_at_a_time() {
    let mut world = founded(2, 3);
    world.act(&Action::Scale(6));
    let pieces_seen = Cell::new(false);
    until(&mut world, 900_000, "six cleaned members", |world| {
        let running = world.running_jobs().count();
        assert!(running <= 1 && (running == 0 || size(world) == 6), "{running} pieces with {} members", size(world));
        pieces_seen.set(pieces_seen.get() || running == 1);
        size(world) == 6 && uncleaned(world) == 0
    });
    assert!(pieces_seen.get());
}

#[test]
fn scale_in_right_after_a_join_waits_for_the_cleanup() {
    let mut world = founded(3, 3);
    world.act(&Action::Scale(4));
    until(&mut world, 300_000, "four members", |world| size(world) == 4);
    world.act(&Action::Scale(3));
    until(&mut world, 300_000, "a decommission", |w| w.kubernetes().record().is_some_and(|r| r.intent.is_some()));
    assert!(uncleaned(&world) <= 1, "only the leaving member may be left uncleaned");
    at_rest(&mut world, 600_000);
    assert_eq!(size(&world), 3);
}

#[test]
fn cleanup_resumes_after_its_agent_database_and_coordinator_are_killed() {
    let mut world = founded(4, 3);
    world.act(&Action::Scale(4));
    let faults = [Action::KillAgent(Whom::Ordinal(0)), Action::KillDatabase(1), Action::KillAgent(Whom::Coordinator)];
    for (ordinal, fault) in (0..).zip(faults) {
        until(&mut world, 300_000, "the next member is cleaned", |w| working_on(w, JobKind::Cleanup) == Some(ordinal));
        world.act(&fault);
    }
    at_rest(&mut world, 600_000);
    assert_eq!(uncleaned(&world), 0);
}

#[test]
fn replacement_during_a_cleanup_finishes_the_cleanup_then_repairs() {
    let mut world = world(Options { approves: true, ..Options::calm(5, 4) });
    until(&mut world, 600_000, "the cleanup starts", |world| working_on(world, JobKind::Cleanup).is_some());
    world.act(&Action::LoseVolume(2));
    until(&mut world, 600_000, "the repair starts", |world| working_on(world, JobKind::Repair).is_some());
    assert_eq!(uncleaned(&world), 1, "only the lost member is left");
    world.act(&Action::KillAgent(Whom::Ordinal(0)));
    at_rest(&mut world, 900_000);
    assert_eq!(world.kubernetes().record().map(|record| record.retired.len()), Some(1));
}
