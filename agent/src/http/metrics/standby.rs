//! The metrics of this member's fence, and of its copy of a standby's source.

use super::families::Metrics;
use crate::http::summary::site::age;
use protocol::standby::StandbyReport;

pub(super) fn render(metrics: &mut Metrics, report: &StandbyReport) {
    let mut gauge = |name, help, value: Option<u64>| {
        let family = metrics.gauge(name, help);
        if let Some(value) = value {
            family.sample(&[], value);
        }
    };
    let help = "1 if this member is fenced, because its cluster is a standby or demoted.";
    gauge("pilot_standby_fenced", help, Some(u64::from(report.fenced)));
    if !report.site.follows() {
        return;
    }
    let copy = report.copy.as_ref();
    let applied = copy.and_then(|copy| copy.applied);
    let archived = copy.and_then(|copy| copy.archived);

    let help = "1 if this member has a copy of the source.";
    gauge("pilot_standby_has_copy", help, Some(u64::from(applied.is_some())));
    let help = "The age of the last commit in this member's copy, including the delay; absent without a copy.";
    gauge("pilot_standby_lag_seconds", help, applied.map(|time| age(time).as_secs()));
    let help = "The age of the last commit or heartbeat that this member has seen in the source's archive.";
    gauge("pilot_standby_archive_age_seconds", help, archived.map(|time| age(time).as_secs()));
    gauge("pilot_standby_delay_seconds", "The configured delay.", copy.map(|copy| copy.delay_seconds));
}
