//! Cassandra's admin report and calls. They exist only for a ring with several datacenters, for damaged files, and
//! while a replication factor is to change.

use crate::Cassandra;
use driver_core::{AdminDriver, AdminError, BoxFuture, Driver, JobContext};
use policies::assess::downtime::DATA_DAMAGED;
use policies::reconcile::conditions::USERS_NOT_APPLIED;
use protocol::admin::{AdminReport, Goal};
use protocol::job::replication::FactorStep;
use protocol::named_call::NamedCall;
use protocol::order::command::Call;
use std::net::IpAddr;

impl AdminDriver for Cassandra {
    fn report(&self) -> Option<AdminReport> {
        let mut report = AdminReport::default();
        report.datacenters = self.datacenter_report();
        report.removal = self.removal_report();
        *FactorStep::due_mut(&mut report) = self.factor_steps();
        report.conditions.extend(self.rejected_step().map(|why| (USERS_NOT_APPLIED.to_owned(), why)));
        if let Some(finding) = self.damage().finding.clone() {
            report.conditions.insert(DATA_DAMAGED.to_owned(), finding);
        }
        if !report.conditions.is_empty() || !FactorStep::due(&report).is_empty() {
            return Some(report);
        }
        if report.datacenters.is_none() && !report.removal.as_ref().is_some_and(|removal| removal.left) {
            return None;
        }
        Some(report)
    }

    fn call(&self, goal: Goal, _address: IpAddr) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move { Err(AdminError::Unsupported { driver: self.name(), goal }) })
    }

    fn call_named<'a>(&'a self, call: &'a NamedCall, context: JobContext<'a>) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            match Call::from(call) {
                Call::ClaimTopology(id) => self.claim_topology(id, context.address).await,
                Call::ReleaseTopology(id) => self.release_topology(id, context.address).await,
                Call::Removal(step) => self.call_removal(step, context.address).await,
                Call::Maintain(_) => self.call_factor_step(call, context.address).await,
                Call::RemoveMember(_) | Call::StageRecovery(_) | Call::PrepareRegroup(_) | Call::StartGroup { .. } => {
                    Err(AdminError::NoSuchCall(call.to_string()))
                }
            }
        })
    }
}
