//! The driver's and the leave program's changes of the configuration. `steps::database::mongodb::membership` decides each call.

use super::calls::Reconfiguration;
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::Seed;
use crate::world::database::consensus::{Configuration, Errand};
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use steps::database::mongodb::membership::{self, Next, ReplicaSet};

const NO_PRIMARY: &str = "no primary is reachable";

/// The primary's answer to `replSetGetConfig` and `replSetGetStatus`.
pub(super) struct PrimaryView {
    address: Seed,
    configuration: Configuration,
    pub(super) set: ReplicaSet,
}

/// Where a procedure stands after one step.
enum Progress {
    Done,
    /// A call is on its way, and its answer goes to the errand.
    Calling,
    Waiting,
}

impl World {
    /// Asks the primary, if this pod reaches one. The model commits a reconfiguration at once or not at all.
    pub(super) fn ask_primary(&self, pod: &PilotName) -> Option<PrimaryView> {
        let peers = self.peers();
        let primary = self.leader(&peers).filter(|primary| self.reaches(pod, &primary.pod))?;
        let configuration = self.configuration_of(&primary)?.clone();
        let set = ReplicaSet::new(self.replica_set_status(&primary.pod, &configuration, &peers), true);
        let address = (primary.pod.clone(), self.pods.get(&primary.pod)?.address.clone());
        Some(PrimaryView { address, configuration, set })
    }

    /// Reads the primary's view, and makes the call that the procedure derives from it.
    fn follow_procedure(
        &mut self,
        errand: &Errand,
        pod: &PilotName,
        procedure: impl FnOnce(&ReplicaSet) -> Next,
    ) -> Result<Progress, String> {
        let view = self.ask_primary(pod).ok_or(NO_PRIMARY)?;
        match procedure(&view.set) {
            Next::Done => Ok(Progress::Done),
            Next::Call(call) => {
                let change = Reconfiguration::of(call, view.configuration)?;
                self.call_members(errand.clone(), change, view.address);
                Ok(Progress::Calling)
            }
            Next::Wait(_) => Ok(Progress::Waiting),
            Next::Refuse(why) => Err(why),
        }
    }

    /// The `_id` of this volume: that of its data, or the one that was noted for its join.
    pub(super) fn id_on_volume(&self, claim: &Uid) -> Option<&DatabaseIdentity> {
        let data = self.volumes.get(claim).and_then(|volume| volume.data.as_ref());
        data.map(|data| &data.identity).or_else(|| self.states.mongodb.notes.get(claim))
    }

    /// One step of the driver before a new member starts.
    pub(super) fn join_replica_set(&mut self, pod: &PilotName, life: Life, local: u64) {
        let errand = Errand::Join { life, local };
        let Some(agent) = self.agents.get(&life) else { return };
        if agent.paused {
            return self.errand_again(&errand);
        }
        let pod_uid = agent.pod.clone();
        let claim = agent.claim.clone();
        let identity = self.id_on_volume(&claim).cloned().unwrap_or_else(|| {
            let identity = self.consensus.mint(pod);
            self.states.mongodb.notes.insert(claim.clone(), identity.clone());
            identity
        });
        // With complete data it needs no primary, because it may be the voter that the majority lacks.
        let is_unlisted = self.ask_primary(pod).is_some_and(|view| !view.configuration.has(&identity));
        let progress = if self.has_complete_data(&claim) && !is_unlisted {
            Ok(Progress::Done)
        } else {
            self.follow_procedure(&errand, pod, |set| membership::join(set, &identity, pod.as_str()))
        };
        match progress {
            Ok(Progress::Done) => {
                self.start_joiner(life, local, pod_uid, vec!["added".to_owned(), identity.to_string()])
            }
            Ok(Progress::Calling) => {}
            Ok(Progress::Waiting) => self.errand_again(&errand),
            Err(why) => self.end_join(life, local, Err(why)),
        }
    }

    /// One step of an admin call. If it has to wait, the coordinator commands it again.
    pub(super) fn reconfigure(
        &mut self,
        pod: &PilotName,
        life: Life,
        local: u64,
        procedure: impl FnOnce(&ReplicaSet) -> Next,
    ) {
        match self.follow_procedure(&Errand::AwaitAdminCall { life, local }, pod, procedure) {
            Ok(Progress::Done | Progress::Waiting) => self.end_admin_call(life, local, Ok(())),
            Ok(Progress::Calling) => {}
            Err(why) => self.end_admin_call(life, local, Err(why)),
        }
    }

    /// One step of the leave program. It is done when the primary no longer lists the member.
    pub(super) fn leave_replica_set(&mut self, pod: &PilotName, errand: &Errand) {
        let Some(identity) = self.pods.get(pod).and_then(|own| self.id_on_volume(&own.claim)).cloned() else { return };
        match self.follow_procedure(errand, pod, |set| membership::remove(set, &identity)) {
            Ok(Progress::Done) => {
                self.tell(format!("the leave of {pod} is done: {identity} is no longer listed"));
                self.end_leave(pod, 0);
            }
            Ok(Progress::Calling) => {}
            Ok(Progress::Waiting) => self.errand_again(errand),
            Err(why) => self.leave_fails(pod, &why),
        }
    }
}
