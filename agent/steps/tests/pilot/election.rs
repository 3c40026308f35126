//! Taking the Lease, renewing it and giving it back.

use crate::story::*;
use protocol::epoch::Epoch;
use protocol::id::{Generation, PilotId};
use protocol::launcher::LauncherStatus;
use protocol::message::Message;
use protocol::promise::Promise;
use protocol::report::{Report, Role};
use protocol::time::Millis;
use protocol::view::Peer;
use std::time::Duration;
use steps::durable::Durable;
use steps::event::{CallId, Event};
use steps::kubernetes::call::{Answer, Call, Failure, LeaseFacts};
use steps::rules::Rules;

#[test]
fn a_follower_of_a_coordinator_that_came_back_does_not_poll_the_api() {
    let mut story = Story::beside(member(), running());
    story.sees_peers([]);
    story.hears(1, Message::Handover { epoch: Epoch(3), next: None });
    story.lease = Some(lease(1, Some(life(1)), 4));
    let others = |story: &Story| story.count(|call| *call != Call::GetOwnClaim);
    let before = others(&story);
    for round in 0..20 {
        let promise = Promise { epoch: Epoch(4), holder: life(1) };
        story.hears(1, Message::Ask { promise, round, cluster: None, roster: vec![] });
        story.pass(SECOND);
    }
    assert_eq!(others(&story), before);
}

#[test]
fn the_lease_holds_for_what_was_written_and_not_for_what_the_policy_says_since() {
    let mut story = Story::coordinating();
    story.held = |call| matches!(call, Call::ReplaceLease { .. });
    let longer = Rules {
        lease: Duration::from_secs(60),
        renew_every: Duration::from_secs(2),
        margin: Duration::from_secs(1),
        step: Duration::from_secs(1),
        limits: LIMITS,
        hash: "longer".to_owned(),
        policy: Default::default(),
    };
    story.tell(Event::Policy(Box::new(longer)));
    story.pass(12 * SECOND);
    assert_eq!(story.pilot.believes_it_coordinates(at(story.now)), None);
}

#[test]
fn a_lease_that_an_unanswered_try_of_long_before_may_have_taken_is_not_believed_in() {
    let mut story = Story::beside(member(), running());
    story.lease = Some(lease(1, None, 2));
    story.sees_peers([]);
    story.held = |call| matches!(call, Call::ReplaceLease { .. });
    let mut first = None;
    for _ in 0..15 {
        story.calls.clear();
        story.pass(SECOND);
        let tries: Vec<(CallId, Call)> = story.calls.drain(..).filter(|(_, call)| (story.held)(call)).collect();
        for (id, call) in tries {
            let Call::ReplaceLease { content, .. } = call else { continue };
            if first.is_none() {
                first = Some((story.now, content));
            } else if let Some((sent, content)) = &first
                && story.now > sent + 11 * SECOND
            {
                // Only now it is seen that one of them landed: the first, which has run out by now.
                story.lease = Some(LeaseFacts { content: content.clone(), ..lease(2, None, 0) });
            }
            story.tell(Event::Api { id, result: Err(Failure::Ambiguous("no answer in time".to_owned())) });
            assert_eq!(story.pilot.believes_it_coordinates(at(story.now)), None);
        }
    }
    let taken = story.lease.clone().and_then(|l| l.content.holder);
    assert_eq!(taken, Some(life(0)), "a try has landed");
    story.answers_come();
    story.pass(5 * SECOND);
    assert_eq!(story.pilot.believes_it_coordinates(at(story.now)), Some(Epoch(4)), "it takes it anew");
}

#[test]
fn a_lease_that_was_given_back_is_taken_with_patience_for_the_last_order_under_it() {
    let mut story = Story::beside(member(), running());
    let mut given_back = lease(1, None, 7);
    given_back.content.duration = Millis(SECOND);
    story.lease = Some(given_back);
    story.sees_peers([]);
    story.pass(2 * SECOND + 500);
    assert_eq!(story.pilot.believes_it_coordinates(at(story.now)), Some(Epoch(8)));
    assert_eq!(story.pilot.may_change_membership(at(story.now)), None);
    story.pass(3 * SECOND);
    assert_eq!(story.pilot.may_change_membership(at(story.now)), Some(Epoch(8)));
}

#[test]
fn who_hands_on_a_lease_that_it_took_with_patience_hands_on_the_patience() {
    let mut story = Story::beside(member(), running());
    story.lease = Some(lease(1, None, 7));
    story.sees_peers([]);
    story.pass(3 * SECOND);
    assert!(story.pilot.believes_it_coordinates(at(story.now)).is_some());
    story.tell(Event::Terminate);
    let given_back = &story.lease.as_ref().expect("there").content;
    assert_eq!((&given_back.holder, given_back.duration), (&None, Millis(10 * SECOND)));
}

#[test]
fn a_coordinator_that_is_told_to_end_gives_the_lease_back_and_never_stands_again() {
    let mut story = Story::coordinating();
    story.pass(10 * SECOND);
    story.tell(Event::Terminate);
    assert!(story.ended);
    let given_back = &story.lease.as_ref().expect("there").content;
    assert_eq!((&given_back.holder, given_back.duration), (&None, Millis(SECOND)), "nothing of before may run");
    story.pass(10 * SECOND);
    assert_eq!(story.lease.as_ref().expect("there").content.holder, None);
}

#[test]
fn a_renewal_on_its_way_is_waited_for_so_that_the_release_names_its_version() {
    let mut story = Story::coordinating();
    story.held = |call| matches!(call, Call::ReplaceLease { .. });
    let before = story.count(|c| matches!(c, Call::ReplaceLease { .. }));
    while story.count(|c| matches!(c, Call::ReplaceLease { .. })) == before {
        story.pass(100);
    }
    let (id, call) =
        story.calls.iter().rev().find(|(_, c)| matches!(c, Call::ReplaceLease { .. })).cloned().expect("sent");
    let answer = story.answer(&call).expect("done");
    story.tell(Event::Terminate);
    assert!(!story.ended);
    story.held = |_| false;
    story.tell(Event::Api { id, result: Ok(answer) });
    assert!(story.ended);
    assert_eq!(story.lease.as_ref().expect("there").content.holder, None);
}

#[test]
fn a_terminating_pilot_does_not_stand_even_where_it_was_named() {
    let mut ending = running();
    ending.terminating = true;
    let mut story = Story::beside(member(), ending);
    story.lease = Some(lease(1, None, 3));
    story.sees_peers([]);
    story.hears(1, Message::Handover { epoch: Epoch(3), next: Some(life(0)) });
    story.pass(10 * SECOND);
    assert_eq!(story.lease.as_ref().expect("there").content.holder, None);
}

#[test]
fn a_candidate_whom_the_api_refuses_the_lease_tries_less_and_less_often() {
    let mut story = Story::beside(member(), running());
    story.fails = |call| matches!(call, Call::CreateLease(_)).then(forbidden);
    story.sees_peers([]);
    story.pass(63 * SECOND);
    let tried = story.lease_writes();
    assert!((20..=30).contains(&tried), "{tried} tries in a minute");
}

#[test]
fn what_another_told_of_an_ended_process_counts_for_ten_seconds_and_no_longer() {
    let mut story = Story::beside(member(), running());
    story.members = vec![0, 1, 2];
    story.sees_peers([]);
    let renewed = |story: &mut Story, seconds: u64| {
        for _ in 0..seconds {
            story.lease = Some(lease(story.now, Some(life(1)), 4));
            story.pass(SECOND);
        }
    };
    let coordinates = |story: &Story| story.pilot.believes_it_coordinates(at(story.now)).is_some();
    story.hears(2, Message::Ended { who: life(1) });
    renewed(&mut story, 12);
    story.tell(Event::StreamEnded { peer: life(1), process_ended: true });
    renewed(&mut story, 3);
    assert!(!coordinates(&story), "one witness of three, and hearsay of long ago");
    story.hears(2, Message::Ended { who: life(1) });
    story.pass(2 * SECOND);
    assert!(coordinates(&story));
}

#[test]
fn a_lease_is_renewed_as_often_as_renew_every_says() {
    let renewals = |seconds| {
        let mut story = Story::coordinating_under(Rules { renew_every: Duration::from_secs(seconds), ..rules() });
        let before = story.lease_writes();
        story.pass(60 * SECOND);
        story.lease_writes() - before
    };
    assert_eq!((renewals(2), renewals(4)), (30, 15));
}

#[test]
fn a_coordinator_that_cannot_renew_believes_for_the_lease_less_the_margin() {
    let believes = |lease, margin| {
        let mut story = Story::coordinating_under(Rules {
            lease: Duration::from_secs(lease),
            margin: Duration::from_secs(margin),
            ..rules()
        });
        let before = story.lease_writes();
        story.until("renewed", |s| s.lease_writes() > before);
        story.held = |call| matches!(call, Call::ReplaceLease { .. });
        story.until("let go", |s| !s.coordinates())
    };
    assert_eq!(believes(10, 1), 9 * SECOND);
    assert_eq!(believes(20, 1), 19 * SECOND, "the lease");
    assert_eq!(believes(10, 3), 7 * SECOND, "the margin");
}

#[test]
fn the_lease_of_one_who_is_gone_without_a_trace_is_taken_after_as_long_as_it_was_written_for() {
    let taken_after = |seconds| {
        let holder = Story::coordinating_under(Rules { lease: Duration::from_secs(seconds), ..rules() });
        let mut written = holder.lease.expect("written");
        written.content.holder = Some(life(1));
        let mut story = Story::beside(member(), running());
        story.members = vec![0, 1, 2];
        story.lease = Some(written);
        story.sees_peers([]);
        story.until("a candidate's first look", |s| s.count(|c| *c == Call::GetLease) == 2);
        story.until("taken", Story::coordinates)
    };
    assert_eq!((taken_after(10), taken_after(20)), (10 * SECOND, 20 * SECOND));
}

#[test]
fn the_second_candidate_tries_one_step_after_the_first_would_have() {
    let tries_after = |step, second: bool| {
        let mut story = Story::under(Rules { step: Duration::from_secs(step), ..rules() }, member());
        story.launcher(running());
        story.lease = Some(lease(1, None, 3));
        // An older life goes first.
        let (_, first) = story.peer(1, |_| {});
        story.sees_peers(second.then_some((1, Peer { generation: Generation(4), ..first })));
        story.until("taken", Story::coordinates)
    };
    for step in [1, 3] {
        assert_eq!(tries_after(step, true) - tries_after(step, false), step * SECOND);
    }
}

#[test]
fn a_pilot_whose_launcher_has_gone_with_its_ending_pod_does_not_stand_and_one_whose_launcher_is_only_away_does() {
    for ending in [true, false] {
        let mut last = running();
        last.terminating = ending;
        let mut story = Story::beside(member(), last);
        story.lease = Some(lease(1, None, 3));
        story.tell(Event::Launcher(None));
        story.sees_peers([]);
        story.pass(10 * SECOND);
        assert_eq!(story.lease.as_ref().expect("there").content.holder.is_none(), ending);
    }
}

#[test]
fn a_coordinator_to_which_nothing_happens_any_more_believes_no_longer_than_its_lease_lets_it() {
    let mut story = Story::beside(member(), running());
    story.sees_peers([]);
    story.until("coordinates", Story::coordinates);
    let believes = |later| {
        let then = at(story.now + later);
        let role = &story.pilot.state(then).me.role;
        let (leads, changes) = (story.pilot.believes_it_coordinates(then), story.pilot.may_change_membership(then));
        assert_eq!(matches!(role, Role::Coordinator { .. }), leads.is_some());
        (leads.is_some(), changes.is_some())
    };
    let last = 9 * SECOND - 1;
    assert_eq!([believes(0), believes(last), believes(last + 1)], [(true, false), (true, false), (false, false)]);
}

#[test]
fn a_new_coordinator_waits_for_as_long_as_an_order_of_before_may_still_run() {
    let held = |by: Option<PilotId>| Some(lease(1, by, 3));
    let cases = [
        ("there was never one", None, false, 0),
        ("the Lease was deleted", None, true, 10),
        ("the Lease was deleted and only this pilot remembers one", None, false, 10),
        ("somebody emptied it", held(None), true, 10),
        ("this very life lost sight of it", held(Some(life(0))), true, 10),
        ("it ran out", held(Some(life(1))), true, 0),
    ];
    for (case, lease, recorded, seconds) in cases {
        let floor = Epoch(if case.contains("remembers") { 3 } else { 0 });
        let mut story = Story::new(Durable { floor, ..member() });
        (story.lease, story.recorded) = (lease, recorded);
        story.launcher(running());
        story.sees_peers([]);
        story.until("coordinates", Story::coordinates);
        let waited = story.until("free to act", |s| s.pilot.may_change_membership(at(s.now)).is_some());
        assert_eq!(waited, seconds * SECOND, "{case}");
    }
}

#[test]
fn a_lease_whose_holder_a_majority_knows_to_have_ended_is_taken_at_once_and_with_patience() {
    for witnesses in [0, 1] {
        let mut story = Story::one_of_three();
        story.lease = Some(lease(1, Some(life(1)), 3));
        story.tell(Event::StreamEnded { peer: life(1), process_ended: true });
        if witnesses > 0 {
            story.hears(2, Message::Ended { who: life(1) });
        }
        story.pass(5 * SECOND);
        assert_eq!(story.coordinates(), witnesses > 0);
        assert_eq!(story.pilot.may_change_membership(at(story.now)), None);
    }
}

#[test]
fn a_candidate_that_asked_before_the_last_witness_spoke_takes_the_lease_when_it_does() {
    let mut story = Story::one_of_three();
    story.lease = Some(lease(1, Some(life(1)), 3));
    let asked = |story: &Story| story.count(|call| *call == Call::GetLease);
    let before = asked(&story);
    story.tell(Event::StreamEnded { peer: life(1), process_ended: true });
    story.until("asked", |story| asked(story) > before);
    assert!(!story.coordinates());
    story.hears(2, Message::Ended { who: life(1) });
    assert!(story.coordinates());
}

#[test]
fn a_coordinator_that_was_asleep_for_more_than_three_seconds_distrusts_itself() {
    for (slept, coordinates) in [(3 * SECOND, true), (3 * SECOND + 1, false)] {
        let mut story = Story::coordinating();
        story.now += slept;
        story.tell(Event::Tick);
        assert_eq!(story.coordinates(), coordinates, "slept for {slept}");
        story.pass(10 * SECOND);
        assert_eq!(story.coordinates(), coordinates, "it has heard nobody since");
        story.sees_peers([]);
        story.until("coordinates", Story::coordinates);
    }
}

#[test]
fn a_goodbye_counts_for_the_epoch_it_was_said_from_whatever_comes_late() {
    for (asked_again_at, reported_at, stands) in
        [(None, 3, true), (Some(3), 3, true), (Some(4), 3, false), (None, 4, false)]
    {
        let mut story = Story::one_of_three();
        story.pass(SECOND);
        story.is_asked_by(life(1), 3);
        story.lease = Some(lease(1, None, 3));
        story.hears(1, Message::Handover { epoch: Epoch(3), next: None });
        if let Some(epoch) = asked_again_at {
            story.is_asked_by(life(1), epoch);
        }
        let leads =
            |report: &mut Report| report.mesh.role = Role::Coordinator { epoch: Epoch(reported_at), degraded: None };
        story.sees_peers([story.peer(1, leads), story.peer(2, |_| {})]);
        story.pass(3 * SECOND);
        assert_eq!(story.coordinates(), stands, "asked again at {asked_again_at:?}, reported at {reported_at}");
    }
}

#[test]
fn whoever_a_coordinator_names_when_it_leaves_stands_before_those_that_rank_higher() {
    let stands_after = |next: Option<PilotId>| {
        let mut story = Story::one_of_three();
        let (ordinal, first) = story.peer(1, |_| {});
        story.sees_peers([(ordinal, Peer { generation: Generation(1), ..first }), story.peer(2, |_| {})]);
        story.is_asked_by(life(2), 3);
        story.pass(2 * SECOND);
        story.lease = Some(lease(1, None, 3));
        story.hears(2, Message::Handover { epoch: Epoch(3), next });
        story.until("coordinates", Story::coordinates)
    };
    assert_eq!((stands_after(Some(life(0))), stands_after(Some(life(1)))), (0, SECOND));
}

#[test]
fn who_is_never_asked_reads_in_the_lease_now_and_then_that_its_coordinator_renews() {
    for renews in [true, false] {
        let mut story = Story::one_of_three();
        let leads = |report: &mut Report| report.mesh.role = Role::Coordinator { epoch: Epoch(3), degraded: None };
        story.lease = Some(lease(1, Some(life(1)), 3));
        story.sees_peers([story.peer(1, leads), story.peer(2, |_| {})]);
        story.calls.clear();
        for second in 0..120 {
            if renews {
                story.lease = Some(lease(2 + second, Some(life(1)), 3));
            }
            story.pass(SECOND);
        }
        assert_eq!(story.coordinates(), !renews);
        let read = story.count(|call| *call == Call::GetLease);
        assert!(!renews || read < 30, "{read} times in two minutes");
    }
}

#[test]
fn who_hears_no_majority_leaves_a_free_lease_to_those_who_do_for_longer_than_it_lasts() {
    let taken_after = |all: u32, heard: &[u32]| {
        let mut story = Story::new(member());
        story.members = (0..all).collect();
        story.lease = Some(lease(1, None, 3));
        story.launcher(running());
        let peers: Vec<_> = heard.iter().map(|ordinal| story.peer(*ordinal, |_| {})).collect();
        story.sees_peers(peers);
        story.until("taken", Story::coordinates)
    };
    assert!(taken_after(3, &[1]) <= 3 * SECOND, "two of three");
    for (all, heard) in [(3, vec![]), (2, vec![]), (4, vec![1])] {
        let taken = taken_after(all, &heard);
        let least = 10 * SECOND + u64::from(all) * SECOND;
        assert!((least..=least + 5 * SECOND).contains(&taken), "the Lease, and a step for each of {all}: {taken}");
    }
}

#[test]
fn whom_nothing_reaches_leaves_the_lease_to_others_until_they_believe_in_it_no_more_and_saw_it_run_out() {
    let mut story = Story::coordinating_three();
    let peers = [1, 2].map(|ordinal| story.peer(ordinal, |_| {}));
    story.sees_lately(true, peers);
    story.until("gives up", |story| !story.coordinates());
    let again = story.until("taken again", Story::coordinates);
    assert!(again >= 50 * SECOND, "what it heard of them is from before: {again}");
}

#[test]
fn a_lease_that_was_taken_and_renewed_without_an_answer_is_found_out_about() {
    let mut story = Story::beside(member(), running());
    story.lost = |call| matches!(call, Call::CreateLease(_) | Call::ReplaceLease { .. });
    story.sees_peers([]);
    story.pass(3 * SECOND);
    assert!(story.coordinates());
    story.pass(60 * SECOND);
    assert_eq!(story.pilot.believes_it_coordinates(at(story.now)), Some(Epoch(2)), "still the first");
    // Nor can it be found out any more.
    story.fails = |call| (*call == Call::GetLease).then(unanswered);
    let believed = story.until("let go", |story| !story.coordinates());
    assert!((7 * SECOND..=9 * SECOND).contains(&believed), "{believed}");
}

#[test]
fn an_act_on_its_way_is_waited_for_and_if_it_stays_unanswered_the_lease_is_left_to_run_out() {
    for answered in [true, false] {
        let mut story = Story::coordinating_three();
        story.set_stamp = 1;
        story.held = |call| matches!(call, Call::StampSet(_));
        story.calls.clear();
        story.hears(1, Message::LookAtMe);
        let (id, _) = story.calls.iter().find(|(_, call)| (story.held)(call)).cloned().expect("it acts");
        story.tell(Event::Terminate);
        story.pass(SECOND);
        assert_eq!((story.ended, story.holder()), (false, Some(life(0))), "it may still be done");
        if answered {
            story.tell(Event::Api { id, result: Ok(Answer::Written) });
        }
        story.pass(SECOND);
        assert!(story.ended);
        assert_eq!(story.holder().is_none(), answered);
        let goodbye = Message::Handover { epoch: Epoch(2), next: Some(life(1)) };
        let told = story.sent.iter().filter(|(_, message)| *message == goodbye).count();
        assert_eq!(told, if answered { 2 } else { 0 });
    }
}

#[test]
fn renewals_that_were_not_done_make_a_lease_no_longer_whatever_can_still_be_read() {
    let mut story = Story::coordinating();
    let before = story.lease_writes();
    story.until("renewed", |story| story.lease_writes() > before);
    story.fails = |call| matches!(call, Call::ReplaceLease { .. }).then(unanswered);
    assert_eq!(story.until("let go", |story| !story.coordinates()), 9 * SECOND);
}

#[test]
fn a_lease_that_is_got_too_late_is_given_back_or_left_alone() {
    let got = |meanwhile: fn(&mut Story)| {
        let mut story = Story::beside(member(), running());
        story.lease = Some(lease(1, None, 3));
        story.sees_peers([]);
        story.held = |call| matches!(call, Call::ReplaceLease { .. });
        story.until("tried", |story| story.lease_writes() == 1);
        meanwhile(&mut story);
        story.answers_come();
        (story.pilot.believes_it_coordinates(at(story.now)), story.holder())
    };
    let taken = Some(Epoch(4));
    assert_eq!(got(|_| {}), (taken, Some(life(0))));
    assert_eq!(got(|story| story.tell(Event::Terminate)), (None, None), "the process ends");
    let ends: fn(&mut Story) = |story| story.launcher(LauncherStatus { terminating: true, ..running() });
    assert_eq!(got(ends), (None, None), "the pod ends");
    assert_eq!(got(|story| story.is_asked_by(life(1), 9)).0, None, "another has a higher epoch");
    assert_ne!(got(|story| story.pass(9 * SECOND)).0, taken, "it has run out");
}

#[test]
fn a_lease_seen_before_a_sleep_is_watched_anew_after_it() {
    let mut story = Story::beside(member(), running());
    story.lease = Some(lease(1, Some(life(1)), 3));
    story.sees_peers([]);
    story.pass(5 * SECOND);
    story.now += 60 * SECOND;
    story.tell(Event::Tick);
    story.sees_peers([]);
    let taken = story.until("taken", Story::coordinates);
    assert!(taken >= 12 * SECOND, "it listens first, and then waits for as long as the Lease lasts: {taken}");
}

#[test]
fn a_lease_taken_without_an_answer_holds_from_the_first_try_at_its_own_epoch() {
    let mut story = Story::beside(member(), running());
    story.lease = Some(lease(1, None, 2));
    story.sees_peers([]);
    story.fails = |call| matches!(call, Call::ReplaceLease { .. }).then(unanswered);
    story.until("tried", |story| story.lease_writes() > 0);
    // Its next tries are at another epoch, and the first of them is done.
    story.is_asked_by(life(1), 7);
    story.fails = |_| None;
    story.lost = |call| matches!(call, Call::ReplaceLease { .. });
    story.until("coordinates", Story::coordinates);
    assert_eq!(story.pilot.believes_it_coordinates(at(story.now)), Some(Epoch(8)));
    story.held = |call| matches!(call, Call::ReplaceLease { .. });
    assert_eq!(story.until("let go", |story| !story.coordinates()), 9 * SECOND);
}

#[test]
fn witnesses_of_an_ended_coordinator_add_up_whatever_else_they_tell() {
    for witnesses in [vec![2], vec![2, 3]] {
        let mut story = Story::new(member());
        story.members = vec![0, 1, 2, 3, 4];
        story.lease = Some(lease(1, Some(life(1)), 3));
        story.launcher(running());
        story.sees_peers([2, 3, 4].map(|ordinal| story.peer(ordinal, |_| {})));
        story.tell(Event::StreamEnded { peer: life(1), process_ended: true });
        for witness in &witnesses {
            story.hears(*witness, Message::Ended { who: life(1) });
            story.hears(4, Message::Ended { who: life(10 + witness) });
        }
        story.pass(5 * SECOND);
        assert_eq!(story.coordinates(), witnesses.len() == 2, "{witnesses:?} and itself, of five");
    }
}

#[test]
fn a_coordinator_that_is_promised_everything_and_hears_nobody_leaves_it_to_another_one() {
    let mut story = Story::coordinating_three();
    story.until("hands over", |story| !story.coordinates() || story.now > 200 * SECOND);
    assert!(story.coordinates(), "as long as it hears them");
    story.sees_lately(true, []);
    story.pass(15 * SECOND);
    assert!(story.coordinates(), "they may be heard again");
    story.pass(10 * SECOND);
    assert!(!story.coordinates());
    assert!(story.says("no other pilot was reachable for two Lease durations"), "{:?}", story.decisions());
}

#[test]
fn what_somebody_else_writes_on_a_lease_makes_it_no_longer() {
    let mut story = Story::coordinating();
    story.fails = |call| matches!(call, Call::ReplaceLease { .. }).then(changed);
    for version in 100..115 {
        let seen = story.lease.clone().expect("it has one");
        let content = seen.content;
        story.lease = Some(LeaseFacts { content, ..lease(version, None, 0) });
        story.pass(SECOND);
    }
    assert!(!story.coordinates());
}

#[test]
fn nobody_holds_the_later_life_of_his_own_name_lost() {
    for (generation, takes) in [(6, false), (4, true)] {
        let mut story = Story::under(rules(), Durable { roster: voters([0]), ..member() });
        let holder = PilotId { generation: Generation(generation), ..life(0) };
        story.lease = Some(lease(1, Some(holder.clone()), 3));
        story.launcher(running());
        story.sees_peers([]);
        story.pass(6 * SECOND);
        assert_eq!(story.holder() != Some(holder), takes, "life {generation}: {:?}", story.decisions());
    }
}
