//! Which secondary is asked to stand for election when the primary's process has died.

use super::member::{Member, State, Votes};
use protocol::id::DatabaseIdentity;
use std::cmp::Reverse;

/// The secondaries that can follow `dead`, best first. Empty if another member is the primary, or no majority is left.
///
/// The election is MongoDB's, so an outdated view only costs time: voters refuse a candidate that is behind them.
pub fn successors<'a>(members: &'a [Member], dead: &DatabaseIdentity) -> Vec<&'a Member> {
    let others = || members.iter().filter(|member| member.id != *dead);
    let votes = Votes { all: Votes::of(members).all, healthy: Votes::of(others()).healthy };
    if !votes.have_majority() || others().any(|member| member.state == State::Primary) {
        return Vec::new();
    }
    let mut candidates: Vec<&Member> =
        others().filter(|member| member.standing.is_electable() && member.state == State::Secondary).collect();
    candidates.sort_by_key(|member| Reverse(member.applied));
    candidates
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{falls_behind, id, voters, voters_and};
    use super::super::member::{OpTime, Standing};
    use super::*;

    fn ids(members: &[Member]) -> Vec<DatabaseIdentity> {
        successors(members, &id(0)).into_iter().map(|member| member.id.clone()).collect()
    }

    #[test]
    fn newest_entry_of_the_newest_term_goes_first() {
        let mut members = voters(3);
        falls_behind(&mut members[1]);
        assert_eq!(ids(&members), [id(2), id(1)]);
        members[1].applied = Some(OpTime::new(2, 1_799_999_000, 1));
        assert_eq!(ids(&members), [id(1), id(2)]);
    }

    #[test]
    fn member_that_cannot_win_is_not_asked() {
        assert_eq!(ids(&voters_and(2, Standing::Passive, State::Secondary)), [id(1)]);
        assert!(ids(&voters_and(2, Standing::Voter, State::Down)).is_empty());
        assert!(ids(&voters_and(2, Standing::Voter, State::Primary)).is_empty());
    }
}
