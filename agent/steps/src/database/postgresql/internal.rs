//! What the PostgreSQL driver needs of a voter beyond its public methods. **Unstable:** any release may change it.

use crate::database::postgresql::members::Address;
use crate::database::postgresql::voter::Voter;
use election::VoterId;

/// The address, with the name of its pod.
pub fn with_pod(address: Address, pod: &str) -> Address {
    Address { pod: Some(pod.to_owned()), ..address }
}

/// The name of a member's pod, or else its host or its ID.
pub fn name_of(voter: &Voter, member: VoterId) -> String {
    voter.name_of(member)
}

/// Whether a majority of the voters is running without a primary.
pub fn is_election_due(voter: &Voter) -> bool {
    voter.is_election_due()
}
