//! Whoever owns data and is in no record.

use crate::world::*;
use policies::plan::{Action, Rule};
use policies::world::ObservedState;
use protocol::database::{RingStatus, VolumeState};
use protocol::id::Uid;
use protocol::record::OperationKind;

/// Two members, outdated, who see a third own data that is down. Its join was given up, and its pod is gone.
fn with_a_stranger() -> ObservedState {
    let mut world = healthy(&[0, 1], 2);
    add(&mut world, 2, report(2, ring(&[0, 1, 2])));
    world.pods.remove(&name(2));
    world.pilots.remove(&name(2));
    record(&mut world).abandoned.insert(name(2), claim(2));
    for ordinal in 0..2 {
        pilot(&mut world, ordinal).ring = Some(ring(&[0, 1, 2]).into());
        sees(&mut world, ordinal, 2, |line| line.up = Some(false));
    }
    outdated(&mut world, &[0, 1]);
    world
}

#[test]
fn who_ended_its_join_after_that_was_given_up_is_a_member_on_the_only_claim_that_it_can_have() {
    let mut world = with_a_stranger();
    written(&mut world);
    let member = record(&mut world).members.get(&name(2)).cloned().expect("recorded");
    assert_eq!((member.claim, member.identity), (claim(2), identity(2)));
    assert!(!record(&mut world).roster.contains(&voter(2)), "its pilot counts when it is heard");
    marked(&mut world, 2);
    one_copy(&mut world);
    sized(&mut world);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { leaver, .. }) if leaver == voter(2)));
}

#[test]
fn where_a_stranger_may_be_anybody_no_member_is_restarted_beside_it() {
    let mut two = with_a_stranger();
    let mut other = two.claims.get(&name(2)).cloned().expect("there");
    other.object.uid = claim(3);
    two.claims.insert(name(3), other);
    record(&mut two).abandoned.insert(name(3), claim(3));
    let mut on_another_claim = with_a_stranger();
    on_another_claim.claims.get_mut(&name(2)).expect("there").object.uid = Uid::new("another");
    let mut empty = with_a_stranger();
    newcomer(&mut empty, 2, VolumeState::Empty);
    let mut up = with_a_stranger();
    sees(&mut up, 1, 2, |line| line.up = Some(true));
    let mut stopped_in_order = on_another_claim.clone();
    let mut leaving = on_another_claim.clone();
    for ordinal in 0..2 {
        sees(&mut stopped_in_order, ordinal, 2, |line| line.status = RingStatus::Shutdown);
        sees(&mut leaving, ordinal, 2, |line| line.status = RingStatus::Leaving);
    }
    for world in [two, on_another_claim, empty, up, stopped_in_order, leaving] {
        let plan = plan(&world);
        assert!(!matches!(plan.act, Some(Action::WriteRecord(..) | Action::Evict(_))), "{plan:?}");
        assert!(waits_for(&plan, Rule::RollInBudget), "{plan:?}");
    }
}
