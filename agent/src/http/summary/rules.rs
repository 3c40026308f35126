//! The policy's rules, for `pilot why` and the status page.

use super::{Finding, Level, forecast};
use humantime::format_duration;
use policies::policy::schedule::rfc3339;
use protocol::scaling::{RuleState, RuleStatus};
use serde::Serialize;
use std::time::Duration;

/// Facts are missing for a moment after every restart, and a burst on the primary is ordinary.
const NOTABLE_AFTER_SECONDS: u64 = 60;

/// One rule, in words.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RuleLine {
    pub(crate) name: String,
    pub(crate) state: RuleState,
    /// What it does and when.
    pub(crate) rule: String,
    /// Its facts with their values, or what it has learned.
    pub(crate) values: String,
    /// Its timer, and what holds it. Empty for a rule that is false without a reason.
    pub(crate) progress: String,
    /// When it last acted, and why. Empty if the coordinator knows of no action.
    pub(crate) last_action: String,
}

pub(crate) fn lines(rules: &[RuleStatus], now: u64) -> Vec<RuleLine> {
    let line = |status: &RuleStatus| RuleLine {
        name: status.name.clone(),
        state: status.state,
        rule: status.rule.clone().unwrap_or_default(),
        values: values(status),
        progress: progress(status, now),
        last_action: last_action(status),
    };
    rules.iter().map(line).collect()
}

fn last_action(status: &RuleStatus) -> String {
    let Some(action) = &status.last_action else { return String::new() };
    format!("at {}: {}", rfc3339(action.time), action.message)
}

fn values(status: &RuleStatus) -> String {
    let mut values = Vec::new();
    for (name, value) in &status.facts {
        values.push(match value {
            Some(value) => format!("{name} is {value}"),
            None => format!("{name} is unknown"),
        });
    }
    values.extend(status.forecast.as_ref().map(forecast::describe));
    values.join(", ")
}

fn progress(status: &RuleStatus, now: u64) -> String {
    let time = |seconds| format_duration(Duration::from_secs(seconds));
    let value = match status.state {
        RuleState::False => return status.reason.clone().unwrap_or_default(),
        RuleState::Unknown => "unknown",
        RuleState::PrimaryOnly => "true of the primary",
        RuleState::Unshared => "exceeded",
        RuleState::Due | RuleState::Held | RuleState::Pending | RuleState::Met => "true",
    };
    let mut parts = Vec::new();
    parts.extend(status.since.map(|since| format!("{value} for {}", time(now.saturating_sub(since)))));
    parts.extend(status.reason.clone());
    parts.extend(status.due_at.map(|due| format!("may act in {}", time(due.saturating_sub(now)))));
    if status.state == RuleState::Met && status.reason.is_none() {
        parts.push("nothing is left to do".to_owned());
    }
    parts.join("; ")
}

/// Notes on the rules that have been unable to act for a while, although the coordinator does not wait for anything.
pub(super) fn findings(rules: &[RuleStatus], now: u64) -> Vec<Finding> {
    let mut findings = Vec::new();
    for status in rules {
        let is_lasting = status.since.is_some_and(|since| now.saturating_sub(since) >= NOTABLE_AFTER_SECONDS);
        let (Some(reason), true) = (&status.reason, is_lasting) else { continue };
        let name = &status.name;
        // Such a reason is the message of a condition, which is listed already.
        let is_unsupported = reason.starts_with(&format!("rule {name} "));
        let (message, action) = match status.state {
            RuleState::Unknown if !is_unsupported => (
                format!("rule {name} cannot be evaluated: {reason}"),
                "bring the member back, or see docs/reference/autoscaling.md for what the fact needs",
            ),
            RuleState::PrimaryOnly => (
                format!("rule {name} adds no members: {reason}"),
                "send reads to the read Service, or raise `resources`",
            ),
            RuleState::Unshared => {
                (format!("rule {name} adds no members: {reason}"), "if the members are too busy, raise `resources`")
            }
            RuleState::Unknown
            | RuleState::Due
            | RuleState::Held
            | RuleState::Pending
            | RuleState::Met
            | RuleState::False => continue,
        };
        findings.push(Finding::new(Level::Healthy, message, action));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::scaling::{Reading, RuleAction};

    fn status(state: RuleState, reason: &str) -> RuleStatus {
        RuleStatus {
            name: "busy".to_owned(),
            rule: None,
            state,
            facts: [("cpu.cores.max".to_owned(), Reading::rounded(1.5)), ("time.hour".to_owned(), None)].into(),
            since: Some(1_000),
            due_at: (state == RuleState::Held).then_some(1_100),
            reason: Some(reason.to_owned()),
            last_action: Some(RuleAction { time: 60, message: "scaling orders from 3 to 4 members".to_owned() }),
            forecast: None,
        }
    }

    #[test]
    fn held_rule_shows_its_values_its_timer_and_its_reason() {
        let line = lines(&[status(RuleState::Held, "waiting for the cooldown")], 1_090).remove(0);
        assert_eq!(line.values, "cpu.cores.max is 1.5, time.hour is unknown");
        assert_eq!(line.progress, "true for 1m 30s; waiting for the cooldown; may act in 10s");
        assert_eq!(line.last_action, "at 1970-01-01T00:01:00Z: scaling orders from 3 to 4 members");
    }

    #[test]
    fn rule_that_can_remove_no_member_says_why() {
        let line = lines(&[status(RuleState::Met, "the replication factor is 3")], 1_090).remove(0);
        assert_eq!(line.progress, "true for 1m 30s; the replication factor is 3");
    }

    #[test]
    fn unknown_rule_becomes_a_note_once_it_lasts() {
        let rules = [status(RuleState::Unknown, "orders-1 does not report it")];
        assert!(findings(&rules, 1_059).is_empty());
        assert_eq!(findings(&rules, 1_060)[0].message, "rule busy cannot be evaluated: orders-1 does not report it");
    }
}
