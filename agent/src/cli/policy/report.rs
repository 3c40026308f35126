//! The output of `pilot policy test`.

use crate::cli::output::text::quiet;
use humantime::format_duration;
use policies::policy::automation::rule::ScaleRule;
use protocol::scaling::{Reading, RuleState, RuleStatus};
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Results {
    pub(super) states: usize,
    pub(super) seconds: u64,
    pub(super) rules: Vec<RuleResult>,
    pub(super) notes: Vec<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct RuleResult {
    #[serde(serialize_with = "as_in_a_file")]
    pub(super) rule: ScaleRule,
    /// Seconds after the first state.
    pub(super) fired_at: Vec<u64>,
    /// The coordinator's message for each of those times.
    pub(super) actions: Vec<String>,
    /// This and all below describe the last state.
    pub(super) state: RuleState,
    value: Option<bool>,
    facts: BTreeMap<String, Option<Reading>>,
    pub(super) held_back_by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unknown_because: Option<String>,
    /// Whether it has fired, and has asked for the same since.
    #[serde(skip)]
    pub(super) has_acted: bool,
}

fn as_in_a_file<S: Serializer>(rule: &ScaleRule, serializer: S) -> Result<S::Ok, S::Error> {
    rule.to_json().serialize(serializer)
}

impl Results {
    pub(super) fn rule_mut(&mut self, name: &str) -> Option<&mut RuleResult> {
        self.rules.iter_mut().find(|result| result.rule.name == name)
    }

    /// Adds a note, once.
    pub(super) fn note(&mut self, note: String) {
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    pub(super) fn render(&self) -> String {
        let mut lines = vec![match self.states {
            1 => "1 state".to_owned(),
            states => format!("{states} states over {}", time(self.seconds)),
        }];
        for result in &self.rules {
            lines.push(String::new());
            lines.extend(result.lines());
        }
        if !self.notes.is_empty() {
            lines.push(String::new());
        }
        lines.extend(self.notes.iter().map(|note| format!("note: {note}")));
        lines.iter().map(|line| quiet(line) + "\n").collect()
    }
}

impl RuleResult {
    pub(super) fn new(rule: ScaleRule) -> Self {
        Self {
            rule,
            fired_at: Vec::new(),
            actions: Vec::new(),
            state: RuleState::Unknown,
            value: None,
            facts: BTreeMap::new(),
            held_back_by: None,
            unknown_because: None,
            has_acted: false,
        }
    }

    pub(super) fn fire(&mut self, after: Duration, action: String) {
        self.fired_at.push(after.as_secs());
        self.actions.push(action);
    }

    /// Takes the coordinator's latest account of the rule.
    pub(super) fn take(&mut self, status: RuleStatus) {
        self.state = status.state;
        self.facts = status.facts;
        self.value = match status.state {
            RuleState::Unknown => None,
            RuleState::False => Some(false),
            RuleState::Due
            | RuleState::Held
            | RuleState::Pending
            | RuleState::PrimaryOnly
            | RuleState::Unshared
            | RuleState::Met => Some(true),
        };
        self.unknown_because = status.reason.clone().filter(|_| self.value.is_none());
        self.held_back_by = status.reason.filter(|_| self.value == Some(true) && !self.has_acted);
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("{}: {}", self.rule.name, self.rule)];
        for (at, action) in self.fired_at.iter().zip(&self.actions) {
            lines.push(format!("  would have fired {} after the start: {action}", time(*at)));
        }
        lines.push(format!("  in the last state: {}", self.last_state()));
        lines.extend(self.unknown_because.iter().map(|why| format!("  because {why}")));
        for (name, value) in &self.facts {
            let value = value.map_or_else(|| "unknown".to_owned(), |value| value.to_string());
            lines.push(format!("    {name} = {value}"));
        }
        lines
    }

    fn last_state(&self) -> String {
        if let Some(why) = &self.held_back_by {
            return format!("true, but it does not fire: {why}");
        }
        match self.state {
            RuleState::Unknown => "unknown, so it does not fire".to_owned(),
            RuleState::False => "false".to_owned(),
            RuleState::Pending => format!("true, but not yet for {}", format_duration(self.rule.hold)),
            RuleState::Met => "true, and nothing is left to do".to_owned(),
            RuleState::Due | RuleState::Held | RuleState::PrimaryOnly | RuleState::Unshared => "true".to_owned(),
        }
    }
}

fn time(seconds: u64) -> String {
    format_duration(Duration::from_secs(seconds)).to_string()
}
