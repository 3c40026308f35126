//! Whether a member that was killed for its slow volume stays out of the cluster. If it returned, every write would wait for it again.

use super::response::Peer;
use crate::policy::health::{FailoverMode, HealthPolicy};
use protocol::health::VolumeCondition;
use std::time::Duration;

/// How long a majority of the voters gets to elect a leader. Until then, no member can tell whether all data is served.
const ELECTION: Duration = Duration::from_secs(30);

/// The member that is out.
#[derive(Debug, Clone, Copy)]
pub struct Absence {
    /// The condition of its volume.
    pub volume: VolumeCondition,
    /// Whether it votes in the database's elections.
    pub is_voter: bool,
    /// Whether it has a role that no serving peer has.
    pub has_sole_role: bool,
    /// Whether the others serve all data, by the worst of their reports. `None` if none can tell.
    pub is_all_served: Option<bool>,
    /// The time since they last reported that they do.
    pub unconfirmed_for: Duration,
}

/// Whether the member's server remains stopped. `peers` are all other members, reachable or not.
pub fn may_stay_out(own: Absence, peers: &[Peer<'_>], policy: &HealthPolicy) -> bool {
    if !own.volume.is_sick() || own.has_sole_role || policy.failover == FailoverMode::Manual {
        return false;
    }
    let members = peers.len() + 1;
    let sick_members = peers.iter().filter_map(|peer| peer.health).filter(|health| health.volume.is_sick()).count() + 1;
    if sick_members * 2 > members {
        return false;
    }
    let voters = peers.iter().filter(|peer| peer.is_voter).count() + usize::from(own.is_voter);
    let serving_voters = peers.iter().filter(|peer| peer.is_voter && peer.is_serving).count();
    let may_be_electing = serving_voters * 2 > voters && own.unconfirmed_for < ELECTION;
    own.is_all_served.unwrap_or(may_be_electing)
}

#[cfg(test)]
mod tests {
    use super::*;
    use VolumeCondition::{Ok, Slow};
    use protocol::health::MemberHealth;
    use protocol::id::PilotName;

    const OUT: Absence = Absence {
        volume: Slow,
        is_voter: true,
        has_sole_role: false,
        is_all_served: Some(true),
        unconfirmed_for: Duration::ZERO,
    };

    /// There are two peers on such volumes, of which `serving` serve.
    fn stays_out(own: Absence, volume: VolumeCondition, serving: usize, failover: FailoverMode) -> bool {
        let name = PilotName::parse("orders-1").expect("a pod name");
        let health = MemberHealth { volume, ..MemberHealth::default() };
        let peers = [0, 1].map(|index: usize| Peer {
            name: &name,
            health: Some(&health),
            is_serving: index < serving,
            is_voter: true,
            is_caught_up: false,
            is_last_resort: false,
        });
        may_stay_out(own, &peers, &HealthPolicy { failover, ..HealthPolicy::default() })
    }

    #[test]
    fn member_returns_if_it_recovers_is_needed_or_is_no_worse() {
        let electing = Absence { is_all_served: None, ..OUT };
        for (own, others, serving, expected) in [
            (OUT, Ok, 2, true),
            (electing, Ok, 2, true),
            (electing, Ok, 1, false),
            (Absence { unconfirmed_for: ELECTION, ..electing }, Ok, 2, false),
            (Absence { is_all_served: Some(false), ..OUT }, Ok, 2, false),
            (Absence { volume: Ok, ..OUT }, Ok, 2, false),
            (Absence { has_sole_role: true, ..OUT }, Ok, 2, false),
            (OUT, Slow, 2, false),
        ] {
            assert_eq!(
                stays_out(own, others, serving, FailoverMode::Automatic),
                expected,
                "{own:?}, {others}, {serving}"
            );
        }
    }

    #[test]
    fn manual_mode_brings_the_member_back() {
        assert!(!stays_out(OUT, Ok, 2, FailoverMode::Manual));
    }
}
