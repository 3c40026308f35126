//! Orders the repair that follows an interrupted operation. It is part of the write that ends the operation, so a change of
//! coordinator cannot lose it.

use crate::assess::jobs::is_supported;
use crate::world::ObservedState;
use protocol::id::PilotName;
use protocol::job::JobKind;
use protocol::record::ClusterState;

pub(crate) fn repair_after_join(world: &ObservedState, record: &mut ClusterState, name: &PilotName) {
    owe(world, record, format!("the join of {name} was interrupted"));
}

pub(crate) fn repair_after_decommission(world: &ObservedState, record: &mut ClusterState, name: &PilotName) {
    owe(world, record, format!("the decommission of {name} was called off"));
}

pub(crate) fn repair_after_return(world: &ObservedState, record: &mut ClusterState, name: &PilotName) {
    owe(world, record, format!("the old server of {name} was up again while its spare took over"));
}

pub(crate) fn repair_after_rebuild(world: &ObservedState, record: &mut ClusterState) {
    owe(world, record, "the rebuild read one replica of each range".to_owned());
}

pub(crate) fn repair_after_absence(world: &ObservedState, record: &mut ClusterState, name: &PilotName) {
    owe_beside_join(world, record, format!("{name} was down for longer than hints are kept"));
}

pub(crate) fn repair_unknown_factors(world: &ObservedState, record: &mut ClusterState) {
    owe_beside_join(world, record, "earlier changes of replication factors went unrecorded".to_owned());
}

/// This ends no operation, so what has gone wrong in the open join stays recorded.
fn owe_beside_join(world: &ObservedState, record: &mut ClusterState, reason: String) {
    if is_supported(world, JobKind::FullRepair) {
        record.jobs.recovery.owed = Some(reason);
    }
}

fn owe(world: &ObservedState, record: &mut ClusterState, reason: String) {
    if is_supported(world, JobKind::FullRepair) {
        let recovery = &mut record.jobs.recovery;
        recovery.join = None;
        recovery.owed = Some(reason);
    }
}
