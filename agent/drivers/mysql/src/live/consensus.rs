//! Notices a group that commits nothing although its members are `ONLINE`.
//!
//! A server that fails while it enters a small group counts in the consensus, but never appears in a view and is never expelled.
//! Each member proposes its statistics once in every flow control period, so even an idle group makes progress.

use crate::sql::{Connection, SqlError};
use std::time::Duration;
use tokio::time::Instant;

const QUERY: &str = "SELECT VARIABLE_VALUE, @@group_replication_flow_control_period \
    FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Gr_all_consensus_proposals_count'";
const READ_EVERY: Duration = Duration::from_secs(2);
/// The most that counts of the time between two reads. The server may have been frozen together with its pilot.
const LONGEST_STEP: Duration = Duration::from_secs(6);
/// For how long a member may complete no proposal, beyond two flow control periods.
///
/// A period of up to a minute runs to its end after the setting was lowered.
const STALLED_AFTER: Duration = Duration::from_secs(75);

/// Follows the proposals of a member while it is `ONLINE`.
#[derive(Default)]
pub(super) struct Consensus {
    /// When the count of completed proposals was last read, and that count.
    last: Option<(Instant, u64)>,
    unchanged_for: Duration,
    period: Duration,
}

impl Consensus {
    pub(super) async fn follow(&mut self, connection: &mut Connection) -> Result<(), SqlError> {
        if self.last.is_some_and(|(at, _)| at.elapsed() < READ_EVERY) {
            return Ok(());
        }
        if let Some(row) = connection.row(QUERY).await?
            && let Some(count) = row.number(0)
        {
            self.period = Duration::from_secs(row.number(1).unwrap_or(1));
            self.record(Instant::now(), count);
        }
        Ok(())
    }

    fn record(&mut self, now: Instant, count: u64) {
        self.unchanged_for = match self.last.replace((now, count)) {
            Some((then, before)) if before == count => self.unchanged_for + (now - then).min(LONGEST_STEP),
            Some(_) | None => Duration::ZERO,
        };
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.unchanged_for > STALLED_AFTER + 2 * self.period
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether it is stalled after reads at these seconds, with these counts.
    fn is_stalled(period: u64, reads: impl IntoIterator<Item = (u64, u64)>) -> bool {
        let start = Instant::now();
        let mut consensus = Consensus { period: Duration::from_secs(period), ..Consensus::default() };
        for (second, count) in reads {
            consensus.record(start + Duration::from_secs(second), count);
        }
        consensus.is_stalled()
    }

    fn unchanged(seconds: u64) -> impl Iterator<Item = (u64, u64)> {
        (0..=seconds).map(|second| (second, 49))
    }

    #[test]
    fn member_that_completes_no_proposal_is_stalled() {
        assert!(!is_stalled(1, unchanged(77)));
        assert!(is_stalled(1, unchanged(78)));
        assert!(!is_stalled(1, unchanged(78).chain([(79, 50)])));
    }

    #[test]
    fn long_period_or_frozen_pod_is_no_stall() {
        assert!(!is_stalled(1, unchanged(60)));
        assert!(!is_stalled(60, unchanged(120)));
        assert!(!is_stalled(1, [(0, 49), (600, 49)]));
    }
}
