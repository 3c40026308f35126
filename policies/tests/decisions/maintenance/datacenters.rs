//! Repairs in a ring with another datacenter.

use super::*;
use policies::job::assignment;
use protocol::admin::{AdminReport, AdminReports};
use protocol::datacenter::{DatacenterReport, NodeCounts, OtherDatacenter};

/// What all members report if datacenter `old` has these nodes.
fn beside(world: &ObservedState, nodes: NodeCounts) -> AdminReports {
    let mut report = DatacenterReport::default();
    report.others.push(OtherDatacenter::new("old", true, nodes));
    let admin = AdminReport { datacenters: Some(report), ..AdminReport::default() };
    world.pilots.keys().map(|name| (name.clone(), Arc::new(admin.clone()))).collect()
}

/// Applies the coordinator's writes, and returns the unfinished job.
fn job_beside(world: &mut ObservedState, nodes: NodeCounts) -> JobAssignment {
    world.admin = beside(world, nodes);
    for _ in 0..10 {
        let plan = plan(world);
        let Some(Action::WriteRecord(_, new)) = plan.act else { break };
        let stored = world.record.as_mut().expect("formed");
        stored.record = *new;
        stored.object.version.0.push('1');
    }
    assignment(world, LIMITS, &world.record.as_ref().expect("formed").record).expect("unfinished")
}

fn repairing_alone() -> ObservedState {
    let mut world = cluster(3, "repair: { schedule: '0 3 * * MON' }");
    at(&mut world, 3 * HOUR);
    reports(&mut world, JobState::Done);
    world
}

#[test]
fn repair_starts_over_when_a_datacenter_joins_and_not_when_it_grows_or_leaves() {
    let mut world = repairing_alone();
    let alone = job(&world).expect("unfinished");
    let shared = job_beside(&mut world, NodeCounts::new(3, 0));
    assert_eq!((alone.members_done, shared.members_done), (1, 0));
    assert_ne!(shared.job, alone.job);
    assert_eq!(job_beside(&mut world, NodeCounts::new(4, 0)).job, shared.job);
    assert_eq!(job_beside(&mut world, NodeCounts::new(0, 0)).job, shared.job);
}

#[test]
fn repair_pauses_while_a_foreign_node_is_down_or_joining() {
    let mut world = repairing_alone();
    let mut growing = NodeCounts::new(4, 0);
    growing.joining = 1;
    for (nodes, reason) in [(NodeCounts::new(2, 1), "old is down"), (growing, "old is joining")] {
        let job = job_beside(&mut world, nodes);
        assert!(job.member.is_none() && job.step.contains(reason), "{job:?}");
    }
    assert!(job_beside(&mut world, NodeCounts::new(4, 0)).member.is_some());
}
