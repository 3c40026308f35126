//! The other datacenters of the ring, as this pilot's member sees them. A report names at most eight, which bounds the series.

use super::families::Metrics;
use crate::http::summary::is_rebuilding;
use protocol::datacenter::DatacenterReport;
use steps::pilot::state::StateDocument;

pub(super) fn render(metrics: &mut Metrics, state: &StateDocument, report: &DatacenterReport) {
    nodes(metrics, report);
    let help = "1 if the reachable nodes of all datacenters have the same schema.";
    let family = metrics.gauge("pilot_datacenter_schema_agreed", help);
    if let Some(agreed) = report.schema_agreed {
        family.sample(&[], agreed);
    }
    let help = "1 while this or another datacenter claims the topology lock.";
    let family = metrics.gauge("pilot_datacenter_lock_claimed", help);
    if let Some(lock) = &report.lock {
        family.sample(&[("claimant", "own")], !lock.own.is_empty());
        family.sample(&[("claimant", "other")], lock.rival.is_some());
    }
    let help = "1 while a rebuild is running, and 0 while it is paused.";
    let family = metrics.gauge("pilot_datacenter_rebuild_running", help);
    family.sample(&[], is_rebuilding(state));
    let help = "User data sets by their state in this datacenter.";
    let family = metrics.gauge("pilot_datacenter_replication", help);
    if let Some(sets) = &report.keyspaces {
        for (word, set) in [("missing", &sets.missing), ("unbuilt", &sets.unbuilt), ("replicated", &sets.dependent)] {
            family.sample(&[("state", word)], set.count);
        }
    }
}

fn nodes(metrics: &mut Metrics, report: &DatacenterReport) {
    let help = "Nodes of another datacenter that are up or down.";
    let family = metrics.gauge("pilot_datacenter_nodes", help);
    for other in &report.others {
        for (state, count) in [("up", other.nodes.up), ("down", other.nodes.down)] {
            family.sample(&[("datacenter", other.name.as_str()), ("state", state)], count);
        }
    }
    let help = "Nodes of another datacenter that change the topology.";
    let family = metrics.gauge("pilot_datacenter_nodes_changing", help);
    for other in &report.others {
        let nodes = &other.nodes;
        for (change, count) in [("joining", nodes.joining), ("leaving", nodes.leaving), ("moving", nodes.moving)] {
            family.sample(&[("datacenter", other.name.as_str()), ("change", change)], count);
        }
    }
    let help = "1 if another datacenter is listed in ring.datacenters.";
    let family = metrics.gauge("pilot_datacenter_listed", help);
    for other in &report.others {
        family.sample(&[("datacenter", other.name.as_str())], other.listed);
    }
}
