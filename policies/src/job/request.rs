//! Starts and cancels jobs on request. The write that acts on a request also records it, so it is acted on once,
//! even if a GitOps tool writes it again after other requests.

use super::run;
use crate::assess::cleanup;
use crate::assess::jobs::is_supported;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::handled::Handled;
use protocol::id::OperationId;
use protocol::job::{CleanupRecord, JobKind, JobsRecord};
use protocol::maintenance::{HandledRequest, RunRecord, RunState, Trigger, covers};
use protocol::request::{self, JobRequest};
use sha2::{Digest, Sha256};
use std::error::Error;

const REPEATED: &str = "this value was handled before: use a new ID";

/// Why a request to start or cancel a job is refused.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("{0}")]
    Malformed(String),
    #[error("this database needs no {0}")]
    Unsupported(JobKind),
    #[error("only a repair can be limited to a {unit} or table")]
    TakesNoScope { unit: &'static str },
    #[error("{0} has no replicated table: check the name, or retry in a minute if it is new")]
    EmptyScope(String),
    #[error("{0} is unfinished: wait for it or cancel it")]
    Unfinished(OperationId),
    #[error("no {0} is unfinished")]
    NothingToCancel(JobKind),
}

/// Acts on the next new request.
pub(crate) fn handle(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    for (name, kind) in request::JOBS {
        let Some(value) = unhandled(cx, name) else { continue };
        if let Some(plan) = ignore_repeated(cx, plan, name, value)? {
            return Ok(Some(plan));
        }
        let mut jobs = cx.record.jobs.clone();
        let parsed = JobRequest::parse(value).map_err(Refusal::Malformed);
        let result = parsed.and_then(|request| apply(cx, &mut jobs, kind, request));
        let result = result.map(|verb| format!("{verb} {kind} on request"));
        return record(cx, plan, name, value, jobs, result).map(Some);
    }
    super::rebuild::handle(cx, plan)
}

/// The value of this request annotation, unless it is the one that was handled last.
pub(crate) fn unhandled<'a>(cx: &Context<'a>, name: &str) -> Option<&'a str> {
    let value = cx.world.set.requests.get(name)?;
    let last = cx.record.jobs.requests.get(name);
    if last.is_some_and(|last| last.value == stored(value)) { None } else { Some(value) }
}

/// Records that this value has come back, if it was handled before.
pub(crate) fn ignore_repeated(
    cx: &Context<'_>,
    plan: &Plan,
    name: &str,
    value: &str,
) -> Result<Option<Plan>, Outranked> {
    let value = stored(value);
    let mut handled = history(&cx.record.jobs, name);
    if !handled.contains(&digest(value)) {
        return Ok(None);
    }
    handled.repeat(digest(value));
    let mut jobs = cx.record.jobs.clone();
    jobs.handled.insert(name.to_owned(), handled);
    let last = HandledRequest { value: value.to_owned(), refusal: Some(REPEATED.to_owned()) };
    jobs.requests.insert(name.to_owned(), last);
    let fact = format!("ignoring annotation {}{name}: {REPEATED}", request::PREFIX);
    cx.write(plan.clone(), |record| record.jobs = jobs, Rule::JobRequested, fact).map(Some)
}

/// Writes `jobs` with this value marked as handled. `result` is the message for the log, or the refusal.
pub(crate) fn record(
    cx: &Context<'_>,
    plan: &Plan,
    name: &str,
    value: &str,
    mut jobs: JobsRecord,
    result: Result<String, impl Error>,
) -> Result<Plan, Outranked> {
    let value = stored(value);
    let refusal = result.as_ref().err().map(ToString::to_string);
    let mut handled = history(&jobs, name);
    handled.add(digest(value), refusal.clone());
    jobs.handled.insert(name.to_owned(), handled);
    jobs.requests.insert(name.to_owned(), HandledRequest { value: value.to_owned(), refusal });
    let write = |fact| cx.write(plan.clone(), |record| record.jobs = jobs, Rule::JobRequested, fact);
    match result {
        Ok(fact) => write(fact),
        Err(why) => Ok(write(format!("ignoring annotation {}{name}: {why}", request::PREFIX))?.into_warning()),
    }
}

/// The part of a value that the cluster state keeps.
fn stored(value: &str) -> &str {
    &value[..value.floor_char_boundary(request::MAX_BYTES)]
}

fn history(jobs: &JobsRecord, name: &str) -> Handled {
    let mut handled = jobs.handled.get(name).cloned().unwrap_or_default();
    // A cluster state from before 0.4.0 may have only the last request.
    if let Some(last) = jobs.requests.get(name) {
        handled.add(digest(&last.value), last.refusal.clone());
    }
    handled
}

/// Whether the coordinator accepted this value of the annotation `name`, or why not. `None` until it has dealt with it.
pub fn outcome(jobs: &JobsRecord, name: &str, value: &str) -> Option<Result<(), String>> {
    let digest = digest(value);
    let refusal = match jobs.requests.get(name) {
        Some(last) if last.value == value => last.refusal.as_deref(),
        Some(_) | None => jobs.handled.get(name).filter(|handled| handled.contains(&digest))?.refusal(&digest),
    };
    Some(refusal.map_or(Ok(()), |why| Err(why.to_owned())))
}

pub(crate) fn digest(value: &str) -> String {
    Sha256::digest(value).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

fn apply(cx: &Context<'_>, jobs: &mut JobsRecord, kind: JobKind, request: JobRequest) -> Result<&'static str, Refusal> {
    if !is_supported(cx.world, kind) {
        return Err(Refusal::Unsupported(kind));
    }
    if request.cancel {
        cancel(cx, jobs, kind).map(|()| "cancelling")
    } else {
        start(cx, jobs, kind, request).map(|()| "starting")
    }
}

fn start(cx: &Context<'_>, jobs: &mut JobsRecord, kind: JobKind, request: JobRequest) -> Result<(), Refusal> {
    if let Some(scope) = &request.scope {
        if kind != JobKind::FullRepair {
            return Err(Refusal::TakesNoScope { unit: cx.world.traits.terms.replicated_unit });
        }
        if cx.world.tables.as_ref().is_some_and(|tables| !tables.keys().any(|table| covers(Some(scope), table))) {
            return Err(Refusal::EmptyScope(scope.clone()));
        }
    }
    if kind == JobKind::Cleanup {
        let job = run::new_name(cx, kind);
        jobs.urgent_cleanup = request.now.then(|| job.clone());
        jobs.cleanup = Some(CleanupRecord { job, ..cleanup::new_record(cx.record) });
        return Ok(());
    }
    let trigger = if request.now { Trigger::UrgentRequest } else { Trigger::Request };
    let run = match run::active(cx.record, kind) {
        None => run::new(cx, kind, trigger, request.scope),
        Some(active) if request.now && active.scope == request.scope => RunRecord { trigger, ..active.clone() },
        Some(active) => return Err(Refusal::Unfinished(active.job.clone())),
    };
    jobs.set_run(kind, run);
    Ok(())
}

fn cancel(cx: &Context<'_>, jobs: &mut JobsRecord, kind: JobKind) -> Result<(), Refusal> {
    if kind == JobKind::Cleanup {
        cleanup::outstanding(cx.record).next().ok_or(Refusal::NothingToCancel(kind))?;
        let cleanup = cleanup::current(cx.record).cloned().unwrap_or_else(|| cleanup::new_record(cx.record));
        jobs.cancelled_cleanup = Some(jobs.cleanup.insert(cleanup).job.clone());
        return Ok(());
    }
    let run = run::active(cx.record, kind).ok_or(Refusal::NothingToCancel(kind))?;
    jobs.set_run(kind, RunRecord { state: RunState::Cancelled, ..run.clone() });
    if kind == JobKind::FullRepair {
        // A scheduled time that passed during the run would start the next at once.
        jobs.repaired.scheduled_until = jobs.repaired.scheduled_until.and(cx.world.clock);
    }
    Ok(())
}
