//! Waiting for a state, and watching that one lasts.

use super::Outcome;
use crate::scenario::ScenarioError;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// It only ends a scenario that hangs.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);
/// Longer than the intervals of a standby's replies and of a supervisor's retries.
const WATCHED_FOR: Duration = Duration::from_millis(1500);
const EVERY: Duration = Duration::from_millis(40);

/// Repeats a check until it passes.
pub(crate) async fn until<T>(what: &str, mut check: impl AsyncFnMut() -> Outcome<T>) -> Outcome<T> {
    let begun = Instant::now();
    loop {
        match check().await {
            Ok(found) => return Ok(found),
            Err(_) if begun.elapsed() < PATIENCE => sleep(EVERY).await,
            Err(error) => {
                let waited = begun.elapsed();
                return Err(ScenarioError::Late { what: what.to_owned(), waited, seen: error.to_string() });
            }
        }
    }
}

/// Repeats a check for a while, and fails as soon as it does.
pub(crate) async fn throughout(mut check: impl AsyncFnMut() -> Outcome) -> Outcome {
    let begun = Instant::now();
    while begun.elapsed() < WATCHED_FOR {
        check().await?;
        sleep(EVERY).await;
    }
    check().await
}
