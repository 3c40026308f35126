//! What follows when the pods no longer have the backup destination that the cluster state records.
//!
//! Incomplete values or a rollback remove it as quietly as a user who means to. So only an approval ends the condition.

use super::Backups;
use crate::plan::{Decision, Plan};
use protocol::backup::Action;
use protocol::id::OperationId;
use protocol::record::Approval;

/// The cluster had a backup destination, and no pilot has one now.
pub(super) const BACKUP_DESTINATION_REMOVED: &str = "BackupDestinationRemoved";

/// Whether no pilot has a destination. One that is down counts with its last report.
pub(super) fn is_removed(backups: &Backups<'_>) -> bool {
    let pilots = &backups.cx.world.pilots;
    !pilots.is_empty() && pilots.values().all(|pilot| pilot.report.jobs.backup.is_none())
}

/// The name of the approval. It has the number of steps, so an earlier approval does not cover the next removal.
fn operation(backups: &Backups<'_>) -> OperationId {
    let cluster = &backups.cx.world.set.object.name;
    OperationId::new(format!("{}-give-up-backups-{cluster}", backups.state.sequence))
}

/// The message of [`BACKUP_DESTINATION_REMOVED`], and its approval.
pub(super) fn condition(backups: &Backups<'_>) -> Option<(String, Approval)> {
    if !is_removed(backups) || backups.defaults.given_up {
        return None;
    }
    let cx = backups.cx;
    let claim = cx.record.members.keys().find_map(|member| cx.world.claims.get(member))?;
    let operation = operation(backups);
    let message = format!(
        "the backup destination was removed, so nothing is backed up or archived. Set `backup.destination` again, or run \
         `pilot approve {operation}` to go without backups"
    );
    Some((message, Approval { operation, claim: claim.object.name.clone() }))
}

/// Records the approval, and forgets it once there is a destination again. The list of backups stays for that day.
pub(super) fn record(backups: &Backups<'_>, plan: Plan) -> Decision {
    let operation = operation(backups);
    let is_approved = backups.cx.world.claims.values().any(|claim| claim.approved.as_ref() == Some(&operation));
    let given_up = is_removed(backups) && (backups.defaults.given_up || is_approved);
    if given_up == backups.defaults.given_up {
        return Ok(plan);
    }
    let mut next = backups.next();
    next.defaults.given_up = given_up;
    let fact =
        if given_up { "the cluster goes without backups, as approved" } else { "a backup destination is configured" };
    backups.write(plan, next, Action::Create, fact.to_owned())
}
