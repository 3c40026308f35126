//! An object of the Kubernetes API for each pilot, for people: `kubectl get pilots`.

use crate::plan::Act;
use crate::world::{ObjectRead, Outranked, World};
use protocol::database::DatabasePhase;
use protocol::id::{DatabaseIdentity, Uid};
use protocol::report::Role;
use serde::{Deserialize, Serialize};

/// What the object of a pilot tells.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PilotStatus {
    /// The set that its pod is of.
    pub set: String,
    /// The coordinator hears it. What it does not hear it cannot tell.
    pub heard: bool,
    /// What its database does.
    pub database: DatabasePhase,
    /// It coordinates.
    pub coordinates: bool,
    /// As whom its database is a member.
    pub identity: Option<DatabaseIdentity>,
    /// The version that its database runs.
    pub version: Option<String>,
}

/// Such an object as it was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PilotObject {
    /// The object.
    pub object: ObjectRead,
    /// The pod that it belongs to, and goes with.
    pub pod: Option<Uid>,
    /// What it tells; none where that is nothing that can be read.
    pub status: Option<PilotStatus>,
}

/// The first object that is missing or tells something else than is known now.
pub(crate) fn news(world: &World) -> Result<Option<Act>, Outranked> {
    let Some(objects) = &world.pilot_objects else { return Ok(None) };
    for (name, pod) in &world.pods {
        let report = world.live_report(name);
        let status = PilotStatus {
            set: name.set().to_owned(),
            heard: report.is_some(),
            database: report.map_or(DatabasePhase::Unknown, |report| report.database.phase),
            coordinates: report.is_some_and(
                |report| matches!(report.mesh.role, Role::Coordinator { epoch, .. } if epoch == world.epoch),
            ),
            identity: report.and_then(|report| report.database.identity.clone()),
            version: report.and_then(|report| report.database.version.clone()),
        };
        if world.told.pilots.get(name) == Some(&status) {
            continue;
        }
        let uid = &pod.object.uid;
        let read = match objects.get(name) {
            Some(there) if there.pod.as_ref() == Some(uid) && there.status.as_ref() == Some(&status) => continue,
            Some(there) => Some(there.object.target(world.epoch)?),
            None if pod.terminating => continue,
            None => None,
        };
        return Ok(Some(Act::TellPilot { read, name: name.clone(), pod: uid.clone(), status: Box::new(status) }));
    }
    Ok(None)
}
