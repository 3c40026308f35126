//! The maintenance of a replica set. Each name includes its subject, so that a late command cannot hit another.

use super::member::{Member, Standing, primary};
use super::membership::{is_abandoned, next_standing};
use super::upgrade::Line;
use protocol::id::DatabaseIdentity;
use protocol::named_call::{Maintenance, MaintenanceScope};

const GIVE_VOTE: &str = "give-vote-";
const REMOVE_ABANDONED: &str = "remove-abandoned-";
const SET_UP_USERS: &str = "set-up-users";
const FINALIZE: &str = "set-fcv-";

/// A piece of maintenance. The primary makes the call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Task {
    /// Follow [`admit`](super::membership::admit) for this member.
    GiveVote(DatabaseIdentity),
    /// Follow [`remove_abandoned`](super::membership::remove_abandoned) for this member.
    RemoveAbandoned(DatabaseIdentity),
    /// Create the pilot's user, or give it the password in its Secret.
    SetUpUsers,
    /// Set the FCV to this line, if [`may_finalize`](super::upgrade::may_finalize) allows it.
    Finalize(Line),
}

impl Task {
    /// The task with this name.
    pub fn parse(name: &str) -> Option<Self> {
        if name == SET_UP_USERS {
            return Some(Self::SetUpUsers);
        }
        if let Some(id) = name.strip_prefix(GIVE_VOTE) {
            return Some(Self::GiveVote(DatabaseIdentity::new(id)));
        }
        if let Some(id) = name.strip_prefix(REMOVE_ABANDONED) {
            return Some(Self::RemoveAbandoned(DatabaseIdentity::new(id)));
        }
        Line::parse(name.strip_prefix(FINALIZE)?).map(Self::Finalize)
    }

    /// Its entry in an admin report.
    pub fn maintenance(&self) -> Maintenance {
        match self {
            Self::GiveVote(id) => Maintenance::new(
                format!("{GIVE_VOTE}{id}"),
                MaintenanceScope::Cluster,
                format!("a vote is free: giving it to the member {id}"),
            ),
            Self::RemoveAbandoned(id) => Maintenance::new(
                format!("{REMOVE_ABANDONED}{id}"),
                MaintenanceScope::Cluster,
                format!("removing the member {id}, which is down and has not finished its join"),
            ),
            Self::SetUpUsers => Maintenance::new(
                SET_UP_USERS,
                MaintenanceScope::Cluster,
                "the pilot's user is missing or has another password: setting it up from its Secret",
            ),
            Self::Finalize(line) => Maintenance::new(
                format!("{FINALIZE}{line}"),
                MaintenanceScope::Irreversible,
                format!("setting the feature compatibility version to {line}"),
            ),
        }
    }
}

/// The next change that the primary's configuration needs between operations.
pub(super) fn of_members(members: &[Member]) -> Option<Task> {
    let primary = primary(members)?;
    // A joining member is admitted by its own operation.
    let gets_vote = |member: &&Member| {
        member.standing != Standing::Joining
            && next_standing(members, member).is_some()
            && member.has_caught_up(primary)
    };
    if let Some(member) = members.iter().find(gets_vote) {
        return Some(Task::GiveVote(member.id.clone()));
    }
    let abandoned = members.iter().find(|member| is_abandoned(member))?;
    Some(Task::RemoveAbandoned(abandoned.id.clone()))
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{id, voters_and};
    use super::super::member::State;
    use super::*;

    #[test]
    fn every_task_is_read_back_from_its_name() {
        let line = Line::parse("8.0").expect("a version");
        for task in [Task::GiveVote(id(7)), Task::RemoveAbandoned(id(7)), Task::SetUpUsers, Task::Finalize(line)] {
            assert_eq!(Task::parse(&task.maintenance().name), Some(task));
        }
    }

    #[test]
    fn free_vote_goes_only_to_a_healthy_spare() {
        let task = |count, standing, state| of_members(&voters_and(count, standing, state));
        assert_eq!(task(6, Standing::Spare, State::Secondary), Some(Task::GiveVote(id(6))));
        assert_eq!(task(7, Standing::Spare, State::Secondary), None);
        assert_eq!(task(6, Standing::Spare, State::Down), None);
        assert_eq!(task(6, Standing::NonVoter, State::Secondary), None);
        assert_eq!(task(6, Standing::Joining, State::Secondary), None);
        assert_eq!(task(6, Standing::Joining, State::Down), Some(Task::RemoveAbandoned(id(6))));
    }
}
