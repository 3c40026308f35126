//! The datacenters of the ring, prepared for display.

use super::{Level, Line, phase};
use protocol::admin::AdminReports;
use protocol::database::DatabasePhase;
use protocol::datacenter::{DatacenterReport, LockReport, OtherDatacenter, RingDetails};
use protocol::view::Liveness;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use steps::pilot::state::{MemberState, StateDocument};

/// The ring that the cluster belongs to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct RingOverview {
    /// The database's cluster name, which a joining datacenter must use. Null while this pilot's database does not answer.
    pub(crate) cluster_name: Option<String>,
    /// This cluster's datacenter. Null if it is unknown.
    pub(crate) datacenter: Option<String>,
    /// The other datacenters, as this pilot's member or else a reachable one sees them. Null if no member reports any.
    pub(crate) datacenters: Option<DatacenterReport>,
}

impl RingOverview {
    /// Combines this pilot's details with the members' reports. `None` if neither describes a ring.
    pub(crate) fn of(state: &StateDocument, sent: &AdminReports, details: Option<&RingDetails>) -> Option<Self> {
        if details.is_none() && sent.values().all(|report| report.datacenters.is_none()) {
            return None;
        }
        let report = best_report(state, sent);
        // A member that was refused its start has details without names.
        let cluster_name = details.map(|details| &details.cluster_name);
        let datacenter = details.map(|details| &details.datacenter).or(report.map(|report| &report.own));
        Some(Self {
            cluster_name: cluster_name.filter(|name| !name.is_empty()).cloned(),
            datacenter: datacenter.filter(|name| !name.is_empty()).cloned(),
            datacenters: report.cloned(),
        })
    }

    pub(crate) fn lines(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        if let Some(name) = &self.cluster_name {
            lines.push(Line::new("ring name", Level::Healthy, name));
        }
        if let Some(name) = &self.datacenter {
            lines.push(Line::new("datacenter", Level::Healthy, name));
        }
        let Some(report) = &self.datacenters else { return lines };
        for other in &report.others {
            lines.push(Line::new("also in ring", level(other), describe(other)));
        }
        if report.omitted > 0 {
            let text = format!("{} more, which the endpoint /ring lists", report.omitted);
            lines.push(Line::new("also in ring", Level::Working, text));
        }
        if report.schema_agreed == Some(false) {
            lines.push(Line::new("ring schema", Level::Working, "not yet agreed between the nodes of all datacenters"));
        }
        if let Some(text) = report.lock.as_ref().and_then(describe_lock) {
            lines.push(Line::new("ring lock", Level::Working, text));
        }
        lines
    }
}

/// The report of a reachable member: a serving one if there is any, and preferably this pilot's own.
fn best_report<'a>(state: &StateDocument, sent: &'a AdminReports) -> Option<&'a DatacenterReport> {
    let mut members: Vec<&MemberState> =
        state.members.iter().filter(|member| member.liveness == Liveness::Live).collect();
    members.sort_by_key(|member| (phase(member) != DatabasePhase::Serving, member.name != state.me.name));
    members.into_iter().find_map(|member| sent.get(&member.name)?.datacenters.as_ref())
}

/// How urgent another datacenter's state is.
fn level(other: &OtherDatacenter) -> Level {
    let nodes = &other.nodes;
    if !other.listed || nodes.is_unreachable() {
        Level::Attention
    } else if nodes.total() == 0 || nodes.down > 0 || nodes.changing() > 0 {
        Level::Working
    } else {
        Level::Healthy
    }
}

/// Another datacenter's name and nodes.
pub(crate) fn describe(other: &OtherDatacenter) -> String {
    let nodes = &other.nodes;
    if nodes.total() == 0 {
        return format!("{}: no nodes", other.name);
    }
    let mut parts = vec![format!("{} of {} nodes up", nodes.up, nodes.total())];
    for (count, change) in [(nodes.joining, "joining"), (nodes.leaving, "leaving"), (nodes.moving, "moving")] {
        if count > 0 {
            parts.push(format!("{count} {change}"));
        }
    }
    if nodes.is_unreachable() {
        parts.push("unreachable".to_owned());
    }
    if !other.listed {
        parts.push("not listed in `ring.datacenters`".to_owned());
    }
    format!("{}: {}", other.name, parts.join(", "))
}

/// Who claims the topology lock. `None` if it is free.
fn describe_lock(lock: &LockReport) -> Option<String> {
    match (&lock.rival, lock.own.is_empty()) {
        _ if lock.held => Some("held by this datacenter".to_owned()),
        (None, true) => None,
        (None, false) => Some("claimed by this datacenter".to_owned()),
        (Some(rival), true) => Some(format!("claimed by {}", rival.datacenter)),
        (Some(rival), false) => Some(format!("claimed by this datacenter and by {}", rival.datacenter)),
    }
}
