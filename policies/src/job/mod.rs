//! Jobs: which member works on what, and what the record says about it.
//!
//! A job never occupies the record's `intent`. It yields to operations and resumes afterwards, and an operation may require
//! that it has finished.

pub mod backup;
pub mod cleanup;
pub(crate) mod coverage;
mod extent;
pub(crate) mod factors;
pub(crate) mod import_claim;
pub(crate) mod old_data;
pub(crate) mod rebuild;
pub(crate) mod recovery;
pub(crate) mod removal;
pub mod repair;
pub(crate) mod replication;
pub(crate) mod request;
pub(crate) mod run;
pub(crate) mod schedule;
mod summary;

pub use crate::assess::jobs::ring_digest;
pub use request::outcome;
pub use summary::summary;

use crate::assess::jobs;
use crate::plan::{Decision, Plan, Rule};
use crate::policy::Limits;
use crate::world::{Context, ObservedState};
use protocol::job::JobAssignment;
use protocol::job::JobKind;
use protocol::record::{ClusterState, Condition, entry};

/// The type of the condition that reports a job whose current piece keeps failing.
pub const JOB_FAILING: &str = "JobFailing";

/// Failed attempts in a row before the condition is raised. One or two are normal when a member restarts.
const FAILURES_REPORTED: u32 = 3;

/// The unfinished job and the member that should work on it now. `record` is the cluster state of `world`.
pub fn assignment(world: &ObservedState, limits: Limits, record: &ClusterState) -> Option<JobAssignment> {
    entry::check(record).ok()?;
    unfinished(&Context { world, record, object: &world.record.as_ref()?.object, limits })
}

fn unfinished(cx: &Context<'_>) -> Option<JobAssignment> {
    repair::repair_assignment(cx.world, cx.record).or_else(|| {
        let runs = run::KINDS.into_iter().filter_map(|kind| run::assignment(cx, kind));
        // A paused job does not hold up the next.
        let jobs = cleanup::assignment(cx).into_iter().chain(rebuild::assignment(cx)).chain(runs);
        jobs.min_by_key(|job| job.member.is_none())
    })
}

/// Records the progress of jobs, if the plan has nothing more urgent to do.
pub(crate) fn advance(cx: &Context<'_>, plan: Plan) -> Decision {
    if plan.act.is_some() {
        return Ok(plan);
    }
    let plan = cleanup::advance(cx, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    let plan = old_data::advance(cx, plan)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    report_failures(cx, plan)
}

/// Keeps the `JobFailing` condition in step with the member that has the job.
fn report_failures(cx: &Context<'_>, plan: Plan) -> Decision {
    let Context { world, record, .. } = *cx;
    let job = unfinished(cx);
    // A paused job has neither recovered nor failed again.
    if job.as_ref().is_some_and(|job| job.member.is_none()) {
        return Ok(plan);
    }
    let failing = job.as_ref().and_then(|job| failing(world, job));
    match (failing, record.condition(JOB_FAILING)) {
        (Some((rule, message)), recorded) if recorded.is_none_or(|condition| condition.message != message) => {
            let condition = Condition {
                kind: JOB_FAILING.to_owned(),
                status: true,
                reason: rule.word().to_owned(),
                message: message.clone(),
                approval: None,
            };
            cx.write(plan, |record| record.say(condition), rule, message)
        }
        (None, Some(recorded)) => {
            let rule = Rule::ALL.into_iter().find(|rule| rule.word() == recorded.reason).unwrap_or(Rule::CleanupFirst);
            cx.write(plan, |record| record.say_no_more(JOB_FAILING), rule, "the job is no longer failing")
        }
        (Some(_), _) | (None, None) => Ok(plan),
    }
}

/// The rule and message for a job that keeps failing. The message leaves out the error, which may differ on every attempt and
/// would cost a write each time.
fn failing(world: &ObservedState, job: &JobAssignment) -> Option<(Rule, String)> {
    let member = job.member.as_ref()?;
    jobs::status(world, member, &job.job).filter(|status| status.failures >= FAILURES_REPORTED)?;
    let (rule, blocked) = match job.kind {
        JobKind::Rebuild => (Rule::JobRequested, "the remaining members wait"),
        JobKind::Repair => (Rule::ReplaceByApproval, "the replacement waits"),
        JobKind::FullRepair => (Rule::RepairInTime, "the remaining ranges wait"),
        JobKind::UpgradeSstables => (Rule::UpgradeInSteps, "the remaining members wait"),
        JobKind::Cleanup | JobKind::Unknown => (Rule::CleanupFirst, "decommissions wait"),
    };
    let kind = job.kind;
    Some((
        rule,
        format!("{kind} keeps failing on {member} and is being retried; {blocked}. `pilot status` shows the error"),
    ))
}
