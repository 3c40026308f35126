//! Decides which pilot applies the declared users and objects of a database without a primary, and what a restore withholds.

use crate::pilot::state::{MemberState, StateDocument};
use policies::assess::activity::{Activity, RestorePhase, Running};
use protocol::database::DatabasePhase;
use protocol::view::Liveness;

impl StateDocument {
    /// Whether this pilot applies them: the coordinator if its member serves, or else the first member that does.
    ///
    /// Two pilots can briefly both believe so, which is harmless because they write the same.
    pub fn is_applier(&self) -> bool {
        let Some(coordinator) = &self.coordinator else { return false };
        let serving = self.members.iter().filter(|member| serves(member)).map(|member| &member.name);
        serving.min_by_key(|name| (**name != coordinator.pilot, *name)) == Some(&self.me.name)
    }
}

/// A member also counts as not serving while it is kept unready for a restore, even a cancelled one.
fn serves(member: &MemberState) -> bool {
    let Some(report) = &member.report else { return false };
    member.liveness == Liveness::Live
        && report.database.phase == DatabasePhase::Serving
        && report.jobs.backup.as_ref().is_none_or(|backup| !backup.restoring)
}

/// What a pass may apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// An application must not start on missing data, and a restore may be replacing the users.
    Nothing,
    /// A new object would invalidate a restore's plan, but a leaked password cannot wait for its approval.
    Users,
    /// No restore is in the way.
    Everything,
}

impl Scope {
    /// What these activities allow.
    pub fn beside(running: &Running) -> Self {
        let mut scope = Self::Everything;
        for activity in running.activities() {
            let Activity::Restore(phase) = activity else { continue };
            scope = scope.min(match phase {
                RestorePhase::Awaited | RestorePhase::Switching => Self::Nothing,
                RestorePhase::Queued | RestorePhase::Staging | RestorePhase::Approval | RestorePhase::Incomplete => {
                    Self::Users
                }
            });
        }
        scope
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_restore_withholds_entries() {
        let drill = Running::default().with(Activity::Drill);
        assert_eq!(Scope::beside(&drill), Scope::Everything);
        let staging = Running::default().with(Activity::Restore(RestorePhase::Staging));
        assert_eq!(Scope::beside(&staging), Scope::Users);
        assert_eq!(Scope::beside(&staging.with(Activity::Restore(RestorePhase::Awaited))), Scope::Nothing);
    }
}
