//! Tracks how long each rule's expression has been true. The coordinator and `pilot policy test` share this.

use super::rule::{ScaleRule, Truth};
use super::sample::Sample;
use protocol::time::Timestamp;
use std::collections::BTreeMap;

/// The result of evaluating a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// Its value depends on a fact that is unknown.
    Unknown,
    /// Its expression is false.
    False,
    /// Its expression is true, but has not been for long enough.
    Pending,
    /// Its expression has been true for long enough.
    Due,
}

/// The value of each rule, and since when it has had that value. A rule starts over if it is edited.
#[derive(Debug, Clone, Default)]
pub struct RuleTimers(Vec<Timer>);

#[derive(Debug, Clone)]
pub(crate) struct Timer {
    pub(crate) rule: ScaleRule,
    pub(crate) truth: Truth,
    pub(crate) since: Timestamp,
}

impl Timer {
    fn outcome(&self, now: Timestamp) -> Outcome {
        match self.truth {
            Truth::Unknown => Outcome::Unknown,
            Truth::False | Truth::PrimaryOnly | Truth::Unshared => Outcome::False,
            Truth::True if now.since(self.since) >= self.rule.hold => Outcome::Due,
            Truth::True => Outcome::Pending,
        }
    }
}

impl RuleTimers {
    /// Evaluates the rules, and returns their outcomes by name.
    pub fn update(&mut self, now: Timestamp, rules: &[ScaleRule], sample: &Sample) -> BTreeMap<String, Outcome> {
        let before = std::mem::take(&mut self.0);
        for rule in rules {
            let truth = rule.evaluate(sample);
            let running = before.iter().find(|timer| timer.rule == *rule && timer.truth == truth);
            self.0.push(Timer { rule: rule.clone(), truth, since: running.map_or(now, |timer| timer.since) });
        }
        self.0.iter().map(|timer| (timer.rule.name.clone(), timer.outcome(now))).collect()
    }

    /// Since when this rule has been true, if it was at the last update.
    pub fn true_since(&self, rule: &ScaleRule) -> Option<Timestamp> {
        self.0.iter().find(|timer| timer.rule == *rule && timer.truth == Truth::True).map(|timer| timer.since)
    }

    pub(crate) fn all(&self) -> &[Timer] {
        &self.0
    }
}
