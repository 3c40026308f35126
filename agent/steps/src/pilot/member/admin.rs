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
use protocol::primary::HandOver;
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
        let named = if goal == NamedCall::GOAL { NamedCall::parse(operation) } else { None };
        if goal == HandOver::GOAL && named.is_none() {
            effects.extend(self.begin_hand_over(now, operation));
        } else if self.runs() && self.local.is_idle() && self.local.pauses.over(Chore::Administer, now) {
            let effect = self.local_effect(LocalAct::Administer(goal));
            if let (Effect::Local(id, _), Some(call)) = (&effect, named) {
                self.named_call = Some((*id, call));
            }
            effects.push(effect);
        }
        if self.disk.saved.promise.as_ref() == Some(&vote) {
            self.out.extend(effects);
        } else {
            self.raise_floor(vote.epoch);
            self.durable.promise = Some(vote);
            self.keep_then(effects);
        }
    }
}
