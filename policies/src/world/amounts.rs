//! The CPU and memory of the database's container, as templates and pods state them.

use crate::policy::automation::format_size;
use crate::policy::scaling::Millicores;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::fmt;

/// The annotation of a pod with the last change of its amounts, as JSON.
pub const RESIZE: &str = "pilotmesh.io/resize";
/// The annotation of a pod whose server is sized for more memory than its container still has.
pub const MEMORY_LOWERED: &str = "pilotmesh.io/memory-lowered";

/// A request and a limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Amount {
    /// What the scheduler reserves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<u64>,
    /// What the kernel enforces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
}

/// The resources that Kubernetes can change in a running pod.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Amounts {
    /// In millicores.
    pub cpu: Amount,
    /// In bytes.
    pub memory: Amount,
}

/// The database's container in a pod.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Container {
    /// Its name.
    pub name: String,
    /// What the pod's spec gives it.
    pub spec: Amounts,
    /// Whether it runs.
    pub is_running: bool,
    /// What is in effect. A kubelet that cannot resize does not report it.
    pub status: Option<Amounts>,
    /// Whether the kubelet has a resize left to do.
    pub is_resizing: bool,
    /// Why the kubelet cannot do it now.
    pub obstacle: Option<String>,
    /// Whether that rules out only a resize in place, as the static CPU manager does. A new pod would get the amounts.
    pub needs_new_pod: bool,
}

/// A change of a pod's amounts. It is recorded before it is made, because the `resize` subresource accepts no annotation.
///
/// Only a change of what is wanted is applied, so amounts that an autoscaler or a webhook has given the pod stay until then.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resize {
    /// What the template and the rules wanted before.
    pub(crate) was: Amounts,
    /// What they want now.
    pub(crate) wanted: Amounts,
    /// What the pod had.
    pub(crate) from: Amounts,
    /// What the template alone wants now.
    pub(crate) declared: Amounts,
    /// Whether the template has changed, and not only a rule's choice.
    pub(crate) is_by_template: bool,
    /// When it was recorded, in Unix seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) at: Option<u64>,
    /// Why it takes a restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restart: Option<String>,
}

impl Amount {
    /// Takes the stated parts of `wanted`, if that differs from `was`.
    fn following(self, was: Self, wanted: Self) -> Self {
        if was == wanted {
            return self;
        }
        Self { request: wanted.request.or(self.request), limit: wanted.limit.or(self.limit) }
    }
}

impl Amounts {
    fn parts(self) -> [Option<u64>; 4] {
        [self.cpu.request, self.cpu.limit, self.memory.request, self.memory.limit]
    }

    /// The `resources` of a container.
    pub fn to_resources(self) -> Value {
        let list = |cpu: Option<u64>, memory: Option<u64>| {
            let mut list = Map::new();
            list.extend(cpu.map(|cpu| ("cpu".to_owned(), json!(Millicores(cpu).to_string()))));
            list.extend(memory.map(|bytes| ("memory".to_owned(), json!(format_size(bytes)))));
            list
        };
        json!({
            "requests": list(self.cpu.request, self.memory.request),
            "limits": list(self.cpu.limit, self.memory.limit),
        })
    }
}

impl Container {
    /// A container that runs with these amounts.
    pub fn running(name: String, amounts: Amounts) -> Self {
        Self { name, spec: amounts, status: Some(amounts), is_running: true, ..Self::default() }
    }
}

impl Resize {
    /// Reads the annotation [`RESIZE`].
    pub fn parse(annotation: &str) -> Option<Self> {
        serde_json::from_str(annotation).ok()
    }

    /// The value of that annotation.
    pub fn annotation(&self) -> String {
        json!(self).to_string()
    }

    /// What the pod is to have.
    pub(crate) fn to(&self) -> Amounts {
        Amounts {
            cpu: self.from.cpu.following(self.was.cpu, self.wanted.cpu),
            memory: self.from.memory.following(self.was.memory, self.wanted.memory),
        }
    }

    /// The new CPU limit, if it is lower or the first one. It can starve the server.
    pub(crate) fn tighter_cpu_limit(&self) -> Option<u64> {
        let limit = self.to().cpu.limit?;
        self.from.cpu.limit.is_none_or(|from| limit < from).then_some(limit)
    }

    /// Whether a request or a limit is no longer wanted.
    pub(crate) fn removes_amount(&self) -> bool {
        self.was.parts().into_iter().zip(self.wanted.parts()).any(|(was, wanted)| was.is_some() && wanted.is_none())
    }

    /// Whether the container still runs with an amount that this changes.
    pub(crate) fn is_pending_in(&self, status: Amounts) -> bool {
        let mut changes = self.from.parts().into_iter().zip(self.to().parts()).zip(status.parts());
        changes.any(|((from, to), now)| from != to && now == from)
    }
}

/// The amounts that change, such as `CPU request 500m to 1`.
impl fmt::Display for Resize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = ["CPU request", "CPU limit", "memory request", "memory limit"];
        let mut changes = Vec::new();
        for (name, (from, to)) in names.into_iter().zip(self.from.parts().into_iter().zip(self.to().parts())) {
            let text = |amount: Option<u64>| match amount {
                None => "none".to_owned(),
                Some(cpu) if name.starts_with("CPU") => Millicores(cpu).to_string(),
                Some(bytes) => format_size(bytes),
            };
            if from != to {
                changes.push(format!("{name} {} to {}", text(from), text(to)));
            }
        }
        f.write_str(&changes.join(", "))
    }
}
