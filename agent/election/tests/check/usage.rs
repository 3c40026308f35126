//! What a cluster does when little goes wrong.

use super::run::{ALL, Run, formed};
use super::script::set;
use super::step::Move;
use super::world::{id, ids};
use crate::message::{Body, Message};
use crate::pilot::{Event, Goal, Memory, Pilot};
use crate::{Stamp, Term, Voters};

fn cluster(voters: usize, nodes: usize) -> Run {
    Run::from(&formed(voters, nodes, None))
}

#[test]
fn a_switchover_reaches_its_target_although_another_voter_answers_first() {
    let mut run = cluster(3, 3);
    run.write(0, &[0, 1, 2]);
    run.step(Move::Switchover(0, 2));
    run.settle(ALL);
    assert!(run.world.live().all(|(_, node)| node.pilot.primary() == Some(id(2)) && node.server.admits));
}

#[test]
fn a_switchover_gives_up_on_a_silent_target() {
    let mut run = cluster(3, 3);
    run.step(Move::Switchover(0, 2));
    run.settle(set(&[0, 1]));
    run.step(Move::Timeout(0));
    run.settle(set(&[0, 1]));
    assert_eq!(run.world.writable().collect::<Vec<_>>(), [0]);
}

#[test]
fn restarted_pilots_leave_their_servers_alone() {
    let mut run = cluster(3, 3);
    let before = run.world.clone();
    (0..3).for_each(|node| run.step(Move::CrashPilot(node)));
    run.retry(ALL);
    run.settle(ALL);
    for (number, node) in run.world.live() {
        assert_eq!(node.gate.status(), before.nodes[number].gate.status());
        assert!(node.server.admits);
        assert_eq!(node.pilot.primary(), Some(id(0)));
    }
}

#[test]
fn only_a_majority_of_timeouts_deposes_a_primary() {
    let mut run = cluster(3, 3);
    run.step(Move::Timeout(1));
    run.settle(ALL);
    assert_eq!(run.world.writable().collect::<Vec<_>>(), [0]);
    run.step(Move::Timeout(2));
    run.settle(ALL);
    assert_eq!(run.world.writable().collect::<Vec<_>>(), [2]);
}

#[test]
fn a_lost_volume_is_replaced() {
    let mut run = cluster(3, 4);
    run.step(Move::LoseVolume(2));
    run.step(Move::Goal(0, set(&[0, 1, 3])));
    run.settle(ALL);
    assert_eq!(run.world.nodes[0].pilot.settled_voters().unwrap().members, ids(set(&[0, 1, 3])));
}

#[test]
fn a_running_primary_replaces_the_other_of_two_voters() {
    let mut run = cluster(2, 3);
    run.step(Move::Goal(0, set(&[0, 2])));
    run.settle(set(&[0, 2]));
    assert_eq!(run.world.nodes[0].pilot.settled_voters().unwrap().members, ids(set(&[0, 2])));
}

#[test]
fn both_standbys_are_replaced() {
    let mut run = cluster(3, 5);
    run.step(Move::Goal(0, set(&[0, 3, 4])));
    run.settle(ALL);
    assert_eq!(run.world.nodes[0].pilot.settled_voters().unwrap().members, ids(set(&[0, 3, 4])));
}

#[test]
fn a_learner_replicates_without_a_vote() {
    let mut run = cluster(3, 4);
    let goal = Goal::new(ids(set(&[0, 1, 2])), ids(set(&[3])));
    let _ = run.world.node(0).pilot.handle(Event::Goal(goal));
    run.step(Move::Retry(0));
    run.settle(ALL);
    assert_eq!(run.world.nodes[3].server.wal, run.world.acknowledged);
    assert_eq!(run.world.nodes[0].pilot.settled_voters().unwrap().members.len(), 3);
}

#[test]
fn a_message_for_the_previous_volume_is_ignored() {
    let ask = Message { from: id(0), to: id(1), term: Term(4), body: Body::Ask(Voters::default()) };
    assert_eq!(Pilot::new(Memory::joiner(id(2))).handle(Event::Message(ask)), []);
}

#[test]
fn names_contain_the_volume_and_the_term() {
    let names =
        |nodes| Voters { stamp: Stamp::default(), members: ids(nodes) }.synchronous_standby_names(id(0), Term(7));
    assert_eq!(names(0b1), "");
    assert_eq!(names(0b111), "ANY 1 (v0000000000000001_t7, v0000000000000002_t7)");
    assert!(names(0b1111).starts_with("ANY 2 ("));
    let three = Voters { stamp: Stamp::default(), members: ids(0b111) };
    assert_eq!(three.narrowed_standby_names(id(0), Term(7)), "ANY 2 (v0000000000000001_t7, v0000000000000002_t7)");
    assert_eq!(id(1).slot_name(id(2)), "v0000000000000001_on_0000000000000002");
}
