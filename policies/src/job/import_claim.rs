//! Grants, refuses and releases an import's claim, from what the pilots report of the import.

use super::request;
use crate::assess::activity::{Activity, Running};
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::record::import_claim::{ImportClaim, ImportReport, ImportStage, Obstacle};
use protocol::request::SWITCHOVER;

/// For how many seconds a claim outlasts its last report. A pilot restarts and reads the import well within that.
const LAPSES_AFTER: u64 = 60;

/// Brings the recorded claim up to date.
pub(crate) fn follow(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let recorded = cx.record.import_claim.as_ref();
    let next = match (newest_report(cx), recorded) {
        (Some(report), Some(claim)) if report.sequence >= claim.sequence => Some(answer(cx, report, Some(claim))),
        (Some(report), None) if report.stage.is_some() => Some(answer(cx, report, None)),
        (_, Some(claim)) => unreported(cx, claim),
        (_, None) => None,
    };
    if next.as_ref() == recorded {
        return Ok(None);
    }
    let fact = describe(next.as_ref());
    let mut plan = cx.write(plan.clone(), |record| record.import_claim.clone_from(&next), Rule::OneAtATime, fact)?;
    if recorded.zip(next).is_some_and(|(old, new)| old.held == new.held && old.obstacle == new.obstacle) {
        // A new sequence alone is not worth an Event.
        plan = plan.without_event();
    }
    Ok(Some(plan))
}

/// Every pilot reports the import, so its claim outlasts a failover.
fn newest_report(cx: &Context<'_>) -> Option<ImportReport> {
    let reports = cx.world.health.keys().filter_map(|name| cx.world.health(name)?.import);
    reports.max_by_key(|report| (report.sequence, report.stage))
}

fn answer(cx: &Context<'_>, report: ImportReport, recorded: Option<&ImportClaim>) -> ImportClaim {
    let granted = ImportClaim::holding(report.sequence, report.stage);
    // What has begun needs the protection, even if its claim was lost.
    if report.begun {
        return granted;
    }
    let Some(stage) = report.stage else { return granted };
    if let Some(claim) = recorded
        && claim.sequence == report.sequence
        && (claim.held == report.stage || matches!(claim.obstacle, Some(Obstacle::Refused(_))))
    {
        // The pilot may have acted on this answer.
        return ImportClaim { unreported_since: None, ..claim.clone() };
    }
    // A copy keeps its claim when another pilot takes it over, but each cut-over is admitted by itself.
    let held = recorded.and_then(|claim| claim.held).min(Some(ImportStage::Import));
    if held == report.stage {
        return granted;
    }
    match obstacle(cx, stage) {
        Some(obstacle) => ImportClaim { held, obstacle: Some(obstacle), ..granted },
        None => granted,
    }
}

fn obstacle(cx: &Context<'_>, stage: ImportStage) -> Option<Obstacle> {
    let switchover = request::unhandled(cx, SWITCHOVER).map(|_| Activity::Switchover);
    let conflict = Running::observed(cx.world, cx.record).with(switchover).admit(stage.into()).err()?;
    let why = conflict.to_string();
    Some(if conflict.is_refusal { Obstacle::Refused(why) } else { Obstacle::Waits(why) })
}

/// Lets a claim lapse, as after `follow` was removed or the import's ConfigMap was deleted.
fn unreported(cx: &Context<'_>, claim: &ImportClaim) -> Option<ImportClaim> {
    let since = claim.unreported_since.or(cx.world.clock);
    if since.zip(cx.world.clock).is_some_and(|(since, now)| now.abs_diff(since) >= LAPSES_AFTER) {
        return None;
    }
    Some(ImportClaim { unreported_since: since, ..claim.clone() })
}

fn describe(claim: Option<&ImportClaim>) -> String {
    let Some(claim) = claim else { return "no pilot reports the import any more: nothing waits for it".to_owned() };
    match (&claim.obstacle, claim.held) {
        (Some(Obstacle::Waits(why)), _) => format!("the import waits, because {why}"),
        (Some(Obstacle::Refused(why)), _) => format!("the cut-over is refused, because {why}"),
        (None, Some(ImportStage::Import)) => "an import is under way: restores and demotions are refused".to_owned(),
        (None, Some(ImportStage::CutOver)) => "an import is cutting over: rollouts and scale-ins wait".to_owned(),
        (None, None) => "the import no longer holds up other work".to_owned(),
    }
}
