//! A change of a declared replication factor. Every decision sees only the cluster state and the reports.

use super::*;
use crate::voters::Cluster;
use policies::assess::activity::{Activity, Running};
use policies::job::cleanup::outstanding;
use protocol::database::DatabasePhase;
use protocol::job::replication::FactorStep;
use protocol::maintenance::RunState;

fn ring() -> Cluster {
    let world = cluster(3, "");
    Cluster { world }
}

fn step(from: u32, to: u32) -> FactorStep {
    FactorStep::new("shop", from, to)
}

fn all_report(ring: &mut Cluster, steps: &[FactorStep]) {
    for member in 0..3 {
        ring.admin(member).factor_steps = steps.to_vec();
    }
    ring.settle();
}

fn repair_ends(ring: &mut Cluster, state: RunState) {
    let repair = ring.record().jobs.repair.as_mut().expect("a repair");
    assert_eq!(repair.state, RunState::Active);
    repair.state = state;
    ring.settle();
}

#[test]
fn factor_rises_again_only_after_a_repair_that_began_later() {
    let mut ring = ring();
    request(&mut ring.world, "repair", "1");
    all_report(&mut ring, &[step(1, 2)]);
    assert_eq!(ring.call(), None);
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(ring.call(), Some((name(0), step(1, 2).call())));

    all_report(&mut ring, &[step(2, 3)]);
    assert_eq!(ring.call(), None);
    assert!(Running::of(ring.record()).admit(Activity::Decommission).is_err());
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(ring.call(), Some((name(0), step(2, 3).call())));

    all_report(&mut ring, &[]);
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(ring.record().jobs.replication_change.as_ref(), None);
    assert_eq!(ring.record().condition("ReplicationChanging"), None);
}

#[test]
fn factor_falls_after_a_repair_and_rises_again_only_after_a_cleanup() {
    let mut ring = ring();
    all_report(&mut ring, &[step(3, 2)]);
    assert_eq!(ring.call(), None);
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(ring.call(), Some((name(0), step(3, 2).call())));
    all_report(&mut ring, &[step(2, 3)]);
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(outstanding(ring.record()).count(), 3);
    assert_eq!(ring.call(), None);
}

#[test]
fn cancelled_repair_holds_the_next_step_until_a_user_repairs() {
    let mut ring = ring();
    all_report(&mut ring, &[step(1, 2)]);
    all_report(&mut ring, &[step(2, 3)]);
    repair_ends(&mut ring, RunState::Cancelled);
    assert_eq!(ring.call(), None);
    assert_eq!(ring.condition("ReplicationChanging").reason, "JobRequested");
    assert!(ring.condition("ReplicationChanging").message.contains("pilot job start repair"));
    request(&mut ring.world, "repair", "1");
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(ring.call(), Some((name(0), step(2, 3).call())));
}

#[test]
fn factor_stays_while_a_pilot_disagrees_or_a_member_is_down() {
    let mut ring = ring();
    ring.admin(0).factor_steps = vec![step(2, 3)];
    ring.settle();
    assert_eq!(ring.call(), None);
    pilot(&mut ring.world, 2).database.phase = DatabasePhase::Starting;
    all_report(&mut ring, &[step(2, 3)]);
    assert_eq!(ring.record().jobs.replication_change.as_ref(), None);
}

fn with_counters(from: u32, to: u32) -> FactorStep {
    FactorStep { counters: true, ..step(from, to) }
}

fn approve_offer(ring: &mut Cluster) {
    let approval = ring.condition("ReplicationChanging").approval.expect("an approval");
    ring.approves(0, approval.operation.as_str());
    ring.settle();
}

#[test]
fn each_raise_with_counters_waits_for_its_own_approval() {
    let mut ring = ring();
    for (from, to) in [(1, 2), (2, 3)] {
        all_report(&mut ring, &[with_counters(from, to)]);
        if from > 1 {
            assert!(ring.condition("ReplicationChanging").message.contains("counter tables stopped"));
            repair_ends(&mut ring, RunState::Finished);
        }
        assert_eq!(ring.call(), None);
        assert!(Running::of(ring.record()).admit(Activity::Decommission).is_ok());
        assert!(
            ring.condition("ReplicationChanging").message.contains("Stop all writes to the counter tables of shop")
        );
        approve_offer(&mut ring);
        assert_eq!(ring.call(), Some((name(0), with_counters(from, to).call())));
        assert_eq!(ring.condition("ReplicationChanging").approval, None);
    }
}

#[test]
fn used_or_withdrawn_approval_does_not_count_for_the_same_raise_later() {
    for is_used in [true, false] {
        let mut ring = ring();
        all_report(&mut ring, &[with_counters(1, 2)]);
        if !is_used {
            pilot(&mut ring.world, 2).database.phase = DatabasePhase::Starting;
        }
        approve_offer(&mut ring);
        assert_eq!(ring.call().is_some(), is_used);
        all_report(&mut ring, &[]);
        pilot(&mut ring.world, 2).database.phase = DatabasePhase::Serving;
        if is_used {
            repair_ends(&mut ring, RunState::Finished);
        }
        all_report(&mut ring, &[with_counters(1, 2)]);
        assert_eq!(ring.record().jobs.replication_change.as_ref(), None);
        assert!(ring.condition("ReplicationChanging").approval.is_some());
    }
}

#[test]
fn counter_table_that_appears_before_the_call_stops_the_raise() {
    let mut ring = ring();
    all_report(&mut ring, &[step(1, 2)]);
    all_report(&mut ring, &[with_counters(1, 2)]);
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(ring.call(), None);
    assert!(ring.condition("ReplicationChanging").approval.is_some());
    assert_ne!(step(1, 2).call(), with_counters(1, 2).call(), "a call without the approval must not match");
}

#[test]
fn raise_that_awaits_approval_holds_up_no_other_keyspace() {
    let mut ring = ring();
    let other = FactorStep::new("stock", 2, 3);
    all_report(&mut ring, &[with_counters(1, 2), other.clone()]);
    assert_eq!(ring.call(), Some((name(0), other.call())));
}
