//! What outlives an agent's process in its pod. It is advisory: without it, the pod is only unready for longer.

use protocol::health::PilotCrashes;
use protocol::launcher::{LauncherStatus, ProcessState};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const RECENT: Duration = Duration::from_secs(600);
/// Work is blamed once it has been running in so many crashes in a row.
const BLAMED_AFTER: u32 = 3;
const FIRST_PAUSE: Duration = Duration::from_secs(10);

/// One process of the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Server {
    launcher: u64,
    pid: u32,
}

impl Server {
    /// The process that the launcher runs, unless that is about to stop.
    pub(crate) fn of(status: &LauncherStatus) -> Option<Self> {
        let ProcessState::Running { pid, .. } = status.process else { return None };
        (!status.terminating).then_some(Self { launcher: status.life, pid })
    }
}

/// The agent's sign of life.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Pulse {
    /// The server that is ready for clients.
    pub(crate) ready: Option<Server>,
    /// The names of the running work that handles the users' data, and so may exhaust the agent.
    pub(crate) work: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct History {
    pub(crate) last: Pulse,
    /// If a new watchdog finds this set, the whole container was killed.
    pub(crate) is_running: bool,
    crashes: u32,
    cause: String,
    /// The times of recent crashes, since the node's boot.
    times: Vec<Duration>,
    /// In how many crashes in a row each work has been running.
    suspects: BTreeMap<String, u32>,
}

impl History {
    pub(crate) fn add_crash(&mut self, now: Duration, cause: String) {
        self.is_running = false;
        self.crashes = self.crashes.saturating_add(1);
        self.cause = cause;
        self.times.retain(|time| is_recent(*time, now));
        self.times.push(now);
        let earlier = std::mem::take(&mut self.suspects);
        for work in std::mem::take(&mut self.last.work) {
            let count = earlier.get(&work).map_or(1, |count| count.saturating_add(1));
            self.suspects.insert(work, count);
        }
    }

    pub(crate) fn crashes(&self, now: Duration) -> Option<PilotCrashes> {
        let recent = self.times.iter().filter(|time| is_recent(**time, now)).count();
        (self.crashes > 0).then(|| PilotCrashes {
            total: self.crashes,
            recent: u32::try_from(recent).unwrap_or(u32::MAX),
            last: self.cause.clone(),
        })
    }

    /// Why this work must not be resumed, if it keeps killing the agent.
    pub(crate) fn blame(&self, work: &str) -> Option<String> {
        let count = self.suspects.get(work).filter(|count| **count >= BLAMED_AFTER)?;
        Some(format!(
            "the pilot has crashed {count} times during this work, last because {}: read its log, and check its memory \
             limit in `pilot.resources`",
            self.cause
        ))
    }

    /// How long work that has no end waits before it is tried again. Crashes that are far apart cause no pause.
    pub(crate) fn pause(&self, work: &str, now: Duration) -> Option<Duration> {
        let doublings = self.suspects.get(work)?.checked_sub(BLAMED_AFTER)?;
        let [.., _, last] = self.times[..] else { return None };
        let pause = FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(doublings)).min(RECENT / 2);
        pause.checked_sub(now.checked_sub(last)?)
    }
}

fn is_recent(time: Duration, now: Duration) -> bool {
    now.checked_sub(time).is_some_and(|age| age < RECENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(crashes: &[(u64, &str)]) -> History {
        let mut history = History::default();
        for (second, work) in crashes {
            history.last.work.insert((*work).to_owned());
            history.add_crash(Duration::from_secs(*second), "it hung".to_owned());
        }
        history
    }

    #[test]
    fn only_work_that_ran_in_three_crashes_in_a_row_is_blamed() {
        assert!(after(&[(1, "a"), (2, "a"), (9_000, "a")]).blame("a").unwrap().contains("3 times"));
        assert_eq!(after(&[(1, "a"), (2, "a"), (3, "b"), (4, "a")]).blame("a"), None);
    }

    #[test]
    fn pause_doubles_only_in_a_crash_loop() {
        let seconds = Duration::from_secs;
        assert_eq!(after(&[(1, "a"), (2, "a")]).pause("a", seconds(2)), None);
        assert_eq!(after(&[(1, "a"), (2, "a"), (3, "a"), (20, "a")]).pause("a", seconds(21)), Some(seconds(19)));
        assert_eq!(after(&[(1, "a"), (2, "a"), (9_000, "a")]).pause("a", seconds(9_000)), None);
    }
}
