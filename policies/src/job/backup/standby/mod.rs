//! A cluster's role as a site, and the promotion of a standby, which is a restore from a member's copy.

mod change;
pub(super) mod conditions;

use super::task::Current;
use super::wait::TaskWait;
use super::{Backups, Next, Origin};
use crate::assess::activity::Running;
use crate::assess::availability::not_all_serving;
use crate::assess::down;
use crate::assess::planned_loss;
use crate::plan::{Decision, Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::backup::{Action, BackupTask, Outcome, Task};
use protocol::cause::Ending;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::{ClusterState, OperationKind};
use protocol::restore::RestoreStep;
use protocol::standby::{CopyReport, PromotionGoal, REQUEST_KEY, Request, Site, SiteRole, StandbyReport};

/// The steps of a restore that a promotion needs.
pub(super) const STEPS: [RestoreStep; 4] =
    [RestoreStep::Fetch, RestoreStep::Recheck, RestoreStep::Prepare, RestoreStep::Confirm];
const MOST_ATTEMPTS: u32 = 5;

fn report<'a>(cx: &Context<'a>, name: &PilotName) -> Option<&'a StandbyReport> {
    cx.world.admin(name)?.standby.as_deref()
}

fn reports<'a>(cx: &Context<'a>) -> impl Iterator<Item = (&'a PilotName, &'a StandbyReport)> {
    cx.world.pods.keys().filter_map(|name| Some((name, report(cx, name)?)))
}

fn copies<'a>(cx: &Context<'a>) -> impl Iterator<Item = (&'a PilotName, &'a CopyReport)> {
    reports(cx).filter_map(|(name, report)| Some((name, report.copy.as_ref()?)))
}

/// Makes a new cluster with `follow.archive` a standby, and takes the site from the members after the cluster state was lost.
pub(crate) fn adopt(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let recorded = &cx.record.jobs.site;
    let newest = reports(cx).map(|(_, report)| &report.site).max_by_key(|site| site.serial);
    let (mut site, fact) = match newest {
        Some(site) if site.serial > recorded.serial => (site.clone(), "the members know a newer role of this site"),
        Some(_) if recorded.serial == 0 && is_new(cx) && copies(cx).next().is_some() => (
            Site { role: SiteRole::Standby, ..recorded.clone() },
            "the cluster is a standby, because it has `follow.archive`",
        ),
        Some(_) | None => return Ok(None),
    };
    // A volume cannot vouch for an approval.
    if site.role == SiteRole::Promoting {
        site = change::called_off(site);
    }
    site.serial = site.serial.saturating_add(1);
    let store = |record: &mut ClusterState| {
        record.jobs.site = site;
        record.jobs.site_setback = None;
        if let Some(state) = &mut record.jobs.backups {
            state.sequence += 1;
        }
    };
    cx.write(plan.clone(), store, Rule::Restore, fact).map(Some)
}

/// A cluster that is being adopted has no members yet either, but it has data.
fn is_new(cx: &Context<'_>) -> bool {
    let is_founding =
        cx.record.intent.as_ref().is_some_and(|intent| matches!(intent.kind, OperationKind::Initialize { .. }));
    is_founding && !cx.record.is_formed()
}

/// Takes up a request, pins the source, and opens or ends the task of a promotion.
pub(super) fn advance(backups: &Backups<'_>, plan: Plan) -> Decision {
    let site = backups.site;
    if let Some(request) = pending(backups) {
        return match change::apply(site, request.change, &facts(backups)) {
            Ok(changed) => write(backups, plan, changed, None),
            Err(refusal) => {
                write(backups, plan, site.clone(), Some(format!("a request was refused, because {refusal}")))
            }
        };
    }
    let mut found = copies(backups.cx).filter_map(|(_, copy)| copy.source.as_ref());
    if let Some(source) = found.next()
        && site.role == SiteRole::Standby
        && site.source.as_ref() != Some(source)
        && found.all(|other| other == source)
    {
        return write(backups, plan, Site { source: Some(source.clone()), ..site.clone() }, None);
    }
    let Some(mut promotion) = site.promoting() else { return Ok(plan) };
    if let Some(current) = backups.current() {
        return watch_task(backups, plan, current, promotion.serial);
    }
    let last = backups
        .state
        .outcomes
        .last()
        .filter(|last| promotion.attempts > 0 && matches!(last.work, BackupTask::Promote { .. }));
    let error = last.and_then(|last| last.error.as_ref().map(ToString::to_string));
    if promotion.attempts >= MOST_ATTEMPTS || last.map(Outcome::ending) == Some(Ending::Cancelled) {
        let why = error.unwrap_or_else(|| "its members kept going down: check `pilot status`".to_owned());
        return write(backups, plan, change::called_off(site.clone()), Some(why));
    }
    promotion.attempts += 1;
    let next = backups.next().with_site(Site { promotion: Some(promotion), ..site.clone() }, None);
    backups.open(plan, next, BackupTask::Promote { serial: promotion.serial }, Origin::Automatic("by `pilot promote`"))
}

/// Before the switch, a refusal ends the promotion, and another member takes over from one that is down.
fn watch_task(backups: &Backups<'_>, plan: Plan, current: Current<'_>, serial: u64) -> Decision {
    let Some(name) = current.task.members.keys().next() else { return Ok(plan) };
    if !matches!(current.task.work, BackupTask::Promote { .. }) || current.has_changed_data() {
        return Ok(plan);
    }
    let copy = report(backups.cx, name).and_then(|report| report.copy.as_ref());
    if let Some(copy) = copy.filter(|copy| copy.refused == Some(serial)) {
        let why = format!("{name}: {}", copy.problem.as_deref().unwrap_or_default());
        return write(backups, plan, change::called_off(backups.site.clone()), Some(why));
    }
    let has_lost_copy =
        copy.is_some_and(|copy| copy.applied.is_none() && (copy.staging.is_some() || copy.problem.is_some()));
    let is_unfit = has_lost_copy || down::cause(backups.cx.world, name).is_some();
    if is_unfit && best_copy(backups).is_some_and(|other| other != name) {
        let mut next = backups.next();
        next.state.task = None;
        return backups.write(
            plan,
            next,
            Action::Replace,
            format!("another member takes over the promotion from {name}"),
        );
    }
    Ok(plan)
}

fn pending(backups: &Backups<'_>) -> Option<Request> {
    let Context { world, record, .. } = *backups.cx;
    let request: Request = serde_json::from_str(world.set.requests.get(REQUEST_KEY)?).ok()?;
    (request.cluster == record.cluster.as_str() && request.serial == backups.site.serial).then_some(request)
}

fn facts(backups: &Backups<'_>) -> change::Facts {
    let cx = backups.cx;
    let is_unable = |name: &&PilotName| cx.world.admin(name).is_some() && report(cx, name).is_none();
    change::Facts {
        unable: cx.record.members.keys().find(is_unable).cloned(),
        is_configured: copies(cx).next().is_some(),
        has_copy: best_copy(backups).is_some(),
        is_switching: backups.current().is_some_and(Current::has_changed_data),
        running: Running::observed(cx.world, cx.record),
        loss: planned_loss::of_step(cx, planned_loss::Step::Move),
    }
}

fn write(backups: &Backups<'_>, plan: Plan, site: Site, setback: Option<String>) -> Decision {
    let mut next = backups.next();
    if site.role == SiteRole::Standby {
        next.state.task.take_if(|task| matches!(task.work, BackupTask::Promote { .. }));
    }
    let fact = setback.clone().unwrap_or_else(|| conditions::describe(&site));
    backups.write(plan, next.with_site(site, setback), Action::Replace, fact)
}

/// The serving member with the newest copy of the source.
fn best_copy<'a>(backups: &Backups<'a>) -> Option<&'a PilotName> {
    let Context { world, record, .. } = *backups.cx;
    let is_fit = |(name, copy): &(&PilotName, &CopyReport)| {
        let serves = world.live_report(name).is_some_and(|report| report.database.phase == DatabasePhase::Serving);
        serves && record.members.contains_key(*name) && copy.applied.is_some() && copy.source == backups.site.source
    };
    let best = copies(backups.cx).filter(is_fit).max_by_key(|(_, copy)| (copy.applied, copy.problem.is_none()));
    best.map(|(name, _)| name)
}

/// The member whose copy is promoted, or what that waits for.
pub(super) fn choose<'a>(backups: &Backups<'a>) -> Result<&'a PilotName, TaskWait> {
    let Context { world, record, .. } = *backups.cx;
    // The source is fenced once the task has begun, so nothing may hold up the switch then.
    if backups.site.promoting().is_some_and(|promotion| promotion.goal == PromotionGoal::HandOver)
        && let Some(why) = not_all_serving(world, &down::without_left_out(world, record), None)
    {
        return Err(TaskWait::NotAllServing(why));
    }
    best_copy(backups).ok_or(TaskWait::NoCopy)
}

/// Lifts the fence, in the write that finds the cluster running on the copy.
pub(super) fn open(backups: &Backups<'_>, next: Next, task: &Task, step: Option<RestoreStep>) -> Next {
    if !matches!(task.work, BackupTask::Promote { .. }) || step != Some(RestoreStep::Confirm) {
        return next;
    }
    let mut site = Site { role: SiteRole::Primary, ..backups.site.clone() };
    if let Some(promotion) = &mut site.promotion {
        site.completed = Some(promotion.serial);
        let known = copies(backups.cx).filter_map(|(_, copy)| copy.archived.max(copy.applied)).max();
        promotion.archived = known.or(Some(backups.now.saturating_mul(1000)));
    }
    next.with_site(site, None)
}
