//! Passes measurements of the volume and of commits to a [`Pilot`], and reads its health reports.

use crate::pilot::Pilot;
use policies::health::FailoverMode;
use protocol::health::{Demotion, HealthReports, MemberHealth};
use protocol::time::Timestamp;

pub use crate::pilot::health::Measurement;

/// Takes a measurement that was made at `at`. The pilot acts on it with its next step.
pub fn measure(pilot: &mut Pilot, at: Timestamp, measurement: Measurement) {
    pilot.take_measurement(at, measurement);
}

/// Takes the reports that the peers gossip. Call it before the step that passes their view.
pub fn set_peers(pilot: &mut Pilot, now: Timestamp, reports: HealthReports) {
    pilot.take_health_of_peers(now, reports);
}

/// The reports of this member and of its reachable peers.
pub fn reports(pilot: &Pilot, now: Timestamp) -> HealthReports {
    pilot.health_reports(now)
}

/// The report to gossip beside the one that the pilot has published last.
pub fn published(pilot: &Pilot) -> Option<&MemberHealth> {
    pilot.published_health()
}

/// Whether the member's volume takes no writes while those of a majority do. Clients should then use the others.
pub fn is_sidelined(pilot: &Pilot) -> bool {
    pilot.is_sidelined(&pilot.id().name)
}

/// The `health.failover` of the pilot's current policy.
pub fn failover_mode(pilot: &Pilot) -> FailoverMode {
    pilot.failover_mode()
}

/// The `health.backupPause` of the pilot's current policy.
pub fn backup_pause(pilot: &Pilot) -> std::time::Duration {
    pilot.backup_pause()
}

/// The newest backup format that every known pilot of the mesh reads.
pub fn common_backup_format(pilot: &Pilot) -> u32 {
    pilot.common_backup_format()
}

/// The ID of the copy of old data that this member is to remove now.
pub fn old_data_to_remove(pilot: &Pilot) -> Option<&str> {
    pilot.old_data_to_remove()
}

/// How often to try a new connection to the server. `None` while it does not serve.
pub fn login_interval(pilot: &Pilot) -> Option<std::time::Duration> {
    pilot.login_interval()
}

/// What this member should do now about an unready primary whose pilot is down.
pub fn demotion(pilot: &Pilot) -> Option<Demotion> {
    pilot.demotion()
}

/// Whether the coordinator may be waiting for this member's clients to finish, so that their transactions are to be counted.
pub fn is_about_to_stop(pilot: &Pilot) -> bool {
    pilot.is_about_to_stop()
}
