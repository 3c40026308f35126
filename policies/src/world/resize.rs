//! Which CPU and memory a pod should have, and whether it can get them while it runs.

use super::amounts::{Amounts, Container, Resize};
use super::{ObservedState, PodFacts, SetFacts, Template};
use crate::policy::scaling::Millicores;

/// The annotation of a StatefulSet with the CPU request that a rule has chosen, after that of the template: `500m to 2`.
pub const CPU_BY_RULE: &str = "pilotmesh.io/cpu-by-rule";
/// The annotation with the time of that choice, so that the cooldown outlasts a coordinator.
pub const CPU_CHANGED_AT: &str = "pilotmesh.io/cpu-changed-at";

/// Why a node that does not report a container's resources cannot change them.
pub(crate) const NO_SUPPORT: &str = "resizing in place needs Kubernetes 1.33";

/// A resize that the API server has not accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResizeRefusal {
    /// What was requested.
    pub to: Amounts,
    /// The reason.
    pub why: String,
    /// Whether a new pod could have these amounts. A quota would refuse that too.
    pub allows_new_pod: bool,
    /// Whether it is time for another attempt.
    pub is_due_again: bool,
}

/// A change of a pod's amounts that is not in effect yet.
pub(crate) struct OpenResize {
    pub(crate) resize: Resize,
    pub(crate) container: Container,
    pub(crate) stage: ResizeStage,
    /// A new pod would not have these amounts either.
    pub(crate) is_by_rule: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ResizeStage {
    Unrecorded,
    /// The pod's annotation has it.
    Recorded,
    /// The pod's spec has it.
    Requested,
}

impl SetFacts {
    /// The CPU request of the template.
    pub(crate) fn declared_cpu(&self) -> Option<u64> {
        self.template.amounts?.cpu.request.filter(|request| *request > 0)
    }

    /// The request that a rule has chosen, while the template's is unchanged, or was raised but is still the smaller.
    pub(crate) fn cpu_by_rule(&self) -> Option<u64> {
        let (from, to) = self.automation.cpu_by_rule.as_ref()?.split_once(" to ")?;
        let Millicores(from) = Millicores::parse(from)?;
        let Millicores(to) = Millicores::parse(to)?;
        let declared = self.declared_cpu()?;
        (declared == from || (from..to).contains(&declared)).then_some(to)
    }
}

impl OpenResize {
    /// Why only a new pod can have these amounts.
    fn restart_cause(&self, set: &SetFacts) -> Option<&str> {
        let Self { resize, container, .. } = self;
        if self.is_by_rule {
            return None;
        }
        if self.stage == ResizeStage::Requested {
            // After a revert the pod has its amounts, and the kubelet's refusal is about to go.
            let needs_restart = container.needs_new_pod && container.status != Some(container.spec);
            return if needs_restart { container.obstacle.as_deref() } else { None };
        }
        let limit = |amounts: Amounts| amounts.memory.limit.unwrap_or(u64::MAX);
        if let Some(why) = &resize.restart {
            Some(why)
        } else if resize.removes_amount() {
            Some("Kubernetes cannot remove a request or a limit from a running pod")
        } else if resize.to() == resize.from {
            None
        } else if limit(resize.to()) < limit(resize.from) {
            Some("its memory limit is lowered, which is done one member at a time")
        } else if set.rolls_itself {
            Some("the StatefulSet's updateStrategy is RollingUpdate")
        } else if !container.is_running {
            Some("its container is not running")
        } else if container.status.is_none() {
            Some(NO_SUPPORT)
        } else {
            None
        }
    }
}

impl ObservedState {
    /// The template that this pod was created from. If that cannot be read, the pod itself has to do.
    fn origin<'a>(&'a self, set: &'a SetFacts, pod: &'a PodFacts) -> &'a Template {
        if pod.revision == set.revision {
            return &set.template;
        }
        pod.revision.as_ref().and_then(|made| self.revisions.get(made)).unwrap_or(&pod.template)
    }

    /// The change of this pod's CPU or memory that is left to do.
    pub(crate) fn open_resize(&self, pod: &PodFacts) -> Option<OpenResize> {
        let set = self.maker_of(pod).filter(|set| set.revision.is_some())?;
        let origin = self.origin(set, pod);
        let recorded = pod.resize.clone();
        let by_rule = set.cpu_by_rule();
        let is_unchanged = origin.amounts == set.template.amounts;
        if is_unchanged && recorded.is_none() && by_rule.is_none() {
            return None;
        }
        let declared = set.template.amounts?;
        let wanted = with_cpu(declared, by_rule);
        let container = pod.container.clone();
        let is_unsent =
            |resize: &Resize| resize.restart.is_some() || (container.spec == resize.from && resize.to() != resize.from);
        let (resize, stage) = match recorded {
            Some(resize) if resize.wanted == wanted && is_unsent(&resize) => (resize, ResizeStage::Recorded),
            Some(resize) if resize.wanted == wanted => {
                let lags = container.status.is_some_and(|status| resize.is_pending_in(status));
                if container.spec != resize.to() || !(container.is_resizing || lags) {
                    return None;
                }
                (resize, ResizeStage::Requested)
            }
            Some(_) | None => {
                let (was, is_by_template) = match recorded {
                    Some(resize) if is_unsent(&resize) => {
                        (resize.was, resize.is_by_template || resize.declared != declared)
                    }
                    Some(resize) => (resize.wanted, resize.declared != declared),
                    None => (origin.amounts?, !is_unchanged),
                };
                if was == wanted {
                    return None;
                }
                let from = container.spec;
                let resize = Resize { was, wanted, from, declared, is_by_template, at: self.clock, restart: None };
                (resize, ResizeStage::Unrecorded)
            }
        };
        let is_by_rule = by_rule.is_some() && !resize.is_by_template;
        Some(OpenResize { resize, container, stage, is_by_rule })
    }

    /// Why this pod must be recreated for its CPU or memory.
    pub(crate) fn restart_for_resources(&self, pod: &PodFacts) -> Option<String> {
        if pod.memory_lowered {
            return Some("its memory limit was lowered while it ran, and the server cannot shrink".to_owned());
        }
        let open = self.open_resize(pod)?;
        let cause = open.restart_cause(self.maker_of(pod)?)?;
        Some(format!("its resources cannot change in place: {cause}"))
    }

    /// The change of the template's CPU or memory that this pod still lacks. What only a rule wants does not count.
    pub fn lacking_resources(&self, pod: &PodFacts) -> Option<String> {
        let open = self.open_resize(pod).filter(|open| !open.is_by_rule && open.resize.to() != open.resize.from)?;
        Some(open.resize.to_string())
    }

    /// Why this pod cannot have the template's amounts, if a new pod might not start with them either.
    pub(crate) fn template_does_not_fit(&self, pod: &PodFacts) -> Option<String> {
        let open = self.open_resize(pod).filter(|open| !open.is_by_rule)?;
        let refusal = self.resizes_refused.get(&pod.object.uid);
        match refusal.filter(|refusal| refusal.to == open.resize.to() && !refusal.allows_new_pod) {
            Some(refusal) => Some(refusal.why.clone()),
            None if open.container.needs_new_pod => None,
            None => open.container.obstacle,
        }
    }
}

/// The limit keeps its ratio to the request, so the pod keeps its QoS class.
fn with_cpu(mut amounts: Amounts, request: Option<u64>) -> Amounts {
    if let (Some(request), Some(declared @ 1..)) = (request, amounts.cpu.request) {
        amounts.cpu.request = Some(request);
        amounts.cpu.limit = amounts.cpu.limit.map(|limit| limit.saturating_mul(request).div_ceil(declared));
    }
    amounts
}
