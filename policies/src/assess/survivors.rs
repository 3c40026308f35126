//! Which survivor of a lost majority has the most data.

use super::loss::Lost;
use super::peers::phase_word;
use super::voters;
use crate::world::{ClaimFacts, ObservedState};
use protocol::database::DatabasePhase;
use protocol::id::{OperationId, PilotName};
use protocol::record::ClusterState;
use protocol::reseed::Reseed;
use std::cmp::Reverse;

/// The recovery that loses least.
pub(crate) struct Recovery<'a> {
    /// The member whose data is kept.
    pub(crate) survivor: &'a PilotName,
    pub(crate) claim: &'a ClaimFacts,
    /// The name that approves it.
    pub(crate) operation: OperationId,
    /// What each survivor has, as a list for the user.
    pub(crate) comparison: String,
}

impl Recovery<'_> {
    pub(crate) fn is_approved(&self) -> bool {
        self.claim.approved.as_ref() == Some(&self.operation)
    }
}

/// Why no recovery can be proposed.
pub(crate) enum NoRecovery {
    /// The database cannot reseed, its majority is not lost, or no member has data.
    Impossible,
    /// Not every survivor can be compared yet, for this reason.
    Waiting(String),
}

/// Compares all members that have not lost their data.
pub(crate) fn best<'a>(
    world: &'a ObservedState,
    record: &'a ClusterState,
    lost: &[Lost<'_>],
) -> Result<Recovery<'a>, NoRecovery> {
    let recovers = world.traits.reseeds && !world.traits.regroups;
    if !recovers || lost.is_empty() || !voters::majority_is_lost(world, lost) {
        return Err(NoRecovery::Impossible);
    }
    let mut candidates = Vec::new();
    let mut comparison = Vec::new();
    let mut has_crash_loop = false;
    for name in survivors(world, record, lost) {
        match position(world, name).map_err(|why| NoRecovery::Waiting(why.to_string()))? {
            Some(position) => {
                comparison.push(format!("{name} has {}", (world.wording().applied)(position)));
                if !voters::lacks_data(world, name) {
                    candidates.push((position, Reverse(name)));
                }
            }
            None => {
                comparison.push(format!("{name} is in a crash loop and may have more"));
                has_crash_loop = true;
            }
        }
    }
    let Some((_, Reverse(survivor))) = candidates.into_iter().max() else {
        if !has_crash_loop {
            return Err(NoRecovery::Impossible);
        }
        return Err(NoRecovery::Waiting("every survivor is in a crash loop: see its log".to_owned()));
    };
    let Some(claim) = world.claims.get(survivor).filter(|claim| !claim.terminating) else {
        return Err(NoRecovery::Waiting(format!("the PVC of {survivor}, which has the most data, is being deleted")));
    };
    let operation = Reseed::Recover.operation(record, survivor);
    Ok(Recovery { survivor, claim, operation, comparison: comparison.join(", ") })
}

/// The recovery, if the user has approved it.
pub(crate) fn approved<'a>(
    world: &'a ObservedState,
    record: &'a ClusterState,
    lost: &[Lost<'_>],
) -> Option<Recovery<'a>> {
    best(world, record, lost).ok().filter(Recovery::is_approved)
}

/// The recorded members that are not lost, and a new member that votes but was not recorded in time.
fn survivors<'a>(world: &'a ObservedState, record: &'a ClusterState, lost: &[Lost<'_>]) -> Vec<&'a PilotName> {
    let is_lost = |name: &PilotName| lost.iter().any(|lost| lost.name == name);
    let mut names: Vec<&PilotName> = record.members.keys().filter(|name| !is_lost(name)).collect();
    if let Some(intent) = &record.intent {
        let name = &intent.kind.subject().name;
        if !record.members.contains_key(name) && world.admin(name).is_some_and(|report| report.voter) {
            names.push(name);
        }
    }
    names
}

/// Why a survivor has not told its position yet.
#[derive(Debug, thiserror::Error)]
enum NoPosition {
    #[error("the pilot of {0} is unreachable: bring it back, or run `pilot replace {0}`")]
    Unreachable(PilotName),
    #[error("{member} still reports a {leader}")]
    HasLeader { member: PilotName, leader: &'static str },
    #[error("{member} is {}", phase_word(*.phase))]
    InPhase { member: PilotName, phase: DatabasePhase },
}

/// How much of the log a survivor has applied. `None` if it will not tell, and an error if it may yet.
fn position(world: &ObservedState, name: &PilotName) -> Result<Option<u64>, NoPosition> {
    let Some(report) = world.live_report(name) else {
        return Err(NoPosition::Unreachable(name.clone()));
    };
    let admin = world.admin(name);
    if admin.is_some_and(|admin| admin.available.is_some()) {
        return Err(NoPosition::HasLeader { member: name.clone(), leader: world.traits.terms.leader });
    }
    match admin.and_then(|admin| admin.position) {
        Some(position) => Ok(Some(position)),
        None if report.database.phase == DatabasePhase::CrashLooping => Ok(None),
        None => Err(NoPosition::InPhase { member: name.clone(), phase: report.database.phase }),
    }
}
