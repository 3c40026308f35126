//! The metrics that repeat what `pilot status` concludes, for alerts.

use super::families::Metrics;
use crate::http::summary::admin::AdminView;
use crate::http::summary::{self, Level, Summary};
use protocol::admin::{AdminReport, MemberRole};
use protocol::database::DatabasePhase;
use steps::pilot::state::StateDocument;

pub(super) fn render(
    metrics: &mut Metrics,
    state: &StateDocument,
    admin: &AdminView,
    summary: &Summary,
    sent: Option<&AdminReport>,
) {
    let mut gauge = |name, help, value: Option<usize>| {
        let family = metrics.gauge(name, help);
        if let Some(value) = value {
            family.sample(&[], value);
        }
    };
    let own = state.members.iter().find(|member| member.name == state.me.name).map(summary::phase);
    let is_down = |phase| {
        !matches!(phase, DatabasePhase::Serving | DatabasePhase::Joining | DatabasePhase::Leaving | DatabasePhase::Left)
    };
    // A new member may wait for its turn for hours.
    let is_member = state.roster.iter().any(|voter| voter.name == state.me.name);
    let approvals = summary.findings.iter().filter(|finding| finding.awaits_approval()).count();
    gauge("pilot_members_ready", "Serving members whose pilot is reachable.", Some(summary.ready));
    gauge("pilot_members_desired", "The requested number of members.", summary.desired);
    gauge("pilot_approvals_pending", "Operations that wait for `pilot approve`.", summary.desired.map(|_| approvals));
    gauge("pilot_jobs_running", "Unfinished jobs, such as a cleanup.", Some(state.jobs.len()));
    let down = usize::from(is_member && !summary::is_datacenter_removed(state) && own.is_none_or(is_down));
    gauge("pilot_database_down", "1 if this pod is a member and neither serves, joins nor leaves.", Some(down));

    let family = metrics.gauge("pilot_cluster_status", "1 for the verdict of `pilot status`.");
    for (level, word) in [(Level::Healthy, "healthy"), (Level::Working, "working"), (Level::Attention, "attention")] {
        family.sample(&[("status", word)], summary.level == level);
    }
    let family = metrics.gauge("pilot_condition", "1 for each condition that holds.");
    let notices = summary::overview(state).into_iter().flat_map(|overview| &overview.notices);
    for condition in notices.filter_map(|notice| notice.condition.as_deref()) {
        family.sample(&[("condition", condition)], true);
    }
    if let Some(report) = sent
        && admin.ring.is_none()
    {
        role_and_lag(metrics, report);
    }
}

/// The member's place in a database that elects a primary.
fn role_and_lag(metrics: &mut Metrics, report: &AdminReport) {
    let roles =
        [(MemberRole::Primary, "primary"), (MemberRole::Secondary, "secondary"), (MemberRole::Learner, "learner")];
    let family = metrics.gauge("database_member_role", "1 for this member's role.");
    for (role, word) in roles {
        family.sample(&[("role", word)], report.role == Some(role));
    }
    let family = metrics.gauge("database_member_lag", "How far this secondary is behind.");
    if let Some(lag) = report.lag {
        family.sample(&[], lag.behind);
    }
}
