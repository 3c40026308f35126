//! What decisions know about the policy's rules, and what rules have left on the StatefulSets.

use super::{ObservedState, PoolSize, SetFacts};
use crate::policy::automation::{Members, Outcome, Step};
use derive_more::Display;
use protocol::load_history::LoadHistory;
use std::collections::BTreeMap;
use std::time::Duration;

/// The annotation of a StatefulSet that holds a [`Scaled`].
pub const SCALED_BY_RULE: &str = "pilotmesh.io/scaled-by-rule";
/// The annotation with a digest of the bounds and rules under which that size was chosen. 0.4.0 ignores it.
pub const SCALED_UNDER: &str = "pilotmesh.io/scaled-under";
/// The annotation of a StatefulSet with the size that a rule has grown its PVCs to.
pub const GROWN_BY_RULE: &str = "pilotmesh.io/grown-by-rule";
/// The annotation with the time of that growth, so that the cooldown outlasts a coordinator.
pub const GROWN_AT: &str = "pilotmesh.io/grown-at";

/// The state of the policy's rules.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RuleFacts {
    /// The outcome of each rule, by name.
    pub outcomes: BTreeMap<String, Outcome>,
    /// How long the coordinator has seen no operation, cleanup or pending change of size.
    pub members_settled_for: Duration,
    /// How long no PVC has been expanded.
    pub volumes_settled_for: Duration,
    /// What follows from the learned load.
    pub forecast: ForecastFacts,
}

/// What `scale.target.learn` asks for. The default asks for nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ForecastFacts {
    /// The size whose joins must start now.
    pub add_up_to: u32,
    /// The size below which no rule removes members, because they are needed now or soon.
    pub keep: u32,
    /// The history with what the coordinator has learned, if the cluster state lacks some of that.
    pub history: Option<LoadHistory>,
}

impl RuleFacts {
    /// The time that counts towards the cooldown of this step.
    pub(crate) fn settled_for(&self, world: &ObservedState, step: &Step) -> Duration {
        match step {
            Step::AddCpu(_) | Step::RemoveCpu(_) => world.since_annotated(|set| set.cpu_changed_at),
            Step::Grow(_) => self.volumes_settled_for,
            Step::Add(_) | Step::AtLeast(_) | Step::Forecast | Step::Remove(_) | Step::Condition(_) => {
                self.members_settled_for
            }
        }
    }
}

/// What a StatefulSet says about automatic changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SetAutomation {
    /// The annotation [`SCALED_BY_RULE`].
    pub scaled: Option<Scaled>,
    /// The annotation [`SCALED_UNDER`].
    pub scaled_under: Option<String>,
    /// The annotation [`GROWN_BY_RULE`], in bytes.
    pub grown: Option<u64>,
    /// The annotation [`GROWN_AT`], in Unix seconds.
    pub grown_at: Option<u64>,
    /// The annotation [`CPU_BY_RULE`](super::resize::CPU_BY_RULE) as it is written, because an invalid one is removed.
    pub cpu_by_rule: Option<String>,
    /// The annotation [`CPU_CHANGED_AT`](super::resize::CPU_CHANGED_AT), in Unix seconds.
    pub cpu_changed_at: Option<u64>,
    /// The autoscaler or deployment tool that sets its replica count, if one does.
    pub size_owner: Option<SizeOwner>,
    /// The size in the cluster resource, before [`ObservedState::apply_rule_sizes`] replaced it.
    pub declared: Option<u32>,
}

/// What would set a size back that a rule has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SizeOwner {
    /// This autoscaler.
    Autoscaler(String),
    /// The deployment tool with this name as a field manager.
    FieldManager(String),
    /// The manifest that `kubectl apply` got last.
    AppliedManifest,
}

/// A rule's change of size, written `3 to 4`.
///
/// With a cluster resource, `from` is the size in its spec, and `to` takes its place as [`Scaled::overrides`] says. The spec
/// is never written, so a GitOps tool sees no drift. Without a resource, `from` is the previous replica count: if it comes back, something
/// has reverted the change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display)]
#[display("{from} to {to}")]
pub struct Scaled {
    /// The size before.
    pub from: u32,
    /// The size that the rule chose.
    pub to: u32,
}

impl Scaled {
    /// Parses the annotation.
    pub fn parse(text: &str) -> Option<Self> {
        let (from, to) = text.split_once(" to ")?;
        Some(Self { from: from.parse().ok()?, to: to.parse().ok()? })
    }

    /// Whether the rule's size applies while the spec has this one: it is unchanged, or was raised but is still the smaller.
    /// Raising the size in the spec must not remove members.
    pub fn overrides(self, declared: u32) -> bool {
        declared == self.from || (self.from..self.to).contains(&declared)
    }
}

impl ObservedState {
    /// The time since the latest time in this annotation of the StatefulSets. One in the future comes from a wrong clock, and holds nothing up.
    pub(crate) fn since_annotated(&self, time: fn(&SetAutomation) -> Option<u64>) -> Duration {
        let age = |set: &SetFacts| self.clock?.checked_sub(time(&set.automation)?);
        self.sets().filter_map(age).min().map_or(Duration::MAX, Duration::from_secs)
    }

    /// Replaces the sizes in the cluster resource with those that rules have chosen. Call it once, before any decision.
    pub fn apply_rule_sizes(&mut self) {
        self.size_adopted_pools();
        let apply = |set: &mut SetFacts, size: &mut u32| {
            set.automation.declared = Some(*size);
            *size = set.automation.scaled.filter(|scaled| scaled.overrides(*size)).map_or(*size, |scaled| scaled.to);
        };
        if self.racks.fixed_total().is_some() {
            for set in self.racks.sets.values_mut().chain([&mut self.set]) {
                if let Some(PoolSize::Fixed(size)) =
                    self.racks.pools.get_mut(&set.object.name).map(|pool| &mut pool.size)
                {
                    apply(set, size);
                }
            }
        } else if let Some(size) = self.document.as_mut().and_then(|document| document.size.as_mut()) {
            apply(&mut self.set, size);
        } else if let Some(size) = self.annotated_size() {
            self.set.automation.declared = Some(size);
        }
    }

    /// The recorded members with their current reports, for rules to be evaluated on.
    pub fn member_reports(&self) -> Box<Members<'_>> {
        let names = self.record.iter().flat_map(|facts| facts.record.members.keys());
        names.map(|name| (name, self.live_report(name).map(|report| &report.database))).collect()
    }
}
