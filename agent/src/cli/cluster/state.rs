//! A pilot's `/state`, as commands read it.

use crate::http::summary::admin::AdminView;
use crate::http::summary::ring::RingOverview;
use crate::http::summary::writes::Writes;
use protocol::admin::{AdminReport, AdminReports};
use protocol::health::MemberHealth;
use protocol::id::PilotName;
use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;
use steps::pilot::primary::status::PrimaryStatus;
use steps::pilot::state::StateDocument;

/// The state document, and the admin reports that travel beside it.
#[derive(Deserialize)]
#[serde(try_from = "Value")]
pub(in crate::cli) struct PilotState {
    pub(in crate::cli) document: StateDocument,
    pub(in crate::cli) admin: AdminReports,
    pub(in crate::cli) ring: Option<RingOverview>,
    pub(in crate::cli) writes: Writes,
}

impl PilotState {
    pub(in crate::cli) fn admin_view(&self) -> AdminView {
        AdminView::with_ring(&self.document, &self.admin, self.ring.clone()).with_writes(self.writes.clone())
    }
}

impl From<StateDocument> for PilotState {
    fn from(document: StateDocument) -> Self {
        Self { document, admin: AdminReports::new(), ring: None, writes: Writes::default() }
    }
}

impl TryFrom<Value> for PilotState {
    type Error = serde_json::Error;

    /// A report that this release cannot read is left out.
    fn try_from(json: Value) -> Result<Self, Self::Error> {
        let mut state = Self::from(StateDocument::deserialize(&json)?);
        for (name, report) in json["admin"].as_object().into_iter().flatten() {
            if let (Ok(name), Ok(report)) = (PilotName::parse(name), AdminReport::deserialize(report)) {
                state.admin.insert(name, Arc::new(report));
            }
        }
        if json["ring"].is_object() {
            state.ring = Some(RingOverview::deserialize(&json["ring"]).unwrap_or_default());
        }
        for (name, report) in json["health"].as_object().into_iter().flatten() {
            if let (Ok(name), Ok(report)) = (PilotName::parse(name), MemberHealth::deserialize(report)) {
                state.writes.members.insert(name, report);
            }
        }
        state.writes.primary = PrimaryStatus::deserialize(&json["primary"]).ok();
        state.writes.archive_end = json["archiveEnd"].as_u64();
        state.writes.rules = Vec::deserialize(&json["rules"]).unwrap_or_default();
        Ok(state)
    }
}
