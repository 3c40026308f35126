//! Retries of a join that failed or crashed: count the failure, back off, delete what was received, start again.
//!
//! Data is deleted only under a start permission that names no host ID, which is one that was given to a member that has not served,
//! and only if the driver proves from the volume that the join did not finish. Without that proof a failed join is just restarted, and
//! a crash is left to the launcher.

use crate::durable::FailedJoins;
use crate::effect::{Effect, JoinCleanup, LocalAct, StartAs};
use crate::pilot::Pilot;
use crate::pilot::pause::{Chore, doubled};
use protocol::command::CommandName;
use protocol::database::DatabasePhase;
use protocol::id::OperationId;
use protocol::launcher::{LauncherStatus, ProcessState, StartPermission};
use protocol::time::{Millis, Timestamp};
use std::time::Duration;

/// The pause after the second failure. The first is retried at once, and each further one doubles the pause.
const FIRST_PAUSE: Duration = Duration::from_secs(30);
/// The longest pause. The failed process keeps running through it, so the other members keep hearing from it.
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
/// The longest pause after a crash. It is shorter because the other members count a stopped joiner as a replica that is down.
const LONGEST_PAUSE_STOPPED: Duration = Duration::from_secs(120);
/// A process this young has received nothing yet, so it can be stopped to clean up after the crash before it.
const JUST_STARTED: Millis = Millis(5_000);

/// The state of the retry in this pilot's process.
#[derive(Debug, Clone, Default)]
pub(crate) struct JoinRetry {
    stage: Stage,
    /// The launcher's start count at the last failure, and when that failure was first seen.
    failed: Option<(u64, Timestamp)>,
    /// The launcher's crash count when a crash was last looked into.
    crashes_seen: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Idle,
    /// This step is next.
    Due(JoinCleanup, Cause),
    /// The result of a step is outstanding.
    Running(Cause),
    /// The database is stopped, and starts again at this time.
    Paused(Timestamp),
}

/// Why the previous attempt ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// Streaming failed, and the process still runs.
    Failed,
    /// The process that the launcher started as this number crashed.
    Crashed(u64),
    /// The database is not running, for example in a new pod, and the coordinator has ordered the join again.
    Reordered,
}

impl JoinRetry {
    /// Whether a retry is in progress. Nothing else may start the database meanwhile.
    pub(crate) fn is_active(&self) -> bool {
        self.stage != Stage::Idle
    }

    /// Whether the database is stopped and backs off after a crashed join.
    pub(crate) fn is_paused(&self) -> bool {
        matches!(self.stage, Stage::Paused(_))
    }
}

/// The pause before the next attempt after this many failures.
fn pause_after(failures: u32, longest: Duration) -> Duration {
    failures.checked_sub(2).map_or(Duration::ZERO, |further| doubled(FIRST_PAUSE, further, longest))
}

/// The start number of the last process, if it crashed and no successor can have received anything yet.
fn crashed_start(status: &LauncherStatus) -> Option<u64> {
    match status.process {
        ProcessState::Backoff { .. } => Some(status.starts),
        ProcessState::Running { since, .. } if since <= JUST_STARTED && status.ends.last()?.unintended => {
            status.starts.checked_sub(1)
        }
        ProcessState::Running { .. }
        | ProcessState::Held
        | ProcessState::Draining { .. }
        | ProcessState::Stopping { .. }
        | ProcessState::Stopped => None,
    }
}

impl Pilot {
    /// Takes the next step of a retry, if one is due.
    pub(crate) fn retry_join(&mut self, now: Timestamp) {
        if self.leaving {
            return;
        }
        if self.local.join_retry.stage == Stage::Idle {
            self.notice_ended_attempt(now);
        }
        if !self.local.is_idle() || !self.local.pauses.over(Chore::Memory, now) || self.member.launcher.is_none() {
            return;
        }
        match self.local.join_retry.stage {
            Stage::Idle | Stage::Running(_) => {}
            Stage::Due(step, cause) => self.begin_step(step, cause),
            Stage::Paused(until) if now < until => {}
            Stage::Paused(_) => {
                self.local.join_retry.stage = Stage::Idle;
                let effects = self.start_effect(StartAs::Joiner);
                self.keep_then(effects);
            }
        }
    }

    /// Begins an ordered join on a volume that holds an earlier attempt of the same operation.
    pub(crate) fn clean_up_then_join(&mut self) -> Vec<Effect> {
        if self.own_permission().is_some() {
            // The launcher may start the database at any moment.
            return self.start_effect(StartAs::Joiner);
        }
        self.local.join_retry.stage = Stage::Running(Cause::Reordered);
        vec![self.local_effect(LocalAct::CleanUpJoin(JoinCleanup::Discard))]
    }

    /// Takes the result of a step.
    pub(crate) fn join_cleanup_ended(&mut self, now: Timestamp, step: JoinCleanup, succeeded: bool) {
        let Stage::Running(cause) = self.local.join_retry.stage else { return };
        self.local.join_retry.stage = match (step, succeeded, cause) {
            (JoinCleanup::Check, true, Cause::Crashed(start)) => {
                self.count_failed_join(start);
                Stage::Due(JoinCleanup::Stop, cause)
            }
            (JoinCleanup::Check, true, Cause::Failed | Cause::Reordered) => Stage::Due(JoinCleanup::Stop, cause),
            (JoinCleanup::Check, false, Cause::Failed) => {
                if self.join_has_failed() && !self.is_ending() {
                    let effect = self.local_effect(LocalAct::Restart);
                    self.out.push(effect);
                }
                Stage::Idle
            }
            (JoinCleanup::Check, false, Cause::Crashed(_) | Cause::Reordered) => Stage::Idle,
            (JoinCleanup::Stop, true, _) => Stage::Due(JoinCleanup::Discard, cause),
            // If the launcher stopped the database after all, the coordinator orders the join again.
            (JoinCleanup::Stop, false, _) => {
                self.local.pauses.failed(Chore::Restart, now);
                Stage::Idle
            }
            // The order could not be persisted, so it does not count.
            (JoinCleanup::Discard, false, Cause::Reordered) if !self.local.pauses.over(Chore::Memory, now) => {
                Stage::Idle
            }
            // Data that could not be deleted only costs space: the next attempt streams everything anyway.
            (JoinCleanup::Discard, _, Cause::Failed | Cause::Reordered) => Stage::Paused(now),
            (JoinCleanup::Discard, _, Cause::Crashed(_)) => {
                Stage::Paused(now.plus(pause_after(self.failed_join_count(), LONGEST_PAUSE_STOPPED)))
            }
        };
    }

    /// The join that was begun on this volume and how often it has failed, until the member serves.
    pub(crate) fn failed_joins(&self) -> Option<(OperationId, u32)> {
        let failed = self.durable.failed_joins.as_ref()?;
        let permission = self.member.launcher.as_ref().and_then(|status| status.permission.as_ref());
        let has_served = permission.is_some_and(|permission| permission.identity.is_some());
        let is_current = self.durable.begun_under.as_ref() == Some(&failed.operation);
        (is_current && !has_served).then(|| (failed.operation.clone(), failed.count))
    }

    fn notice_ended_attempt(&mut self, now: Timestamp) {
        let Some(status) = &self.member.launcher else { return };
        let (start, crashes, crashed) = (status.starts, status.unintended_ends, crashed_start(status));
        if self.join_has_failed() {
            // The last probe of the previous process may still be on its way.
            if !self.local.pauses.over(Chore::Restart, now) || !self.local.pauses.over(Chore::Memory, now) {
                return;
            }
            self.count_failed_join(start);
            let known = self.local.join_retry.failed.filter(|(failed, _)| *failed == start);
            let (_, since) = *self.local.join_retry.failed.insert(known.unwrap_or((start, now)));
            if self.local.is_idle() && now.since(since) >= pause_after(self.failed_join_count(), LONGEST_PAUSE) {
                self.local.pauses.accepted(Chore::Restart, now);
                self.local.join_retry.stage = Stage::Due(JoinCleanup::Check, Cause::Failed);
            }
        } else if let Some(start) = crashed
            && crashes != self.local.join_retry.crashes_seen
            && self.is_permitted_as_joiner()
        {
            self.local.join_retry.crashes_seen = crashes;
            self.local.join_retry.stage = Stage::Due(JoinCleanup::Check, Cause::Crashed(start));
        }
    }

    fn begin_step(&mut self, step: JoinCleanup, cause: Cause) {
        let act = match step {
            JoinCleanup::Check | JoinCleanup::Stop if self.is_permitted_as_joiner() => {
                Some(LocalAct::CleanUpJoin(step))
            }
            JoinCleanup::Check | JoinCleanup::Stop => self.join_has_failed().then_some(LocalAct::Restart),
            JoinCleanup::Discard => match self.own_permission() {
                None if self.is_held() => Some(LocalAct::CleanUpJoin(step)),
                Some(StartPermission { identity: Some(_), .. }) => None,
                // The launcher has not finished stopping it.
                None | Some(StartPermission { identity: None, .. }) => return,
            },
        };
        let goes_on = matches!(act, Some(LocalAct::CleanUpJoin(_)));
        self.local.join_retry.stage = if goes_on { Stage::Running(cause) } else { Stage::Idle };
        if let Some(act) = act {
            let effect = self.local_effect(act);
            self.out.push(effect);
        }
    }

    fn join_has_failed(&self) -> bool {
        self.runs() && self.member.database.phase == DatabasePhase::JoinFailed
    }

    fn own_permission(&self) -> Option<&StartPermission> {
        self.member.launcher.as_ref()?.permission.as_ref().filter(|permission| permission.pod == self.setup.pod)
    }

    /// Whether the launcher runs the database for the join that this pilot was ordered to begin, and it has not served.
    fn is_permitted_as_joiner(&self) -> bool {
        let Some(operation) = &self.durable.begun_under else { return false };
        let is_join = self.durable.has_accepted(operation, CommandName::Join, &self.setup.pod);
        let permits = |permission: &StartPermission| {
            permission.identity.is_none() && permission.begun_under.as_ref().is_none_or(|begun| begun == operation)
        };
        is_join && self.own_permission().is_some_and(permits)
    }

    fn failed_join_count(&self) -> u32 {
        self.failed_joins().map_or(0, |(_, count)| count)
    }

    /// Counts the failure of the process with this start number, once.
    fn count_failed_join(&mut self, start: u64) {
        let Some(operation) = self.durable.begun_under.clone() else { return };
        let earlier = self.durable.failed_joins.as_ref().filter(|failed| failed.operation == operation);
        if earlier.is_some_and(|failed| failed.last_start == start) {
            return;
        }
        let count = earlier.map_or(0, |failed| failed.count).saturating_add(1);
        self.durable.failed_joins = Some(FailedJoins { operation, count, last_start: start });
        self.keep_then(Vec::new());
    }
}
