//! The progress of jobs, as members report it.

use crate::world::ObservedState;
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::job::{JobAssignment, JobKind, JobState, JobStatus};
use sha2::{Digest, Sha256};

/// A short digest of a set of host IDs, given in order.
pub fn ring_digest<'a>(identities: impl IntoIterator<Item = &'a DatabaseIdentity>) -> String {
    let mut hash = Sha256::new();
    for identity in identities {
        hash.update(identity.as_str());
        hash.update([0]);
    }
    hash.finalize().iter().take(6).map(|byte| format!("{byte:02x}")).collect()
}

pub(crate) fn status<'a>(world: &'a ObservedState, member: &PilotName, job: &OperationId) -> Option<&'a JobStatus> {
    world.live_report(member)?.jobs.status_of(job)
}

/// What the assigned member is doing, for example "cleanup is running on orders-1: shop.items (2 of 5 pieces done)".
pub(crate) fn describe(world: &ObservedState, kind: JobKind, job: &OperationId, member: &PilotName) -> String {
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

pub(crate) fn describe_bytes(done: u64, total: u64) -> String {
    let (shift, unit) = if total < 10 << 20 { (10, "KiB") } else { (20, "MiB") };
    format!("{} of {} {unit}", done.div_ceil(1 << shift), total.div_ceil(1 << shift))
}

pub(crate) fn count(n: usize) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}

/// Whether this database has such a job. The deciding pilot's own report is always among these.
pub(crate) fn is_supported(world: &ObservedState, kind: JobKind) -> bool {
    world.pilots.values().any(|pilot| pilot.report.jobs.supports(kind))
}
