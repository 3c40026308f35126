//! What decisions know about the database, beside the [`ObservedState`].

use super::resize::ResizeRefusal;
use super::wording::Wording;
use super::{DatabaseRules, DatabaseTraits, ObservedState};
use protocol::admin::{AdminReport, MemberRole};
use protocol::factors::Factors;
use protocol::health::{HealthReports, MemberHealth, VolumeCondition};
use protocol::id::{PilotName, Uid};
use protocol::primary::RoleLabel;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

/// The database's family, and what its pilots report in neutral terms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatabaseFacts {
    /// The family.
    pub traits: &'static DatabaseTraits,
    /// The last admin report that each pilot sent. For a pilot that sends none, it is derived from its main report if possible.
    pub admin: BTreeMap<PilotName, Arc<AdminReport>>,
    /// The role label of each pod that has one.
    pub labels: BTreeMap<PilotName, RoleLabel>,
    /// The pods whose role label could not be written a moment ago, and why.
    pub labels_refused: BTreeMap<Uid, String>,
    /// The volumes and commits of the reachable members.
    pub health: HealthReports,
    /// For how long each member that is down has been so.
    pub down_for: BTreeMap<PilotName, Duration>,
    /// The replication factor of each keyspace, if the coordinator's own database serves.
    pub factors: Option<Factors>,
    /// For how long each pod that terminates or is being decommissioned has been out of the Services.
    pub(crate) out_of_service_for: BTreeMap<PilotName, Duration>,
    /// The pods that are not ready, and so in no Service.
    pub(crate) unready: BTreeSet<PilotName>,
    /// The pod whose pilot has just restarted, while it may still be in no Service.
    pub(crate) returning_to_service: Option<PilotName>,
    /// The last resize of each pod, if the API server has not accepted it.
    pub(crate) resizes_refused: BTreeMap<Uid, ResizeRefusal>,
    /// For how many further evictions the coordinator has finished raising its PodDisruptionBudget. `None` in a preview or a test.
    pub(crate) budget_raised_for: Option<usize>,
}

impl DatabaseFacts {
    /// The facts of a cluster whose pilots have sent no admin report.
    pub fn new(traits: &'static DatabaseTraits) -> Self {
        Self {
            traits,
            admin: BTreeMap::new(),
            labels: BTreeMap::new(),
            labels_refused: BTreeMap::new(),
            health: HealthReports::new(),
            down_for: BTreeMap::new(),
            factors: None,
            out_of_service_for: BTreeMap::new(),
            unready: BTreeSet::new(),
            returning_to_service: None,
            resizes_refused: BTreeMap::new(),
            budget_raised_for: None,
        }
    }
}

/// A [`ObservedState`] with its [`DatabaseFacts`]. Queries that depend on the database take this.
pub(crate) struct Observed<'a> {
    world: &'a ObservedState,
    pub(crate) database: &'a DatabaseFacts,
    /// The reports that follow from the pilots' main reports, derived on first use.
    derived: OnceCell<BTreeMap<PilotName, AdminReport>>,
}

impl<'a> Observed<'a> {
    pub(crate) fn new(world: &'a ObservedState, database: &'a DatabaseFacts) -> Self {
        Self { world, database, derived: OnceCell::new() }
    }

    pub(crate) fn traits(&self) -> &'static DatabaseTraits {
        self.database.traits
    }

    pub(crate) fn database_rules(&self) -> &'static dyn DatabaseRules {
        self.database.traits.rules
    }

    pub(crate) fn wording(&self) -> &'static Wording {
        self.database_rules().wording()
    }

    /// The admin report of a live pilot.
    pub(crate) fn admin(&self, name: &PilotName) -> Option<&AdminReport> {
        self.live_report(name)?;
        let derived = self.derived.get_or_init(|| derive(self.world, self.database));
        derived.get(name).or_else(|| self.database.admin.get(name).map(Arc::as_ref))
    }

    /// The health report of a live pilot.
    pub(crate) fn health(&self, name: &PilotName) -> Option<&MemberHealth> {
        let health = self.database.health.get(name)?;
        self.live_report(name).and(Some(health))
    }

    /// The condition of a member's volume.
    pub(crate) fn volume_condition(&self, name: &PilotName) -> VolumeCondition {
        self.health(name).map_or(VolumeCondition::Unknown, |health| health.volume)
    }

    /// The admin reports of all live pilots, in order of name.
    pub(crate) fn admin_reports(&self) -> impl Iterator<Item = (&PilotName, &AdminReport)> {
        self.pilots.keys().filter_map(|name| Some((name, self.admin(name)?)))
    }

    /// Whether this member reports that it is the elected one.
    pub(crate) fn is_leader(&self, name: &PilotName) -> bool {
        self.admin(name).is_some_and(|report| report.role == Some(MemberRole::Primary))
    }

    /// Whether the cluster serves all of its data. `None` if no member can tell, as without an elected leader.
    ///
    /// A member's view may lag, so the worst one counts.
    pub(crate) fn available(&self) -> Option<bool> {
        self.admin_reports().filter_map(|(_, report)| report.available).min()
    }
}

impl Deref for Observed<'_> {
    type Target = ObservedState;

    fn deref(&self) -> &ObservedState {
        self.world
    }
}

/// Such a pilot sends an admin report only to raise conditions, and leaves its other fields empty.
fn derive(world: &ObservedState, database: &DatabaseFacts) -> BTreeMap<PilotName, AdminReport> {
    let mut derived = BTreeMap::new();
    for (name, pilot) in &world.pilots {
        if let Some(mut report) = AdminReport::derived_facts(&pilot.report.database) {
            if let Some(sent) = database.admin.get(name) {
                report.conditions.extend(sent.conditions.clone());
            }
            derived.insert(name.clone(), report);
        }
    }
    derived
}
