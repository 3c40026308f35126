//! Adoption and a lost cluster state, in a ring that has other datacenters.

use super::restoration::without_record;
use super::world::{all_serve, line, mint, name, report_of};
use policies::formation::{adopt, restore};
use policies::plan::{Action, Plan};
use policies::world::ObservedState;
use protocol::admin::AdminReport;
use protocol::database::RingMember;
use protocol::datacenter::{DatacenterReport, NodeCounts, OtherDatacenter};
use std::sync::Arc;

/// Adds the reports of members in these datacenters, who all see one node in `vms`.
fn reporting(mut world: ObservedState, own: [&str; 3], listed: bool) -> ObservedState {
    for (ordinal, own) in (0..).zip(own) {
        let report = DatacenterReport {
            own: own.to_owned(),
            others: vec![OtherDatacenter::new("vms", listed, NodeCounts::new(1, 0))],
            ..DatacenterReport::default()
        };
        let admin = AdminReport { datacenters: Some(report), ..AdminReport::default() };
        world.admin.insert(name(ordinal), Arc::new(admin));
    }
    world
}

/// The node of an unlisted datacenter stays in the reported ring.
fn with_unlisted_node(mut world: ObservedState) -> ObservedState {
    for ordinal in 0..3 {
        report_of(&mut world, ordinal).ring = Some(RingMember::in_order([0, 1, 2, 9].map(line).to_vec()));
    }
    world
}

#[track_caller]
fn assert_asks_to_list(plan: &Plan) {
    assert_eq!(plan.act, None);
    assert_eq!(plan.reasons.len(), 3);
    for reason in &plan.reasons {
        assert!(reason.fact.contains("add vms to `ring.datacenters`"), "{}", reason.fact);
        assert!(!reason.fact.contains("removenode") && !reason.fact.contains("decommission"), "{}", reason.fact);
    }
}

#[test]
fn one_datacenter_is_adopted_if_the_other_is_listed() {
    let plan = adopt(&reporting(all_serve(3), ["dc2"; 3], true), &mint());
    let Some(Action::CreateRecord(record)) = plan.act else { panic!("nothing is adopted") };
    assert_eq!(record.members.len(), 3);
}

#[test]
fn adoption_asks_to_list_a_datacenter_not_to_remove_it() {
    assert_asks_to_list(&adopt(&reporting(with_unlisted_node(all_serve(3)), ["dc2"; 3], false), &mint()));
}

#[test]
fn stateful_set_that_spans_datacenters_is_not_adopted() {
    let plan = adopt(&reporting(all_serve(3), ["dc2", "dc2", "dc3"], true), &mint());
    assert_eq!(plan.act, None);
    assert!(plan.reasons[0].fact.contains("c-0 is in datacenter dc2 and c-2 in dc3"), "{plan:?}");
}

#[test]
fn lost_state_is_rebuilt_once_the_other_datacenter_is_listed() {
    let restored = |world: &ObservedState, listed: bool| {
        restore(&reporting(world.clone(), ["dc2"; 3], listed), None).expect("not outranked").expect("a plan")
    };
    assert_asks_to_list(&restored(&with_unlisted_node(without_record(3)), false));
    assert!(matches!(restored(&without_record(3), true).act, Some(Action::CreateRecord(_))));
}
