//! Members for tests.

use super::member::{Member, OpTime, Standing, State};
use protocol::id::DatabaseIdentity;

pub(super) fn id(number: usize) -> DatabaseIdentity {
    DatabaseIdentity::new(number.to_string())
}

pub(super) fn host(number: usize) -> String {
    format!("orders-{number}:27017")
}

/// A member that has caught up.
pub(super) fn member(number: usize, standing: Standing, state: State) -> Member {
    let mut member = Member::new(id(number), host(number), standing, state);
    member.applied = Some(OpTime::new(1, 1_800_000_000, 1));
    member
}

/// Healthy voters, of which member 0 is the primary.
pub(super) fn voters(count: usize) -> Vec<Member> {
    let state = |number| if number == 0 { State::Primary } else { State::Secondary };
    (0..count).map(|number| member(number, Standing::Voter, state(number))).collect()
}

/// The same, and one more member.
pub(super) fn voters_and(count: usize, standing: Standing, state: State) -> Vec<Member> {
    let mut members = voters(count);
    members.push(member(count, standing, state));
    members
}

pub(super) fn falls_behind(member: &mut Member) {
    member.applied = Some(OpTime::new(1, 1_799_999_000, 1));
}
