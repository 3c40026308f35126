//! The first size of a set that was made without one.
//!
//! A tool that keeps every field it has ever written writes the size back with each of its changes, and so undoes what
//! people and autoscalers did. So a chart leaves the size out; Kubernetes then makes the set with one pod, and this rule
//! says, once for each set, how many it shall have. Pure.

use derive_more::Display;
use policies::world::share;
use protocol::record::ClusterState;

/// The annotation of a set that tells its first size: the rule has been applied.
pub const FIRST_SIZE: &str = "pilotmesh.io/first-size";
/// The annotation with the replica count that a StatefulSet had before the chart stopped it.
pub const STOPPED_SIZE: &str = "pilotmesh.io/size-before-stop";

/// The set as it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetSeen {
    /// Its name.
    pub name: String,
    /// How many pods it is told to have.
    pub replicas: u32,
    /// The ordinal of its first pod.
    pub start: u32,
    /// When it was made, as the API wrote it.
    pub made: String,
    /// What [`FIRST_SIZE`] says on it.
    pub marked: Option<String>,
}

/// The record of the cluster, where there is one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordSeen {
    /// When it was made, as the API wrote it.
    pub made: String,
    /// What it says.
    pub record: ClusterState,
}

/// What is to be done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FirstSize {
    /// It was given before.
    Given(String),
    /// This is the size. Never fewer than there are.
    Give {
        /// Of the cluster.
        members: u32,
        /// Of its first set.
        pods: u32,
        /// Why.
        why: Why,
    },
}

/// Where a first size comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display)]
pub enum Why {
    /// No cluster was here before.
    #[display("this is a new cluster, so the requested member count applies")]
    Asked,
    /// The cluster was here before: its members come back.
    #[display("the cluster existed before, so the member count comes from its state ConfigMap")]
    Recorded,
    /// Somebody has asked for as many already, or more.
    #[display("it already had at least that many replicas")]
    Already,
}

/// How many members a cluster shall have whose first set has just been made, and how many pods that set, of so many racks.
pub fn first_size(set: &SetSeen, record: Option<&RecordSeen>, members: u32, racks: usize) -> FirstSize {
    if let Some(marked) = &set.marked {
        return FirstSize::Given(marked.clone());
    }
    let recorded = record.and_then(|seen| {
        let (own, further): (Vec<_>, Vec<_>) = seen.record.members.keys().partition(|pod| pod.set() == set.name);
        let pods = own.iter().filter_map(|pod| pod.ordinal()).max()?.checked_sub(set.start)?.saturating_add(1);
        let size = pods.saturating_add(u32::try_from(further.len()).ok()?);
        // A younger record was made by the pilots of this very set, perhaps while it had but one pod. Where it names more members
        // than are asked for, the set was larger once: somebody has replaced it as a whole, and its mark with it.
        (seen.made < set.made || size > members).then_some((size, pods, Why::Recorded))
    });
    let (members, pods, why) = recorded.unwrap_or((members, share(members, racks, 0), Why::Asked));
    let why = if members <= set.replicas { Why::Already } else { why };
    FirstSize::Give { members: members.max(set.replicas), pods: pods.max(set.replicas), why }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::epoch::Epoch;
    use protocol::id::{ClusterId, DatabaseIdentity, PilotName, Uid};
    use protocol::record::MemberRecord;

    fn set(replicas: u32) -> SetSeen {
        SetSeen { name: "s".into(), replicas, start: 0, made: "2026-01-02T00:00:00Z".into(), marked: None }
    }

    fn gives(members: u32, why: Why) -> FirstSize {
        FirstSize::Give { members, pods: members, why }
    }

    fn record(made: &str, ordinals: &[u32]) -> RecordSeen {
        let member = |ordinal: &u32| {
            let member =
                MemberRecord { claim: Uid::new("claim"), identity: DatabaseIdentity::new(format!("host-{ordinal}")) };
            (PilotName::parse(&format!("s-{ordinal}")).unwrap(), member)
        };
        RecordSeen {
            made: made.to_owned(),
            record: ClusterState::of_members(ClusterId::new("c"), Epoch(1), ordinals.iter().map(member).collect()),
        }
    }

    #[test]
    fn a_new_cluster_gets_what_was_asked_for_and_one_that_was_here_before_its_members() {
        assert_eq!(first_size(&set(1), None, 3, 1), gives(3, Why::Asked));
        let before = |ordinals: &[u32]| record("2026-01-01T00:00:00Z", ordinals);
        assert_eq!(first_size(&set(1), Some(&before(&[0, 1, 2, 3])), 3, 1), gives(4, Why::Recorded));
        assert_eq!(first_size(&set(1), Some(&before(&[0, 1])), 3, 1), gives(2, Why::Recorded));
        assert_eq!(first_size(&set(1), Some(&before(&[1])), 3, 1), gives(2, Why::Recorded), "up to the highest");
        assert_eq!(first_size(&set(1), Some(&before(&[])), 3, 1), gives(3, Why::Asked), "founding was cut off");
        let later = SetSeen { start: 5, ..set(1) };
        assert_eq!(first_size(&later, Some(&before(&[5, 6])), 3, 1), gives(2, Why::Recorded));
    }

    #[test]
    fn a_record_that_the_sets_own_pilots_made_meanwhile_does_not_count() {
        let meanwhile = record("2026-01-02T00:00:05Z", &[0]);
        assert_eq!(first_size(&set(1), Some(&meanwhile), 3, 1), gives(3, Why::Asked));
    }

    #[test]
    fn a_set_that_was_replaced_as_a_whole_gets_back_the_members_that_it_was_scaled_to() {
        let scaled = record("2026-01-02T00:00:05Z", &[0, 1, 2, 3, 4, 5]);
        assert_eq!(first_size(&set(1), Some(&scaled), 3, 1), gives(6, Why::Recorded));
    }

    #[test]
    fn the_first_of_several_racks_gets_its_share_or_its_own_members_and_the_cluster_all() {
        assert_eq!(first_size(&set(1), None, 4, 3), FirstSize::Give { members: 4, pods: 2, why: Why::Asked });
        let mut before = record("2026-01-01T00:00:00Z", &[0, 1]);
        let member = before.record.members.values().next().unwrap().clone();
        before.record.members.extend((0..3).map(|n| (PilotName::parse(&format!("s-b-{n}")).unwrap(), member.clone())));
        assert_eq!(
            first_size(&set(1), Some(&before), 3, 2),
            FirstSize::Give { members: 5, pods: 2, why: Why::Recorded }
        );
    }

    #[test]
    fn it_is_given_once_and_never_makes_the_set_smaller() {
        let given = SetSeen { marked: Some("3".into()), ..set(1) };
        assert_eq!(first_size(&given, None, 3, 1), FirstSize::Given("3".into()));
        assert_eq!(first_size(&set(5), None, 3, 1), gives(5, Why::Already));
    }
}
