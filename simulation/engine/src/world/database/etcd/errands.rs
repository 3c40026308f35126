//! The driver's and the leave program's changes of the member list. `steps::database::etcd::membership` decides each call.

use super::Call;
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::consensus::Errand;
use crate::world::database::{Seed, seed};
use crate::world::fault::planted::Planted;
use protocol::id::{DatabaseIdentity, PilotName};
use steps::database::etcd::membership::{self, Member, Next};

const NO_MAJORITY: &str = "no member with a leader is reachable";

/// The call that a procedure asks for, `None` if it is done, or why it refuses.
fn call_for(next: Next) -> Result<Option<Call>, String> {
    match next {
        Next::Done => Ok(None),
        Next::Call(call) => Call::of(call).map(Some),
        Next::Refuse(why) => Err(why),
    }
}

impl World {
    /// A linearizable member list, from the first of these members that answers this pod.
    fn list_members(&self, pod: &PilotName, seeds: impl IntoIterator<Item = Seed>) -> Option<(Seed, Vec<Member>)> {
        let (through, leader) = self.reached_through(pod, seeds)?;
        let members = self.members_seen_from(&through.0, self.configuration_of(&leader)?);
        Some((through, members))
    }

    /// One step of the driver before a new member starts.
    pub(super) fn join_on(&mut self, life: Life, local: u64, pod: &PilotName) {
        let errand = Errand::Join { life, local };
        let Some(agent) = self.agents.get(&life) else { return };
        if agent.paused {
            return self.errand_again(&errand);
        }
        let addresses = self.addresses(&agent.gossip, true);
        let (pod_uid, claim) = (agent.pod.clone(), agent.claim.clone());
        let start_as = |identity: &DatabaseIdentity| {
            let mut argv = vec!["added".to_owned(), identity.to_string()];
            argv.extend(addresses.iter().cloned());
            argv
        };
        // A member with a log asks no majority, because it may be the voter that the majority lacks.
        if let Some(data) = self.volumes.get(&claim).and_then(|volume| volume.data.as_ref()) {
            let argv = start_as(&data.identity);
            return self.start_joiner(life, local, pod_uid, argv);
        }
        let seeds = addresses.iter().filter_map(|text| seed(text)).filter(|(name, _)| name != pod);
        let Some((through, mut members)) = self.list_members(pod, seeds) else {
            if self.options.planted == Some(Planted::BeginsNewAgain) {
                return self.start_joiner(life, local, pod_uid, vec!["new".to_owned()]);
            }
            return self.end_join(life, local, Err(NO_MAJORITY.to_owned()));
        };
        if self.options.planted == Some(Planted::AdoptsStarted) {
            for member in &mut members {
                member.started = false;
            }
        }
        let own = members.iter().find(|member| member.peer_url == pod.as_str());
        match (call_for(membership::join(&members, pod.as_str())), own) {
            (Ok(Some(call)), _) => self.call_members(errand, call, through),
            (Ok(None), Some(own)) => self.start_joiner(life, local, pod_uid, start_as(&own.id)),
            (Ok(None), None) => self.end_join(life, local, Err(format!("the join is done, but {pod} is not listed"))),
            (Err(why), _) => self.end_join(life, local, Err(why)),
        }
    }

    /// The call for [`Goal::Admit`]. A learner refuses it, so it goes through another member.
    pub(super) fn promote_own_member(&mut self, pod: &PilotName, life: Life, local: u64) {
        let Some(process) = self.databases.processes.get(pod) else {
            return self.end_admin_call(life, local, Err("the database is not running".to_owned()));
        };
        let list = self.list_members(pod, self.others_that_serve(pod));
        let step = list.map(|(through, members)| (through, membership::promote(&members, &process.identity)));
        self.make_admin_call(life, local, step);
    }

    /// Removes a retired member or an abandoned learner, through this pod's own member.
    pub(super) fn remove_listed_member(
        &mut self,
        pod: &PilotName,
        life: Life,
        local: u64,
        identity: &DatabaseIdentity,
    ) {
        let own = self.pods.get(pod).map(|own| (pod.clone(), own.address.clone()));
        let step =
            self.list_members(pod, own).map(|(through, members)| (through, membership::remove(&members, identity)));
        self.make_admin_call(life, local, step);
    }

    fn make_admin_call(&mut self, life: Life, local: u64, step: Option<(Seed, Next)>) {
        let Some((through, next)) = step else {
            return self.end_admin_call(life, local, Err(NO_MAJORITY.to_owned()));
        };
        match call_for(next) {
            Ok(Some(call)) => self.call_members(Errand::AwaitAdminCall { life, local }, call, through),
            Ok(None) => self.end_admin_call(life, local, Ok(())),
            Err(why) => self.end_admin_call(life, local, Err(why)),
        }
    }

    /// One step of the leave program. It is done when a majority of the others no longer lists the member.
    pub(super) fn leave_on(&mut self, errand: &Errand, pod: &PilotName) {
        let data = self.pods.get(pod).and_then(|own| self.volumes.get(&own.claim)?.data.as_ref());
        let Some(identity) = data.map(|data| data.identity.clone()) else { return };
        let Some((through, mut members)) = self.list_members(pod, self.others_that_serve(pod)) else {
            return self.leave_fails(pod, NO_MAJORITY);
        };
        if self.options.planted == Some(Planted::RemovesUnasked) {
            for member in &mut members {
                member.is_up = true;
            }
        }
        match call_for(membership::remove(&members, &identity)) {
            Ok(Some(call)) => self.call_members(errand.clone(), call, through),
            Ok(None) => {
                self.tell(format!("the leave of {pod} is done: {identity} is no longer listed"));
                self.end_leave(pod, 0);
            }
            Err(why) => self.leave_fails(pod, &why),
        }
    }
}
