//! This member's part in keeping the rows of tables that the database does not replicate.

use crate::pilot::Pilot;
use policies::assess::planned_loss::tables_at_risk;
use protocol::admin::{AdminReport, MemberRole};
use protocol::time::Timestamp;
use protocol::unreplicated::TableScan;
use std::time::Duration;

/// A command may rest on a report that is this much older than the driver's.
const REACHES_COORDINATOR_WITHIN: Duration = Duration::from_secs(3);

impl Pilot {
    /// Replaces the driver's whole list by the bounded one that is gossiped.
    pub(in crate::pilot) fn narrow_unreplicated(&self, report: &mut AdminReport) {
        match std::mem::take(&mut report.unreplicated) {
            TableScan::NotApplicable => return,
            TableScan::Pending => {}
            TableScan::Found(tables) => {
                report.tables_at_risk =
                    Some(tables_at_risk(&tables, &self.setup.rules.policy.rollout.disposable_tables));
            }
        }
        if report.role == Some(MemberRole::Primary) || !self.coordinator_may_ignore_tables() {
            return;
        }
        let objection = match &report.tables_at_risk {
            None => "could lose rows that are not replicated: wait until its pilot has looked for them".to_owned(),
            Some(tables) if tables.count == 0 => return,
            Some(tables) => format!(
                "would lose the rows of {tables}, which are not replicated: see `pilot doctor`, or list them in the \
                 policy's `rollout.disposableTables`"
            ),
        };
        report.unfit_successor.get_or_insert(objection);
    }

    /// A coordinator of release 0.4.0 knows only `unfit_successor`, and switches over before it updates the primary's pilot.
    fn coordinator_may_ignore_tables(&self) -> bool {
        if self.leadership.is_some() {
            return false;
        }
        let coordinator = self.view.coordinator().map(|(id, _)| id.name);
        let mut candidates = self.view.live().filter(|(name, ..)| coordinator.as_ref().is_none_or(|it| it == *name));
        candidates.any(|(name, _, report)| {
            let reports_tables = self.admin.of_peers().get(name).is_some_and(|admin| admin.tables_at_risk.is_some());
            report.about.version != self.setup.version && !reports_tables
        })
    }

    /// The tables that a switchover which the coordinator commands now may empty: the policy's, and those that it has seen.
    pub(in crate::pilot) fn tables_given_up(&self, now: Timestamp) -> Vec<String> {
        let mut given_up = self.setup.rules.policy.rollout.disposable_tables.clone();
        if let Some(TableScan::Found(tables)) = self.admin.of_driver().map(|report| &report.unreplicated)
            && now.since(self.admin.tables_changed) >= REACHES_COORDINATOR_WITHIN
        {
            given_up.extend_from_slice(tables);
        }
        given_up
    }
}
