//! Tracks how long each rule's expression has been true. The coordinator and `pilot policy test` share this.

use super::rule::{ScaleRule, Truth};
use super::sample::Sample;
use super::{Members, PolicyRule};
use protocol::admin::AdminReports;
use protocol::health::HealthReports;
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

/// The rules that are true, and since when. A rule starts over if it is edited, false or unknown.
#[derive(Debug, Clone, Default)]
pub struct Timers(RuleTimers);

impl Timers {
    /// Evaluates the rules, and returns their outcomes by name.
    pub fn update(&mut self, now: Timestamp, rules: &[PolicyRule], members: &Members<'_>) -> BTreeMap<String, Outcome> {
        self.update_with(now, rules, members, &AdminReports::new())
    }

    /// [`Self::update`] with the admin reports that pilots sent, which hold facts such as the lag.
    pub fn update_with(
        &mut self,
        now: Timestamp,
        rules: &[PolicyRule],
        members: &Members<'_>,
        admin: &AdminReports,
    ) -> BTreeMap<String, Outcome> {
        let rules: Vec<ScaleRule> = rules.iter().map(ScaleRule::from).collect();
        self.0.update(now, &rules, &Sample::of(members, admin, &HealthReports::new()))
    }

    /// Since when this rule has been true, if it was at the last update.
    pub fn true_since(&self, rule: &PolicyRule) -> Option<Timestamp> {
        self.0.true_since(&rule.into())
    }
}

/// The value of each rule, and since when it has had that value.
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
            Truth::False | Truth::PrimaryOnly => Outcome::False,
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

impl PolicyRule {
    /// The members that this rule is about.
    pub fn scope<'a>(&self, members: &Members<'a>) -> Box<Members<'a>> {
        members.iter().copied().filter(|(name, _)| self.covers(name.set())).collect()
    }

    /// Whether it is about the members of this StatefulSet.
    pub fn covers(&self, set: &str) -> bool {
        self.stateful_set.as_ref().is_none_or(|own| own == set)
    }

    /// Whether this rule removes members while another may want to add some. Adding wins.
    pub fn is_overruled(&self, rules: &[Self], outcomes: &BTreeMap<String, Outcome>) -> bool {
        let may_add = |other: &Self| {
            matches!(other.action, super::Action::Add(_))
                && other.stateful_set.as_ref().is_none_or(|set| self.covers(set))
                && outcomes.get(&other.name) != Some(&Outcome::False)
        };
        matches!(self.action, super::Action::Remove(_)) && rules.iter().any(may_add)
    }
}
