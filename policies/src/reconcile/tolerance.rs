//! The conditions of a cluster that survives less than its size and values promise.

use crate::assess::tolerance::{reduced_durability, too_few_replicas, too_few_voters};
use crate::world::Context;
use protocol::id::PilotName;
use protocol::tolerance::Tolerance;

const TOO_FEW_VOTERS: &str = "TooFewVoters";
const TOO_FEW_REPLICAS: &str = "TooFewReplicas";
const DURABILITY_REDUCED: &str = "DurabilityReduced";
const KINDS: [&str; 3] = [TOO_FEW_VOTERS, TOO_FEW_REPLICAS, DURABILITY_REDUCED];

/// Each condition's type, with its message if it applies.
pub(super) fn conditions<L>(cx: &Context<'_, L>) -> [(&'static str, Option<String>); 3] {
    // A coordinator of the previous release would never clear them.
    if !cx.world.pilots_have_one_version() {
        return KINDS.map(|kind| (kind, None));
    }
    let mut answers: Vec<(&PilotName, &Tolerance)> = Vec::new();
    for name in cx.record.members.keys() {
        if let Some(tolerance) = cx.world.health(name).and_then(|health| health.tolerance.as_ref()) {
            answers.push((name, tolerance));
        }
    }
    // An outage has put nothing right.
    if answers.is_empty() {
        let recorded = |kind: &str| cx.record.condition(kind).map(|condition| condition.message.clone());
        return KINDS.map(|kind| (kind, recorded(kind)));
    }
    let voters = answers.iter().find_map(|(_, tolerance)| too_few_voters(tolerance.electorate.as_ref()?));
    let data = answers.iter().find_map(|(_, tolerance)| tolerance.underreplicated.as_ref());
    let replicas = data.and_then(|data| too_few_replicas(cx.record.members.len(), data));
    let durability = answers.iter().find_map(|(name, tolerance)| reduced_durability(name, tolerance));
    [(TOO_FEW_VOTERS, voters), (TOO_FEW_REPLICAS, replicas), (DURABILITY_REDUCED, durability)]
}
