//! The write that opens a reseed.

use super::record::{DATA_LOST, without_voter};
use crate::world::ObservedState;
use protocol::backup::protection::{BackupCause, DueBackup};
use protocol::id::Voter;
use protocol::record::{ClusterState, Operation, OperationKind, Retirement};
use protocol::reseed::Reseed;

/// Retires every member, and opens the formation from the data that `first` has staged. This replaces any open operation.
pub(crate) fn open(record: &mut ClusterState, world: &ObservedState, kind: Reseed, first: Voter) {
    let operation = kind.operation(record, &first.name);
    for (name, member) in std::mem::take(&mut record.members) {
        // A vote belongs to its PVC. The member gets a new one after it has joined again.
        if world.claims.get(&name).is_some_and(|claim| claim.object.uid != member.claim) {
            without_voter(record, &name);
        }
        record.retired.insert(member.identity, Retirement { name, claim: member.claim, operation: operation.clone() });
    }
    // A member that was joining is not recorded, and must stop too.
    for name in world.pods.keys() {
        let Some(report) = world.live_report(name) else { continue };
        let (Some(identity), Some(claim)) = (&report.database.identity, &report.about.claim) else { continue };
        if report.about.cluster.as_ref() == Some(&record.cluster) {
            let retirement = Retirement { name: name.clone(), claim: claim.clone(), operation: operation.clone() };
            record.retired.entry(identity.clone()).or_insert(retirement);
        }
    }
    if record.jobs.backups.is_some() {
        record.jobs.protection.due =
            Some(DueBackup { cause: BackupCause::Reseed, since: world.clock.unwrap_or_default() });
    }
    record.given_up.clear();
    record.missed.clear();
    record.say_no_more(DATA_LOST);
    record.next_operation += 1;
    let kind = OperationKind::Initialize { founder: first, reseed: Some(kind) };
    record.intent = Some(Operation { operation, begun: world.epoch, kind });
}
