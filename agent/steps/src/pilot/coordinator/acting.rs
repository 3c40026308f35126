//! A coordinator does one thing at a time, once, and reads from the world what came of it.

use super::leadership::{LOOK_AT_MOST, Leadership, Step};
use crate::kubernetes::call::{Answer, Call, Failure};
use crate::pilot::{Pilot, Purpose};
use policies::plan::{Action, Plan, Reason, Rule, Verdict};
use policies::world::amounts::{MEMORY_LOWERED, RESIZE};
use protocol::command::CommandKind;
use protocol::record::rack_restart::RackRestart;
use protocol::time::Timestamp;
use std::time::Duration;

/// The first pause after an eviction, or another image for a pilot, that was refused; doubled with each refusal in a row.
const EVICT_AGAIN: Duration = Duration::from_secs(30);
/// The longest pause between two tries of that.
const EVICT_AT_LEAST_EVERY: Duration = Duration::from_secs(600);
/// The pause for a further member of a rack. After a longer one, the rack would be back, and the member would go alone.
const EVICT_WITH_RACK_AGAIN: Duration = Duration::from_secs(5);
/// The first pause after a size that was refused; doubled with each refusal in a row.
const SCALE_AGAIN: Duration = Duration::from_secs(10);
/// The longest pause between two tries of that.
const SCALE_AT_LEAST_EVERY: Duration = Duration::from_secs(60);

impl Pilot {
    /// What needs no majority, by the last look at the world, and once: tells whether anything was done.
    pub(crate) fn act_alone(&mut self, now: Timestamp) -> bool {
        let Some(leading) = self.leadership.as_mut().filter(|l| l.is_valid(now)) else {
            return false;
        };
        let Plan { act: Some(act), reasons, .. } = std::mem::take(&mut leading.harmless) else {
            return false;
        };
        let epoch = leading.epoch;
        if self.carry_out(now, act) {
            self.tell(now, epoch, reasons);
        }
        true
    }

    /// The gate: Lease valid, promises of a majority younger than the inputs. Then one write, sent once. Tells whether it
    /// was passed.
    pub(crate) fn act(&mut self, now: Timestamp, act: Action) -> bool {
        let may = |leading: &Leadership| leading.is_valid(now) && !leading.hears_nobody(&self.view);
        if !self.leadership.as_ref().is_some_and(may) {
            return false;
        }
        self.carry_out(now, act)
    }

    /// One write, sent once, or an order announced. Returns false if the write has to wait for the API server.
    fn carry_out(&mut self, now: Timestamp, act: Action) -> bool {
        let subject = act_word(&act);
        let Some(leading) = &mut self.leadership else {
            return false;
        };
        let call = match act {
            Action::CreateRecord(record) => Call::CreateRecord(record),
            Action::WriteRecord(target, record) => Call::ReplaceRecord(target, record),
            Action::StampSet(target) => Call::StampSet(target),
            Action::Scale(target, size) => Call::Scale(target, size),
            Action::Make(owned, object) => Call::Make(owned, object),
            Action::Correct(owned, target, patch) => Call::Correct(owned, target, patch),
            Action::MarkClaim(target, marks) => Call::MarkClaim(target, marks),
            Action::StampPod(target) => Call::StampPod(target),
            Action::LabelPod { pod, role } => Call::LabelPod { pod, label: role },
            Action::RecordResize { pod, resize } => {
                Call::AnnotatePod { pod, name: RESIZE, value: Some(resize.annotation()) }
            }
            Action::MarkMemoryLowered { pod, lowered } => {
                Call::AnnotatePod { pod, name: MEMORY_LOWERED, value: lowered.then(|| "true".to_owned()) }
            }
            Action::ResizePod { pod, container, resources } => Call::ResizePod { pod, container, resources },
            Action::Evict(target) => Call::EvictPod(target),
            Action::GiveImage { pod, image, native } => Call::GiveImage { pod, image, native },
            Action::Tell(kept, target, status) => Call::TellDocument(kept, target, status),
            Action::TellPilot { read, name, pod, status } => Call::TellPilot { read, name, pod, status },
            Action::Command { to, pod, operation, kind } => {
                let told = match kind {
                    CommandKind::DrainForRestart => {
                        leading.told_to_return.insert(to.clone(), (pod.clone(), now));
                        None
                    }
                    CommandKind::Decommission { .. } => Some(&mut leading.told_to_leave),
                    CommandKind::Join { .. } | CommandKind::Replace { .. } => Some(&mut leading.told_to_join),
                    CommandKind::Administer { goal } => {
                        leading.told_to_administer.insert((to.clone(), Some(goal)), now);
                        None
                    }
                    CommandKind::Switchover(_) | CommandKind::Call(_) | CommandKind::Unknown => {
                        leading.told_to_administer.insert((to.clone(), None), now);
                        None
                    }
                    CommandKind::Initialize { .. } | CommandKind::EndAfterLeave => None,
                };
                if let Some(told) = told {
                    told.insert(to.clone(), now);
                }
                leading.step = Step::Idle;
                leading.looked_at = now;
                leading.poked = false;
                leading.hurry = true;
                self.announce(now, to, pod, operation, kind);
                self.calls.forget_overdue(&Purpose::Act);
                return true;
            }
        };
        self.write(now, subject, call)
    }

    /// Sends a write, unless it has to wait. A write is never queued: it is decided again, on fresh reads.
    fn write(&mut self, now: Timestamp, subject: String, call: Call) -> bool {
        let obstacle = match self.calls.write_in_progress(now, &call) {
            Some(running) => Some(format!(
                "the Kubernetes API has not answered this write after {}s; an admission webhook may be slow",
                running.as_secs()
            )),
            None => {
                self.calls.is_throttled(now).then(|| "the Kubernetes API asked for a pause (Retry-After)".to_owned())
            }
        };
        let Some(leading) = &mut self.leadership else {
            return false;
        };
        let Some(fact) = obstacle else {
            leading.step = Step::Acting;
            self.call(now, Purpose::Act, call);
            return true;
        };
        (leading.step, leading.looked_at, leading.hurry) = (Step::Idle, now, true);
        let epoch = leading.epoch;
        self.tell(now, epoch, vec![Reason { verdict: Verdict::Wait, subject, rule: Rule::UnknownHolds, fact }]);
        false
    }

    pub(crate) fn acted(&mut self, now: Timestamp, call: &Call, result: Result<Answer, Failure>) {
        let Some(leading) = &mut self.leadership else {
            return;
        };
        // Whatever came of it is read from the world: nothing is sent again because an answer was lost.
        leading.step = Step::Idle;
        leading.poked = true;
        leading.hurry = true;
        let epoch = leading.epoch;
        if let (Call::CreateRecord(record) | Call::ReplaceRecord(_, record), Ok(_)) = (call, &result) {
            leading.record = Some((**record).clone());
        }
        match &result {
            Ok(_) | Err(Failure::Refused { .. }) => leading.has_told(now, call),
            Err(Failure::Ambiguous(_) | Failure::Conflict(_) | Failure::Unreadable(_)) => leading.may_have_told(call),
        }
        match (call, &result) {
            (Call::Make(owned, _) | Call::Correct(owned, ..), _) => leading.corrections.tried(now, owned, &result),
            (Call::LabelPod { pod, .. }, _) => leading.routing.finished(now, pod, &result),
            (Call::ResizePod { pod, resources, .. }, _) => leading.resizes.finished(now, pod, *resources, &result),
            (_, Ok(_)) => leading.rest_for(LOOK_AT_MOST),
            // Nothing else waits for it.
            (Call::TellDocument(..) | Call::TellPilot { .. }, Err(Failure::Refused { .. })) => {}
            // These have a pause of their own, which holds nothing else back.
            // (A pod that may not be stamped is not evicted either.)
            (
                Call::EvictPod(target) | Call::StampPod(target) | Call::AnnotatePod { pod: target, .. },
                Err(Failure::Refused { message, .. }),
            ) => {
                let rack = leading.record.as_ref().and_then(RackRestart::open_in);
                let refused = leading.evictions_refused.entry(target.uid().clone()).or_default();
                if rack.is_some_and(|rack| rack.pods.values().any(|pod| pod == target.uid())) {
                    refused.pause(now, message, EVICT_WITH_RACK_AGAIN);
                } else {
                    refused.once_more(now, message, EVICT_AGAIN, EVICT_AT_LEAST_EVERY);
                }
            }
            (Call::Scale(target, _), Err(Failure::Refused { message, .. })) => {
                let refused = leading.sizes_refused.entry(target.uid().clone()).or_default();
                refused.once_more(now, message, SCALE_AGAIN, SCALE_AT_LEAST_EVERY);
            }
            // A webhook whose service is gone is the server's own fault.
            (
                Call::GiveImage { pod: target, image, .. },
                Err(Failure::Refused { message, .. } | Failure::Ambiguous(message)),
            ) => {
                let what = (target.uid().clone(), image.image.clone());
                let refused = leading.images_refused.entry(what).or_default();
                refused.once_more(now, message, EVICT_AGAIN, EVICT_AT_LEAST_EVERY);
            }
            (_, Err(failure)) => leading.rest_longer(failure),
        }
        if let Err(failure) = result {
            leading.looked_at = now;
            // A conflict is routine, and the API's text for it reads like an instruction to the user.
            let fact = if matches!(failure, Failure::Conflict(_)) {
                "the object changed after it was read; retrying".to_owned()
            } else {
                format!("{failure}; retrying")
            };
            self.tell(
                now,
                epoch,
                vec![Reason {
                    verdict: Verdict::Wait,
                    subject: call_word(call).to_owned(),
                    rule: Rule::UnknownHolds,
                    fact,
                }],
            );
        }
    }
}

pub(crate) fn act_word(act: &Action) -> String {
    match act {
        Action::CreateRecord(_) => "initialization".to_owned(),
        Action::WriteRecord(target, _) => format!("configmap/{}", target.name()),
        Action::StampSet(target) | Action::Scale(target, _) => target.name().to_owned(),
        Action::StampPod(pod)
        | Action::LabelPod { pod, .. }
        | Action::RecordResize { pod, .. }
        | Action::MarkMemoryLowered { pod, .. }
        | Action::ResizePod { pod, .. }
        | Action::Evict(pod)
        | Action::GiveImage { pod, .. } => pod.name().to_owned(),
        Action::MarkClaim(target, _) => target.name().to_owned(),
        Action::Make(owned, _) | Action::Correct(owned, ..) => owned.to_string(),
        Action::Tell(_, target, _) => target.name().to_owned(),
        Action::TellPilot { name, .. } => name.to_string(),
        Action::Command { to, .. } => to.to_string(),
    }
}

fn call_word(call: &Call) -> &str {
    match (call, call.target()) {
        (Call::CreateRecord(_) | Call::ReplaceRecord(..), _) => "cluster state ConfigMap",
        (Call::Make(owned, _) | Call::Correct(owned, ..), _) => owned.name(),
        (Call::TellDocument(..), _) => "cluster status",
        (Call::TellPilot { .. }, _) => "Pilot status",
        (_, Some(target)) => target.name(),
        (_, None) => "Kubernetes API",
    }
}
