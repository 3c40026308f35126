//! Slows chitchat down while the mesh is idle. Its interval is fixed, so most of the exchanges that it starts are dropped.

use chitchat::{ChitchatEnvelope, ChitchatMessage};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// An idle pilot starts one exchange in this many rounds, which carries usage figures and repairs anything that was missed.
const ROUNDS_PER_EXCHANGE: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct Throttle(Mutex<Option<Idle>>);

#[derive(Debug)]
struct Idle {
    live: BTreeSet<SocketAddr>,
    pause: Duration,
    next_exchange: Instant,
}

impl Throttle {
    /// Limits exchanges with these peers. Seeds and silent peers are contacted as usual, so that partitions heal.
    pub(super) fn engage(&self, live: BTreeSet<SocketAddr>, round: Duration) {
        let pause = round * ROUNDS_PER_EXCHANGE;
        // All pilots become idle at the same moment.
        let next_exchange = Instant::now() + pause.mul_f64(rand::random());
        *self.state() = Some(Idle { live, pause, next_exchange });
    }

    pub(super) fn release(&self) {
        *self.state() = None;
    }

    pub(super) fn is_engaged(&self) -> bool {
        self.state().is_some()
    }

    /// Whether this message may be sent. Replies always may.
    pub(super) fn admits(&self, to: SocketAddr, envelope: &ChitchatEnvelope) -> bool {
        let mut state = self.state();
        let starts_exchange = matches!(envelope.message, ChitchatMessage::Syn { .. });
        let Some(idle) = state.as_mut().filter(|idle| starts_exchange && idle.live.contains(&to)) else { return true };
        let now = Instant::now();
        let is_due = now >= idle.next_exchange;
        if is_due {
            idle.next_exchange = now + idle.pause;
        }
        is_due
    }

    fn state(&self) -> MutexGuard<'_, Option<Idle>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
