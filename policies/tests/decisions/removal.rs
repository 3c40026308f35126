//! The removal of the cluster's own datacenter.

use crate::world::*;
use policies::job::outcome;
use policies::plan::{Action, Plan};
use policies::world::ObservedState;
use protocol::admin::AdminReport;
use protocol::command::{CommandKind, CommandName};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::datacenter::{DatacenterReport, KeyspaceSet, KeyspaceSummary, LockReport, NodeCounts, OtherDatacenter};
use protocol::id::OperationId;
use protocol::maintenance::RunState;
use protocol::named_call::NamedCall;
use protocol::record::{ClusterState, Condition, OperationKind};
use protocol::removal::{REQUEST, RemovalCall, RemovalReport};
use std::sync::Arc;

const LAST_STATEMENT: &str = "ALTER KEYSPACE system_auth WITH replication = {};";

/// The datacenter `old`, beside `new`. Its members obey every command at once.
struct Datacenter {
    world: ObservedState,
    /// What every member reports.
    admin: AdminReport,
    /// The members in the order of their decommissions.
    left: Vec<u32>,
}

impl Datacenter {
    fn new(members: u32) -> Self {
        let mut world = healthy(&(0..members).collect::<Vec<_>>(), members);
        world.clock = Some(1_000);
        let ring = DatacenterReport {
            own: "old".to_owned(),
            others: vec![OtherDatacenter::new("new", true, NodeCounts::new(3, 0))],
            schema_agreed: Some(true),
            lock: Some(LockReport::default()),
            ..DatacenterReport::default()
        };
        let admin = AdminReport { datacenters: Some(ring), ..AdminReport::default() };
        let mut datacenter = Self { world, admin, left: Vec::new() };
        datacenter.replicates(&["shop"]);
        datacenter
    }

    /// Requested, repaired, and without user replicas.
    fn awaiting_approval(members: u32) -> Self {
        let mut datacenter = Self::new(members);
        datacenter.request("1").expect("accepted");
        datacenter.end_repair(RunState::Finished);
        datacenter.replicates(&[]);
        datacenter.settle();
        datacenter
    }

    fn ring(&mut self) -> &mut DatacenterReport {
        self.admin.datacenters.as_mut().expect("reported")
    }

    fn record(&mut self) -> &mut ClusterState {
        record(&mut self.world)
    }

    fn replicates(&mut self, keyspaces: &[&str]) {
        let summary =
            KeyspaceSummary { dependent: KeyspaceSet::of(keyspaces.iter().copied()), ..KeyspaceSummary::default() };
        self.ring().keyspaces = Some(summary);
    }

    /// Sets how the user data is replicated in other datacenters.
    fn places(&mut self, only_here: u32, placement: &str) {
        let summary = self.ring().keyspaces.as_mut().expect("reported");
        summary.only_here = only_here;
        placement.clone_into(&mut summary.placement);
    }

    fn recorded(&self) -> &ClusterState {
        &self.world.record.as_ref().expect("a cluster state").record
    }

    fn request(&mut self, value: &str) -> Result<(), String> {
        self.world.set.requests.insert(REQUEST.to_owned(), value.to_owned());
        self.settle();
        outcome(&self.record().jobs, REQUEST, value).expect("handled")
    }

    fn end_repair(&mut self, state: RunState) {
        self.record().jobs.repair.as_mut().expect("a repair").state = state;
        self.settle();
    }

    fn condition(&mut self) -> Condition {
        self.record().condition("DatacenterRemoval").cloned().expect("the condition")
    }

    fn approve(&mut self) -> OperationId {
        let operation = self.condition().approval.expect("an approval").operation;
        self.world.claims.get_mut(&name(0)).expect("a PVC").approved = Some(operation.clone());
        operation
    }

    fn plan(&self) -> Plan {
        let facts = self.world.record.as_ref().expect("a cluster state");
        let mut world = self.world.clone();
        world.admin = facts.record.members.keys().map(|name| (name.clone(), Arc::new(self.admin.clone()))).collect();
        plan(&world)
    }

    fn settle(&mut self) {
        self.run_until(|_| false);
    }

    /// Applies actions until there is none, or `stops` holds.
    fn run_until(&mut self, stops: impl Fn(&Self) -> bool) {
        for _ in 0..200 {
            if stops(self) {
                return;
            }
            self.world.clock = self.world.clock.map(|now| now + 30);
            let Some(act) = self.plan().act else { return };
            self.apply(act);
        }
        panic!("it never settles: {:?}", self.plan());
    }

    fn apply(&mut self, act: Action) {
        if let Action::WriteRecord(_, written) = act {
            *self.record() = *written;
        } else if let Action::MarkClaim(target, marks) = act {
            let claim = self.world.claims.values_mut().find(|claim| claim.object.name == target.name());
            claim.expect("a PVC").retired = marks.retired;
        } else if let Action::Command { to, operation, kind, .. } = act {
            self.obey(to.ordinal().expect("an ordinal"), operation, &kind);
        } else {
            panic!("unexpected action: {act:?}");
        }
    }

    fn obey(&mut self, ordinal: u32, operation: OperationId, kind: &CommandKind) {
        if let CommandKind::Call(call) = kind {
            return self.call(call);
        }
        let report = pilot(&mut self.world, ordinal);
        if *kind == CommandKind::EndAfterLeave {
            report.mesh.obeyed = Some((operation, CommandName::EndAfterLeave));
            report.database.phase = DatabasePhase::Stopped;
            report.database.volume = Some(VolumeState::Holds(identity(ordinal)));
            report.database.wants_start = true;
            return;
        }
        assert!(matches!(kind, CommandKind::Decommission { .. }), "{kind:?}");
        report.mesh.obeyed = Some((operation.clone(), CommandName::Decommission));
        report.database.phase = DatabasePhase::Left;
        report.database.leave = Some((operation, true));
        report.ring = None;
        assert!(self.record().jobs.topology_lock.held, "a decommission without the lock");
        self.left.push(ordinal);
        let remaining: Vec<u32> = (0..ordinal).collect();
        for other in &remaining {
            pilot(&mut self.world, *other).ring = Some(ring(&remaining).into());
        }
    }

    fn call(&mut self, call: &NamedCall) {
        let mut lock = LockReport::default();
        let mut report = RemovalReport::default();
        if let NamedCall::ClaimTopology(id) = call {
            lock.own = vec![id.clone()];
            lock.held = true;
            self.ring().lock = Some(lock);
        } else if matches!(call, NamedCall::ReleaseTopology(_)) {
            self.ring().lock = Some(lock);
        } else if *call == NamedCall::Removal(RemovalCall::End) {
            self.admin.removal = None;
        } else if *call == NamedCall::Removal(RemovalCall::Begin) {
            self.admin.removal = Some(report);
        } else {
            assert_eq!(*call, NamedCall::Removal(RemovalCall::Prepare));
            assert!(
                self.record().jobs.removal.as_ref().is_some_and(|removal| removal.approved),
                "changed before approval"
            );
            report.ready_with = u32::try_from(self.record().members.len()).ok();
            if report.ready_with == Some(1) {
                report.last_statement = Some(LAST_STATEMENT.to_owned());
            }
            self.admin.removal = Some(report);
        }
    }
}

#[test]
fn approved_removal_decommissions_all_and_starts_nothing_again() {
    let mut datacenter = Datacenter::awaiting_approval(3);
    assert!(datacenter.left.is_empty());
    assert!(datacenter.condition().message.contains("was repaired against"));
    datacenter.approve();
    datacenter.settle();
    assert_eq!(datacenter.left, [2, 1, 0]);
    assert!(datacenter.world.claims.values().all(|claim| claim.retired));
    let record = datacenter.record();
    assert!(record.members.is_empty() && record.intent.is_none());
    assert_eq!(record.roster, [voter(0)]);
    let removed = &record.condition("DatacenterRemoved").expect("the final state").message;
    assert!(removed.contains(LAST_STATEMENT) && removed.contains("DROP KEYSPACE IF EXISTS"), "{removed}");
    assert!(datacenter.request("2 cancel").is_err_and(|why| why.contains("already removed")));
}

#[test]
fn only_datacenter_is_never_removed() {
    let mut datacenter = Datacenter::new(3);
    datacenter.ring().others = vec![OtherDatacenter::new("new", true, NodeCounts::new(0, 0))];
    assert!(datacenter.request("1").is_err_and(|why| why.contains("only datacenter")));
    assert_eq!(datacenter.record().jobs.removal, None);
}

#[test]
fn no_approval_is_offered_while_user_data_has_replicas() {
    let mut datacenter = Datacenter::new(3);
    datacenter.request("1").expect("accepted");
    assert!(datacenter.condition().message.contains("is being repaired"));
    datacenter.end_repair(RunState::Cancelled);
    assert!(datacenter.condition().message.contains("was cancelled"));
    datacenter.end_repair(RunState::Finished);
    assert!(datacenter.condition().message.contains("pilot datacenter check old"));
    assert_eq!(datacenter.condition().approval, None);
}

#[test]
fn approval_warns_if_replicas_were_removed_during_the_repair() {
    let mut datacenter = Datacenter::new(3);
    datacenter.request("1").expect("accepted");
    datacenter.replicates(&[]);
    datacenter.settle();
    datacenter.end_repair(RunState::Finished);
    assert!(datacenter.condition().message.contains("NOT all data was repaired"));
}

#[test]
fn new_replicas_stop_the_removal_and_need_a_new_approval() {
    let mut datacenter = Datacenter::awaiting_approval(3);
    let first = datacenter.approve();
    datacenter.run_until(|datacenter| datacenter.left.len() == 1);
    datacenter.replicates(&["late"]);
    datacenter.settle();
    datacenter.end_repair(RunState::Finished);
    datacenter.replicates(&[]);
    datacenter.settle();
    assert_eq!(datacenter.left, [2]);
    assert_ne!(datacenter.approve(), first);
    datacenter.settle();
    assert_eq!(datacenter.left, [2, 1, 0]);
}

#[test]
fn cancelled_removal_leaves_nothing_and_its_approval_is_void() {
    let mut datacenter = Datacenter::awaiting_approval(3);
    datacenter.approve();
    datacenter.request("2 cancel").expect("accepted");
    assert_eq!(datacenter.admin.removal, None);
    assert_eq!(datacenter.record().condition("DatacenterRemoval"), None);
    datacenter.request("3").expect("accepted");
    assert!(datacenter.left.is_empty() && datacenter.condition().approval.is_some());
}

#[test]
fn last_member_is_retired_only_after_its_decommission_succeeded() {
    let mut datacenter = Datacenter::awaiting_approval(1);
    datacenter.approve();
    datacenter.run_until(|datacenter| datacenter.left.len() == 1);
    pilot(&mut datacenter.world, 0).database.leave.as_mut().expect("leaving").1 = false;
    assert!(datacenter.request("2 cancel").is_err_and(|why| why.contains("cannot be cancelled")));
    assert_eq!(datacenter.record().members.len(), 1);
}

#[test]
fn last_member_in_a_new_pod_is_retired_by_what_its_data_says() {
    for phase in [DatabasePhase::Held, DatabasePhase::CrashLooping] {
        let mut datacenter = Datacenter::awaiting_approval(1);
        datacenter.approve();
        datacenter.run_until(|datacenter| datacenter.left.len() == 1);
        let report = pilot(&mut datacenter.world, 0);
        report.database.phase = phase;
        report.database.leave = None;
        report.mesh.obeyed = None;
        let removal = RemovalReport { left: true, ..RemovalReport::default() };
        datacenter.admin = AdminReport::default();
        datacenter.admin.removal = Some(removal);
        datacenter.settle();
        assert!(datacenter.record().condition("DatacenterRemoved").is_some(), "{phase:?}");
    }
}

#[test]
fn data_without_another_copy_is_never_called_repaired() {
    let mut datacenter = Datacenter::new(3);
    datacenter.places(1, "");
    datacenter.request("1").expect("accepted");
    assert!(datacenter.condition().message.contains("may have no copy elsewhere"));
    assert!(datacenter.record().jobs.repair.is_none());
    datacenter.replicates(&[]);
    datacenter.settle();
    assert!(datacenter.condition().message.contains("NOT all data was repaired"));
}

#[test]
fn new_replicas_elsewhere_are_repaired_too() {
    let mut datacenter = Datacenter::new(3);
    datacenter.request("1").expect("accepted");
    datacenter.end_repair(RunState::Finished);
    datacenter.places(0, "more");
    datacenter.settle();
    assert!(datacenter.condition().message.contains("is being repaired"));
}

#[test]
fn approval_is_withdrawn_if_the_other_datacenter_leaves_first() {
    let mut datacenter = Datacenter::awaiting_approval(3);
    datacenter.approve();
    datacenter.ring().others.clear();
    datacenter.settle();
    let condition = datacenter.condition();
    assert!(datacenter.left.is_empty() && condition.approval.is_none());
    assert!(condition.message.contains("cannot go on"), "{condition:?}");
}

#[test]
fn members_learn_of_a_cancellation_only_after_the_granted_decommission() {
    let mut datacenter = Datacenter::awaiting_approval(3);
    datacenter.approve();
    datacenter.run_until(|datacenter| {
        let kind = datacenter.recorded().intent.as_ref().map(|intent| &intent.kind);
        matches!(kind, Some(OperationKind::Decommission { granted: true, .. }))
    });
    datacenter.world.set.requests.insert(REQUEST.to_owned(), "2 cancel".to_owned());
    datacenter.run_until(|datacenter| datacenter.recorded().intent.is_none() || datacenter.admin.removal.is_none());
    assert_eq!(datacenter.recorded().jobs.removal, None);
    assert!(datacenter.admin.removal.is_some());
}
