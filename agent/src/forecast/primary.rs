//! What a plan assumes about a primary and its labels.

use super::Snapshot;
use policies::plan::Relabel;
use protocol::admin::{Lag, MemberRole};
use protocol::id::PilotName;
use std::sync::Arc;

impl Snapshot {
    /// Applies a change of a pod's role label.
    pub(super) fn relabel(&mut self, change: &Relabel) {
        let Ok(name) = PilotName::parse(change.pod.name()) else { return };
        match change.label {
            Some(label) => self.database.labels.insert(name, label),
            None => self.database.labels.remove(&name),
        };
    }

    /// Swaps the roles of the primary and its successor.
    pub(super) fn hand_over(&mut self, primary: &PilotName, successor: &PilotName) {
        // Those rows are gone afterwards.
        for report in self.database.admin.values_mut().filter(|report| report.tables_at_risk.is_some()) {
            Arc::make_mut(report).tables_at_risk = None;
        }
        if let Some(report) = self.database.admin.get_mut(primary).map(Arc::make_mut) {
            report.role = Some(MemberRole::Secondary);
            report.lag = Some(Lag::new(0, true));
        }
        if let Some(report) = self.database.admin.get_mut(successor).map(Arc::make_mut) {
            report.role = Some(MemberRole::Primary);
            report.lag = None;
        }
    }
}
