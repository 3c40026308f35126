//! What the launcher and the driver last reported about this pilot's member.

use super::mute::Mute;
use crate::database::embedded;
use crate::effect::LocalAct;
use crate::pilot::Pilot;
use crate::pilot::pause::Chore;
use protocol::database::{DatabasePhase, DatabaseState, Versions, VolumeState};
use protocol::launcher::{LauncherStatus, ProcessState};
use protocol::time::Timestamp;

#[derive(Debug, Clone)]
pub(crate) struct Observed {
    /// `None` while the launcher is unreachable.
    pub(crate) launcher: Option<LauncherStatus>,
    /// Whether the launcher was terminating when it was last reachable. In a terminating pod it exits before the pilot.
    pub(crate) pod_ends: bool,
    pub(crate) database: DatabaseState,
    pub(crate) volume: Option<VolumeState>,
    /// The versions of the program and of the data. They arrive before `volume`.
    pub(crate) versions: Versions,
    /// How long the database has been unresponsive.
    pub(crate) mute: Mute,
}

impl Observed {
    pub(crate) fn new() -> Self {
        Self {
            launcher: None,
            pod_ends: false,
            database: DatabaseState::bare(DatabasePhase::Unknown),
            volume: None,
            versions: Versions::default(),
            mute: Mute::default(),
        }
    }
}

impl Pilot {
    pub(crate) fn take_database(&mut self, mut state: DatabaseState) {
        // Gossip wakes a coordinator for its peers' databases, but not for its own.
        if let Some(leading) = &mut self.leadership {
            let old = &self.member.database;
            leading.poked |= state.phase != old.phase
                || embedded::has_changed(old, &state)
                || state.schema_agreed != old.schema_agreed
                || state.factors != old.factors
                || state.ring != old.ring;
        }
        // A ring that stays the same stays the very same: it is told again with each report, and compared with each other.
        if state.ring == self.member.database.ring {
            state.ring = self.member.database.ring.take();
        }
        self.member.database = state;
    }

    /// A member whose data has vanished would crash for as long as its pod lives. Once it is stopped, it is replaced.
    pub(crate) fn take_volume(&mut self, now: Timestamp, volume: VolumeState) {
        let is_wiped = self.setup.traits.reseeds && volume == VolumeState::Empty && self.has_crashed_as_member();
        self.member.volume = Some(volume);
        if is_wiped && !self.leaving && !self.is_ending() && self.may_try_to_drain(now) {
            let effect = self.local_effect(LocalAct::DrainAndStop);
            self.out.push(effect);
        }
    }

    /// Whether the launcher waits to restart a member that has served. A new member's volume may well be empty.
    fn has_crashed_as_member(&self) -> bool {
        let Some(status) = &self.member.launcher else { return false };
        let has_served = status.permission.as_ref().is_some_and(|permission| permission.identity.is_some());
        has_served && matches!(status.process, ProcessState::Backoff { .. })
    }

    pub(crate) fn take_launcher(&mut self, now: Timestamp, status: Option<LauncherStatus>) {
        let began = status.as_ref().is_some_and(|s| s.terminating)
            && !self.member.launcher.as_ref().is_some_and(|s| s.terminating);
        // Whether the pod ends is read anew for each life of the launcher: it may have been too young to hear of it.
        let life = |status: &Option<LauncherStatus>| status.as_ref().map(|status| status.life);
        if status.is_some() && life(&status) != life(&self.member.launcher) {
            self.learning.pod_read = false;
            self.learning.end_known = false;
            self.local.forget_life();
        }
        self.member.pod_ends = status.as_ref().map_or(self.member.pod_ends, |s| s.terminating);
        let has_run = !self.is_held() && status.as_ref().is_some_and(|status| status.starts > 0);
        self.member.launcher = status;
        if has_run && self.is_held() {
            // That was found before the start. Until the next inspection, it would make the member count as lost.
            self.member.volume.take_if(|volume| *volume == VolumeState::Empty);
        }
        if !self.is_held() {
            self.local.pauses.forget(Chore::Start);
        }
        if began {
            let before = self.member.launcher.as_ref().and_then(|status| status.terminating_for).unwrap_or_default();
            self.local.began_to_end(now.minus(before.into()));
            self.poke(now);
        }
    }
}
