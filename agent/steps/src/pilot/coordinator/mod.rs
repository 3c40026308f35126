//! Observe, decide, ask a fresh majority, act one step, observe again.

pub(super) mod absences;
pub(super) mod acting;
pub(super) mod drift;
pub(super) mod leadership;
pub(super) mod looking;
pub(super) mod racks;
pub(super) mod slow_reads;

use super::election::majority::FRESH;
use super::{Pilot, Purpose};
use crate::effect::Effect;
use crate::kubernetes::call::{Call, EventContent};
use acting::act_word;
use bootstrap::formation;
use leadership::{LOOK_EVERY, LOOK_OFTEN, Refused, Seen, Step};
use looking::REFUSED_FOR;
use policies::fence::Question;
use policies::plan::{Plan, Reason, Rule, Verdict};
use policies::world::{PilotFacts, Told, World};
use policies::{decide, fence, job, replace};
use protocol::epoch::Epoch;
use protocol::id::{PilotName, Uid, Voter};
use protocol::message::Message;
use protocol::record::IntentKind;
use protocol::time::Timestamp;
use protocol::view::Liveness;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Shortest time between two looks of which the first found nothing to do, whatever is heard of others meanwhile.
const LOOK_FOR_NEWS: Duration = Duration::from_millis(500);
/// Between two tries to tell a pilot to drain and return.
const TELL_AGAIN: Duration = Duration::from_secs(5);
/// So long after it was given an order to join or leave may be obeyed, and its pilot not be heard and yet count as live: the order waits to be
/// fetched, and is then valid, for three seconds each ([`super::FRESH_ORDER`]).
const AN_ORDER_MAY_RUN: Duration = Duration::from_secs(12);
/// For so long a node is taken to be as it was read.
const A_NODE_IS_SO: Duration = Duration::from_secs(30);
/// What people were told, and is not to be read afterwards, is told again after this.
const TELL_PEOPLE_AGAIN: Duration = Duration::from_secs(60);

impl Pilot {
    /// Whether this pilot believes that it may begin a change of membership now, and at which epoch: it coordinates, and
    /// whatever an earlier coordinator ordered has lapsed.
    pub fn may_change_membership(&self, now: Timestamp) -> Option<Epoch> {
        self.leadership.as_ref().filter(|l| l.is_valid(now) && now >= l.patience_until).map(|l| l.epoch)
    }

    /// Something changed that a coordinator should look at.
    pub(crate) fn poke(&mut self, now: Timestamp) {
        match &mut self.leadership {
            Some(leading) => leading.poked = true,
            None => {
                if let Some((id, _)) = self.coordinator(now)
                    && self.launcher.as_ref().is_some_and(|s| s.terminating)
                {
                    self.out.push(Effect::Send(id.name, Message::LookAtMe));
                }
            }
        }
    }

    pub(crate) fn coordinate(&mut self, now: Timestamp) {
        let Some(leading) = &self.leadership else {
            return;
        };
        if !leading.is_valid(now) || self.leaving {
            return;
        }
        self.ask_in_time(now);
        self.judge_majority(now);
        self.deliver_ready(now);
        let Some(leading) = &mut self.leadership else {
            return;
        };
        match &leading.step {
            Step::Idle => {
                let pause = if leading.hurry { LOOK_OFTEN } else { LOOK_EVERY };
                let waited = now.since(leading.looked_at);
                if waited >= leading.rest && (leading.poked || waited >= pause) {
                    self.look(now);
                }
            }
            Step::Asking { act, reasons, round, since } => {
                if leading.has_majority_since(*round) {
                    let (act, reasons, epoch) = (act.clone(), reasons.clone(), leading.epoch);
                    if self.act(now, *act) {
                        self.tell(now, epoch, reasons);
                    }
                } else if now.since(*since) > FRESH {
                    let (act, have, of) = (act.clone(), leading.promises.since(*round), leading.roster().len());
                    leading.step = Step::Idle;
                    leading.looked_at = now;
                    leading.poked = false;
                    leading.hurry = true;
                    let epoch = leading.epoch;
                    self.tell(
                        now,
                        epoch,
                        vec![Reason {
                            verdict: Verdict::Refuse,
                            subject: act_word(&act),
                            rule: Rule::UnknownHolds,
                            fact: format!(
                                "no quorum: {have} of {of} voting members voted for the coordinator, and a majority is \
                             required"
                            ),
                        }],
                    );
                    // The majority may be in pods that nobody but this one can make anew.
                    self.act_alone(now);
                }
            }
            Step::Looking(_) => self.repeat_overdue_reads(now),
            Step::Acting => {}
        }
    }

    pub(super) fn decide(&mut self, now: Timestamp, seen: Seen) {
        let Seen { set, racks, pods, claims, record, document, objects } = seen;
        let own_report = Arc::new(self.report(now));
        let mut pilots: BTreeMap<PilotName, PilotFacts> = self
            .view
            .peers
            .iter()
            .filter_map(|(name, peer)| {
                let report = peer.report.clone()?;
                Some((name.clone(), PilotFacts { life: peer.generation, liveness: peer.liveness, report }))
            })
            .collect();
        let own = PilotFacts { life: self.setup.id.generation, liveness: Liveness::Live, report: own_report };
        pilots.insert(self.own().clone(), own);
        let limits = self.setup.rules.limits;
        let mint = self.setup.mint.clone();
        let adopts = self.setup.adopts;
        let Some(leading) = &mut self.leadership else {
            return;
        };
        if record.as_ref().is_some_and(|facts| facts.record.intent.is_some()) {
            leading.quiet_since = now;
        }
        let is_there = |uid: &Uid| {
            racks.sets.values().chain([&set]).any(|set| set.object.uid == *uid)
                || pods.values().any(|pod| pod.object.uid == *uid)
        };
        leading.evictions_refused.retain(|uid, _| is_there(uid));
        leading.sizes_refused.retain(|uid, _| is_there(uid));
        leading.images_refused.retain(|(uid, _), _| is_there(uid));
        leading.told_to_return.retain(|_, at| now.since(*at) < TELL_AGAIN);
        leading.told_to_leave.retain(|_, at| now.since(*at) < AN_ORDER_MAY_RUN);
        leading.told_to_join.retain(|_, at| now.since(*at) < AN_ORDER_MAY_RUN);
        leading.told_document.take_if(|(at, _)| now.since(*at) >= TELL_PEOPLE_AGAIN);
        leading.told_pilots.retain(|_, (at, _)| now.since(*at) < TELL_PEOPLE_AGAIN);
        let is_pods = |name: &String| pods.values().any(|pod| pod.revision.as_ref() == Some(name));
        leading
            .revisions
            .retain(|name, (at, template)| is_pods(name) && (template.is_some() || now.since(*at) < REFUSED_FOR));
        leading
            .outside
            .retain(|question, (at, _)| matches!(question, Question::Volume(_)) || now.since(*at) < A_NODE_IS_SO);
        let mut told_to_leave: BTreeSet<PilotName> = leading.told_to_leave.keys().cloned().collect();
        if let Some(IntentKind::Leave { leaver, .. }) =
            record.as_ref().and_then(|facts| facts.record.intent.as_ref()).map(|intent| &intent.kind)
            && now.since(leading.began) < AN_ORDER_MAY_RUN
        {
            // By whoever coordinated before.
            told_to_leave.insert(leaver.name.clone());
        }
        let mut world = World {
            epoch: leading.epoch,
            set,
            drift: leading.corrections.drift.clone(),
            corrections_paused: leading.corrections.paused(now, &racks),
            racks,
            pods,
            claims,
            document,
            pilot_objects: objects,
            record,
            pilots,
            lease_cluster: leading.lease.content.cluster.clone(),
            told_to_return: leading.told_to_return.keys().cloned().collect(),
            told_to_join: leading.told_to_join.keys().cloned().collect(),
            told_to_leave,
            told: Told {
                document: leading.told_document.as_ref().map(|(_, status)| status.clone()),
                pilots: leading.told_pilots.iter().map(|(name, (_, status))| (name.clone(), status.clone())).collect(),
            },
            evictions_refused: Refused::lately(now, &leading.evictions_refused),
            sizes_refused: Refused::lately(now, &leading.sizes_refused),
            images_refused: Refused::lately(now, &leading.images_refused),
            uncounted: BTreeMap::new(),
            patience: now < leading.patience_until,
            quiet_for: now.since(leading.quiet_since),
            steady_for: Duration::ZERO,
            image_ignored_for: Duration::ZERO,
            versions: self.setup.versions,
            revisions: leading
                .revisions
                .iter()
                .filter_map(|(name, (_, template))| Some((name.clone(), template.clone()?)))
                .collect(),
            outside: leading
                .outside
                .iter()
                .map(|(question, (_, finding))| (question.clone(), finding.clone()))
                .collect(),
        };
        world.uncounted = self.absences.follow(now, &world);
        if world.is_unsteady() {
            leading.steady_since = now;
        }
        world.steady_for = now.since(leading.steady_since);
        leading.image_ignored_since =
            policies::sidecar::image_ignored(&world).map(|_| leading.image_ignored_since.unwrap_or(now));
        world.image_ignored_for = leading.image_ignored_since.map_or(Duration::ZERO, |since| now.since(since));
        if let Some(facts) = &world.record {
            leading.record = Some(facts.record.clone());
        }
        let roster = match &leading.record {
            Some(record) => replace::electorate(&world, record),
            None => world
                .declared()
                .into_iter()
                .filter_map(|name| {
                    let claim = world.claims.get(&name)?.object.uid.clone();
                    Some(Voter { name, claim })
                })
                .collect(),
        };
        if leading.promises.count_for(roster) {
            leading.told.clear();
        }
        leading.repair = world.record.as_ref().and_then(|facts| replace::repair_wanted(&world, &facts.record));
        leading.job = world.record.as_ref().and_then(|facts| job::assignment(limits, &world, &facts.record));
        let alone = leading.hears_nobody(&self.view);
        let plan = decide::without_majority(&world).and_then(|harmless| {
            leading.harmless = harmless;
            match &world.record {
                // Until all are adopted nothing is changed; what that waits for is told also while only one has a pilot.
                None if adopts => {
                    leading.harmless = Plan::default();
                    let restored = formation::restore(&world, leading.record.as_ref())?;
                    let mut plan = restored.unwrap_or_else(|| formation::adopt(&world, &mint));
                    plan.act = plan.act.filter(|_| !alone);
                    Ok(plan)
                }
                // What it knows of others is from before: nothing else is decided on it.
                _ if alone => Ok(Plan::default()),
                None => {
                    let harmless = leading.harmless.act.as_ref();
                    if harmless.is_some_and(|act| !act.only_tells()) {
                        return Ok(leading.harmless.clone());
                    }
                    let restored = formation::restore(&world, leading.record.as_ref())?;
                    let mut plan = restored.unwrap_or_else(|| formation::found(&world, &mint));
                    plan.act = plan.act.or_else(|| harmless.cloned());
                    Ok(plan)
                }
                Some(facts) => decide::decide(limits, &world, facts),
            }
        });
        self.look_for_drift(now, &world);
        if let Some(facts) = &world.record {
            self.ask_outside(now, fence::questions(&world, &facts.record));
            let cluster = facts.record.cluster.clone();
            if self.durable.roster != facts.record.roster {
                self.durable.roster.clone_from(&facts.record.roster);
            }
            if self.durable.cluster.is_none() && facts.record.members.contains_key(self.own()) {
                self.durable.cluster = Some(cluster);
            }
        }
        match plan {
            Err(outranked) => {
                self.raise_floor(outranked.found);
                self.step_down(now, &outranked.to_string());
            }
            Ok(plan) if alone => {
                if !self.act_alone(now)
                    && let Some(leading) = &mut self.leadership
                {
                    leading.step = Step::Idle;
                    let epoch = leading.epoch;
                    if !plan.reasons.is_empty() {
                        self.tell(now, epoch, plan.reasons);
                    }
                }
            }
            Ok(plan) => self.follow(now, plan),
        }
    }

    fn follow(&mut self, now: Timestamp, plan: Plan) {
        let Some(leading) = &mut self.leadership else {
            return;
        };
        leading.operation = plan.operation;
        leading.hurry = leading.operation.is_some() || !plan.reasons.is_empty();
        let epoch = leading.epoch;
        // With whatever is decided, so that it is told once.
        let reasons: Vec<Reason> = plan.reasons.into_iter().chain(leading.unread.clone()).collect();
        match plan.act {
            // Why it acts is told when it does: a majority may not let it.
            Some(act) => {
                let round = self.ask(now);
                if let Some(leading) = &mut self.leadership {
                    leading.step = Step::Asking { act: Box::new(act), reasons, round, since: now };
                }
            }
            None => {
                leading.step = Step::Idle;
                leading.rest = LOOK_FOR_NEWS;
                self.forget_overdue(&Purpose::Act);
                self.tell(now, epoch, reasons);
            }
        }
    }

    /// Enters a decision into the log, the story, and where people should see it, an event.
    pub(crate) fn tell(&mut self, now: Timestamp, epoch: Epoch, reasons: Vec<Reason>) {
        let Some(entry) = self.log.enter(now, epoch, reasons) else {
            return;
        };
        if self.leadership.is_some() {
            let notable = entry.reasons.iter().find(|r| match r.verdict {
                Verdict::Refuse => r.rule != Rule::UnknownHolds,
                Verdict::Act => !matches!(r.rule, Rule::StampFirst),
                Verdict::Done | Verdict::Wait => false,
            });
            if let Some(reason) = notable {
                let event = EventContent {
                    reason: reason.rule.word().to_owned(),
                    note: format!("{}: {}", reason.subject, reason.fact),
                    warning: reason.verdict == Verdict::Refuse,
                    unique: format!("{epoch}.{}.{}", self.setup.id.generation.0, entry.number),
                    set: self.leadership.as_ref().and_then(|leading| leading.set.clone()),
                };
                self.call(now, Purpose::Tell, Call::PostEvent(event));
            }
        }
        self.out.push(Effect::Decided(Box::new(entry)));
    }
}
