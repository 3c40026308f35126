//! When the database is started, and started again.

use super::world::*;
use super::*;

#[test]
fn a_permission_that_could_not_be_kept_is_refused_and_starts_nothing() {
    let mut world = World::new();
    world.full = true;
    assert!(world.refused(start("pod", None)).contains("no space"));
    assert!(world.started.is_empty());
    world.full = false;
    world.accepted(start("pod", None));
    assert_eq!(world.started.len(), 1);
}

#[test]
fn a_stop_that_could_not_be_kept_is_refused_and_what_is_in_force_is_written_again() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.full = true;
    world.refused(Ask::Stop);
    assert!(world.database.is_some() && !world.stopped);
    world.full = false;
    world.disk = Memory::default();
    world.pass(2_000, true);
    assert!(world.disk.permission.is_some());
}

#[test]
fn the_pause_doubles_up_to_its_end_and_a_long_run_resets_it() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    let mut pauses = Vec::new();
    for _ in 0..6 {
        let died = world.now.as_millis();
        world.database_ends(Some(1), None);
        world.pass(10_000, true);
        pauses.push(world.started.last().unwrap() - died);
    }
    assert_eq!(pauses, [1_000, 2_000, 4_000, 8_000, 8_000, 8_000]);
    assert!(world.accounts.looping);
    world.pass(31_000, true);
    let died = world.now.as_millis();
    world.database_ends(Some(1), None);
    let status = world.process();
    assert!(matches!(status, ProcessState::Backoff { failures: 1, crash_loop: false, .. }), "{status:?}");
    world.pass(10_000, true);
    assert_eq!(world.started.last().unwrap() - died, 1_000);
    assert_eq!(world.accounts.unintended_ends, 7);
}

#[test]
fn an_agent_that_comes_back_again_and_again_does_not_shorten_the_pause() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    for _ in 0..4 {
        world.database_ends(Some(1), None);
        let starts = world.started.len();
        world.accepted(start("pod", None));
        assert_eq!(world.started.len(), starts);
        world.pass(10_000, true);
    }
    world.database_ends(Some(1), None);
    let starts = world.started.len();
    let mut other = database("repaired");
    other.drain.argv.clear();
    world.accepted(Ask::Start {
        program: other,
        permission: StartPermission { pod: Uid::new("pod"), identity: None, begun_under: None },
    });
    assert_eq!(world.started.len(), starts + 1, "another program is tried at once");
}

#[test]
fn a_database_that_died_with_its_launcher_is_a_crash_and_in_another_pod_is_none() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    let mut world = world.reborn("pod");
    assert!(matches!(world.process(), ProcessState::Backoff { failures: 1, .. }));
    world.pass(2_000, true);
    assert_eq!((world.accounts.starts, world.accounts.unintended_ends), (2, 1));
    let world = world.reborn("pod-2");
    assert_eq!(world.process(), ProcessState::Held);
    assert_eq!(world.accounts.unintended_ends, 1);
}

#[test]
fn a_launcher_killed_while_it_was_ending_is_no_crash() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.ask(Ask::Watch);
    world.terminate();
    let world = world.reborn("pod");
    assert_eq!(world.accounts.unintended_ends, 0);
}

#[test]
fn a_database_that_cannot_be_started_waits_like_one_that_died() {
    let mut world = World::new();
    world.unstartable = true;
    world.accepted(start("pod", None));
    assert!(matches!(world.process(), ProcessState::Backoff { failures: 1, .. }));
    let status = world.machine.status(world.now);
    assert!(status.notices.iter().any(|notice| notice.contains("no such file")));
    world.unstartable = false;
    world.pass(1_000, true);
    assert!(matches!(world.process(), ProcessState::Running { .. }));
}

#[test]
fn crashes_are_forgiven_by_a_stop_and_not_by_a_permission_that_is_given_again() {
    let crash = |world: &mut World| {
        world.database_ends(Some(1), None);
        world.process()
    };
    let mut world = World::new();
    world.accepted(start("pod", None));
    assert!(matches!(crash(&mut world), ProcessState::Backoff { failures: 1, .. }));
    world.pass(1_000, true);
    world.accepted(start("pod", None));
    assert!(matches!(crash(&mut world), ProcessState::Backoff { failures: 2, .. }));
    world.accepted(Ask::Stop);
    assert_eq!(world.process(), ProcessState::Stopped);
    world.pass(10_000, true);
    assert_eq!(world.started.len(), 2, "who was stopped in its pause is not started after it");
    world.accepted(start("pod", None));
    assert!(matches!(crash(&mut world), ProcessState::Backoff { failures: 1, .. }));
}

#[test]
fn a_restart_is_no_crash_and_ends_the_pause_after_one() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.accepted(Ask::Restart);
    assert!(matches!(world.process(), ProcessState::Stopping { .. }));
    world.pass(0, true);
    assert_eq!((world.started.len(), world.accounts.unintended_ends), (2, 0));
    world.database_ends(Some(1), None);
    world.accepted(Ask::Restart);
    assert_eq!(world.started.len(), 3);
}

#[test]
fn nothing_is_restarted_that_may_not_run_or_that_leaves() {
    let refused = |before: fn(&mut World), said: &str| {
        let mut world = World::new();
        before(&mut world);
        let why = world.refused(Ask::Restart);
        assert!(why.contains(said), "{why}");
    };
    refused(|_| {}, "no permission");
    let leaves = |world: &mut World| {
        world.accepted(start("pod", None));
        world.accepted(leave("op"));
    };
    refused(leaves, "decommission");
    let has_left = |world: &mut World| {
        world.accepted(start("pod", None));
        world.accepted(leave("op"));
        world.program_ends(Purpose::Leave, 0);
    };
    refused(has_left, "decommission");
    let ends = |world: &mut World| {
        world.accepted(start("pod", None));
        world.terminate();
    };
    refused(ends, "terminating");
}

#[test]
fn files_are_written_only_below_the_folders_that_were_named() {
    for (path, may) in [
        ("/data/a.yaml", true),
        ("/data/conf/a.yaml", true),
        ("/data", false),
        ("/etc/a.yaml", false),
        ("/data/../etc/a.yaml", false),
        ("data/a.yaml", false),
    ] {
        let mut world = World::new();
        let program = DatabaseProgram { files: BTreeMap::from([(path.to_owned(), String::new())]), ..database("run") };
        let reply = world.ask(Ask::Start {
            program,
            permission: StartPermission { pod: Uid::new("pod"), identity: None, begun_under: None },
        });
        assert_eq!(reply == Some(Reply::Accepted), may, "{path}: {reply:?}");
        assert_eq!(world.database.is_some(), may, "{path}");
    }
}

#[test]
fn a_treatment_that_cannot_be_is_refused() {
    for (from, to, exits, may) in [(1, 2, 3, true), (2, 2, 1, true), (3, 2, 3, false), (1, 2, 0, false)] {
        let mut world = World::new();
        let care =
            Care { backoff_from: Millis(from), backoff_to: Millis(to), crash_exits: exits, ..settings("pod").care };
        let reply = world.ask(Ask::Care(care.clone()));
        assert_eq!(reply == Some(Reply::Accepted), may, "{from} to {to}, {exits} exits: {reply:?}");
        assert_eq!(world.disk.care, may.then_some(care));
    }
}
