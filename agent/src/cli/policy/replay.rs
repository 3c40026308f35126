//! Runs the coordinator's decisions about rules on a sequence of past states.
//!
//! Nothing here decides. The past cannot show the effect of an action, so each action only starts its cooldown, and is not
//! repeated for as long as its rule keeps asking for it.

use super::report::{Results, RuleResult};
use anyhow::Context;
use policies::automation::{Tracker, preview};
use policies::plan::{Action, Reason, Rule};
use policies::policy::automation::Outcome;
use policies::policy::automation::rule::Step;
use policies::policy::{Limits, Policy};
use policies::world::{ObservedState, RuleFacts, SCALED_BY_RULE};
use protocol::id::{OperationId, Uid};
use protocol::record::{ClusterState, Operation, OperationKind};
use protocol::scaling::RuleState;
use protocol::time::Timestamp;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The time of the first state. The cluster is assumed to have been left alone until then, for longer than any cooldown.
const START: Timestamp = Timestamp::from_millis(10 * 365 * 24 * 3600 * 1000);
const SECOND: Duration = Duration::from_secs(1);
/// Each rule needs at most three decisions in a pass: to clear its condition, to act, and to repeat itself.
const DECISIONS_PER_RULE: usize = 3;
/// For the cluster state's other entries.
const FURTHER_DECISIONS: usize = 5;

pub(super) struct Replay {
    policy: Arc<Policy>,
    tracker: Tracker,
    /// The tracker's result in the last pass, without its durations.
    evaluated: RuleFacts,
    now: Timestamp,
    /// The cluster state, with what the decisions have written so far.
    record: Option<ClusterState>,
    /// When a rule last grew the volumes and changed the CPU, in Unix seconds.
    grown_at: Option<u64>,
    cpu_changed_at: Option<u64>,
    /// For each rule that has acted and still would, the size that it has requested, if any.
    requested: BTreeMap<String, Value>,
    pub(super) results: Results,
}

impl Replay {
    pub(super) fn new(policy: Policy) -> Self {
        let rules = policy.all_rules().iter().cloned().map(RuleResult::new).collect();
        Self {
            policy: Arc::new(policy),
            tracker: Tracker::settled_since(Timestamp::default()),
            evaluated: RuleFacts::default(),
            now: START,
            record: None,
            grown_at: None,
            cpu_changed_at: None,
            requested: BTreeMap::new(),
            results: Results { rules, ..Results::default() },
        }
    }

    /// Skips a time of which nothing is known. Then the timers start over, as with a new coordinator.
    pub(super) fn skip(&mut self, gap: Duration) {
        self.now = self.now.plus(gap);
        self.tracker = Tracker::default();
    }

    /// Decides on a state that lasted for so long. A recording has only changes, so a rule may act in between.
    pub(super) fn hold(&mut self, mut world: ObservedState, duration: Duration) -> anyhow::Result<()> {
        self.take_over(&mut world);
        let from = self.now;
        let until = from.plus(duration);
        let clock = world.clock;
        self.pass(&mut world)?;
        while self.now.plus(SECOND) < until {
            self.now = self.now.plus(SECOND);
            world.clock = clock.map(|unix| unix.saturating_add(self.now.since(from).as_secs()));
            // Rules read the time in whole minutes.
            let is_new_minute = world.clock.is_some_and(|unix| unix.is_multiple_of(60));
            if self.tracker.is_due(self.now) || (is_new_minute && self.time_matters(&world)) {
                self.pass(&mut world)?;
            }
        }
        self.now = until;
        self.record = world.record.map(|facts| facts.record);
        self.results.states += 1;
        self.results.seconds = until.since(START).as_secs();
        Ok(())
    }

    /// Whether a pass could end differently than the last, although only time has passed. This costs a fraction of a pass.
    fn time_matters(&mut self, world: &ObservedState) -> bool {
        let is_waiting = self.results.rules.iter().any(|result| result.state == RuleState::Held && !result.has_acted);
        is_waiting || without_durations(self.tracker.update(self.now, world)) != self.evaluated
    }

    /// Gives a state the policy, and what the decisions have written. Its members and its running work stay as they were.
    fn take_over(&mut self, world: &mut ObservedState) {
        world.policy = Arc::clone(&self.policy);
        let Some(facts) = &mut world.record else { return };
        match self.record.take() {
            Some(written) => {
                let past = std::mem::replace(&mut facts.record, written);
                facts.record.members = past.members;
                facts.record.roster = past.roster;
                facts.record.intent = past.intent;
                facts.record.jobs = past.jobs;
            }
            // These come from the deployed policy.
            None => facts.record.conditions.retain(|condition| condition.reason != Rule::PolicyRule.word()),
        }
    }

    /// Decides until nothing new is left to do at this time.
    fn pass(&mut self, world: &mut ObservedState) -> anyhow::Result<()> {
        let limits = Limits::from(&*self.policy);
        let mut repeating = Vec::new();
        self.evaluate(world, limits);
        for _ in 0..DECISIONS_PER_RULE * self.results.rules.len() + FURTHER_DECISIONS {
            // They stay true, and so still hold the rules that oppose them.
            world.rules.outcomes.extend(repeating.iter().cloned().map(|name| (name, Outcome::Pending)));
            let facts = world.record.as_ref().context("the cluster is not initialized")?;
            let plan = preview::decide(world, limits, facts)?;
            let Some(act) = plan.act else { break };
            if let Action::WriteRecord(_, record) = act {
                self.write_record(world, *record);
            } else if let (Action::Correct(_, _, patch), Some(reason)) = (&act, plan.reasons.last())
                && let Some(name) = reason.subject.strip_prefix("rule ")
            {
                let size = &patch["metadata"]["annotations"][SCALED_BY_RULE];
                if self.requested.insert(name.to_owned(), size.clone()).as_ref() == Some(size) {
                    repeating.push(name.to_owned());
                    continue;
                }
                self.act(world, name, reason);
            } else {
                self.note_other_action(plan.reasons.last());
                break;
            }
            self.evaluate(world, limits);
        }
        Ok(())
    }

    fn evaluate(&mut self, world: &mut ObservedState, limits: Limits) {
        world.set.automation.grown_at = self.grown_at;
        world.set.automation.cpu_changed_at = self.cpu_changed_at;
        world.rules = self.tracker.update(self.now, world);
        self.evaluated = without_durations(world.rules.clone());
        for status in self.tracker.statuses(self.now, world, limits) {
            if !matches!(status.state, RuleState::Due | RuleState::Held) {
                self.requested.remove(&status.name);
            }
            if let Some(result) = self.results.rule_mut(&status.name) {
                result.has_acted = self.requested.contains_key(&status.name);
                result.take(status);
            }
        }
    }

    fn write_record(&mut self, world: &mut ObservedState, next: ClusterState) {
        let Some(facts) = &mut world.record else { return };
        for result in &mut self.results.rules {
            if preview::has_condition(&next, &result.rule) && !preview::has_condition(&facts.record, &result.rule) {
                result.fire(self.now.since(START), "setting its condition".to_owned());
            }
        }
        facts.record = next;
    }

    /// Lists a rule's action, and starts its cooldown.
    fn act(&mut self, world: &ObservedState, name: &str, reason: &Reason) {
        let Some(result) = self.results.rule_mut(name) else { return };
        result.fire(self.now.since(START), reason.fact.clone());
        match result.rule.step {
            Step::Grow(_) => self.grown_at = world.clock,
            Step::AddCpu(_) | Step::RemoveCpu(_) => self.cpu_changed_at = world.clock,
            Step::Add(_) | Step::AtLeast(_) | Step::Forecast | Step::Remove(_) => {
                self.tracker.update(self.now, &during_operation(world));
            }
            Step::Condition(_) => {}
        }
    }

    fn note_other_action(&mut self, reason: Option<&Reason>) {
        if let Some(reason) = reason {
            self.results.note(format!("the coordinator would also act by itself: {}", reason.fact));
        }
    }
}

/// The tracker itself says when one of these has become long enough.
fn without_durations(rules: RuleFacts) -> RuleFacts {
    RuleFacts { members_settled_for: Duration::ZERO, volumes_settled_for: Duration::ZERO, ..rules }
}

/// The same state with an operation that changes no size, and so says nothing about how long a join takes.
fn during_operation(world: &ObservedState) -> ObservedState {
    let mut world = world.clone();
    if let Some(facts) = &mut world.record
        && let Some(member) = facts.record.roster.first().cloned()
    {
        let kind = OperationKind::Restart { member, pod: Uid::new("") };
        facts.record.intent = Some(Operation { operation: OperationId::new("replayed"), begun: world.epoch, kind });
    }
    world
}
