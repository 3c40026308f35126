//! The condition that reports a join that keeps failing.

use crate::world::*;
use policies::plan::record::JOIN_FAILING;
use policies::world::ObservedState;
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::OperationId;

/// A join of member 3, whose pilot reports this many failures of this operation.
fn failing(operation: &str, failures: u32) -> ObservedState {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    joining(&mut world, 3);
    marked(&mut world, 3);
    let database = &mut pilot(&mut world, 3).database;
    (database.phase, database.wants_start) = (DatabasePhase::JoinFailed, false);
    database.failed_joins = Some((OperationId::new(operation), failures));
    world
}

/// The condition's message after the coordinator's next step.
fn condition_after_a_step(world: &mut ObservedState) -> Option<String> {
    if let Some(policies::plan::Action::WriteRecord(_, next)) = plan(world).act {
        *record(world) = *next;
    }
    record(world).condition(JOIN_FAILING).map(|condition| condition.message.clone())
}

#[test]
fn second_failure_sets_the_condition_once() {
    assert_eq!(condition_after_a_step(&mut failing("9-join", 1)), None);
    let mut world = failing("9-join", 2);
    let message = condition_after_a_step(&mut world).expect("set");
    assert!(message.starts_with(&format!("{} has failed to bootstrap 2 times", name(3))), "{message}");
    assert!(!matches!(plan(&world).act, Some(policies::plan::Action::WriteRecord(..))));
}

#[test]
fn failures_of_an_earlier_join_do_not_count() {
    assert_eq!(condition_after_a_step(&mut failing("4-join", 5)), None);
}

#[test]
fn condition_stays_while_the_joiner_is_unreachable_and_ends_with_the_join() {
    let mut world = failing("9-join", 2);
    assert!(condition_after_a_step(&mut world).is_some());
    world.pilots.remove(&name(3));
    assert!(condition_after_a_step(&mut world).is_some());
    record(&mut world).intent = None;
    assert_eq!(condition_after_a_step(&mut world), None);
}
