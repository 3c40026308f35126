//! Jobs: which member works on what, and what the record says about it.
//!
//! A job never occupies the record's `intent`. It yields to operations and resumes afterwards, and an operation may require
//! that it has finished.

pub mod cleanup;
pub(crate) mod repair;

use crate::decide::{Limits, write};
use crate::plan::{Decision, Plan, Rule};
use crate::replace;
use crate::world::{RecordFacts, World};
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::job::{JobAssignment, JobKind, JobState, JobStatus};
use protocol::record::{ClusterRecord, Condition};
use sha2::{Digest, Sha256};

/// The type of the condition that reports a job whose current piece keeps failing.
pub const JOB_FAILING: &str = "JobFailing";

/// Failed attempts in a row before the condition is raised. One or two are normal when a member restarts.
const FAILURES_REPORTED: u32 = 3;

/// The unfinished job and the member that should work on it now.
pub fn assignment(limits: Limits, world: &World, record: &ClusterRecord) -> Option<JobAssignment> {
    replace::repair_assignment(world, record).or_else(|| cleanup::assignment(limits, world, record))
}

/// A short digest of a set of host IDs, given in order.
pub fn ring_digest<'a>(identities: impl IntoIterator<Item = &'a DatabaseIdentity>) -> String {
    let mut hash = Sha256::new();
    for identity in identities {
        hash.update(identity.as_str());
        hash.update([0]);
    }
    hash.finalize().iter().take(6).map(|byte| format!("{byte:02x}")).collect()
}

/// Records the progress of jobs, if the plan has nothing more urgent to do.
pub(crate) fn advance(plan: Plan, limits: Limits, world: &World, facts: &RecordFacts) -> Decision {
    if plan.act.is_some() {
        return Ok(plan);
    }
    let plan = cleanup::advance(plan, limits, world, facts)?;
    if plan.act.is_some() {
        return Ok(plan);
    }
    report_failures(plan, limits, world, facts)
}

/// Keeps the `JobFailing` condition in step with the member that has the job.
fn report_failures(plan: Plan, limits: Limits, world: &World, facts: &RecordFacts) -> Decision {
    let job = assignment(limits, world, &facts.record);
    // A paused job has neither recovered nor failed again.
    if job.as_ref().is_some_and(|job| job.member.is_none()) {
        return Ok(plan);
    }
    let failing = job.as_ref().and_then(|job| failing(world, job));
    match (failing, facts.record.condition(JOB_FAILING)) {
        (Some((rule, message)), recorded) if recorded.is_none_or(|condition| condition.message != message) => {
            let condition = Condition {
                kind: JOB_FAILING.to_owned(),
                status: true,
                reason: rule.word().to_owned(),
                message: message.clone(),
                approval: None,
            };
            write(plan, world, facts, |record| record.say(condition), rule, message)
        }
        (None, Some(recorded)) => {
            let rule = Rule::ALL.into_iter().find(|rule| rule.word() == recorded.reason).unwrap_or(Rule::CleanupFirst);
            write(plan, world, facts, |record| record.say_no_more(JOB_FAILING), rule, "the job is no longer failing")
        }
        (Some(_), _) | (None, None) => Ok(plan),
    }
}

/// The rule and message for a job that keeps failing. The message leaves out the error, which may differ on every attempt and
/// would cost a write each time.
fn failing(world: &World, job: &JobAssignment) -> Option<(Rule, String)> {
    let member = job.member.as_ref()?;
    status(world, member, &job.job).filter(|status| status.failures >= FAILURES_REPORTED)?;
    let (rule, blocked) = match job.kind {
        JobKind::Repair => (Rule::ReplaceByApproval, "the replacement waits"),
        JobKind::Cleanup | JobKind::Unknown => (Rule::CleanupFirst, "decommissions wait"),
    };
    let kind = job.kind;
    Some((
        rule,
        format!("{kind} keeps failing on {member} and is being retried; {blocked}. `pilot status` shows the error"),
    ))
}

fn status<'a>(world: &'a World, member: &PilotName, job: &OperationId) -> Option<&'a JobStatus> {
    world.live_report(member)?.jobs.status_of(job)
}

/// What the assigned member is doing, for example "cleanup is running on orders-1: shop.items (2 of 5 pieces done)".
fn describe(world: &World, kind: JobKind, job: &OperationId, member: &PilotName) -> String {
    let Some(status) = status(world, member, job).filter(|status| status.pieces_total > 0 || status.error.is_some())
    else {
        return format!("{kind} is starting on {member}");
    };
    let pieces = format!("{} of {} pieces done", status.pieces_done, status.pieces_total);
    match (&status.error, &status.piece, status.state) {
        (_, _, JobState::Done) => format!("{kind} has finished on {member}"),
        (Some(error), _, JobState::Running | JobState::Waiting) => {
            format!("{kind} failed on {member} and is being retried ({pieces}): {error}")
        }
        (None, Some(piece), JobState::Running) => format!("{kind} is running on {member}: {piece} ({pieces})"),
        (None, None, JobState::Running) | (None, _, JobState::Waiting) => {
            format!("{kind} is resuming on {member} ({pieces})")
        }
    }
}

/// The step of a job with its progress over all members, as a reason to wait.
pub(crate) fn progress(job: &JobAssignment) -> String {
    format!("{}; {} of {} members done", job.step, job.members_done, job.members_total)
}

fn count(n: usize) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}
