//! The mark of a cluster whose restore did not finish. It stays until a restore covers the same data, or a user releases it.

use super::task::Current;
use super::{Backups, request};
use crate::plan::{Decision, Plan};
use crate::world::ObservedState;
use protocol::backup::{Action, BackupTask, BackupsRecord};
use protocol::id::OperationId;
use protocol::restore::{BackupDetails, Incomplete, Selection};

/// The most restores that the mark lists. Beyond that, it stands for all data.
const MOST_LISTED: usize = 16;

/// Stands for the backup of a restore that a lost cluster state had recorded.
pub(super) const UNKNOWN_BACKUP: &str = "unknown";

pub(super) fn mark(details: &mut BackupDetails, task: OperationId, mut work: BackupTask) {
    let mut works = details.incomplete.take().map(|incomplete| incomplete.works).unwrap_or_default();
    works.retain(|other| (other.action(), other.selection()) != (work.action(), work.selection()));
    if works.len() >= MOST_LISTED {
        works.clear();
        if let BackupTask::Restore { selection, .. } = &mut work {
            *selection = Selection::default();
        }
    }
    works.push(work);
    details.incomplete = Some(Incomplete::new(task, works));
}

/// Removes from the mark what this successful restore has covered.
pub(super) fn complete(world: &ObservedState, details: &mut BackupDetails, restored: &BackupTask) {
    let Some(incomplete) = &mut details.incomplete else { return };
    let Selection { only: patterns, rename } = restored.selection();
    incomplete.works.retain_mut(|work| {
        // Another cluster's backup may have none of this data.
        if origin(world, work) != origin(world, restored) && work.backup() != UNKNOWN_BACKUP {
            return true;
        }
        if restored.is_whole() {
            return false;
        }
        // A copy under another name covers nothing.
        if rename.is_some() || work.is_whole() {
            return true;
        }
        if let BackupTask::Restore { selection, .. } = work {
            selection.only.retain(|name| !patterns.iter().any(|pattern| covers(world, pattern, name)));
        }
        !work.is_whole()
    });
    details.incomplete.take_if(|incomplete| incomplete.works.is_empty());
}

/// Where the data of a restore comes from.
#[derive(PartialEq)]
enum Origin<'a> {
    Cluster(&'a str),
    /// The standby's copy, for the promotion with this serial.
    Copy(u64),
}

fn origin<'a>(world: &'a ObservedState, work: &'a BackupTask) -> Origin<'a> {
    if let BackupTask::Promote { serial } = work {
        return Origin::Copy(*serial);
    }
    Origin::Cluster(work.source().cluster.as_deref().unwrap_or(&world.set.object.name))
}

/// Whether a restore of `pattern` includes all that `name` stands for.
fn covers(world: &ObservedState, pattern: &str, name: &str) -> bool {
    let parent = world.database_rules().parent_name(name);
    pattern.strip_suffix('*').map_or(pattern == name || parent == Some(pattern), |prefix| name.starts_with(prefix))
}

/// Whether the pods must not be ready, because clients would take missing data for the truth.
///
/// Restores of a part keep the rest of the cluster in service, unless one has dropped data and then failed.
pub(super) fn keeps_unready(state: &BackupsRecord, details: &BackupDetails, current: Option<Current<'_>>) -> bool {
    let is_switching = current.is_some_and(|current| {
        let work = &current.task.work;
        current.has_changed_data() && matches!(work, BackupTask::Restore { replaces: true, .. }) && work.is_whole()
    });
    let mut failed = details.incomplete.iter().flat_map(|incomplete| &incomplete.works);
    state.awaits_restore || is_switching || failed.any(|work| work.replaces() || work.is_whole())
}

pub(super) fn is_released(backups: &Backups<'_>) -> bool {
    let named = backups.cx.world.set.requests.get(request::RELEASE_KEY);
    backups.details.incomplete.as_ref().is_some_and(|mark| named.is_some_and(|name| name == mark.task.as_str()))
}

pub(super) fn release(backups: &Backups<'_>, plan: Plan) -> Decision {
    let mut next = backups.next();
    next.details.incomplete = None;
    next.state.awaits_restore = false;
    let fact = "the incomplete restore was released: the data stays as it is, and backups resume".to_owned();
    backups.write(plan, next, Action::Restore, fact)
}
