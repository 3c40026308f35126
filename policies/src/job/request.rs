//! Starts and cancels jobs on request. The write that acts on a request also records it, so it is acted on once.

use super::run;
use crate::assess::cleanup;
use crate::assess::jobs::is_supported;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::job::{CleanupRecord, JobKind, JobsRecord};
use protocol::maintenance::{HandledRequest, RunRecord, RunState, Trigger, covers};
use protocol::request::{self, JobRequest};

/// Acts on the next new request.
pub(crate) fn handle(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    for (name, kind) in request::JOBS {
        let Some(whole) = cx.world.set.requests.get(name) else { continue };
        let value = &whole[..whole.floor_char_boundary(request::MAX_BYTES)];
        if cx.record.jobs.requests.get(name).is_some_and(|handled| handled.value == value) {
            continue;
        }
        let mut jobs = cx.record.jobs.clone();
        let result = JobRequest::parse(whole).and_then(|request| apply(cx, &mut jobs, kind, request));
        jobs.requests
            .insert(name.to_owned(), HandledRequest { value: value.to_owned(), refusal: result.clone().err() });
        let write = |fact| cx.write(plan.clone(), |record| record.jobs = jobs, Rule::JobRequested, fact);
        return Ok(Some(match result {
            Ok(verb) => write(format!("{verb} {kind} on request"))?,
            Err(why) => write(format!("ignoring annotation {}{name}: {why}", request::PREFIX))?.into_warning(),
        }));
    }
    Ok(None)
}

fn apply(cx: &Context<'_>, jobs: &mut JobsRecord, kind: JobKind, request: JobRequest) -> Result<&'static str, String> {
    if !is_supported(cx.world, kind) {
        return Err(format!("this database needs no {kind}"));
    }
    if request.cancel {
        cancel(cx, jobs, kind).map(|()| "cancelling")
    } else {
        start(cx, jobs, kind, request).map(|()| "starting")
    }
}

fn start(cx: &Context<'_>, jobs: &mut JobsRecord, kind: JobKind, request: JobRequest) -> Result<(), String> {
    if let Some(scope) = &request.scope {
        if kind != JobKind::FullRepair {
            return Err("only a repair can be limited to a keyspace or table".to_owned());
        }
        if cx.world.tables.as_ref().is_some_and(|tables| !tables.keys().any(|table| covers(Some(scope), table))) {
            return Err(format!("{scope} has no replicated table: check the name, or retry in a minute if it is new"));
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
        Some(active) => return Err(format!("{} is unfinished: wait for it or cancel it", active.job)),
    };
    jobs.set_run(kind, run);
    Ok(())
}

fn cancel(cx: &Context<'_>, jobs: &mut JobsRecord, kind: JobKind) -> Result<(), String> {
    let idle = || format!("no {kind} is unfinished");
    if kind == JobKind::Cleanup {
        cleanup::outstanding(cx.record).next().ok_or_else(idle)?;
        let cleanup = cleanup::current(cx.record).cloned().unwrap_or_else(|| cleanup::new_record(cx.record));
        jobs.cancelled_cleanup = Some(jobs.cleanup.insert(cleanup).job.clone());
        return Ok(());
    }
    let run = run::active(cx.record, kind).ok_or_else(idle)?;
    jobs.set_run(kind, RunRecord { state: RunState::Cancelled, ..run.clone() });
    if kind == JobKind::FullRepair {
        // A scheduled time that passed during the run would start the next at once.
        jobs.repaired.scheduled_until = jobs.repaired.scheduled_until.and(cx.world.clock);
    }
    Ok(())
}
