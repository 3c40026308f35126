//! A standby or demoted cluster, from the reports of its reachable members.

use super::admin::AdminView;
use super::{Finding, Level};
use protocol::admin::MemberRole;
use protocol::standby::{CopyReport, Site, SiteRole, StandbyReport};
use protocol::view::Liveness;
use std::time::{Duration, UNIX_EPOCH};
use steps::pilot::state::StateDocument;

/// How far a healthy copy may be behind, beyond its delay. The alert has the same limit.
const LONGEST_LAG: Duration = Duration::from_mins(5);

/// A cluster that is not the primary site. Its own commits and backups say nothing about the clients' data.
pub(crate) struct FencedSite<'a> {
    pub(crate) site: &'a Site,
    reports: Vec<&'a StandbyReport>,
    /// A member whose pilot is down may be the primary, and has then set no fence.
    may_miss_primary: bool,
}

impl<'a> FencedSite<'a> {
    pub(crate) fn of(state: &StateDocument, admin: &'a AdminView) -> Option<Self> {
        let reachable = state.members.iter().filter(|member| member.liveness == Liveness::Live);
        let reports: Vec<&StandbyReport> =
            reachable.filter_map(|member| admin.report(&member.name)?.standby.as_deref()).collect();
        let site = reports.iter().copied().map(|report| &report.site).max_by_key(|site| site.serial)?;
        let misses_member = state.members.iter().any(|member| member.liveness != Liveness::Live);
        let may_miss_primary = misses_member && !hears_primary(state, admin);
        site.is_fenced().then_some(Self { site, reports, may_miss_primary })
    }

    pub(crate) fn copies(&self) -> impl Iterator<Item = &'a CopyReport> {
        self.reports.iter().copied().filter_map(|report| report.copy.as_ref())
    }

    /// The newest copy, and the age of its last commit.
    pub(crate) fn newest_copy(&self) -> Option<(&'a CopyReport, Duration)> {
        let copy = self.copies().max_by_key(|copy| copy.applied)?;
        Some((copy, age(copy.applied?)))
    }

    /// Whether every reachable member has set its fence, and no other can be the primary.
    pub(crate) fn is_closed(&self) -> bool {
        !self.may_miss_primary && self.reports.iter().all(|report| report.fenced && report.fence_problem.is_none())
    }

    /// What replaces "is healthy" in the headline.
    pub(super) fn verdict(&self) -> &'static str {
        if self.site.follows() { "is a healthy standby" } else { "is demoted, and takes no writes" }
    }

    /// What the cluster waits for. The coordinator's conditions name the problems.
    pub(super) fn wait(&self) -> Option<Finding> {
        let message = match self.newest_copy() {
            _ if self.site.role == SiteRole::Promoting => "the standby is being promoted",
            _ if !self.is_closed() => "a member is not fenced yet",
            _ if !self.site.follows() => return None,
            _ if self.copies().any(|copy| copy.outdated || copy.source_fenced.is_some()) => {
                "the source is no longer the primary site"
            }
            None => "the standby has no copy of its source yet",
            Some((copy, lag)) if lag.saturating_sub(Duration::from_secs(copy.delay_seconds)) > LONGEST_LAG => {
                "the standby is more than 5 minutes late"
            }
            Some(_) => return None,
        };
        Some(Finding::new(Level::Working, message, "follow the progress with `pilot follow status`"))
    }
}

/// Whether a reachable member reports that it is the primary.
pub(crate) fn hears_primary(state: &StateDocument, admin: &AdminView) -> bool {
    let reachable = state.members.iter().filter(|member| member.liveness == Liveness::Live);
    reachable.filter_map(|member| admin.report(&member.name)).any(|report| report.role == Some(MemberRole::Primary))
}

/// Whether the cluster is a standby or demoted.
pub(crate) fn is_fenced(state: &StateDocument, admin: &AdminView) -> bool {
    FencedSite::of(state, admin).is_some()
}

/// The time since a commit at the source, which is given in Unix milliseconds.
pub(crate) fn age(commit: u64) -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default().saturating_sub(Duration::from_millis(commit))
}
