//! Members that were away for longer than the others keep tombstones.

use crate::world::{
    add, approve, claim, healthy, identity, kept_for, leaving, marked, name, newcomer, pilot, plan, record, report,
    rewritten, ring, sees,
};
use policies::assess::availability::{Presence, presence};
use policies::decide::without_majority;
use policies::plan::Rule;
use policies::plan::record::DATA_LOST;
use policies::world::ObservedState;
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::Uid;
use protocol::record::{ClusterState, MemberRecord, Missed};
use std::time::Duration;

/// Tombstones are kept for ten days, as Cassandra does by default.
const KEPT: u64 = 864_000;

/// Member 2 of three is not there; `uncounted` is for how long that was seen and not written down.
fn without_one(uncounted: u64) -> ObservedState {
    let mut world = healthy(&[0, 1, 2], 3);
    world.pilots.remove(&name(2));
    for other in [0, 1] {
        pilot(&mut world, other).database.tombstones_kept = Some(KEPT);
        sees(&mut world, other, 2, |line| line.up = Some(false));
    }
    world.uncounted.insert(identity(2), Duration::from_secs(uncounted));
    world
}

fn missed(seconds: u64, too_long: bool) -> Missed {
    Missed { time: Duration::from_secs(seconds).into(), too_long }
}

fn counted(world: &ObservedState) -> Option<Missed> {
    rewritten(&plan(world))?.missed.get(&identity(2)).copied()
}

#[test]
fn an_absence_is_written_down_in_hundredths_of_what_would_be_too_long() {
    assert_eq!(counted(&without_one(KEPT / 100 - 1)), None);
    let mut world = without_one(KEPT / 100);
    assert_eq!(counted(&world), Some(missed(8_640, false)));
    record(&mut world).missed.insert(identity(2), missed(770_000, false));
    assert_eq!(counted(&world), Some(missed(778_640, true)));
    record(&mut world).missed.insert(identity(2), missed(778_640, true));
    assert_eq!(plan(&world).act, None, "more says nothing more");
}

#[test]
fn where_nobody_knows_how_long_tombstones_are_kept_nothing_is_counted() {
    let mut world = without_one(KEPT);
    for other in [0, 1] {
        pilot(&mut world, other).database.tombstones_kept = None;
    }
    assert_eq!(plan(&world).act, None);
}

#[test]
fn whoever_serves_again_has_missed_nothing() {
    let mut world = healthy(&[0, 1, 2], 3);
    record(&mut world).missed.insert(identity(2), missed(8_640, false));
    assert!(rewritten(&plan(&world)).is_some_and(|record| record.missed.is_empty()));
}

#[test]
fn away_is_who_is_seen_down_by_all_that_can_be_asked() {
    let mut world = without_one(0);
    let of = |world: &ObservedState| {
        let record = world.record.as_ref().expect("there").record.clone();
        presence(world, &record, &name(2), &record.members[&name(2)])
    };
    assert_eq!(of(&world), Presence::Away);
    sees(&mut world, 1, 2, |line| line.up = None);
    assert_eq!(of(&world), Presence::Unsettled, "that one may have been started a moment ago");
    assert_eq!(of(&healthy(&[0, 1, 2], 3)), Presence::Serves);
    let mut unseen = healthy(&[0, 1, 2], 3);
    for other in [0, 1] {
        sees(&mut unseen, other, 2, |line| line.up = Some(false));
    }
    assert_eq!(of(&unseen), Presence::Away, "only its own pilot reaches it");
}

/// It is there again, and holds what it had.
fn returned() -> ObservedState {
    let mut world = without_one(0);
    newcomer(&mut world, 2, VolumeState::Holds(identity(2)));
    marked(&mut world, 2);
    record(&mut world).missed.insert(identity(2), missed(800_000, true));
    world
}

fn awaited(record: &ClusterState) -> (&str, &str) {
    let condition = record.condition(DATA_LOST).expect("told");
    (condition.approval.as_ref().expect("may be approved").operation.as_str(), &condition.message)
}

#[test]
fn of_one_that_missed_too_much_a_person_decides_whether_it_is_replaced_or_started() {
    let mut world = returned();
    let told = rewritten(&plan(&world)).expect("told").clone();
    let (operation, message) = awaited(&told);
    assert_eq!(operation, "9-repair-and-replace-c-2");
    assert!(message.contains("9days 6h 13m 20s") && message.contains("9-start-c-2"), "{message}");
    let asked = world.clone();

    approve(&mut world, "9-replace-c-2");
    let replaced = rewritten(&plan(&world)).expect("replaced").clone();
    assert!(replaced.retired.contains_key(&identity(2)) && replaced.intent.is_some());

    let mut world = asked;
    approve(&mut world, "9-start-c-2");
    let started = rewritten(&plan(&world)).expect("let start").clone();
    assert!(started.missed.is_empty() && started.members.contains_key(&name(2)));
    assert_eq!(started.next_operation, 10, "the word holds once");
}

#[test]
fn while_another_one_has_lost_its_data_old_data_may_only_be_started() {
    let mut world = returned();
    newcomer(&mut world, 1, VolumeState::Empty);
    marked(&mut world, 1);
    let told = rewritten(&plan(&world)).expect("told").clone();
    let (operation, message) = awaited(&told);
    assert_eq!(operation, "9-start-c-2");
    assert!(message.contains("may hold the last replica of some data"), "{message}");
    approve(&mut world, "9-replace-c-1+c-2");
    assert!(rewritten(&plan(&world)).is_none_or(|record| record.retired.is_empty()));
}

#[test]
fn a_persons_word_to_start_it_is_heard_under_any_operation_and_without_a_majority() {
    let mut world = returned();
    add(&mut world, 3, report(3, ring(&[0, 1, 2, 3])));
    marked(&mut world, 3);
    record(&mut world).members.insert(name(3), MemberRecord { claim: claim(3), identity: identity(3) });
    leaving(&mut world, 3);
    world.set.replicas = 4;
    kept_for(&mut world, 3);
    pilot(&mut world, 3).database.phase = DatabasePhase::Leaving;
    approve(&mut world, "9-start-c-2");
    let started = rewritten(&plan(&world)).expect("let start").clone();
    assert!(started.missed.is_empty() && started.intent.is_some());

    // The claims of both others are gone.
    let mut world = returned();
    for lost in [0, 1] {
        newcomer(&mut world, lost, VolumeState::Empty);
        let uid = Uid::new(format!("another-{lost}"));
        world.claims.get_mut(&name(lost)).expect("there").object.uid = uid.clone();
        pilot(&mut world, lost).about.claim = Some(uid);
    }
    approve(&mut world, "9-start-c-2");
    let alone = without_majority(&world).expect("not outranked");
    assert!(rewritten(&alone).is_some_and(|record| record.missed.is_empty()), "{alone:?}");
}

#[test]
fn the_rule_is_named() {
    assert!(plan(&without_one(KEPT)).reasons.iter().any(|reason| reason.rule == Rule::TombstonesGone));
    assert_eq!(pilot(&mut returned(), 2).database.phase, DatabasePhase::Held);
}
