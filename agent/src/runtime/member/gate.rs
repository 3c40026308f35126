//! What the state machine says about the [`start_gate`], for the actions that run beside it.

use anyhow::bail;
use protocol::launcher::{DatabaseProgram, start_gate};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The event loop takes a step at least once a second. After a longer gap, as when the process was frozen, its word is outdated.
const VERDICT_LASTS: Duration = Duration::from_secs(5);

/// The last verdict. The default lets every start pass, without the gate.
#[derive(Debug, Clone, Default)]
pub(crate) struct StartGate(Arc<Mutex<Option<Verdict>>>);

#[derive(Debug, Clone, Copy)]
struct Verdict {
    is_wanted: bool,
    may_start: bool,
    at: Instant,
}

impl StartGate {
    pub(crate) fn update(&self, is_wanted: bool, may_start: bool) {
        let verdict = Verdict { is_wanted, may_start, at: Instant::now() };
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(verdict);
    }

    /// Adds the gate to a member's program if it is wanted, and fails unless the member may start now.
    pub(super) fn admit(&self, program: &mut DatabaseProgram) -> anyhow::Result<()> {
        let Some(verdict) = *self.0.lock().unwrap_or_else(PoisonError::into_inner) else { return Ok(()) };
        if !verdict.may_start || (verdict.is_wanted && verdict.at.elapsed() > VERDICT_LASTS) {
            bail!("it is no longer certain that no spare replaces this member");
        }
        if verdict.is_wanted {
            start_gate::add(program);
        }
        Ok(())
    }
}
