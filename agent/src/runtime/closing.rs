//! How long a member keeps its clients out, so that the log archive gets their last commits before a full restore.

use protocol::backup::Assignment;
use protocol::id::OperationId;
use protocol::job::JobsRecord;
use protocol::restore::RestoreStep;
use std::time::{Duration, Instant};

/// Somewhat longer than the coordinator waits for the last commits.
const CLOSED_FOR: Duration = Duration::from_secs(70);

/// A restore for which the cluster state has the members fence their clients.
pub(super) struct Closing {
    pub(super) task: OperationId,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The pilot learned of it at this time.
    Archiving(Instant),
    /// Without the API, the coordinator can neither go on nor call it off, and the clients must not wait for that.
    Expired,
    Switching,
    /// The server has stopped for the switch. The restored data must admit clients from its start.
    Stopped,
}

/// Whether this task is a restore that is about to switch. A pause can last, so it admits the clients again.
pub(super) fn is_at_switch(task: &Assignment) -> bool {
    let step = task.restore_step();
    step == Some(RestoreStep::Prepare) || step == Some(RestoreStep::Recheck) && !task.paused
}

impl Closing {
    /// The one that the cluster state has. `restoreFrom` has had the fence from the start, and only its end is left.
    pub(super) fn of(jobs: &JobsRecord, now: Instant) -> Option<Self> {
        if let Some(closing) = &jobs.protection.closing {
            return Some(Self { task: closing.task.clone(), stage: Stage::Archiving(now) });
        }
        let backups = jobs.backups.as_ref().filter(|backups| backups.awaits_restore)?;
        let task = &backups.task.as_ref()?.id;
        let step = jobs.backup_details.restore_of(task)?.step?;
        step.changes_data().then(|| Self { task: task.clone(), stage: Stage::Switching })
    }

    /// Takes in the coordinator's task, if one is known, and whether the member's server is stopped.
    pub(super) fn follow(&mut self, task: Option<&Assignment>, is_stopped: bool, now: Instant) {
        let has_begun = task.and_then(Assignment::restore_step).is_some_and(RestoreStep::changes_data);
        self.stage = match self.stage {
            Stage::Stopped => Stage::Stopped,
            _ if has_begun && is_stopped => Stage::Stopped,
            _ if has_begun => Stage::Switching,
            Stage::Archiving(since) if now.duration_since(since) > CLOSED_FOR => Stage::Expired,
            Stage::Archiving(_) | Stage::Expired | Stage::Switching => self.stage,
        };
    }

    /// `None` if this restore has no say.
    pub(super) fn wants_fence(&self, task: Option<&Assignment>) -> Option<bool> {
        match self.stage {
            Stage::Expired | Stage::Stopped => Some(false),
            Stage::Archiving(_) | Stage::Switching => {
                let is_own = |task: &Assignment| is_at_switch(task) && task.id == self.task;
                task.is_some_and(is_own).then_some(true)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::backup::BackupTask;
    use protocol::id::ClusterId;

    /// Whether the fence is wanted after each of these looks: the seconds so far, the step, and whether the server is stopped.
    fn fence_after(looks: &[(u64, Option<RestoreStep>, bool)]) -> Vec<Option<bool>> {
        let name = OperationId::new("restore-1");
        let start = Instant::now();
        let mut closing = Closing { task: name.clone(), stage: Stage::Archiving(start) };
        let mut wanted = Vec::new();
        for (seconds, step, is_stopped) in looks {
            let task = step.map(|step| Assignment {
                id: name.clone(),
                part: step.part(),
                cluster: ClusterId::new("c"),
                work: BackupTask::replace(""),
                step: step.step(),
                started: 0,
                member: None,
                members: 1,
                paused: false,
            });
            closing.follow(task.as_ref(), *is_stopped, start + Duration::from_secs(*seconds));
            wanted.push(closing.wants_fence(task.as_ref()));
        }
        wanted
    }

    #[test]
    fn fence_lasts_until_the_old_server_has_stopped() {
        let switch = Some(RestoreStep::Prepare);
        let looks =
            [(1, Some(RestoreStep::Recheck), true), (99, switch, false), (100, switch, true), (101, switch, false)];
        assert_eq!(fence_after(&looks), [Some(true), Some(true), Some(false), Some(false)]);
    }

    #[test]
    fn fence_ends_without_a_coordinator_unless_the_switch_has_begun() {
        assert_eq!(fence_after(&[(9, None, false), (71, None, false)]), [None, Some(false)]);
        assert_eq!(fence_after(&[(9, Some(RestoreStep::Prepare), false), (71, None, false)]), [Some(true), None]);
    }
}
