//! The lines about the primary and the last commit.

use super::admin::AdminView;
use super::site::FencedSite;
use super::words::{ago, duration};
use super::writes::silent_primary;
use super::{Level, Line, site_lines};
use crate::pilot::state::StateDocument;

pub(super) fn lines(state: &StateDocument, admin: &AdminView) -> Vec<Line> {
    let writes = &admin.writes;
    let silent_primary = silent_primary(state, admin);
    let mut lines = Vec::new();
    if let Some(name) = writes.primary_name() {
        let text = match writes.changes().last().filter(|change| change.is_failover() && change.to == *name) {
            Some(change) => format!("{name}, since a failover {}", ago(state.me.now.since(change.at))),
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
