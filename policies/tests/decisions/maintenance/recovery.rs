//! The repair after an interrupted join or decommission. Every decision here sees only the cluster state and the current
//! reports, as a new coordinator would.

use super::*;
use protocol::coverage::{TableFacts, is_scheduled};
use protocol::database::{RingStatus, VolumeState};
use protocol::id::OperationId;
use protocol::record::{Operation, OperationKind};

const JOIN: &str = "the join of c-3 was interrupted";

/// Three members, and a fourth that is bootstrapping.
fn bootstrapping() -> ObservedState {
    let mut world = cluster(4, "repair: { exclude: [shop] }");
    record(&mut world).members.remove(&name(3));
    record(&mut world).roster.retain(|known| *known != voter(3));
    joining(&mut world, 3);
    peers_see(&mut world, RingStatus::Joining, true);
    world
}

fn peers_see(world: &mut ObservedState, status: RingStatus, up: bool) {
    for ordinal in 0..3 {
        sees(world, ordinal, 3, |line| (line.status, line.up) = (status, Some(up)));
    }
}

/// Completes the join, and returns the reason for the repair that has started.
fn complete(world: &mut ObservedState) -> Option<String> {
    peers_see(world, RingStatus::Normal, true);
    reconcile(world);
    written(world);
    assert_eq!(record(world).intent, None);
    reconcile(world);
    record(world).jobs.repair_reason()
}

fn operation() -> OperationId {
    OperationId::new("9-join")
}

#[test]
fn join_that_ran_through_or_was_retried_from_the_start_needs_no_repair() {
    assert_eq!(complete(&mut bootstrapping()), None);
    let mut world = bootstrapping();
    pilot(&mut world, 3).database.failed_joins = Some((operation(), 1));
    reconcile(&mut world);
    let database = &mut pilot(&mut world, 3).database;
    (database.failed_joins, database.starts) = (None, 2);
    assert_eq!(complete(&mut world), None);
    assert_eq!(record(&mut world).jobs.recovery, Default::default());
}

#[test]
fn restarted_joiner_gets_one_repair_of_all_tables_even_with_auto_repair() {
    let mut world = bootstrapping();
    let tables = [("shop.items".to_owned(), DAY), ("logs.samples".to_owned(), TableFacts::new(0, true).pack())];
    world.tables = Some(Arc::new(tables.into()));
    facts(&mut world, 0).auto_repair = true;
    pilot(&mut world, 3).database.starts = 2;
    assert_eq!(complete(&mut world).as_deref(), Some(JOIN));
    let repair = job(&world).expect("a repair");
    assert_eq!(repair.step, format!("after {JOIN}: repair is starting on c-0"));
    assert!(repair.scope.is_none() && !is_scheduled(&repair.job));
    finish_job(&mut world);
    assert_eq!(job(&world), None);
    assert_eq!(record(&mut world).jobs.repaired.tables.len(), 2);
}

#[test]
fn starts_of_an_earlier_member_on_the_pvc_are_no_interruption() {
    for (starts, reason) in [(6, None), (7, Some(JOIN))] {
        let mut before = cluster(3, "");
        before.set.replicas = 4;
        newcomer(&mut before, 3, VolumeState::Empty);
        pilot(&mut before, 3).jobs.supported = vec![JobKind::FullRepair];
        pilot(&mut before, 3).database.starts = 5;
        sized(&mut before);
        reconcile(&mut before);
        written(&mut before);

        let mut world = bootstrapping();
        record(&mut world).intent = record(&mut before).intent.clone();
        record(&mut world).jobs.recovery = record(&mut before).jobs.recovery.clone();
        pilot(&mut world, 3).database.starts = starts;
        assert_eq!(complete(&mut world).as_deref(), reason);
    }
}

#[test]
fn joiner_that_continues_in_a_new_pod_is_repaired() {
    let mut world = bootstrapping();
    let database = &mut pilot(&mut world, 3).database;
    (database.volume, database.starts) = (Some(VolumeState::Begun(operation())), 0);
    reconcile(&mut world);
    pilot(&mut world, 3).database.starts = 1;
    assert_eq!(complete(&mut world).as_deref(), Some(JOIN));
}

#[test]
fn joiner_is_repaired_only_if_it_was_down_long_enough_to_be_forgotten() {
    for (seconds, reason) in [(60, None), (300, Some(JOIN))] {
        let mut world = bootstrapping();
        peers_see(&mut world, RingStatus::Joining, false);
        reconcile(&mut world);
        peers_see(&mut world, RingStatus::Joining, true);
        at(&mut world, seconds);
        at(&mut world, HOUR);
        assert_eq!(complete(&mut world).as_deref(), reason, "{seconds}");
    }
}

#[test]
fn joiner_that_was_down_while_the_clock_went_back_is_repaired() {
    let mut world = bootstrapping();
    at(&mut world, HOUR);
    peers_see(&mut world, RingStatus::Joining, false);
    reconcile(&mut world);
    peers_see(&mut world, RingStatus::Joining, true);
    at(&mut world, 300);
    assert_eq!(complete(&mut world).as_deref(), Some(JOIN));
}

#[test]
fn joiner_that_exited_owning_data_is_repaired_unless_the_data_is_lost() {
    for (volume, reason) in [(VolumeState::Holds(identity(3)), Some(JOIN)), (VolumeState::Empty, None)] {
        let mut world = bootstrapping();
        newcomer(&mut world, 3, volume);
        peers_see(&mut world, RingStatus::Normal, false);
        written(&mut world);
        assert_eq!(record(&mut world).intent, None);
        assert_eq!(record(&mut world).jobs.recovery.owed.as_deref(), reason);
    }
}

#[test]
fn decommission_that_is_called_off_is_repaired_only_if_it_may_have_begun() {
    for (granted, reason) in [(true, Some("the decommission of c-3 was called off")), (false, None)] {
        let mut world = cluster(4, "");
        kept_for(&mut world, 3);
        let kind = OperationKind::Decommission { leaver: voter(3), identity: identity(3), granted };
        record(&mut world).intent = Some(Operation { operation: OperationId::new("9-leave"), begun: EPOCH, kind });
        pilot(&mut world, 0).database.replication = Some(4);
        sized(&mut world);
        written(&mut world);
        assert_eq!(record(&mut world).intent, None);
        assert_eq!(record(&mut world).jobs.recovery.owed.as_deref(), reason);
    }
}

#[test]
fn it_replaces_a_scheduled_repair_follows_a_requested_one_and_can_be_cancelled() {
    let owe = |world: &mut ObservedState| {
        record(world).jobs.recovery.owed = Some(JOIN.to_owned());
        reconcile(world);
        record(world).jobs.repair_reason()
    };
    let mut world = cluster(3, "repair: { schedule: '0 3 * * MON' }");
    at(&mut world, 3 * HOUR);
    assert!(owe(&mut world).is_some());
    request(&mut world, "repair", "1 cancel");
    assert_eq!(job(&world), None);

    request(&mut world, "repair", "2 only=shop");
    assert_eq!(owe(&mut world), None);
    finish_job(&mut world);
    assert!(job(&world).is_some_and(|job| job.scope.is_none() && job.step.contains(JOIN)));
}
