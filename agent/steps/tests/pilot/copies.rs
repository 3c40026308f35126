//! A pilot on a restored copy of its volume.

use crate::story::*;
use policies::assess::copies::accept;
use protocol::id::ClusterId;
use protocol::launcher::ProcessState;
use steps::durable::Durable;
use steps::kubernetes::call::Call;

/// The volume remembers the recorded PVC, and is on another. `held` calls get no answer.
fn restored(held: fn(&Call) -> bool) -> Story {
    let mut story = Story::new(Durable { cluster: Some(ClusterId::new("k")), ..member() });
    story.held = held;
    story.claims.insert(name(0), unmarked(7));
    story.launcher(status(ProcessState::Held));
    story.tell(holds());
    story.pass(20 * SECOND);
    story
}

#[test]
fn copy_does_not_start_before_it_has_read_its_pvc() {
    assert!(!restored(|call| *call == Call::GetOwnClaim).starts());
}

#[test]
fn copy_starts_after_the_approval_under_the_new_id() {
    let mut story = restored(|_| false);
    assert!(!story.starts());
    assert_eq!(story.pilot.accepted_copy(), None);

    let copy = accept(&story.record(), &[(name(0), claim(7))].into(), 9).expect("accepted");
    story.written = Some(copy.clone());
    story.until("the start", Story::starts);
    assert_eq!(story.pilot.durable().cluster.as_ref(), Some(&copy.cluster));
    assert_eq!(story.pilot.accepted_copy(), Some(&copy.cluster));
}
