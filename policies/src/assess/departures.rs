//! Whether a regroup loses nothing without the members that are missing.
//!
//! A member commits a transaction on the primary before it enters the group, and the primary commits one after it has departed.
//! If the departure is the later one, that member has acknowledged nothing since, and is in no group.

use super::regroup::{Attendance, Participant};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::ClusterState;
use sha2::{Digest, Sha256};

/// The 48 bits that stand for a member in those transactions. They are stored, so this must never change.
pub fn member_token(identity: &DatabaseIdentity) -> u64 {
    let hash = Sha256::digest(identity.as_str());
    hash.iter().take(6).fold(0, |token, byte| (token << 8) | u64::from(*byte))
}

/// The member with the most transactions, if a majority is present and those transactions show that all others have departed.
pub(crate) fn witness<'a>(record: &ClusterState, attendance: &Attendance<'a>) -> Option<Participant<'a>> {
    let diverged = &record.regroup.diverged;
    let mut members = attendance.present.clone();
    members.retain(|member| !member.is_new && !diverged.contains(member.identity));
    if members.len() * 2 <= record.members.len()
        || members.iter().any(|member| member.report.departures.is_none())
        || attendance.missing.iter().any(|member| member.is_expected)
    {
        return None;
    }
    let size = |member: &Participant<'_>| member.report.departures.as_ref().map(|departures| departures.size);
    members.into_iter().max_by_key(size).filter(|largest| shows_all_departed(record, attendance, largest))
}

/// Whether the group is likely to start without the user: some missing members will report soon, and the others had departed.
pub(crate) fn awaits_only_expected(record: &ClusterState, attendance: &Attendance<'_>) -> bool {
    let reports = || attendance.present.iter().filter_map(|member| member.report.departures.as_ref());
    let has_departed = |name: &PilotName| {
        let Some(member) = record.members.get(name) else { return false };
        reports().any(|departures| departures.members.contains(&member_token(&member.identity)))
    };
    attendance.missing.iter().any(|member| member.is_expected)
        && attendance.missing.iter().all(|member| member.is_expected || has_departed(member.name))
}

/// Whether this member's transactions show that every missing member has departed from the latest lineage.
pub(crate) fn shows_all_departed(record: &ClusterState, attendance: &Attendance<'_>, member: &Participant<'_>) -> bool {
    let (Some(departures), Some(last)) = (&member.report.departures, member.report.last) else { return false };
    let state = &record.regroup;
    // With an approval, a departed member may have started another lineage.
    let is_latest = match state.lineage {
        Some(lineage) => lineage == last.lineage,
        None => state.generation == last.generation,
    };
    let is_current = member.report.holdings.as_ref().is_none_or(|holdings| holdings.size == departures.size);
    let has_departed = |name| {
        record.members.get(name).is_some_and(|missing| departures.members.contains(&member_token(&missing.identity)))
    };
    is_latest
        && is_current
        && !state.gave_up_data
        && attendance.missing.iter().all(|missing| has_departed(missing.name))
}
