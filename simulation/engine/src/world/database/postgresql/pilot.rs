//! The pilot's side: the voter with its link, its disk and its peers, and the reports that it gives the coordinator.

use super::supervisor::Message;
use super::{Disk, State};
use crate::world::World;
use crate::world::agents::Life;
use protocol::admin::AdminReport;
use protocol::database::{DatabasePhase, DatabaseState, RingMember};
use protocol::id::{DatabaseIdentity, PilotName};
use std::collections::VecDeque;
use std::time::Duration;
use steps::database::postgresql::identity;
use steps::database::postgresql::members::Address;
use steps::database::postgresql::peer::Envelope;
use steps::database::postgresql::voter::{Input, Output, Request, Voter};

const FAILOVER_TIMEOUT: Duration = Duration::from_secs(4);
const PORT: u16 = 5432;
/// How long a voter is kept without a supervisor.
const OUTLIVES_LINK: u64 = 10_000;
/// What a frozen pilot has not read for this long is lost with its stream.
const UNREAD_FOR: u64 = 5_000;

/// What one pilot process has in memory.
#[derive(Debug, Clone)]
pub(super) struct Pilot {
    pub(super) life: Life,
    pub(super) voter: Voter,
    /// What the voter gets first in its next step.
    pub(super) inputs: Vec<Input>,
    /// The envelopes on their way to it, each with the time of its arrival.
    inbox: VecDeque<(u64, Box<Envelope>)>,
    /// Since when it has had no supervisor.
    unlinked: Option<u64>,
}

impl Pilot {
    fn load(world: &World, life: Life, disk: &Disk) -> Self {
        let address = Address::new(disk.pod.to_string(), None, PORT);
        let voter = Voter::new(world.reads(&disk.pod), disk.pilot.clone(), disk.lineage, address, FAILOVER_TIMEOUT);
        let mut inputs = vec![Input::Archiving(false)];
        if disk.has_left {
            inputs.push(Input::Request(Request::Leave));
        }
        Self { life, voter, inputs, inbox: VecDeque::new(), unlinked: None }
    }
}

/// The pilot process in this pod, unless it is frozen.
fn awake_pilot(world: &World, pod: &PilotName) -> Option<Life> {
    let life = world.pods.get(pod)?.agent?;
    if world.agents.get(&life)?.paused { None } else { Some(life) }
}

impl State {
    /// The pilot in this pod, if it is awake and has a voter.
    pub(super) fn pilot(&self, world: &World, pod: &PilotName) -> Option<&Pilot> {
        self.pilots.get(pod).filter(|pilot| awake_pilot(world, pod) == Some(pilot.life))
    }

    pub(super) fn step_pilot(&mut self, world: &mut World, pod: &PilotName) {
        let Some(life) = awake_pilot(world, pod) else { return };
        self.keep_link(world, pod, life);
        let Some((pod, mut own)) = self.pilots.remove_entry(pod) else { return };
        if self.run_voter(world, &pod, &mut own) {
            self.pilots.insert(pod, own);
        }
    }

    fn keep_link(&mut self, world: &World, pod: &PilotName, life: Life) {
        if self.supervisors.get(pod).is_some_and(|supervisor| supervisor.client == Some(life)) {
            return;
        }
        if let Some(own) = self.pilots.get_mut(pod)
            && own.unlinked.is_none()
        {
            own.unlinked = Some(world.now);
            own.inputs.push(Input::Unlinked);
        }
        let Some(supervisor) = self.supervisors.get_mut(pod) else { return };
        let Some(disk) = self.disks.get(&supervisor.id) else { return };
        if !supervisor.is_awake(world) {
            return;
        }
        supervisor.accept(life);
        if let Some(own) = self.pilots.get_mut(pod)
            && own.voter.memory().id == supervisor.id
        {
            own.unlinked = None;
        } else {
            self.pilots.insert(pod.clone(), Pilot::load(world, life, disk));
        }
    }

    /// Gives the voter all that has arrived. Returns false if the pilot drops it.
    fn run_voter(&mut self, world: &mut World, pod: &PilotName, own: &mut Pilot) -> bool {
        let is_linked = own.unlinked.is_none();
        let mut inputs = std::mem::take(&mut own.inputs);
        if is_linked && let Some(supervisor) = self.supervisors.get_mut(pod) {
            inputs.append(&mut supervisor.reports);
        }
        let arrived = own.inbox.iter().take_while(|(arrival, _)| *arrival <= world.now).count();
        for (arrival, envelope) in own.inbox.drain(..arrived) {
            if world.now <= arrival + UNREAD_FOR {
                inputs.push(Input::Envelope(envelope));
            }
        }
        let time = world.reads(pod);
        if inputs.is_empty() && own.voter.wake_at() <= time {
            inputs.push(Input::Tick);
        }
        for input in inputs {
            for output in own.voter.handle(time, input) {
                // Without a supervisor, the volume may be given to another member at any moment.
                if !is_linked && matches!(output, Output::Lineage(_) | Output::Persist(_)) {
                    return false;
                }
                self.perform(world, pod, own, output);
            }
        }
        own.unlinked.is_none_or(|since| world.now < since + OUTLIVES_LINK)
    }

    fn perform(&mut self, world: &mut World, pod: &PilotName, own: &Pilot, output: Output) {
        let id = own.voter.memory().id;
        match output {
            Output::Lineage(lineage) => {
                if let Some(disk) = self.disks.get_mut(&id) {
                    disk.lineage = Some(lineage);
                }
            }
            Output::Persist(memory) => {
                if let Some(disk) = self.disks.get_mut(&id) {
                    disk.pilot = memory;
                }
                self.note_voters(world, id);
            }
            Output::Command(command) => self.send_to_supervisor(pod, own, Message::Command(command)),
            Output::Probe(stamp) => self.send_to_supervisor(pod, own, Message::Probe(stamp)),
            Output::Broadcast(envelope) => {
                for (other, peer) in &mut self.pilots {
                    if world.streams_flow(pod, other) {
                        let arrival = world.now + world.consensus.chance.between(1, world.options.latency);
                        peer.inbox.push_back((arrival, envelope.clone()));
                    }
                }
            }
            Output::Log(text) => world.tell(format!("voter of {pod}: {text}")),
            // The model has no addresses and no slots.
            Output::Peers(_) | Output::Retention(_) | Output::Upgrade(_) => {}
        }
    }

    fn send_to_supervisor(&mut self, pod: &PilotName, own: &Pilot, message: Message) {
        if let Some(supervisor) = self.supervisors.get_mut(pod)
            && supervisor.client == Some(own.life)
        {
            supervisor.messages.push(message);
        }
    }

    /// The voter's state, with the simulator's identities in place of voter IDs.
    pub(super) fn probe(&self, world: &World, pod: &PilotName) -> DatabaseState {
        let Some(own) = self.pilot(world, pod) else { return DatabaseState::bare(DatabasePhase::Starting) };
        let mut state = own.voter.state();
        state.identity = state.identity.as_ref().and_then(|reported| self.simulated(reported));
        if let Some(ring) = &state.ring {
            let line = |line: &RingMember| Some(RingMember { identity: self.simulated(&line.identity)?, ..*line });
            state.ring = Some(RingMember::in_order(ring.iter().filter_map(line).collect()));
        }
        state
    }

    fn simulated(&self, reported: &DatabaseIdentity) -> Option<DatabaseIdentity> {
        Some(self.disks.get(&identity::voter(reported)?)?.identity.clone())
    }

    pub(super) fn admin_report(&self, world: &World, pod: &PilotName) -> AdminReport {
        let mut report = self.pilot(world, pod).map(|own| own.voter.report()).unwrap_or_default();
        if report.position.is_some() {
            report.staged = world.reported_recovery(pod).cloned();
        }
        report
    }
}
