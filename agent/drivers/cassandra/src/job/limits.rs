//! The time limits that errors name.

use std::time::Duration;

/// The time allowed for a CQL query or a short `nodetool` command.
pub(super) const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// A stream without progress for this many hours is reported. Cassandra counts a whole SSTable only when it has arrived, and
/// nothing while it builds indexes.
pub(super) const STALLED_AFTER_HOURS: i64 = 3;
