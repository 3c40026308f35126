//! Corrects the recorded members from what the ring shows.

use crate::assess::peers::{PeersSay, peers_say};
use crate::assess::recovery::repair_after_join;
use crate::assess::stranger::{may_hold, owner_that_is_down};
use crate::plan::record::without_voter;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::{ClusterState, MemberRecord};

/// A stranger that is down, as the member it is, where only one claim can be the one that it has: it returns on that, or leaves like
/// any other.
///
/// A join is given up when its pod is gone and no member sees it any more. What ran there may have been cut off only, on a node that
/// came back: it ends its join then, whoever has given it up. (Simulator, seed 52004968)
pub(crate) fn record_as_member(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    if record.abandoned.is_empty() {
        return Ok(None);
    }
    let Some(identity) = owner_that_is_down(world, record) else { return Ok(None) };
    let mut claims = record.abandoned.iter().filter(|(name, claim)| may_hold(world, name, claim, &identity));
    let (Some((name, claim)), None) = (claims.next(), claims.next()) else { return Ok(None) };
    let member = MemberRecord { claim: claim.clone(), identity: identity.clone() };
    let fact = format!(
        "host ID {identity} owns data in the cluster and can only be on the PVC of {name}: recording {name} as a member"
    );
    // Its pilot counts when it is heard.
    let change = |r: &mut ClusterState| {
        r.members.insert(name.clone(), member);
        repair_after_join(world, r, name);
    };
    cx.write(plan.clone(), change, Rule::PeersDecide, fact).map(Some)
}

/// Records the new PVC of a member whose volume was rebound or restored, once its peers confirm its host ID.
///
/// This removes its vote on the old PVC, and a later write adds the new one. Changing both at once could create two
/// majorities that do not overlap.
pub(crate) fn record_new_pvc(
    cx: &Context<'_>,
    plan: &Plan,
    name: &PilotName,
    member: &MemberRecord,
) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let Some(report) = world.live_report(name).filter(|r| r.database.phase == DatabasePhase::Serving) else {
        return Ok(None);
    };
    let present = world.claims.get(name).filter(|claim| !claim.terminating).map(|claim| &claim.object.uid);
    let Some(claim) = present.filter(|claim| **claim != member.claim && report.about.claim.as_ref() == Some(claim))
    else {
        return Ok(None);
    };
    if report.database.identity.as_ref() != Some(&member.identity)
        || peers_say(world, record, name, &member.identity) != PeersSay::Normal
    {
        return Ok(None);
    }
    let fact = format!("{name} is serving with host ID {} on a different PVC: recording the new PVC", member.identity);
    let change = |r: &mut ClusterState| {
        if let Some(member) = r.members.get_mut(name) {
            member.claim = claim.clone();
        }
        without_voter(r, name);
    };
    cx.write(plan.clone(), change, Rule::PeersDecide, fact).map(Some)
}
