//! Joins, promotions and removals.

use derive_more::Display;
use protocol::id::DatabaseIdentity;

/// An entry of etcd's member list, as one member sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The member's ID in hexadecimal.
    pub id: DatabaseIdentity,
    /// Where its peers reach it.
    pub peer_url: String,
    /// Whether it has ever started. From then on it must keep its log.
    pub started: bool,
    /// Whether it has no vote yet.
    pub is_learner: bool,
    /// Whether the observer is connected to it. True for the observer itself.
    pub is_up: bool,
}

impl Member {
    /// A voter that has started and is up. Assign the fields that differ.
    pub fn new(id: DatabaseIdentity, peer_url: String) -> Self {
        Self { id, peer_url, started: true, is_learner: false, is_up: true }
    }
}

/// A change of the member list.
#[derive(Debug, Clone, PartialEq, Eq, Display)]
pub enum Call {
    /// Add a learner with this peer URL.
    #[display("add a learner at {_0}")]
    AddLearner(String),
    /// Make this learner a voter.
    #[display("promote the learner {_0}")]
    Promote(DatabaseIdentity),
    /// Remove this member.
    #[display("remove the member {_0}")]
    Remove(DatabaseIdentity),
}

/// What a procedure does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Nothing is left to do.
    Done,
    /// Make this call, then read the list again.
    Call(Call),
    /// No call is safe now, for this reason.
    Refuse(String),
}

/// The next step for a member without a log, before it starts. `members` must come from a majority.
///
/// It is done when the list has an entry at `peer_url` that has never started.
pub fn join(members: &[Member], peer_url: &str) -> Next {
    if let Some(own) = members.iter().find(|member| member.peer_url == peer_url) {
        return match own {
            // An earlier attempt added it, and perhaps never got the answer.
            Member { started: false, is_learner: true, .. } => Next::Done,
            Member { is_learner: true, .. } => Next::Call(Call::Remove(own.id.clone())),
            // Under that ID it would forget its votes, and entries that it has acknowledged.
            Member { id, .. } => Next::Refuse(format!("the voter {id} is still listed at {peer_url}")),
        };
    }
    match members.iter().find(|member| member.is_learner) {
        Some(other) if other.is_up => Next::Refuse(format!("the learner {} has not been promoted yet", other.id)),
        // Members join one at a time, so that join was given up.
        Some(other) => Next::Call(Call::Remove(other.id.clone())),
        None => match members.iter().find(|member| !member.is_up) {
            Some(down) => Next::Refuse(format!("the voter {} is down", down.id)),
            None => Next::Call(Call::AddLearner(peer_url.to_owned())),
        },
    }
}

/// The next step to make a member a voter. etcd refuses the call until the learner has caught up.
pub fn promote(members: &[Member], id: &DatabaseIdentity) -> Next {
    match members.iter().find(|member| member.id == *id) {
        Some(member) if member.is_learner => Next::Call(Call::Promote(id.clone())),
        Some(_) => Next::Done,
        None => Next::Refuse(format!("{id} is not a member")),
    }
}

/// The next step to remove a member, whether it is up or lost. `members` must come from a majority.
pub fn remove(members: &[Member], id: &DatabaseIdentity) -> Next {
    let Some(member) = members.iter().find(|member| member.id == *id) else { return Next::Done };
    let remaining: Vec<&Member> = members.iter().filter(|other| other.id != *id && !other.is_learner).collect();
    let up = remaining.iter().filter(|other| other.is_up).count();
    if !member.is_learner && up * 2 <= remaining.len() {
        return Next::Refuse(format!("only {up} of the {} other voters are up, which is no majority", remaining.len()));
    }
    Next::Call(Call::Remove(id.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(name: &str) -> DatabaseIdentity {
        DatabaseIdentity::new(name)
    }

    fn voter(name: &str) -> Member {
        Member::new(id(name), format!("http://{name}"))
    }

    fn down(name: &str) -> Member {
        Member { is_up: false, ..voter(name) }
    }

    #[test]
    fn join_adds_a_learner_once() {
        let add = Next::Call(Call::AddLearner("http://b".to_owned()));
        assert_eq!(join(&[voter("a")], "http://b"), add);
        let added = Member { started: false, is_learner: true, ..down("b") };
        assert_eq!(join(&[voter("a"), added], "http://b"), Next::Done);
    }

    #[test]
    fn member_without_its_log_never_starts_under_its_old_id() {
        let learner = Member { is_learner: true, ..down("b") };
        assert_eq!(join(&[voter("a"), learner], "http://b"), Next::Call(Call::Remove(id("b"))));
        assert!(matches!(join(&[voter("a"), down("b"), voter("c")], "http://b"), Next::Refuse(_)));
    }

    #[test]
    fn no_learner_is_added_while_a_voter_is_down() {
        let next = join(&[voter("a"), voter("b"), down("c")], "http://d");
        assert_eq!(next, Next::Refuse("the voter c is down".to_owned()));
    }

    #[test]
    fn only_a_learner_that_is_down_gives_way() {
        let learner = Member { is_learner: true, ..voter("b") };
        assert!(matches!(join(&[voter("a"), learner.clone()], "http://c"), Next::Refuse(_)));
        let abandoned = Member { is_up: false, ..learner };
        assert_eq!(join(&[voter("a"), abandoned], "http://c"), Next::Call(Call::Remove(id("b"))));
    }

    #[test]
    fn removal_leaves_a_majority() {
        let members = [voter("a"), voter("b"), down("c")];
        assert_eq!(remove(&members, &id("c")), Next::Call(Call::Remove(id("c"))));
        assert!(matches!(remove(&members, &id("b")), Next::Refuse(_)));
        assert!(matches!(remove(&[voter("a")], &id("a")), Next::Refuse(_)));
        assert_eq!(remove(&members, &id("d")), Next::Done);
    }
}
