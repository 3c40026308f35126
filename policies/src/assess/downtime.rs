//! Measures for how long members have been down.

use crate::assess::down::{self, Cause};
use crate::assess::spares;
use crate::world::ObservedState;
use protocol::database::DatabasePhase;
use protocol::id::OperationPurpose;
use protocol::id::PilotName;
use protocol::record::spares::vacancies;
use protocol::time::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub use crate::assess::down::DATA_DAMAGED;
pub use crate::policy::replace::{Delay, ReplacePolicy};

/// After a longer gap between two looks, a member may have served meanwhile.
const LONGEST_GAP: Duration = Duration::from_secs(60);
/// A server that keeps exiting still counts as down for this long into its next start.
const NEXT_START: Duration = Duration::from_secs(60);

/// The members that this pilot, as the coordinator, sees down. A new coordinator starts at zero.
#[derive(Debug, Clone, Default)]
pub struct Downtimes {
    outages: BTreeMap<PilotName, Outage>,
    last_look: Timestamp,
}

#[derive(Debug, Clone, Copy)]
struct Outage {
    since: Timestamp,
    confirmed: Timestamp,
    cause: Cause,
}

impl Downtimes {
    /// Takes in one look at the cluster, and returns the value of [`ObservedState::down_for`].
    pub fn follow(&mut self, now: Timestamp, world: &ObservedState) -> BTreeMap<PilotName, Duration> {
        let mut before = std::mem::take(&mut self.outages);
        if now.since(std::mem::replace(&mut self.last_look, now)) > LONGEST_GAP {
            before.clear();
        }
        let Some(record) = world.record.as_ref().map(|facts| &facts.record) else { return BTreeMap::new() };
        let mut names: BTreeSet<_> = record.members.keys().chain(vacancies(record).into_keys()).collect();
        names.extend(record.intent.as_ref().map(|intent| &intent.kind.subject().name));
        names.extend(spares::lost_before_join(world, record));
        for name in names {
            let known = before.remove(name);
            let outage = match down::cause(world, name) {
                Some(cause) => Outage { since: known.map_or(now, |known| known.since), confirmed: now, cause },
                None => match known {
                    Some(known) if known.cause != Cause::Unreachable && is_starting(world, name) => known,
                    Some(_) | None => continue,
                },
            };
            if down::database_sees_it_down(world, record, name) {
                self.outages.insert(name.clone(), outage);
            }
        }
        let current = self.outages.iter().filter(|(_, outage)| now.since(outage.confirmed) < NEXT_START);
        current.map(|(name, outage)| (name.clone(), now.since(outage.since))).collect()
    }
}

fn is_starting(world: &ObservedState, name: &PilotName) -> bool {
    let phase = world.live_report(name).map(|report| report.database.phase);
    matches!(phase, Some(DatabasePhase::Starting | DatabasePhase::Restarting))
}

/// How many pods count as unavailable in a PodDisruptionBudget, although the cluster has no member in them.
///
/// With fewer than three members, no eviction leaves a majority. So none is reported, unless the cluster is meant to be that small.
pub fn vacant_pods(world: &ObservedState) -> usize {
    let Some(record) = world.record.as_ref().map(|facts| &facts.record) else { return 0 };
    let requested = world.requested_size().unwrap_or_else(|| world.wanted());
    if record.members.len() < requested.min(3) as usize {
        return 0;
    }
    let serves = |name| world.live_report(name).is_some_and(|report| report.database.phase == DatabasePhase::Serving);
    // Such a pod keeps using up the budget, or it could take the node of an evicted member.
    let competes = |name| spares::competes_for_node(world, record, name).is_some();
    vacancies(record).into_keys().filter(|name| world.declares(name) && !serves(name) && !competes(name)).count()
}

/// Whether a member was ever retired while it was down, so that an earlier coordinator may have raised the budget.
pub fn has_had_vacant_pods(world: &ObservedState) -> bool {
    let mut retirements = world.record.iter().flat_map(|facts| facts.record.retired.values());
    retirements.any(|retirement| retirement.operation.purpose() == OperationPurpose::Retire)
}
