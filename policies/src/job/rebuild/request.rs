//! Starts and cancels a rebuild on request.

use super::source;
use crate::assess::rebuild::active;
use crate::job::{request, run};
use crate::plan::Plan;
use crate::world::{Context, Outranked};
use protocol::id::OperationId;
use protocol::job::JobKind;
use protocol::maintenance::{RunRecord, RunState, Trigger};
use protocol::rebuild::{REBUILD, REBUILD_PREFIX, RebuildRequest, Target};

/// Acts on a new request.
pub(crate) fn handle(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Some(value) = request::unhandled(cx, REBUILD) else { return Ok(None) };
    if let Some(plan) = request::ignore_repeated(cx, plan, REBUILD, value)? {
        return Ok(Some(plan));
    }
    let mut jobs = cx.record.jobs.clone();
    let result = RebuildRequest::parse(value).and_then(|request| apply(cx, &request)).map(|(run, fact)| {
        jobs.change_rebuild(|rebuild| rebuild.run = Some(run));
        fact
    });
    request::record(cx, plan, REBUILD, value, jobs, result).map(Some)
}

/// The run after this request, and the message for the log.
fn apply(cx: &Context<'_>, request: &RebuildRequest) -> Result<(RunRecord, String), String> {
    let Some(target) = request.target() else {
        let run = active(cx.record).ok_or("no rebuild is unfinished")?;
        return Ok((RunRecord { state: RunState::Cancelled, ..run }, "cancelling rebuild on request".to_owned()));
    };
    let trigger = if request.job.now { Trigger::UrgentRequest } else { Trigger::Request };
    let run = match active(cx.record) {
        None => start(cx, &target, trigger)?,
        Some(run) if request.job.now && run.scope == Some(target.scope()) => RunRecord { trigger, ..run },
        Some(run) => return Err(format!("{} is unfinished: wait for it or cancel it", run.job)),
    };
    Ok((run, format!("starting rebuild from {} on request", target.source)))
}

fn start(cx: &Context<'_>, target: &Target, trigger: Trigger) -> Result<RunRecord, String> {
    if let Some(why) = source::refusal(cx, target) {
        return Err(why);
    }
    let run = run::new(cx, JobKind::Unknown, trigger, Some(target.scope()));
    let unique = run.job.as_str().rsplit('-').next().unwrap_or_default();
    let job = OperationId::new(format!("{REBUILD_PREFIX}{unique}"));
    Ok(RunRecord { job, ..run })
}
