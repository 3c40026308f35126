//! What a coordinator asks, decides and says.

mod slow_api;

use crate::story::*;
use policies::world::{ClaimFacts, GivenImage, Kept, PodFacts, ResourceVersion, SidecarFacts, Template};
use protocol::command::{CommandName, Outcome};
use protocol::database::{DatabasePhase, DatabaseState, Disk, Progress, RingMember, RingStatus, VolumeState};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, Generation, OperationId, PilotName, Uid, Voter};
use protocol::launcher::ProcessState;
use protocol::message::Message;
use protocol::promise::{Promise, Refusal};
use protocol::record::{ClusterState, Operation, OperationKind};
use protocol::report::Report;
use protocol::view::{Liveness, Peer};
use std::collections::BTreeSet;
use std::sync::Arc;
use steps::durable::Durable;
use steps::effect::{LocalAct, StartAs};
use steps::event::Event;
use steps::kubernetes::call::{Answer, Call, Failure};
use steps::pilot::Setup;
use steps::pilot::state::CoordinatorState;

#[test]
fn the_roster_is_told_until_it_is_known_and_again_on_a_new_stream_and_now_and_then() {
    let mut story = Story::under(rules(), member());
    story.members = vec![0, 1, 2];
    story.launcher(running());
    story.followers = vec![1];
    story.sees_peers([story.peer(1, |_| {}), story.peer(2, |_| {})]);
    // How often c-1 was asked, and how often c-1 and c-2 were told the roster in full.
    let told = |story: &mut Story, seconds: u64| {
        story.sent.clear();
        story.pass(seconds * SECOND);
        let asked = |(to, message): &(PilotName, Message)| {
            if let Message::Ask { roster, .. } = message { Some((to.clone(), !roster.is_empty())) } else { None }
        };
        let told: Vec<(PilotName, bool)> = story.sent.iter().filter_map(asked).collect();
        let full = |who: u32| told.iter().filter(|(to, full)| *to == name(who) && *full).count();
        let all = told.iter().filter(|(to, _)| *to == name(1)).count();
        (all, full(1), full(2))
    };
    story.until("coordinates", Story::coordinates);
    told(&mut story, 4);
    let (all, known, silent) = told(&mut story, 32);
    assert!(all >= 30, "asked every second: {all}");
    assert!(known > 0 && known * 10 < all, "who has answered is told every sixteenth round: {known} of {all}");
    assert_eq!(silent, all, "who has not answered is told each time");
    story.sent.clear();
    story.tell(Event::StreamUp(life(1)));
    let again = |(to, message): &(PilotName, Message)| {
        *to == name(1) && matches!(message, Message::Ask { roster, .. } if !roster.is_empty())
    };
    assert!(story.sent.iter().any(again), "what was said on the stream before may be lost");
}

#[test]
fn a_coordinator_that_promises_a_higher_epoch_says_that_it_steps_down() {
    let mut story = Story::coordinating();
    let promise = Promise { epoch: Epoch(9), holder: life(1) };
    story.hears(1, Message::Ask { promise, round: 1, cluster: None, roster: vec![] });
    assert_eq!(story.pilot.believes_it_coordinates(at(story.now)), None);
    let told = story.pilot.decisions().own;
    assert!(told.iter().flat_map(|e| &e.reasons).any(|r| r.fact.contains("steps down")), "{told:?}");
}

#[test]
fn a_coordinator_that_hears_nobody_says_so_and_acts_on_nothing() {
    let mut single = Story::beside(member(), running());
    single.sees_lately(true, []);
    single.pass(6 * SECOND);
    assert!(single.set_stamp > 1, "there is nobody else");
    for lonely in [false, true] {
        let mut story = Story::beside(member(), running());
        story.members = vec![0, 1, 2];
        story.followers = vec![1, 2];
        story.sees_lately(lonely, []);
        story.pass(6 * SECOND);
        let writes = story.count(|c| matches!(c, Call::ReplaceRecord(..)));
        assert_eq!(writes == 0, lonely, "{writes} writes, lonely: {lonely}");
        assert_eq!(story.says("epoch in the cluster state ConfigMap"), !lonely, "nor is anything decided");
        let coordinator = story.pilot.state(at(story.now)).coordinator.expect("it holds the Lease");
        assert_eq!(coordinator.degraded.is_some_and(|why| why.contains("no other pilot is reachable")), lonely);
    }
}

#[test]
fn a_record_that_somebody_deletes_is_written_again_as_the_coordinator_has_written_it() {
    let mut story = Story::coordinating_three();
    let mut record = story.record();
    record.next_operation = 17;
    story.written = Some(record.clone());
    story.claims = (0..3).map(|ordinal| (name(ordinal), unmarked(ordinal))).collect();
    story.pass(15 * SECOND);
    story.recorded = false;
    story.until("written again", |story| story.recorded);
    assert_eq!(story.written, Some(record));
}

/// Whether a coordinator may send this only with a majority behind it, but for what it tells people.
fn governed(call: &Call) -> bool {
    call.is_write() && !matches!(call, Call::CreateLease(_) | Call::ReplaceLease { .. } | Call::PostEvent(_))
}

#[test]
fn a_coordinator_whose_writes_come_to_nothing_tries_less_and_less_often() {
    let writes = |call: &Call| matches!(call, Call::ReplaceRecord(..) | Call::StampSet(_) | Call::MarkClaim(..));
    // Within a minute: every two seconds where another was quicker, every ten where the API says no.
    let fails: [Fails; 2] = [|call| governed(call).then(changed), |call| governed(call).then(forbidden)];
    for (fails, most) in fails.into_iter().zip([33, 11]) {
        let mut story = Story::under(rules(), member());
        story.fails = fails;
        story.launcher(running());
        story.sees_peers([]);
        story.pass(3 * SECOND);
        story.calls.clear();
        for _ in 0..600 {
            // What is heard of others hurries nobody.
            story.hears(1, Message::LookAtMe);
            story.pass(100);
        }
        let tried = story.count(writes);
        assert!((5..=most).contains(&tried), "{tried} writes in a minute");
    }
}

/// How often it has looked at the world.
fn looks(story: &Story) -> usize {
    story.count(|call| *call == Call::GetSet)
}

fn coordinator(story: &Story) -> CoordinatorState {
    story.pilot.state(at(story.now)).coordinator.expect("it coordinates")
}

fn said(peer: &mut Peer) -> &mut Report {
    Arc::make_mut(peer.report.as_mut().expect("told"))
}

#[test]
fn a_coordinator_at_rest_looks_again_for_what_matters_and_for_no_figure_that_changes_all_the_time() {
    type Change = fn(&mut Peer);
    let news: [(&str, bool, Change); 11] = [
        ("nothing", false, |_| {}),
        ("its load", false, |peer| said(peer).database.load = Some(7)),
        ("its disk", false, |peer| said(peer).database.disk = Some(Disk { used: 1, total: 2 })),
        ("its streams", false, |peer| said(peer).database.streaming = Some(Progress { done: 1, total: 2 })),
        ("its phase", true, |peer| said(peer).database.phase = DatabasePhase::Joining),
        ("its pod", true, |peer| said(peer).about.pod = Uid::new("anew")),
        ("what it obeyed", true, |peer| {
            said(peer).mesh.obeyed = Some((OperationId::new("2-leave-c-2"), CommandName::Decommission));
        }),
        ("its ring", true, |peer| said(peer).ring = Some(vec![].into())),
        ("its silence", true, |peer| peer.liveness = Liveness::Silent),
        ("its next life", true, |peer| peer.generation = Generation(6)),
        ("no word from it", true, |peer| peer.report = None),
    ];
    let rested = || {
        let mut story = Story::coordinating_three();
        story.sees_peers([story.peer(1, |_| {}), story.peer(2, |_| {})]);
        let before = looks(&story);
        story.until("looked", |story| looks(story) > before);
        story.pass(SECOND);
        story
    };
    for (what, matters, change) in news {
        let mut story = rested();
        let before = looks(&story);
        let (ordinal, mut peer) = story.peer(2, |_| {});
        change(&mut peer);
        story.sees_peers([story.peer(1, |_| {}), (ordinal, peer)]);
        assert_eq!(looks(&story) > before, matters, "{what}");
    }
    for others in [vec![1], vec![1, 3], vec![1, 2, 3]] {
        let mut story = rested();
        let before = looks(&story);
        let peers: Vec<_> = others.iter().map(|ordinal| story.peer(*ordinal, |_| {})).collect();
        story.sees_peers(peers);
        assert!(looks(&story) > before, "{others:?} are others");
    }
}

#[test]
fn a_coordinator_looks_every_ten_seconds_at_rest_and_every_two_while_something_waits() {
    let in_a_minute = |size| {
        let mut story = Story::coordinating_three();
        story.size = size;
        story.pass(20 * SECOND);
        let before = looks(&story);
        story.pass(60 * SECOND);
        looks(&story) - before
    };
    assert_eq!((in_a_minute(None), in_a_minute(Some(4))), (6, 30), "the fourth has not been heard");
}

#[test]
fn votes_that_arrive_late_are_not_reported_as_too_few() {
    let mut story = Story::coordinating_three();
    let epoch = coordinator(&story).epoch;
    story.followers = vec![];
    story.until("degraded", |story| coordinator(story).degraded.is_some());
    let round = story.round() - 2;
    story.hears(1, Message::Promised { epoch, round, claim: Some(claim(1)) });
    story.pass(100);
    let why = coordinator(&story).degraded.expect("no fresh majority");
    assert!(why.starts_with("no quorum: the votes of 2 of 3 voting members arrive too late"), "{why}");
}

#[test]
fn a_coordinator_without_a_majority_says_so_and_gives_the_lease_back_after_two_leases() {
    let mut story = Story::coordinating_three();
    story.followers = vec![1];
    story.pass(10 * SECOND);
    let seen = coordinator(&story);
    assert_eq!((seen.promises, seen.degraded), (Some((2, 3)), None), "two of three are a majority");

    story.followers = vec![];
    let took = story.until("degraded", |story| coordinator(story).degraded.is_some());
    assert!((3 * SECOND..=4 * SECOND + 100).contains(&took), "{took}");
    let seen = coordinator(&story);
    assert_eq!(seen.promises, Some((1, 3)));
    assert!(seen.degraded.is_some_and(|why| why.starts_with("no quorum: 1 of 3")));

    story.followers = vec![2];
    story.until("a majority again", |story| coordinator(story).degraded.is_none());
    story.followers = vec![];
    let took = story.until("given back", |story| !story.coordinates());
    assert_eq!(took, 21 * SECOND + 100, "more than two Leases after the last majority");
    assert_eq!(story.lease.as_ref().expect("there").content.holder, None);
    story.followers = vec![1, 2];
    let took = story.until("taken again", Story::coordinates);
    assert!(took >= 10 * SECOND, "others are to have a chance: {took}");
}

#[test]
fn a_coordinator_that_cannot_read_the_world_says_so_and_gives_the_lease_back_after_two_leases() {
    let mut story = Story::coordinating_three();
    story.fails = |call| (*call == Call::ListPods).then(unanswered);
    story.until("said", |story| story.says("cannot read the cluster's Kubernetes objects"));
    let took = story.until("given back", |story| !story.coordinates());
    // It looks every two seconds, and waits for more than twenty.
    assert_eq!(took, 22 * SECOND);
    assert_eq!(story.lease.as_ref().expect("there").content.holder, None);

    let mut story = Story::coordinating_three();
    story.fails = |call| (*call == Call::ListPods).then(forbidden);
    story.pass(15 * SECOND);
    story.fails = |_| None;
    story.pass(15 * SECOND);
    story.fails = |call| (*call == Call::ListPods).then(forbidden);
    story.pass(15 * SECOND);
    assert!(story.coordinates(), "it has seen the world in between");
}

#[test]
fn a_coordinator_whose_lease_is_not_its_own_any_more_steps_down_at_the_next_look() {
    let others = [
        (None, "the Lease was deleted"),
        (Some(lease(1_000, Some(life(1)), 2)), "another pilot holds the Lease"),
        (Some(lease(1_000, Some(life(0)), 3)), "another pilot holds the Lease"),
    ];
    for (now, why) in others {
        let mut story = Story::coordinating_three();
        story.held = |call| matches!(call, Call::ReplaceLease { .. });
        story.hears(1, Message::LookAtMe);
        assert!(story.coordinates());
        story.pass(SECOND);
        story.lease = now;
        story.hears(1, Message::LookAtMe);
        assert!(!story.coordinates());
        assert!(story.says(why), "{:?}", story.decisions());
    }
}

#[test]
fn a_coordinator_that_finds_a_higher_epoch_steps_down_and_stands_again_above_it() {
    let refused = |why| Message::Refused { round: 1, why };
    let (asked, holder) = (Epoch(2), life(1));
    let signs: [(&str, bool, Option<Message>); 8] = [
        ("the set's stamp", true, None),
        ("a promise", true, Some(refused(Refusal::Lower { asked, promised: Epoch(9) }))),
        ("a floor", true, Some(refused(Refusal::BelowFloor { asked, floor: Epoch(9) }))),
        ("its own epoch promised to another", true, Some(refused(Refusal::Taken { epoch: asked, holder }))),
        (
            "a late refusal that names its promise",
            false,
            Some(refused(Refusal::Lower { asked: Epoch(1), promised: asked })),
        ),
        (
            "a late refusal that names its floor",
            false,
            Some(refused(Refusal::BelowFloor { asked: Epoch(1), floor: asked })),
        ),
        ("one who does not know yet", false, Some(refused(Refusal::FloorUnknown))),
        (
            "an answer to an epoch of before",
            false,
            Some(refused(Refusal::Lower { asked: Epoch(0), promised: Epoch(1) })),
        ),
    ];
    for (sign, higher, message) in signs {
        let mut story = Story::coordinating_three();
        match message {
            Some(message) => story.hears(1, message),
            None => {
                story.set_stamp = 9;
                story.hears(1, Message::LookAtMe);
            }
        }
        assert_eq!(story.coordinates(), !higher, "{sign}");
        story.until("coordinates", Story::coordinates);
        let epoch = story.pilot.believes_it_coordinates(at(story.now)).expect("just now");
        let least = if sign.starts_with("its own") { Epoch(3) } else { Epoch(10) };
        assert_eq!(epoch, if higher { least } else { asked }, "{sign}");
    }
}

#[test]
fn what_comes_to_nothing_is_told_by_what_it_was_about() {
    let writes: [(&str, Fails); 5] = [
        ("cluster state ConfigMap", |call| matches!(call, Call::ReplaceRecord(..)).then(changed)),
        ("c", |call| matches!(call, Call::StampSet(_)).then(changed)),
        ("c-1", |call| matches!(call, Call::StampPod(_)).then(changed)),
        ("c-1", |call| matches!(call, Call::EvictPod(_)).then(changed)),
        ("data-c-1", |call| matches!(call, Call::MarkClaim(..)).then(changed)),
    ];
    for (word, fails) in writes {
        let mut story = Story::one_of_three();
        story.fails = fails;
        story.revision = Some("new".to_owned());
        story.pods.insert(name(1), PodFacts { untouched: true, ..pod(1) });
        story.claims.insert(name(1), unmarked(1));
        story.pass(10 * SECOND);
        assert!(story.says(&format!("{word}: the object changed")), "{word}: {:?}", story.decisions());
    }
}

#[test]
fn a_refused_eviction_is_asked_for_again_after_a_pause_that_grows_from_half_a_minute_to_ten() {
    // Nor is a pod evicted that may not be stamped before.
    let evicts: fn(&Call) -> bool = |call| matches!(call, Call::EvictPod(_));
    let stamps: fn(&Call) -> bool = |call| matches!(call, Call::StampPod(_));
    let refusals: [(_, Fails); 2] = [
        (evicts, |call| matches!(call, Call::EvictPod(_)).then(forbidden)),
        (stamps, |call| matches!(call, Call::StampPod(_)).then(forbidden)),
    ];
    for (refused, fails) in refusals {
        let mut story = Story::coordinating_three();
        story.revision = Some("new".to_owned());
        story.pods.insert(name(1), PodFacts { untouched: true, ..pod(1) });
        story.fails = fails;
        let tries = |story: &Story| story.count(refused);
        story.until("refused", |story| tries(story) == 1);
        for (tried, pause) in (1..).zip([30, 60, 120, 240, 480, 600, 600]) {
            story.pass(pause * SECOND - 100);
            assert_eq!(tries(&story), tried, "not before {pause} seconds");
            story.pass(100);
            story.hears(1, Message::LookAtMe);
            assert_eq!(tries(&story), tried + 1, "after {pause} seconds");
        }
    }
}

#[test]
fn a_pilot_that_goes_on_for_two_minutes_with_another_image_in_its_pod_is_warned_of_each_time_anew() {
    let mut story = Story::coordinating_three();
    story.image = Some("pilot:2".to_owned());
    story.sees_peers([story.peer(1, |_| {}), story.peer(2, |_| {})]);
    let given_in = |life: u64| {
        let given = Some(GivenImage { image: "pilot:2".to_owned(), life: Generation(life) });
        PodFacts {
            sidecar: Some(SidecarFacts { image: "pilot:2".to_owned(), native: true, given, waits: None }),
            ..pod(1)
        }
    };
    // Its present life is the fifth: in between it counts as restarted.
    for life in [5, 4, 5] {
        story.pods.insert(name(1), given_in(life));
        story.pass(100 * SECOND);
    }
    assert!(
        story.says("has not restarted it yet") && !story.says("has not applied the new pilot image"),
        "{:?}",
        story.decisions()
    );
    story.pass(40 * SECOND);
    assert!(story.says("has not applied the new pilot image"), "{:?}", story.decisions());
}

#[test]
fn a_pod_that_never_ran_is_made_anew_without_a_majority_and_one_that_runs_is_not() {
    for (lonely, untouched) in [(false, true), (true, true), (false, false), (true, false)] {
        let mut story = Story::coordinating_three();
        story.followers = vec![];
        story.revision = Some("new".to_owned());
        let template = Template { restarted: Some("once".to_owned()), ..Template::default() };
        story.pods.insert(name(1), PodFacts { untouched, template, ..pod(1) });
        story.sees_lately(lonely, [story.peer(1, |_| {}), story.peer(2, |_| {})]);
        story.pass(15 * SECOND);
        let evicted = story.count(|call| matches!(call, Call::EvictPod(_))) > 0;
        assert_eq!(evicted, untouched, "lonely: {lonely}");
        assert_eq!(story.count(|call| matches!(call, Call::ReplaceRecord(..))), 1, "that of its beginning");
    }
}

#[test]
fn a_pod_that_admission_changed_is_made_anew_only_where_its_revision_cannot_be_read() {
    let changed = Template { restarted: Some("once".to_owned()), ..Template::default() };
    let after = |made: Option<Template>, fails: Fails| {
        let mut story = Story::coordinating_three();
        story.has_all_pods();
        story.pods.values_mut().for_each(|pod| pod.template = changed.clone());
        (story.revision, story.made, story.fails) = (Some("new".to_owned()), made, fails);
        story.pass(700 * SECOND);
        // It would, if the others told their rings.
        (story.says("`rollout.maxUnavailable` is 1"), story.count(|call| matches!(call, Call::GetRevision(_))))
    };
    assert_eq!(after(Some(Template::default()), |_| None), (false, 1), "a revision never changes");
    assert_eq!(after(Some(changed.clone()), |_| None), (true, 1));
    let refused = after(None, |call| matches!(call, Call::GetRevision(_)).then(forbidden));
    assert_eq!(refused, (true, 3), "somebody may give it the right");
}

#[test]
fn a_coordinator_whose_set_is_gone_waits_and_says_so() {
    let mut story = Story::coordinating_three();
    story.set = false;
    story.pass(15 * SECOND);
    assert!(story.coordinates() && story.says("StatefulSet: the StatefulSet does not exist"));
    let before = looks(&story);
    story.pass(60 * SECOND);
    assert_eq!(looks(&story) - before, 6);
}

#[test]
fn a_document_that_the_api_does_not_let_it_read_holds_a_coordinator_back_from_nothing_else() {
    let reads: [(Fails, bool); 3] = [
        (|_| None, true),
        (|call| matches!(call, Call::GetDocument(_)).then(forbidden), true),
        (|call| matches!(call, Call::GetDocument(_)).then(unanswered), false),
    ];
    for (fails, goes_on) in reads {
        let mut story = Story::of(Setup { document: Some(Kept::Object), ..Story::setup(rules(), member()) });
        story.fails = fails;
        story.launcher(running());
        story.sees_peers([]);
        story.pass(10 * SECOND);
        assert_eq!(story.count(|call| matches!(call, Call::StampSet(_))) > 0, goes_on);
        assert_eq!(
            story.says("cannot read the CassandraCluster resource"),
            fails(&Call::GetDocument(Kept::Object)) == Some(forbidden())
        );
        let events = |story: &Story| story.count(|call| matches!(call, Call::PostEvent(_)));
        let before = events(&story);
        story.pass(60 * SECOND);
        assert_eq!(events(&story), before, "people are told once");
    }
}

#[test]
fn who_founds_counts_the_declared_members_before_there_is_a_record_and_starts_the_first() {
    let mut story = Story::new(Durable::default());
    story.recorded = false;
    story.claims.insert(name(0), unmarked(0));
    story.pods.insert(name(0), PodFacts { object: object("c-0", "pod"), ..pod(0) });
    story.held = |call| matches!(call, Call::CreateRecord(_));
    story.launcher(status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::Empty));
    story.sees_peers([]);
    story.pass(5 * SECOND);
    assert_eq!(story.pilot.state(at(story.now)).roster, voters([0]));
    assert_eq!(story.acts, []);
    story.answers_come();
    story.pass(5 * SECOND);
    let acts = story.acts_are(Ok(()));
    let [LocalAct::Start { role: StartAs::Founder, identity: None, cluster, .. }] = acts.as_slice() else {
        panic!("{acts:?}");
    };
    assert_eq!(cluster, &Some(ClusterId::new("minted")));
}

#[test]
fn promises_of_another_epoch_or_of_a_round_that_is_still_to_come_make_no_majority() {
    for (epoch, ahead, majority) in [(2, 0, true), (1, 0, false), (3, 0, false), (2, 1, false)] {
        let mut story = Story::coordinating_three();
        story.followers = vec![];
        for _ in 0..100 {
            let round = story.round() + ahead;
            story.hears(1, Message::Promised { epoch: Epoch(epoch), round, claim: Some(claim(1)) });
            story.pass(100);
        }
        assert_eq!(coordinator(&story).degraded.is_none(), majority, "epoch {epoch}, {ahead} rounds ahead");
    }
}

#[test]
fn who_lives_is_told_who_coordinates_also_where_it_does_not_count_yet() {
    let mut story = Story::coordinating_three();
    let (silent, peer) = story.peer(4, |_| {});
    let silent = (silent, Peer { liveness: Liveness::Silent, ..peer });
    story.sees_peers([story.peer(1, |_| {}), story.peer(3, |_| {}), silent]);
    story.sent.clear();
    story.pass(SECOND);
    let asked: BTreeSet<PilotName> = story.sent.into_iter().map(|(to, _)| to).collect();
    assert_eq!(asked, [1, 2, 3].map(name).into());
}

#[test]
fn what_no_majority_stands_behind_is_not_done_and_that_is_said() {
    let mut story = Story::coordinating_three();
    story.set_stamp = 1;
    story.followers = vec![];
    story.calls.clear();
    story.hears(1, Message::LookAtMe);
    let took =
        story.until("refused", |story| story.says("c: no quorum: 1 of 3 voting members voted for the coordinator"));
    assert_eq!(took, 3 * SECOND + 100, "more than three seconds");
    assert_eq!(story.count(governed), 0);
}

#[test]
fn a_majority_that_comes_when_nobody_is_heard_any_more_lets_nothing_be_done() {
    for lonely in [false, true] {
        let mut story = Story::coordinating_three();
        story.set_stamp = 1;
        story.followers = vec![];
        story.hears(1, Message::LookAtMe);
        story.calls.clear();
        story.sees_lately(lonely, [story.peer(1, |_| {}), story.peer(2, |_| {})]);
        story.followers = vec![1, 2];
        story.pass(SECOND);
        assert_eq!(story.count(governed) == 0, lonely);
    }
}

#[test]
fn what_is_answered_to_a_look_of_before_is_not_taken_for_the_present() {
    let mut story = Story::coordinating_three();
    story.revision = Some("new".to_owned());
    story.pods.insert(name(1), PodFacts { untouched: true, ..pod(1) });
    story.held = |call| *call == Call::ListPods;
    story.fails = |call| (*call == Call::GetRecord).then(unanswered);
    story.calls.clear();
    story.hears(1, Message::LookAtMe);
    story.fails = |_| None;
    let (id, _) = story.calls.iter().find(|(_, call)| (story.held)(call)).cloned().expect("it looks");
    let looked = looks(&story);
    story.hears(1, Message::LookAtMe);
    story.until("looked again", |story| looks(story) > looked);
    story.tell(Event::Api { id, result: Ok(Answer::Pods(story.pods.clone(), ResourceVersion("7".to_owned()))) });
    story.pass(SECOND);
    assert_eq!(story.count(governed), 0);
}

#[test]
fn nobody_is_restarted_before_what_an_earlier_coordinator_ordered_has_lapsed() {
    let mut story = Story::beside(member(), running());
    story.has_a_pod();
    story.tell(serving());
    story.sees_peers([]);
    story.until("coordinates", Story::coordinates);
    let restarts = |story: &Story| story.record().intent.is_some();
    story.pass(10 * SECOND - 100);
    assert!(!restarts(&story) && story.says("for the previous coordinator's commands to expire"));
    story.pass(100);
    story.hears(1, Message::LookAtMe);
    assert!(restarts(&story), "{:?}", story.decisions());
}

#[test]
fn a_leave_is_not_withdrawn_before_the_order_for_it_can_reach_nobody_any_more() {
    let mut story = Story::one_of_three();
    for n in 0..3 {
        let pod = if n == 0 { PodFacts { object: object("c-0", "pod"), ..pod(0) } } else { pod(n) };
        story.pods.insert(name(n), pod);
        let (cluster, identity) = (Some(ClusterId::new("k")), Some(DatabaseIdentity::new(format!("host-{n}"))));
        story.claims.insert(name(n), ClaimFacts { cluster, identity, ..unmarked(n) });
    }
    let line = |n| RingMember {
        identity: DatabaseIdentity::new(format!("host-{n}")),
        status: RingStatus::Normal,
        up: Some(true),
    };
    let serves = |replication| DatabaseState {
        identity: Some(identity()),
        ring: Some(RingMember::in_order((0..3).map(line).collect())),
        schema_agreed: Some(true),
        replication: Some(replication),
        ..DatabaseState::bare(DatabasePhase::Serving)
    };
    story.tell(probed(serves(1)));
    story.pass(SECOND);
    story.sees_peers([story.peer(1, |_| {}), story.peer(2, |_| {})]);
    let leaver = Voter { name: name(2), claim: claim(2) };
    let identity = DatabaseIdentity::new("host-2");
    let kind = OperationKind::Decommission { leaver, identity, granted: true };
    let operation = OperationId::new("2-leave-c-2");
    story.written = Some(ClusterState {
        intent: Some(Operation { operation, begun: Epoch(1), kind }),
        next_operation: 3,
        ..story.record()
    });
    let is_told = |story: &Story| {
        let announced =
            |(to, message): &(PilotName, Message)| *to == name(2) && matches!(message, Message::Announce { .. });
        story.sent.iter().any(announced)
    };
    story.until("its leave is ordered", is_told);
    let ordered = story.now;
    // Before it has fetched that, its container ends, and a keyspace wants all three.
    story.tell(probed(serves(3)));
    story.pass(SECOND);
    let held = |report: &mut Report| (report.database.phase, report.ring) = (DatabasePhase::Held, None);
    story.sees_peers([story.peer(1, |_| {}), story.peer(2, held)]);
    story.until("the leave is withdrawn", |story| story.record().intent.is_none());
    assert!(story.now - ordered >= 12 * SECOND, "{} ms after it was ordered", story.now - ordered);
}

#[test]
fn refusals_hurry_no_coordinator() {
    let mut story = Story::coordinating_three();
    let before = looks(&story);
    for _ in 0..200 {
        let outcome = Outcome::Refused("no".into());
        story.hears(1, Message::Outcome { epoch: Epoch(2), sequence: 1, outcome });
        story.pass(100);
    }
    let looked = looks(&story) - before;
    assert!((5..=20).contains(&looked), "{looked} in twenty seconds");
}

#[test]
fn before_anybody_founds_a_pod_that_never_ran_is_made_anew() {
    let mut story = Story::new(Durable::default());
    (story.recorded, story.members, story.revision) = (false, vec![0, 1], Some("new".to_owned()));
    story.pods.insert(name(1), PodFacts { untouched: true, ..pod(1) });
    story.launcher(status(ProcessState::Held));
    story.sees_peers([]);
    story.pass(10 * SECOND);
    assert_eq!(story.count(|call| matches!(call, Call::EvictPod(_))), 1);
}

#[test]
fn who_coordinates_without_being_a_member_belongs_to_no_cluster_by_that() {
    for (members, belongs) in [(vec![1, 2], false), (vec![0, 1, 2], true)] {
        let mut story = Story::new(Durable::default());
        (story.members, story.followers) = (members, vec![1, 2]);
        story.launcher(status(ProcessState::Held));
        story.sees_peers([story.peer(1, |_| {}), story.peer(2, |_| {})]);
        story.pass(10 * SECOND);
        assert!(story.coordinates());
        assert_eq!(story.pilot.durable().cluster.is_some(), belongs);
    }
}

#[test]
fn objects_shown_as_they_were_before_what_was_seen_are_not_decided_on() {
    let mut story = Story::coordinating_three();
    for (version, lags) in [(9, false), (10, false), (10, false), (9, true)] {
        story.listed = version;
        story.pass(15 * SECOND);
        assert_eq!(story.says("the pod list has resourceVersion 9, but 10 was seen"), lags);
    }
}

#[test]
fn a_new_coordinator_tells_the_roster_it_remembers_until_it_has_read_the_record() {
    let mut story = Story::one_of_three();
    story.held = |call| *call == Call::ListPods;
    story.until("coordinates", Story::coordinates);
    assert_eq!(story.pilot.state(at(story.now)).roster, voters(0..3));
}

#[test]
fn a_coordinator_reads_where_volumes_are_once_and_tries_every_five_minutes_where_it_may_not() {
    let reads = |may: bool| {
        let mut story = Story::coordinating_three();
        for ordinal in 0..3 {
            let volume = Some(format!("pv-{ordinal}"));
            let claim = ClaimFacts { cluster: Some(ClusterId::new("k")), volume, ..unmarked(ordinal) };
            story.claims.insert(name(ordinal), claim);
        }
        if !may {
            story.fails = |call| {
                let refused = Failure::Refused { status: 403, message: "no".to_owned() };
                matches!(call, Call::GetOutside(_)).then_some(refused)
            };
        }
        story.pass(1_200 * SECOND);
        let known = story.calls.iter().rev().find_map(|(_, call)| {
            let Call::ReplaceRecord(_, record) = call else { return None };
            (!record.only_on.is_empty()).then_some(record.only_on.len())
        });
        (story.count(|call| matches!(call, Call::GetOutside(_))), known)
    };
    assert_eq!(reads(true), (3, Some(3)));
    let (tries, known) = reads(false);
    assert!((4..=5).contains(&tries) && known.is_none(), "{tries} in twenty minutes, {known:?}");
}
