//! Admin calls that the coordinator commands.
//!
//! Unlike other commands, these are not persisted. Each allows one idempotent call, and the coordinator repeats it for as long as
//! the report shows a call as due.

use crate::effect::{Effect, LocalAct};
use crate::pilot::Pilot;
use crate::pilot::pause::Chore;
use protocol::command::CommandKind;
use protocol::promise::Promise;
use protocol::time::Timestamp;

impl Pilot {
    /// Obeys a command of the coordinator that `vote` is for, and then sends `answer`.
    pub(crate) fn administer(&mut self, now: Timestamp, vote: Promise, command: CommandKind, answer: Effect) {
        let mut effects = vec![answer];
        effects.extend(match command {
            CommandKind::Administer { goal } => self.begin_admin_call(now, LocalAct::Administer(goal)),
            CommandKind::Call(call) => self.begin_admin_call(now, LocalAct::Call(call)),
            CommandKind::Switchover(switchover) => {
                self.begin_hand_over(now, switchover, Some(self.tables_given_up(now)))
            }
            CommandKind::Unknown
            | CommandKind::Initialize { .. }
            | CommandKind::Join { .. }
            | CommandKind::Replace { .. }
            | CommandKind::Decommission { .. }
            | CommandKind::EndAfterLeave
            | CommandKind::DrainForRestart => None,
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
    fn begin_admin_call(&mut self, now: Timestamp, call: LocalAct) -> Option<Effect> {
        let can_call = self.runs() && self.local.is_idle() && self.local.pauses.over(Chore::Administer, now);
        if !can_call {
            return None;
        }
        Some(self.local_effect(call))
    }
}
