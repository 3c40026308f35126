//! A member that leaves its cluster for good.

use super::world::*;
use super::*;
use protocol::id::OperationId;

#[test]
fn a_leave_that_runs_goes_on_past_the_deadline_and_one_that_fails_gives_way() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.accepted(leave("op"));
    world.terminate();
    world.pass(2 * GRACE, true);
    assert!(world.programs.values().any(|purpose| *purpose == Purpose::Leave));
    assert!(matches!(world.process(), ProcessState::Running { .. }));
    world.program_ends(Purpose::Leave, 1);
    world.pass(20_000, true);
    assert_eq!(world.exit, Some(0));
    assert!(world.disk.leave.is_some_and(|leave| !leave.done), "the next pod takes it up");
}

#[test]
fn one_that_has_left_stays_for_its_peers_word_and_ends_alone_without_an_agent() {
    let mut world = World::new();
    world.accepted(start("pod", Some("me")));
    world.ask(Ask::Watch);
    world.accepted(leave("op"));
    world.terminate();
    world.program_ends(Purpose::Leave, 0);
    world.pass(20_000, true);
    assert!(matches!(world.process(), ProcessState::Running { .. }));
    assert!(world.refused(Ask::EndAfterLeave { operation: OperationId::new("another") }).contains("op"));
    world.event(Event::Gone(Client(1)));
    world.pass(5_000, true);
    assert_eq!(world.exit, Some(0));
    assert!(world.disk.leave.as_ref().is_some_and(|leave| leave.done));
    // Only its own container had ended: it is not started on this data again.
    let world = world.reborn("pod");
    assert_eq!(world.database, None);
}

#[test]
fn a_leave_program_that_succeeds_after_its_database_ended_has_succeeded() {
    let mut world = World::new();
    world.accepted(start("pod", Some("me")));
    world.accepted(leave("op"));
    world.terminate();
    world.database_ends(Some(0), None);
    world.pass(1_500, true);
    assert_eq!(world.started.len(), 1, "it waits for the leave program's word");
    world.program_ends(Purpose::Leave, 0);
    world.pass(5_000, true);
    assert_eq!(world.exit, Some(0));
    assert_eq!(world.started.len(), 1);
}

#[test]
fn only_a_clean_exit_during_a_leave_is_no_crash() {
    let crashes = |is_leaving: bool, code: i32| {
        let mut world = World::new();
        world.accepted(start("pod", Some("me")));
        if is_leaving {
            world.accepted(leave("op"));
        }
        world.database_ends(Some(code), None);
        world.accounts.unintended_ends
    };
    assert_eq!([crashes(true, 0), crashes(true, 1), crashes(false, 0)], [0, 1, 1]);
}

#[test]
fn one_that_has_left_stays_for_its_peers_word_also_where_its_database_ended_by_itself() {
    let ended = |by_the_end: fn(&mut World)| {
        let mut world = World::new();
        world.accepted(start("pod", Some("me")));
        world.ask(Ask::Watch);
        world.accepted(leave("op"));
        world.terminate();
        world.database_ends(Some(0), None);
        world.program_ends(Purpose::Leave, 0);
        world.pass(20_000, true);
        assert_eq!((world.process(), world.exit), (ProcessState::Stopped, None));
        by_the_end(&mut world);
        assert_eq!(world.exit, Some(0));
        assert_eq!(world.started.len(), 1);
    };
    ended(|world| world.accepted(Ask::EndAfterLeave { operation: OperationId::new("op") }));
    ended(|world| world.accepted(Ask::DrainAndStop));
    ended(|world| {
        world.event(Event::Gone(Client(1)));
        world.pass(5_000, true);
    });
    ended(|world| world.pass(GRACE, true));
}

#[test]
fn repeating_a_leave_neither_shortens_the_pause_nor_counts_again() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.accepted(leave("op"));
    world.program_ends(Purpose::Leave, 1);
    for _ in 0..5 {
        world.accepted(leave("op"));
    }
    assert!(world.programs.is_empty());
    world.pass(1_000, true);
    assert_eq!(world.machine.status(world.now).leave.map(|leave| leave.tries), Some(2));
}

#[test]
fn a_grant_to_leave_ends_with_the_permission_it_was_given_beside() {
    let mut world = World::new();
    world.accepted(start("pod", Some("me")));
    world.accepted(leave("op"));
    world.program_ends(Purpose::Leave, 1);
    world.accepted(Ask::DrainAndStop);
    world.pass(20_000, true);
    world.accepted(start("pod", Some("me")));
    world.pass(20_000, true);
    assert!(matches!(world.process(), ProcessState::Running { .. }));
    assert!(world.programs.is_empty(), "it leaves again and nobody has granted it anew");
    world.accepted(leave("op"));
    assert_eq!(world.programs.values().collect::<Vec<_>>(), [&Purpose::Leave]);
}

#[test]
fn a_member_that_begins_anew_in_a_pod_does_not_leave_by_the_grant_of_the_one_before() {
    for identity in [None, Some("another")] {
        let mut world = World::new();
        world.accepted(start("pod", Some("me")));
        world.accepted(leave("op"));
        world.program_ends(Purpose::Leave, 1);
        world.database_ends(Some(1), None);
        world.accepted(start("pod", identity));
        world.pass(20_000, true);
        assert!(matches!(world.process(), ProcessState::Running { .. }));
        assert!(world.programs.is_empty(), "{identity:?} leaves by the grant of the one before");
    }
    // Its own grant outlives a crash.
    let mut world = World::new();
    world.accepted(start("pod", Some("me")));
    world.accepted(leave("op"));
    world.program_ends(Purpose::Leave, 1);
    world.database_ends(Some(1), None);
    world.accepted(start("pod", Some("me")));
    world.pass(20_000, true);
    assert_eq!(world.programs.values().collect::<Vec<_>>(), [&Purpose::Leave]);
}

#[test]
fn with_no_time_left_for_another_try_a_crash_ends_the_launcher_and_the_leave_waits_for_the_next_pod() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.accepted(leave("op"));
    world.ask(Ask::Watch);
    world.terminate();
    world.pass(GRACE - DRAIN - 500, true);
    world.program_ends(Purpose::Leave, 1);
    world.unstartable = true;
    world.database_ends(None, Some(9));
    world.pass(1, true);
    assert_eq!(world.exit, Some(128 + 9));
    assert_eq!(world.started.len(), 1, "never without its pause");
    assert!(world.disk.leave.is_some_and(|leave| !leave.done));
}

#[test]
fn a_stop_ends_the_leave_program_too_and_the_leave_is_remembered_only_if_it_was_done() {
    for (code, done) in [(0, Some(true)), (1, None)] {
        let mut world = World::new();
        world.accepted(start("pod", Some("me")));
        world.accepted(leave("op"));
        world.accepted(Ask::Stop);
        assert!(world.job(Purpose::Leave).is_some_and(|job| world.killed.contains(&job)));
        world.program_ends(Purpose::Leave, code);
        assert_eq!(world.leave().map(|leave| leave.done), done, "exit code {code}");
    }
}

#[test]
fn a_leave_that_is_done_is_run_again_only_where_another_pod_is_told_so() {
    let mut world = World::new();
    world.accepted(start("pod", Some("me")));
    world.accepted(leave("op"));
    world.program_ends(Purpose::Leave, 0);
    world.accepted(leave("op"));
    assert!(world.programs.is_empty());

    let mut world = world.reborn("another");
    world.accepted(start("another", Some("me")));
    assert!(world.programs.is_empty(), "nobody has told it here");
    world.accepted(leave("op"));
    assert_eq!(world.leave().map(|leave| (leave.tries, leave.running, leave.done)), Some((2, true, false)));
}

#[test]
fn a_leave_is_granted_only_to_a_database_that_can_carry_it_out_and_saying_it_again_is_no_grant() {
    let mut world = World::new();
    assert!(world.refused(leave("op")).contains("no permission to run"));
    let mut program = database("run");
    program.leave.argv.clear();
    world.accepted(Ask::Start {
        program,
        permission: StartPermission { pod: Uid::new("pod"), identity: None, begun_under: None },
    });
    assert!(world.refused(leave("op")).contains("without a decommission command"));
    world.accepted(start("pod", None));
    world.accepted(leave("op"));
    world.program_ends(Purpose::Leave, 1);
    world.terminate();
    world.accepted(Ask::DrainAndStop);
    assert!(world.refused(leave("another")).contains("already draining or stopping"));
    world.accepted(leave("op"));
}

#[test]
fn another_leave_does_not_wait_for_the_pause_of_the_one_before() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.accepted(leave("op"));
    world.program_ends(Purpose::Leave, 1);
    assert!(world.programs.is_empty());
    world.accepted(leave("another"));
    assert!(world.job(Purpose::Leave).is_some());
}

#[test]
fn whoever_has_left_for_good_is_never_started_again_and_a_new_member_is() {
    let mut world = World::new();
    world.accepted(start("pod", Some("me")));
    world.accepted(leave("op"));
    world.program_ends(Purpose::Leave, 0);
    world.accepted(Ask::EndAfterLeave { operation: OperationId::new("op") });
    world.pass(1_000, true);
    assert!(world.refused(start("pod", Some("me"))).contains("was decommissioned"));
    world.accepted(start("pod", None));
    assert!(world.database.is_some());
}

#[test]
fn a_leave_program_that_goes_on_without_its_database_is_ended_and_the_leave_taken_up_again() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.accepted(leave("op"));
    world.database_ends(Some(1), None);
    world.pass(9_999, true);
    assert_eq!((world.started.len(), world.leave().map(|leave| leave.tries)), (1, Some(1)));
    world.pass(2_000, true);
    assert_eq!((world.started.len(), world.leave().map(|leave| leave.tries)), (2, Some(2)));
}

#[test]
fn an_ending_launcher_starts_a_database_that_crashed_again_only_where_time_is_left_for_its_leave() {
    // The pause after the crash is of one second.
    for (crashes_before, starts) in [(1_001, 2), (1_000, 1)] {
        let mut world = World::new();
        world.accepted(start("pod", None));
        world.accepted(leave("op"));
        world.ask(Ask::Watch);
        world.terminate();
        world.pass(GRACE - DRAIN - crashes_before, true);
        world.database_ends(Some(1), None);
        world.program_ends(Purpose::Leave, 1);
        world.pass(1_000, true);
        assert_eq!(world.started.len(), starts, "{crashes_before} ms before the drain");
    }
}
