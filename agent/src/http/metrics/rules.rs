//! The metrics of the policy's rules.

use super::encode::{Kind, Metrics};
use super::flag;
use crate::http::summary::rules::unix_now;
use protocol::scaling::{RuleState, RuleStatus};

pub(super) fn render(metrics: &mut Metrics, rules: &[RuleStatus]) {
    let now = unix_now();
    let mut family =
        metrics.family("pilot_rule_state", Kind::Gauge, "", "1 for the state of each of the policy's rules.");
    for rule in rules {
        for state in RuleState::ALL {
            family.sample("", &[("rule", &rule.name), ("state", state.as_str())], flag(rule.state == state));
        }
    }
    let help = "For how long a rule's expression has had its value; absent while it is false.";
    let mut family = metrics.family("pilot_rule_age_seconds", Kind::Gauge, "seconds", help);
    for rule in rules {
        if let Some(since) = rule.since {
            family.sample("", &[("rule", &rule.name)], now.saturating_sub(since));
        }
    }
    let help = "What is left of a true rule's `for` and cooldown; absent if it waits for neither.";
    let mut family = metrics.family("pilot_rule_wait_seconds", Kind::Gauge, "seconds", help);
    for rule in rules {
        if let Some(due) = rule.due_at {
            family.sample("", &[("rule", &rule.name)], due.saturating_sub(now));
        }
    }
    let help = "The value of each fact in a rule; absent while it is unknown.";
    let mut family = metrics.family("pilot_rule_fact", Kind::Gauge, "", help);
    for rule in rules {
        for (fact, value) in &rule.facts {
            if let Some(value) = value {
                family.sample("", &[("rule", &rule.name), ("fact", fact)], value);
            }
        }
    }
}
