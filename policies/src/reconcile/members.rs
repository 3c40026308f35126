//! Corrects the recorded members from what the ring shows.

use crate::assess::stranger::{may_hold, owner_that_is_down};
use crate::plan::record::write;
use crate::plan::{Plan, Rule};
use crate::world::{Outranked, RecordFacts, World};
use protocol::record::{ClusterRecord, MemberRecord};

/// A stranger that is down, as the member it is, where only one claim can be the one that it has: it returns on that, or leaves like
/// any other.
///
/// A join is given up when its pod is gone and no member sees it any more. What ran there may have been cut off only, on a node that
/// came back: it ends its join then, whoever has given it up. (Simulator, seed 52004968)
pub(crate) fn record_as_member(plan: &Plan, world: &World, facts: &RecordFacts) -> Result<Option<Plan>, Outranked> {
    let record = &facts.record;
    if record.abandoned.is_empty() {
        return Ok(None);
    }
    let Some(identity) = owner_that_is_down(world, record) else { return Ok(None) };
    let mut claims = record.abandoned.iter().filter(|(name, claim)| may_hold(world, name, claim, &identity));
    let (Some((name, claim)), None) = (claims.next(), claims.next()) else { return Ok(None) };
    let member = MemberRecord { claim: claim.clone(), identity: identity.clone() };
    let fact = format!(
        "host ID {identity} owns data in the ring and can only be on the PVC of {name}: recording {name} as a member"
    );
    // Its pilot counts when it is heard.
    let change = |r: &mut ClusterRecord| {
        r.members.insert(name.clone(), member);
    };
    write(plan.clone(), world, facts, change, Rule::PeersDecide, fact).map(Some)
}
