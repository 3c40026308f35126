//! Whom a pilot follows, to whom it keeps streams, and what it knows of processes that ended.

use crate::story::*;
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, Generation, PilotId};
use protocol::message::Message;
use protocol::promise::Promise;
use protocol::report::{Report, Role};
use protocol::view::{Liveness, Peer};
use steps::event::Event;

/// Says that it coordinates at epoch 3.
fn leads(report: &mut Report) {
    report.mesh.role = Role::Coordinator { epoch: Epoch(3), degraded: None };
}

#[test]
fn a_coordinator_that_is_only_reported_is_followed_for_two_leases_and_never_below_what_was_read() {
    for (in_lease, followed) in [(3, true), (4, false)] {
        let mut story = Story::new(member());
        story.lease = Some(lease(1, Some(life(1)), in_lease));
        story.launcher(running());
        story.sees_peers([story.peer(1, leads)]);
        assert_eq!(story.follows(), followed.then_some((1, Epoch(3))));
        if followed {
            story.pass(15 * SECOND);
            story.sees_peers([story.peer(1, leads)]);
            story.pass(5 * SECOND - 100);
            assert_eq!(story.follows(), Some((1, Epoch(3))));
            story.pass(100);
            assert_eq!(story.follows(), None, "that it is seen again is no news");
            story.sees_peers([story.peer(2, leads)]);
            assert_eq!(story.follows(), Some((2, Epoch(3))), "another is");
            assert_eq!(story.until("not followed", |story| story.follows() != Some((2, Epoch(3)))), 20 * SECOND);
        }
    }
}

#[test]
fn a_coordinator_that_has_asked_is_followed_for_four_seconds_unless_its_process_or_its_life_is_over() {
    let asked = || {
        let mut story = Story::one_of_three();
        story.is_asked_by(life(1), 3);
        assert_eq!(story.follows(), Some((1, Epoch(3))));
        story
    };
    assert_eq!(asked().until("not followed", |story| story.follows() != Some((1, Epoch(3)))), 4 * SECOND);

    let mut ended = asked();
    ended.tell(Event::StreamEnded { peer: life(1), process_ended: false });
    assert_eq!(ended.follows(), Some((1, Epoch(3))), "a stream may break");
    ended.tell(Event::StreamEnded { peer: life(1), process_ended: true });
    assert_eq!(ended.follows(), None);
    ended.tell(Event::StreamUp(life(1)));
    assert_eq!(ended.follows(), Some((1, Epoch(3))), "it was another's that ended");

    for (generation, followed) in [(4, true), (5, true), (6, false)] {
        let mut story = asked();
        let (ordinal, peer) = story.peer(1, |_| {});
        story.sees_peers([(ordinal, Peer { generation: Generation(generation), ..peer })]);
        assert_eq!(story.follows().is_some(), followed, "life {generation} is seen");
    }
    for (ordinal, followed) in [(0, false), (3, true)] {
        let mut story = Story::one_of_three();
        story.is_asked_by(PilotId { generation: Generation(4), ..life(ordinal) }, 3);
        assert_eq!(story.follows().is_some(), followed, "an older life than its own, of c-{ordinal}");
    }
    let mut asleep = asked();
    asleep.now += 3 * SECOND + 500;
    asleep.tell(Event::Tick);
    assert_eq!(asleep.follows(), None, "it was asleep since");
}

#[test]
fn of_two_that_ask_the_one_of_the_higher_epoch_is_followed_and_streamed_to() {
    let mut story = Story::one_of_three();
    story.members = vec![0, 1, 2, 3];
    story.is_asked_by(life(3), 3);
    assert_eq!(story.streams, [1, 3].map(name).into(), "and to who would be next");
    story.is_asked_by(life(2), 4);
    assert_eq!((story.follows(), story.streams.clone()), (Some((2, Epoch(4))), [1, 2].map(name).into()));
    story.is_asked_by(life(3), 3);
    assert_eq!(story.follows(), Some((2, Epoch(4))));
}

#[test]
fn whoever_lost_its_coordinator_keeps_the_stream_to_the_next_though_gossip_holds_the_lost_one_live() {
    let mut story = Story::one_of_three();
    story.is_asked_by(life(1), 3);
    assert_eq!(story.streams, [1, 2].map(name).into());
    story.tell(Event::StreamEnded { peer: life(1), process_ended: true });
    assert_eq!(story.streams, [2].map(name).into());
}

#[test]
fn a_later_life_of_the_coordinator_says_that_the_one_before_has_ended() {
    for (generation, ended) in [(5, false), (6, true)] {
        let mut story = Story::one_of_three();
        story.is_asked_by(life(1), 3);
        story.tell(Event::StreamUp(PilotId { generation: Generation(generation), ..life(1) }));
        assert_eq!(story.follows().is_none(), ended);
        assert_eq!(story.sent.contains(&(name(2), Message::Ended { who: life(1) })), ended);
    }
}

#[test]
fn whoever_gets_a_stream_is_asked_for_its_promise_at_once() {
    let mut story = Story::coordinating_three();
    story.sent.clear();
    story.tell(Event::StreamUp(life(2)));
    assert!(matches!(story.sent.as_slice(), [(to, Message::Ask { .. })] if *to == name(2)), "{:?}", story.sent);
}

#[test]
fn a_coordinator_keeps_streams_to_all_that_count_and_to_all_that_are_seen() {
    let mut story = Story::coordinating_three();
    assert_eq!(story.streams, [1, 2].map(name).into());
    story.sees_peers([story.peer(1, |_| {}), story.peer(3, |_| {})]);
    assert_eq!(story.streams, [1, 2, 3].map(name).into());
}

#[test]
fn a_question_of_another_cluster_or_in_anothers_name_is_not_answered() {
    let mut story = Story::one_of_three_with(|setup| setup.durable.cluster = Some(ClusterId::new("k")));
    let before = story.sent.len();
    let ask = |holder: PilotId, cluster: &str| {
        let cluster = Some(ClusterId::new(cluster));
        Message::Ask { promise: Promise { epoch: Epoch(3), holder }, round: 1, cluster, roster: vec![] }
    };
    story.hears(1, ask(life(1), "another"));
    story.hears(1, ask(life(2), "k"));
    assert_eq!(story.sent.len(), before);
    story.hears(1, ask(life(1), "k"));
    assert!(matches!(&story.sent[before..], [(to, Message::Promised { .. })] if *to == name(1)));
}

#[test]
fn the_end_of_a_process_is_told_to_the_two_that_would_stand_first() {
    let mut story = Story::one_of_three();
    story.sees_peers([1, 2, 3, 4].map(|ordinal| story.peer(ordinal, |_| {})));
    story.sent.clear();
    story.tell(Event::StreamEnded { peer: life(1), process_ended: true });
    let ended = Message::Ended { who: life(1) };
    assert_eq!(story.sent, [(name(2), ended.clone()), (name(3), ended)]);
}

#[test]
fn of_many_that_are_lost_a_report_names_eight_and_first_the_one_that_has_the_promise() {
    let mut story = Story::one_of_three();
    story.is_asked_by(life(5), 3);
    let silent = |(ordinal, peer): (u32, Peer)| (ordinal, Peer { liveness: Liveness::Silent, ..peer });
    let mut peers: Vec<(u32, Peer)> = (1..=9).map(|ordinal| silent(story.peer(ordinal, |_| {}))).collect();
    peers.push(story.peer(10, |_| {}));
    story.sees_peers(peers);
    assert_eq!(story.report().mesh.silent, [5, 1, 2, 3, 4, 6, 7, 8].map(life));
    for ordinal in 1..=10 {
        story.now += 1;
        story.tell(Event::StreamEnded { peer: life(ordinal), process_ended: true });
    }
    assert_eq!(story.report().mesh.ended, [5, 10, 9, 8, 7, 6, 4, 3].map(life), "then the latest news");
}

#[test]
fn a_goodbye_ends_the_following_of_who_says_it_and_of_nobody_else() {
    for (from, epoch, followed) in [(1, 3, false), (1, 4, false), (1, 2, true), (2, 3, true)] {
        let mut story = Story::one_of_three();
        story.is_asked_by(life(1), 3);
        story.hears(from, Message::Handover { epoch: Epoch(epoch), next: None });
        assert_eq!(story.follows().is_some(), followed, "c-{from} leaves epoch {epoch}");
    }
}

#[test]
fn the_roster_that_a_coordinator_tells_is_kept_until_it_tells_another() {
    let mut story = Story::one_of_three();
    for (told, known) in [(voters(0..4), voters(0..4)), (vec![], voters(0..4)), (voters(0..2), voters(0..2))] {
        let promise = Promise { epoch: Epoch(3), holder: life(1) };
        story.hears(1, Message::Ask { promise, round: 1, cluster: None, roster: told });
        assert_eq!(story.pilot.state(at(story.now)).roster, known);
    }
}

#[test]
fn streams_change_with_the_roster_and_with_who_coordinates_and_need_no_new_look_at_the_mesh() {
    let mut story = Story::coordinating_three();
    let mut record = story.record();
    record.roster = voters(0..5);
    story.written = Some(record);
    // Otherwise it removes the two strangers again at once.
    story.fails = |call| call.is_write().then(forbidden);
    story.hears(1, Message::LookAtMe);
    assert_eq!(story.streams, [1, 2, 3, 4].map(name).into());
    story.is_asked_by(life(3), 9);
    assert_eq!(story.streams, [1, 3].map(name).into(), "to whom it follows, and to who would be next");
}

#[test]
fn silent_coordinator_is_given_up_two_seconds_after_its_last_vote_request() {
    let mut story = Story::beside(member(), running());
    story.pass_led(1);
    let (ordinal, peer) = story.peer(1, leads);
    story.sees_peers([(ordinal, Peer { liveness: Liveness::Silent, ..peer }), story.peer(2, |_| {})]);
    assert_eq!(story.follows(), Some((1, Epoch(3))));
    story.pass(SECOND);
    assert_ne!(story.follows(), Some((1, Epoch(3))));
}
