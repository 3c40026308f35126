//! The metrics of the policy's rules.

use super::families::Metrics;
use crate::clock::unix_now;
use protocol::scaling::{RuleState, RuleStatus};

pub(super) fn render(metrics: &mut Metrics, rules: &[RuleStatus]) {
    let now = unix_now();
    let family = metrics.gauge("pilot_rule_state", "1 for the state of each of the policy's rules.");
    for rule in rules {
        for state in RuleState::ALL {
            family.sample(&[("rule", &rule.name), ("state", state.as_str())], rule.state == state);
        }
    }
    let help = "For how long a rule's expression has had its value; absent while it is false.";
    let family = metrics.gauge("pilot_rule_age_seconds", help);
    for rule in rules {
        if let Some(since) = rule.since {
            family.sample(&[("rule", &rule.name)], now.saturating_sub(since));
        }
    }
    let help = "What is left of a true rule's `for` and cooldown; absent if it waits for neither.";
    let family = metrics.gauge("pilot_rule_wait_seconds", help);
    for rule in rules {
        if let Some(due) = rule.due_at {
            family.sample(&[("rule", &rule.name)], due.saturating_sub(now));
        }
    }
    let help = "The value of each fact in a rule; absent while it is unknown.";
    let family = metrics.gauge("pilot_rule_fact", help);
    for rule in rules {
        for (fact, value) in &rule.facts {
            if let Some(value) = value {
                family.sample(&[("rule", &rule.name), ("fact", fact)], value.value());
            }
        }
    }
}
