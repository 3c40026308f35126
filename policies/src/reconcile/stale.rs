//! Records the members that report that they cannot catch up.
//!
//! Such a member counts as lost, so operations give way to it, and it is replaced on its own PVC once that is safe.

use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use std::collections::BTreeSet;

/// Returns a plan if the cluster state has to be written.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    if !world.traits.resyncs {
        return Ok(None);
    }
    let recorded = &record.stale;
    let diverged = &record.regroup.diverged;
    let mut names = Vec::new();
    let mut identities = BTreeSet::new();
    for (name, member) in &record.members {
        let runs = world.live_report(name).and_then(|report| report.database.identity.as_ref());
        // Only an approval records a diverged member as stale.
        let is_stale = if diverged.contains(&member.identity) {
            recorded.contains(&member.identity)
        } else {
            runs == Some(&member.identity) && world.admin(name).is_some_and(|report| report.stale)
        };
        if is_stale {
            names.push(name.as_str());
            identities.insert(member.identity.clone());
        }
    }
    if identities == *recorded {
        return Ok(None);
    }
    let fact = if names.is_empty() {
        "no recorded member reports that it is too far behind".to_owned()
    } else {
        format!("{} cannot catch up any more, and must copy all data again", names.join(" and "))
    };
    cx.write(plan.clone(), |record| record.stale = identities, Rule::ReplaceFromCopies, fact).map(Some)
}
