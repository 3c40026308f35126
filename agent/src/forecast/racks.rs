//! What a plan says and assumes about `rollout.by: rack`.

use super::{Action, Run};
use policies::plan::Reason;
use policies::world::ObservedState;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::rack_restart::RackRestart;

/// Precedes the cause in the coordinator's reason for a restart.
const GOES_ALONE: &str = "It goes alone: ";
const BY_RACK: &str = "with `rollout.by: rack`, a rack restarts at once where the database's placement allows it";
const PLACEMENT_UNKNOWN: &str = "not every pilot reports its rack now, so the plan cannot tell which members go \
                                 together. A pilot reports it only while that policy is in effect";
const NO_RACKS: &str = "this database has no racks, so its members restart one at a time despite `rollout.by: rack`";

/// Why a pod is evicted, as the end of a step's description.
pub(super) fn eviction_purpose(seen: &ObservedState, name: &PilotName) -> String {
    let purpose = "to apply the new pod template";
    if let Some(facts) = &seen.record
        && let Some(restart) = RackRestart::open_in(&facts.record)
        && restart.includes(&facts.record, name)
    {
        return format!("{purpose}, together with {} more of rack {}", restart.pods.len(), restart.rack);
    }
    purpose.to_owned()
}

impl Run {
    /// Brings back the members that a running restart has evicted beside the one that it names.
    pub(super) fn finish_evictions_of_rack(&mut self, seen: &ObservedState) {
        let Some(facts) = &seen.record else { return };
        let Some(restart) = RackRestart::open_in(&facts.record) else { return };
        for (name, old) in &restart.pods {
            let pod = seen.pods.get(name);
            let is_evicted = pod.is_none_or(|pod| pod.terminating || pod.object.uid != *old);
            let is_stuck = pod.is_some_and(|pod| pod.stuck.is_some());
            let phase = seen.live_report(name).map(|report| report.database.phase);
            let is_returning = matches!(phase, None | Some(DatabasePhase::Starting | DatabasePhase::Draining));
            if is_evicted && is_returning && !is_stuck {
                self.restart(seen, name, &eviction_purpose(seen, name));
            }
        }
    }

    /// Says how the policy applies to the planned restarts.
    pub(super) fn note_rollout_by_rack(&mut self) {
        let restarts = self.steps.iter().any(|step| step.action == Action::Restart);
        let cluster = &mut self.cluster;
        if !restarts || !cluster.world.policy.rollout.is_by_rack() {
            return;
        }
        if cluster.world.traits.has_primary {
            cluster.notes.push(NO_RACKS.to_owned());
            return;
        }
        cluster.notes.push(BY_RACK.to_owned());
        let Some(facts) = &cluster.world.record else { return };
        let health = &cluster.world.health;
        let reports_rack = |name: &PilotName| health.get(name).is_some_and(|report| report.placement.is_some());
        if !facts.record.members.keys().all(reports_rack) {
            cluster.notes.push(PLACEMENT_UNKNOWN.to_owned());
        }
    }

    /// Repeats why the coordinator restarts a member without its rack, once for each cause.
    pub(super) fn note_single_restart(&mut self, reason: &Reason) {
        let Some((_, why)) = reason.fact.split_once(GOES_ALONE) else { return };
        let note = format!("a member restarts alone: {why}");
        let cluster = &mut self.cluster;
        if !cluster.world.traits.has_primary && !cluster.notes.contains(&note) {
            cluster.notes.push(note);
        }
    }
}
