//! Replication factors that a user changes with `ALTER KEYSPACE`.

use super::*;
use crate::voters::Cluster;
use policies::assess::only_copies::OnlyCopies;
use policies::job::cleanup::outstanding;
use protocol::factors::RecordedFactors;
use protocol::maintenance::{RunState, Trigger};

/// A cluster whose pilots have not recorded any factor yet.
fn upgraded(spec: &str) -> Cluster {
    let world = cluster(4, spec);
    Cluster { world }
}

/// A cluster in which `shop` was created with this factor.
fn created_with(factor: u32) -> Cluster {
    let mut ring = upgraded("");
    ring.record().replication_factors = Some(RecordedFactors::default());
    alter(&mut ring, factor);
    ring
}

fn alter(ring: &mut Cluster, factor: u32) {
    ring.world.factors = Some([("shop".to_owned(), factor)].into());
    // Every write gives the cluster state another version, from which a job gets its name.
    ring.world.record.as_mut().expect("a cluster state").object.version.0.push('2');
    ring.settle();
}

fn repair_ends(ring: &mut Cluster, state: RunState) {
    let repair = ring.record().jobs.repair.as_mut().expect("a repair");
    assert_eq!(repair.state, RunState::Active);
    repair.state = state;
    ring.world.record.as_mut().expect("a cluster state").object.version.0.push('3');
    ring.settle();
}

fn at_risk(ring: &mut Cluster) -> String {
    OnlyCopies::of(ring.record()).to_string()
}

#[test]
fn new_keyspace_needs_no_repair() {
    let mut ring = created_with(3);
    assert_eq!(at_risk(&mut ring), "");
    assert_eq!(ring.record().jobs.repair, None);
    assert_eq!(at_risk(&mut created_with(1)), "shop has one replica");
}

#[test]
fn raised_factor_counts_only_after_its_repair() {
    let mut ring = created_with(1);
    alter(&mut ring, 3);
    assert!(at_risk(&mut ring).contains("factor of shop from 1 to 3"));
    assert!(ring.condition("ReplicationChanging").message.contains("from 1 to 3"));
    let repair = ring.record().jobs.repair.clone().expect("a repair");
    assert_eq!((repair.scope.as_deref(), repair.trigger), (Some("shop"), Trigger::UrgentRequest));
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(at_risk(&mut ring), "");
    assert_eq!(ring.record().condition("ReplicationChanging"), None);
}

#[test]
fn repair_that_began_before_the_last_change_does_not_count() {
    let mut ring = created_with(1);
    alter(&mut ring, 2);
    alter(&mut ring, 3);
    repair_ends(&mut ring, RunState::Finished);
    assert!(at_risk(&mut ring).contains("from 1 to 2"));
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(at_risk(&mut ring), "");
}

#[test]
fn cancelled_repair_is_left_to_the_user() {
    let mut ring = created_with(1);
    alter(&mut ring, 2);
    repair_ends(&mut ring, RunState::Cancelled);
    assert!(ring.condition("ReplicationChanging").message.contains("pilot job start repair"));
    request(&mut ring.world, "repair", "1");
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(at_risk(&mut ring), "");
}

#[test]
fn decommission_waits_for_the_repair_of_a_raised_factor() {
    let mut ring = created_with(1);
    alter(&mut ring, 2);
    kept_for(&mut ring.world, 3);
    let plan = ring.settle();
    assert_eq!(ring.record().intent, None);
    assert!(plan.reasons.iter().any(|reason| reason.fact.contains("from 1 to 2 has not finished")), "{plan:?}");
}

#[test]
fn lowered_factor_owes_a_cleanup_that_deletes_nothing_yet() {
    let mut ring = created_with(3);
    alter(&mut ring, 2);
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(outstanding(ring.record()).count(), 4);
    assert_eq!(job(&ring.world), None);
}

#[test]
fn keyspace_from_before_the_record_counts_after_a_whole_repair() {
    for (spec, is_whole) in [("", true), ("repair: { exclude: [shop.items] }", false)] {
        let mut ring = upgraded(spec);
        alter(&mut ring, 3);
        assert!(at_risk(&mut ring).starts_with("shop has not been repaired"));
        assert_eq!(ring.record().jobs.repair, None);
        at(&mut ring.world, 6 * DAY);
        finish_job(&mut ring.world);
        assert_eq!(at_risk(&mut ring).is_empty(), is_whole, "{spec}");
    }
}

#[test]
fn cluster_with_spares_repairs_unrecorded_keyspaces_at_once() {
    let mut ring = upgraded("replace: { after: 10m }");
    alter(&mut ring, 3);
    repair_ends(&mut ring, RunState::Finished);
    assert_eq!(at_risk(&mut ring), "");
}
