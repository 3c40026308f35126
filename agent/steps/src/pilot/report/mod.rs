//! What this pilot says of itself.

pub(crate) mod overview;
mod progress;
pub mod state;

use super::Pilot;
use super::member::backups::AwaitedSteps;
use super::pause::Chore;
use crate::database::embedded;
use crate::decisions::Log;
use crate::decisions::heard::Heard;
use crate::effect::Effect;
use policies::election::Standing;
use protocol::database::{DatabasePhase, VolumeState};
use protocol::launcher::ProcessState;
use protocol::report::{About, DatabaseReport, MeshReport, Report, Role};
use protocol::time::Timestamp;
use protocol::view::View;
use std::time::Duration;

/// Shortest time between two publications, unless a step of a backup task has been assigned or finished.
pub const PUBLISH_AT_MOST: Duration = Duration::from_millis(100);

/// What the pilot keeps for gossip and for `/state`.
#[derive(Debug, Clone, Default)]
pub(super) struct Reporting {
    pub(super) log: Log,
    heard: Heard,
    pub(super) published: Option<Report>,
    published_at: Timestamp,
    published_steps: AwaitedSteps,
}

impl Reporting {
    pub(super) fn note_decisions_of_peers(&mut self, now: Timestamp, before: &View, view: &View) {
        // Both are sorted by name, and a lookup for each of a thousand peers would be too slow for every view.
        let mut known = before.live().peekable();
        for (name, peer, report) in view.live() {
            while known.next_if(|(other, _, _)| *other < name).is_some() {}
            let was_live =
                known.peek().is_some_and(|(other, old, _)| *other == name && old.generation == peer.generation);
            if !was_live {
                self.log.renew_ages(now);
            }
            self.heard.note(now, &report.why, was_live && !before.woken);
        }
    }
}

impl Pilot {
    /// Where the database stands, by the launcher and by itself.
    pub(crate) fn phase(&self) -> DatabasePhase {
        if self.local.join_retry.is_paused() && self.is_held() && !self.is_ending() {
            return DatabasePhase::JoinFailed;
        }
        let launcher = self.member.launcher.as_ref();
        let leaves = launcher.is_some_and(|s| s.leave.as_ref().is_some_and(|l| l.running));
        phase(launcher.map(|s| &s.process), self.member.database.phase, leaves)
    }

    /// What ranks it among the others.
    pub(crate) fn standing(&self) -> Standing<'_> {
        Standing {
            id: &self.setup.id,
            terminating: self.member.launcher.as_ref().is_some_and(|s| s.terminating),
            api: self.calls.api,
            phase: self.phase(),
        }
    }

    /// The report of this moment.
    pub(crate) fn report(&self, now: Timestamp) -> Report {
        let launcher = self.member.launcher.as_ref();
        let pod = &self.setup.pod;
        let process = launcher.map(|s| &s.process);
        let phase = self.phase();
        let admin_call_backs_off = !self.local.pauses.over(Chore::Administer, now);
        let coordinating = self.leadership.as_ref().filter(|l| l.is_valid(now) && !self.leaving);
        Report {
            about: About {
                pod: pod.clone(),
                claim: self.durable.claim.clone().filter(|_| self.claim_is_known()),
                cluster: self.durable.cluster.clone(),
                stream: self.setup.stream,
                http: self.setup.http,
                database: self.setup.database,
                client_port: self.setup.client_port,
                policy: self.setup.rules.hash.clone(),
                version: self.setup.version.clone(),
            },
            database: DatabaseReport {
                phase,
                identity: self.member.database.identity.clone().or_else(|| self.durable.identity.clone()),
                volume: self.volume_told(),
                version: self.member.database.version.clone(),
                pid: match process {
                    Some(
                        ProcessState::Running { pid, .. }
                        | ProcessState::Draining { pid }
                        | ProcessState::Stopping { pid },
                    ) => Some(*pid),
                    Some(ProcessState::Held | ProcessState::Backoff { .. } | ProcessState::Stopped) | None => None,
                },
                schema_agreed: self.member.database.schema_agreed,
                replication: self.member.database.replication,
                requires_login: self.member.database.requires_login,
                unreplicated: self.member.database.unreplicated,
                dispensable: self.member.database.dispensable,
                tombstones_kept: self.member.database.tombstones_kept,
                hangs: self.member.mute.hangs(now),
                streaming: self.member.database.streaming,
                load: self.member.database.load,
                disk: self.member.database.disk,
                traffic: self.member.database.traffic,
                starts: launcher.map_or(0, |s| s.starts),
                unintended_ends: launcher.map_or(0, |s| s.unintended_ends),
                terminating: launcher.is_some_and(|s| s.terminating),
                leave: launcher.and_then(|s| s.leave.as_ref()).map(|l| (l.operation.clone(), l.done)),
                failed_joins: self.failed_joins(),
                wants_start: self.wants_start(now),
                repair: self.repair_state(),
                versions: self.member.versions.clone(),
                search: embedded::to_publish(&self.member.database, launcher.is_some(), admin_call_backs_off),
            },
            ring: self.member.database.ring.clone(),
            mesh: MeshReport {
                promise: self.durable.promise.clone(),
                role: match coordinating {
                    Some(leading) => Role::Coordinator { epoch: leading.epoch, degraded: leading.degraded.clone() },
                    None => Role::Follower,
                },
                api: self.calls.api,
                ended: self.ended(),
                silent: self.silent(),
                obeyed: self.durable.last_accepted(pod),
                repair: coordinating.and_then(|l| l.repair.clone()),
                keys: Vec::new(),
            },
            overview: self.overview(now, coordinating.map(|leading| &leading.review)),
            operation: coordinating.and_then(|l| l.operation.clone()),
            why: coordinating.map_or_else(Vec::new, |_| self.reporting.log.briefs()),
            jobs: self.jobs_report(coordinating.and_then(|l| l.job.clone())),
        }
    }

    pub(crate) fn publish(&mut self, now: Timestamp) {
        // The steps of a restore wait for each other, and most take less time than this pause.
        let steps = self.awaited_backup_steps();
        let is_awaited = steps.is_ahead_of(&self.reporting.published_steps);
        if !is_awaited && now.since(self.reporting.published_at) < PUBLISH_AT_MOST {
            return;
        }
        self.reporting.published_steps = steps;
        let report = self.report(now);
        let admin = self.admin_report(now);
        let health_changed = self.update_published_health(now);
        if self.reporting.published.as_ref() == Some(&report) && self.admin.published == admin && !health_changed {
            return;
        }
        self.admin.published.clone_from(&admin);
        self.reporting.published = Some(report.clone());
        self.reporting.published_at = now;
        self.out.push(Effect::Publish { report: Box::new(report), admin: admin.map(Box::new) });
    }

    /// What lies on the volume; of data whose identity nobody knows, under which operation it was begun here.
    fn volume_told(&self) -> Option<VolumeState> {
        match (&self.member.volume, &self.durable.begun_under, &self.durable.identity) {
            (Some(VolumeState::HoldsUnknown), Some(operation), None) => Some(VolumeState::Begun(operation.clone())),
            (volume, _, _) => volume.clone(),
        }
    }
}

/// The launcher knows the process, the driver what it does: the phase is both together.
fn phase(process: Option<&ProcessState>, seen: DatabasePhase, leaving: bool) -> DatabasePhase {
    match process {
        // It may have ended with its launcher. Nobody else can tell whether a process is still there.
        None if seen == DatabasePhase::Left => seen,
        None => DatabasePhase::Unknown,
        Some(ProcessState::Held) => DatabasePhase::Held,
        Some(ProcessState::Stopped) => DatabasePhase::Stopped,
        Some(ProcessState::Backoff { crash_loop: true, .. }) => DatabasePhase::CrashLooping,
        Some(ProcessState::Backoff { .. }) => DatabasePhase::Restarting,
        Some(ProcessState::Draining { .. } | ProcessState::Stopping { .. }) => DatabasePhase::Draining,
        Some(ProcessState::Running { .. }) => match seen {
            // Its last step closes the clients' door, and then tells the others for a while that it has left.
            DatabasePhase::Serving | DatabasePhase::Starting | DatabasePhase::Unknown if leaving => {
                DatabasePhase::Leaving
            }
            DatabasePhase::Held | DatabasePhase::Stopped | DatabasePhase::Restarting | DatabasePhase::CrashLooping => {
                DatabasePhase::Starting
            }
            // Somebody else had it drained: it answers nobody, and does not stop by itself.
            DatabasePhase::Draining => DatabasePhase::Unresponsive,
            DatabasePhase::Unknown
            | DatabasePhase::Starting
            | DatabasePhase::Joining
            | DatabasePhase::Serving
            | DatabasePhase::Leaving
            | DatabasePhase::Left
            | DatabasePhase::Unresponsive
            | DatabasePhase::JoinFailed => seen,
        },
    }
}
