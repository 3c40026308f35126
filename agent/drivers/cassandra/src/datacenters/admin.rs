//! Cassandra's admin report and calls. They exist only for a ring with several datacenters, for damaged files, and
//! while a replication factor is to change.

use crate::Cassandra;
use driver_core::{AdminDriver, AdminError, BoxFuture, Driver, JobContext};
use policies::assess::downtime::DATA_DAMAGED;
use policies::reconcile::conditions::USERS_NOT_APPLIED;
use protocol::admin::{AdminReport, Goal};
use protocol::named_call::NamedCall;
use std::net::IpAddr;

impl AdminDriver for Cassandra {
    fn report(&self) -> Option<AdminReport> {
        let replicates_roles = self.known_health().replicates_roles;
        let mut report = AdminReport {
            replicates_roles,
            datacenters: self.datacenter_report(),
            removal: self.removal_report(),
            factor_steps: self.factor_steps(),
            ..AdminReport::default()
        };
        report.conditions.extend(self.rejected_step().map(|why| (USERS_NOT_APPLIED.to_owned(), why)));
        if let Some(finding) = self.damage().finding.clone() {
            report.conditions.insert(DATA_DAMAGED.to_owned(), finding);
        }
        if !report.conditions.is_empty() || !report.factor_steps.is_empty() || replicates_roles {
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
            match call {
                NamedCall::ClaimTopology(id) => self.claim_topology(id, context.address).await,
                NamedCall::ReleaseTopology(id) => self.release_topology(id, context.address).await,
                NamedCall::Removal(step) => self.call_removal(*step, context.address).await,
                NamedCall::Maintain(_) => self.call_factor_step(call, context.address).await,
                NamedCall::RemoveMember(_)
                | NamedCall::StageRecovery(_)
                | NamedCall::PrepareRegroup(_)
                | NamedCall::StartGroup { .. } => Err(AdminError::NoSuchCall(call.to_string())),
            }
        })
    }
}
