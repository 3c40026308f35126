//! Whether a new cluster is large enough for the restore of `restoreFrom`.

use crate::world::ObservedState;
use protocol::record::ClusterState;
use protocol::request::{PREFIX, RESTORE_MEMBERS};

/// What the restore waits for, if members are missing. Fewer members would each have to hold more of the backup.
pub(crate) fn missing_members(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let wanted = world.requested_size().unwrap_or_else(|| world.wanted());
    let initial = match world.set.requests.get(RESTORE_MEMBERS).map(|text| text.parse::<u32>()) {
        None => 0,
        Some(Ok(members)) => members,
        Some(Err(_)) => {
            return Some(format!("annotation {PREFIX}{RESTORE_MEMBERS} is not a number: correct or remove it"));
        }
    };
    if wanted < initial {
        return Some(format!(
            "waiting for {initial} members, but the cluster's size is {wanted}: scale it, or lower `members` in the chart's values"
        ));
    }
    let is_short = u32::try_from(record.members.len()).is_ok_and(|members| members < wanted);
    is_short.then(|| format!("waiting until all {wanted} members have joined"))
}
