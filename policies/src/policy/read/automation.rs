//! Reads `scale.rules`.

use super::{Reader, Refusal, count, duration};
use crate::policy::MAX_NAME_CHARS;
use crate::policy::automation::{
    Action, DEFAULT_HOLD, Expression, ExpressionError, MAX_MESSAGE_BYTES, MAX_RULE_NAME_BYTES, MAX_RULES, MAX_STEP,
    PATH, PolicyRule, parse_size,
};
use crate::policy::fault::{FaultKind, quoted};
use crate::policy::file::{Node, Written, path_of};
use std::collections::BTreeMap;
use std::time::Duration;

const FIELDS: [&str; 8] = ["name", "when", "for", "statefulSet", "add", "remove", "growVolumes", "condition"];

/// The fields of one mapping.
struct Fields<'a> {
    path: String,
    values: BTreeMap<String, &'a Node>,
}

impl Reader {
    pub(super) fn policy_rules(&mut self, node: &Node) {
        let Written::List(items) = &node.value else {
            let remedy = "start each rule with \"- name: …\", or write []".into();
            return self.push(node.at, PATH, FaultKind::WrongType, node.value.describe(), "be a list".into(), remedy);
        };
        if items.len() > MAX_RULES {
            let (found, limit) = (format!("{} rules", items.len()), format!("be at most {MAX_RULES}"));
            return self.push(node.at, PATH, FaultKind::OutOfBounds, found, limit, "combine some with ||".into());
        }
        for (index, item) in items.iter().enumerate() {
            let path = format!("{PATH}[{index}]");
            let Some(rule) = self.policy_rule(item, &path) else { continue };
            if self.policy.rules.iter().any(|other| other.condition_type() == rule.condition_type()) {
                let (path, unique) = (path_of(&path, "name"), "differ from the other names in more than dashes".into());
                self.push(item.at, &path, FaultKind::Duplicate, quoted(&rule.name), unique, "rename the rule".into());
            }
            self.policy.rules.push(rule);
        }
    }

    fn policy_rule(&mut self, node: &Node, path: &str) -> Option<PolicyRule> {
        let required = [("name", "disk-is-filling"), ("when", "disk.usedPercent.max > 75")];
        let fields = self.fields(node, path, &FIELDS, required)?;
        let name = self.field(&fields, "name", |value| label(value, MAX_RULE_NAME_BYTES));
        let when = self.expression(&fields);
        let hold = self.field(&fields, "for", hold).unwrap_or(DEFAULT_HOLD);
        let stateful_set = self.field(&fields, "statefulSet", |value| label(value, MAX_NAME_CHARS));
        let actions = [
            self.field(&fields, "add", step).map(Action::Add),
            self.field(&fields, "remove", step).map(Action::Remove),
            self.growth(&fields),
            self.field(&fields, "condition", message).map(Action::Condition),
        ];
        let given = FIELDS[4..].iter().filter(|name| fields.values.contains_key(**name)).count();
        if given != 1 {
            let (found, remedy) =
                (format!("a rule with {given} actions"), format!("choose one of {}", FIELDS[4..].join(", ")));
            self.push(node.at, path, FaultKind::Conflict, found, "have one".into(), remedy);
        }
        Some(PolicyRule { name: name?, when: when?, hold, stateful_set, action: actions.into_iter().flatten().next()? })
    }

    fn expression(&mut self, fields: &Fields<'_>) -> Option<Expression> {
        let text = self.field(fields, "when", |value| text(value).cloned())?;
        let (at, path) = (fields.values.get("when")?.at, path_of(&fields.path, "when"));
        let report = |ExpressionError { found, remedy }| {
            self.push(
                at,
                &path,
                FaultKind::WrongType,
                found,
                "be a CEL condition on the documented facts".into(),
                remedy,
            );
        };
        Expression::compile(&text).map_err(report).ok()
    }

    fn growth(&mut self, rule: &Fields<'_>) -> Option<Action> {
        let (node, path) = (rule.values.get("growVolumes")?, path_of(&rule.path, "growVolumes"));
        let fields = self.fields(node, &path, &["percent", "max"], [("percent", "25"), ("max", "500Gi")])?;
        let (percent, max) = (self.field(&fields, "percent", step), self.field(&fields, "max", size));
        Some(Action::GrowVolumes { percent: percent?, max: max? })
    }

    /// Reports unknown, repeated and missing fields. Each required field comes with an example.
    fn fields<'a>(
        &mut self,
        node: &'a Node,
        path: &str,
        known: &[&str],
        required: [(&str, &str); 2],
    ) -> Option<Fields<'a>> {
        let entries = self.mapping(node, path)?;
        let mut values = BTreeMap::new();
        for entry in self.distinct(entries, path) {
            let name = entry.name();
            if !known.contains(&name.as_str()) {
                self.unknown(entry, path, &name, known);
            }
            values.insert(name, &entry.value);
        }
        for (name, example) in required.into_iter().filter(|(name, _)| !values.contains_key(*name)) {
            self.missing(node.at, &path_of(path, name), format!("add a line such as \"{name}: {example}\""));
        }
        Some(Fields { path: path.to_owned(), values })
    }

    fn field<T>(&mut self, fields: &Fields<'_>, name: &str, read: fn(&Written) -> Result<T, Refusal>) -> Option<T> {
        let node = fields.values.get(name)?;
        let report = |Refusal { kind, rule, remedy }| {
            self.push(node.at, &path_of(&fields.path, name), kind, node.value.describe(), rule, remedy);
        };
        read(&node.value).map_err(report).ok()
    }
}

fn require<T>(is_valid: bool, value: T, rule: String, remedy: &str) -> Result<T, Refusal> {
    if is_valid { Ok(value) } else { Err(Refusal { kind: FaultKind::OutOfBounds, rule, remedy: remedy.into() }) }
}

fn text(value: &Written) -> Result<&String, Refusal> {
    if let Written::Text(text) = value { Ok(text) } else { Err(Refusal::wrong_type("be text", "put it in quotes")) }
}

fn label(value: &Written, longest: usize) -> Result<String, Refusal> {
    let name = text(value)?;
    let is_valid = (1..=longest).contains(&name.len())
        && name.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-'))
        && name.trim_matches('-') == name;
    let rule = format!("be 1 to {longest} lower-case letters, digits and dashes, without a dash at either end");
    require(is_valid, name.clone(), rule, "correct the name")
}

fn message(value: &Written) -> Result<String, Refusal> {
    let message = text(value)?.trim();
    let is_valid = (1..=MAX_MESSAGE_BYTES).contains(&message.len()) && !message.contains(char::is_control);
    require(
        is_valid,
        message.to_owned(),
        format!("be one line of 1 to {MAX_MESSAGE_BYTES} bytes"),
        "write a short message",
    )
}

fn hold(value: &Written) -> Result<Duration, Refusal> {
    let hold = duration(value)?;
    require(hold <= Duration::from_hours(7 * 24), hold, "be at most 7days".into(), "lower it")
}

fn step(value: &Written) -> Result<u32, Refusal> {
    let step = count(value)?;
    require(
        (1..=MAX_STEP).contains(&step),
        step,
        format!("be between 1 and {MAX_STEP}"),
        "choose a number in that range",
    )
}

fn size(value: &Written) -> Result<u64, Refusal> {
    let bytes = text(value).ok().and_then(|text| parse_size(text));
    bytes.ok_or_else(|| {
        Refusal::wrong_type("be a size", "write a whole number with Mi, Gi, Ti, M, G or T, for example 500Gi")
    })
}
