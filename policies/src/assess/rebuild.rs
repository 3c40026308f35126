//! Whether this datacenter has the data that it replicates.

use crate::world::ObservedState;
use protocol::id::PilotName;
use protocol::maintenance::{RunRecord, RunState};
use protocol::rebuild::RebuildStage;
use protocol::record::ClusterState;

/// The highest stage that the cluster state or a member knows. The members know it first, and outlast a lost cluster state.
pub(crate) fn stage(world: &ObservedState, record: &ClusterState) -> Option<RebuildStage> {
    let reported = world.admin.values().filter_map(|report| report.rebuild);
    reported.chain(record.jobs.rebuild.stage).max()
}

/// Whether the datacenter has joined a ring, and has yet to get its data.
pub(crate) fn is_awaited(world: &ObservedState, record: &ClusterState) -> bool {
    stage(world, record) == Some(RebuildStage::Awaited)
}

/// The most units of replication that a member has yet to rebuild. `None` if no member reports on that.
pub(crate) fn most_unbuilt(world: &ObservedState, record: &ClusterState) -> Option<u32> {
    let unbuilt = |name: &PilotName| Some(world.admin(name)?.datacenters.as_ref()?.keyspaces.as_ref()?.unbuilt.count);
    record.members.keys().filter_map(unbuilt).max()
}

/// The rebuild that is running or paused.
pub(crate) fn active(record: &ClusterState) -> Option<RunRecord> {
    record.jobs.rebuild.run.clone().filter(|run| run.state == RunState::Active)
}
