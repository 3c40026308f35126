//! Pods: what their kubelet does with them.

use super::agents::Life;
use super::cluster::{NO_IMAGE, PodSeen};
use super::database::Stage;
use super::fault::planted::Planted;
use super::fault::strays::Stray;
use super::launchers::Launcher;
use super::{Happening, World};
use protocol::id::{PilotName, Uid};
use std::collections::BTreeMap;
use steps::event::Event;
use steps::launch::machine::{self, Client};

/// The address of who is known by the name alone, which a name service answers for.
pub(super) const BY_NAME: &str = "name";

/// A pod as its kubelet has it.
#[derive(Clone)]
pub(crate) struct Pod {
    pub(super) uid: Uid,
    /// Another one after each time that its node was without power.
    pub(super) address: Uid,
    pub(crate) claim: Uid,
    /// The version of the template whose image it has.
    pub(super) template: u32,
    pub(crate) agent: Option<Life>,
    pub(super) agent_again: Option<u64>,
    pub(crate) launcher: Option<Launcher>,
    pub(super) launcher_again: Option<u64>,
    /// Killed then, whatever it does.
    pub(crate) dies: Option<u64>,
    agent_told: bool,
    /// It is gone from the API, and still there.
    pub(super) stray: Option<Stray>,
    /// There is only a database in it, and no pilot.
    pub(super) plain: bool,
    /// The version of its pilot.
    pub(super) pilot: u32,
    /// Whether it runs, as its kubelet has told it: that begins when its version is changed in place, or cannot be had.
    pilot_runs: Option<bool>,
    /// All of its containers have run.
    pub(super) running: bool,
    pub(super) ready: bool,
}

impl Pod {
    pub(crate) fn uid(&self) -> &Uid {
        &self.uid
    }

    /// Whether this address leads to it.
    pub(super) fn is_at(&self, address: &Uid) -> bool {
        self.address == *address || address.as_str() == BY_NAME
    }

    /// It has been told to end.
    pub(crate) fn is_ending(&self) -> bool {
        self.dies.is_some()
    }
}

impl World {
    /// The version of each pod's pilot, and whether it runs.
    pub fn pilots_in_pods(&self) -> BTreeMap<String, (u32, bool)> {
        self.pods.iter().map(|(name, pod)| (name.to_string(), (pod.pilot, pod.agent.is_some()))).collect()
    }

    /// What a kubelet does each time it looks.
    pub(crate) fn kubelet(&mut self) {
        let seen = self.cluster.pods_as_seen();
        let there: BTreeMap<&PilotName, &Uid> = seen.iter().map(|pod| (&pod.name, &pod.uid)).collect();
        let is_gone = |(name, pod): &(&PilotName, &Pod)| pod.stray.is_none() && there.get(name) != Some(&&pod.uid);
        let gone: Vec<PilotName> = self.pods.iter().filter(is_gone).map(|(name, _)| name.clone()).collect();
        for name in gone {
            self.kill_pod(&name);
        }
        self.tend_strays();
        for pod in &*seen {
            self.tend_pod(pod);
        }
    }

    fn tend_pod(&mut self, seen: &PodSeen) {
        let name = &seen.name;
        if self.tend_pod_of_lost_node(seen) || self.tend_pod_of_drained_node(seen) {
            return;
        }
        if !self.pods.contains_key(name) {
            let free = |claim: &&Uid| !self.is_held(claim);
            if let (Some(claim), true, None) =
                (seen.claim.as_ref().filter(free), seen.bound && seen.pulled, seen.ending)
            {
                let begins = self.now + self.chances.kubelet.between(300, 2_500);
                let pod = Pod {
                    uid: seen.uid.clone(),
                    address: self.nodes.address(&seen.uid),
                    claim: claim.clone(),
                    template: seen.template,
                    agent: None,
                    agent_again: (!seen.plain).then_some(begins),
                    launcher: None,
                    launcher_again: Some(begins + 400),
                    dies: None,
                    agent_told: false,
                    stray: None,
                    plain: seen.plain,
                    pilot: seen.pilot,
                    pilot_runs: seen.held.then_some(false),
                    running: false,
                    ready: false,
                };
                self.tell(format!("pod {name} is made on claim {}", short(claim.as_str())));
                self.volumes.entry(claim.clone()).or_default();
                self.pods.insert(name.clone(), pod);
            } else if seen.ending.is_some() {
                self.cluster.finish_pod(self.now, name, &seen.uid);
            } else if seen.bound && seen.pilot == NO_IMAGE && !seen.held {
                self.cluster.set_status(self.now, name, &seen.uid, (false, false), Some(false));
            }
            return;
        }
        if self.pods.get(name).is_some_and(|pod| pod.plain) {
            return self.tend_plain_pod(seen);
        }
        let now = self.now;
        let Some(pod) = self.pods.get_mut(name) else { return };
        let (uid, claim) = (pod.uid.clone(), pod.claim.clone());
        if let Some(grace) = seen.ending {
            if pod.dies.is_none() {
                pod.dies = Some(now + grace);
                let launcher = pod.launcher.as_ref().map(|l| l.life);
                self.tell(format!("pod {name} is told to end within {grace} ms"));
                if let Some(life) = launcher {
                    self.launcher_event(name, life, machine::Event::Terminate);
                }
                if self.options.planted == Some(Planted::LeaveUnasked) {
                    self.leave_unasked(name);
                }
                return;
            }
            if pod.dies.is_some_and(|at| now >= at) {
                self.tell(format!("pod {name} has had its time and is killed"));
                self.kill_pod(name);
                self.cluster.finish_pod(now, name, &uid);
                return;
            }
            if pod.launcher.is_none() {
                match pod.agent {
                    Some(agent) if !pod.agent_told => {
                        // The sidecar is told only after the containers have ended.
                        pod.agent_told = true;
                        self.after(5, Happening::Hear(agent, Box::new(Event::Terminate)));
                    }
                    Some(_) => {}
                    None => {
                        self.tell(format!("pod {name} has ended"));
                        self.pods.remove(name);
                        self.cluster.finish_pod(now, name, &uid);
                    }
                }
            }
            return;
        }
        if pod.pilot != seen.pilot {
            pod.pilot = seen.pilot;
            pod.pilot_runs.get_or_insert(true);
            let agent = pod.agent;
            self.gives_pilot();
            self.tell(format!("the kubelet of {name} ends its pilot: its image is another one now"));
            if let Some(agent) = agent {
                self.after(5, Happening::Hear(agent, Box::new(Event::Terminate)));
            }
        }
        let Some(pod) = self.pods.get_mut(name) else { return };
        let pulled = pod.pilot != NO_IMAGE;
        if pulled && pod.agent.is_none() && pod.agent_again.is_some_and(|at| now >= at) {
            let life = self.start_agent(name, &uid, &claim);
            if let Some(pod) = self.pods.get_mut(name) {
                pod.agent = Some(life);
            }
        }
        let Some(pod) = self.pods.get_mut(name) else { return };
        if pod.launcher.is_none() && pod.launcher_again.is_some_and(|at| now >= at) {
            self.start_launcher(name);
        }
        let serves = self
            .databases
            .processes
            .get(name)
            .is_some_and(|p| !p.hangs(now) && matches!(p.stage, Stage::Serving | Stage::Leaving(_)));
        let withheld = self.model.withholds_readiness(self, name);
        let Some(pod) = self.pods.get_mut(name) else { return };
        // As the sidecar's probe says it: its member serves.
        let ready = serves && !withheld && pod.agent.is_some() && pod.launcher.is_some();
        let runs = pod.launcher.is_some() && pod.agent.is_some();
        let pilot_runs = pod.pilot_runs.map(|_| pod.agent.is_some());
        if (runs && !pod.running) || ready != pod.ready || pilot_runs != pod.pilot_runs {
            pod.running |= runs;
            pod.ready = ready;
            pod.pilot_runs = pilot_runs;
            let running = pod.running;
            self.cluster.set_status(now, name, &uid, (running, ready), pilot_runs);
        }
    }

    /// Everything in the pod is killed.
    pub(crate) fn kill_pod(&mut self, name: &PilotName) {
        self.model.killed(self, name);
        self.databases.processes.remove(name);
        if let Some(pod) = self.pods.remove(name)
            && let Some(agent) = pod.agent
        {
            self.end_agent(agent, false);
        }
    }

    /// An agent's process is no more: its container starts again, unless the pod ends.
    pub(crate) fn agent_ended(&mut self, name: &PilotName, life: Life) {
        let again = self.now + self.chances.kubelet.between(800, 6_000);
        let Some(pod) = self.pods.get_mut(name).filter(|p| p.agent == Some(life)) else { return };
        pod.agent = None;
        pod.agent_again = Some(again);
        if let Some(launcher) = pod.launcher.as_ref().map(|l| l.life) {
            self.launcher_event(name, launcher, machine::Event::Gone(Client(life)));
        }
    }
}

fn short(uid: &str) -> &str {
    uid.get(..8).unwrap_or(uid)
}
