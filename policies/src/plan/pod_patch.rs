//! The writes to a pod that resizing takes. [`Action`] cannot grow, so they travel with an [`Action::StampPod`].

use super::{Action, Plan, Rule};
use crate::world::amounts::{Amounts, CONTAINER, Container};
use crate::world::{PodFacts, Target};
use serde_json::json;

/// A write to a pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodPatch {
    /// The pod, as it was read.
    pub pod: Target,
    /// What changes.
    pub change: PodChange,
}

/// What a [`PodPatch`] changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PodChange {
    /// Sets an annotation, or removes it.
    Annotate(&'static str, Option<String>),
    /// Gives the container of this name other amounts.
    Resize(String, Amounts),
}

/// The write to a pod that goes with this plan's action.
pub fn pod_patch(plan: &Plan) -> Option<&PodPatch> {
    plan.pod_patch.as_ref()
}

impl Plan {
    pub(crate) fn patch_pod(mut self, pod: Target, change: PodChange, rule: Rule, fact: String) -> Self {
        let name = pod.name().to_owned();
        self.pod_patch = Some(PodPatch { pod: pod.clone(), change });
        self.act(Action::StampPod(pod), name, rule, fact)
    }
}

/// Changes the facts of a pod as Kubernetes would if it accepts this write.
pub fn assume(pod: &mut PodFacts, change: &PodChange) {
    let (key, value) = match change {
        PodChange::Annotate(name, value) => (*name, value.clone()),
        PodChange::Resize(name, amounts) => {
            let (spec, status) = (*amounts, Some(*amounts));
            let container = Container { name: name.clone(), spec, status, is_running: true, ..Container::default() };
            (CONTAINER, Some(json!(container).to_string()))
        }
    };
    pod.template.containers.remove(key);
    pod.template.containers.extend(value.map(|value| (key.to_owned(), value)));
}
