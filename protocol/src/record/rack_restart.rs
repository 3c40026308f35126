//! The members that a rollout restarts together, and what their database says about that.

use crate::id::{OperationId, PilotName, Uid};
use crate::record::{ClusterState, OperationKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A step names at most this many members of its rack.
const MOST_NAMES: usize = 4;

/// A member's rack or zone, as its database has it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Placement {
    /// The name of the rack or zone. Empty if the member has none.
    pub rack: String,
    /// What would lose its quorum or its last copy while the whole rack is down. Absent if nothing would.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

/// The field `rackRestart` of the cluster state. It extends the restart that is open under the same name, and means nothing afterwards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RackRestart {
    /// The restart.
    pub operation: OperationId,
    /// The rack or zone.
    pub rack: String,
    /// The old pods of the members beside the one that the operation names.
    pub pods: BTreeMap<PilotName, Uid>,
}

impl RackRestart {
    /// The field, if its restart is open.
    pub fn open_in(record: &ClusterState) -> Option<&Self> {
        let intent = record.intent.as_ref().filter(|intent| matches!(intent.kind, OperationKind::Restart { .. }))?;
        record.rack_restart.as_ref().filter(|restart| restart.operation == intent.operation)
    }

    /// Whether this member is one of those that restart.
    pub fn includes(&self, record: &ClusterState, name: &PilotName) -> bool {
        self.pods.contains_key(name) || record.intent.as_ref().is_some_and(|intent| intent.kind.subject().name == *name)
    }
}

/// The open operation's step as it is reported. The restart of a rack puts `rack a (c-0, c-3): ` before it.
pub fn label_step(record: &ClusterState, step: &str) -> String {
    let Some(restart) = RackRestart::open_in(record) else { return step.to_owned() };
    let mut members: Vec<&PilotName> = restart.pods.keys().collect();
    members.extend(record.intent.as_ref().map(|intent| &intent.kind.subject().name));
    members.sort_by_key(|&name| (name.set(), name.ordinal()));
    let named: Vec<&str> = members.iter().take(MOST_NAMES).map(|name| name.as_str()).collect();
    let mut list = named.join(", ");
    if members.len() > MOST_NAMES {
        list = format!("{list} and {} more", members.len() - MOST_NAMES);
    }
    format!("rack {} ({list}): {step}", restart.rack)
}

/// The label and the step that [`label_step`] has joined. `None` for a step without a label.
pub fn split_step(step: &str) -> Option<(&str, &str)> {
    if !step.starts_with("rack ") {
        return None;
    }
    let (label, rest) = step.split_at(step.find("): ")? + 1);
    Some((label, rest.strip_prefix(": ")?))
}
