//! The coordinator's writes of the pods' role labels.

use super::leadership::Refused;
use crate::kubernetes::call::{Answer, Failure};
use policies::assess::clients::{OutOfService, labelled_primary, unrouted_primary};
use policies::health::UnreadyPrimary;
use policies::world::{ObservedState, Target};
use protocol::id::{PilotName, Uid};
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
    pub(crate) unready: UnreadyPrimary,
    /// See [`labelled_primary`].
    pub(crate) labelled_primary: Option<PilotName>,
    /// The write Service does not lead to the primary.
    is_unrouted: bool,
    out_of_service: OutOfService,
    refused: BTreeMap<Uid, Refused>,
    /// Label writes in a row that have met a conflict.
    conflicts: u32,
}

impl Routing {
    /// Adds the labels that cannot be written now, and the pods that have left the Services.
    pub(crate) fn describe(&mut self, now: Timestamp, world: &mut ObservedState) {
        self.refused.retain(|uid, _| world.pods.values().any(|pod| pod.object.uid == *uid));
        world.labels_refused = Refused::lately(now, &self.refused);
        self.out_of_service.follow(now, world);
        self.labelled_primary = labelled_primary(world).cloned();
        self.is_unrouted = unrouted_primary(world).is_some();
    }

    /// Whether the pods should be read again soon. Nothing else may report that the primary's pod has become ready.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.is_unrouted || self.unready.is_in_doubt()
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
