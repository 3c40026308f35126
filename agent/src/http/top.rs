//! What `pilot top` gets from the pilot instead of the server: the member's history, and the rest of the cluster.

use super::Board;
use crate::signs::ledger::Slowed;
use crate::signs::recent;
use driver_core::top::{Snapshot, Table};
use serde_json::json;

impl Board {
    pub(crate) fn add_to_snapshot(&self, snapshot: &mut Snapshot) {
        let vitals = self.vitals();
        snapshot.waits = recent::waits(&vitals.history);
        snapshot.tables.extend(Some(recent::trend(&vitals.history)).filter(|table| !table.rows.is_empty()));
        drop(vitals);
        let Some(latest) = self.latest() else { return };
        let admin = latest.admin_view();
        snapshot.findings = admin.bottleneck_messages();
        let mut replicas = Vec::new();
        for member in &latest.document.members {
            if let Some(lag) = admin.report(&member.name).and_then(|report| report.lag) {
                replicas.push(json!([lag.millis, lag.behind, member.name]));
            }
        }
        let table = Table::new("replicas", "Replicas that are behind", &["lagMs", "behind", "member"], replicas);
        snapshot.tables.extend(Some(table.ranked_by(&["lagMs", "behind"])).filter(|table| !table.rows.is_empty()));
    }

    pub(crate) fn has_traffic(&self) -> bool {
        recent::has_traffic(&self.vitals().history)
    }

    pub(crate) fn set_slowed(&self, slowed: Option<Slowed>) {
        self.vitals().history.slowed = slowed;
    }
}
