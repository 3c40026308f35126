//! The launcher's side of the [`start_gate`].

use super::{Machine, Process};
use protocol::launcher::start_gate::{CONFIRMATION_LASTS, GATED_PROTOCOL};
use protocol::launcher::{LAUNCHER_PROTOCOL, start_gate};
use protocol::time::Timestamp;

/// What is known about the next start. It is not persisted.
#[derive(Debug, Clone, Default)]
pub(super) struct Gate {
    confirmed_until: Option<Timestamp>,
    has_logged_wait: bool,
}

impl Machine {
    fn is_gated(&self) -> bool {
        self.memory.program.as_ref().is_some_and(start_gate::applies)
    }

    pub(super) fn protocol(&self) -> u32 {
        if self.is_gated() { GATED_PROTOCOL } else { LAUNCHER_PROTOCOL }
    }

    /// Takes the pilot's request to start. While the database runs, that request only renews the program.
    pub(super) fn confirm_start(&mut self, now: Timestamp) {
        if matches!(self.process, Process::Held | Process::Stopped | Process::Backoff { .. }) {
            self.gate.confirmed_until = Some(now.plus(CONFIRMATION_LASTS));
        }
    }

    /// Uses up the confirmation, and returns whether the database may start. A member in its decommission gets no spare.
    pub(super) fn pass_gate(&mut self, now: Timestamp) -> bool {
        let is_confirmed = self.gate.confirmed_until.is_some_and(|until| now < until);
        // The request that confirms it may bring a new program, which is not stored yet.
        if is_confirmed && self.is_gated() && self.waiting.is_some() {
            return false;
        }
        if is_confirmed || !self.is_gated() || self.leaving() {
            self.gate = Gate::default();
            return true;
        }
        if !std::mem::replace(&mut self.gate.has_logged_wait, true) {
            self.note("the database starts once its pilot has checked that no spare has replaced it".to_owned());
        }
        false
    }
}
