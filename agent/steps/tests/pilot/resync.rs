//! How often an idle coordinator reads the cluster.

use crate::story::*;
use policies::policy::Policy;
use protocol::view::{Liveness, Peer};
use steps::event::Event;
use steps::kubernetes::call::Call;
use steps::rules::Rules;

fn passes(story: &mut Story, seconds: u64) -> usize {
    let before = story.count(|call| *call == Call::ListPods);
    for _ in 0..seconds {
        story.pilot.set_clock(story.now / SECOND);
        story.pass(SECOND);
    }
    story.count(|call| *call == Call::ListPods) - before
}

fn watching() -> Story {
    let mut story = Story::coordinating_three();
    story.pilot.notice_change(true);
    passes(&mut story, 25);
    story
}

#[test]
fn watch_replaces_polling_until_it_fails() {
    let mut story = watching();
    assert_eq!(passes(&mut story, 180), 2);
    story.pilot.notice_change(true);
    assert_eq!(passes(&mut story, 1), 1);
    story.pilot.notice_change(false);
    assert_eq!(passes(&mut story, 180), 18);
}

#[test]
fn coordinator_polls_while_a_member_is_down() {
    let mut story = watching();
    let (ordinal, peer) = story.peer(2, |_| {});
    story.sees_peers([story.peer(1, |_| {}), (ordinal, Peer { liveness: Liveness::Silent, ..peer })]);
    assert!(passes(&mut story, 180) >= 18);
}

#[test]
fn schedules_and_rules_are_evaluated_in_time() {
    let rule = "scale: { rules: [{ name: never, when: 'disk.usedPercent.mean > 75', add: 1 }] }";
    for (spec, expected) in [("windows: { schedule: '0 3 * * *' }", 3), (rule, 18)] {
        let text = format!(
            "apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: {{ name: a }}\nspec: {{ {spec} }}"
        );
        let policy = Policy::parse(&text, "test").expect("a policy").into();
        let mut story = watching();
        story.tell(Event::Policy(Box::new(Rules { policy, ..rules() })));
        passes(&mut story, 25);
        assert_eq!(passes(&mut story, 180), expected, "{spec}");
    }
}
