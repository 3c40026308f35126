//! The coordinator's writes of the pods' role labels.
//!
//! A label travels with a [`Call::StampPod`], so it is fenced and paced like every other write.

use super::leadership::Refused;
use crate::kubernetes::call::{Answer, Call, Failure};
use crate::kubernetes::translate::role_label;
use policies::assess::clients::OutOfService;
use policies::health::UnreadyPrimary;
use policies::plan::Relabel;
use policies::world::{DatabaseFacts, ObservedState, Target};
use protocol::id::Uid;
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use std::time::Duration;

/// The first pause after a label could not be written. It doubles with each failure in a row.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The longest such pause.
const RETRY_AT_LEAST_EVERY: Duration = Duration::from_secs(30);
/// So many conflicts in a row are retried at once. More suggest that the pods are read from a stale cache.
const ROUTINE_CONFLICTS: u32 = 3;

#[derive(Debug, Clone, Default)]
pub(crate) struct Routing {
    /// The change in the plan that is being followed.
    pub(crate) planned: Option<Relabel>,
    pub(crate) unready: UnreadyPrimary,
    out_of_service: OutOfService,
    /// The pod whose label was written last.
    sent: Option<Target>,
    refused: BTreeMap<Uid, Refused>,
    /// Label writes in a row that have met a conflict.
    conflicts: u32,
}

impl Routing {
    /// Adds the labels that the pods have, those that cannot be written now, and the pods that have left the Services.
    pub(crate) fn describe(&mut self, now: Timestamp, world: &ObservedState, facts: &mut DatabaseFacts) {
        self.refused.retain(|uid, _| world.pods.values().any(|pod| pod.object.uid == *uid));
        facts.labels_refused = Refused::lately(now, &self.refused);
        for (name, pod) in &world.pods {
            if let Some(label) = role_label(pod) {
                facts.labels.insert(name.clone(), label);
            }
        }
        self.out_of_service.follow(now, world, facts);
    }

    /// The change that goes with this call, which is being sent.
    pub(crate) fn take_for(&mut self, call: &Call) -> Option<Relabel> {
        let Call::StampPod(target) = call else { return None };
        let planned = self.planned.take().filter(|planned| planned.pod == *target);
        self.sent = planned.as_ref().map(|planned| planned.pod.clone());
        planned
    }

    /// Whether this call carried a label.
    pub(crate) fn has_sent(&self, call: &Call) -> bool {
        matches!(call, Call::StampPod(target) if self.sent.as_ref() == Some(target))
    }

    /// Pauses the writes to a pod that failed, so that they hold no other decision back.
    pub(crate) fn finished(&mut self, now: Timestamp, pod: &Target, result: &Result<Answer, Failure>) {
        match result {
            Ok(_) => {
                self.refused.remove(pod.uid());
                self.conflicts = 0;
            }
            Err(Failure::Conflict(_)) if self.conflicts < ROUTINE_CONFLICTS => self.conflicts += 1,
            Err(failure) => {
                let refused = self.refused.entry(pod.uid().clone()).or_default();
                refused.once_more(now, &failure.to_string(), RETRY_AFTER, RETRY_AT_LEAST_EVERY);
            }
        }
    }
}
