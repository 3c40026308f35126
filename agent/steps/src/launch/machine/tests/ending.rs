//! A launcher that is told to end.

use super::world::*;
use super::*;

#[test]
fn a_word_is_waited_for_until_drain_and_stop_need_the_time_and_less_with_nobody_there() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.ask(Ask::Watch);
    world.terminate();
    world.pass(GRACE - DRAIN - 1, true);
    assert!(matches!(world.process(), ProcessState::Running { .. }));
    world.pass(1, false);
    assert!(matches!(world.process(), ProcessState::Draining { .. }));
    world.pass(DRAIN, true);
    assert_eq!(world.exit, Some(0));

    let mut world = World::new();
    world.accepted(start("pod", None));
    world.pass(100_000, true);
    world.terminate();
    world.pass(4_999, true);
    assert_eq!(world.exit, None);
    world.pass(1, true);
    assert_eq!(world.exit, Some(0));
}

#[test]
fn a_database_that_neither_drains_nor_stops_is_killed_before_the_deadline() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.ask(Ask::Watch);
    world.terminate();
    while world.exit.is_none() {
        world.pass(100, false);
        assert!(world.since_termination() < GRACE);
    }
    assert_eq!(world.exit, Some(0));
    assert_eq!(world.accounts.unintended_ends, 0);
}

#[test]
fn a_short_grace_period_still_leaves_half_of_it_for_a_word() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.ask(Ask::Watch);
    world.accepted(Ask::Deadline { left: Millis(10_000) });
    world.terminate();
    world.pass(4_900, true);
    assert!(matches!(world.process(), ProcessState::Running { .. }));
    world.accepted(leave("op"));
    assert!(world.programs.values().any(|purpose| *purpose == Purpose::Leave));
    assert!(world.refused(start("pod", None)).contains("terminating"));
}

#[test]
fn who_hears_only_by_when_the_pod_ends_ends_with_it_as_after_a_signal() {
    let mut world = World::new();
    world.accepted(Ask::Deadline { left: Millis(10_000) });
    world.pass(10_000, false);
    assert_eq!(world.exit, Some(0));
}

#[test]
fn a_deadline_that_is_told_counts_and_one_that_has_passed_cannot_be_meant() {
    for (told, left) in [(10_000, 10_000), (0, GRACE)] {
        let mut world = World::new();
        world.accepted(Ask::Deadline { left: Millis(told) });
        assert_eq!(world.machine.status(world.now).deadline_left, Some(Millis(left)));
    }
}

#[test]
fn a_stop_is_cut_short_by_the_end_of_the_pod_but_not_to_nothing() {
    for (left, killed_after) in [(2_500, 2_000), (500, 10_000)] {
        let mut world = World::new();
        world.accepted(start("pod", None));
        world.ask(Ask::Watch);
        world.accepted(Ask::Deadline { left: Millis(left) });
        world.accepted(Ask::Stop);
        world.pass(killed_after - 1, false);
        assert!(world.database.is_some(), "{left}");
        world.pass(1, false);
        world.pass(0, false);
        assert_eq!(world.exit, Some(0), "{left}");
    }
}

#[test]
fn one_that_drained_in_an_ending_pod_comes_back_by_itself_and_elsewhere_it_waits_for_a_word() {
    for ending in [true, false] {
        let mut world = World::new();
        world.accepted(start("pod", None));
        if ending {
            world.terminate();
        }
        world.accepted(Ask::DrainAndStop);
        world.pass(1_000, true);
        assert_eq!(world.process(), ProcessState::Stopped);
        // The container alone had ended.
        assert_eq!(world.reborn("pod").database.is_some(), ending);
    }
}

#[test]
fn a_drain_leaves_half_of_its_time_to_the_stop_and_who_wants_no_drain_waits_for_none() {
    let draining = || {
        let mut world = World::new();
        world.accepted(Ask::Care(Care { stop_timeout: Millis(15_000), ..settings("pod").care }));
        world.accepted(start("pod", None));
        world.accepted(Ask::DrainAndStop);
        world
    };
    let mut world = draining();
    world.pass(DRAIN / 2 - 1, false);
    assert!(matches!(world.process(), ProcessState::Draining { .. }));
    world.pass(1, false);
    assert!(matches!(world.process(), ProcessState::Stopping { .. }));
    assert!(world.notices().iter().any(|notice| notice.contains("the drain timed out")));

    let mut world = draining();
    world.accepted(Ask::Stop);
    assert!(matches!(world.process(), ProcessState::Stopping { .. }));
    assert_eq!(world.notices(), Vec::<String>::new());
}

#[test]
fn why_a_drain_failed_is_told_and_the_database_stops_all_the_same() {
    let complaint = |text: &str| End { stderr: text.to_owned(), ..End::default() };
    for (end, said) in [
        (End { code: Some(0), ..complaint("flushed") }, None),
        (End { code: Some(2), ..complaint("no quorum\n") }, Some("(exit code 2: no quorum)")),
        (End { signal: Some(9), ..complaint("") }, Some("(signal 9)")),
        (complaint("no such file"), Some("(not started: no such file)")),
    ] {
        let mut world = World::new();
        world.accepted(start("pod", None));
        world.accepted(Ask::DrainAndStop);
        let job = world.job(Purpose::Drain).expect("it drains");
        world.event(Event::Ended { job, end });
        assert!(matches!(world.process(), ProcessState::Stopping { .. }));
        let notices = world.notices();
        assert_eq!(notices.len(), usize::from(said.is_some()), "{notices:?}");
        assert!(notices.iter().all(|notice| said.is_some_and(|said| notice.contains(said))), "{notices:?}");
    }
}

#[test]
fn a_drain_that_outlives_its_database_says_nothing_of_the_next_one() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.accepted(Ask::DrainAndStop);
    let drain = world.job(Purpose::Drain).expect("it drains");
    world.programs.clear();
    world.database_ends(Some(0), None);
    let ends = |world: &mut World| {
        world.event(Event::Ended { job: drain, end: End { signal: Some(9), ..End::default() } });
    };

    world.slow = true;
    world.ask(start("pod", None));
    world.answer();
    ends(&mut world);
    world.answer();
    world.slow = false;
    assert!(matches!(world.process(), ProcessState::Running { .. }), "it ended while the next was being started");
    ends(&mut world);
    assert!(matches!(world.process(), ProcessState::Running { .. }));
    world.accepted(Ask::DrainAndStop);
    ends(&mut world);
    assert!(matches!(world.process(), ProcessState::Draining { .. }));
}

/// Asserts that a drain that never finishes is abandoned after exactly this long.
fn assert_drain_is_abandoned_after(world: &mut World, millis: u64) {
    world.pass(millis - 1, false);
    assert!(matches!(world.process(), ProcessState::Draining { .. }));
    world.pass(1, false);
    assert!(matches!(world.process(), ProcessState::Stopping { .. }));
}

fn draining_with_grace(millis: u64) -> World {
    let mut world = World::new();
    world.accepted(Ask::Care(Care { stop_timeout: Millis(60_000), ..settings("pod").care }));
    world.accepted(start("pod", None));
    world.ask(Ask::Watch);
    world.accepted(Ask::Deadline { left: Millis(millis) });
    world.accepted(Ask::DrainAndStop);
    world
}

#[test]
fn drain_in_a_terminating_pod_gets_the_remaining_grace_period() {
    for (grace, drain) in [(3_600_000, 3_540_000), (300_000, 240_000), (30_000, 15_000)] {
        assert_drain_is_abandoned_after(&mut draining_with_grace(grace), drain);
    }
}

#[test]
fn running_drain_follows_a_corrected_deadline() {
    let mut world = draining_with_grace(300_000);
    world.accepted(Ask::Deadline { left: Millis(20_000) });
    assert_drain_is_abandoned_after(&mut world, 10_000);
}
