//! What follows when a backup's encryption key is no longer configured.
//!
//! The archiver finds that out for a database with a log archive, and treats it as a gap. For the others, the coordinator's
//! pilot compares the stored backups with its keys.

use super::archive::{self, BACKUP_RETRY};
use super::schedule::failed_lately;
use super::{Backups, Origin, reports};
use crate::plan::{Decision, Plan, Rule};
use protocol::backup::retention::{KeySurvey, MissingKey};
use protocol::backup::{Action, BackupTask};
use protocol::record::ClusterState;

/// A backup is encrypted with a key that the pilots do not have.
pub(super) const BACKUP_KEY_MISSING: &str = "BackupKeyMissing";

/// The most backups for one missing key. If they all lack their key too, the members' Secrets differ.
const MOST_BACKUPS: u8 = 3;

fn survey<'a>(backups: &Backups<'a>) -> Option<&'a KeySurvey> {
    let surveys = backups.cx.world.health.values().filter_map(|health| health.backup_keys.as_ref());
    surveys.max_by_key(|survey| survey.sequence)
}

/// Whether the destination is known to lack all listed backups, as after it was changed. A log archiver reports a gap instead.
pub(super) fn finds_no_backup(backups: &Backups<'_>) -> bool {
    survey(backups).is_some_and(|survey| survey.empty && survey.sequence == backups.state.sequence)
}

/// Records the survey's result, so that it outlasts its coordinator.
pub(super) fn record(backups: &Backups<'_>, plan: Plan) -> Decision {
    let recorded = backups.retention.missing_key.as_ref();
    let missing = match survey(backups) {
        Some(survey) => survey.missing.as_ref(),
        None => recorded.filter(|_| reports(backups.cx.world).next().is_some()),
    };
    if plan.act.is_some() || missing == recorded {
        return Ok(plan);
    }
    let mut next = backups.next_without_step();
    next.retention.missing_key = missing.cloned();
    if missing.map(|key| &key.id) != recorded.map(|key| &key.id) {
        next.retention.backups_for_key = 0;
    }
    let fact = match missing {
        Some(MissingKey { id, backup }) => format!("backup {backup} needs key ID {id}, which is not configured"),
        None => "no backup lacks its encryption key any more".to_owned(),
    };
    backups.write(plan, next, Action::Verify, fact)
}

/// The message of [`BACKUP_KEY_MISSING`].
pub(super) fn missing(backups: &Backups<'_>) -> Option<String> {
    if !backups.details.archives_log {
        let MissingKey { id, backup } = backups.retention.missing_key.as_ref()?;
        return Some(message(id, backup));
    }
    let surveyed = archive::status(backups).filter(|status| status.surveyed.is_some());
    let Some(status) = surveyed else { return archive::recorded(backups, BACKUP_KEY_MISSING) };
    Some(message(status.missing_key.as_ref()?, status.missing_key_backup.as_ref()?))
}

fn message(key: &str, backup: &str) -> String {
    format!(
        "backup {backup} and any earlier one with key ID {key} cannot be restored, because that key is no longer in the \
         Secret of the encryption keys. Add it again, under a name that sorts before the new key's. If it is lost, delete \
         those backups. Retention waits until then"
    )
}

/// Ends [`BACKUP_KEY_MISSING`]. A backup may have been marked as damaged only for want of its key, so those are verified again.
pub(super) fn resolve(backups: &Backups<'_>, plan: Plan) -> Decision {
    let mut next = backups.next_without_step();
    let marked = backups.state.complete.iter().filter(|backup| backup.damaged);
    next.protection.suspects.extend(marked.map(|backup| backup.name.clone()));
    let change = |record: &mut ClusterState| {
        next.store(record);
        record.say_no_more(BACKUP_KEY_MISSING);
    };
    backups.cx.write(plan, change, Rule::Backup, format!("{BACKUP_KEY_MISSING} no longer applies"))
}

/// Starts a backup if the newest one cannot be decrypted.
pub(super) fn back_up(backups: &Backups<'_>, plan: Plan) -> Decision {
    let fresh = survey(backups).filter(|survey| survey.sequence == backups.state.sequence);
    let missing = fresh.and_then(|survey| survey.missing.as_ref());
    let Some((missing, newest)) = missing.zip(backups.state.complete.last()) else { return Ok(plan) };
    let taken = backups.retention.backups_for_key;
    // A changed Secret reaches the pods one by one, so the first of these backups may still have the old key.
    let is_too_soon = taken > 0 && backups.now.abs_diff(newest.created) < BACKUP_RETRY;
    if missing.backup != newest.name
        || taken >= MOST_BACKUPS
        || is_too_soon
        || failed_lately(backups, Action::Create, BACKUP_RETRY)
    {
        return Ok(plan);
    }
    let mut next = backups.next();
    next.retention.backups_for_key = taken + 1;
    let work = BackupTask::create("");
    backups.open(plan, next, work, Origin::Automatic("because the key of the newest backup is missing"))
}
