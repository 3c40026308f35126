//! Whether the source of a rebuild can send the data.

use crate::assess::datacenters;
use crate::world::{Context, ObservedState};
use protocol::datacenter::{DatacenterReport, MOST_DATACENTERS};
use protocol::rebuild::Target;

/// Why this rebuild is not accepted. One member that finds no fault is enough, because the others' views may lag.
pub(super) fn refusal(cx: &Context<'_>, target: &Target) -> Option<String> {
    let reports = cx.record.members.keys().filter_map(|name| cx.world.admin(name)?.datacenters.as_ref());
    let mut refusal = Some("no member reports another datacenter: check `ring` and `pilot status`".to_owned());
    for report in reports {
        refusal = Some(fault(cx.world, report, target)?);
    }
    refusal
}

/// What an accepted rebuild waits for.
pub(super) fn obstacle(cx: &Context<'_>, target: &Target) -> Option<String> {
    for name in cx.record.members.keys() {
        let Some(report) = cx.world.admin(name).and_then(|admin| admin.datacenters.as_ref()) else {
            return Some(format!("{name} has not reported the other datacenters"));
        };
        if let Some(fault) = fault(cx.world, report, target) {
            return Some(fault);
        }
        let nodes = report.other(&target.source)?.nodes;
        if nodes.down > 0 {
            return Some(format!("{name} sees {} of {} nodes of {} down", nodes.down, nodes.total(), target.source));
        }
        // A source that has missed the new replication would not send later writes here.
        if report.schema_agreed != Some(true) {
            return Some(format!("{name} does not see the same schema on all nodes of the ring"));
        }
    }
    datacenters::changing(cx.world)
}

/// What the user must change.
fn fault(world: &ObservedState, report: &DatacenterReport, target: &Target) -> Option<String> {
    let name = &target.source;
    let unit = world.traits.terms.replicated_unit;
    if !report.has_others() {
        return Some(format!(
            "the ring has no other datacenter. If the pods are not ready and you accept their data as it is, cancel \
             any rebuild and run `pilot job start rebuild --from {}`",
            report.own
        ));
    }
    if *name == report.own {
        return Some(format!("{name} is this datacenter: name the one that has the data"));
    }
    let Some(source) = report.present().find(|other| other.name == *name) else {
        let others: Vec<&str> = report.present().map(|other| other.name.as_str()).collect();
        return Some(format!("the ring has no datacenter {name:?}; its other datacenters are {others:?}"));
    };
    if !source.listed {
        return Some(format!("{name} is not listed: add it to `ring.datacenters`"));
    }
    if target.only.is_some() {
        return None;
    }
    let Some(summary) = &report.keyspaces else {
        return Some(format!("the replication of each {unit} is not known yet"));
    };
    if summary.missing.count > 0 {
        return Some(format!(
            "{} {unit}(s) have no replicas in {}: run the statements that `pilot doctor` prints, or list them in \
             `ring.excludedKeyspaces`",
            summary.missing.count, report.own
        ));
    }
    let index = report.others.iter().take(MOST_DATACENTERS).position(|other| other.name == *name);
    if index.is_some_and(|index| summary.partial_sources & (1 << index) != 0) {
        return Some(format!(
            "{name} has no replicas of a {unit} that needs a rebuild: rebuild that one first, with `--only` and from a \
             datacenter that has it. If it is now replicated only here, first give it its old replicas back"
        ));
    }
    None
}
