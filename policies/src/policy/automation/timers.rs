//! Tracks how long each rule's expression has been true.

use super::rule::{ScaleRule, Step, Truth};
use super::sample::{LocalTime, Sample};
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
    ///
    /// `skipped` is the time that the clocks have just skipped. A least size for that time applies now instead.
    pub fn update(
        &mut self,
        now: Timestamp,
        rules: &[ScaleRule],
        sample: &Sample,
        skipped: Option<LocalTime>,
    ) -> BTreeMap<String, Outcome> {
        let skipped = skipped.map(|time| Sample { time: Some(time), ..sample.clone() });
        let before = std::mem::take(&mut self.0);
        for rule in rules {
            let is_made_up = matches!(rule.step, Step::AtLeast(_))
                && skipped.as_ref().is_some_and(|skipped| rule.evaluate(skipped) == Truth::True);
            let truth = if is_made_up { Truth::True } else { rule.evaluate(sample) };
            let running = before.iter().find(|timer| timer.rule == *rule && timer.truth == truth);
            self.0.push(Timer { rule: rule.clone(), truth, since: running.map_or(now, |timer| timer.since) });
        }
        self.0.iter().map(|timer| (timer.rule.name.clone(), timer.outcome(now))).collect()
    }

    pub(crate) fn all(&self) -> &[Timer] {
        &self.0
    }
}
