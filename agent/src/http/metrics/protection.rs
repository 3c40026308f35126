//! The metrics of the writes at risk, restore drills and old data.

use super::families::Metrics;
use crate::http::summary::backups::ProtectionSummary;
use crate::http::summary::protection::AtRisk;
use crate::http::summary::writes::Writes;
use steps::pilot::state::StateDocument;

pub(super) fn render(metrics: &mut Metrics, state: &StateDocument, writes: &Writes, summary: &ProtectionSummary) {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    let help = "How far back the writes go that only the volumes hold; +Inf if no backup leads to the present data.";
    let family = metrics.gauge("pilot_backup_at_risk_seconds", help);
    match summary.at_risk {
        Some(AtRisk::SinceBackup(time) | AtRisk::SinceArchive(time)) => {
            family.sample(&[], now.saturating_sub(time));
        }
        Some(AtRisk::Everything | AtRisk::SinceRestore) => {
            family.sample(&[], f64::INFINITY);
        }
        None => {}
    }

    let mut gauge = |name, help, value: Option<u64>| {
        let family = metrics.gauge(name, help);
        if let Some(value) = value {
            family.sample(&[], value);
        }
    };
    let passed = summary.drill_passed;
    let failed = summary.drill_failed;

    let help = "1 if the last restore drill failed, and 0 if it passed; absent if none has run.";
    gauge("pilot_backup_drill_failed", help, (failed || passed.is_some()).then_some(u64::from(failed)));
    let help = "The time since a restore drill last passed; absent if none has.";
    gauge("pilot_backup_drill_age_seconds", help, passed.map(|drill| now.saturating_sub(drill.ended)));
    let help = "How long the last restore drill that passed took; absent if none has.";
    gauge("pilot_backup_drill_duration_seconds", help, passed.map(|drill| drill.seconds));

    let old_data = writes.members.get(&state.me.name).and_then(|health| health.old_data.as_ref());
    let help = "The size of the data that was moved aside on this member's volume; absent if there is none.";
    gauge("pilot_old_data_bytes", help, old_data.map(|data| data.bytes));
}
