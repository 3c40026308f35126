//! A cluster whose objects were all recreated over copies of its volumes, as by a restore of its namespace.
//!
//! No recorded voter exists there, so no coordinator can act. An approval replaces the cluster state in one write. The copy
//! gets another cluster ID, and with it a folder of its own in the backup destination.

use crate::assess::activity::Running;
use crate::world::rules::CopyRule;
use crate::world::traits::DatabaseTraits;
use protocol::backup::BackupsRecord;
use protocol::backup::protection::{BackupCause, DueBackup, Protection};
use protocol::backup::retention::Retention;
use protocol::database::VolumeState;
use protocol::id::{ClusterId, OperationId, PilotName, Uid};
use protocol::job::JobsRecord;
use protocol::record::copies::stem;
use protocol::record::entry::Unreadable;
use protocol::record::{ClusterState, entry};
use protocol::report::Report;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The first sentence of every message about such a cluster. The CLI reads it from other pilots, so it must not be reworded.
pub const RECOGNIZED: &str = "all volumes were restored onto new PVCs";
/// The page that explains it.
pub const GUIDE: &str = "docs/tasks/restore-namespace.md";
/// So many bytes of a hash follow the stem, which gives a new ID the usual length.
const NEW_BYTES: usize = 11;

/// Why the copies cannot be started, with the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// The family's own reason.
    #[error("{0}: restore one of the pilots' backups, or start the copies by hand")]
    Database(&'static str),
    /// The data has host names in this namespace.
    #[error(
        "the data names the members in namespace {0}, and would connect to them: restore into a namespace of that name, or \
         restore one of the pilots' backups"
    )]
    OtherNamespace(String),
    /// The pilot that last wrote the state file did not note the namespace.
    #[error(
        "the data names its members, and the volume does not say in which namespace: restore one of the pilots' backups, \
         or start the copies by hand"
    )]
    UnknownNamespace,
    /// This member's volume is empty, or from another member or time.
    #[error(
        "the volume of {0} does not hold the data that the cluster state records: restore it from the same backup as the \
         other objects"
    )]
    OtherData(PilotName),
    /// The copy would continue this work of the original.
    #[error("the copy was taken {0}: restore a copy from another time, or one of the pilots' backups")]
    OpenWork(String),
    /// Unknown work may be open.
    #[error("this release {0}: use the one that wrote it")]
    Unreadable(#[from] Unreadable),
}

/// Where a volume is, and where it was.
#[derive(Debug, Clone, Copy)]
pub struct Namespaces<'a> {
    /// The pod's namespace.
    pub present: &'a str,
    /// The one in which its database last served, if that is known.
    pub noted: Option<&'a str>,
}

/// The approval for the cluster of this name.
pub fn operation(cluster: &str) -> OperationId {
    OperationId::new(format!("0-accept-copies-{cluster}"))
}

/// What a pilot reports about its verdict. It names the [`operation`] only if that may be approved.
pub fn describe(cluster: &str, verdict: &Result<(), Obstacle>) -> String {
    match verdict {
        Ok(()) => format!(
            "{RECOGNIZED}. Approving {} starts them as a separate cluster, without the writes that followed the \
             snapshots. Read the warnings in {GUIDE} first",
            operation(cluster)
        ),
        Err(obstacle) => format!("{RECOGNIZED}. They cannot be approved, because {obstacle}"),
    }
}

/// Whether the copies may be approved. `None` unless every member is stopped on a new PVC, and one of them has data.
pub fn judge<'a>(
    record: &ClusterState,
    traits: &DatabaseTraits,
    namespaces: Namespaces<'_>,
    report_of: impl Fn(&PilotName) -> Option<&'a Report>,
) -> Option<Result<(), Obstacle>> {
    let mut without_data = Vec::new();
    for (name, member) in &record.members {
        let report = report_of(name)?;
        if *report.about.claim.as_ref()? == member.claim || !report.database.phase.is_down() {
            return None;
        }
        let is_itself = *report.database.volume.as_ref()? == VolumeState::Holds(member.identity.clone());
        if !is_itself || report.about.cluster.as_ref() != Some(&record.cluster) {
            without_data.push(name);
        }
    }
    if without_data.len() == record.members.len() {
        return None;
    }
    if let Some(name) = without_data.into_iter().next() {
        return Some(Err(Obstacle::OtherData(name.clone())));
    }
    let rule = traits.rules.copies(record.members.len());
    Some(check_rule(rule, namespaces).and_then(|()| check_at_rest(record)))
}

fn check_rule(rule: CopyRule, namespaces: Namespaces<'_>) -> Result<(), Obstacle> {
    match (rule, namespaces.noted) {
        (CopyRule::Anywhere, _) => Ok(()),
        (CopyRule::SameNamespace, Some(noted)) if noted == namespaces.present => Ok(()),
        (CopyRule::SameNamespace, Some(noted)) => Err(Obstacle::OtherNamespace(noted.to_owned())),
        (CopyRule::SameNamespace, None) => Err(Obstacle::UnknownNamespace),
        (CopyRule::Never(why), _) => Err(Obstacle::Database(why)),
    }
}

/// Objects and volumes are copied at different moments, so they may disagree on how far open work has come.
fn check_at_rest(record: &ClusterState) -> Result<(), Obstacle> {
    entry::check(record)?;
    let when = if let Some(intent) = &record.intent {
        &format!("during operation {}", intent.operation)
    } else if record.jobs.site.is_fenced() {
        "of a standby or a demoted site"
    } else if Running::of(record).has_restore() {
        "during a restore"
    } else if record.import_claim.as_ref().is_some_and(|claim| claim.held.is_some()) {
        "during an import"
    } else if !record.spares.0.is_empty() || !record.given_up.is_empty() {
        "while a member was being replaced"
    } else {
        return Ok(());
    };
    Err(Obstacle::OpenWork(when.to_owned()))
}

/// The cluster state of the copy, whose members are on these PVCs. `now` is in Unix seconds.
///
/// # Errors
/// If work is open, or a member has no PVC.
pub fn accept(original: &ClusterState, claims: &BTreeMap<PilotName, Uid>, now: u64) -> Result<ClusterState, Obstacle> {
    check_at_rest(original)?;
    let mut members = original.members.clone();
    for (name, member) in &mut members {
        member.claim = claims.get(name).ok_or_else(|| Obstacle::OtherData(name.clone()))?.clone();
    }
    let mut copy = ClusterState {
        roster_revision: original.roster_revision.saturating_add(1),
        retired: original.retired.clone(),
        missed: original.missed.clone(),
        next_operation: original.next_operation,
        behind: original.behind.clone(),
        defaults: original.defaults.clone(),
        jobs: original.jobs.clone(),
        spares: original.spares.clone(),
        gated_members: original.gated_members.clone(),
        regroup: original.regroup.clone(),
        stale: original.stale.clone(),
        upgrade_pause: original.upgrade_pause.clone(),
        accepted_copies: original.accepted_copies.clone(),
        replication_factors: original.replication_factors.clone(),
        rack_restart: original.rack_restart.clone(),
        import_claim: original.import_claim.clone(),
        preserved: original.preserved.clone(),
        scale_out_postponed: original.scale_out_postponed,
        ..ClusterState::of_members(new_id(&original.cluster, claims), original.epoch, members)
    };
    forget_backups(&mut copy.jobs, now);

    let majority = copy.roster.len() / 2 + 1;
    let accepted = &mut copy.accepted_copies;
    accepted.earlier_ids.insert(original.cluster.clone());
    accepted.voting_claims = copy.roster.iter().take(majority).map(|voter| voter.claim.clone()).collect();
    Ok(copy)
}

/// No two copies have the same PVC UIDs.
fn new_id(original: &ClusterId, claims: &BTreeMap<PilotName, Uid>) -> ClusterId {
    let uids: Vec<&str> = claims.values().map(Uid::as_str).collect();
    let hash = Sha256::digest(format!("{original} {}", uids.join(" ")));
    let digits: Vec<String> = hash.iter().take(NEW_BYTES).map(|byte| format!("{byte:02x}")).collect();
    ClusterId::new(stem(original) + &digits.concat())
}

/// Drops the original's backups and its task. The handled requests stay, because their annotations were restored too.
fn forget_backups(jobs: &mut JobsRecord, now: u64) {
    let Some(state) = jobs.backups.as_deref_mut() else { return };
    *state = BackupsRecord {
        sequence: state.sequence.saturating_add(1),
        request: state.request.take(),
        since: now,
        last_scheduled: now,
        last_verify_scheduled: now,
        ..BackupsRecord::default()
    };
    jobs.backup_details.restore = None;
    jobs.backup_details.gap_backup = None;
    jobs.backup_details.warnings.clear();
    jobs.retention = Retention::default();
    let due = Some(DueBackup { cause: BackupCause::Restore, since: now });
    jobs.protection = Protection { due, ..Protection::default() };
}
