//! Sick volumes and missing slots.

use super::cluster::{Cluster, id};
use super::{Input, Request};
use policies::database::postgresql::SLOT_INVALIDATED;

#[test]
fn only_a_long_freeze_of_the_volume_starts_an_election() {
    let mut cluster = Cluster::of(3);
    let term = cluster.term();
    cluster.nodes[0].has_frozen_volume = true;
    cluster.run(5_500);
    cluster.nodes[0].has_frozen_volume = false;
    cluster.run(5_000);
    assert_eq!(cluster.term(), term);

    cluster.nodes[0].has_frozen_volume = true;
    cluster.tell(0, Input::SickVolume(true));
    cluster.until(9_000, |cluster| cluster.primary().is_some_and(|primary| primary != 0));
}

#[test]
fn sick_primary_that_restarts_does_not_win_again() {
    let mut cluster = Cluster::of(3);
    cluster.kill(0);
    cluster.start(0);
    cluster.tell(0, Input::SickVolume(true));
    cluster.until(5_000, Cluster::is_healthy);
    assert_ne!(cluster.primary(), Some(0));
}

#[test]
fn sick_standby_votes_if_it_is_needed_but_loses_a_tie() {
    for (sick, healthy) in [(1, 2), (2, 1)] {
        let mut cluster = Cluster::of(3);
        cluster.tell(sick, Input::SickVolume(true));
        cluster.run(1_000);
        cluster.kill(0);
        cluster.until(4_000, |cluster| cluster.primary().is_some());
        assert_eq!(cluster.primary(), Some(healthy));
    }
}

#[test]
fn members_that_are_all_sick_still_elect_a_primary() {
    let mut cluster = Cluster::of(3);
    for index in 0..3 {
        cluster.tell(index, Input::SickVolume(true));
    }
    cluster.run(1_000);
    cluster.kill(0);
    cluster.until(1_000, |cluster| cluster.primary().is_some());
}

fn with_slot_on(members: &[usize]) -> Cluster {
    let mut cluster = Cluster::of(3);
    for index in members {
        cluster.nodes[*index].slots.insert("orders".to_owned());
    }
    cluster.run(1_000);
    cluster
}

#[test]
fn standby_without_a_slot_is_unfit_and_loses_a_tie() {
    for (unfit, fit) in [(1, 2), (2, 1)] {
        let mut cluster = with_slot_on(&[0, fit]);
        assert!(cluster.nodes[unfit].voter.report().unfit_successor.unwrap().contains("slot orders"));
        assert_eq!(cluster.nodes[fit].voter.report().unfit_successor, None);
        cluster.kill(0);
        cluster.until(2_000, |cluster| cluster.primary().is_some());
        assert_eq!(cluster.primary(), Some(fit));
    }
}

#[test]
fn lost_slot_is_reported_until_it_is_created_again() {
    let mut cluster = with_slot_on(&[0]);
    cluster.request(0, Request::HandOver(id(1)));
    cluster.run(3_000);
    assert!(cluster.nodes[1].voter.report().conditions[SLOT_INVALIDATED].contains("slot orders"));
    cluster.nodes[1].slots.insert("orders".to_owned());
    cluster.run(100);
    assert!(cluster.nodes[1].voter.report().conditions.is_empty());
}

#[test]
fn abandoned_primary_is_replaced_only_while_its_pilot_is_down() {
    for pilot_runs in [true, false] {
        let mut cluster = Cluster::of(3);
        let term = cluster.term();
        cluster.nodes[0].pilot_runs = pilot_runs;
        cluster.run(3_000);
        for standby in [1, 2] {
            cluster.nodes[standby].voter.abandon_term(term.into());
        }
        cluster.run(6_000);
        let has_new_primary = [1, 2].into_iter().any(|standby| cluster.nodes[standby].voter.opened_term().is_some());
        assert_eq!(has_new_primary, !pilot_runs);
    }
}
