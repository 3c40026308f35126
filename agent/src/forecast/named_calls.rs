//! What a plan assumes about admin calls that have no goal.

use super::{Action, Run};
use policies::plan::{Reason, Rule, Verdict};
use protocol::datacenter::ClaimId;
use protocol::id::{OperationId, PilotName};
use protocol::named_call::{MaintenanceScope, NamedCall};
use std::sync::Arc;

impl Run {
    /// Makes the call succeed. Returns false if nothing after it can be predicted.
    pub(super) fn call(&mut self, name: &PilotName, call: &NamedCall) -> bool {
        match call {
            NamedCall::RemoveMember(identity) => {
                self.cluster.update_rings(identity, false);
                self.step(
                    Action::RemoveMember,
                    name,
                    format!("remove the retired member {identity} from the database"),
                );
                true
            }
            NamedCall::Maintain(maintenance) => {
                self.maintain(name, maintenance);
                true
            }
            NamedCall::StageRecovery(recovery) => {
                self.wait_for_reseed(recovery);
                false
            }
            NamedCall::PrepareRegroup(_) | NamedCall::StartGroup { .. } => {
                let fact = "the replication group is being started: plan again when it runs".to_owned();
                let subject = self.cluster.names.set.clone();
                self.cluster.blocked.push(Reason { verdict: Verdict::Wait, subject, rule: Rule::FoundOnce, fact });
                false
            }
            NamedCall::ClaimTopology(id) => {
                self.set_claim(Some(id));
                let note = "each join, decommission and replacement first takes the topology lock, and waits while another \
                            datacenter holds it";
                if !self.cluster.notes.iter().any(|other| other == note) {
                    self.cluster.notes.push(note.to_owned());
                }
                true
            }
            NamedCall::ReleaseTopology(_) => {
                self.set_claim(None);
                true
            }
            NamedCall::Removal(_) => {
                let fact = "this datacenter is being removed: `pilot why` shows the next step".to_owned();
                let subject = self.cluster.names.set.clone();
                self.cluster.blocked.push(Reason { verdict: Verdict::Wait, subject, rule: Rule::LeaveByGrant, fact });
                false
            }
        }
    }

    /// Makes this the datacenter's only claim, held at once. A plan's clock stands still, so it skips the wait after a release.
    fn set_claim(&mut self, id: Option<&ClaimId>) {
        for report in self.cluster.world.admin.values_mut() {
            let Some(lock) = Arc::make_mut(report).datacenters.as_mut().and_then(|view| view.lock.as_mut()) else {
                continue;
            };
            lock.own = id.into_iter().cloned().collect();
            lock.held = id.is_some();
        }
        if let Some(facts) = &mut self.cluster.world.record {
            facts.record.jobs.topology_lock.changed_at = None;
        }
    }

    /// A reseed replaces every member, so the reports of the snapshot say nothing about the cluster after it.
    pub(super) fn wait_for_reseed(&mut self, operation: &OperationId) {
        let fact = format!("{operation} starts the cluster again from one member's data: plan again when it is done");
        let subject = self.cluster.names.set.clone();
        self.cluster.blocked.push(Reason { verdict: Verdict::Wait, subject, rule: Rule::OneAtATime, fact });
    }

    fn maintain(&mut self, name: &PilotName, maintenance: &str) {
        let reports = &mut self.cluster.world.admin;
        let call = NamedCall::Maintain(maintenance.to_owned());
        let step = reports.get(name).and_then(|report| report.factor_steps.iter().find(|step| step.call() == call));
        if let Some(step) = step.cloned() {
            for report in reports.values_mut() {
                Arc::make_mut(report).factor_steps.retain(|other| *other != step);
            }
            self.step(Action::Maintain, name, step.to_string());
            return;
        }
        let due = reports.get(name).and_then(|report| report.maintenance.iter().find(|due| due.name == maintenance));
        let Some(due) = due.cloned() else { return };
        for (member, report) in reports.iter_mut() {
            if member == name || due.scope != MaintenanceScope::Blocking {
                Arc::make_mut(report).maintenance.retain(|other| other.name != maintenance);
            }
        }
        self.step(Action::Maintain, name, format!("{name}: {}", due.reason));
    }
}
