//! Databases that ran before there were pilots.

use crate::story::*;
use policies::world::ClaimFacts;
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus, VolumeState};
use protocol::id::{ClusterId, DatabaseIdentity, Uid};
use protocol::launcher::{LauncherStatus, ProcessState, StartPermission};
use protocol::time::Millis;
use steps::durable::Durable;
use steps::effect::{LocalAct, StartAs};
use steps::event::Event;
use steps::kubernetes::call::{Call, LeaseFacts};
use steps::pilot::Setup;

#[test]
fn a_database_that_ran_without_pilots_is_started_as_before_and_belongs_to_the_cluster_once_that_is_recorded() {
    let mut story = Story::adopting(Durable::default(), status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::HoldsUnknown));
    story.pass(SECOND);
    assert_eq!(starts(story.acts_are(Ok(()))), [(StartAs::Adoptee, None)]);

    let permitted = |identity| LauncherStatus {
        permission: Some(StartPermission { pod: Uid::new("pod"), identity, begun_under: None }),
        ..running()
    };
    story.launcher(permitted(None));
    story.tell(serving());
    story.pass(2 * SECOND);
    assert_eq!(story.pilot.durable().identity, Some(identity()), "it says who it is");
    assert_eq!(
        starts(story.acts_are(Ok(()))),
        [(StartAs::Adoptee, Some(identity()))],
        "the permission is made out to it"
    );
    assert_eq!(story.pilot.durable().cluster, None);

    story.recorded = true;
    story.launcher(permitted(Some(identity())));
    story.pass(6 * SECOND);
    assert_eq!(story.pilot.durable().cluster, Some(ClusterId::new("k")));
    story.launcher(status(ProcessState::Held));
    story.tell(holds());
    story.pass(SECOND);
    assert_eq!(starts(story.acts_are(Ok(()))), [(StartAs::Returner, Some(identity()))]);
}

#[test]
fn without_its_users_word_data_that_nobody_can_name_is_never_started() {
    let mut story = Story::new(Durable::default());
    story.recorded = false;
    story.launcher(status(ProcessState::Held));
    story.tell(Event::Volume(VolumeState::HoldsUnknown));
    story.pass(60 * SECOND);
    assert_eq!(story.acts, []);
}

#[test]
fn nothing_is_started_as_before_on_an_empty_volume_nor_where_the_api_tells_of_a_cluster_or_tells_nothing() {
    let marked = |cluster: Option<&str>, identity: Option<DatabaseIdentity>| {
        let mut story = Story::of(Setup { adopts: true, ..Story::setup(rules(), Durable::default()) });
        story.recorded = false;
        story.claims.insert(name(0), ClaimFacts { cluster: cluster.map(ClusterId::new), identity, ..unmarked(0) });
        story.launcher(status(ProcessState::Held));
        story.tell(Event::Volume(VolumeState::HoldsUnknown));
        story.pass(30 * SECOND);
        !story.acts.is_empty()
    };
    assert_eq!([marked(None, None), marked(Some("k"), None), marked(None, Some(identity()))], [true, false, false]);
    let starts = |volume: VolumeState, lease: Option<LeaseFacts>, held: fn(&Call) -> bool| {
        let mut story = Story::of(Setup { adopts: true, ..Story::setup(rules(), Durable::default()) });
        (story.recorded, story.held, story.lease) = (false, held, lease);
        story.launcher(status(ProcessState::Held));
        story.tell(Event::Volume(volume));
        story.pass(30 * SECOND);
        !story.acts.is_empty()
    };
    assert!(starts(VolumeState::HoldsUnknown, None, |_| false));
    assert!(!starts(VolumeState::Empty, None, |_| false));
    assert!(!starts(VolumeState::Unreadable, None, |_| false));
    assert!(!starts(VolumeState::HoldsUnknown, None, |call| matches!(call, Call::GetRecord)));
    assert!(!starts(VolumeState::HoldsUnknown, None, |call| matches!(call, Call::GetOwnClaim)));
    let mut of_before = lease(1, None, 3);
    of_before.content.cluster = Some(ClusterId::new("k"));
    assert!(!starts(VolumeState::HoldsUnknown, Some(of_before), |_| false), "its record is missing");
}

#[test]
fn until_it_is_recorded_a_member_ends_with_its_pod_without_anybodys_word_and_crashes_come_back_as_before() {
    let mut story = Story::adopting(Durable::default(), running());
    story.tell(serving());
    story.pass(SECOND);
    story.acts_are(Ok(()));
    let crashed = ProcessState::Backoff { failures: 1, crash_loop: false, left: Millis(60_000) };
    let permission = Some(StartPermission { pod: Uid::new("pod"), identity: Some(identity()), begun_under: None });
    story.launcher(LauncherStatus { permission, ..status(crashed) });
    story.pass(12 * SECOND);
    let roles = starts(story.acts_are(Ok(())));
    assert!(!roles.is_empty() && roles.iter().all(|(role, _)| *role == StartAs::Adoptee), "{roles:?}");
    story.launcher(LauncherStatus { terminating: true, ..running() });
    story.pass(2 * SECOND);
    assert!(story.acts_are(Ok(())).contains(&LocalAct::DrainAndStop));
}

#[test]
fn data_is_started_as_before_where_it_is_the_one_remembered_and_nobody_tells_of_a_cluster() {
    let starts = |remembered: DatabaseIdentity, cluster: Option<&str>| {
        let mut story = Story::adopting(Durable { identity: Some(remembered), ..Durable::default() }, running());
        story.sees_peers([story.peer(1, |report| report.about.cluster = cluster.map(ClusterId::new))]);
        story.launcher(status(ProcessState::Held));
        story.tell(holds());
        story.pass(20 * SECOND);
        story.starts()
    };
    assert_eq!(
        [starts(identity(), None), starts(another(), None), starts(identity(), Some("k"))],
        [true, false, false]
    );
}

#[test]
fn one_that_crashes_before_it_has_said_who_it_is_is_started_as_before_all_the_same() {
    let crashed = ProcessState::Backoff { failures: 1, crash_loop: false, left: Millis(60_000) };
    let permission = Some(StartPermission { pod: Uid::new("pod"), identity: None, begun_under: None });
    let mut story = Story::adopting(Durable::default(), LauncherStatus { permission, ..status(crashed) });
    story.pass(SECOND);
    assert_eq!(starts(story.acts_are(Ok(()))), [(StartAs::Adoptee, None)]);
}

#[test]
fn one_that_serves_says_whose_data_it_is_and_belongs_to_a_cluster_that_names_it_so() {
    for (phase, recorded_as, belongs) in [
        (DatabasePhase::Serving, identity(), true),
        (DatabasePhase::Serving, another(), false),
        (DatabasePhase::Starting, identity(), false),
    ] {
        let mut story = Story::adopting(Durable::default(), running());
        story.tell(probed(DatabaseState { identity: Some(identity()), ..DatabaseState::bare(phase) }));
        story.pass(SECOND);
        assert_eq!(story.pilot.durable().identity.is_some(), phase == DatabasePhase::Serving);
        let mut record = story.record();
        record.members.get_mut(&name(0)).expect("a member").identity = recorded_as;
        (story.recorded, story.written) = (true, Some(record));
        if phase == DatabasePhase::Serving {
            story.pass(20 * SECOND);
            assert_eq!(story.pilot.durable().cluster.is_some(), belongs);
        }
    }
}

#[test]
fn a_coordinator_records_databases_that_serve_as_a_cluster_where_it_may_and_hears_the_others() {
    for (adopts, lonely, records) in [(true, false, true), (false, false, false), (true, true, true)] {
        let mut story = Story::of(Setup { adopts, ..Story::setup(rules(), Durable::default()) });
        story.recorded = false;
        story.has_a_pod();
        story.launcher(running());
        let line = RingMember { identity: identity(), status: RingStatus::Normal, up: Some(true) };
        story.tell(probed(DatabaseState {
            identity: Some(identity()),
            ring: Some(vec![line].into()),
            schema_agreed: Some(true),
            ..DatabaseState::bare(DatabasePhase::Serving)
        }));
        story.sees_lately(lonely, []);
        story.pass(10 * SECOND);
        assert_eq!(story.recorded, records, "adopts: {adopts}, lonely: {lonely}: {:?}", story.decisions());
    }
}

#[test]
fn what_an_adoption_waits_for_is_told_also_where_only_one_has_a_pilot() {
    let mut story = Story::of(Setup { adopts: true, ..Story::setup(rules(), Durable::default()) });
    (story.recorded, story.members) = (false, vec![0, 1]);
    story.has_a_pod();
    story.claims.insert(name(1), unmarked(1));
    story.launcher(running());
    story.tell(serving());
    story.sees_lately(true, []);
    story.pass(10 * SECOND);
    assert!(story.says("c-1: it has no pod"), "{:?}", story.decisions());
    assert!(!story.recorded);
}

#[test]
fn who_it_is_is_remembered_as_soon_as_that_can_be_written() {
    let mut story = Story::adopting(Durable::default(), running());
    story.disk = false;
    story.tell(serving());
    story.pass(20 * SECOND);
    assert_eq!(story.pilot.durable().identity, None);
    story.disk = true;
    story.pass(10 * SECOND);
    assert_eq!(story.pilot.durable().identity, Some(identity()));
}
