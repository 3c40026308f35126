//! Restarts a server that a full or failing volume has disabled, once the volume works again.
//!
//! Under the failure policy `stop`, Cassandra closes its ports or ends its commit log's threads, but keeps running. Only a restart
//! undoes that. The policy `die` is no substitute, because it also exits at every read of a corrupt SSTable.

use crate::tools;
use driver_core::ToolRunner;
use driver_core::volume::{ORDINARY, Volume};
use policies::health::FailoverMode;
use protocol::health::VolumeCondition;
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// How long the server has to recover by itself. A starting one opens its port about ten seconds after it has joined the ring.
const RESTART_AFTER: Duration = Duration::from_secs(20);
/// A server that still works after this long was not harmed. A port that closes later was closed for another reason.
const UNHARMED_AFTER: Duration = Duration::from_secs(60);
/// The file in the configuration directory that names a process whose volume has failed. It outlives the pilot's container.
const NOTE: &str = "disk-failure";
/// The file beside it with a process ID and the capacity of that process's volume.
const CAPACITY_NOTE: &str = "disk-capacity";
const NOTE_BYTES: u64 = 32;

/// What a probe has found the server doing.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Server {
    Serving,
    Disabled,
    /// It is starting, joining or leaving, or a new pilot cannot tell yet.
    Undecided,
}

/// The facts of one probe.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sample {
    pub(crate) at: Instant,
    pub(crate) volume: VolumeCondition,
    /// The volume's size in bytes.
    pub(crate) capacity: Option<u64>,
    pub(crate) server: Server,
    pub(crate) failover: FailoverMode,
}

/// The volume's history during one process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum History {
    #[default]
    Sound,
    /// Writes may fail.
    Failed,
    /// Writes work again. The server has served in every probe after `last_out`, and been disabled in every one after `last_enabled`.
    Repaired { last_out: Instant, last_enabled: Instant },
}

impl History {
    /// Takes in one probe, and returns whether the server must be restarted.
    fn advance(&mut self, sample: Sample) -> bool {
        let now = sample.at;
        let afresh = Self::Repaired { last_out: now, last_enabled: now };
        match (sample.volume, *self) {
            (VolumeCondition::Full | VolumeCondition::ReadOnly | VolumeCondition::Failing, _) => *self = Self::Failed,
            (VolumeCondition::Hung | VolumeCondition::Slow | VolumeCondition::Unknown, _) | (_, Self::Sound) => {}
            (VolumeCondition::Ok, Self::Failed) => *self = afresh,
            (VolumeCondition::Ok, Self::Repaired { last_out, last_enabled }) => match sample.server {
                Server::Disabled
                    if sample.failover == FailoverMode::Automatic && now - last_enabled >= RESTART_AFTER =>
                {
                    *self = afresh;
                    return true;
                }
                Server::Disabled => *self = Self::Repaired { last_out: now, last_enabled },
                Server::Serving if now - last_out >= UNHARMED_AFTER => *self = Self::Sound,
                Server::Serving => *self = Self::Repaired { last_out, last_enabled: now },
                Server::Undecided => *self = afresh,
            },
        }
        false
    }
}

/// That history, and its note for the next pilot.
#[derive(Debug, Default)]
pub(crate) struct DiskFailure {
    history: History,
    /// Whether the note names this process. `None` until the first probe.
    is_noted: Option<bool>,
    /// The volume's capacity at the first probe or after its last growth.
    capacity: Option<u64>,
}

impl DiskFailure {
    /// Takes in one probe of the process `pid`, and returns whether it must be restarted. `config` is not on the data volume.
    pub(crate) fn needs_restart(&mut self, config: &Path, pid: u32, sample: Sample) -> bool {
        let note = config.join(NOTE);
        if self.is_noted.is_none() && read_note(&note) == Some(pid) {
            self.history = History::Failed;
        }
        // The volume may have been full too briefly to be measured, or while no pilot ran.
        if self.has_grown_while_disabled(config, pid, sample) {
            self.history = History::Failed;
        }
        let needs_restart = self.history.advance(sample);
        let has_failed = self.history != History::Sound;
        if self.is_noted.replace(has_failed) != Some(has_failed)
            && let Err(error) = write_note(&note, has_failed.then_some(pid))
        {
            tracing::warn!(%error, path = %note.display(), "cannot update the note of a disk failure");
        }
        needs_restart
    }

    /// Follows the volume's capacity, and returns true once for each growth that finds the server disabled.
    fn has_grown_while_disabled(&mut self, config: &Path, pid: u32, sample: Sample) -> bool {
        let is_disabled = match sample.server {
            Server::Disabled => true,
            Server::Serving => false,
            Server::Undecided => return false,
        };
        let Some(capacity) = sample.capacity else { return false };
        let note = config.join(CAPACITY_NOTE);
        if self.capacity.is_none() {
            self.capacity = read_capacity(&note, pid);
        }
        // On a file system that shares a pool, the capacity varies a little by itself.
        let has_grown = self.capacity.is_some_and(|before| capacity.saturating_sub(before) > before / 100);
        if has_grown || self.capacity.is_none() {
            self.capacity = Some(capacity);
            if let Err(error) = write_text(&note, &format!("{pid} {capacity}")) {
                tracing::warn!(%error, path = %note.display(), "cannot note the volume's capacity");
            }
        }
        has_grown && is_disabled
    }
}

/// The database container can replace both the note and its directory.
fn files_around(note: &Path) -> Volume<'_> {
    Volume::around(note, 2)
}

fn read_text(note: &Path) -> Option<String> {
    let bytes = files_around(note).read(note, NOTE_BYTES).ok()?;
    String::from_utf8(bytes).ok()
}

fn write_text(note: &Path, text: &str) -> io::Result<()> {
    let files = files_around(note);
    files.create_directories(note.parent().unwrap_or(note))?;
    files.replace(note, text.as_bytes(), ORDINARY)
}

fn read_capacity(note: &Path, pid: u32) -> Option<u64> {
    let text = read_text(note)?;
    text.strip_prefix(&format!("{pid} "))?.parse().ok()
}

fn read_note(note: &Path) -> Option<u32> {
    read_text(note)?.parse().ok()
}

fn write_note(note: &Path, pid: Option<u32>) -> io::Result<()> {
    match pid {
        Some(pid) => write_text(note, &pid.to_string()),
        None if read_note(note).is_some() => files_around(note).remove_file(note),
        None => Ok(()),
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
    use FailoverMode::{Automatic, Manual};
    use Server::{Disabled, Serving, Undecided};
    use VolumeCondition::{Full, Ok};

    type Probe = (u64, VolumeCondition, Server);

    /// The seconds of the probes in which a new pilot in this pod restarts the server.
    fn restarts_in(pod: &Path, pid: u32, failover: FailoverMode, probes: &[Probe]) -> Vec<u64> {
        let start = Instant::now();
        let mut failure = DiskFailure::default();
        let mut restarts = Vec::new();
        for &(second, volume, server) in probes {
            let sample = Sample { at: start + Duration::from_secs(second), volume, capacity: None, server, failover };
            if failure.needs_restart(&pod.join("config"), pid, sample) {
                restarts.push(second);
            }
        }
        restarts
    }

    fn restarts(failover: FailoverMode, probes: &[Probe]) -> Vec<u64> {
        let pod = tempfile::tempdir().expect("a directory");
        restarts_in(pod.path(), 7, failover, probes)
    }

    #[test]
    fn disabled_server_restarts_once_it_has_room_unless_manual() {
        let probes = [(0, Full, Disabled), (90, Full, Disabled), (91, Ok, Disabled), (111, Ok, Disabled)];
        assert_eq!(restarts(Automatic, &probes), [111]);
        assert!(restarts(Manual, &probes).is_empty());
    }

    /// Whether a new pilot restarts the server, if it finds these capacities 30 seconds apart and never a full volume.
    fn restarts_with_capacities(pod: &Path, pid: u32, probes: &[(u64, Server)]) -> bool {
        let mut at = Instant::now();
        let mut failure = DiskFailure::default();
        probes.iter().any(|&(capacity, server)| {
            at += Duration::from_secs(30);
            let sample = Sample { at, volume: Ok, capacity: Some(capacity), server, failover: Automatic };
            failure.needs_restart(&pod.join("config"), pid, sample)
        })
    }

    #[test]
    fn growth_restarts_only_a_server_that_it_finds_disabled() {
        for (capacity, server, expected) in [(2_000, Disabled, true), (2_000, Serving, false), (1_005, Disabled, false)]
        {
            let pod = tempfile::tempdir().expect("a directory");
            let probes = [(1_000, Serving), (capacity, server), (capacity, Disabled), (capacity, Disabled)];
            assert_eq!(restarts_with_capacities(pod.path(), 7, &probes), expected, "{capacity}, {server:?}");
        }
    }

    #[test]
    fn growth_while_no_pilot_ran_restarts_the_same_process() {
        for (pid, expected) in [(7, true), (8, false)] {
            let pod = tempfile::tempdir().expect("a directory");
            assert!(!restarts_with_capacities(pod.path(), 7, &[(1_000, Serving)]));
            let probes = [(2_000, Undecided), (2_000, Disabled), (2_000, Disabled)];
            assert_eq!(restarts_with_capacities(pod.path(), pid, &probes), expected, "{pid}");
        }
    }

    #[test]
    fn one_bad_probe_restarts_nothing() {
        let probes = [(0, Full, Serving), (1, Ok, Serving), (40, Ok, Serving), (41, Ok, Disabled)];
        assert!(restarts(Automatic, &probes).is_empty());
    }

    #[test]
    fn port_that_a_user_has_closed_stays_closed() {
        let pod = tempfile::tempdir().expect("a directory");
        let probes = [(0, Full, Serving), (1, Ok, Serving), (61, Ok, Serving), (90, Ok, Disabled)];
        assert!(restarts_in(pod.path(), 7, Automatic, &probes).is_empty());
        assert!(restarts_in(pod.path(), 7, Automatic, &[(0, Ok, Disabled), (90, Ok, Disabled)]).is_empty());
    }

    #[test]
    fn next_pilot_restarts_only_the_process_whose_volume_failed() {
        let pod = tempfile::tempdir().expect("a directory");
        assert!(restarts_in(pod.path(), 7, Automatic, &[(0, Full, Disabled)]).is_empty());
        let probes = [(0, Ok, Undecided), (70, Ok, Undecided), (71, Ok, Disabled), (90, Ok, Disabled)];
        assert_eq!(restarts_in(pod.path(), 7, Automatic, &probes), [90]);
        assert!(restarts_in(pod.path(), 8, Automatic, &probes).is_empty());
    }
}
