//! Where the write Service leads, as the status and the condition `Ready` report it.

use super::planned_work::holding_logins;
use super::*;
use policies::assess::clients::{unrouted_primary, write_endpoints};
use policies::world::Truth;
use protocol::standby::SiteRole;

#[test]
fn new_primary_is_unrouted_until_it_has_the_only_label() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    assert_eq!(unrouted_primary(&cluster.world), None);
    for (member, role) in [(0, MemberRole::Primary), (1, MemberRole::Secondary), (2, MemberRole::Secondary)] {
        cluster.reports(member, role, 2);
    }
    for endpoints in [vec![name(2)], vec![]] {
        assert_eq!(write_endpoints(&cluster.world), Some(endpoints));
        assert_eq!(unrouted_primary(&cluster.world), Some(&name(0)));
        let plan = cluster.plan();
        apply_label(&mut cluster.world, &plan).expect("a change");
    }
    assert_eq!(write_endpoints(&cluster.world), Some(vec![name(0)]));
    assert_eq!(unrouted_primary(&cluster.world), None);
    set_role(&mut cluster.world, 1, Some(RoleLabel::Primary));
    assert_eq!(unrouted_primary(&cluster.world), Some(&name(0)));
}

#[test]
fn primary_stays_routed_while_its_successor_holds_logins() {
    let mut cluster = holding_logins();
    loop {
        assert_eq!(unrouted_primary(&cluster.world), None);
        let plan = cluster.plan();
        if apply_label(&mut cluster.world, &plan).is_none() {
            break;
        }
    }
    assert_eq!(write_endpoints(&cluster.world), Some(vec![name(0)]));
}

#[test]
fn cluster_is_not_ready_while_the_primarys_pod_is_unready() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    asks(&mut cluster.world, 3);
    for (is_ready, expected) in [(true, (Truth::True, "AllServing")), (false, (Truth::False, "PrimaryNotRouted"))] {
        cluster.world.pods.get_mut(&name(2)).expect("a pod").ready = Some(is_ready);
        let plan = cluster.plan();
        let Some(Action::Tell(_, _, status)) = &plan.act else { panic!("no status: {plan:?}") };
        let ready = status.conditions.iter().find(|condition| condition.kind == "Ready").expect("a condition");
        assert_eq!((ready.status, ready.reason.as_str()), expected);
    }
}

#[test]
fn standby_needs_no_write_service() {
    let mut cluster = Cluster::of(&[0, 1, 2], 2);
    record(&mut cluster.world).jobs.site.role = SiteRole::Standby;
    set_role(&mut cluster.world, 2, None);
    assert_eq!(write_endpoints(&cluster.world), None);
    assert_eq!(unrouted_primary(&cluster.world), None);
}
