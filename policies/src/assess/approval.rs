//! By whose word a lost member is given up, and who repairs the others before.

use super::{cleanup, fence, loss, regroup, spares, survivors, voters};
use crate::assess::loss::{Lost, all_lost, names};
use crate::assess::only_copies::OnlyCopies;
use crate::world::ObservedState;
use crate::world::traits::Replacement;
use protocol::id::{OperationId, PilotName, Voter};
use protocol::record::ClusterState;
use std::collections::BTreeSet;

/// So many lost members are named to those who repair, at most: reports have room for no more.
const MOST_LOST: usize = 3;

/// What a person approves who has repaired the others, or need not: of the loss of several at once, that of just these.
pub(crate) fn operation(record: &ClusterState, lost: &[Lost<'_>]) -> OperationId {
    record.name_operation("replace", names(lost, "+"))
}

/// What a person approves who leaves the repairs to the pilots. Pilots that do not know of them do not know this word either.
pub(crate) fn repairing_operation(record: &ClusterState, lost: &[Lost<'_>]) -> OperationId {
    record.name_operation("repair-and-replace", names(lost, "+"))
}

/// The word of whoever has repaired the others himself, where this one would leave that to pilots.
pub fn with_repairs_done(operation: &OperationId) -> Option<OperationId> {
    let (number, names) = operation.as_str().split_once("-repair-and-replace-")?;
    Some(OperationId::new(format!("{number}-replace-{names}")))
}

/// The approval that also lets this replacement start without the topology lock.
pub(crate) fn isolated(operation: &OperationId) -> OperationId {
    OperationId::new(operation.as_str().replacen('-', "-isolated-", 1))
}

/// Whether this approval lets a replacement start without the topology lock.
pub fn is_isolated(operation: &OperationId) -> bool {
    without_isolation(operation) != *operation
}

/// The same approval without that permission.
pub fn without_isolation(operation: &OperationId) -> OperationId {
    let Some((number, rest)) = operation.as_str().split_once('-') else { return operation.clone() };
    OperationId::new(format!("{number}-{}", rest.strip_prefix("isolated-").unwrap_or(rest)))
}

/// What a user accepts with such an approval. `why` says why there is no lock.
pub fn isolation_warning(why: &str) -> String {
    format!(
        "This replacement would run without the topology lock, because {why}. Make sure that no other datacenter adds, \
         removes or replaces a node until it has finished. While a datacenter is unreachable, it also does without the \
         recovery of unfinished transactions."
    )
}

/// The word that these may be given up: a person's for just them; or, of one alone that can only have run on a node that is out of
/// service, that of whoever marked it so and deleted the claim. Of several there may be data that only they had: then it is asked for.
pub(crate) fn approval(world: &ObservedState, record: &ClusterState, lost: &[Lost<'_>]) -> Option<OperationId> {
    let (first, repairing) = (lost.first()?, repairing_operation(record, lost));
    let is_for_these = |word: OperationId| word == operation(record, lost) || word == repairing;
    let given = first.claim.approved.as_ref().filter(|word| is_for_these(without_isolation(word)));
    // A taint proves that the old process is gone. It does not accept the loss of rows that only this member had.
    let has_other_copies = || OnlyCopies::of(record).is_empty();
    let fenced = || lost.len() == 1 && is_fenced(world, record, first) == Some(true) && has_other_copies();
    let approval = given.cloned().or_else(|| fenced().then_some(repairing))?;
    may_be_given_up(world, lost).then_some(approval)
}

/// Whether these members are replaced without approval, because the others have all data.
///
/// An old process that still runs somewhere does no harm: once its replacement is admitted, it is given no data. A mesh that
/// has lost its majority needs the approval all the same, see [`electorate`].
pub(crate) fn is_not_needed(world: &ObservedState, record: &ClusterState, lost: &[Lost<'_>]) -> bool {
    world.traits.replacement == Replacement::RemoveThenAdd
        && world.available() == Some(true)
        && !voters::majority_is_lost(world, lost)
        && loss::can_decide(record, lost)
}

/// Whether its old process can never run again, without a person's word; none where that is still being asked.
pub(crate) fn is_fenced(world: &ObservedState, record: &ClusterState, lost: &Lost<'_>) -> Option<bool> {
    if lost.outlived.is_some() || !lost.takes_its_voice_along() {
        return Some(false);
    }
    fence::is_fenced(world, record, &lost.member.claim)
}

pub(crate) fn is_approved(world: &ObservedState, record: &ClusterState, lost: &[Lost<'_>]) -> bool {
    approval(world, record, lost).is_some()
}

/// Who repairs the others before a part is taken over.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repairs {
    /// Nobody: this database reads a copy only where that has all there is.
    NotNeeded,
    /// Their pilots.
    ByPilots,
    /// Whoever approves: more are lost than pilots can be told of.
    ByPerson,
}

pub(crate) fn repairs(world: &ObservedState, lost: &[Lost<'_>]) -> Repairs {
    if world.traits.rebalances_itself {
        Repairs::NotNeeded
    } else if lost.len() > MOST_LOST {
        Repairs::ByPerson
    } else {
        Repairs::ByPilots
    }
}

/// Whether the approval leaves cleanup and repair to the pilots.
pub(crate) fn pilots_prepare(world: &ObservedState, record: &ClusterState, lost: &[Lost<'_>]) -> bool {
    let is_approved =
        approval(world, record, lost).is_some_and(|word| without_isolation(&word) == repairing_operation(record, lost));
    let is_for_spare =
        spares::awaits_takeover(world, record).is_some_and(|dead| matches!(lost, [only] if only.name == dead.name));
    (is_approved || is_for_spare) && repairs(world, lost) != Repairs::NotNeeded
}

/// Why the approved replacement waits for cleanup, if it does.
pub(crate) fn cleanup_first(world: &ObservedState, record: &ClusterState, lost: &[Lost<'_>]) -> Option<String> {
    let names = pilots_prepare(world, record, lost).then(|| lost.iter().map(|lost| lost.name).collect())?;
    cleanup::blocks_replacement(world, record, &names)
}

/// The lost members whose approved replacement waits for cleanup.
pub(crate) fn waiting_for_cleanup<'a>(
    world: &'a ObservedState,
    record: &'a ClusterState,
) -> Option<BTreeSet<&'a PilotName>> {
    let lost = perhaps_approved(world, record)?;
    cleanup_first(world, record, &lost).map(|_| lost.iter().map(|lost| lost.name).collect())
}

/// The lost members, unless no replacement can have been approved. That is the usual case, and quicker to find out.
pub(crate) fn perhaps_approved<'a>(world: &'a ObservedState, record: &'a ClusterState) -> Option<Vec<Lost<'a>>> {
    if let Some(dead) = spares::awaits_takeover(world, record) {
        return Some(vec![dead]);
    }
    let possible = world.claims.values().any(|claim| claim.approved.is_some()) || !record.only_on.is_empty();
    possible.then(|| all_lost(world, record).collect())
}

/// Whether these members may be declared lost together. A database that rebalances itself may have no quorum to admit
/// their replacements, and a member that still has its data may hold the last replica.
pub(crate) fn may_be_given_up(world: &ObservedState, lost: &[Lost<'_>]) -> bool {
    if world.traits.replacement == Replacement::RemoveThenAdd {
        return world.available().is_some() && !voters::majority_is_lost(world, lost);
    }
    lost.len() < 2 || !(world.traits.rebalances_itself || lost.iter().any(|lost| lost.outlived.is_some()))
}

/// The annotation of a claim by which a person approves an operation that is about it. Its value is the operation's name, which
/// no other operation of this cluster ever has: an approval that comes too late approves nothing.
pub const APPROVE: &str = "pilotmesh.io/approve";

/// The pilots whose promises count now: those of the roster. Where so many of them went with their volumes that the others are
/// no majority and never will be, and a person has vouched that no process of theirs runs any more, the others alone.
///
/// Whoever coordinated before cannot act beside them: it would need promises of those that are gone. (The person's word is what
/// `docs/concepts/coordination.md` builds on here, as a replacement does.)
pub fn electorate(world: &ObservedState, record: &ClusterState) -> Vec<Voter> {
    let lost: Vec<Lost<'_>> = loss::all_lost(world, record).collect();
    if loss::can_decide(record, &lost)
        || loss::left_to_decide(record, &lost).next().is_none()
        || !(is_approved(world, record, &lost)
            || survivors::approved(world, record, &lost).is_some()
            || regroup::is_approved(world, record))
    {
        return record.roster.clone();
    }
    loss::left_to_decide(record, &lost).cloned().collect()
}

/// The approval that starts a member on its old data after a long absence.
pub(crate) fn start_operation(record: &ClusterState, old: &Lost<'_>) -> OperationId {
    record.name_operation("start", old.name)
}
