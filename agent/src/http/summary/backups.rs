//! What the backups protect, as facts for `/state` and the metrics, and as lines for people.

use super::admin::AdminView;
use super::protection::{self, AtRisk};
use super::words::{bytes, duration, since_unix};
use super::{Level, Line, site};
use protocol::backup::drill::PassedDrill;
use schemars::JsonSchema;
use serde::Serialize;
use steps::pilot::state::StateDocument;

/// What the backups protect, as `pilot status` and the status page say it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ProtectionSummary {
    /// What would be lost with all volumes. Null for a standby, and while it is unknown.
    pub(crate) at_risk: Option<AtRisk>,
    /// When the next backup is due, in Unix seconds. Null if none is scheduled.
    pub(crate) next_backup: Option<u64>,
    /// The last restore drill that passed.
    pub(crate) drill_passed: Option<PassedDrill>,
    /// True if the last drill failed.
    pub(crate) drill_failed: bool,
}

impl ProtectionSummary {
    pub(super) fn of(state: &StateDocument, admin: &AdminView) -> Self {
        let report = protection::report(state, &admin.writes);
        let at_risk = protection::at_risk(state, admin);
        let is_unprotected = lacks_destination(state) && !site::is_fenced(state, admin);
        Self {
            at_risk: if is_unprotected { Some(AtRisk::Everything) } else { at_risk },
            next_backup: if at_risk.is_some() { report.and_then(|report| report.next_backup) } else { None },
            drill_passed: report.and_then(|report| report.drill_passed),
            drill_failed: report.is_some_and(|report| report.drill_failed),
        }
    }
}

fn lacks_destination(state: &StateDocument) -> bool {
    state.backups.is_none() && protection::has_no_backup(state)
}

/// The lines about backups, repairs, drills, the writes at risk and old data. `now` is in Unix seconds.
pub(super) fn lines(state: &StateDocument, admin: &AdminView, summary: &ProtectionSummary, now: u64) -> Vec<Line> {
    let mut lines = if site::is_fenced(state, admin) { Vec::new() } else { last_runs(state) };
    if let Some(next) = summary.next_backup {
        let text = if next > now { format!("in {}", duration(next - now)) } else { "due".to_owned() };
        lines.push(Line::new("next backup", Level::Healthy, text));
    }
    if summary.drill_failed {
        lines.push(Line::new("last drill", Level::Attention, "failed"));
    } else if let Some(drill) = summary.drill_passed {
        let text = format!("passed {}, in {}", since_unix(drill.ended), duration(drill.seconds));
        lines.push(Line::new("last drill", Level::Healthy, text));
    }
    if let Some(at_risk) = summary.at_risk {
        let (level, text) = describe(state, at_risk, now);
        lines.push(Line::new("at risk", level, text));
    }
    let sizes = admin.writes.members.values().filter_map(|health| Some(health.old_data.as_ref()?.bytes));
    if let Some(total) = sizes.reduce(u64::saturating_add) {
        let text = format!("{} on the volumes: see `pilot old-data list`", bytes(total));
        lines.push(Line::new("old data", Level::Healthy, text));
    }
    lines
}

/// The last backup and repair, as far as they are configured.
fn last_runs(state: &StateDocument) -> Vec<Line> {
    let backups = state.backups.iter().flat_map(|all| [("last backup", all.newest), ("verified", all.newest_verified)]);
    let repairs = state.maintenance.iter().filter(|all| all.last_repair.or(all.next_repair).is_some());
    let mut lines = Vec::new();
    for (label, started) in backups.chain(repairs.map(|all| ("last repair", all.last_repair))) {
        lines.push(Line::new(label, Level::Healthy, started.map_or_else(|| "none".to_owned(), since_unix)));
    }
    lines
}

fn describe(state: &StateDocument, at_risk: AtRisk, now: u64) -> (Level, String) {
    let writes = |since: u64| format!("the writes of the last {}", duration(now.saturating_sub(since).max(1)));
    match at_risk {
        AtRisk::Everything if lacks_destination(state) => {
            (Level::Working, "all data: there is no backup destination".to_owned())
        }
        AtRisk::Everything => (Level::Attention, "all data: there is no usable backup".to_owned()),
        AtRisk::SinceRestore => {
            (Level::Attention, "the last restore or recovery and all later writes, until a backup completes".to_owned())
        }
        AtRisk::SinceBackup(time) => (Level::Healthy, format!("{}, since the last backup", writes(time))),
        AtRisk::SinceArchive(time) => (Level::Healthy, format!("{}, since the end of the log archive", writes(time))),
    }
}
