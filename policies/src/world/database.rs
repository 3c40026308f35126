//! What the observed state says about the database, in terms that fit every family.

use super::wording::Wording;
use super::{DatabaseRules, ObservedState, PodFacts};
use protocol::admin::{AdminReport, MemberRole};
use protocol::health::{MemberHealth, VolumeCondition};
use protocol::id::PilotName;
use protocol::primary::RoleLabel;
use std::collections::BTreeMap;
use std::sync::Arc;

impl ObservedState {
    /// Derives the admin reports that follow from the pilots' main reports. Call it after a change of `pilots` or `admin`,
    /// before any decision.
    pub fn derive_admin_reports(&mut self) {
        self.derived_admin = self.derived_reports();
    }

    /// Such a pilot sends an admin report only to raise conditions, and leaves its other fields empty.
    pub(crate) fn derived_reports(&self) -> BTreeMap<PilotName, AdminReport> {
        let mut derived = BTreeMap::new();
        for (name, pilot) in &self.pilots {
            if let Some(mut report) = AdminReport::derived_facts(&pilot.report.database) {
                if let Some(sent) = self.admin.get(name) {
                    report.conditions.extend(sent.conditions.clone());
                }
                derived.insert(name.clone(), report);
            }
        }
        derived
    }

    /// The role label of this pod.
    pub(crate) fn role_label(&self, name: &PilotName) -> Option<RoleLabel> {
        self.pods.get(name)?.role
    }

    /// Whether this pod exists, and is not ready.
    pub(crate) fn is_unready(&self, name: &PilotName) -> bool {
        self.pods.get(name).is_some_and(PodFacts::is_unready)
    }

    pub(crate) fn database_rules(&self) -> &'static dyn DatabaseRules {
        self.traits.rules
    }

    pub(crate) fn wording(&self) -> &'static Wording {
        self.database_rules().wording()
    }

    /// The admin report of a live pilot.
    pub(crate) fn admin(&self, name: &PilotName) -> Option<&AdminReport> {
        self.live_report(name)?;
        self.derived_admin.get(name).or_else(|| self.admin.get(name).map(Arc::as_ref))
    }

    /// The health report of a live pilot.
    pub(crate) fn health(&self, name: &PilotName) -> Option<&MemberHealth> {
        let health = self.health.get(name)?;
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
