//! The lines about a standby or demoted cluster.

use super::site::{FencedSite, age};
use super::words::{bytes, duration};
use super::{Level, Line};
use protocol::standby::SiteRole;

pub(super) fn lines(fenced: &FencedSite<'_>) -> Vec<Line> {
    let mut lines = vec![role(fenced)];
    if fenced.site.follows() {
        lines.push(copy(fenced));
        lines.extend(source(fenced));
    }
    lines
}

fn role(fenced: &FencedSite<'_>) -> Line {
    let source = fenced.site.source.as_deref().unwrap_or("a source that is not found yet");
    let role = match fenced.site.role {
        SiteRole::Primary => "primary".to_owned(),
        SiteRole::Demoted => "demoted".to_owned(),
        SiteRole::Standby => format!("standby of {source}"),
        SiteRole::Promoting => format!("being promoted in place of {source}"),
    };
    if fenced.is_closed() {
        Line::new("site", Level::Healthy, format!("{role}: clients cannot write"))
    } else {
        Line::new("site", Level::Working, format!("{role}: not all members are fenced"))
    }
}

fn copy(fenced: &FencedSite<'_>) -> Line {
    let Some((newest, lag)) = fenced.newest_copy() else {
        let text = match fenced.copies().filter_map(|copy| copy.staging).max() {
            Some((done, total)) => format!("none yet: {} of {} downloaded", bytes(done), bytes(total)),
            None => "none".to_owned(),
        };
        return Line::new("copies", Level::Working, text);
    };
    let count = fenced.copies().filter(|copy| copy.applied.is_some()).count();
    let delay = match newest.delay_seconds {
        0 => String::new(),
        seconds => format!(", with a delay of {}", duration(seconds)),
    };
    Line::new("copies", Level::Healthy, format!("{count}, the newest {} behind{delay}", duration(lag.as_secs())))
}

fn source(fenced: &FencedSite<'_>) -> Option<Line> {
    let newest = fenced.copies().max_by_key(|copy| copy.archived)?;
    if newest.outdated {
        return Some(Line::new("source", Level::Attention, "outdated: another cluster has taken its place".to_owned()));
    }
    if let Some(since) = newest.source_fenced {
        return Some(Line::new(
            "source",
            Level::Attention,
            format!("fenced for {}: it takes no writes", duration(age(since).as_secs())),
        ));
    }
    let age = duration(age(newest.archived?).as_secs());
    Some(if newest.silent {
        Line::new("source", Level::Attention, format!("silent for {age}: an idle source would archive heartbeats"))
    } else if newest.problem.is_some() {
        Line::new("source", Level::Working, format!("unknown: the last commit or heartbeat seen is {age} old"))
    } else {
        Line::new("source", Level::Healthy, format!("alive: it archived a commit or heartbeat {age} ago"))
    })
}
