//! The metrics of this member's volume and commits, and of the changes of primary that this pilot has seen.

use super::families::Metrics;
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
    metrics.gauge("pilot_logins_failing", help).sample(&[], health.login_error.is_some());
    let help = "Crashes and hangs of the pilot in this pod.";
    let crashes = health.pilot.crashes.as_ref().map_or(0, |crashes| crashes.total);
    metrics.counter("pilot_crashes", help).sample(&[], crashes);
    let help = "Crashes of a database server that its supervisor has restarted.";
    let family = metrics.counter("pilot_server_crashes", help);
    if let Some(crashes) = health.server_crashes {
        family.sample(&[], crashes);
    }
    let family = metrics.gauge("pilot_volume_state", "1 for the state of this member's volume.");
    if health.volume != VolumeCondition::Unknown {
        for state in VOLUME_STATES {
            family.sample(&[("state", state.as_str())], health.volume == state);
        }
    }
    let help = "The median time of a small write and flush on this member's volume.";
    let family = metrics.gauge("pilot_volume_flush_seconds", help);
    if let Some(millis) = health.flush_millis {
        family.sample(&[], Duration::from_millis(millis).as_secs_f64());
    }
    let help = "The time since this member saw a write become durable on a majority.";
    let family = metrics.gauge("pilot_commit_age_seconds", help);
    if let Some(seconds) = health.commit_age_seconds {
        family.sample(&[], seconds);
    }
    let help = "1 if this member should accept writes and commits none; absent if it cannot tell.";
    let family = metrics.gauge("pilot_commits_stalled", help);
    if health.commits != CommitState::Unknown {
        family.sample(&[], health.commits == CommitState::Stalled);
    }
}

pub(super) fn primary(metrics: &mut Metrics, status: &PrimaryStatus) {
    let count = |cause| status.counts.get(&cause).copied().unwrap_or_default();
    let family = metrics.counter("pilot_failovers", "Failovers that this pilot has seen.");
    for (cause, name) in ChangeCause::FAILOVERS {
        family.sample(&[("cause", name)], count(cause));
    }
    let family = metrics.counter("pilot_hand_overs", "Switchovers that this pilot has seen.");
    family.sample(&[], count(ChangeCause::HandOver));
    let help = "The estimated duration of the last failover that this pilot has seen.";
    let family = metrics.gauge("pilot_failover_duration_seconds", help);
    if let Some(seconds) = status.changes.iter().rfind(|change| change.is_failover()).and_then(|last| last.seconds) {
        family.sample(&[], seconds);
    }
}
