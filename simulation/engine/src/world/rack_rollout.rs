//! Rollouts that take a whole rack: what the models report for them, and runs with faults.

use super::World;
use super::agents::Life;
use super::chance::Chance;
use super::cluster;
use super::fault::schedule::{Action, draw};
use super::racks::Sizes;
use super::run::Options;
use policies::policy::Policy;
use protocol::id::PilotName;
use steps::pilot::Measurement;

const POLICY: &str = "\
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata: { name: racks }
spec: { rollout: { by: rack } }
";
const FAULTS: [&str; 12] =
    ["kill", "pause", "cut", "outage", "fates", "held", "delete", "database", "memory", "hang", "node", "template"];
const FAULTS_END: u64 = 500_000;

/// The same run, with `rollout.by: rack`.
pub fn by_rack(mut options: Options) -> Options {
    if let Ok(policy) = Policy::parse(POLICY, "the model") {
        options.rules.policy = policy.into();
    }
    options
}

/// A ring of 6 to 12 members in two or three zones, whose template changes while things go wrong. Some templates are broken.
pub fn of_ring(seed: u64) -> Options {
    let mut chance = Chance::of(seed, "rack rollout");
    let members = u32::try_from(chance.between(6, 12)).unwrap_or(6);
    let racks = if chance.happens(850) { 3 } else { 2 };
    with_faults(Options { racks, ..Options::large(seed, members) }, &mut chance)
}

/// The same for a search cluster, whose pools are its zones.
pub fn of_pools(seed: u64) -> Options {
    let mut chance = Chance::of(seed, "zone rollout");
    with_faults(Options::calm(seed, 0).with_pools(Sizes([3, 3, 3, 0])), &mut chance)
}

fn with_faults(mut options: Options, chance: &mut Chance) -> Options {
    let kept = chance.between(0, 300);
    options.schedule = draw(options.seed, options.members.max(3), FAULTS_END, &FAULTS);
    options.schedule.retain(|_| chance.happens(kept));
    options.schedule.push((60_000, Action::Template(1)));
    if chance.happens(300) {
        let at = chance.between(100_000, 300_000);
        options.schedule.push((at, Action::Template(cluster::CRASHES)));
        options.schedule.push((at + chance.between(10_000, 190_000), Action::Template(2)));
    }
    options.schedule.sort_by_key(|(at, _)| *at);
    options.faults_end = FAULTS_END;
    options.patience = 1_800_000;
    options.budget = chance.happens(700).then_some(1);
    by_rack(options)
}

impl World {
    /// Whether the coordinator has finished a reconcile pass, and reports neither an operation nor anything that it waits for.
    pub fn reports_no_work(&self) -> bool {
        let Some((life, _)) = self.coordinators().pop() else { return false };
        let Some(agent) = self.agents.get(&life) else { return false };
        let state = agent.pilot.state(self.reads(agent.place()));
        let own = state.members.iter().find(|member| member.name == state.me.name);
        let Some(report) = own.and_then(|member| member.report.as_ref()) else { return false };
        report.overview.desired.is_some() && report.overview.notices.is_empty() && report.operation.is_none()
    }

    /// Gives a pilot its member's placement, if the policy asks for racks.
    pub(crate) fn measure_placement(&mut self, life: Life) {
        if !self.options.rules.policy.rollout.is_by_rack() {
            return;
        }
        let Some(pod) = self.agents.get(&life).map(|agent| agent.place().clone()) else { return };
        let (placement, local) = (self.model.placement(self, &pod), self.reads(&pod));
        if let Some(agent) = self.agents.get_mut(&life) {
            agent.pilot.measure(local, Measurement::Placement(placement));
        }
    }

    /// Whether the policy lets these two members be away at the same time. Whether the data allows it is judged by the model.
    pub(crate) fn may_restart_together(&self, one: &str, other: &PilotName) -> bool {
        let rack = |pod: &PilotName| self.model.rack(self, pod);
        self.options.rules.policy.rollout.is_by_rack()
            && PilotName::parse(one).is_ok_and(|one| rack(&one).is_some() && rack(&one) == rack(other))
    }
}
