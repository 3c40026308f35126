//! A cluster of a database of voters, with its admin reports.

use crate::world::*;
use policies::database::DatabaseTraits;
use policies::plan::{Action, Plan};
use policies::world::ObservedState;
use policies::world::version::VersionRules;
use protocol::admin::{AdminReport, Lag, MemberRole};
use protocol::command::CommandKind;
use protocol::database::DatabasePhase;
use protocol::id::{OperationId, PilotName};
use protocol::named_call::NamedCall;
use protocol::record::{ClusterState, Condition};
use std::sync::Arc;

pub(crate) struct Cluster {
    pub(crate) world: ObservedState,
}

impl Cluster {
    /// Member 0 is the leader, and every other serving member has caught up.
    pub(crate) fn new(mut world: ObservedState, traits: &'static DatabaseTraits, versions: VersionRules) -> Self {
        world.traits = traits;
        world.versions = Some(versions);
        for (member, pilot) in &mut world.pilots {
            let database = &mut Arc::make_mut(&mut pilot.report).database;
            database.replication = None;
            if database.phase == DatabasePhase::Serving {
                database.dispensable = Some(true);
                world.admin.insert(member.clone(), Arc::new(serving(*member == name(0))));
            }
        }
        Self { world }
    }

    pub(crate) fn record(&mut self) -> &mut ClusterState {
        record(&mut self.world)
    }

    pub(crate) fn admin(&mut self, member: u32) -> &mut AdminReport {
        Arc::make_mut(self.world.admin.entry(name(member)).or_default())
    }

    pub(crate) fn approves(&mut self, member: u32, operation: &str) {
        self.world.claims.get_mut(&name(member)).expect("a PVC").approved = Some(OperationId::new(operation));
    }

    /// The next plan, once the role labels and the PVCs' annotations are right.
    pub(crate) fn plan(&mut self) -> Plan {
        for _ in 0..10 {
            let plan = plan(&self.world);
            if let Some(Action::MarkClaim(target, marks)) = &plan.act {
                let claim = self.world.claims.values_mut().find(|claim| claim.object.name == target.name());
                let claim = claim.expect("a PVC");
                claim.cluster = Some(marks.cluster.clone());
                claim.identity = marks.identity.clone();
                claim.retired = marks.retired;
                continue;
            }
            if apply_label(&mut self.world, &plan).is_none() {
                return plan;
            }
        }
        panic!("the labels never settle");
    }

    /// Applies the next plan, which must write the cluster state.
    #[track_caller]
    pub(crate) fn write(&mut self) {
        let plan = self.plan();
        *self.record() = rewritten(&plan).unwrap_or_else(|| panic!("no write: {plan:?}")).clone();
    }

    /// Applies the writes that open no operation, and returns the plan after them.
    pub(crate) fn settle(&mut self) -> Plan {
        for _ in 0..10 {
            let plan = self.plan();
            let Some(Action::WriteRecord(_, written)) = &plan.act else { return plan };
            if written.intent.is_some() {
                return plan;
            }
            *self.record() = (**written).clone();
        }
        panic!("the cluster state never settles");
    }

    pub(crate) fn command(&mut self) -> Option<(PilotName, OperationId, CommandKind)> {
        let Some(Action::Command { to, operation, kind, .. }) = self.plan().act else { return None };
        Some((to, operation, kind))
    }

    pub(crate) fn call(&mut self) -> Option<(PilotName, NamedCall)> {
        let (to, _, CommandKind::Call(call)) = self.command()? else { return None };
        Some((to, call))
    }

    #[track_caller]
    pub(crate) fn condition(&mut self, kind: &str) -> Condition {
        self.settle();
        self.record().condition(kind).expect("the condition").clone()
    }
}

pub(crate) fn serving(is_leader: bool) -> AdminReport {
    AdminReport {
        role: Some(if is_leader { MemberRole::Primary } else { MemberRole::Secondary }),
        lag: (!is_leader).then(|| Lag::new(0, true)),
        term: Some(1),
        voter: true,
        available: Some(true),
        ..AdminReport::default()
    }
}
