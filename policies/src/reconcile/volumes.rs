//! Records which node holds each member's local volume.

use crate::assess::fence;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Finding, Outranked, Question};
use protocol::record::ClusterState;
use std::collections::BTreeMap;

/// Records where volumes are, as soon as all that can be known is, and forgets those that hold no member.
pub(crate) fn note(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let mut found = BTreeMap::new();
    for (claim, volume) in fence::volumes(world, record) {
        match world.outside.get(&Question::Volume(volume)) {
            Some(Finding::OnlyOn(Some(node))) => drop(found.insert(claim.clone(), node.clone())),
            Some(Finding::OnlyOn(None) | Finding::OutOfService(_)) => {}
            None => return Ok(None),
        }
    }
    if found.is_empty() {
        return Ok(None);
    }
    let change = |r: &mut ClusterState| {
        r.only_on.extend(found);
        r.only_on.retain(|claim, _| r.members.values().any(|member| member.claim == *claim));
    };
    let fact = "recording which nodes hold the members' local volumes";
    cx.write(plan.clone(), change, Rule::PeersDecide, fact).map(Some)
}
