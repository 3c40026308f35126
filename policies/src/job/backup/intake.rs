//! Takes up requests. Each runs once, because a GitOps tool writes its value again whenever the CLI has replaced it.

use super::request::{ANNOTATION, KEY, Request, digest, is_pending};
use super::{Backups, Next, Origin, describe, holds, outcome};
use crate::assess::activity::{Activity, RestorePhase, Running};
use crate::plan::{Decision, Plan};
use protocol::backup::retention::refusal_to_delete;
use protocol::backup::{Action, BackupTask, LATEST, Outcome};
use protocol::cause::Cause;
use protocol::restore::RestoreTarget;

/// How many restore requests are remembered, and how many others.
const REMEMBERED: usize = 200;

/// A digest that does not depend on white space or the order of the fields.
fn fingerprint(request: &Request) -> String {
    digest(&serde_json::json!(request).to_string())
}

/// Records that this value of the annotation has been taken up.
pub(super) fn remember(next: &mut Next, text: &str) {
    let details = &mut next.details;
    // A cluster state from before 0.4.0 may have only the last request, by the digest of its text.
    if details.restore_requests.is_empty() && details.other_requests.is_empty() {
        details.restore_requests.extend(next.state.request.take());
    }
    next.state.request = Some(digest(text));
    let Ok(request) = Request::parse(text) else { return };
    let is_restore = request.action.restores();
    let known = if is_restore { &mut details.restore_requests } else { &mut details.other_requests };
    let fingerprint = fingerprint(&request);
    known.retain(|other| *other != fingerprint);
    known.push(fingerprint);
    known.drain(..known.len().saturating_sub(REMEMBERED));
}

pub(super) fn was_handled(backups: &Backups<'_>, text: &str) -> bool {
    let Ok(request) = Request::parse(text) else { return false };
    let is_known = |digest: String| {
        backups.details.restore_requests.contains(&digest) || backups.details.other_requests.contains(&digest)
    };
    if is_known(fingerprint(&request)) || is_known(digest(text)) {
        return true;
    }
    // An outcome does not tell a restore from its dry run.
    if request.dry_run || is_known(fingerprint(&Request { dry_run: true, ..request.clone() })) {
        return false;
    }
    // Such a cluster state lists the earlier requests only among its outcomes.
    let is_same = |outcome: &Outcome| {
        let mut work = request.task();
        work.set_backup(outcome.work.backup());
        let is_same_backup = request.backup.as_ref().is_none_or(|name| name == work.backup() || name == LATEST);
        outcome.request.as_ref() == Some(&request.id) && outcome.work == work && is_same_backup
    };
    backups.state.outcomes.iter().any(is_same)
}

/// The valid request that waits for the running task.
pub(super) fn pending(backups: &Backups<'_>) -> Option<BackupTask> {
    pending_request(backups).map(|request| request.task())
}

/// Whether that request is a restore. A dry run changes nothing, so it is no reason to abort a task.
pub(super) fn restore_is_pending(backups: &Backups<'_>) -> bool {
    pending_request(backups).is_some_and(|pending| pending.action.restores() && !pending.dry_run)
}

fn pending_request(backups: &Backups<'_>) -> Option<Request> {
    let text = backups.cx.world.set.requests.get(KEY).filter(|text| is_pending(backups.state, text))?;
    Request::parse(text).ok()
}

pub(super) fn ignore(backups: &Backups<'_>, plan: Plan, text: &str) -> Decision {
    let mut next = backups.next();
    remember(&mut next, text);
    let fact =
        format!("ignoring annotation {ANNOTATION}: this request has run before. To run it again, change its `id`");
    backups.write(plan, next, Action::Unknown, fact)
}

pub(super) fn take(backups: &Backups<'_>, plan: Plan, text: &str) -> Decision {
    let mut next = backups.next();
    remember(&mut next, text);
    let request = match Request::parse(text) {
        Ok(request) => request,
        Err(error) => {
            let error = format!("annotation {ANNOTATION} is invalid: {error}");
            let work = BackupTask::invalid();
            outcome::add(
                &mut next.state,
                Outcome {
                    request: None,
                    work,
                    ended: backups.now,
                    error: Some(error.clone().into()),
                    cause: Some(Cause::Other),
                },
            );
            return backups.write(plan, next, Action::Unknown, error);
        }
    };
    let mut work = with_log(backups, request.task());
    let (id, action) = (request.id, work.action());
    if let BackupTask::Keep { backup, keeps } = &work {
        return holds::keep(backups, plan, next, id, backup, *keeps);
    }
    let wanted = Activity::wanted_by(&work, request.dry_run, RestorePhase::Queued);
    let conflict = Running::observed(backups.cx.world, backups.cx.record).refusal(wanted);
    let deletes_kept = action == Action::Delete && backups.retention.is_kept(work.backup());
    let refusal = if deletes_kept { Some(refusal_to_delete(work.backup())) } else { conflict.map(|it| it.to_string()) };
    if let Some(error) = refusal {
        if work.is_backup() {
            work.set_backup("request");
        }
        let fact = format!("{} is refused: {error}", describe(&work));
        outcome::add(
            &mut next.state,
            Outcome {
                request: Some(id),
                work,
                ended: backups.now,
                error: Some(error.into()),
                cause: Some(Cause::Other),
            },
        );
        return Ok(backups.write(plan, next, action, fact)?.into_warning());
    }
    backups.open(plan, next, work, Origin::Request { id, dry_run: request.dry_run })
}

/// A whole restore of another cluster that replaces nothing rebuilds that cluster, so `latest` includes its log.
///
/// Any other restore may be meant to undo an accident, which the log would repeat.
fn with_log(backups: &Backups<'_>, mut work: BackupTask) -> BackupTask {
    let source = work.source();
    let rebuilds =
        matches!(work, BackupTask::Restore { replaces: false, .. }) && work.is_whole() && source.cluster.is_some();
    if rebuilds && work.backup() == LATEST && source.target.is_none() && backups.details.archives_log {
        work.set_target(Some(RestoreTarget::Latest));
    }
    work
}
