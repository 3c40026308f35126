//! The condition of a database of voters that lists a member which is down, and which no pilot knows.
//!
//! The pilots can neither bring it back nor replace it, and its vote counts as a failure that has already happened.

use crate::assess::peers::line_of;
use crate::assess::stranger::{may_hold, strangers};
use crate::world::ObservedState;
use crate::world::wording::Wording;
use protocol::database::{DatabasePhase, RingMember, RingStatus};
use protocol::id::DatabaseIdentity;
use protocol::record::ClusterState;
use protocol::report::Report;

/// The condition of a cluster whose database lists a member that is down and has no pilot.
pub const UNKNOWN_MEMBER: &str = "UnknownMember";

/// The condition's message. An open operation may have added a member that it has not recorded yet.
pub(super) fn message(world: &ObservedState, record: &ClusterState, wording: &Wording) -> Option<String> {
    if record.intent.is_some() || !world.pilots_have_one_version() {
        return None;
    }
    let reports: Vec<&Report> = record.members.keys().filter_map(|name| world.live_report(name)).collect();
    let serving = reports.iter().filter(|report| report.database.phase == DatabasePhase::Serving);
    let mut rings: Vec<&[RingMember]> = serving.filter_map(|report| report.ring.as_deref()).collect();
    // The list of a member that does not serve may be old, unless it is the only member.
    let lacks_majority = rings.is_empty() && record.members.len() == 1;
    if lacks_majority {
        rings.extend(reports.iter().filter_map(|report| report.ring.as_deref()));
    }
    let mut identities = strangers(world, record).into_iter().map(|(identity, _)| identity);
    let identity = identities.find(|identity| is_down(&rings, identity) && !may_return(world, record, identity))?;
    let problem = format!("the database lists the member {identity}, which has no pilot and does not serve");
    let remove = (wording.remove_this_member)(&identity);
    if lacks_majority {
        return Some(format!(
            "{problem}. There is no majority without it: start it, and then {remove}. If it cannot be started, keep the \
             volume, and create a new cluster with `restoreFrom`"
        ));
    }
    Some(format!("{problem}. The cluster may survive fewer failures, and scaling and restarts wait: {remove}"))
}

fn is_down(rings: &[&[RingMember]], identity: &DatabaseIdentity) -> bool {
    let is_down = |line: &RingMember| line.status == RingStatus::Normal && line.up == Some(false);
    !rings.is_empty() && rings.iter().all(|ring| line_of(ring, identity).is_some_and(is_down))
}

/// Whether it may be on the PVC of an abandoned join, so that the coordinator records it as a member.
fn may_return(world: &ObservedState, record: &ClusterState, identity: &DatabaseIdentity) -> bool {
    record.abandoned.iter().any(|(name, claim)| may_hold(world, name, claim, identity))
}
