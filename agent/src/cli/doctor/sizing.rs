//! Checks that the cluster survives the loss or removal of a member.

use super::{Outcome, Template};
use crate::cli::cluster::objects::name_of;
use crate::cli::cluster::state::PilotState;
use crate::cli::output::text::{bytes, duration};
use crate::driver::registry;
use crate::http::summary::overview;
use policies::assess::replicas::own_data_note;
use policies::assess::tolerance::{tolerated_failures, too_few_replicas, too_few_voters};
use policies::database::{DatabaseTraits, UNKNOWN_MEMBER};
use protocol::admin::AdminReport;
use protocol::report::DatabaseReport;
use protocol::view::Liveness;
use serde_json::Value;
use std::collections::BTreeMap;
use steps::pilot::state::StateDocument;

/// Cassandra's default `stream_throughput_outbound`, in bytes per second.
const STREAMING_RATE: u64 = 24 << 20;
/// Kubernetes' default `terminationGracePeriodSeconds`.
const DEFAULT_GRACE: u64 = 30;

pub(super) fn databases(state: &StateDocument) -> impl Iterator<Item = &DatabaseReport> {
    state
        .members
        .iter()
        .filter(|member| member.liveness == Liveness::Live)
        .filter_map(|member| member.database.as_ref())
}

pub(super) fn placement(pods: &[Value]) -> Outcome {
    let mut nodes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for pod in pods {
        if let Some(node) = pod["spec"]["nodeName"].as_str() {
            nodes.entry(node).or_default().push(name_of(pod));
        }
    }
    match nodes.iter().max_by_key(|(_, pods)| pods.len()) {
        None => Outcome::Skipped("no pod is scheduled".to_owned()),
        Some((_, pods)) if pods.len() == 1 => Outcome::Ok("every member has its own node".to_owned()),
        Some((node, pods)) => Outcome::Warning(format!(
            "{} share node {node} and would fail together: add nodes, and see `spread`",
            pods.join(", ")
        )),
    }
}

pub(super) fn replication(cluster: &PilotState) -> Outcome {
    let state = &cluster.document;
    for tolerance in cluster.writes.members.values().filter_map(|health| health.tolerance.as_ref()) {
        let of_voters = tolerance.electorate.as_ref().and_then(too_few_voters);
        let of_data = tolerance.underreplicated.as_ref().and_then(|data| too_few_replicas(state.roster.len(), data));
        if let Some(problem) = of_voters.or(of_data) {
            return Outcome::Failed(problem);
        }
    }
    let mut notices = overview(state).into_iter().flat_map(|overview| &overview.notices);
    if let Some(notice) = notices.find(|notice| notice.condition.as_deref() == Some(UNKNOWN_MEMBER)) {
        return Outcome::Failed(notice.message.clone());
    }
    let voters = voters(cluster);
    let members = u32::try_from(state.roster.len()).unwrap_or(u32::MAX);
    let needed = cluster.writes.members.values().filter_map(|health| health.tolerance.as_ref()?.needed_replicas).max();
    // This one includes the database's own data, which may ask for more replicas than a small cluster has.
    let highest = databases(state).filter_map(|database| database.replication).max();
    match needed.or(highest) {
        Some(factor) if factor > members => {
            let traits = DatabaseTraits::of_reports(databases(state));
            let note = if needed.is_some() { "" } else { own_data_note(traits, factor) };
            Outcome::Failed(format!(
                "some data needs {factor} replicas, but the cluster has {members} members: add members, or lower the replication{note}"
            ))
        }
        _ if databases(state).any(|database| database.unreplicated) => {
            Outcome::Warning("no user data has a second replica: raise the replication, then repair".to_owned())
        }
        _ if members < 3 => {
            Outcome::Warning("with fewer than 3 members, one failure loses the quorum: scale out".to_owned())
        }
        _ if (1..3).contains(&voters) => Outcome::Warning(format!(
            "only {voters} of {members} members can vote now, so one failure loses the quorum: bring back any that is \
             down, or let three members vote"
        )),
        Some(factor) => Outcome::Ok(format!("{members} members for at most {factor} replicas")),
        None if voters == 0 => Outcome::Skipped("no member reports its replication".to_owned()),
        None => Outcome::Ok(format!(
            "{voters} of {members} members vote, so writes survive the failure of {}",
            tolerated_failures(voters)
        )),
    }
}

/// The reachable members whose servers say that they vote. A token ring has none.
fn voters(cluster: &PilotState) -> usize {
    let mut voters = 0;
    for member in cluster.document.members.iter().filter(|member| member.liveness == Liveness::Live) {
        let votes = match member.database.as_ref().and_then(AdminReport::derived_facts) {
            Some(report) => report.voter,
            None => cluster.admin.get(&member.name).is_some_and(|report| report.voter),
        };
        voters += usize::from(votes);
    }
    voters
}

pub(super) fn grace_period(state: &StateDocument, template: Template<'_>) -> Outcome {
    let entry = template.flag("--database", "PILOT_DATABASE").and_then(|name| registry::named(name).ok());
    if entry.is_some_and(|entry| !entry.traits().drains) {
        return Outcome::Ok("a member that is scaled in has no data to move".to_owned());
    }
    if template.flag("--document", "PILOT_DOCUMENT").is_some() {
        return Outcome::Ok(
            "scaling the cluster resource decommissions members before their pods terminate".to_owned(),
        );
    }
    let Some(load) = databases(state).filter_map(|database| database.load).max() else {
        return Outcome::Skipped("no member reports the size of its data".to_owned());
    };
    let grace = template.0["spec"]["terminationGracePeriodSeconds"].as_u64().unwrap_or(DEFAULT_GRACE);
    let needed = load.div_ceil(STREAMING_RATE);
    let facts = format!(
        "moving {} at {}/s takes {}, and the grace period is {}",
        bytes(load),
        bytes(STREAMING_RATE),
        duration(needed),
        duration(grace)
    );
    // A decommission also waits for gossip, and rarely reaches the full rate.
    if needed * 2 > grace {
        Outcome::Warning(format!("{facts}, so a scale-in may never finish: raise `grace`, or scale a cluster resource"))
    } else {
        Outcome::Ok(facts)
    }
}
