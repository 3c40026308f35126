//! Whether the old process of a member whose data is lost can ever run again, as Kubernetes knows it.
//!
//! Whoever marks a node as out of service says that it is off, for good or until the mark is taken away
//! (`node.kubernetes.io/out-of-service`). That says something of a member only where its data can be on no other node: then no process
//! of it can be either. So it is read and recorded for each claim on which node its volume is, as long as there is that claim.
//!
//! Volumes and nodes belong to no namespace. Where a pilot may not read them a person says it, as in any other case.

use crate::world::{Finding, ObservedState, Question};
use protocol::id::Uid;
use protocol::record::ClusterState;

/// What is not known yet: of nodes first, which somebody waits for.
pub fn questions<'a>(world: &'a ObservedState, record: &'a ClusterState) -> impl Iterator<Item = Question> + 'a {
    let unknown = |question: &Question| !world.outside.contains_key(question);
    // For somebody's old process it is asked only when his data is lost: what was so before is of no use then.
    let gone = record.members.iter().filter(|(name, member)| {
        world.claims.get(*name).is_some_and(|claim| !claim.terminating && claim.object.uid != member.claim)
    });
    let nodes = gone.filter_map(|(_, member)| record.only_on.get(&member.claim)).cloned().map(Question::Node);
    nodes.chain(volumes(world, record).map(|(_, volume)| Question::Volume(volume))).filter(unknown)
}

/// The volumes of members whose nodes are not recorded.
pub(crate) fn volumes<'a>(
    world: &'a ObservedState,
    record: &'a ClusterState,
) -> impl Iterator<Item = (&'a Uid, String)> {
    let unrecorded = record.members.iter().filter(|(_, member)| !record.only_on.contains_key(&member.claim));
    unrecorded.filter_map(|(name, member)| {
        let claim = world.claims.get(name).filter(|claim| claim.object.uid == member.claim)?;
        Some((&member.claim, claim.volume.clone()?))
    })
}

/// Whether nothing that ran on this claim can run any more; none where that is still being asked.
pub(crate) fn is_fenced(world: &ObservedState, record: &ClusterState, claim: &Uid) -> Option<bool> {
    let Some(node) = record.only_on.get(claim) else { return Some(false) };
    match world.outside.get(&Question::Node(node.clone()))? {
        Finding::OutOfService(is_out) => Some(*is_out),
        Finding::OnlyOn(_) => Some(false),
    }
}
