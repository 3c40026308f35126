//! Restore drills, which travel as backup tasks with [`Action::Unknown`].
//!
//! An older coordinator ends such a task as failed, and an older member refuses [`STEP`] outside a restore. So neither can
//! report a drill as passed.

use crate::backup::task::TaskKind;
use crate::backup::{Action, Step, Work};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A drill's `action` in a request, and the first entry of its [`Work::only`]. Its queries follow.
pub const NAME: &str = "drill";
/// The step in which the member stages and checks the backup. [`Step::Check`] finds it first.
pub const STEP: Step = Step::Download;
/// The words by which an older coordinator knows a [`crate::cause::bad_object`].
pub const BAD_OBJECT: &str = "is missing or corrupt";

/// Stands for a user's query wherever that would be readable without a login. No database accepts it as a query.
pub const WITHHELD: &str = "(withheld)";

/// A drill of this backup. Without queries, the member runs those of its policy.
pub fn work(backup: &str, queries: &[String]) -> Work {
    let mut only = vec![NAME.to_owned()];
    only.extend_from_slice(queries);
    Work { action: Action::Unknown, backup: backup.to_owned(), from: None, only }
}

/// Whether this has the form of a drill. Only [`TaskKind::decode`] may ask.
pub fn is_drill(work: &Work) -> bool {
    work.action == Action::Unknown && work.only.first().is_some_and(|first| first == NAME)
}

/// The noun for any backup task, such as "verification" or "drill".
pub fn task_noun(work: &Work) -> String {
    if let TaskKind::Drill { .. } = TaskKind::decode(work) {
        return NAME.to_owned();
    }
    work.action.to_string()
}

/// What the members do in this step of any backup task.
pub fn describe_step(work: &Work, step: Step) -> String {
    if let (TaskKind::Drill { .. }, STEP) = (TaskKind::decode(work), step) {
        return "restoring and checking a copy".to_owned();
    }
    step.to_string()
}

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
    pub notes: Vec<String>,
    /// The failure of a later drill.
    pub failure: Option<String>,
}
