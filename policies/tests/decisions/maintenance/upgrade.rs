//! The steps after a new major version has been rolled out.

use super::*;
use policies::plan::condition::UPGRADE_UNFINISHED;
use protocol::id::OperationId;
use protocol::maintenance::StorageMode::{self, Compatible, Current, Upgrading};

fn rolled_out() -> ObservedState {
    let mut world = cluster(3, "");
    for ordinal in 0..3 {
        runs(&mut world, ordinal, "5.0.9");
        facts(&mut world, ordinal).storage_mode = Some(Compatible);
    }
    assert_eq!(plan(&world).act, None, "a cluster that was created on 5.0 is left alone");
    record(&mut world).behind = Some("4.1".to_owned());
    assert_eq!(reconcile(&mut world).act, None);
    world
}

fn approves(world: &mut ObservedState, operation: &str) {
    world.claims.get_mut(&name(0)).expect("a PVC").approved = Some(OperationId::new(operation));
    reconcile(world);
}

fn restarts_in(world: &mut ObservedState, ordinal: u32, mode: StorageMode) {
    *facts(world, ordinal) =
        MaintenanceFacts { storage_mode: Some(mode), pinned_mode: Some(mode), ..Default::default() };
}

#[test]
fn approval_is_followed_by_two_rolling_restarts_and_the_sstable_upgrade() {
    let mut world = rolled_out();
    approves(&mut world, "3-finalize-upgrade-c");
    assert_eq!((world.next_storage_mode(), record(&mut world).awaited().count()), (None, 1));
    approves(&mut world, "9-finalize-upgrade-c");
    assert_eq!(record(&mut world).awaited().count(), 0);
    for mode in [Upgrading, Current] {
        for ordinal in (0..3).rev() {
            let restart = intent_of(&reconcile(&mut world)).expect("a restart");
            assert_eq!(
                (restart.subject(), world.next_storage_mode(), job(&world)),
                (&voter(ordinal), Some(mode), None)
            );
            restarts_in(&mut world, ordinal, mode);
        }
    }
    reconcile(&mut world);
    assert_eq!(job(&world).map(|job| job.kind), Some(JobKind::UpgradeSstables));
    finish_job(&mut world);
    assert_eq!((job(&world), condition(&world, UPGRADE_UNFINISHED)), (None, None));
}

#[test]
fn rollback_wins_over_a_late_approval() {
    let mut world = rolled_out();
    outdated(&mut world, &[0, 1]);
    world.quiet_for = std::time::Duration::ZERO;
    approves(&mut world, "9-finalize-upgrade-c");
    assert_eq!(world.next_storage_mode(), None);
    pilot(&mut world, 2).database.version = Some("4.1.10".to_owned());
    reconcile(&mut world);
    assert_eq!(record(&mut world).awaited().count(), 0);
}

#[test]
fn member_that_ignores_the_mode_is_reported_instead_of_restarted_again() {
    let mut world = rolled_out();
    approves(&mut world, "9-finalize-upgrade-c");
    (0..3).for_each(|ordinal| restarts_in(&mut world, ordinal, Upgrading));
    facts(&mut world, 1).storage_mode = Some(Compatible);
    assert_eq!((reconcile(&mut world).act, world.next_storage_mode()), (None, Some(Upgrading)));
    assert!(condition(&world, UPGRADE_UNFINISHED).is_some_and(|why| why.starts_with("c-1 runs")));
}

#[test]
fn upgrade_continues_after_the_cluster_state_is_lost() {
    let mut world = rolled_out();
    record(&mut world).jobs.upgrade = None;
    restarts_in(&mut world, 2, Upgrading);
    assert!(intent_of(&reconcile(&mut world)).is_some());
}

#[test]
fn refused_rollback_blames_the_schema_only_while_the_files_have_the_older_format() {
    for (mode, blames_schema) in [(Compatible, true), (Current, false)] {
        let mut world = cluster(3, "");
        for ordinal in 0..3 {
            runs(&mut world, ordinal, "5.0.9");
            facts(&mut world, ordinal).storage_mode = Some(mode);
        }
        outdated(&mut world, &[0, 1]);
        holds(&mut world, 2, "4.1.10");
        reconcile(&mut world);
        let message =
            &record(&mut world).condition(policies::reconcile::versions::VERSION_REFUSED).expect("refused").message;
        assert_eq!(message.contains("the schema uses newer features"), blames_schema, "{message}");
    }
}
