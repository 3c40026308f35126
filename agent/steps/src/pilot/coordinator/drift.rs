//! A coordinator reads the Services and the budget now and then, beside its looks: no decision waits for them.

use super::leadership::Refused;
use super::looking::REFUSED_FOR;
use crate::kubernetes::call::{Answer, Call, Failure};
use crate::pilot::{Pilot, Purpose};
use bootstrap::owned::rendered;
use policies::assess::downtime::{has_had_vacant_pods, vacant_pods};
use policies::assess::evictions::holds_evictions;
use policies::assess::rack_restart::{further_evictions, may_have_raised_budget};
use policies::plan::{Reason, Rule, Verdict};
use policies::world::declared_size::MEMBERS;
use policies::world::{Drift, ObjectRead, ObservedState, Owned, PoolFacts};
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use std::time::Duration;

/// Between two readings.
const READ_EVERY: Duration = Duration::from_secs(30);
/// Between a correction that has met a conflict and the next reading.
const READ_AFTER_CONFLICT: Duration = Duration::from_secs(1);
/// For how long a rack's evictions wait for the budget to be raised, and for Kubernetes to notice that.
const RAISE_WITHIN: Duration = Duration::from_secs(5);
/// The first and the longest pause after the set of a rack was written; doubled each time that it has not helped.
const RACK_PAUSES: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(60));
/// The same for the others. Whoever sets a field back each time has it his way most of the time, and few Events tell of that.
const PAUSES: (Duration, Duration) = (Duration::from_secs(15), Duration::from_secs(3_600));
/// The same after the expansion of a PVC has failed.
const CLAIM_PAUSES: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(600));

/// What a coordinator knows of owned objects.
#[derive(Debug, Clone, Default)]
pub(crate) struct Corrections {
    /// The first set, when they were asked for last. `None` without a cluster resource.
    first: Option<ObjectRead>,
    read_at: Timestamp,
    /// How many pods the budget must allow to be unavailable on top, because their members are retired or restart with their rack.
    vacant_pods: usize,
    /// Whether it must allow no eviction, because one would lose rows, or keep a member down until an upgrade is approved.
    is_closed: bool,
    /// The share of a rack among these, and until when the budget is expected to follow it.
    further_evictions: usize,
    raising_until: Timestamp,
    /// How they were found, until that is acted on.
    pub(crate) drift: BTreeMap<Owned, Drift>,
    tried: BTreeMap<Owned, Refused>,
}

impl Corrections {
    /// The further evictions that need not wait for the budget any longer.
    pub(crate) fn raised_for(&self, now: Timestamp) -> usize {
        if now < self.raising_until { 0 } else { self.further_evictions }
    }

    /// Those that are left alone for now, and why.
    pub(crate) fn paused(&mut self, now: Timestamp, racks: &PoolFacts) -> BTreeMap<Owned, String> {
        self.tried.retain(|owned, tried| match owned {
            Owned::Rack(set) => racks.drift.contains_key(set) || tried.holds(now),
            Owned::Service(_) | Owned::Budget(_) | Owned::Claim(_) => true,
        });
        Refused::lately(now, &self.tried)
    }

    /// One was written, or was not.
    pub(crate) fn tried(&mut self, now: Timestamp, owned: &Owned, result: &Result<Answer, Failure>) {
        self.drift.remove(owned);
        let why = result.as_ref().map_or_else(ToString::to_string, |_| "it was just corrected".to_owned());
        let (first, longest) = match owned {
            Owned::Rack(_) => RACK_PAUSES,
            // A paused PVC is reported as one that cannot be expanded.
            Owned::Claim(_) if matches!(result, Ok(_) | Err(Failure::Conflict(_))) => {
                return drop(self.tried.remove(owned));
            }
            Owned::Claim(_) => CLAIM_PAUSES,
            // A budget's status changes with each pod, so a conflict is no refusal. It must not stay raised for long.
            Owned::Service(_) | Owned::Budget(_) if matches!(result, Err(Failure::Conflict(_))) => {
                self.read_at = self.read_at.min(now.plus(READ_AFTER_CONFLICT));
                return;
            }
            Owned::Service(_) | Owned::Budget(_) => PAUSES,
        };
        self.tried.entry(owned.clone()).or_default().once_more(now, &why, first, longest);
    }
}

impl Pilot {
    /// Reads them when it is time, where they were rendered from a document that is there: of others nobody knows how they are meant.
    pub(crate) fn look_for_drift(&mut self, now: Timestamp, world: &ObservedState) {
        let Some(known) = self.leadership.as_mut().map(|leading| &mut leading.corrections) else { return };
        let further_evictions = further_evictions(world);
        if std::mem::replace(&mut known.further_evictions, further_evictions) < further_evictions {
            known.raising_until = now.plus(RAISE_WITHIN);
        }
        if now < known.raising_until && !known.drift.keys().any(|owned| matches!(owned, Owned::Budget(_))) {
            known.read_at = now;
        }
        let vacant_pods = vacant_pods(world) + further_evictions;
        // A limit that is in the user's manifests would be set back, or fail their next deployment.
        let owns_limit = world.set.requests.contains_key(MEMBERS) || world.document.is_some();
        let is_closed = owns_limit && holds_evictions(world);
        if (known.vacant_pods, known.is_closed) != (vacant_pods, is_closed) {
            known.vacant_pods = vacant_pods;
            known.is_closed = is_closed;
            known.read_at = now;
            known.drift.retain(|owned, _| !matches!(owned, Owned::Budget(_)));
            known.tried.retain(|owned, _| !matches!(owned, Owned::Budget(_)));
        }
        let keeps_limit =
            world.set.requests.contains_key(MEMBERS) || has_had_vacant_pods(world) || may_have_raised_budget(world);
        if world.document.is_none() && keeps_limit {
            if known.first.take().is_some() {
                known.drift.clear();
            }
            if now >= known.read_at {
                known.read_at = now.plus(READ_EVERY);
                self.call(now, Purpose::Drift, Call::GetOwned(Owned::Budget(world.set.object.name.clone())));
            }
        } else if world.document.is_none() || world.set.document.is_none() {
            known.drift.clear();
        } else if now >= known.read_at {
            known.read_at = now.plus(READ_EVERY);
            known.first = Some(world.set.object.clone());
            for (owned, _) in rendered::all_objects(self.setup.profile, &world.set.object.name, None) {
                self.call(now, Purpose::Drift, Call::GetOwned(owned));
            }
        }
    }

    pub(crate) fn owned_read(&mut self, now: Timestamp, call: &Call, result: Result<Answer, Failure>) {
        let (Some(leading), Call::GetOwned(owned)) = (&mut self.leadership, call) else { return };
        let known = &mut leading.corrections;
        known.drift.remove(owned);
        match result {
            Ok(Answer::Owned(found)) => {
                let unavailable = if known.is_closed { 0 } else { 1 + known.vacant_pods as u64 };
                let drift = match &known.first {
                    Some(first) => rendered::drift(self.setup.profile, first, owned, found.as_ref(), unavailable),
                    None => found.as_ref().and_then(|found| rendered::budget::allow_unavailable(found, unavailable)),
                };
                if now < known.raising_until && matches!(owned, Owned::Budget(_)) {
                    let is_observed = found.as_ref().is_none_or(|(_, budget)| {
                        budget["status"]["observedGeneration"] == budget["metadata"]["generation"]
                    });
                    if drift.is_none() && is_observed {
                        known.raising_until = now;
                    }
                    leading.poked = true;
                }
                match drift {
                    Some(drift) => {
                        known.drift.insert(owned.clone(), drift);
                        leading.poked = true;
                    }
                    None => drop(known.tried.remove(owned)),
                }
            }
            Err(failure @ (Failure::Refused { .. } | Failure::Unreadable(_))) => {
                known.read_at = now.plus(REFUSED_FOR);
                let fact = match (&known.first, known.vacant_pods) {
                    (Some(_), _) => format!("cannot check it for drift: {failure}"),
                    (None, 0) => return,
                    (None, _) => format!(
                        "cannot raise it for a retired member or a rack ({failure}): apply the Role from the chart or `pilot rbac`"
                    ),
                };
                let epoch = leading.epoch;
                let reason =
                    Reason { verdict: Verdict::Wait, subject: owned.to_string(), rule: Rule::DriftCorrected, fact };
                self.tell(now, epoch, vec![reason]);
            }
            // That the API is away is told by each look.
            Ok(_) | Err(Failure::Ambiguous(_) | Failure::Conflict(_)) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_correction_that_meets_a_conflict_is_not_paused_but_for_a_rack_which_is_read_with_each_look() {
        let is_paused = |owned: Owned, result: Result<Answer, Failure>| {
            let (mut known, now) = (Corrections::default(), Timestamp::default());
            known.tried(now, &owned, &result);
            known.paused(now, &PoolFacts::default()).contains_key(&owned)
        };
        let (name, conflict) = (|| "db".to_owned(), || Err(Failure::Conflict("modified".to_owned())));
        assert!(!is_paused(Owned::Budget(name()), conflict()));
        assert!(is_paused(Owned::Budget(name()), Ok(Answer::Written)));
        assert!(is_paused(Owned::Rack(name()), conflict()));
    }
}
