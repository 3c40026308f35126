//! Admin calls: one per command.

use crate::story::*;
use protocol::command::CommandKind;
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::search::{Goal, SearchReport};
use steps::effect::LocalAct;

const DRAIN: CommandKind = CommandKind::Administer { goal: Goal::Drain };

#[test]
fn each_command_makes_one_call_and_is_not_repeated_by_the_pilot() {
    let mut story = Story::beside(member(), running());
    for sequence in [1, 2] {
        story.is_ordered(sequence, "2-leave-c-0", DRAIN);
        assert_eq!(story.acts_are(Ok(())), [LocalAct::Administer(Goal::Drain)]);
        story.pass(5 * SECOND);
        assert!(story.acts.is_empty());
    }
    assert_eq!(story.reports_obeyed(), None, "it would hide the last command that changes membership");
}

#[test]
fn no_call_is_due_while_a_failed_one_backs_off() {
    let mut story = Story::beside(member(), running());
    let search = Some(Box::new(SearchReport { due: vec![Goal::Drain], ..SearchReport::default() }));
    story.tell(probed(DatabaseState { search, ..DatabaseState::bare(DatabasePhase::Serving) }));
    let due = |story: &Story| story.report().database.search.expect("the search report").due;
    story.is_ordered(1, "2-leave-c-0", DRAIN);
    story.acts_are(Err("403".to_owned()));
    story.pass(300);
    assert_eq!(due(&story), []);
    story.pass(SECOND);
    assert_eq!(due(&story), [Goal::Drain]);
}
