//! What a pilot must remember across its lives, on the member's volume.

use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, Generation, OperationId, Uid, Voter};
use protocol::job::Checkpoint;
use protocol::order::OrderName;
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
    /// Orders obeyed, newest last.
    pub obeyed: Vec<Obeyed>,
    /// The roster it was last told.
    pub roster: Vec<Voter>,
    /// The [`PROGRAMS_REVISION`] of the programs that the launcher last accepted. An older pilot drops this field, so it is 0 again
    /// after a rollback.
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

/// One obeyed order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Obeyed {
    /// Which operation.
    pub operation: OperationId,
    /// Which kind.
    pub order: OrderName,
    /// In which pod.
    pub pod: Uid,
    /// At which epoch.
    pub epoch: Epoch,
}

/// Orders remembered.
const REMEMBERED: usize = 16;

impl Durable {
    /// Remembers an obeyed order.
    pub fn obey(&mut self, obeyed: Obeyed) {
        let Obeyed { operation, order, pod, .. } = &obeyed;
        self.obeyed.retain(|o| !(&o.operation == operation && o.order == *order && &o.pod == pod));
        self.obeyed.push(obeyed);
        let over = self.obeyed.len().saturating_sub(REMEMBERED);
        self.obeyed.drain(..over);
    }

    /// The last order obeyed in this pod.
    pub fn last_obeyed(&self, pod: &Uid) -> Option<(OperationId, OrderName)> {
        self.obeyed.iter().rev().find(|o| &o.pod == pod).map(|o| (o.operation.clone(), o.order))
    }

    /// Whether this order was obeyed in this pod already.
    pub fn has_obeyed(&self, operation: &OperationId, order: OrderName, pod: &Uid) -> bool {
        self.obeyed.iter().any(|o| &o.operation == operation && o.order == order && &o.pod == pod)
    }
}
