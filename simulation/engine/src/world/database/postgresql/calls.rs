//! The coordinator's commands, as the driver carries them out.

use super::State;
use crate::world::World;
use crate::world::agents::Life;
use election::Term;
use protocol::id::{OperationId, PilotName};
use steps::database::postgresql::voter::{Input, Request};

/// How long the driver waits for a request to be done.
const DONE_WITHIN: u64 = 25_000;
const NO_VOTER: &str = "the member's server is not running";

/// An admin call that waits for the voter.
#[derive(Debug, Clone)]
pub(super) struct Call {
    pod: PilotName,
    life: Life,
    local: u64,
    request: Request,
    /// The promised term when it was made.
    term: Term,
    until: u64,
}

impl State {
    /// Gives the voter a request. The call ends in a later step, unless the voter refuses it.
    pub(super) fn call(&mut self, world: &mut World, pod: &PilotName, life: Life, local: u64, request: Request) {
        let Some(own) = self.pilots.get_mut(pod).filter(|own| own.life == life) else {
            return world.end_admin_call(life, local, Err(NO_VOTER.to_owned()));
        };
        if let Err(refusal) = own.voter.check(&request) {
            return world.end_admin_call(life, local, Err(refusal.to_string()));
        }
        if matches!(request, Request::HandOver(_)) && !own.voter.is_done(&request) {
            world.marks.mark("the leader hands over");
        }
        own.inputs.push(Input::Request(request));
        let term = own.voter.memory().promised;
        self.calls.push(Call { pod: pod.clone(), life, local, request, term, until: world.now + DONE_WITHIN });
    }

    pub(super) fn end_calls(&mut self, world: &mut World) {
        for call in std::mem::take(&mut self.calls) {
            let Some(agent) = world.agents.get(&call.life) else { continue };
            let result = if agent.paused { None } else { self.result_of(world, &call) };
            match result {
                Some(result) => world.end_admin_call(call.life, call.local, result.map_err(str::to_owned)),
                None => self.calls.push(call),
            }
        }
    }

    fn result_of(&self, world: &World, call: &Call) -> Option<Result<(), &'static str>> {
        let Some(own) = self.pilot(world, &call.pod) else { return Some(Err(NO_VOTER)) };
        let has_other_winner = own.voter.memory().promised > call.term && own.voter.primary().is_some();
        if own.voter.is_done(&call.request) {
            Some(Ok(()))
        } else if matches!(call.request, Request::HandOver(_)) && has_other_winner {
            Some(Err("another member was elected"))
        } else if world.now >= call.until {
            Some(Err("a majority has not confirmed it in time"))
        } else {
            None
        }
    }

    /// One attempt of the leave program, which needs the pilot. Returns whether the member has left.
    pub(super) fn try_to_leave(&mut self, world: &World, pod: &PilotName) -> Result<bool, String> {
        let claim = &world.databases.processes.get(pod).ok_or(NO_VOTER)?.claim;
        if self.disk_on(world, claim).ok_or(NO_VOTER)?.has_left {
            return Ok(true);
        }
        let Some(own) = self.pilot(world, pod) else { return Ok(false) };
        own.voter.check(&Request::Leave).map_err(|refusal| refusal.to_string())?;
        let id = own.voter.memory().id;
        let has_left = own.voter.is_done(&Request::Leave);
        if let Some(disk) = self.disks.get_mut(&id) {
            disk.has_left = has_left;
        }
        if let Some(own) = self.pilots.get_mut(pod) {
            own.inputs.push(Input::Request(Request::Leave));
        }
        Ok(has_left)
    }

    /// Copies a survivor's data. The shared model of recoveries keeps the time and ends the call.
    pub(super) fn stage(&mut self, world: &mut World, pod: &PilotName, life: Life, local: u64, recovery: &OperationId) {
        let survivor = self.pilot(world, pod).filter(|own| own.voter.report().position.is_some());
        let disk = survivor.and_then(|own| self.disks.get(&own.voter.memory().id));
        let wal = disk.and_then(|disk| disk.consistent_wal()).cloned();
        let claim = world.pods.get(pod).map(|own| own.claim.clone());
        let (Some(wal), Some(claim)) = (wal, claim) else {
            return world.end_admin_call(
                life,
                local,
                Err("the member has a primary, or no consistent data".to_owned()),
            );
        };
        self.copies.insert(claim, wal);
        self.note_positions(world);
        world.stage_recovery(pod, life, local, recovery);
    }
}
