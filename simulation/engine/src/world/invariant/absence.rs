//! C-HOST: who was away for longer than the others keep tombstones does not come back with its data.

use super::oracle::Rule;
use crate::world::World;
use crate::world::database::{Process, Stage};
use protocol::id::{DatabaseIdentity, PilotName};
use std::collections::BTreeMap;

/// In hundredths of the time for which tombstones are kept: more than that nobody may have missed. Each write of the record may lose a pause
/// between two coordinators, and here, where tombstones are gone within minutes, that is a part of each step.
const UNCOUNTED: u64 = 125;

/// How much somebody has served, in milliseconds.
#[derive(Debug, Clone, Copy, Default)]
struct Time {
    all: u64,
    /// While somebody coordinated: nobody else counts it.
    coordinated: u64,
}

/// In all, and until each member served last.
#[derive(Debug, Clone, Default)]
pub(crate) struct Served {
    time: Time,
    last: BTreeMap<DatabaseIdentity, Time>,
    looked: u64,
}

impl World {
    /// What every turn of the databases adds.
    pub(crate) fn watch_absences(&mut self) {
        if self.options.tombstones.is_none() {
            return;
        }
        let serves = |process: &&Process| process.stage == Stage::Serving && !process.hangs(self.now);
        let serving: Vec<_> = self.databases.processes.values().filter(serves).map(|p| p.identity.clone()).collect();
        let passed = self.now - self.served.looked;
        self.served.looked = self.now;
        if !serving.is_empty() {
            self.served.time.all += passed;
            if !self.coordinators().is_empty() {
                self.served.time.coordinated += passed;
            }
        }
        let time = self.served.time;
        self.served.last.extend(serving.into_iter().map(|identity| (identity, time)));
    }

    /// Whether tombstones of what it has missed are gone, or about to go.
    pub(crate) fn has_missed_too_much(&self, identity: &DatabaseIdentity) -> bool {
        self.missed(identity, |time| time.all) >= 85
    }

    /// For how long others have served without it, in hundredths of what tombstones are kept for.
    fn missed(&self, identity: &DatabaseIdentity, of: fn(&Time) -> u64) -> u64 {
        let missed = self.served.last.get(identity).map_or(0, |last| of(&self.served.time) - of(last));
        self.options.tombstones.map_or(0, |kept| missed / (kept * 10).max(1))
    }

    /// A member that was one before serves again.
    pub(crate) fn judge_return(&mut self, pod: &PilotName) {
        let Some(identity) = self.databases.processes.get(pod).map(|process| process.identity.clone()) else { return };
        let start = format!("-start-{pod}");
        let approved = self.oracle.approved.iter().any(|operation| operation.ends_with(&start));
        if self.missed(&identity, |time| time.coordinated) >= UNCOUNTED && !approved {
            let why =
                format!("{pod} serves as {identity}, and the others have dropped tombstones of what it has missed");
            self.oracle.broken(Rule::Host, why);
        }
    }
}
