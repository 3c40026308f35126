//! Waits with a time limit. The limit only ends a hung test: no result depends on speed.

use super::{Outcome, ensure};
use std::time::{Duration, Instant};

/// The limit for one step, such as a join, a rebuild or a decommission.
pub(super) const PATIENCE: Duration = Duration::from_secs(240);

/// The limit for a state that needs no more than a few reports.
pub(super) const BRIEFLY: Duration = Duration::from_secs(75);

/// Paces a polling loop, and ends it.
pub(super) struct Deadline {
    what: String,
    begun: Instant,
    limit: Duration,
}

impl Deadline {
    pub(super) fn new(what: &str, limit: Duration) -> Self {
        Self { what: what.to_owned(), begun: Instant::now(), limit }
    }

    /// Sleeps until the next poll, or fails if the time is up.
    pub(super) async fn pause(&self) -> Outcome {
        let message = format!("timed out after {} s waiting for {}", self.limit.as_secs(), self.what);
        ensure(self.begun.elapsed() < self.limit, message)?;
        tokio::time::sleep(Duration::from_millis(100)).await;
        Ok(())
    }
}

/// Repeats an attempt until it succeeds, for at most [`BRIEFLY`].
pub(super) async fn retry<T>(what: &str, attempt: impl AsyncFn() -> Outcome<T>) -> Outcome<T> {
    let deadline = Deadline::new(what, BRIEFLY);
    loop {
        let last = match attempt().await {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        deadline.pause().await.map_err(|late| format!("{late}: {last}"))?;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
