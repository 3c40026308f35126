//! Nodes that are lost: nothing on them runs or answers, their pods stay in the API, and nobody may make another pod of
//! the same name; and nodes that are drained. Each ordinal has a node of its own, as pods on local disks have.

use crate::world::World;
use crate::world::cluster::{PodSeen, pod_name};
use crate::world::racks::OnMachine;
use policies::world::{Finding, Question};
use protocol::id::Uid;
use std::collections::BTreeMap;
use steps::kubernetes::call::{Answer, Failure};

/// The node controller holds a node not ready that it has not heard of for so long (`--node-monitor-grace-period`, 50 s
/// since Kubernetes 1.32).
const NOT_READY_AFTER: u64 = 50_000;
/// Pods tolerate a node that is not ready for so long (`tolerationSeconds` of admission's default, 300 s), then they are
/// deleted; with no kubelet to end them they stay as they are.
const DELETED_AFTER: u64 = NOT_READY_AFTER + 300_000;

/// `kubectl drain` asks again so long after an eviction was refused.
const ASKS_AGAIN: u64 = 5_000;

/// One node that takes no pod.
#[derive(Debug, Clone)]
struct Drained {
    until: u64,
    /// When its pod is evicted next.
    evicts: u64,
}

/// One node that is lost.
#[derive(Debug, Clone)]
struct Lost {
    since: u64,
    until: u64,
    not_ready: bool,
    deleted: bool,
}

/// The nodes that are lost or drained just now, by the ordinal of their pod.
#[derive(Debug, Clone, Default)]
pub(crate) struct Nodes {
    lost: BTreeMap<u32, Lost>,
    drained: BTreeMap<u32, Drained>,
    /// How often what is still the same pod was cut off its power.
    cuts: BTreeMap<Uid, u32>,
}

impl Nodes {
    /// Whether this one is lost.
    pub(crate) fn is_lost(&self, ordinal: u32, now: u64) -> bool {
        self.lost.get(&ordinal).is_some_and(|lost| now < lost.until)
    }

    /// Whether any is.
    pub(crate) fn any_is_lost(&self, now: u64) -> bool {
        self.lost.values().any(|lost| now < lost.until)
    }

    /// Where a pod is: its network is set up anew when its node has power again, with another address.
    pub(crate) fn address(&self, pod: &Uid) -> Uid {
        self.cuts.get(pod).map_or_else(|| pod.clone(), |cuts| Uid::new(format!("{pod}+{cuts}")))
    }

    /// Until then this one takes no pod, and the one that it has is evicted as soon as the budget allows that.
    pub(crate) fn drain(&mut self, machine: u32, until: u64) {
        self.drained.insert(machine, Drained { until, evicts: 0 });
    }

    /// All are back.
    pub(crate) fn come_back(&mut self) {
        self.drained.clear();
        self.lost.clear();
    }
}

impl World {
    /// The power of a node is cut: everything of the pod stops at once, and nothing answers for it.
    pub(crate) fn lose_node(&mut self, ordinal: u32, length: u64) {
        let Some(name) = pod_name(ordinal) else { return };
        let lost = Lost { since: self.now, until: self.now + length, not_ready: false, deleted: false };
        self.nodes.lost.insert(ordinal, lost);
        if let Some(pod) = self.pods.get(&name) {
            *self.nodes.cuts.entry(pod.uid.clone()).or_default() += 1;
        }
        self.kill_pod(&name);
    }

    /// Powers this node on again, and no other.
    pub fn power_on(&mut self, ordinal: u32) {
        self.nodes.lost.remove(&ordinal);
    }

    /// What becomes of a pod whose node is lost; false where it is not.
    pub(crate) fn tend_pod_of_lost_node(&mut self, seen: &PodSeen) -> bool {
        let now = self.now;
        let Some(lost) = seen.name.machine().and_then(|ordinal| self.nodes.lost.get_mut(&ordinal)) else {
            return false;
        };
        if now >= lost.until {
            return false;
        }
        if now >= lost.since + NOT_READY_AFTER && !lost.not_ready {
            lost.not_ready = true;
            self.cluster.hold_unready(now, &seen.name, &seen.uid);
        } else if now >= lost.since + DELETED_AFTER && !lost.deleted && seen.ending.is_none() {
            lost.deleted = true;
            self.cluster.delete_pod(now, seen.name.as_str());
        }
        true
    }

    /// What becomes of a pod whose node is drained; true where it has to wait for that node.
    pub(crate) fn tend_pod_of_drained_node(&mut self, seen: &PodSeen) -> bool {
        let now = self.now;
        if self.nodes.drained.is_empty() || seen.ending.is_some() {
            return false;
        }
        let drained = seen.name.machine().and_then(|machine| self.nodes.drained.get_mut(&machine));
        let Some(drained) = drained.filter(|drained| now < drained.until) else { return false };
        if !self.pods.contains_key(&seen.name) {
            self.cluster.hold_unschedulable(now, &seen.name, &seen.uid);
            return true;
        }
        if now >= drained.evicts {
            drained.evicts = now + ASKS_AGAIN;
            self.cluster.evict_pod(now, &seen.name);
        }
        false
    }

    /// What pilots read that belongs to no namespace. Each volume here is on a node of its own.
    pub(crate) fn outside(&self, question: &Question) -> Result<Answer, Failure> {
        if !self.options.nodes {
            return Err(Failure::Refused { status: 403, message: "it belongs to no namespace".to_owned() });
        }
        Ok(Answer::Outside(match question {
            Question::Volume(name) => Finding::OnlyOn(Some(format!("node-of-{name}"))),
            Question::Node(name) => Finding::OutOfService(self.out_of_service.contains(name)),
        }))
    }
}
