//! Which of the primary's logical failover slots this member lacks, and which its promotion has lost.

use super::Voter;
use policies::database::postgresql::SLOT_INVALIDATED;
use protocol::admin::AdminReport;
use protocol::time::Timestamp;
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a lost slot is reported, unless it is created again.
const LOSS_REPORTED_FOR: Duration = Duration::from_secs(3600);

#[derive(Debug, Clone, Default)]
pub(super) struct FailoverSlots {
    /// As of the last comparison with a primary.
    missing: BTreeSet<String>,
    lost: BTreeSet<String>,
    lost_at: Timestamp,
}

impl FailoverSlots {
    pub(super) fn are_complete(&self) -> bool {
        self.missing.is_empty()
    }

    pub(super) fn report(&self, report: &mut AdminReport) {
        report.unfit_successor = describe(&self.missing).map(|slots| {
            format!("would lose the logical {slots}: let the consumer run until it is synchronized, or drop the slot")
        });
        if let Some(slots) = describe(&self.lost) {
            let message = format!(
                "the logical {slots} did not survive a change of primary: create the slot, and initialize its consumer again"
            );
            report.conditions.entry(SLOT_INVALIDATED.to_owned()).or_insert(message);
        }
    }
}

impl Voter {
    pub(super) fn compare_slots(&mut self) {
        let Some(own) = self.observation().and_then(|seen| seen.failover_slots.clone()) else { return };
        let primary = self.leader().filter(|leader| leader.serves).and_then(|leader| leader.primary.as_ref());
        let of_primary = primary.map(|primary| primary.slots.clone().unwrap_or_default());
        let is_primary = self.opened_term().is_some();
        let slots = &mut self.failover_slots;
        if is_primary && !slots.missing.is_empty() {
            slots.lost.append(&mut slots.missing);
            slots.lost_at = self.now;
        } else if let Some(of_primary) = of_primary {
            slots.missing = &of_primary - &own;
        }
        let is_recent = self.now.since(slots.lost_at) < LOSS_REPORTED_FOR;
        slots.lost.retain(|name| is_recent && !own.contains(name));
    }
}

/// Names only the first, because the report must fit into a gossip value.
fn describe(names: &BTreeSet<String>) -> Option<String> {
    let first = names.first()?;
    Some(match names.len() - 1 {
        0 => format!("slot {first}"),
        others => format!("slot {first} and {others} more"),
    })
}
