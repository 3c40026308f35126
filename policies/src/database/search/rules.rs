//! The answers of a search cluster to the questions of shared decisions.

use super::reports::{health, needed_by, reports, search_of};
use super::{WORDING, conditions, roles};
use crate::assess::availability;
use crate::plan::Rule;
use crate::policy::automation::Measure;
use crate::world::rules::{ConditionCheck, CopyRule, HealthCondition, Objection, SecondMember};
use crate::world::traits::Predicted;
use crate::world::wording::Wording;
use crate::world::{DatabaseRules, DocumentStatus, ObservedState};
use protocol::admin::{AdminReport, Goal};
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::report::DatabaseReport;
use protocol::search::{SearchReport, holds_data};

/// A dedicated cluster manager rejects all logins without a data node, because OpenSearch keeps its users in an index.
static FIRST_DATA_NODE: SecondMember = SecondMember {
    is_awaited: |first| first.search.as_ref().is_some_and(|search| search.awaits_data_node),
    fits: |world, name| holds_data(roles::of_set(world, name.set())),
    noun: "data node",
    why: "has no data role: starting a data node for its security index",
    if_none_fits: "its security index needs a data node: add a pool with the `data` role",
};

pub(super) struct SearchRules;

impl DatabaseRules for SearchRules {
    fn measures(&self) -> &'static [Measure] {
        &[
            Measure::HeapPercent,
            Measure::Connections,
            Measure::SharedConnections,
            Measure::Hotspot,
            Measure::RequestLatency,
            Measure::Queued,
            Measure::Rejections,
            Measure::ReadLatency,
            Measure::WriteLatency,
            Measure::Shards,
        ]
    }

    fn copies(&self, _members: usize) -> CopyRule {
        CopyRule::Never("the servers have stored the original's snapshot repository, and their shards may disagree")
    }

    fn wording(&self) -> &'static Wording {
        &WORDING
    }

    fn second_member(&self) -> Option<&'static SecondMember> {
        Some(&FIRST_DATA_NODE)
    }

    fn voters<'a>(&self, world: &ObservedState, record: &'a ClusterState) -> Vec<&'a PilotName> {
        roles::managers(world, record).collect()
    }

    fn roles(&self, world: &ObservedState, set: &str) -> protocol::search::Roles {
        roles::of_set(world, set).clone()
    }

    fn holds_data(&self, world: &ObservedState, set: &str) -> bool {
        roles::gets_shards(roles::of_set(world, set))
    }

    fn shortfall(&self, world: &ObservedState, record: &ClusterState, size: &dyn Fn(&str) -> u32) -> Option<Objection> {
        roles::shortfall(world, record, size)
    }

    /// Without the list of members, a new node would get shards before it is recorded.
    fn membership_objection(&self, world: &ObservedState, record: &ClusterState) -> Option<Objection> {
        if !reports(world).any(|(name, _, search)| search.unlisted && record.members.contains_key(name)) {
            return None;
        }
        let why = "waiting for the list of members to be written to the cluster settings";
        Some((Rule::ExclusionsCleared, why.to_owned()))
    }

    fn autoscaling_objection(&self, world: &ObservedState) -> Option<String> {
        let health = health(world)?;
        if health.relocating == 0 && health.initializing == 0 {
            return None;
        }
        Some("waiting until no shard is moving".to_owned())
    }

    fn drain_progress(&self, world: &ObservedState, name: &PilotName) -> Option<String> {
        let Some(search @ SearchReport { shards: Some(shards), .. }) = search_of(world, name) else {
            return Some("the drain waits until its node reports an elected cluster manager".to_owned());
        };
        if !search.draining {
            return None;
        }
        Some(match &search.drain_blocked {
            Some(why) => format!("the drain cannot finish: {why}"),
            None if *shards == 0 => "it holds no shards: waiting for the other members to recover theirs".to_owned(),
            None => format!("moving its shards to the other members, {shards} remaining"),
        })
    }

    /// A node cannot join a manager of a later major version, so the managers go last.
    fn restart_rank(&self, world: &ObservedState, name: &PilotName) -> usize {
        roles::restart_rank(world, name)
    }

    fn has_sole_role(&self, own: &DatabaseReport, peers: &[&DatabaseReport]) -> bool {
        let others: Vec<_> = peers.iter().filter_map(|peer| peer.search.as_ref()).map(|peer| &peer.roles).collect();
        own.search.as_ref().is_some_and(|own| roles::has_sole_role(&own.roles, &others))
    }

    /// A new hold on allocation would keep the last restarted member from getting its remaining replicas back.
    fn rollout_objection(&self, world: &ObservedState) -> Option<Objection> {
        if health(world)?.initializing == 0 {
            return None;
        }
        Some((Rule::RollInBudget, "waiting for shard recoveries to finish".to_owned()))
    }

    /// Only one manager-eligible member is down at a time, whatever `rollout.maxUnavailable` allows.
    fn disruption_objection(
        &self,
        world: &ObservedState,
        record: &ClusterState,
        name: &PilotName,
    ) -> Option<Objection> {
        if roles::managers(world, record).all(|manager| manager != name) {
            return None;
        }
        let unavailable = availability::away(world, record, Some(name));
        let why = roles::managers(world, record).find_map(|other| unavailable.get(other))?;
        Some((Rule::RolesKept, format!("{why}, and only one manager-eligible member is down at a time")))
    }

    fn why_indispensable(&self, world: &ObservedState, name: &PilotName) -> String {
        match needed_by(world, name) {
            Some(index) => format!("index {index} needs its copy on {name}: waiting for its replicas"),
            None => "the cluster is red or has no elected manager: no serving member is restarted".to_owned(),
        }
    }

    fn holds_last_copy(&self, world: &ObservedState, name: &PilotName) -> bool {
        needed_by(world, name).is_some()
    }

    /// Replica allocation is held, unless the node gets no shards or is out of the cluster anyway.
    fn needs_restart_preparation(&self, world: &ObservedState, name: &PilotName) -> bool {
        let Some(search) = search_of(world, name) else { return false };
        search.health.is_some() && roles::gets_shards(&search.roles) && !search.allocation_restricted
    }

    fn lacks_replicas(&self, world: &ObservedState) -> bool {
        health(world).is_some_and(|health| health.unassigned > 0)
    }

    fn unavailable_data_advice(&self, world: &ObservedState) -> String {
        let indices = health(world).map(|health| health.red_indices.join(", ")).unwrap_or_default();
        format!(
            "Indices without an active copy of some shard include [{indices}]. Restore the volume, or bring back the other \
             members that hold them. If you delete these indices instead, the replacement starts by itself. \
             To restore them from a backup, which needs all members, or to leave them red, first approve the replacement"
        )
    }

    fn conditions(&self) -> &'static [ConditionCheck] {
        &conditions::CHECKS
    }

    fn health_condition(&self, world: &ObservedState) -> Option<HealthCondition> {
        Some(conditions::healthy(world))
    }

    fn extend_status(&self, world: &ObservedState, status: &mut DocumentStatus) {
        status.search = Some(conditions::status(world));
    }

    fn predict(&self, event: Predicted<'_>, database: &mut DatabaseReport, _: Option<&mut AdminReport>) {
        let Some(search) = database.search.as_deref_mut() else { return };
        match event {
            Predicted::NewPod(pool) => {
                let roles = pool.map(|pool| pool.roles.clone()).unwrap_or_default();
                let health = search.health.take();
                *search = SearchReport { roles, health, shards: Some(0), ..SearchReport::default() };
            }
            Predicted::Serving => {
                search.allocation_restricted = false;
                search.due = vec![Goal::Drain];
                database.dispensable = Some(true);
            }
            Predicted::Reached(goal) => {
                search.due.retain(|due| *due != goal);
                if goal == Goal::PrepareRestart {
                    search.allocation_restricted = true;
                }
                if goal == Goal::Drain {
                    search.draining = true;
                    search.drained = search.drain_blocked.is_none();
                }
            }
            Predicted::Stopped => database.search = None,
        }
    }
}
