//! The keyspaces that lose their quorum with one member. Pure.

use crate::datacenters::view::View;
use crate::replication::{AUTH, Replication, is_system};
use crate::rows::Keyspace;
use protocol::database::RingStatus;
use protocol::tolerance::Underreplicated;
use std::collections::BTreeSet;
use std::time::Duration;

/// The fewest replicas of which a quorum can spare one.
const ENOUGH: u32 = 3;
/// The pilots raise the factor of the roles by themselves, once the ring has stopped growing.
const ROLES_RAISED_WITHIN: Duration = Duration::from_mins(10);

/// What the probes of one process have seen of the ring's size.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    members: usize,
    since: Duration,
}

impl Watch {
    /// The keyspace with the fewest replicas. The factors of the `declared` ones are the user's choice.
    ///
    /// `now` is any clock that does not go back.
    pub(crate) fn find(
        &mut self,
        view: &View,
        declared: &BTreeSet<String>,
        has_passwords: bool,
        now: Duration,
    ) -> Option<Underreplicated> {
        let members = view.local().filter(|node| node.status != RingStatus::Joining).count();
        if members != self.members {
            *self = Self { members, since: now };
        }
        let roles_matter = has_passwords && now.saturating_sub(self.since) >= ROLES_RAISED_WITHIN;
        let matters = |name: &str| {
            if name == AUTH {
                return roles_matter;
            }
            !is_system(name) && !name.starts_with("pilotmesh_") && !declared.contains(name)
        };
        let keyspaces = view.keyspaces.iter().filter(|keyspace| matters(&keyspace.name));
        let counted = keyspaces.filter_map(|keyspace| Some((copies(keyspace, &view.own)?, keyspace.name.as_str())));
        let (copies, name) = counted.min().filter(|(copies, _)| *copies < ENOUGH)?;
        Some(Underreplicated { name: format!("keyspace {name}"), copies, remedy: remedy(name, view) })
    }
}

/// The highest factor in this datacenter of the users' keyspaces and the roles.
///
/// `system_distributed` and `system_traces` ask for three and two replicas in a ring of any size, and no client depends on them.
pub(crate) fn needed_replicas(view: &View) -> u32 {
    let is_needed = |name: &str| name == AUTH || !(is_system(name) || name.starts_with("pilotmesh_"));
    let needed = view.keyspaces.iter().filter(|keyspace| is_needed(&keyspace.name));
    needed.filter_map(|keyspace| Replication::of(keyspace).factor_in(&view.own)).max().unwrap_or(1)
}

/// The replicas in all datacenters. `None` unless this one has some.
fn copies(keyspace: &Keyspace, datacenter: &str) -> Option<u32> {
    match Replication::of(keyspace) {
        Replication::Simple(replicas) => (replicas > 0).then_some(replicas),
        Replication::PerDatacenter(factors) => factors.contains_key(datacenter).then(|| factors.values().sum()),
        Replication::Local | Replication::Unknown => None,
    }
}

/// The pilots change no keyspace of Cassandra's own, and none in a ring with other datacenters.
fn remedy(keyspace: &str, view: &View) -> String {
    if keyspace == AUTH || view.has_others() {
        return format!(
            "raise its factor to {ENOUGH} with `ALTER KEYSPACE`, one replica at a time, and after each run `nodetool repair \
             --full {keyspace}` on every member"
        );
    }
    format!("list it in `keyspaces` with `replicationFactor: {ENOUGH}` (docs/databases/cassandra/keyspaces.md)")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::datacenters::fixtures::{keyspace, simple, view};

    fn ring(members: usize, keyspaces: Vec<Keyspace>) -> View {
        View { keyspaces, ..view(&vec!["dc1"; members]) }
    }

    #[test]
    fn only_an_undeclared_keyspace_below_three_replicas_is_found() {
        let declared = BTreeSet::from(["chosen".to_owned()]);
        for (keyspace, expected) in [
            (simple("store", 1), Some(1)),
            (keyspace("store", &[("dc1", "2")]), Some(2)),
            (keyspace("store", &[("dc1", "3")]), None),
            (keyspace("store", &[("dc1", "1"), ("dc2", "3")]), None),
            (keyspace("store", &[("dc2", "1")]), None),
            (simple("chosen", 1), None),
            (simple("system_traces", 2), None),
            (simple("pilotmesh_staging", 1), None),
        ] {
            let view = ring(3, vec![simple("wide", 3), keyspace]);
            let found = Watch::default().find(&view, &declared, true, Duration::ZERO);
            assert_eq!(found.map(|found| found.copies), expected, "{:?}", view.keyspaces);
        }
    }

    #[test]
    fn single_member_needs_only_the_replicas_of_users_and_roles() {
        let needed = |other| needed_replicas(&ring(1, vec![simple("system_distributed", 3), other]));
        assert_eq!(needed(simple("system_traces", 2)), 1);
        assert_eq!(needed(keyspace("store", &[("dc1", "1"), ("dc2", "5")])), 1);
        assert_eq!(needed(simple("store", 3)), 3);
        assert_eq!(needed(simple(AUTH, 2)), 2);
    }

    #[test]
    fn roles_count_once_the_pilots_have_had_time_to_copy_them() {
        let mut watch = Watch::default();
        let mut is_found = |members: usize, has_passwords: bool, minutes: u64| {
            let view = ring(members, vec![simple(AUTH, 1)]);
            watch.find(&view, &BTreeSet::new(), has_passwords, Duration::from_mins(minutes)).is_some()
        };
        assert!(!is_found(3, true, 20));
        assert!(!is_found(4, true, 31));
        assert!(!is_found(4, false, 41));
        assert!(is_found(4, true, 41));
    }
}
