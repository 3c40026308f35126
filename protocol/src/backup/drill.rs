//! Restore drills, which restore a backup beside the live data and check that copy.

use crate::backup::Step;
use crate::backup::findings::Note;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A drill's `action` in a request.
pub const NAME: &str = "drill";
/// The step in which the member stages and checks the backup. [`Step::Check`] finds it first.
pub const STEP: Step = Step::Download;

/// Stands for a user's query wherever that would be readable without a login. No database accepts it as a query.
pub const WITHHELD: &str = "(withheld)";

/// A restore drill that has passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PassedDrill {
    /// When it ended, in Unix seconds.
    pub ended: u64,
    /// How long the download, the replay and the checks took.
    pub seconds: u64,
}

/// What the cluster state holds about drills.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Drills {
    /// When the last scheduled drill ended, in Unix seconds. An interrupted one does not count.
    pub last_scheduled: u64,
    /// The last drill that passed.
    pub passed: Option<PassedDrill>,
    /// What its member has reported about it.
    pub notes: Vec<Note>,
    /// The failure of a later drill.
    pub failure: Option<String>,
}
