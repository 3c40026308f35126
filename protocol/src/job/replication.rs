//! A change of a declared replication factor, by one replica at a time.

use crate::job::JobsRecord;
use crate::named_call::NamedCall;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// One replica more or less, on the way to a keyspace's declared factor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FactorStep {
    /// The name of what is replicated, such as a keyspace.
    pub unit: String,
    /// Its factor before the step.
    pub from: u32,
    /// Its factor after the step.
    pub to: u32,
    /// True if it adds a replica of counters. An increment before the repair can reset one, so the step needs an approval.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counters: bool,
}

impl FactorStep {
    /// A step that needs no approval.
    pub fn new(unit: &str, from: u32, to: u32) -> Self {
        Self { unit: unit.to_owned(), from, to, counters: false }
    }

    /// Whether it adds a replica.
    pub fn raises(&self) -> bool {
        self.to > self.from
    }

    /// Whether an acknowledged row may be on one member only until the repair.
    pub fn may_leave_one_copy(&self) -> bool {
        // A lower factor can drop all but one of the replicas that have acknowledged a write.
        self.from <= 1 || self.to <= 2 || self.from > self.to + 1
    }

    /// The call that takes it. A pilot compares this with its own due steps, and never parses it.
    pub fn call(&self) -> NamedCall {
        // A coordinator of 0.4.0 asks for no approval. It does not know this prefix, so its call has no effect.
        let prefix = if self.counters { "approved-" } else { "" };
        NamedCall::Maintain(format!("{prefix}factor-{}-{}-{}", self.from, self.to, self.unit))
    }
}

impl fmt::Display for FactorStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.raises() { "raising" } else { "lowering" };
        write!(f, "{verb} the replication factor of {} from {} to {}", self.unit, self.from, self.to)
    }
}

/// How far a step is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ChangeStage {
    /// A repair copies what only the replica that is about to go has.
    RepairBefore,
    /// The factor may change at any moment.
    Alter,
    /// A repair brings all rows to all replicas.
    RepairAfter,
}

/// The step that is under way: the field `jobs.replicationChange` of the cluster state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReplicationChange {
    /// What changes.
    pub step: FactorStep,
    /// How far that is.
    pub stage: ChangeStage,
    /// Whether the recorded repair began in this stage. An earlier one proves nothing.
    pub repair_started: bool,
}

impl ReplicationChange {
    /// A step that has just entered this stage.
    pub fn new(step: FactorStep, stage: ChangeStage) -> Self {
        Self { step, stage, repair_started: false }
    }

    /// The recorded step, from when the factor may have changed until the repair has ended.
    pub fn unrepaired(jobs: &JobsRecord) -> Option<FactorStep> {
        jobs.replication_change
            .clone()
            .filter(|change| change.stage != ChangeStage::RepairBefore)
            .map(|change| change.step)
    }
}
