//! The new pods of a scale-out that cannot start, for example because no node has room for them.
//!
//! They hold no member, but a PodDisruptionBudget counts them as unavailable. That would block every rollout and node drain.

use super::stranger::strangers;
use crate::world::{PodFacts, World};
use protocol::id::PilotName;
use protocol::internal::spares::vacancies;
use protocol::record::ClusterRecord;

/// This field of the cluster state tells later coordinators that the budget may have been raised for such pods.
const NOTED: &str = "hadStuckPods";

/// How many there are. A pod whose volume may hold data of the cluster is not one of them.
pub(crate) fn count(world: &World, record: &ClusterRecord) -> usize {
    let may_have_data = |name: &PilotName| {
        record.members.contains_key(name)
            || record.given_up.contains_key(name)
            || record.abandoned.contains_key(name)
            || record.intent.as_ref().is_some_and(|intent| intent.kind.subject().name == *name)
            || vacancies(record).contains_key(name)
    };
    let is_stuck = |pod: &PodFacts| pod.untouched && pod.stuck.is_some();
    let stuck = world.pods.iter().filter(|(name, pod)| is_stuck(pod) && world.declares(name) && !may_have_data(name));
    let count = stuck.count();
    if count > 0 && strangers(world, record).is_empty() { count } else { 0 }
}

/// Whether the cluster state says that there have been any.
pub(crate) fn are_noted(record: &ClusterRecord) -> bool {
    record.later.contains_key(NOTED)
}

/// Makes it say so.
pub(crate) fn note(record: &mut ClusterRecord) {
    record.later.insert(NOTED.to_owned(), true.into());
}
