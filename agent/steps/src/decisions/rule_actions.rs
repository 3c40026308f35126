//! What each of the policy's rules did last. The steps of a scale-out soon push its cause out of the log.

use policies::plan::{Reason, Rule, Verdict};
use protocol::scaling::{RuleAction, RuleStatus};
use protocol::time::Timestamp;
use std::collections::BTreeMap;

#[derive(Debug, Clone)]
struct Action {
    at: Timestamp,
    /// In Unix seconds. It is derived once, so that rounding does not change the report.
    time: Option<u64>,
    message: String,
}

/// The last actions, by the subject of their decisions.
#[derive(Debug, Clone, Default)]
pub(crate) struct RuleActions(BTreeMap<String, Action>);

impl RuleActions {
    pub(super) fn update(&mut self, at: Timestamp, reasons: &[Reason]) {
        for reason in reasons {
            if reason.rule == Rule::PolicyRule && reason.verdict == Verdict::Act {
                self.0.insert(reason.subject.clone(), Action { at, time: None, message: reason.fact.clone() });
            }
        }
    }

    /// Gives each rule its last action. `clock` is the Unix time at `now`.
    pub(crate) fn add_to(&mut self, rules: &mut [RuleStatus], now: Timestamp, clock: Option<u64>) {
        let Some(clock) = clock else { return };
        for rule in rules {
            if let Some(action) = self.0.get_mut(&format!("rule {}", rule.name)) {
                let age = now.since(action.at).as_secs();
                let time = *action.time.get_or_insert(clock.saturating_sub(age));
                rule.last_action = Some(RuleAction { time, message: action.message.clone() });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::scaling::RuleState;

    #[test]
    fn rule_keeps_its_last_action_while_it_waits() {
        let reason = |verdict, fact: &str| Reason {
            verdict,
            subject: "rule busy".to_owned(),
            rule: Rule::PolicyRule,
            fact: fact.to_owned(),
        };
        let mut actions = RuleActions::default();
        actions.update(Timestamp::from_millis(1_000), &[reason(Verdict::Act, "scaling")]);
        actions.update(Timestamp::from_millis(2_000), &[reason(Verdict::Wait, "waiting")]);
        let mut rules = [RuleStatus {
            name: "busy".to_owned(),
            rule: None,
            state: RuleState::Held,
            facts: BTreeMap::new(),
            since: None,
            due_at: None,
            reason: None,
            last_action: None,
            forecast: None,
        }];
        for (now, clock) in [(11_000, 500), (11_900, 501)] {
            actions.add_to(&mut rules, Timestamp::from_millis(now), Some(clock));
            assert_eq!(rules[0].last_action, Some(RuleAction { time: 490, message: "scaling".to_owned() }));
        }
    }
}
