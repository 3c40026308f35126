//! Keeps a replacement from losing the only copy of rows, unless the user gives their keyspaces up by name.

use super::plan::{Observed, live_report};
use anyhow::bail;
use policies::assess::only_copies::OnlyCopies;
use protocol::coverage::STAGING_PREFIX;
use protocol::datacenter::RingDetails;
use protocol::factors::Factors;
use protocol::record::ClusterState;

/// The keyspaces that may lose rows. Fails unless `--give-up` names them all.
pub(super) fn given_up(observed: &Observed) -> anyhow::Result<Vec<String>> {
    let Observed { member, record, ring, give_up, .. } = observed;
    let at_risk = match ring.as_ref().and_then(|ring| factors(ring, record)) {
        Some(factors) => OnlyCopies::seeing(record, &factors),
        None if has_factors(observed) => bail!(
            "no member has listed its replication factors, so it is unknown what only {member} has, and nothing was \
             changed: run the command again when another member serves"
        ),
        None => OnlyCopies::of(record),
    };
    let names: Vec<String> = at_risk.names().map(str::to_owned).collect();
    if names.iter().all(|name| give_up.contains(name)) {
        return Ok(names);
    }
    bail!(
        "{member} may have the only copy of some rows, so nothing was changed: {at_risk}. If it can return with its volume, \
         bring it back. Otherwise accept the loss of those rows: run the command again with --give-up {}",
        names.join(",")
    )
}

/// Whether a member reports facts for repairs, as only a database with keyspaces does.
fn has_factors(observed: &Observed) -> bool {
    let mut reports = observed.record.members.keys().filter_map(|name| live_report(&observed.state, name));
    reports.any(|report| report.jobs.facts.is_some())
}

/// The factors in this datacenter. Which of the database's own keyspaces matter is known only to the pilots.
fn factors(ring: &RingDetails, record: &ClusterState) -> Option<Factors> {
    let is_recorded = |name: &String| record.replication_factors.iter().any(|known| known.factors.contains_key(name));
    let mut factors = Factors::new();
    for unit in ring.keyspaces.as_ref()? {
        let Some(factor) = unit.factor_in(&ring.datacenter) else { continue };
        let matters = !unit.system || (factor == 1 && is_recorded(&unit.name));
        if matters && !unit.name.starts_with(STAGING_PREFIX) {
            factors.insert(unit.name.clone(), factor);
        }
    }
    Some(factors)
}
