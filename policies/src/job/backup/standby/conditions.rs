//! The conditions of a site.

use super::{Backups, copies, reports};
use crate::job::backup::time;
use protocol::standby::{Site, SiteRole};

/// Each condition, with its message if it applies.
pub(in crate::job::backup) fn wanted(backups: &Backups<'_>) -> [(&'static str, Option<String>); 6] {
    let site = backups.site;
    [
        ("Standby", site.follows().then(|| describe(site))),
        ("Demoted", (site.role == SiteRole::Demoted).then(|| describe(site))),
        ("StandbyBlocked", blocked(backups)),
        ("SourceSilent", silent(backups)),
        ("FenceFailed", fence_problem(backups)),
        ("OldSiteOpen", old_site_open(backups)),
    ]
}

pub(super) fn describe(site: &Site) -> String {
    let source = site.source.as_deref().unwrap_or("its source");
    match site.role {
        SiteRole::Primary => "the cluster is the primary site, and takes writes".to_owned(),
        SiteRole::Demoted => "the cluster is demoted, and takes no writes. See `pilot follow status`".to_owned(),
        SiteRole::Standby => format!("the cluster follows {source}, and takes no writes. See `pilot follow status`"),
        SiteRole::Promoting => format!("the cluster is being promoted in place of {source}. See `pilot follow status`"),
    }
}

fn blocked(backups: &Backups<'_>) -> Option<String> {
    let site = backups.site;
    let is_configured = copies(backups.cx).next().is_some();
    if !site.follows() {
        let message = "the cluster has its own data, so it does not follow yet: to fence it, and have a promotion move that \
                       data aside, run `pilot follow start`. Otherwise remove `follow.archive`";
        return (is_configured && site.completed.is_none()).then(|| message.to_owned());
    }
    if !is_configured && reports(backups.cx).next().is_some() {
        return Some(
            "`follow.archive` was removed, so the copy is not kept current: put it back, or run `pilot follow cancel`"
                .to_owned(),
        );
    }
    let problem = copies(backups.cx).find_map(|(name, copy)| Some(format!("{name}: {}", copy.problem.as_ref()?)));
    // A planned move fences the source itself.
    if problem.is_some() || site.role == SiteRole::Promoting {
        return problem;
    }
    let since = time::format(copies(backups.cx).find_map(|(_, copy)| copy.source_fenced)?);
    Some(format!(
        "the source has been fenced since {since}. If another site was promoted, set `follow.archive` to it. Otherwise run \
         `pilot demote --undo` there, or `pilot promote` here, which applies all commits unless you pass `--to`"
    ))
}

fn silent(backups: &Backups<'_>) -> Option<String> {
    let (_, newest) = copies(backups.cx).max_by_key(|(_, copy)| copy.archived)?;
    if !backups.site.follows() || !newest.silent {
        return None;
    }
    let since = time::format(newest.archived?);
    Some(format!(
        "the source has archived nothing since {since}, not even a heartbeat: check it. If it is lost, run `pilot promote`"
    ))
}

fn fence_problem(backups: &Backups<'_>) -> Option<String> {
    reports(backups.cx).find_map(|(name, report)| Some(format!("{name}: {}", report.fence_problem.as_ref()?)))
}

fn old_site_open(backups: &Backups<'_>) -> Option<String> {
    let source = backups.site.source.as_ref()?;
    let is_open = !backups.site.is_fenced() && copies(backups.cx).any(|(_, copy)| copy.source_open);
    if is_open && let Some(promoted) = copies(backups.cx).find_map(|(_, copy)| copy.source_promoted) {
        return Some(format!(
            "this is the old site, and it still takes writes: {source} was promoted in place of it at {}. Run `pilot demote` here. \
             If that promotion was given up, remove `follow.archive` here instead",
            time::format(promoted)
        ));
    }
    is_open.then(|| {
        format!(
            "{source} has been open for writes since this cluster was promoted, and none arrives here: run `pilot demote` \
             there. If that is intended, remove `follow.archive`"
        )
    })
}
