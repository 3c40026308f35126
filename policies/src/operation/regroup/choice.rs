//! Chooses the member that starts the group, and the group's lineage.

use super::condition;
use crate::assess::regroup::Participant;
use crate::assess::upgrade;
use crate::world::Context;
use protocol::id::{OperationId, PilotName};
use protocol::primary::RoleLabel;
use protocol::record::{ClusterState, OperationKind};
use protocol::regroup::{Holdings, RegroupRecord};
use sha2::{Digest, Sha256};
use std::cmp::Reverse;

/// The number of bytes in a lineage.
const LINEAGE_BYTES: usize = 6;

/// A prepared member that may start the group.
#[derive(Clone, Copy)]
pub(super) struct Candidate<'a> {
    pub(super) name: &'a PilotName,
    pub(super) holdings: &'a Holdings,
    /// The lineage of the newest group that any candidate was in.
    lineage: Option<u64>,
}

pub(super) enum Choice<'a> {
    /// No member is prepared.
    None,
    /// The member with the most transactions has yet to compare them with another's.
    Comparing { largest: &'a PilotName, other: &'a PilotName },
    /// This member has all transactions of the others.
    Complete(Candidate<'a>),
    /// No member has all transactions. The best comes first.
    Forked(Vec<Candidate<'a>>),
    /// The same, and the user has chosen this one.
    Approved(Candidate<'a>),
}

pub(super) fn choose<'a>(cx: &Context<'_>, state: &RegroupRecord, present: &[Participant<'a>]) -> Choice<'a> {
    let candidates = candidates(cx, state, present);
    let Some(largest) = candidates.first().copied() else { return Choice::None };
    if let Some(other) = candidates.iter().find(|other| largest.holdings.covers(other.holdings).is_none()) {
        return Choice::Comparing { largest: largest.name, other: other.name };
    }
    if candidates.iter().all(|other| largest.holdings.covers(other.holdings) == Some(true)) {
        return Choice::Complete(largest);
    }
    let is_approved = |candidate: &Candidate<'_>| {
        let approved = cx.world.claims.get(candidate.name).and_then(|claim| claim.approved.as_ref());
        approved == Some(&approval(cx.record, candidate.name))
    };
    match candidates.iter().copied().find(is_approved) {
        Some(chosen) => Choice::Approved(chosen),
        None => Choice::Forked(candidates),
    }
}

/// The name that approves starting from this member, although it lacks transactions of others.
pub(super) fn approval(record: &ClusterState, name: &PilotName) -> OperationId {
    record.name_operation("regroup-from", name)
}

/// The lineage of the group that this member is about to start.
pub(super) fn lineage(cx: &Context<'_>, state: &RegroupRecord, first: &Candidate<'_>) -> u64 {
    let is_formation =
        cx.record.intent.as_ref().is_some_and(|intent| matches!(intent.kind, OperationKind::Initialize { .. }));
    if let Some(lineage) = first.lineage
        && !state.gave_up_data
        && !is_formation
    {
        return lineage;
    }
    // The epoch keeps it unique even if a rebuilt cluster state repeats a generation.
    let hash = Sha256::digest(format!("{} {} {}", cx.record.cluster, cx.world.epoch, state.generation));
    hash.iter().take(LINEAGE_BYTES).fold(0, |lineage, byte| (lineage << 8) | u64::from(*byte))
}

/// The members whose transactions must be kept, best first.
///
/// What only a diverged member or one of an earlier lineage has was never in the group, or was abandoned.
fn candidates<'a>(cx: &Context<'_>, state: &RegroupRecord, present: &[Participant<'a>]) -> Vec<Candidate<'a>> {
    let mut members = present.to_vec();
    if members.iter().any(|member| !state.diverged.contains(member.identity)) {
        members.retain(|member| !state.diverged.contains(member.identity));
    }
    let lineage = members.iter().filter_map(|member| member.report.last).max().map(|newest| newest.lineage);
    let is_current = |member: &Participant<'a>| member.report.last.is_none_or(|last| Some(last.lineage) == lineage);
    let digest = |member: &Participant<'a>| member.report.holdings_for(state.generation).map(|held| &held.digest);
    // After a failed start, the others have the same transactions under the earlier lineage.
    let current: Vec<&String> = members.iter().filter(|member| is_current(member)).filter_map(digest).collect();
    members.retain(|member| is_current(member) || digest(member).is_some_and(|own| current.contains(&own)));

    let mut candidates = Vec::new();
    members.sort_by_key(|member| preference(cx, member));
    for member in members {
        if let Some(holdings) = member.report.holdings_for(state.generation) {
            candidates.push(Candidate { name: member.name, holdings, lineage });
        }
    }
    candidates.sort_by_key(|candidate| Reverse(candidate.holdings.size));
    candidates
}

/// Orders members with the same transactions. The lowest is preferred.
fn preference(cx: &Context<'_>, member: &Participant<'_>) -> impl Ord + use<> {
    let world = cx.world;
    let name = member.name;
    // An older release may be unable to join a group that a newer one has started.
    let release_line = upgrade::line(world, name);
    let is_subject = cx.record.intent.as_ref().is_some_and(|intent| intent.kind.subject().name == *name);
    let is_about_to_stop =
        is_subject || world.is_beyond(name) || world.pods.get(name).is_some_and(|pod| pod.terminating);
    let has_write_service = world.role_label(name) == Some(RoleLabel::Primary);
    let last_try = if condition::start_has_failed(cx.record) { member.last_generation() } else { 0 };
    (member.is_new, release_line, last_try, is_about_to_stop, !has_write_service, name.ordinal())
}
