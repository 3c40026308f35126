//! A change of a declared replication factor and back, with a power cut.

use super::{FaultError, Injector};
use crate::chaos::cluster::{CONVERGE_WITHIN, MEMBERS, awaited_approval};
use crate::chaos::schedule::Fault;
use crate::chaos::typed::{self, TypedData};
use crate::chaos::workload::REQUEST_TIMEOUT;
use crate::scenario::sandbox::failed;
use crate::scenario::sandbox::voters::approve;
use crate::scenario::{ScenarioError, Snapshot};
use bootstrap::access::ACCESS_FILE;
use std::fs;
use std::time::Duration;
use tokio::time::sleep;

/// The power cut comes at most this long after the step has been recorded.
const INTO_STEP: Duration = Duration::from_secs(20);

fn is_changing(seen: &Snapshot) -> bool {
    seen.record.as_ref().is_none_or(|record| record.jobs.replication_change.is_some())
}

impl Injector<'_> {
    /// Adds a replica if a member is left for it, and otherwise removes one. The cut hits that step, or the one back.
    pub(super) async fn change_factor(&self, fault: Fault) -> Result<(), FaultError> {
        let data = self.cluster.workload.typed_data().ok_or_else(|| failed("the workload declares no factor"))?;
        let other = if self.members.get() > MEMBERS { MEMBERS + 1 } else { MEMBERS - 1 };
        let hits_first = fault.member.is_multiple_of(2);
        self.step_factor(data, MEMBERS, other, hits_first.then_some(fault)).await?;
        self.step_factor(data, other, MEMBERS, (!hits_first).then_some(fault)).await?;
        self.audit_typed_data(false).await;
        Ok(())
    }

    async fn step_factor(
        &self,
        data: &dyn TypedData,
        from: usize,
        to: usize,
        cut: Option<Fault>,
    ) -> Result<(), FaultError> {
        let stage = &self.cluster.stage;
        self.note(&format!("declare a replication factor of {to}"));
        self.declare(&data.declaration(stage.sandbox.set_name(), to))?;
        if to > from {
            let operation = self.find("the request to approve the raise", awaited_approval).await?;
            data.hold_for_raise(true);
            sleep(REQUEST_TIMEOUT).await;
            self.note(&format!("stop the increments, and approve {operation}"));
            approve(stage, operation.as_str()).await?;
        }
        stage.until("the step to begin", CONVERGE_WITHIN, |seen| seen.record.is_some() && is_changing(seen)).await?;
        if let Some(fault) = cut {
            sleep(fault.delay(INTO_STEP)).await;
            self.power_cut(fault, self.victim(fault), " during a change of the factor").await?;
        }
        stage.until("the step's repair", CONVERGE_WITHIN, |seen| !is_changing(seen)).await?;
        self.cluster.converge(self.members.get(), Duration::ZERO).await?;
        for member in self.cluster.members() {
            let factor = data.factor(member).await.map_err(failed)?;
            if factor != to {
                return Err(failed(format!("the step to {to} has ended, but {member} has a factor of {factor}")).into());
            }
        }
        data.hold_for_raise(false);
        self.note(&format!("the factor is {to}"));
        Ok(())
    }

    fn declare(&self, access: &str) -> Result<(), ScenarioError> {
        let file = self.cluster.stage.sandbox.options().layout.policy().with_file_name(ACCESS_FILE);
        let new = file.with_added_extension("new");
        fs::write(&new, access).and_then(|()| fs::rename(&new, &file)).map_err(failed)
    }

    /// Keeps the result for the end of the run, and reports a violation at once.
    pub(super) async fn audit_typed_data(&self, follows_restore: bool) {
        let result = typed::audit(self.cluster, follows_restore).await;
        for finding in result.iter().flatten() {
            if let Some(first) = finding.violations.first() {
                self.note(&format!(
                    "{} violations of \"{}\", such as: {first}",
                    finding.violations.len(),
                    finding.check
                ));
            }
        }
        self.audits.borrow_mut().add(result);
    }
}
