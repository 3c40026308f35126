//! Orders the repair that follows an interrupted operation. It is part of the write that ends the operation, so a change of
//! coordinator cannot lose it.

use crate::assess::jobs::is_supported;
use crate::world::World;
use protocol::id::PilotName;
use protocol::job::JobKind;
use protocol::record::ClusterRecord;

pub(crate) fn repair_after_join(world: &World, record: &mut ClusterRecord, name: &PilotName) {
    owe(world, record, format!("the join of {name} was interrupted"));
}

pub(crate) fn repair_after_decommission(world: &World, record: &mut ClusterRecord, name: &PilotName) {
    owe(world, record, format!("the decommission of {name} was called off"));
}

pub(crate) fn repair_after_return(world: &World, record: &mut ClusterRecord, name: &PilotName) {
    owe(world, record, format!("the old server of {name} was up again while its spare took over"));
}

pub(crate) fn repair_after_rebuild(world: &World, record: &mut ClusterRecord) {
    owe(world, record, "the rebuild read one replica of each range".to_owned());
}

pub(crate) fn repair_after_absence(world: &World, record: &mut ClusterRecord, name: &PilotName) {
    owe_beside_join(world, record, format!("{name} was down for longer than hints are kept"));
}

pub(crate) fn repair_unknown_factors(world: &World, record: &mut ClusterRecord) {
    owe_beside_join(world, record, "earlier changes of replication factors went unrecorded".to_owned());
}

/// This ends no operation, so what has gone wrong in the open join stays recorded.
fn owe_beside_join(world: &World, record: &mut ClusterRecord, reason: String) {
    if is_supported(world, JobKind::FullRepair) {
        record.jobs.change_recovery(|recovery| recovery.owed = Some(reason));
    }
}

fn owe(world: &World, record: &mut ClusterRecord, reason: String) {
    if is_supported(world, JobKind::FullRepair) {
        record.jobs.change_recovery(|recovery| {
            recovery.join = None;
            recovery.owed = Some(reason);
        });
    }
}
