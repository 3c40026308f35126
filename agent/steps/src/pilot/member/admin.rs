//! Admin calls that the coordinator commands.
//!
//! Unlike other commands, these are not persisted. Each allows one idempotent call, and the coordinator repeats it for as long as
//! the report shows a call as due.

use crate::effect::{Effect, LocalAct};
use crate::pilot::Pilot;
use crate::pilot::pause::Chore;
use protocol::admin::Goal;
use protocol::id::OperationId;
use protocol::named_call::NamedCall;
use protocol::order::command::AdminCommand;
use protocol::promise::Promise;
use protocol::time::Timestamp;

impl Pilot {
    /// Obeys a command of the coordinator that `vote` is for, and then sends `answer`.
    pub(crate) fn administer(
        &mut self,
        now: Timestamp,
        vote: Promise,
        operation: &OperationId,
        goal: Goal,
        answer: Effect,
    ) {
        let mut effects = vec![answer];
        effects.extend(match AdminCommand::decode(goal, operation) {
            AdminCommand::Goal(goal) => self.begin_admin_call(now, goal),
            AdminCommand::HandOver(hand_over) => self.begin_planned_hand_over(now, hand_over),
            AdminCommand::Call(call) => self.begin_named_call(now, call),
            AdminCommand::Unknown => None,
        });
        if self.disk.saved.promise.as_ref() == Some(&vote) {
            self.out.extend(effects);
        } else {
            self.raise_floor(vote.epoch);
            self.durable.promise = Some(vote);
            self.keep_then(effects);
        }
    }

    /// Returns the action, unless the member cannot make a call now.
    fn begin_admin_call(&mut self, now: Timestamp, goal: Goal) -> Option<Effect> {
        let can_call = self.runs() && self.local.is_idle() && self.local.pauses.over(Chore::Administer, now);
        if !can_call {
            return None;
        }
        Some(self.local_effect(LocalAct::Administer(goal)))
    }

    fn begin_named_call(&mut self, now: Timestamp, call: NamedCall) -> Option<Effect> {
        let effect = self.begin_admin_call(now, NamedCall::GOAL)?;
        if let Effect::Local(id, _) = effect {
            self.named_call = Some((id, call));
        }
        Some(effect)
    }
}
