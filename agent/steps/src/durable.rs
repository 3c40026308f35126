//! What a pilot must remember across its lives, on the member's volume.

use protocol::command::CommandName;
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, Generation, OperationId, Uid, Voter};
use protocol::job::Checkpoint;
use protocol::promise::Promise;
use serde::{Deserialize, Serialize};

/// The pilot's memory. Fields may be added with a default; none changes its meaning.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Durable {
    /// The last life.
    pub generation: Option<Generation>,
    /// The pod it lived in.
    pub pod: Option<Uid>,
    /// The pod that the API has shown as the one it lives in, and its version then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shown: Option<(Uid, u64)>,
    /// The claim it lived on.
    pub claim: Option<Uid>,
    /// The last promise.
    pub promise: Option<Promise>,
    /// The highest epoch it has read anywhere.
    pub floor: Epoch,
    /// The cluster this volume belongs to.
    pub cluster: Option<ClusterId>,
    /// The identity whose data lies here, as its database confirmed it.
    pub identity: Option<DatabaseIdentity>,
    /// The identity here has left for good: its data is never started again.
    pub left: bool,
    /// The operation under which the data here was begun.
    pub begun_under: Option<OperationId>,
    /// The identity, lost for good, whose part is taken over by that.
    pub replaces: Option<DatabaseIdentity>,
    /// The accepted commands, newest last.
    #[serde(rename = "obeyed")]
    pub accepted: Vec<Accepted>,
    /// The roster it was last told.
    pub roster: Vec<Voter>,
    /// The [`PROGRAMS_REVISION`] of the programs that the launcher last accepted. State files of early releases have none.
    #[serde(skip_serializing_if = "is_zero")]
    pub programs_revision: u32,
    /// The failed attempts of the last join that had any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_joins: Option<FailedJoins>,
    /// How far this member has come in its last job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job: Option<Checkpoint>,
    /// How far it has come in the current backup or restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<protocol::backup::Checkpoint>,
    /// The pod that ended because the cluster was stopped, until a majority is back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_in: Option<Uid>,
}

/// Raise this if a release corrects the drain or leave program: running launchers are then given the new programs, without a restart
/// of their database.
pub const PROGRAMS_REVISION: u32 = 2;

fn is_zero(number: &u32) -> bool {
    *number == 0
}

/// How often one join has failed on this volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedJoins {
    /// The join or replacement.
    pub operation: OperationId,
    /// The number of failed attempts.
    pub count: u32,
    /// The launcher's start count at the last failure, so that a restarted pilot does not count it again.
    pub last_start: u64,
}

/// One accepted command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// Which operation.
    pub operation: OperationId,
    /// Which kind.
    #[serde(rename = "order")]
    pub command: CommandName,
    /// In which pod.
    pub pod: Uid,
    /// At which epoch.
    pub epoch: Epoch,
}

/// How many commands are remembered.
const REMEMBERED: usize = 16;

impl Durable {
    /// Remembers an accepted command.
    pub fn accept(&mut self, accepted: Accepted) {
        self.accepted.retain(|old| !old.is(&accepted.operation, accepted.command, &accepted.pod));
        self.accepted.push(accepted);
        let over = self.accepted.len().saturating_sub(REMEMBERED);
        self.accepted.drain(..over);
    }

    /// The last command that was accepted in this pod.
    pub fn last_accepted(&self, pod: &Uid) -> Option<(OperationId, CommandName)> {
        let last = self.accepted.iter().rev().find(|accepted| accepted.pod == *pod)?;
        Some((last.operation.clone(), last.command))
    }

    /// Whether this command was accepted in this pod already.
    pub fn has_accepted(&self, operation: &OperationId, command: CommandName, pod: &Uid) -> bool {
        self.accepted.iter().any(|accepted| accepted.is(operation, command, pod))
    }
}

impl Accepted {
    fn is(&self, operation: &OperationId, command: CommandName, pod: &Uid) -> bool {
        self.operation == *operation && self.command == command && self.pod == *pod
    }
}
