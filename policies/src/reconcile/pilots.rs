//! An object of the Kubernetes API for each pilot, for people: `kubectl get pilots`.

use crate::plan::Action;
use crate::world::{ObservedState, Outranked, PilotStatus};
use protocol::database::DatabasePhase;
use protocol::report::Role;

/// The first object that is missing or tells something else than is known now.
pub(crate) fn news(world: &ObservedState) -> Result<Option<Action>, Outranked> {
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
        return Ok(Some(Action::TellPilot { read, name: name.clone(), pod: uid.clone(), status: Box::new(status) }));
    }
    Ok(None)
}
