//! A coordinator reads the world anew before each decision.

use super::leadership::{Look, Seen, Step};
use crate::kubernetes::call::{Answer, Call, Failure, LeaseFacts};
use crate::pilot::{Pilot, Purpose};
use policies::plan::{Reason, Rule, Verdict};
use policies::world::{Finding, Kept, PodFacts, PoolFacts, Question};
use protocol::epoch::Epoch;
use protocol::id::{PilotId, PilotName};
use protocol::time::Timestamp;
use std::time::Duration;

/// A pilot that may not read volumes or revisions tries again after this: somebody may have given it the right.
pub(crate) const REFUSED_FOR: Duration = Duration::from_secs(300);
/// So many things outside of the namespace are read with one look: a cluster is at rest soon after its coordinator has changed, and a
/// thousand volumes are no burst of requests.
const ASKED_TOGETHER: usize = 10;

impl Pilot {
    pub(crate) fn look(&mut self, now: Timestamp) {
        let Some(leading) = &mut self.leadership else {
            return;
        };
        leading.observing += 1;
        leading.poked = false;
        leading.looked_at = now;
        let document = if self.setup.document.is_some() { None } else { Some(None) };
        // An object for each pilot there is only where there can be one for the cluster.
        let kept = self.setup.document == Some(Kept::Object);
        let objects = if kept { None } else { Some(None) };
        leading.step = Step::Looking(Box::new(Look { document, objects, ..Look::default() }));
        let number = leading.observing;
        // The Lease is the one object that this pilot itself changes all the time: a server that shows an older one than the
        // last renewal lags behind in everything.
        let document = self.setup.document.map(Call::GetDocument);
        let always = [Call::GetLease, Call::GetSet, Call::ListPods, Call::ListClaims, Call::GetRecord];
        for call in always.into_iter().chain(document).chain(kept.then_some(Call::ListPilots)) {
            self.call(now, Purpose::Observe(number), call);
        }
    }

    pub(crate) fn observed(
        &mut self,
        now: Timestamp,
        number: u64,
        call: &Call,
        sent: Timestamp,
        result: Result<Answer, Failure>,
    ) {
        self.read_answered(now, number, call, sent);
        let Some(leading) = &mut self.leadership else {
            return;
        };
        leading.keep_revision(now, call, &result);
        let Step::Looking(look) = &mut leading.step else {
            return;
        };
        if number != leading.observing {
            return;
        }
        match result {
            Ok(Answer::Lease(lease)) => match lost(&self.setup.id, leading.epoch, lease.as_ref()) {
                None => look.keeps_up = true,
                Some(why) => {
                    self.step_down(now, why);
                    return;
                }
            },
            Ok(Answer::Set(Some(set))) => {
                leading.set = Some(set.object.uid.clone());
                look.set = Some(set);
            }
            Ok(Answer::Pods(pods, _)) => look.pods = Some(pods),
            Ok(Answer::Claims(claims, _)) => look.claims = Some(claims),
            Ok(Answer::Record(record)) => look.record = Some(record.map(|r| *r)),
            Ok(Answer::Document(document)) => {
                look.document = Some(document.map(|d| *d));
                leading.unread = None;
            }
            Ok(Answer::Pilots(objects)) => look.objects = Some(objects),
            Ok(Answer::Revision(_)) => {}
            Err(Failure::Refused { .. } | Failure::Unreadable(_)) if matches!(call, Call::GetRevision(_)) => {}
            Err(Failure::Refused { .. } | Failure::Unreadable(_)) if *call == Call::ListPilots => {
                look.objects = Some(None);
            }
            // Without it the set keeps its size, and everything else goes on.
            Err(failure @ (Failure::Refused { .. } | Failure::Unreadable(_)))
                if matches!(call, Call::GetDocument(_)) =>
            {
                look.document = Some(None);
                let kind = self.setup.profile.kind;
                leading.unread = Some(Reason {
                    verdict: Verdict::Refuse,
                    subject: kind.to_owned(),
                    rule: Rule::DocumentSize,
                    fact: format!("cannot read the {kind} resource, so its spec is not applied: {failure}"),
                });
            }
            Ok(Answer::Sets(sets, _)) => look.sets = Some(Ok(sets)),
            Err(Failure::Refused { message, .. }) if *call == Call::ListSets => look.sets = Some(Err(message)),
            Ok(Answer::Set(None)) => return self.without_set(now),
            Ok(Answer::OwnPod(_) | Answer::OwnClaim(_) | Answer::Outside(_) | Answer::Owned(_) | Answer::Written) => {
                return;
            }
            Err(failure) => {
                leading.step = Step::Idle;
                leading.hurry = true;
                leading.rest_longer(&failure);
                let epoch = leading.epoch;
                let blind = now.since(*leading.blind_since.get_or_insert(sent));
                self.tell(
                    now,
                    epoch,
                    vec![Reason {
                        verdict: Verdict::Wait,
                        subject: "api".to_owned(),
                        rule: Rule::UnknownHolds,
                        fact: format!("cannot read the cluster's Kubernetes objects: {failure}"),
                    }],
                );
                let lease = self.setup.rules.lease;
                if blind > lease.saturating_mul(2) {
                    self.hand_over(now, "it could not read the cluster's Kubernetes objects for two Lease durations");
                    self.election.give_others_time(now.plus(lease));
                }
                return;
            }
        }
        if self.is_reading(number) {
            return;
        }
        let Some(Step::Looking(look)) = self.leadership.as_ref().map(|leading| &leading.step) else {
            return;
        };
        let look = look.clone();
        let Look {
            keeps_up: true,
            set: Some(set),
            sets,
            pods: Some(pods),
            claims: Some(claims),
            record: Some(record),
            document: Some(document),
            objects: Some(objects),
            reads: _,
        } = *look
        else {
            return;
        };
        let seen = Seen { set, racks: PoolFacts::default(), pods, claims, record, document, objects };
        let seen = match sets {
            None if seen.shows_racks() => return self.call(now, Purpose::Observe(number), Call::ListSets),
            None => seen,
            Some(Err(said)) => seen.without_sets(&said),
            Some(Ok(sets)) => match seen.with_sets(&sets) {
                Some(seen) => seen,
                None => return self.without_set(now),
            },
        };
        if let Some(leading) = &mut self.leadership {
            let unread = |(name, pod): (&PilotName, &PodFacts)| {
                let present = seen.racks.sets.get(name.set()).unwrap_or(&seen.set).revision.as_ref()?;
                pod.revision.as_ref().filter(|made| *made != present && !leading.revisions.contains_key(*made)).cloned()
            };
            // One after the other: there are seldom two.
            if let Some(name) = seen.pods.iter().find_map(unread) {
                self.call(now, Purpose::Observe(number), Call::GetRevision(name));
                return;
            }
            leading.blind_since = None;
        }
        if self.ensure_fresh_reads(now) {
            self.decide(now, seen.without_claims_of_neighbours());
        }
    }

    fn without_set(&mut self, now: Timestamp) {
        let Some(leading) = &mut self.leadership else { return };
        leading.step = Step::Idle;
        leading.hurry = false;
        let (epoch, fact) = (leading.epoch, "the StatefulSet does not exist: all operations wait".to_owned());
        self.tell(
            now,
            epoch,
            vec![Reason { verdict: Verdict::Wait, subject: "StatefulSet".to_owned(), rule: Rule::UnknownHolds, fact }],
        );
    }

    /// Asks for what belongs to no namespace and is not known yet: some of it with each look.
    pub(crate) fn ask_outside(&mut self, now: Timestamp, questions: impl Iterator<Item = Question>) {
        if self.calls.in_flight(|purpose| *purpose == Purpose::Outside) {
            return;
        }
        let Some(leading) = &self.leadership else { return };
        let refused = leading.volumes_refused.is_some_and(|at| now.since(at) < REFUSED_FOR);
        // Whether it may be asked at all is found out with the first.
        let together = if leading.outside.is_empty() { 1 } else { ASKED_TOGETHER };
        let may_be_asked = |question: &Question| matches!(question, Question::Node(_)) || !refused;
        for question in questions.take_while(may_be_asked).take(together) {
            self.call(now, Purpose::Outside, Call::GetOutside(question));
        }
    }

    pub(crate) fn outside_told(&mut self, now: Timestamp, call: &Call, result: Result<Answer, Failure>) {
        let (Some(leading), Call::GetOutside(question)) = (&mut self.leadership, call) else { return };
        let finding = match (result, question) {
            (Ok(Answer::Outside(finding)), _) => finding,
            // Most pilots may not read that: then it says nothing.
            (Err(Failure::Refused { .. } | Failure::Unreadable(_)), Question::Volume(_)) => {
                leading.volumes_refused = Some(now);
                return;
            }
            (Err(Failure::Refused { .. } | Failure::Unreadable(_)), Question::Node(_)) => Finding::OutOfService(false),
            (Ok(_) | Err(_), _) => return,
        };
        leading.outside.insert(question.clone(), (now, finding));
    }
}

/// Why this Lease, as it was read, is not this pilot's at this epoch any more; `None` where it is.
pub(crate) fn lost(own: &PilotId, epoch: Epoch, lease: Option<&LeaseFacts>) -> Option<&'static str> {
    match lease {
        None => Some("the Lease was deleted"),
        Some(lease) if lease.content.holder.as_ref() == Some(own) && lease.content.epoch == epoch => None,
        Some(_) => Some("another pilot holds the Lease"),
    }
}
