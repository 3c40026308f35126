//! Restarts a server that a full or failing volume has disabled, once the volume works again.
//!
//! Under the failure policy `stop`, Cassandra closes its ports or ends its commit log's threads, but keeps running. Only a restart
//! undoes that. The policy `die` is no substitute, because it also exits at every read of a corrupt SSTable.

use crate::tools;
use driver_core::ToolRunner;
use protocol::internal::health::VolumeCondition;
use std::time::Duration;
use tokio::time::Instant;

/// How long the server has to recover by itself. A starting one opens its port about ten seconds after it has joined the ring.
const RESTART_AFTER: Duration = Duration::from_secs(20);
/// A server that still works after this long was not harmed. A port that closes later was closed for another reason.
const UNHARMED_AFTER: Duration = Duration::from_secs(60);

/// The volume's history during one process.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) enum DiskFailure {
    #[default]
    None,
    /// Writes may fail.
    Present,
    /// Writes have worked again `since` then. The server has been disabled in every probe after `last_worked`.
    Repaired { since: Instant, last_worked: Instant },
}

impl DiskFailure {
    /// Takes in one probe, and returns whether the server must be restarted.
    pub(crate) fn needs_restart(&mut self, now: Instant, volume: VolumeCondition, is_disabled: bool) -> bool {
        match (volume, *self) {
            (VolumeCondition::Full | VolumeCondition::ReadOnly | VolumeCondition::Failing, _) => *self = Self::Present,
            (VolumeCondition::Hung | VolumeCondition::Slow | VolumeCondition::Unknown, _) | (_, Self::None) => {}
            (VolumeCondition::Ok, Self::Present) => *self = Self::Repaired { since: now, last_worked: now },
            (VolumeCondition::Ok, Self::Repaired { last_worked, .. }) if is_disabled => {
                if now - last_worked >= RESTART_AFTER {
                    *self = Self::Repaired { since: now, last_worked: now };
                    return true;
                }
            }
            (VolumeCondition::Ok, Self::Repaired { since, .. }) if now - since >= UNHARMED_AFTER => *self = Self::None,
            (VolumeCondition::Ok, Self::Repaired { since, .. }) => *self = Self::Repaired { since, last_worked: now },
        }
        false
    }
}

/// Kills the server, which the launcher then restarts. A drain would wait forever for the commit log.
pub(crate) async fn restart(runner: &dyn ToolRunner, pid: u32) {
    tracing::warn!("restarting Cassandra, which a disk error has disabled, because the volume works again");
    let argv = ["sh", "-c", r#"kill -KILL "$1""#, "restart", &pid.to_string()].map(str::to_owned);
    match runner.run(&tools::program(argv.to_vec()), tools::LOOK_TIMEOUT).await {
        Ok(outcome) if outcome.code == Some(0) => {}
        Ok(outcome) => tracing::warn!(error = outcome.stderr, "cannot restart Cassandra: delete its pod"),
        Err(error) => tracing::warn!(%error, "cannot restart Cassandra: delete its pod"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use VolumeCondition::{Full, Ok};

    /// The seconds of the probes that restart the server.
    fn restarts(probes: &[(u64, VolumeCondition, bool)]) -> Vec<u64> {
        let start = Instant::now();
        let mut failure = DiskFailure::default();
        let mut restarts = Vec::new();
        for &(second, volume, is_disabled) in probes {
            if failure.needs_restart(start + Duration::from_secs(second), volume, is_disabled) {
                restarts.push(second);
            }
        }
        restarts
    }

    #[test]
    fn disabled_server_restarts_once_the_volume_has_room() {
        assert_eq!(restarts(&[(0, Full, true), (90, Full, true), (91, Ok, true), (111, Ok, true)]), [111]);
    }

    #[test]
    fn one_bad_probe_restarts_nothing() {
        assert!(restarts(&[(0, Full, false), (1, Ok, false), (40, Ok, false), (41, Ok, true)]).is_empty());
    }

    #[test]
    fn port_that_a_user_has_closed_stays_closed() {
        assert!(restarts(&[(0, Ok, true), (90, Ok, true)]).is_empty());
        assert!(restarts(&[(0, Full, false), (1, Ok, false), (61, Ok, false), (90, Ok, true)]).is_empty());
    }
}
