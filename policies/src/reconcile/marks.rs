//! Claims say whose data they hold, and the roster says whom to count: both follow the record.

use crate::plan::record::with_voter;
use crate::plan::{Action, ClaimMarks, Decision, Plan, Rule};
use crate::world::{ClaimFacts, Context, ObservedState, Outranked};
use protocol::id::{PilotName, Uid, Voter};
use protocol::record::{ClusterState, MemberRecord};
use std::collections::BTreeMap;

/// The next mark that is missing, if any.
pub(crate) fn next(plan: &Plan, world: &ObservedState, record: &ClusterState) -> Result<Option<Plan>, Outranked> {
    for (name, member) in &record.members {
        let Some(claim) = world.claims.get(name) else {
            continue;
        };
        if claim.object.uid != member.claim {
            continue;
        }
        let wanted =
            ClaimMarks { cluster: record.cluster.clone(), identity: Some(member.identity.clone()), retired: false };
        if lacks(claim, &wanted) {
            return annotate(plan.clone(), world, name, claim, wanted).map(Some);
        }
    }
    Ok(None)
}

/// Writes our epoch on the claim that an operation is about, with the marks it has, before anything else is done to it.
///
/// A mark of an earlier coordinator may be held somewhere on its way to the API. It names the resource version it was
/// decided on, so it is refused when the claim has changed since: by that write, or by ours. Marking a claim that is
/// marked rightly already would change nothing and refuse nothing; hence this write of the stamp alone.
pub(crate) fn stamp(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let Some(intent) = &record.intent else { return Ok(None) };
    let subject = intent.kind.subject();
    let Some(claim) = world.claims.get(&subject.name) else {
        return Ok(None);
    };
    if claim.terminating || claim.object.uid != subject.claim || claim.object.stamp >= world.epoch {
        return Ok(None);
    }
    let target = claim.object.target(world.epoch)?;
    let marks =
        ClaimMarks { cluster: record.cluster.clone(), identity: claim.identity.clone(), retired: claim.retired };
    let fact = "recording the current coordinator's epoch on its PVC";
    Ok(Some(plan.clone().act(Action::MarkClaim(target, marks), &subject.name, Rule::StampFirst, fact)))
}

/// Whether this PVC has yet to get these annotations.
pub(crate) fn lacks(claim: &ClaimFacts, wanted: &ClaimMarks) -> bool {
    let has_them = claim.cluster.as_ref() == Some(&wanted.cluster)
        && claim.identity == wanted.identity
        && claim.retired == wanted.retired;
    !claim.terminating && !has_them
}

/// Annotates the PVC of this pod.
pub(crate) fn annotate(
    plan: Plan,
    world: &ObservedState,
    name: &PilotName,
    claim: &ClaimFacts,
    wanted: ClaimMarks,
) -> Decision {
    let target = claim.object.target(world.epoch)?;
    let fact = match (&wanted.identity, wanted.retired) {
        (Some(identity), false) => format!("annotating its PVC with host ID {identity}"),
        (Some(identity), true) => format!("annotating its PVC: host ID {identity} is retired"),
        (None, _) => "annotating its PVC as empty".to_owned(),
    };
    Ok(plan.act(Action::MarkClaim(target, wanted), name, Rule::PeersDecide, fact))
}

/// Lets a member count that was silent, or about to go, when it became one or moved to another claim. Also during an operation on another
/// one, which may wait for just that: for a majority, or for somebody to be let start by the word of one.
pub(crate) fn count_again(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let counted: BTreeMap<&PilotName, &Uid> = record.roster.iter().map(|voter| (&voter.name, &voter.claim)).collect();
    let subject = record.intent.as_ref().map(|intent| &intent.kind.subject().name);
    let counts_from_now = |name: &PilotName, member: &MemberRecord| {
        subject != Some(name)
            && !world.is_beyond(name)
            && world.pods.get(name).is_some_and(|pod| !pod.terminating)
            && world.live_report(name).is_some_and(|report| report.about.claim.as_ref() == Some(&member.claim))
    };
    let uncounted = |(name, member): &(&PilotName, &MemberRecord)| counted.get(name) != Some(&&member.claim);
    let mut uncounted = record.members.iter().filter(uncounted);
    let Some((name, member)) = uncounted.find(|(name, member)| counts_from_now(name, member)) else {
        return Ok(None);
    };
    let voter = Voter { name: name.clone(), claim: member.claim.clone() };
    let fact = format!("{name} is reachable: adding it to the voting members");
    cx.write(plan.clone(), |r| with_voter(r, &voter), Rule::OneAtATime, fact).map(Some)
}
