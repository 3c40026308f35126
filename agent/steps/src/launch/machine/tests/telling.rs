//! What is answered and told.

use super::world::*;
use super::*;
use crate::launch::machine::asks::TOOLS;
use protocol::launcher::ToolOutcome;

#[test]
fn more_tools_than_may_run_are_refused() {
    let mut world = World::new();
    let tool = || Ask::Tool { program: program("tool"), timeout: Millis(1_000) };
    for _ in 0..TOOLS {
        assert_eq!(world.ask(tool()), None);
    }
    assert!(world.refused(tool()).contains("8 running tools"));
    world.pass(1_000, true);
    let timed_out = |reply: &Reply| matches!(reply, Reply::Tool(tool) if tool.timed_out);
    assert_eq!(world.replies.iter().filter(|(_, reply)| timed_out(reply)).count(), TOOLS);
}

#[test]
fn a_tool_that_cannot_be_started_says_why() {
    let mut world = World::new();
    let id = world.ask_as(1, Ask::Tool { program: program("tool"), timeout: Millis(1_000) });
    let job = world.job(Purpose::Tool).expect("it was to run");
    world.event(Event::NotSpawned { job, why: "no such file".to_owned() });
    let outcome =
        ToolOutcome { code: None, stdout: String::new(), stderr: "no such file".to_owned(), timed_out: false };
    assert_eq!(world.reply_to(id), Some(Reply::Tool(outcome)));
}

#[test]
fn nobody_is_answered_while_a_word_is_being_kept_or_a_start_is_out_and_who_has_gone_asks_nothing() {
    let mut world = World::new();
    world.slow = true;
    let word = world.ask_as(1, start("pod", None));
    let watch = world.ask_as(2, Ask::Watch);
    let stop = world.ask_as(3, Ask::Stop);
    world.event(Event::Gone(Client(3)));
    assert_eq!(world.replies, []);
    world.answer();
    assert_eq!(world.replies, [(word, Reply::Accepted)]);
    world.answer();
    let Some(Reply::Status(status)) = world.reply_to(watch) else { panic!("{:?}", world.replies) };
    assert!(matches!(status.process, ProcessState::Running { .. }));
    assert_eq!(world.reply_to(stop), None);
    assert!(world.disk.permission.is_some());
}

#[test]
fn a_word_stands_or_falls_with_its_own_writing_and_not_with_another_one() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    world.slow = true;
    world.ask(leave("op"));
    // How often it was tried is written without anybody waiting for it.
    world.full = true;
    world.answer();
    world.full = false;
    let stop = world.ask_as(1, Ask::Stop);
    world.answer();
    assert_eq!(world.reply_to(stop), None);
    world.answer();
    assert_eq!(world.reply_to(stop), Some(Reply::Accepted));
}

#[test]
fn who_watches_is_told_each_change_once_and_not_that_time_passes() {
    let mut world = World::new();
    world.accepted(start("pod", None));
    assert!(world.told.is_empty());
    world.ask(Ask::Watch);
    world.terminate();
    world.event(Event::Trouble("a disk is slow".to_owned()));
    assert_eq!(world.told.len(), 2);
    for _ in 0..3 {
        world.pass(1_000, true);
        world.event(Event::Tick);
    }
    assert_eq!(world.told.len(), 2);
    let revisions: Vec<u64> = world.told.iter().map(|status| status.revision).collect();
    assert!(revisions.is_sorted_by(|one, next| one < next), "{revisions:?}");
    assert_eq!(revisions.last(), Some(&world.machine.status(world.now).revision));
    world.event(Event::Gone(Client(1)));
    world.event(Event::Trouble("a disk is full".to_owned()));
    assert_eq!(world.told.len(), 2);
}

#[test]
fn the_last_five_notices_are_kept_and_one_that_repeats_itself_once() {
    let mut world = World::new();
    for text in ["1", "2", "3", "4", "4", "5", "6", "6"] {
        world.event(Event::Trouble(text.to_owned()));
    }
    assert_eq!(world.notices(), ["2", "3", "4", "5", "6"]);
}
