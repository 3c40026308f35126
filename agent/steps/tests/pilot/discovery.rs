//! A pilot that finds none of its peers.

use crate::story::*;
use policies::world::{PodFacts, SidecarFacts};
use steps::pilot::Setup;

fn names_the_service(seed: &str, other_pod: Option<PodFacts>) -> bool {
    let mut story = Story::coordinating_with(Setup { seeds: vec![seed.to_owned()], ..Story::setup(rules(), member()) });
    story.pods.extend(other_pod.map(|pod| (name(1), pod)));
    story.pass(70 * SECOND);
    story.says("Service members must")
}

#[test]
fn service_is_named_only_if_another_pilot_runs() {
    let sidecar = Some(SidecarFacts { image: "pilot".to_owned(), native: true, given: None, waits: None });
    let running = PodFacts { sidecar, pending: false, ..pod(1) };
    for seed in ["members:7280", "members.shop.svc:7280", "c-0.members:7280"] {
        assert!(names_the_service(seed, Some(running.clone())), "{seed}");
    }
    assert!(!names_the_service("members:7280", None));
    assert!(!names_the_service("members:7280", Some(PodFacts { pending: true, ..running })));
}
