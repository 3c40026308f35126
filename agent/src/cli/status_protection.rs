//! The lines of `pilot status` about drills, the writes at risk and old data.

use super::paint::Tone;
use super::text::{bytes, duration, since_unix};
use crate::http::summary::admin::AdminView;
use crate::http::summary::protection::{self, AtRisk};
use crate::pilot::state::StateDocument;

pub(super) fn lines(state: &StateDocument, admin: &AdminView) -> Vec<(&'static str, Tone, String)> {
    let mut lines = Vec::new();
    if let Some(report) = protection::report(state, &admin.writes) {
        if let Some(next) = report.next_backup
            && protection::at_risk(state, admin).is_some()
        {
            let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
            let text = if next > now { format!("in {}", duration(next - now)) } else { "due".to_owned() };
            lines.push(("next backup", Tone::Plain, text));
        }
        if report.drill_failed {
            lines.push(("last drill", Tone::Bad, "failed".to_owned()));
        } else if let Some(drill) = report.drill_passed {
            let text = format!("passed {}, in {}", since_unix(drill.ended), duration(drill.seconds));
            lines.push(("last drill", Tone::Plain, text));
        }
    }
    if let Some(at_risk) = protection::at_risk(state, admin) {
        let (tone, text) = describe(at_risk);
        lines.push(("at risk", tone, text));
    }
    let sizes = admin.writes.members.values().filter_map(|health| Some(health.old_data.as_ref()?.bytes));
    if let Some(total) = sizes.reduce(u64::saturating_add) {
        lines.push(("old data", Tone::Plain, format!("{} on the volumes: see `pilot old-data list`", bytes(total))));
    }
    lines
}

fn describe(at_risk: AtRisk) -> (Tone, String) {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    let writes = |since: u64| format!("the writes of the last {}", duration(now.saturating_sub(since).max(1)));
    match at_risk {
        AtRisk::Everything => (Tone::Bad, "all data: there is no usable backup".to_owned()),
        AtRisk::SinceRestore => {
            (Tone::Bad, "the last restore or recovery and all later writes, until a backup completes".to_owned())
        }
        AtRisk::SinceBackup(time) => (Tone::Plain, format!("{}, since the last backup", writes(time))),
        AtRisk::SinceArchive(time) => (Tone::Plain, format!("{}, since the end of the log archive", writes(time))),
    }
}
