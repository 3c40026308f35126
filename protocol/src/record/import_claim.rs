//! An import's claim on its cluster.
//!
//! An import has its state in a ConfigMap of its own, so no write there can exclude one to the cluster state. The pilots
//! therefore report what the import needs, and it goes on once the coordinator has recorded that beside all other work.

use crate::record::ClusterState;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What an import needs of its cluster. A later stage includes the earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ImportStage {
    /// Its copy must stay, and stay writable.
    Import,
    /// The source's clients wait, so the primary must stay too. It also stands for a stage of a newer pilot.
    #[serde(other)]
    CutOver,
}

/// The state of an import, as a pilot has read it last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportReport {
    /// Rises with each of the import's steps.
    pub sequence: u64,
    /// What this step needs. Null if nothing.
    pub stage: Option<ImportStage>,
    /// False if the step waits for the coordinator's answer.
    pub begun: bool,
}

/// The field `importClaim` of the cluster state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ImportClaim {
    /// The [`ImportReport::sequence`] that it answers.
    pub sequence: u64,
    /// What the import holds.
    pub held: Option<ImportStage>,
    /// Why that is less than it has asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Obstacle>,
    /// Since when no reachable pilot has reported this sequence or a later one, in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unreported_since: Option<u64>,
}

/// Why a claim is not granted, with the remedy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Obstacle {
    /// It will be once this has ended.
    Waits(String),
    /// It never will be at this sequence.
    Refused(String),
}

/// Whether an import's step may run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// It may.
    Granted,
    /// The coordinator has not answered.
    Pending,
    /// See [`Obstacle::Waits`].
    Waits(String),
    /// See [`Obstacle::Refused`].
    Refused(String),
}

impl ImportClaim {
    /// A claim without an obstacle.
    pub fn holding(sequence: u64, held: Option<ImportStage>) -> Self {
        Self { sequence, held, obstacle: None, unreported_since: None }
    }
}

impl ImportReport {
    /// The coordinator's answer to this report.
    pub fn answer(self, record: &ClusterState) -> Answer {
        if self.begun || self.stage.is_none() {
            return Answer::Granted;
        }
        // The claim of an earlier step, or one that is lapsing, may be released at any moment.
        let is_current = |claim: &&ImportClaim| claim.sequence == self.sequence && claim.unreported_since.is_none();
        let Some(claim) = record.import_claim.as_ref().filter(is_current) else { return Answer::Pending };
        match claim.obstacle.clone() {
            Some(Obstacle::Waits(why)) => Answer::Waits(why),
            Some(Obstacle::Refused(why)) => Answer::Refused(why),
            None if claim.held >= self.stage => Answer::Granted,
            None => Answer::Pending,
        }
    }
}
