//! The lines about the primary and the last commit.

use super::admin::AdminView;
use super::site::FencedSite;
use super::words::{ago, duration};
use super::writes::{Writes, silent_primary};
use super::{Level, Line, site_lines};
use crate::clock::unix_now;
use protocol::id::PilotName;
use std::time::Duration;
use steps::pilot::state::StateDocument;

pub(super) fn lines(state: &StateDocument, admin: &AdminView) -> Vec<Line> {
    let writes = &admin.writes;
    let silent_primary = silent_primary(state, admin);
    let mut lines = Vec::new();
    if let Some(name) = writes.primary_name() {
        let text = match failover_age(state, writes, name) {
            Some(age) => format!("{name}, since a failover {}", ago(age)),
            None => name.to_string(),
        };
        lines.push(Line::new("primary", Level::Healthy, text));
    } else if let Some(name) = silent_primary {
        let text = format!("unknown: it was {name}, whose pilot is unreachable");
        lines.push(Line::new("primary", Level::Attention, text));
    } else if writes.lacks_primary() {
        lines.push(Line::new("primary", Level::Attention, "none reachable"));
    }
    if let Some(fenced) = FencedSite::of(state, admin) {
        lines.extend(site_lines::lines(&fenced));
    } else if silent_primary.is_some() {
        lines.push(Line::new("last commit", Level::Healthy, "unknown"));
    } else if let Some(commit) = writes.last_commit() {
        let bound = if commit.exact { "" } else { "under " };
        lines.push(Line::new("last commit", Level::Healthy, format!("{bound}{} ago", duration(commit.seconds))));
    }
    lines
}

/// The time since the failover to `primary`, if it got the role in one.
///
/// The answering pilot has missed it if it has restarted since, and has seen it late if it was suspended. So the others count too.
fn failover_age(state: &StateDocument, writes: &Writes, primary: &PilotName) -> Option<Duration> {
    let seen = writes.changes().last().filter(|change| change.to == *primary);
    if seen.is_some_and(|change| !change.is_failover()) {
        return None;
    }
    let of_primary = writes.members.get(primary).and_then(|health| health.failover_at);
    let earliest = writes.members.values().filter_map(|health| health.failover_at).min();
    let reported = of_primary.or(earliest).map(|at| Duration::from_secs(unix_now().saturating_sub(at)));
    seen.map(|change| state.me.now.since(change.at)).max(reported)
}
