//! Requests from users to the coordinator. Each is an annotation on the cluster's first StatefulSet, so RBAC decides who may
//! make one. Pilots only read them.

use crate::job::JobKind;
use std::fmt;

/// The prefix of every request annotation. The other constants are the names that follow it.
pub const PREFIX: &str = "request.pilotmesh.io/";

/// Pauses the coordinator and all jobs. The value is the reason; `false` is the same as no annotation.
pub const PAUSE: &str = "pause";

/// Takes the place of [`PAUSE`] while a manifest has a [hold](crate::defaults::hold) there, which every apply would write back.
pub const PAUSED: &str = "paused";

/// The [fields](crate::defaults::Field) that the values omit.
pub const OMITTED: &str = "omitted";

/// The [fields](crate::defaults::Field) that have their default value, whether it is written or omitted.
pub const DEFAULTS: &str = "defaults";

/// The size that the data PVCs should have at least. A pool with its own storage has this on its own StatefulSet.
pub const STORAGE_SIZE: &str = "storage-size";

/// The number of members that the restore of `restoreFrom` waits for. The chart sets it, because its StatefulSet starts with
/// one pod.
pub const RESTORE_MEMBERS: &str = "restore-members";

/// The other StatefulSets of a cluster that was adopted as several, separated by commas. `pilot inject --pool` sets it.
pub const POOLS: &str = "pools";

/// On one of those StatefulSets, `true` drains and removes all its members.
pub const REMOVE_POOL: &str = "remove-pool";

/// Moves the primary to another member. The value is a [`crate::primary::SwitchoverRequest`].
pub const SWITCHOVER: &str = "switchover";
/// The jobs that users start and cancel. The value of each annotation is a [`JobRequest`].
pub const JOBS: [(&str, JobKind); 3] =
    [("repair", JobKind::FullRepair), ("cleanup", JobKind::Cleanup), ("upgrade-sstables", JobKind::UpgradeSstables)];

/// The longest value of a request, in bytes.
pub const MAX_BYTES: usize = 200;

/// The reason for which a user has paused the cluster, from the values of [`PAUSE`] and [`PAUSED`].
pub fn pause_reason<'a>(value_of: impl Fn(&str) -> Option<&'a str>) -> Option<&'a str> {
    let mut reasons = [PAUSE, PAUSED].into_iter().filter_map(value_of);
    reasons.find(|reason| *reason != "false" && !crate::defaults::is_hold(reason))
}

/// `ID [cancel] [now] [only=KEYSPACE[.TABLE]]`. Each value is acted on once, however often it is written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JobRequest {
    /// Any word that no earlier request had.
    pub id: String,
    /// Cancel the job instead of starting it.
    pub cancel: bool,
    /// Do not wait for a maintenance window.
    pub now: bool,
    /// The `keyspace` or `keyspace.table` that a repair is limited to.
    pub scope: Option<String>,
}

impl JobRequest {
    /// Parses an annotation's value.
    ///
    /// # Errors
    /// With the expected form, if it is malformed.
    pub fn parse(value: &str) -> Result<Self, String> {
        let malformed = || format!("write `ID [cancel] [now] [only=KEYSPACE[.TABLE]]`, in at most {MAX_BYTES} bytes");
        if value.len() > MAX_BYTES {
            return Err(malformed());
        }
        let mut words = value.split_whitespace();
        // An option in the place of the ID would be ignored, and `cancel` would start the job.
        let is_id = |word: &&str| !["cancel", "now"].contains(word) && !word.contains('=');
        let id = words.next().filter(is_id).ok_or_else(malformed)?;
        let mut request = Self { id: id.to_owned(), ..Self::default() };
        for word in words {
            match word {
                "cancel" => request.cancel = true,
                "now" => request.now = true,
                _ => request.scope = Some(parse_scope(word.strip_prefix("only=").ok_or_else(malformed)?)?),
            }
        }
        Ok(request)
    }
}

impl fmt::Display for JobRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.id, if self.cancel { " cancel" } else { "" }, if self.now { " now" } else { "" })?;
        self.scope.iter().try_for_each(|scope| write!(f, " only={scope}"))
    }
}

/// Checks that this is `keyspace` or `keyspace.table`.
///
/// # Errors
/// With the expected form, if it is not.
pub fn parse_scope(text: &str) -> Result<String, String> {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if text.splitn(2, '.').all(is_name) {
        Ok(text.to_owned())
    } else {
        Err("write KEYSPACE or KEYSPACE.TABLE, with letters, digits and underscores".to_owned())
    }
}
