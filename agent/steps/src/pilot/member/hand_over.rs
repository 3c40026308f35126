//! Hands the primary role to another member when the coordinator commands it, and reports the result for a while.
//!
//! Like other admin calls, the command is not persisted. A restarted pilot that is still the primary is commanded again.

use crate::effect::{Effect, LocalAct};
use crate::pilot::Pilot;
use protocol::admin::MemberRole;
use protocol::id::PilotName;
use protocol::primary::{HandOverStatus, Successor, Switchover, TERMINATION};
use protocol::time::Timestamp;
use std::time::Duration;

/// How long a success is reported. The hand-over must have taken effect by then.
const SUCCESS_LASTS: Duration = Duration::from_secs(10);
/// How long a failure is reported. No successor is tried again sooner, because an attempt may block writes.
const FAILURE_LASTS: Duration = Duration::from_secs(30);

/// The last hand-over that this member was commanded to make.
#[derive(Debug, Clone)]
pub(crate) struct Attempt {
    command: Switchover,
    state: State,
    /// The successors of earlier attempts for the same cause.
    failed_before: Vec<PilotName>,
}

#[derive(Debug, Clone)]
enum State {
    /// The driver is making the call.
    Calling,
    /// The call has returned. `stepped_down` is true once a probe has shown another role.
    Succeeded {
        at: Timestamp,
        stepped_down: bool,
    },
    Failed {
        at: Timestamp,
        error: String,
    },
}

impl Pilot {
    /// Starts this hand-over. Returns the action, unless there is nothing to do.
    ///
    /// A planned one names the tables that are `given_up`. Unless this pod is terminating, it must lose no other rows.
    pub(crate) fn begin_hand_over(
        &mut self,
        now: Timestamp,
        command: Switchover,
        given_up: Option<Vec<String>>,
    ) -> Option<Effect> {
        let failed_before = match self.hand_over_status() {
            Some(last) if last.error.is_none() => return None,
            Some(last) if last.has_cause(&command.cause) => last.failed,
            Some(_) | None => Vec::new(),
        };
        if failed_before.contains(&command.successor) || !self.is_primary() {
            return None;
        }
        let Some(mut successor) = self.find_successor(&command) else {
            let error = format!("the primary's pilot has no report from {}", command.successor);
            self.hand_over_attempt = Some(Attempt { command, state: State::Failed { at: now, error }, failed_before });
            return None;
        };
        if !successor.is_urgent {
            successor.given_up = given_up;
        }
        self.hand_over_attempt = Some(Attempt { command, state: State::Calling, failed_before });
        Some(self.local_effect(LocalAct::Switchover(successor)))
    }

    fn find_successor(&self, command: &Switchover) -> Option<Successor> {
        let report = self.view.peers.get(&command.successor)?.report.as_ref()?;
        let identity = report.database.identity.clone()?;
        let mut successor = Successor::new(command.successor.clone(), identity, report.about.database);
        successor.is_urgent = command.cause == TERMINATION;
        Some(successor)
    }

    /// Takes the result of the driver's call.
    pub(crate) fn hand_over_ended(&mut self, now: Timestamp, result: Result<(), String>) {
        let Some(attempt) = &mut self.hand_over_attempt else { return };
        attempt.state = match result {
            Ok(()) => State::Succeeded { at: now, stepped_down: false },
            Err(error) => State::Failed { at: now, error },
        };
        self.poke(now);
    }

    /// Forgets an old result, and turns a hand-over that had no effect into a failure.
    pub(crate) fn review_hand_over(&mut self, now: Timestamp) {
        if self.hand_over_attempt.is_none() {
            return;
        }
        let is_primary = self.is_primary();
        let Some(attempt) = &mut self.hand_over_attempt else { return };
        match &mut attempt.state {
            State::Calling => return,
            // It has been elected again, so the next hand-over is a new one.
            State::Succeeded { stepped_down: true, .. } if is_primary => self.hand_over_attempt = None,
            State::Succeeded { at, stepped_down } if now.since(*at) < SUCCESS_LASTS => {
                *stepped_down |= !is_primary;
                return;
            }
            State::Succeeded { .. } if is_primary => {
                let error = "the database accepted the call, but this member is still the primary".to_owned();
                attempt.state = State::Failed { at: now, error };
            }
            State::Failed { at, .. } if now.since(*at) < FAILURE_LASTS => return,
            State::Succeeded { .. } | State::Failed { .. } => self.hand_over_attempt = None,
        }
        self.poke(now);
    }

    pub(crate) fn hand_over_status(&self) -> Option<HandOverStatus> {
        let attempt = self.hand_over_attempt.as_ref()?;
        let error = match &attempt.state {
            State::Failed { error, .. } => Some(error.clone()),
            State::Calling | State::Succeeded { .. } => None,
        };
        let mut failed = attempt.failed_before.clone();
        if error.is_some() {
            failed.push(attempt.command.successor.clone());
        }
        Some(HandOverStatus::new(attempt.command.operation.clone(), error, failed))
    }

    /// Whether this primary hands over to a member that the write Service does not lead to yet. A terminating pod has left
    /// that Service, so its wait would help no client.
    pub fn awaits_routing(&self) -> bool {
        let Some(Attempt { command, state: State::Calling, .. }) = &self.hand_over_attempt else { return false };
        let peers = self.admin.of_peers().iter().filter(|(name, _)| self.view.hears(name));
        let mut labelled =
            peers.filter_map(|(_, report)| report.labelled_primary.as_ref()).chain(self.labelled_primary());
        command.cause != TERMINATION && !labelled.any(|name| *name == command.successor)
    }

    /// What this pilot has seen of the labels, if it is the coordinator.
    pub(crate) fn labelled_primary(&self) -> Option<&PilotName> {
        self.leadership.as_ref()?.routing.labelled_primary.as_ref()
    }

    pub(super) fn is_primary(&self) -> bool {
        self.runs() && self.admin.of_driver().is_some_and(|report| report.role == Some(MemberRole::Primary))
    }
}
