//! What has come of the coordinator's writes that resize pods.

use super::leadership::Refused;
use crate::kubernetes::call::{Answer, Failure};
use policies::world::amounts::Amounts;
use policies::world::resize::ResizeRefusal;
use policies::world::{ObservedState, Target};
use protocol::id::Uid;
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use std::time::Duration;

/// The first pause after a refused resize. It doubles with each refusal in a row.
const RETRY_AFTER: Duration = Duration::from_secs(10);
const RETRY_AT_LEAST_EVERY: Duration = Duration::from_secs(120);
/// What the API server says if RBAC denies the request, and if it has no such subresource.
const NO_PERMISSION: &str = "cannot patch resource";
const NO_SUBRESOURCE: &str = "could not find the requested resource";
/// What it says if validation fails, as for another QoS class. A denial by an admission policy is worded differently.
const INVALID: [&str; 2] = ["is invalid: spec", "is invalid: [spec"];
/// What it says of a request above the pod's limit. A LimitRange gives that limit to a new pod too.
const ABOVE_LIMIT: &str = "must be less than or equal to";
const LONGEST_MESSAGE: usize = 240;

#[derive(Debug, Clone, Default)]
pub(crate) struct Resizes {
    attempts: BTreeMap<Uid, Attempt>,
}

/// The last resize of a pod.
#[derive(Debug, Clone)]
struct Attempt {
    to: Amounts,
    was_accepted: bool,
    /// The reason, and whether a new pod could have these amounts.
    refusal: Option<(String, bool)>,
    pause: Refused,
}

impl Resizes {
    /// Adds the resizes that were refused.
    pub(crate) fn describe(&mut self, now: Timestamp, world: &mut ObservedState) {
        self.attempts.retain(|uid, _| world.pods.values().any(|pod| pod.object.uid == *uid));
        let refusals = self.attempts.iter().filter_map(|(uid, attempt)| {
            let (why, allows_new_pod) = attempt.refusal.clone()?;
            let is_due_again = !attempt.pause.holds(now);
            Some((uid.clone(), ResizeRefusal { to: attempt.to, why, allows_new_pod, is_due_again }))
        });
        world.resizes_refused = refusals.collect();
    }

    /// Pauses the resize of a pod if it has failed, so that it holds no other decision back.
    pub(crate) fn finished(&mut self, now: Timestamp, pod: &Target, to: Amounts, result: &Result<Answer, Failure>) {
        let earlier = self.attempts.get(pod.uid()).filter(|attempt| attempt.to == to);
        let mut pause = earlier.map(|attempt| attempt.pause.clone()).unwrap_or_default();
        let refusal = match result {
            Ok(_) if earlier.is_some_and(|attempt| attempt.was_accepted) => {
                Some(("a webhook or a controller undoes it".to_owned(), false))
            }
            Ok(_) => None,
            Err(failure) => {
                let Some(refusal) = explain(failure) else { return };
                Some(refusal)
            }
        };
        if let Some((why, _)) = &refusal {
            pause.once_more(now, why, RETRY_AFTER, RETRY_AT_LEAST_EVERY);
        }
        self.attempts.insert(pod.uid().clone(), Attempt { to, was_accepted: result.is_ok(), refusal, pause });
    }
}

/// The reason, and whether a new pod could have the amounts. `None` for a routine conflict.
fn explain(failure: &Failure) -> Option<(String, bool)> {
    match failure {
        Failure::Conflict(message) => {
            message.contains(NO_SUBRESOURCE).then(|| ("resizing in place needs Kubernetes 1.33".to_owned(), true))
        }
        Failure::Refused { message, .. } if message.contains(NO_PERMISSION) => {
            Some(("the pilots may not patch pods/resize, which the chart's `resizeInPlace` allows".to_owned(), true))
        }
        Failure::Refused { message, .. } if message.contains(ABOVE_LIMIT) => {
            let cause = "the request is above a limit that `resources` must state, such as a LimitRange's default";
            Some((format!("{cause} ({message:.LONGEST_MESSAGE$})"), false))
        }
        Failure::Refused { message, .. } => {
            let is_invalid = INVALID.iter().any(|words| message.contains(words));
            Some((format!("Kubernetes refuses the resize ({message:.LONGEST_MESSAGE$})"), is_invalid))
        }
        Failure::Ambiguous(message) | Failure::Unreadable(message) => {
            Some((format!("the request has failed ({message:.LONGEST_MESSAGE$})"), false))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restart_replaces_only_a_resize_that_a_new_pod_would_get() {
        let refused = |status, message: &str| Failure::Refused { status, message: message.to_owned() };
        for (failure, allows_new_pod) in [
            (refused(403, r#"User "a" cannot patch resource "pods/resize" in API group """#), Some(true)),
            (refused(422, r#"Pod "a" is invalid: spec: Invalid value: Pod QOS Class may not change"#), Some(true)),
            (refused(422, r#"Pod "a" is invalid: [spec: Invalid value: a, spec: Forbidden: b]"#), Some(true)),
            (Failure::Conflict("the server could not find the requested resource".to_owned()), Some(true)),
            (refused(422, "is invalid: spec.containers[0]: must be less than or equal to cpu limit"), Some(false)),
            (refused(403, r#"pods "a" is forbidden: exceeded quota: cpu"#), Some(false)),
            (refused(403, "node didn't have enough allocatable resources: cpu"), Some(false)),
            (Failure::Ambiguous("HTTP 500".to_owned()), Some(false)),
            (Failure::Conflict("the object has been modified".to_owned()), None),
        ] {
            assert_eq!(explain(&failure).map(|(_, allows)| allows), allows_new_pod, "{failure}");
        }
    }
}
