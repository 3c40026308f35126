//! The rebuild: a job in which each member streams its data from another datacenter.
//!
//! Its scope is a [`Target`].

use crate::maintenance::RunRecord;
use crate::request::{JobRequest, MAX_BYTES};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The job's name for users, and the name of its request annotation. The value is a [`RebuildRequest`].
pub const REBUILD: &str = "rebuild";

/// The start of the name of each run, and of no other job.
pub const REBUILD_PREFIX: &str = "rebuild-";

const FROM: &str = " from=";

/// Whether a datacenter that has joined a ring has its data. It only moves forward, so the highest stage from any source is
/// the right one. A datacenter that has founded its ring has none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RebuildStage {
    /// The first rebuild has yet to finish, and no member is ready.
    Awaited,
    /// It has finished on all members.
    Complete,
}

/// What a rebuild streams.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The datacenter that sends the data.
    pub source: String,
    /// The unit of replication that it is limited to.
    pub only: Option<String>,
}

impl Target {
    /// Reads a job's scope, which is `[NAME]@DATACENTER`.
    pub fn of_scope(scope: Option<&str>) -> Option<Self> {
        let (only, source) = scope?.split_once('@')?;
        let only = if only.is_empty() { None } else { Some(only.to_owned()) };
        Some(Self { source: source.to_owned(), only })
    }

    /// The scope of its job.
    pub fn scope(&self) -> String {
        format!("{}@{}", self.only.as_deref().unwrap_or_default(), self.source)
    }
}

/// `ID [now] [only=NAME] from=DATACENTER`, or `ID cancel`. The datacenter comes last, because its name may have spaces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RebuildRequest {
    /// What all requests for jobs have.
    pub job: JobRequest,
    /// The datacenter to stream from.
    pub source: Option<String>,
}

impl RebuildRequest {
    /// A request that has not been checked. [`Self::parse`] checks its text.
    pub fn new(job: JobRequest, source: Option<String>) -> Self {
        Self { job, source }
    }

    /// Parses an annotation's value.
    ///
    /// # Errors
    /// With the expected form, if it is malformed.
    pub fn parse(value: &str) -> Result<Self, String> {
        let malformed =
            || format!("write `ID [now] [only=NAME] from=DATACENTER` or `ID cancel`, in at most {MAX_BYTES} bytes");
        let (job, source) = value.split_once(FROM).unwrap_or((value, ""));
        let job = JobRequest::parse(job).map_err(|_| malformed())?;
        let source = source.trim();
        if value.len() > MAX_BYTES || source.is_empty() && !job.cancel {
            return Err(malformed());
        }
        if let Some((unit, _)) = job.scope.as_deref().and_then(|scope| scope.split_once('.')) {
            return Err(format!("a rebuild cannot be limited to a table: name only {unit}"));
        }
        let source = if source.is_empty() { None } else { Some(source.to_owned()) };
        Ok(Self { job, source })
    }

    /// What to rebuild. `None` for a cancellation.
    pub fn target(&self) -> Option<Target> {
        if self.job.cancel {
            return None;
        }
        Some(Target { source: self.source.clone()?, only: self.job.scope.clone() })
    }
}

impl fmt::Display for RebuildRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.job)?;
        self.source.iter().try_for_each(|source| write!(f, "{FROM}{source}"))
    }
}

/// Rebuilds in the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RebuildRecord {
    /// Whether this datacenter has its data.
    pub stage: Option<RebuildStage>,
    /// The last rebuild that was started. Its scope is a [`Target`].
    pub run: Option<RunRecord>,
    /// When the last successful one finished, in Unix seconds.
    pub finished: Option<u64>,
    /// True until a repair that started after it has covered all tables.
    pub repair_due: bool,
    /// Since when all members are done with the first rebuild while one still reports missing data, in Unix seconds.
    pub lacking_since: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_may_contain_spaces_and_separators() {
        let text = "1 now only=shop from=eu west@1 cancel";
        let request = RebuildRequest::parse(text).expect("valid");
        assert_eq!(request.to_string(), text);
        let target = request.target().expect("a start");
        assert_eq!((target.only.as_deref(), target.source.as_str()), (Some("shop"), "eu west@1 cancel"));
        assert_eq!(Target::of_scope(Some(&target.scope())), Some(target));
    }

    #[test]
    fn only_a_cancellation_needs_no_source() {
        assert_eq!(RebuildRequest::parse("1 cancel").map(|request| request.target()), Ok(None));
        let long = format!("1 from={}", "d".repeat(MAX_BYTES));
        for value in ["1", "1 from= ", "from=dc1", "1 only=shop.items from=dc1", &long] {
            assert!(RebuildRequest::parse(value).is_err(), "{value}");
        }
    }
}
