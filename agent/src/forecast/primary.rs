//! What a plan assumes about a primary.

use super::Snapshot;
use protocol::admin::{Lag, MemberRole};
use protocol::id::PilotName;
use std::sync::Arc;

impl Snapshot {
    /// Swaps the roles of the primary and its successor.
    pub(super) fn switch_over(&mut self, primary: &PilotName, successor: &PilotName) {
        // Those rows are gone afterwards.
        for report in self.world.admin.values_mut().filter(|report| report.tables_at_risk.is_some()) {
            Arc::make_mut(report).tables_at_risk = None;
        }
        if let Some(report) = self.world.admin.get_mut(primary).map(Arc::make_mut) {
            report.role = Some(MemberRole::Secondary);
            report.lag = Some(Lag::new(0, true));
        }
        if let Some(report) = self.world.admin.get_mut(successor).map(Arc::make_mut) {
            report.role = Some(MemberRole::Primary);
            report.lag = None;
        }
    }
}
