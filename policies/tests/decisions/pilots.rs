//! Pilots of another image, and what is told of each.

use crate::world::*;
use policies::decide::without_majority;
use policies::plan::{Action, Verdict};
use policies::reconcile::sidecar::KUBELET_FOLLOWS_WITHIN;
use policies::world::{GivenImage, ObservedState, PilotObject};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::{Generation, Uid};
use protocol::record::OperationKind;
use protocol::report::Role;
use protocol::view::Liveness;
use std::collections::BTreeMap;

#[test]
fn a_pilot_of_another_image_is_changed_in_place_and_the_next_when_it_is_back() {
    let mut world = with_pilots(&[0, 1, 2], "pilot:1", "pilot:2");
    pilot(&mut world, 2).mesh.role = Role::Coordinator { epoch: EPOCH, degraded: None };
    let image = GivenImage { image: "pilot:2".to_owned(), life: Generation(1) };
    assert_eq!(given(&world), Some(("c-1".to_owned(), image.clone())), "the highest that does not coordinate");
    (sidecar(&mut world, 1).image, sidecar(&mut world, 1).given) = ("pilot:2".to_owned(), Some(image.clone()));
    assert_eq!(given(&world), None, "its kubelet has not restarted it");
    world.pilots.get_mut(&name(1)).expect("there").life = Generation(2);
    world.pilots.get_mut(&name(1)).expect("there").liveness = Liveness::Silent;
    assert_eq!(given(&world), None, "it has not been heard");
    world.pilots.get_mut(&name(1)).expect("there").liveness = Liveness::Live;
    assert_eq!(given(&world), Some(("c-0".to_owned(), image)));
}

#[test]
fn a_kubelet_that_ignores_a_pilots_image_is_warned_of_unless_its_node_may_be_away() {
    let mut world = with_pilots(&[0, 1, 2], "pilot:1", "pilot:2");
    let image = GivenImage { image: "pilot:2".to_owned(), life: Generation(1) };
    (sidecar(&mut world, 2).image, sidecar(&mut world, 2).given) = ("pilot:2".to_owned(), Some(image));
    let warned = |world: &ObservedState| {
        let plan = plan(world);
        assert_eq!(plan.act, None);
        plan.reasons.iter().any(|reason| reason.verdict == Verdict::Refuse && reason.fact.contains("1.33"))
    };
    world.image_ignored_for = KUBELET_FOLLOWS_WITHIN / 2;
    assert!(!warned(&world));
    world.image_ignored_for = KUBELET_FOLLOWS_WITHIN;
    assert!(warned(&world));
    world.pilots.get_mut(&name(2)).expect("there").liveness = Liveness::Silent;
    assert!(!warned(&world));
}

#[test]
fn a_pilot_whose_new_image_cannot_be_had_keeps_the_others_from_it_and_nothing_else_from_being_done() {
    let mut world = with_pilots(&[0, 1, 2], "pilot:1", "pilot:none");
    let broken = sidecar(&mut world, 2);
    broken.image = "pilot:none".to_owned();
    broken.given = Some(GivenImage { image: "pilot:none".to_owned(), life: Generation(1) });
    broken.waits = Some("ErrImagePull".to_owned());
    let stands = plan(&world);
    assert!(stands.act.is_none() && stands.reasons.iter().any(|r| r.fact.contains("ErrImagePull")), "{stands:?}");
    let mut grows = world.clone();
    newcomer(&mut grows, 3, VolumeState::Empty);
    grows.set.replicas = 4;
    assert!(matches!(intent_of(&plan(&grows)), Some(OperationKind::Join { .. })), "{:?}", plan(&grows));
    // The old one is put back: the template has the revision again that its pods were made from.
    (world.set.revision, world.set.pilot) = (Some("new".into()), Some("pilot:1".to_owned()));
    assert_eq!(given(&world).map(|(who, _)| who), Some("c-2".to_owned()));
}

#[test]
fn unreachable_pilot_does_not_keep_a_reverted_image_from_one_that_cannot_start() {
    let mut world = with_pilots(&[0, 1, 2], "pilot:none", "pilot:1");
    let image = GivenImage { image: "pilot:1".to_owned(), life: Generation(1) };
    (sidecar(&mut world, 0).image, sidecar(&mut world, 0).given) = ("pilot:1".to_owned(), Some(image));
    world.pilots.get_mut(&name(0)).expect("there").liveness = Liveness::Silent;
    assert_eq!(given(&world), None, "running pilots wait");
    sidecar(&mut world, 1).waits = Some("ImagePullBackOff".to_owned());
    assert_eq!(given(&world).map(|(who, _)| who), Some("c-1".to_owned()));
    sidecar(&mut world, 0).waits = Some("ImagePullBackOff".to_owned());
    assert_eq!(given(&world), None, "the new image fails too");
}

#[test]
fn a_pilot_whose_image_a_webhook_names_otherwise_is_given_it_once() {
    let mut world = with_pilots(&[0], "mirror/pilot:1", "pilot:1");
    assert!(given(&world).is_some());
    sidecar(&mut world, 0).given = Some(GivenImage { image: "pilot:1".to_owned(), life: Generation(0) });
    assert_eq!(given(&world), None);
    world.pods.values_mut().for_each(|pod| pod.revision = Some("newer".into()));
    sidecar(&mut world, 0).given = None;
    assert_eq!(given(&world), None, "a pod made from the present template has what it is to have");
}

#[test]
fn a_pilot_that_does_not_run_gets_another_image_without_a_majority_and_one_that_runs_does_not() {
    let mut world = with_pilots(&[0, 1, 2], "pilot:99", "pilot:1");
    let alone = |world: &ObservedState| without_majority(world).expect("coordinates").act;
    assert_eq!(alone(&world), None);
    sidecar(&mut world, 1).waits = Some("ImagePullBackOff".to_owned());
    assert!(matches!(alone(&world), Some(Action::GiveImage { pod, .. }) if pod.name() == "c-1"));
}

#[test]
fn each_pilot_has_an_object_that_is_written_when_nothing_else_is_to_be_done_and_something_has_changed() {
    let mut world = healthy(&[0, 1], 2);
    world.pilot_objects = Some(BTreeMap::new());
    let mut told = BTreeMap::new();
    while let Some(Action::TellPilot { read, name, pod, status }) = plan(&world).act {
        assert!(told.insert(name.clone(), *status.clone()).is_none(), "{name} is told twice");
        assert_eq!(read, None);
        let written = PilotObject { object: object(&name.to_string()), pod: Some(pod), status: Some(*status) };
        world.pilot_objects.as_mut().expect("kept").insert(name, written);
    }
    assert_eq!(
        told.values().map(|one| (one.heard, one.database)).collect::<Vec<_>>(),
        [(true, DatabasePhase::Serving); 2]
    );
    assert_eq!(plan(&world).act, None);

    // One that is not heard any more, and one whose pod is another one now.
    world.pilots.get_mut(&name(1)).expect("there").liveness = Liveness::Silent;
    let Some(Action::TellPilot { read: Some(read), status, .. }) = plan(&world).act else {
        panic!("{:?}", plan(&world))
    };
    assert_eq!((read.name(), status.heard, status.database), ("c-1", false, DatabasePhase::Unknown));
    world.pilots.get_mut(&name(1)).expect("there").liveness = Liveness::Live;
    world.pilot_objects.as_mut().expect("kept").get_mut(&name(0)).expect("there").pod = Some(Uid::new("before"));
    assert!(matches!(plan(&world).act, Some(Action::TellPilot { name: whose, .. }) if whose == name(0)));
}

#[test]
fn no_pilot_is_changed_in_place_where_the_set_rolls_itself_or_has_a_change_that_is_not_looked_at_yet() {
    let world = with_pilots(&[0, 1, 2], "pilot:1", "pilot:2");
    assert!(given(&world).is_some());
    let (mut rolls, mut unseen) = (world.clone(), world);
    rolls.set.rolls_itself = true;
    unseen.set.revision = None;
    assert_eq!((given(&rolls), given(&unseen)), (None, None));
}

#[test]
fn no_pilot_is_changed_while_another_member_is_on_its_way_back() {
    let mut world = with_pilots(&[0, 1, 2], "pilot:1", "pilot:2");
    pilot(&mut world, 0).database.phase = DatabasePhase::Starting;
    assert_eq!(given(&world).map(|(to, _)| to), Some("c-0".to_owned()), "its pod is not ready whoever its pilot is");
    sidecar(&mut world, 0).image = "pilot:2".to_owned();
    assert_eq!(given(&world), None);
    sidecar(&mut world, 1).waits = Some("CrashLoopBackOff".to_owned());
    assert_eq!(given(&world).map(|(to, _)| to), Some("c-1".to_owned()), "nothing is lost with one that does not run");
    sidecar(&mut world, 1).waits = None;
    pilot(&mut world, 0).database.phase = DatabasePhase::Held;
    assert_eq!(given(&world), None, "it is about to be started");
    pilot(&mut world, 0).database.phase = DatabasePhase::Starting;
    world.uncounted.insert(identity(0), std::time::Duration::from_secs(601));
    assert!(given(&world).is_some(), "it is away for long");
    world.uncounted.clear();
    newcomer(&mut world, 0, VolumeState::Empty);
    marked(&mut world, 0);
    for other in [1, 2] {
        sees(&mut world, other, 0, |line| line.up = Some(false));
    }
    assert!(given(&world).is_some(), "its disk is lost: it waits for a person");
}

#[test]
fn a_pod_whose_pilot_the_api_lets_have_no_other_image_keeps_nobody_else_waiting() {
    let mut world = with_pilots(&[0, 1, 2], "pilot:1", "pilot:2");
    assert_eq!(given(&world).map(|(to, _)| to), Some("c-2".to_owned()));
    let image = |ordinal: u32| (Uid::new(format!("uid-c-{ordinal}")), "pilot:2".to_owned());
    world.images_refused.insert(image(2), "the registry is not allowed".to_owned());
    assert_eq!(given(&world).map(|(to, _)| to), Some("c-1".to_owned()));
    world.images_refused.extend([0, 1].map(|ordinal| (image(ordinal), "likewise".to_owned())));
    world.set.replicas = 4;
    assert_eq!(given(&world), None);
    assert!(plan(&world).reasons.iter().any(|reason| reason.fact.contains("the registry is not allowed")));
    world.set.pilot = Some("pilot:3".to_owned());
    assert_eq!(given(&world).map(|(to, _)| to), Some("c-2".to_owned()), "that was said of the other image");
}

#[test]
fn pilot_that_cannot_start_is_not_blamed_on_a_past_or_absent_update() {
    for given in [None, Some(GivenImage { image: "pilot:1".to_owned(), life: Generation(0) })] {
        let mut world = with_pilots(&[0, 1, 2], "pilot:1", "pilot:1");
        sidecar(&mut world, 2).given = given;
        sidecar(&mut world, 2).waits = Some("CrashLoopBackOff".to_owned());
        let facts: Vec<String> = plan(&world).reasons.into_iter().map(|reason| reason.fact).collect();
        assert_eq!(facts, ["the pilot container of c-2 is not running (CrashLoopBackOff)"]);
    }
}
