//! The cleanup that follows a scale-out.

pub use crate::database::cassandra::scenario::cleanup::{
    deleted_rows_stay_deleted, scale_in_waits_for_interrupted_cleanup,
};

use super::{PATIENCE, Snapshot, Stage, StoryError, must};
use protocol::job::{JobKind, JobState, JobStatus};
use std::collections::BTreeSet;
use std::time::Instant;

/// Follows an outstanding cleanup to its end. Does nothing for a database that needs none.
///
/// # Errors
/// If it does not finish, or runs on two members at once.
pub async fn follow(stage: &mut Stage) -> Result<(), StoryError> {
    let seen = stage.seen();
    if !seen.needs_cleanup() {
        return Ok(());
    }
    let (begun, members) = (Instant::now(), seen.pods.len());
    let mut most_at_once = 0;
    let mut running_before = BTreeSet::new();
    stage
        .until("the cleanup to finish", PATIENCE, |seen| {
            let is_running = |pod: &&String| status(seen, pod).is_some_and(|own| own.state == JobState::Running);
            let running: BTreeSet<String> = seen.states.keys().filter(is_running).cloned().collect();
            // The pilots answer at different moments, so one observation can show a member and its successor.
            most_at_once = most_at_once.max(running.intersection(&running_before).count());
            running_before = running;
            let job = seen.coordinator().and_then(|(name, _)| seen.states.get(&name)?.jobs.first());
            if let Some(member) = job.and_then(|job| job.member.as_ref()) {
                stage.say(format!("cleanup removes the data that {member} no longer owns"));
            }
            seen.is_settled(members)
        })
        .await?;
    must(most_at_once <= 1, format!("cleanup ran on {most_at_once} members at once"))?;
    let seen = format!("{members} members ran {}, one at a time", stage.sandbox.database().cleanup_name());
    stage.evidence.step("cleanup after the scale-out", begun.elapsed(), None, seen);
    Ok(())
}

/// The cleanup that a pod runs, or ran last.
pub(crate) fn status<'a>(seen: &'a Snapshot, pod: &str) -> Option<&'a JobStatus> {
    seen.jobs(pod)?.own.as_ref().filter(|own| own.kind == JobKind::Cleanup)
}
