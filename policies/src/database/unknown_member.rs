//! The condition of a database of voters that lists a member which is down, and which no pilot knows.
//!
//! The pilots can neither bring it back nor replace it, and its vote counts as a failure that has already happened.

use crate::assess::peers::line_of;
use crate::assess::stranger::{may_hold, strangers};
use crate::world::World;
use crate::world::wording::Wording;
use protocol::database::{DatabasePhase, RingMember, RingStatus};
use protocol::id::DatabaseIdentity;
use protocol::record::ClusterRecord;

/// The condition of a cluster whose database lists a member that is down and has no pilot.
pub const UNKNOWN_MEMBER: &str = "UnknownMember";

/// The condition's message. An open operation may have added a member that it has not recorded yet.
pub(super) fn message(world: &World, record: &ClusterRecord, wording: &Wording) -> Option<String> {
    if record.intent.is_some() || !world.pilots_have_one_version() {
        return None;
    }
    let mut identities = strangers(world, record).into_iter().map(|(identity, _)| identity);
    let identity =
        identities.find(|identity| is_down(world, record, identity) && !may_return(world, record, identity))?;
    let remedy = (wording.remove_this_member)(&identity);
    Some(format!(
        "the database lists the member {identity}, which is down and has no pilot, so the cluster may survive one failure \
         less, and scaling and restarts wait: {remedy}"
    ))
}

/// Only members that serve are asked, because the list of any other may be old, and a removal needs a majority.
fn is_down(world: &World, record: &ClusterRecord, identity: &DatabaseIdentity) -> bool {
    let reports = record.members.keys().filter_map(|name| world.live_report(name));
    let serving = reports.filter(|report| report.database.phase == DatabasePhase::Serving);
    let mut rings = serving.filter_map(|report| report.ring.as_deref()).peekable();
    let is_down = |line: &RingMember| line.status == RingStatus::Normal && line.up == Some(false);
    rings.peek().is_some() && rings.all(|ring| line_of(ring, identity).is_some_and(is_down))
}

/// Whether it may be on the PVC of an abandoned join, so that the coordinator records it as a member.
fn may_return(world: &World, record: &ClusterRecord, identity: &DatabaseIdentity) -> bool {
    record.abandoned.iter().any(|(name, claim)| may_hold(world, name, claim, identity))
}
