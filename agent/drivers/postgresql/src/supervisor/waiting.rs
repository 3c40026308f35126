//! How actions wait: for an interruption, between two looks, and for progress.

use super::refused;
use super::server::Server;
use crate::container::TaskError;
use std::time::{Duration, Instant};
use tokio::sync::watch;

const FASTEST: Duration = Duration::from_millis(10);
const SLOWEST: Duration = Duration::from_millis(250);
/// Replay that makes no progress for this long has stalled.
const STALL: Duration = Duration::from_secs(300);

/// The gate's request to end an action early.
pub(super) struct Interrupt(pub(super) watch::Receiver<bool>);

impl Interrupt {
    pub(super) fn is_set(&self) -> bool {
        *self.0.borrow()
    }

    /// Runs `work`, or drops it and fails when the action is interrupted.
    pub(super) async fn unless<T>(&self, work: impl Future<Output = Result<T, TaskError>>) -> Result<T, TaskError> {
        tokio::select! {
            biased;
            () = self.wait() => Err(refused("it was interrupted")),
            result = work => result,
        }
    }

    async fn wait(&self) {
        let mut receiver = self.0.clone();
        // Without a sender, the action has been abandoned.
        while !self.is_set() && receiver.changed().await.is_ok() {}
    }
}

/// Polls quickly at first, and less often during long work.
pub(super) struct Pace(Instant);

impl Pace {
    pub(super) fn new() -> Self {
        Self(Instant::now())
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }

    pub(super) async fn pause(&self) {
        tokio::time::sleep((self.elapsed() / 50).clamp(FASTEST, SLOWEST)).await;
    }
}

/// Runs work whose progress cannot be measured, and reports that it goes on. It must have a time limit of its own.
pub(super) async fn showing_progress<T>(server: &Server, work: impl Future<Output = T>) -> T {
    let mut work = std::pin::pin!(work);
    let mut step = 0;
    loop {
        if let Ok(result) = tokio::time::timeout(SLOWEST, &mut work).await {
            return result;
        }
        step += 1;
        server.progress(step, None);
    }
}

/// Tells for how long a value has stayed the same.
pub(super) struct Unchanged<T>(Option<(T, Instant)>);

impl<T: PartialEq> Unchanged<T> {
    pub(super) fn new() -> Self {
        Self(None)
    }

    pub(super) fn note(&mut self, value: T) -> Duration {
        if let Some((known, since)) = &self.0
            && *known == value
        {
            return since.elapsed();
        }
        self.0 = Some((value, Instant::now()));
        Duration::ZERO
    }

    /// Fails if this measure of replay has stalled.
    pub(super) fn require_progress(&mut self, value: T) -> Result<(), TaskError> {
        if self.note(value) > STALL {
            let minutes = STALL.as_secs() / 60;
            return Err(refused(format!("replay has not advanced for {minutes} minutes: see the server's log")));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn interruption_ends_work_that_waits() {
        let (sender, receiver) = watch::channel(false);
        let interrupt = Interrupt(receiver);
        assert_eq!(interrupt.unless(async { Ok(7) }).await.unwrap(), 7);
        let work = async {
            sender.send_replace(true);
            std::future::pending::<Result<(), TaskError>>().await
        };
        assert_eq!(interrupt.unless(work).await.unwrap_err().to_string(), "it was interrupted");
    }
}
