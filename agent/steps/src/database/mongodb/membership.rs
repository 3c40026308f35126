//! Joins, votes and removals.
//!
//! Each function takes the primary's view, and returns at most one change. The caller sends that with the next version of the
//! configuration that it has read, so MongoDB refuses it if another change came first.

use super::member::{Member, Standing, State, Votes, primary};
use policies::database::mongodb::MOST_VOTERS;
use protocol::id::DatabaseIdentity;
use std::fmt;

/// MongoDB's limit for the size of a replica set.
const MOST_MEMBERS: usize = 50;

/// The primary's configuration, with the members' states as it sees them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaSet {
    /// All entries, including arbiters.
    pub members: Vec<Member>,
    /// The `commitmentStatus`: no member with an older configuration can be elected any more.
    pub is_committed: bool,
}

impl ReplicaSet {
    /// A view with these members.
    pub fn new(members: Vec<Member>, is_committed: bool) -> Self {
        Self { members, is_committed }
    }

    fn find(&self, id: &DatabaseIdentity) -> Option<&Member> {
        self.members.iter().find(|member| member.id == *id)
    }

    /// A change that is not committed can still be undone by an election, so nothing builds on it.
    fn once_committed(&self, next: Next) -> Next {
        if self.is_committed {
            return next;
        }
        Next::Wait("the last change of the configuration has not reached a majority yet".to_owned())
    }
}

/// A change of the configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Add an entry with this `_id` and host, as [`Standing::Joining`].
    Add(DatabaseIdentity, String),
    /// Set this member's `votes`, `priority` and tag.
    Set(DatabaseIdentity, Standing),
    /// Remove this member.
    Remove(DatabaseIdentity),
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Add(_, host) => write!(f, "add {host} without a vote"),
            Self::Set(id, standing) if standing.votes() => write!(f, "give the member {id} a vote"),
            Self::Set(id, _) => write!(f, "admit the member {id} without a vote"),
            Self::Remove(id) => write!(f, "remove the member {id}"),
        }
    }
}

/// What a procedure does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Nothing is left to do.
    Done,
    /// Make this call, then read the configuration again.
    Call(Call),
    /// Read it again in a moment, for this reason.
    Wait(String),
    /// No call is safe, for this reason.
    Refuse(String),
}

/// The next step for a member without complete data, before it starts under `id` at `host`.
pub fn join(set: &ReplicaSet, id: &DatabaseIdentity, host: &str) -> Next {
    let call = match set.members.iter().find(|member| member.host.eq_ignore_ascii_case(host)) {
        // MongoDB finds its own entry by the host alone. As a voter, it could elect a member that lacks acknowledged writes.
        Some(listed) if listed.standing != Standing::Joining => {
            return Next::Refuse(format!("{host} is still listed as the member {}, which had data", listed.id));
        }
        Some(listed) if listed.id == *id => return set.once_committed(Next::Done),
        // An attempt on an earlier volume left it.
        Some(listed) => Call::Remove(listed.id.clone()),
        None if set.find(id).is_some() => return Next::Refuse(format!("another host is listed as the member {id}")),
        None if set.members.len() >= MOST_MEMBERS => {
            return Next::Refuse(format!("a replica set has at most {MOST_MEMBERS} members"));
        }
        None => Call::Add(id.clone(), host.to_owned()),
    };
    set.once_committed(Next::Call(call))
}

/// Whether a member without complete data may start under `id` at `host`. It changes nothing.
pub fn may_start_empty(set: &ReplicaSet, id: &DatabaseIdentity, host: &str) -> bool {
    join(set, id, host) == Next::Done
}

/// The next step to end a member's join, or to give it a vote that has become free.
pub fn admit(set: &ReplicaSet, id: &DatabaseIdentity) -> Next {
    let Some(member) = set.find(id) else { return Next::Refuse(format!("{id} is not a member")) };
    let Some(standing) = next_standing(&set.members, member) else { return set.once_committed(Next::Done) };
    if !primary(&set.members).is_some_and(|primary| member.has_caught_up(primary)) {
        return Next::Wait(format!("{} has not caught up with the primary", member.host));
    }
    set.once_committed(Next::Call(Call::Set(id.clone(), standing)))
}

/// The standing that this member gets once it has caught up. `None` if it keeps its own.
pub(super) fn next_standing(members: &[Member], member: &Member) -> Option<Standing> {
    let is_vote_free = Votes::of(members).all < MOST_VOTERS;
    let has_arbiter = members.iter().any(|member| member.standing == Standing::Arbiter);
    match member.standing {
        // With an arbiter's vote, the new voter could be elected before it has the writes that the primary alone acknowledged.
        Standing::Joining | Standing::Spare if is_vote_free && has_arbiter => Some(Standing::NewVoter),
        Standing::Joining | Standing::Spare if is_vote_free => Some(Standing::Voter),
        Standing::Joining => Some(Standing::Spare),
        Standing::NewVoter => Some(Standing::Voter),
        Standing::Spare | Standing::Voter | Standing::Passive | Standing::NonVoter | Standing::Arbiter => None,
    }
}

/// The next step to remove a member, whether it is up or lost.
pub fn remove(set: &ReplicaSet, id: &DatabaseIdentity) -> Next {
    let Some(member) = set.find(id) else { return set.once_committed(Next::Done) };
    if member.state == State::Primary {
        return Next::Refuse(format!("{} is the primary, and must step down first", member.host));
    }
    let remaining = Votes::of(set.members.iter().filter(|other| other.id != *id));
    if member.standing.votes() && !remaining.have_majority() {
        let Votes { all, healthy } = remaining;
        return Next::Refuse(format!("only {healthy} of the {all} other voters are healthy, which is no majority"));
    }
    set.once_committed(Next::Call(Call::Remove(id.clone())))
}

/// The next step to remove the entry of an abandoned join. A member that has come up or joined since then stays.
pub fn remove_abandoned(set: &ReplicaSet, id: &DatabaseIdentity) -> Next {
    if set.find(id).is_some_and(is_abandoned) { remove(set, id) } else { Next::Done }
}

/// Whether this is a joining member that is down. It is abandoned if no join is open.
pub(super) fn is_abandoned(member: &Member) -> bool {
    member.standing == Standing::Joining && member.state == State::Down
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{falls_behind, host, id, member, voters, voters_and};
    use super::*;

    fn committed(members: Vec<Member>) -> ReplicaSet {
        ReplicaSet::new(members, true)
    }

    fn sets(number: usize, standing: Standing) -> Next {
        Next::Call(Call::Set(id(number), standing))
    }

    #[test]
    fn join_adds_the_member_once() {
        assert_eq!(join(&committed(voters(1)), &id(1), &host(1)), Next::Call(Call::Add(id(1), host(1))));
        let added = committed(voters_and(1, Standing::Joining, State::Down));
        assert!(may_start_empty(&added, &id(1), &host(1)));
        assert_eq!(join(&added, &id(9), &host(1)), Next::Call(Call::Remove(id(1))));
        assert!(matches!(join(&added, &id(1), &host(2)), Next::Refuse(_)));
    }

    #[test]
    fn empty_member_never_starts_at_the_host_of_a_full_member() {
        for standing in [Standing::Voter, Standing::NewVoter, Standing::Passive, Standing::Spare, Standing::NonVoter] {
            let set = committed(voters_and(2, standing, State::Down));
            for own in [id(2), id(9)] {
                assert!(matches!(join(&set, &own, &host(2).to_uppercase()), Next::Refuse(_)), "{standing:?}");
            }
        }
    }

    #[test]
    fn nothing_builds_on_an_uncommitted_configuration() {
        let set = ReplicaSet::new(voters_and(2, Standing::Joining, State::Secondary), false);
        for next in [join(&set, &id(2), &host(2)), admit(&set, &id(2)), remove(&set, &id(1)), remove(&set, &id(9))] {
            assert!(matches!(next, Next::Wait(_)), "{next:?}");
        }
    }

    #[test]
    fn only_a_secondary_that_has_caught_up_gets_a_vote() {
        let mut set = committed(voters_and(2, Standing::Joining, State::Startup2));
        assert!(matches!(admit(&set, &id(2)), Next::Wait(_)));
        set.members[2].state = State::Secondary;
        assert_eq!(admit(&set, &id(2)), sets(2, Standing::Voter));
        falls_behind(&mut set.members[2]);
        assert!(matches!(admit(&set, &id(2)), Next::Wait(_)));
        assert_eq!(admit(&set, &id(1)), Next::Done);
    }

    #[test]
    fn eighth_member_votes_only_after_a_voter_has_left() {
        let mut set = committed(voters_and(7, Standing::Joining, State::Secondary));
        assert_eq!(admit(&set, &id(7)), sets(7, Standing::Spare));
        set.members[7].standing = Standing::Spare;
        assert_eq!(admit(&set, &id(7)), Next::Done);
        set.members.remove(3);
        assert_eq!(admit(&set, &id(7)), sets(7, Standing::Voter));
    }

    #[test]
    fn beside_an_arbiter_the_vote_comes_before_the_priority() {
        let mut set = committed(voters_and(1, Standing::Arbiter, State::Arbiter));
        set.members.push(member(2, Standing::Joining, State::Secondary));
        assert_eq!(admit(&set, &id(2)), sets(2, Standing::NewVoter));
        set.members[2].standing = Standing::NewVoter;
        assert_eq!(admit(&set, &id(2)), sets(2, Standing::Voter));
    }

    #[test]
    fn removal_leaves_a_primary_and_a_majority() {
        let set = committed(voters_and(2, Standing::Voter, State::Recovering));
        assert_eq!(remove(&set, &id(2)), Next::Call(Call::Remove(id(2))));
        assert!(matches!(remove(&set, &id(1)), Next::Refuse(_)));
        assert!(matches!(remove(&committed(voters(3)), &id(0)), Next::Refuse(_)));
        assert_eq!(remove(&committed(voters(2)), &id(1)), Next::Call(Call::Remove(id(1))));
        assert_eq!(remove(&set, &id(9)), Next::Done);
    }

    #[test]
    fn late_removal_of_an_abandoned_join_spares_a_member() {
        let next = |standing, state| remove_abandoned(&committed(voters_and(2, standing, state)), &id(2));
        assert_eq!(next(Standing::Joining, State::Down), Next::Call(Call::Remove(id(2))));
        assert_eq!(next(Standing::Joining, State::Startup2), Next::Done);
        assert_eq!(next(Standing::Voter, State::Down), Next::Done);
    }
}
