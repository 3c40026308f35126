//! The disruption budget: whether one more member may be unavailable.

use crate::assess::peers::{replication, tells_what_depends_on_it};
use crate::assess::{availability, stranger};
use crate::policy::Limits;
use crate::world::World;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::record::ClusterRecord;

/// Why one more member may not be unavailable now; `None` where it may.
///
/// The policy's number counts those that are away already. What replication tolerates is a second limit as soon as
/// somebody is away: a quorum of each range has to stay. Where a database moves its copies by itself, all may serve and one of
/// them hold the last copy of something: only it can tell.
pub(crate) fn over_budget(limits: Limits, world: &World, record: &ClusterRecord, name: &PilotName) -> Option<String> {
    if availability::serves_nobody(world, record, name) {
        return None;
    }
    if let Some(why) = indispensable(world, record, name) {
        return Some(why);
    }
    if let Some(why) = stranger::one_owns_data(world, record) {
        return Some(why);
    }
    let away = availability::away(world, record, Some(name));
    let (lost, why) = away.iter().next()?;
    let with_it = u32::try_from(away.len()).unwrap_or(u32::MAX).saturating_add(1);
    if with_it > limits.rollout.max_unavailable {
        return Some(format!(
            "{why}; `rollout.maxUnavailable` is {}, including the member to restart",
            limits.rollout.max_unavailable
        ));
    }
    let tolerated = replication(world, record).map_or(0, |factor| factor.saturating_sub(1) / 2);
    (with_it > tolerated).then(|| {
        format!(
            "{lost} is unavailable ({why}), and the replication factor tolerates {tolerated} unavailable, including \
             the member to restart"
        )
    })
}

/// Why data would not be served without this member, as it tells itself; `None` where all would, and where the database has no
/// word for it. Silence is no leave: a pilot that has just been restarted has not asked its database yet, which may run on with
/// the last copy of something. One that does not serve serves nobody, and tells nobody what depends on it.
fn indispensable(world: &World, record: &ClusterRecord, name: &PilotName) -> Option<String> {
    let database = world.live_report(name).map(|report| &report.database);
    match database.and_then(|database| database.dispensable) {
        Some(true) => None,
        Some(false) => Some(format!("some data is served only by {name}, or by no member: waiting for its replicas")),
        None => {
            let phase = database.map_or(DatabasePhase::Unknown, |database| database.phase);
            let may_serve = matches!(phase, DatabasePhase::Unknown | DatabasePhase::Serving);
            (may_serve && tells_what_depends_on_it(world, record))
                .then(|| format!("{name} has not reported whether it holds the only replica of any data"))
        }
    }
}
