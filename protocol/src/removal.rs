//! The removal of a cluster's own datacenter from a larger ring.

use crate::datacenter::KeyspaceSet;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The request annotation. Its value is a [`JobRequest`](crate::request::JobRequest) without a scope.
pub const REQUEST: &str = "remove-datacenter";

/// A removal in the cluster state, from its request on. A cancelled one is deleted, and a finished one stays.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Removal {
    /// The datacenter's name.
    pub datacenter: String,
    /// A digest of the request. With `round`, it keeps an earlier approval from counting.
    pub request: String,
    /// How often a keyspace was given replicas here after the request.
    pub round: u32,
    /// True if its repair does not wait for a maintenance window.
    pub urgent: bool,
    /// The user keyspaces that had replicas here when all members last agreed on them.
    pub dependent: KeyspaceSet,
    /// The digest of their replication in other datacenters at that time. A repair counts only for what it compared.
    pub placement: String,
    /// True once one of them has lost its replicas here.
    pub shrunk: bool,
    /// The repair of those keyspaces.
    pub repair: RemovalRepair,
    /// True if a keyspace may have lost its replicas here without that repair.
    pub unrepaired: bool,
    /// True while members may be decommissioned.
    pub approved: bool,
    /// True from the first approval on. No member joins after it.
    pub begun: bool,
    /// The statement that the user runs after the last member has left.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_statement: Option<String>,
    /// True once the last member has left.
    pub finished: bool,
}

/// How far the repair before a removal has come.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RemovalRepair {
    /// It has yet to start.
    #[default]
    Due,
    /// It was started. The last repair in the cluster state is this one, or a later one.
    Started,
    /// It has finished, or is left out.
    Over,
}

/// What a member reports between [`RemovalCall::Begin`] and [`RemovalCall::End`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct RemovalReport {
    /// The number of members that it sees in its datacenter, if the database's own keyspaces allow one of them to leave.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_with: Option<u32>,
    /// What the user has to change first, with the remedy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
    /// What the user should know before approving, as a sentence without its full stop.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// On the last member, the statement that the user runs after it has left.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_statement: Option<String>,
    /// True if its database does not run, and its data says that it has left the ring.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub left: bool,
}

/// The admin calls of a removal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemovalCall {
    /// Persist that the datacenter is being removed, stop adding it to the database's own keyspaces, and send a
    /// [`RemovalReport`].
    Begin,
    /// Lower this datacenter's entries in the database's own keyspaces, so that one member can leave.
    Prepare,
    /// Undo [`Self::Begin`].
    End,
}

impl RemovalCall {
    /// Its word in the name of a command.
    pub fn word(self) -> &'static str {
        match self {
            Self::Begin => "begin",
            Self::Prepare => "prepare",
            Self::End => "end",
        }
    }
}
