//! The lines of `pilot status` about a standby or demoted cluster.

use super::paint::Tone;
use super::text::{bytes, duration};
use crate::http::summary::site::{FencedSite, age};
use protocol::internal::standby::SiteRole;

type Line = (&'static str, Tone, String);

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
        ("site", Tone::Plain, format!("{role}: clients cannot write"))
    } else {
        ("site", Tone::Busy, format!("{role}: not all members are fenced"))
    }
}

fn copy(fenced: &FencedSite<'_>) -> Line {
    let Some((newest, lag)) = fenced.newest_copy() else {
        let text = match fenced.copies().filter_map(|copy| copy.staging).max() {
            Some((done, total)) => format!("none yet: {} of {} downloaded", bytes(done), bytes(total)),
            None => "none".to_owned(),
        };
        return ("copies", Tone::Busy, text);
    };
    let count = fenced.copies().filter(|copy| copy.applied.is_some()).count();
    let delay = match newest.delay_seconds {
        0 => String::new(),
        seconds => format!(", with a delay of {}", duration(seconds)),
    };
    ("copies", Tone::Plain, format!("{count}, the newest {} behind{delay}", duration(lag.as_secs())))
}

fn source(fenced: &FencedSite<'_>) -> Option<Line> {
    let newest = fenced.copies().max_by_key(|copy| copy.archived)?;
    if newest.outdated {
        return Some(("source", Tone::Bad, "outdated: another cluster has taken its place".to_owned()));
    }
    if let Some(since) = newest.source_fenced {
        return Some((
            "source",
            Tone::Bad,
            format!("fenced for {}: it takes no writes", duration(age(since).as_secs())),
        ));
    }
    let age = duration(age(newest.archived?).as_secs());
    Some(if newest.silent {
        ("source", Tone::Bad, format!("silent for {age}: an idle source would archive heartbeats"))
    } else if newest.problem.is_some() {
        ("source", Tone::Busy, format!("unknown: the last commit or heartbeat seen is {age} old"))
    } else {
        ("source", Tone::Plain, format!("alive: it archived a commit or heartbeat {age} ago"))
    })
}
