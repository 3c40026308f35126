//! Who makes the calls: the drivers of pilots and the leave program. Each looks first and does one thing then, so that whatever
//! was cut off is taken up where it stands.

use super::log::Peer;
use super::{Failed, Request};
use crate::world::agents::{Life, database_program};
use crate::world::database::{Seed, Stage};
use crate::world::{Happening, World};
use protocol::admin::Goal;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::launcher::{Ask, StartPermission};
use steps::event::Event;
use steps::launch::machine::Job;

/// Who is about what.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Errand {
    /// The driver of a pilot that was told to start a new member.
    Join {
        /// The pilot.
        life: Life,
        /// The number of the act that waits for it.
        local: u64,
    },
    /// The driver of a pilot that does, after a look, what its database needs beside its process.
    Tend {
        /// The pilot.
        life: Life,
    },
    /// The driver of a pilot that was commanded to make an admin call.
    Administer {
        /// The pilot.
        life: Life,
        /// The number of the act that waits for it.
        local: u64,
        /// What the call is for.
        goal: Goal,
    },
    /// The same driver while it waits for the answer to its call.
    AwaitAdminCall {
        /// The pilot.
        life: Life,
        /// The number of the act that waits for it.
        local: u64,
    },
    /// The program that makes a member leave.
    Leave {
        /// Its pod.
        pod: PilotName,
        /// The launcher that runs it.
        launcher: u64,
        /// As which job.
        job: Job,
    },
}

/// Between two looks of a leave program.
const AGAIN: u64 = 500;

impl World {
    /// Somebody is about to change the members.
    pub(crate) fn begin_errand(&mut self, errand: Errand) {
        let wait = self.consensus.chance.between(20, 300);
        self.after(wait, Happening::Errand(Box::new(errand)));
    }

    /// It looks again in a moment.
    pub(crate) fn errand_again(&mut self, errand: &Errand) {
        self.after(AGAIN, Happening::Errand(Box::new(errand.clone())));
    }

    /// The pod it is done from, as long as whoever does it is there.
    pub(crate) fn errand_from(&self, errand: &Errand) -> Option<PilotName> {
        match errand {
            Errand::Join { life, .. }
            | Errand::Tend { life }
            | Errand::Administer { life, .. }
            | Errand::AwaitAdminCall { life, .. } => Some(self.agents.get(life)?.place().clone()),
            Errand::Leave { pod, launcher, job } => {
                let running = self.pods.get(pod)?.launcher.as_ref()?;
                (running.life == *launcher && running.leave == Some(*job)).then(|| pod.clone())
            }
        }
    }

    /// Whoever does it looks, and does the next thing.
    pub(crate) fn run_errand(&mut self, errand: &Errand) {
        let Some(pod) = self.errand_from(errand) else { return };
        match errand {
            Errand::Join { life, local } => self.model.join_step(self, &pod, *life, *local),
            Errand::Leave { .. } => self.model.leave_step(self, &pod, errand),
            Errand::Administer { life, local, goal } => self.model.administer(self, &pod, *life, *local, *goal),
            Errand::Tend { .. } | Errand::AwaitAdminCall { .. } => {}
        }
    }

    /// The members that serve, but for the one in this pod.
    pub(crate) fn others_that_serve(&self, pod: &PilotName) -> Vec<Seed> {
        let serves = |stage| matches!(stage, Stage::Serving | Stage::Leaving(_));
        self.databases
            .processes
            .iter()
            .filter(|(name, p)| *name != pod && serves(p.stage))
            .filter_map(|(name, _)| Some((name.clone(), self.pods.get(name)?.address.clone())))
            .collect()
    }

    /// The leader that a member knows who is reached from this pod.
    pub(crate) fn leader_through(&self, pod: &PilotName, (peer, address): &Seed) -> Option<Peer> {
        let there = self.pods.get(peer).is_some_and(|p| p.is_at(address)) && self.reaches(pod, peer);
        if there { self.leader_of(peer) } else { None }
    }

    /// The first of these members through which a leader is reached, with that leader.
    pub(crate) fn reached_through(
        &self,
        pod: &PilotName,
        seeds: impl IntoIterator<Item = Seed>,
    ) -> Option<(Seed, Peer)> {
        seeds.into_iter().find_map(|seed| self.leader_through(pod, &seed).map(|leader| (seed, leader)))
    }

    /// Whether the leader hears this member.
    pub(crate) fn is_heard(&self, identity: &DatabaseIdentity) -> bool {
        let peers = self.peers();
        let Some(leader) = self.leader(&peers) else { return false };
        peers.iter().any(|peer| peer.identity == *identity && self.is_led(peer, &leader))
    }

    /// The leave program gives up for now: the member serves as before.
    pub(crate) fn leave_fails(&mut self, pod: &PilotName, why: &str) {
        self.tell(format!("the leave of {pod} fails: {why}"));
        if let Some(process) = self.databases.processes.get_mut(pod)
            && matches!(process.stage, Stage::Leaving(_))
        {
            process.stage = Stage::Serving;
        }
        self.end_leave(pod, 2);
    }

    /// What became of a call.
    pub(super) fn answered(&mut self, request: &Request, result: &Result<(), Failed>) {
        let Some(pod) = self.errand_from(&request.errand) else { return };
        match (&request.errand, result) {
            (Errand::Join { .. }, Ok(())) => self.begin_errand(request.errand.clone()),
            (Errand::Join { life, local }, Err(failed)) => {
                self.end_join(*life, *local, Err(format!("{} {}", request.call, failed.word())));
            }
            (Errand::Administer { life, local, .. } | Errand::AwaitAdminCall { life, local }, _) => {
                let result = result.clone().map_err(|failed| format!("{} {}", request.call, failed.word()));
                self.end_admin_call(*life, *local, result);
            }
            (Errand::Tend { life }, _) => {
                self.consensus.calling.remove(life);
            }
            // Nobody knows whether it is done: it looks.
            (Errand::Leave { .. }, Ok(()) | Err(Failed::Unanswered)) => self.errand_again(&request.errand),
            (Errand::Leave { .. }, Err(failed @ (Failed::Unreached | Failed::NoQuorum | Failed::Refused(_)))) => {
                self.leave_fails(&pod, failed.word());
            }
        }
    }

    /// The driver asks the launcher to start the new member.
    pub(crate) fn start_joiner(&mut self, life: Life, local: u64, pod: Uid, argv: Vec<String>) {
        let permission = StartPermission { pod, identity: None, begun_under: None };
        let ask = Ask::Start { program: database_program(argv), permission };
        self.after(2, Happening::Ask(life, Some(local), Box::new(ask)));
    }

    /// The act that waits for a join is told how it went.
    pub(crate) fn end_join(&mut self, life: Life, local: u64, result: Result<(), String>) {
        if let Err(why) = &result {
            self.tell(format!("the join of life {life} stands still: {why}"));
        }
        self.after(5, Happening::Hear(life, Box::new(Event::Local { id: local, result })));
    }

    /// Answers the pilot that waits for an admin call.
    pub(crate) fn end_admin_call(&mut self, life: Life, local: u64, result: Result<(), String>) {
        self.after(1, Happening::Hear(life, Box::new(Event::Local { id: local, result })));
    }
}
