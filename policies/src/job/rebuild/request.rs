//! Starts and cancels a rebuild on request.

use super::source;
use crate::assess::datacenters;
use crate::assess::rebuild::{active, is_awaited, stage};
use crate::job::{request, run};
use crate::plan::Plan;
use crate::world::{Context, Outranked};
use protocol::id::OperationId;
use protocol::job::JobKind;
use protocol::maintenance::{RunRecord, RunState, Trigger};
use protocol::rebuild::{REBUILD, RebuildRecord, RebuildRequest, RebuildStage, Target};

/// Why a request to start or cancel a rebuild is refused.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("{0}")]
    Malformed(String),
    #[error("no rebuild is unfinished")]
    NothingToCancel,
    #[error("the members are already rebuilt: to rebuild them again, make a new request")]
    AlreadyRebuilt,
    #[error("{0} is unfinished: wait for it or cancel it")]
    Unfinished(OperationId),
    #[error("{0}")]
    UnfitSource(String),
}

/// Acts on a new request.
pub(crate) fn handle(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Some(value) = request::unhandled(cx, REBUILD) else { return Ok(None) };
    if let Some(plan) = request::ignore_repeated(cx, plan, REBUILD, value)? {
        return Ok(Some(plan));
    }
    let mut jobs = cx.record.jobs.clone();
    let parsed = RebuildRequest::parse(value).map_err(Refusal::Malformed);
    let result = parsed.and_then(|request| apply(cx, &request)).map(|(rebuild, fact)| {
        jobs.rebuild = rebuild;
        fact
    });
    request::record(cx, plan, REBUILD, value, jobs, result).map(Some)
}

/// The state of rebuilds after this request, and the message for the log.
fn apply(cx: &Context<'_>, request: &RebuildRequest) -> Result<(RebuildRecord, String), Refusal> {
    let mut rebuild = cx.record.jobs.rebuild.clone();
    rebuild.lacking_since = None;
    let Some(target) = request.target() else {
        let run = active(cx.record).ok_or(Refusal::NothingToCancel)?;
        rebuild.run = Some(RunRecord { state: RunState::Cancelled, ..run });
        return Ok((rebuild, "cancelling rebuild on request".to_owned()));
    };
    // The annotation outlasts a cluster state, and would stream all data a second time.
    if stage(cx.world, cx.record) > rebuild.stage.max(Some(RebuildStage::Awaited)) {
        return Err(Refusal::AlreadyRebuilt);
    }
    if accepts_own_data(cx, &target) {
        rebuild.stage = Some(RebuildStage::Complete);
        return Ok((rebuild, "accepting this datacenter's data without a rebuild on request".to_owned()));
    }
    let trigger = if request.job.now { Trigger::UrgentRequest } else { Trigger::Request };
    let run = match active(cx.record) {
        None => start(cx, &target, trigger)?,
        Some(run) if request.job.now && run.scope == Some(target.scope()) => RunRecord { trigger, ..run },
        Some(run) => return Err(Refusal::Unfinished(run.job)),
    };
    rebuild.run = Some(run);
    Ok((rebuild, format!("starting rebuild from {} on request", target.source)))
}

/// Whether the user names this datacenter as the source of its first rebuild, after all others have left the ring.
fn accepts_own_data(cx: &Context<'_>, target: &Target) -> bool {
    let Context { world, record, .. } = *cx;
    let is_own = datacenters::view(world).is_some_and(|report| report.own == target.source);
    let is_waiting = is_awaited(world, record) && active(record).is_none();
    is_own && is_waiting && target.only.is_none() && !datacenters::has_others(world)
}

fn start(cx: &Context<'_>, target: &Target, trigger: Trigger) -> Result<RunRecord, Refusal> {
    if let Some(why) = source::refusal(cx, target) {
        return Err(Refusal::UnfitSource(why));
    }
    Ok(run::new(cx, JobKind::Rebuild, trigger, Some(target.scope())))
}
