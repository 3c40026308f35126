//! Whether the old process of a member whose data is lost can ever run again, as Kubernetes knows it.
//!
//! Whoever marks a node as out of service says that it is off, for good or until the mark is taken away
//! (`node.kubernetes.io/out-of-service`). That says something of a member only where its data can be on no other node: then no process
//! of it can be either. So it is read and recorded for each claim on which node its volume is, as long as there is that claim.
//!
//! Volumes and nodes belong to no namespace. Where a pilot may not read them a person says it, as in any other case.

use crate::decide::write;
use crate::plan::{Plan, Rule};
use crate::world::{Outranked, RecordFacts, World};
use protocol::id::Uid;
use protocol::record::ClusterRecord;
use std::collections::BTreeMap;

/// What marks a node as out of service.
pub const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

/// Something to be read that belongs to no namespace.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Question {
    /// On which node this volume is.
    Volume(String),
    /// Whether this node is out of service.
    Node(String),
}

/// What was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Finding {
    /// The volume can be used on this node only; none where it can follow its pod, or is not there.
    OnlyOn(Option<String>),
    /// Whether the node is marked as out of service.
    OutOfService(bool),
}

/// What is not known yet: of nodes first, which somebody waits for.
pub fn questions<'a>(world: &'a World, record: &'a ClusterRecord) -> impl Iterator<Item = Question> + 'a {
    let unknown = |question: &Question| !world.outside.contains_key(question);
    // For somebody's old process it is asked only when his data is lost: what was so before is of no use then.
    let gone = record.members.iter().filter(|(name, member)| {
        world.claims.get(*name).is_some_and(|claim| !claim.terminating && claim.object.uid != member.claim)
    });
    let nodes = gone.filter_map(|(_, member)| record.only_on.get(&member.claim)).cloned().map(Question::Node);
    nodes.chain(volumes(world, record).map(|(_, volume)| Question::Volume(volume))).filter(unknown)
}

/// The volumes of members whose nodes are not recorded.
fn volumes<'a>(world: &'a World, record: &'a ClusterRecord) -> impl Iterator<Item = (&'a Uid, String)> {
    let unrecorded = record.members.iter().filter(|(_, member)| !record.only_on.contains_key(&member.claim));
    unrecorded.filter_map(|(name, member)| {
        let claim = world.claims.get(name).filter(|claim| claim.object.uid == member.claim)?;
        Some((&member.claim, claim.volume.clone()?))
    })
}

/// Records where volumes are, as soon as all that can be known is, and forgets those that hold no member.
pub(crate) fn note(plan: &Plan, world: &World, facts: &RecordFacts) -> Result<Option<Plan>, Outranked> {
    let record = &facts.record;
    let mut found = BTreeMap::new();
    for (claim, volume) in volumes(world, record) {
        match world.outside.get(&Question::Volume(volume)) {
            Some(Finding::OnlyOn(Some(node))) => drop(found.insert(claim.clone(), node.clone())),
            Some(Finding::OnlyOn(None) | Finding::OutOfService(_)) => {}
            None => return Ok(None),
        }
    }
    if found.is_empty() {
        return Ok(None);
    }
    let change = |r: &mut ClusterRecord| {
        r.only_on.extend(found);
        r.only_on.retain(|claim, _| r.members.values().any(|member| member.claim == *claim));
    };
    let fact = "recording which nodes hold the members' local volumes";
    write(plan.clone(), world, facts, change, Rule::PeersDecide, fact).map(Some)
}

/// Whether nothing that ran on this claim can run any more; none where that is still being asked.
pub(crate) fn is_fenced(world: &World, record: &ClusterRecord, claim: &Uid) -> Option<bool> {
    let Some(node) = record.only_on.get(claim) else { return Some(false) };
    match world.outside.get(&Question::Node(node.clone()))? {
        Finding::OutOfService(is_out) => Some(*is_out),
        Finding::OnlyOn(_) => Some(false),
    }
}
