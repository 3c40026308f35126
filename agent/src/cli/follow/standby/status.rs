//! `pilot follow status` for a site.

use super::{Members, SiteHandle};
use crate::cli::output::text::{bytes, duration, quiet};
use crate::cli::output::{Done, Output, Reply, document};
use crate::clock::unix_now;
use policies::job::backup::time;
use protocol::standby::{CopyReport, SiteRole, StandbyReport};
use serde_json::json;

/// The newest copy, as the coordinator would choose it.
pub(super) fn best(members: &Members) -> Option<&CopyReport> {
    copies(members).max_by_key(|copy| (copy.applied, copy.problem.is_none()))
}

fn copies(members: &Members) -> impl Iterator<Item = &CopyReport> {
    members.values().filter_map(|report| report.copy.as_ref()).filter(|copy| copy.applied.is_some())
}

/// The seconds since a time of the source.
pub(super) fn age(time: u64) -> u64 {
    unix_now().saturating_sub(time / 1000)
}

pub(super) fn dated(commit: u64) -> String {
    format!("{}, {} ago", time::format(commit), duration(age(commit)))
}

fn describe(report: &StandbyReport) -> String {
    let mut parts = vec![if report.fenced { "fenced" } else { "not fenced" }.to_owned()];
    if let Some(copy) = report.copy.as_ref()
        && report.site.follows()
    {
        parts.push(
            copy.applied.map_or_else(|| "no copy yet".to_owned(), |time| format!("{} behind", duration(age(time)))),
        );
        parts.extend(
            copy.staging.map(|(done, total)| format!("downloading a backup: {} of {}", bytes(done), bytes(total))),
        );
    }
    parts.join(", ")
}

pub(in crate::cli) async fn show(handle: &SiteHandle, output: Output) -> Done {
    let site = &handle.site;
    let members = handle.members().await?;
    let copy = best(&members).cloned().unwrap_or_default();
    let condition = |kind| handle.record.condition(kind).map(|condition| condition.message.clone());
    let of_copy =
        members.iter().find_map(|(name, report)| Some(format!("{name}: {}", report.copy.as_ref()?.problem.as_ref()?)));
    let problem = handle.fence_problem(&members).or(of_copy).or_else(|| condition("StandbyBlocked"));
    let setback = handle.record.jobs.site_setback.as_deref();
    if !output.is_text() {
        let report = json!({
            "role": site.role,
            "source": site.source,
            "lastCommit": copy.applied.map(time::format),
            "lagSeconds": copy.applied.map(age),
            "delaySeconds": copy.delay_seconds,
            "sourceSilent": copy.silent,
            "sourceWritten": condition("OldSiteOpen").is_some(),
            "copies": copies(&members).count(),
            "problem": problem,
            "setback": setback,
            "members": members,
        });
        return Ok(Reply::text(document(&report, output)?));
    }
    let role = match site.role {
        SiteRole::Primary => "primary site",
        SiteRole::Demoted => "demoted",
        SiteRole::Standby => "standby",
        SiteRole::Promoting => "being promoted",
    };
    let pulse = if copy.silent { " (the source is silent)" } else { "" };
    let facts = [
        ("Role:", Some(role.to_owned())),
        ("Source:", site.source.clone()),
        ("Last commit:", copy.applied.map(dated)),
        ("Archived:", copy.archived.map(|time| dated(time) + pulse)),
        ("Delay:", (copy.delay_seconds > 0).then(|| duration(copy.delay_seconds))),
        ("Problem:", problem),
        ("Warning:", condition("OldSiteOpen")),
        ("Earlier:", setback.map(str::to_owned)),
    ];
    let mut lines: Vec<String> =
        facts.into_iter().filter_map(|(name, text)| Some(format!("{name:13}{}", text?))).collect();
    lines.push(String::new());
    lines.extend(members.iter().map(|(name, report)| format!("{name}: {}", describe(report))));
    Ok(Reply::text(lines.iter().map(|line| quiet(line) + "\n").collect::<String>()))
}
