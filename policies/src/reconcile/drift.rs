//! Objects that pilots keep as they are meant: one that is missing is made, one that has drifted is corrected.
//!
//! What they are meant to be follows from the cluster's document and its first set alone, so whoever coordinates comes to the same; and
//! no member ends by it. That is why it needs no majority, which may be lacking just for want of such an object.

use crate::assess::rack_restart::may_have_raised_budget;
use crate::plan::{Action, Plan, Rule};
use crate::world::declared_size::MEMBERS;
use crate::world::{Drift, ObservedState, Outranked, Owned};

/// So many fields are named in a reason.
const NAMED: usize = 5;

/// The plan that ends this drift; none where that was tried a moment ago.
pub(crate) fn correct(
    plan: &Plan,
    world: &ObservedState,
    owned: &Owned,
    drift: Drift,
) -> Result<Option<Plan>, Outranked> {
    if world.corrections_paused.contains_key(owned) {
        return Ok(None);
    }
    let (rule, source) = match owned {
        Owned::Rack(_) => (Rule::OneSetPerRack, "the first StatefulSet and the cluster's spec"),
        Owned::Budget(_) if may_have_raised_budget(world) => {
            (Rule::DriftCorrected, "the evictions that are allowed now")
        }
        Owned::Budget(_) if world.document.is_none() => (Rule::DriftCorrected, "the number of retired members"),
        Owned::Service(_) | Owned::Budget(_) => (Rule::DriftCorrected, "the rendered manifest"),
        Owned::Claim(_) => (Rule::VolumesGrow, "the requested storage size"),
    };
    let (act, fact) = match drift {
        Drift::Missing(object) => (Action::Make(owned.clone(), object), format!("missing: creating it from {source}")),
        Drift::Changed { object, mut fields, patch } => {
            let more = if fields.len() > NAMED { " and more" } else { "" };
            fields.truncate(NAMED);
            let act = Action::Correct(owned.clone(), object.target(world.epoch)?, patch);
            (act, format!("updating {}{more} to match {source}", fields.join(", ")))
        }
    };
    Ok(Some(plan.clone().act(act, owned, rule, fact)))
}

/// The same for the first Service or budget that has drifted.
pub(crate) fn next(plan: &Plan, world: &ObservedState) -> Result<Option<Plan>, Outranked> {
    let mut due = world.drift.iter().filter(|(_, drift)| !world.is_paused() || sets_only_the_limit(world, drift));
    due.find_map(|(owned, drift)| correct(plan, world, owned, drift.clone()).transpose()).transpose()
}

/// Whether this sets the limit that the chart leaves to the pilots. It cannot wait for a pause to end, because no node drains without it.
/// Nor may a limit stay raised for a rack.
fn sets_only_the_limit(world: &ObservedState, drift: &Drift) -> bool {
    (world.set.requests.contains_key(MEMBERS) || may_have_raised_budget(world))
        && matches!(drift, Drift::Changed { fields, .. } if *fields == ["spec.maxUnavailable"])
}
