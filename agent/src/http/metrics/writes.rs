//! The metrics of this member's volume and commits, and of the changes of primary that this pilot has seen.

use super::encode::{Kind, Metrics};
use super::flag;
use protocol::health::{CommitState, MemberHealth, VolumeCondition};
use std::time::Duration;
use steps::pilot::primary::status::{ChangeCause, PrimaryStatus};

const VOLUME_STATES: [VolumeCondition; 6] = [
    VolumeCondition::Ok,
    VolumeCondition::Slow,
    VolumeCondition::Hung,
    VolumeCondition::Full,
    VolumeCondition::ReadOnly,
    VolumeCondition::Failing,
];

pub(super) fn member(metrics: &mut Metrics, health: &MemberHealth) {
    let help = "1 if this member serves, but a new client cannot use it.";
    metrics.family("pilot_logins_failing", Kind::Gauge, "", help).sample("", &[], flag(health.login_error.is_some()));
    let help = "Crashes and hangs of the pilot in this pod.";
    let crashes = health.pilot.crashes.as_ref().map_or(0, |crashes| crashes.total);
    metrics.family("pilot_crashes", Kind::Counter, "", help).sample("_total", &[], crashes);
    let help = "Crashes of a database server that its supervisor has restarted.";
    let mut family = metrics.family("pilot_server_crashes", Kind::Counter, "", help);
    if let Some(crashes) = health.server_crashes {
        family.sample("_total", &[], crashes);
    }
    let mut family = metrics.family("pilot_volume_state", Kind::Gauge, "", "1 for the state of this member's volume.");
    if health.volume != VolumeCondition::Unknown {
        for state in VOLUME_STATES {
            family.sample("", &[("state", state.as_str())], flag(health.volume == state));
        }
    }
    let help = "The median time of a small write and flush on this member's volume.";
    let mut family = metrics.family("pilot_volume_flush_seconds", Kind::Gauge, "seconds", help);
    if let Some(millis) = health.flush_millis {
        family.sample("", &[], Duration::from_millis(millis).as_secs_f64());
    }
    let help = "The time since this member saw a write become durable on a majority.";
    let mut family = metrics.family("pilot_commit_age_seconds", Kind::Gauge, "seconds", help);
    if let Some(seconds) = health.commit_age_seconds {
        family.sample("", &[], seconds);
    }
    let help = "1 if this member should accept writes and commits none; absent if it cannot tell.";
    let mut family = metrics.family("pilot_commits_stalled", Kind::Gauge, "", help);
    if health.commits != CommitState::Unknown {
        family.sample("", &[], flag(health.commits == CommitState::Stalled));
    }
}

pub(super) fn primary(metrics: &mut Metrics, status: &PrimaryStatus) {
    let count = |cause| status.counts.get(&cause).copied().unwrap_or_default();
    let mut family = metrics.family("pilot_failovers", Kind::Counter, "", "Failovers that this pilot has seen.");
    for (cause, name) in ChangeCause::FAILOVERS {
        family.sample("_total", &[("cause", name)], count(cause));
    }
    let mut family = metrics.family("pilot_hand_overs", Kind::Counter, "", "Switchovers that this pilot has seen.");
    family.sample("_total", &[], count(ChangeCause::HandOver));
    let help = "The estimated duration of the last failover that this pilot has seen.";
    let mut family = metrics.family("pilot_failover_duration_seconds", Kind::Gauge, "seconds", help);
    if let Some(seconds) = status.changes.iter().rfind(|change| change.is_failover()).and_then(|last| last.seconds) {
        family.sample("", &[], seconds);
    }
}
