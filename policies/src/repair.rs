//! Before a part is taken over, all that hold copies of it are repaired, one after the other, each by its own pilot.
//!
//! A row acknowledged by a quorum may lie on the lost member and on one other alone, while a third was away and the hint for it was
//! lost with the disk; the replacement takes each part from *one* of the others, and where that is the third, a quorum misses the
//! row. (Seen on a real Kubernetes: 114 of 18,917 rows.)

use crate::world::World;
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::repair::{RepairState, RepairWish};

/// So many lost members are named to those who repair, at most: reports have room for no more.
pub(crate) const MOST_LOST: usize = 3;

/// The next repair that is wanted before this operation, and how far they are; none where all of these have been repaired for it.
pub(crate) fn next<'a>(
    world: &World,
    others: impl Iterator<Item = &'a PilotName>,
    before: &OperationId,
    without: Vec<DatabaseIdentity>,
) -> Option<(RepairWish, String)> {
    let state = |name: &PilotName| world.live_report(name).and_then(|report| report.database.repair.as_ref());
    let is_done = |name: &&PilotName| state(name) == Some(&RepairState::Done(before.clone()));
    let (done, left): (Vec<&PilotName>, Vec<&PilotName>) = others.partition(is_done);
    // Who is left alone has nobody to agree with.
    let by = (*left.first().filter(|_| done.len() + left.len() > 1)?).clone();
    let how = match state(&by) {
        Some(RepairState::Failed(of)) if of == before => {
            "failed or missed a member that was down; see its pilot's log. Retrying"
        }
        Some(RepairState::Running(of)) if of == before => "is running",
        Some(RepairState::Failed(_) | RepairState::Running(_) | RepairState::Done(_)) | None => "is pending",
    };
    let why = format!(
        "pre-replacement repair on {by} {how} ({} of {} members complete)",
        done.len(),
        done.len() + left.len()
    );
    Some((RepairWish { before: before.clone(), by, without }, why))
}
