//! [`Pilot::step`]: [`Pilot::handle`] for callers that also carry admin reports, role labels and hand-overs.

use super::Pilot;
use crate::effect::Effect;
use crate::event::Event;
use crate::pod_write::PodWrite;
use crate::step::{Input, Output};
use protocol::time::Timestamp;

impl Pilot {
    /// Takes an input and returns what is to be done, in order.
    pub fn step(&mut self, now: Timestamp, input: Input) -> Vec<Output> {
        let event = match input {
            Input::Event(event) => event,
            Input::Probe(state, admin) => {
                self.take_own_admin_report(now, admin.map(|report| *report));
                Event::Database(state)
            }
            Input::View(view, admin) => {
                self.take_admin_reports_of_peers(now, admin);
                Event::View(view)
            }
        };
        let effects = self.handle(now, event);
        let kill = self.sick_volume.take_kill().map(|pid| Output::KillDatabase { pid });
        effects.into_iter().map(|effect| self.complete(effect)).chain(kill).collect()
    }

    /// Adds what the released form of an effect has no place for.
    fn complete(&mut self, effect: Effect) -> Output {
        if let Effect::Local(id, _) = effect
            && let Some(successor) = self.successor_of_action(id)
        {
            return Output::HandOver { id, successor: successor.clone() };
        }
        if let (Effect::Local(id, _), Some((action, call))) = (&effect, &self.named_call)
            && id == action
        {
            return Output::NamedCall { id: *id, call: call.clone() };
        }
        if let Effect::Api { id, call, within } = &effect
            && let Some(leadership) = &mut self.leadership
        {
            let (id, within) = (*id, *within);
            let patch = leadership.resizes.take_for(call);
            if let Some(change) = leadership.routing.take_for(call) {
                return Output::LabelPod { id, call: call.clone(), within, label: change.label };
            }
            if let Some(change) = patch {
                return Output::PatchPod(PodWrite { id, call: call.clone(), within, change });
            }
        }
        match (effect, &self.admin.published) {
            (Effect::Publish(report), Some(admin)) => Output::Publish(report, Box::new(admin.clone())),
            (effect, _) => Output::Effect(effect),
        }
    }
}
