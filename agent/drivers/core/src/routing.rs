//! Keeps a primary that hands over serving until the write Service leads to its successor.

use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

/// Then the switchover goes on, because there may be no coordinator or no API. Held logins must not time out meanwhile.
const LABELLED_WITHIN: Duration = Duration::from_secs(10);
/// kube-proxy applies at most one change a second.
const PROXIED_WITHIN: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, Default)]
enum State {
    #[default]
    Unchanged,
    Pending,
    Labelled(Instant),
}

/// What the pilot has last said through [`crate::health::HealthDriver::set_routing_pending`].
#[derive(Debug, Default)]
pub struct Routing(watch::Sender<State>);

impl Routing {
    /// Takes the pilot's word.
    pub fn set_pending(&self, is_pending: bool) {
        if is_pending != self.is_pending() {
            self.0.send_replace(if is_pending { State::Pending } else { State::Labelled(Instant::now()) });
        }
    }

    /// Whether the coordinator has yet to move the label.
    pub fn is_pending(&self) -> bool {
        matches!(*self.0.borrow(), State::Pending)
    }

    /// Returns once new connections go to the successor, or the wait for that has been too long.
    pub async fn settled(&self) {
        let mut changes = self.0.subscribe();
        let labelled = async { changes.wait_for(|state| !matches!(state, State::Pending)).await.map(|state| *state) };
        match timeout(LABELLED_WITHIN, labelled).await {
            Ok(Ok(State::Labelled(at))) => sleep_until(at + PROXIED_WITHIN).await,
            Ok(_) => {}
            Err(_) => tracing::warn!("the write Service has not moved, so new connections may fail in this switchover"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    #[tokio::test(start_paused = true)]
    async fn primary_waits_for_the_label_and_the_proxies_but_not_for_ever() {
        let routing = Routing::default();
        let wait = async || {
            let began = Instant::now();
            routing.settled().await;
            began.elapsed().as_secs()
        };
        assert_eq!(wait().await, 0);
        routing.set_pending(true);
        assert_eq!(wait().await, 10);
        let label = async {
            sleep(Duration::from_secs(3)).await;
            routing.set_pending(false);
        };
        assert_eq!(tokio::join!(wait(), label).0, 4);
        assert_eq!(wait().await, 0);
    }
}
