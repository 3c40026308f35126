//! The mark of a cluster whose restore did not finish. It stays until a restore covers the same data, or a user releases it.

use super::task::Current;
use super::{Backups, request};
use crate::plan::{Decision, Plan};
use crate::world::Observed;
use protocol::backup::task::TaskKind;
use protocol::backup::{Action, BackupsRecord, Work};
use protocol::id::OperationId;
use protocol::restore::{BackupDetails, Incomplete, Source};

/// The most restores that the mark lists. Beyond that, it stands for all data.
const MOST_LISTED: usize = 16;

/// Stands for the backup of a restore that a lost cluster state had recorded.
pub(super) const UNKNOWN_BACKUP: &str = "unknown";

pub(super) fn mark(details: &mut BackupDetails, task: OperationId, work: Work) {
    let mut works = details.incomplete.take().map(|incomplete| incomplete.works).unwrap_or_default();
    works.retain(|other| (other.action, &other.only) != (work.action, &work.only));
    if works.len() >= MOST_LISTED {
        works = vec![Work { only: Vec::new(), ..work }];
    } else {
        works.push(work);
    }
    details.incomplete = Some(Incomplete::new(task, works));
}

/// Removes from the mark what this successful restore has covered.
pub(super) fn complete(world: &Observed<'_>, details: &mut BackupDetails, restored: &Work) {
    let Some(incomplete) = &mut details.incomplete else { return };
    let cluster = |work: &Work| Source::of(work).cluster.unwrap_or(&world.set.object.name).to_owned();
    incomplete.works.retain_mut(|work| {
        // Another cluster's backup may have none of this data.
        if cluster(work) != cluster(restored) && work.backup != UNKNOWN_BACKUP {
            return true;
        }
        if restored.only.is_empty() {
            return false;
        }
        let was_whole = work.only.is_empty();
        work.only.retain(|name| !restored.only.iter().any(|pattern| covers(world, pattern, name)));
        was_whole || !work.only.is_empty()
    });
    details.incomplete.take_if(|incomplete| incomplete.works.is_empty());
}

/// Whether a restore of `pattern` includes all that `name` stands for.
fn covers(world: &Observed<'_>, pattern: &str, name: &str) -> bool {
    let parent = world.database_rules().parent_name(name);
    pattern.strip_suffix('*').map_or(pattern == name || parent == Some(pattern), |prefix| name.starts_with(prefix))
}

/// Whether the pods must not be ready, because clients would take missing data for the truth.
///
/// Restores of a part keep the rest of the cluster in service, unless one has dropped data and then failed.
pub(super) fn keeps_unready(state: &BackupsRecord, details: &BackupDetails, current: Option<Current<'_>>) -> bool {
    let is_switching = current.is_some_and(|current| {
        let work = &current.task.work;
        current.has_changed_data() && TaskKind::decode(work) == TaskKind::Replace && work.only.is_empty()
    });
    let mut failed = details.incomplete.iter().flat_map(|incomplete| &incomplete.works);
    state.awaits_restore || is_switching || failed.any(|work| work.action == Action::Replace || work.only.is_empty())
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
