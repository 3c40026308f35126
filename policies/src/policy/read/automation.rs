//! Reads `scale.rules`.

use super::{Reader, Refusal, count, duration};
use crate::policy::automation::{
    CpuStep, DEFAULT_HOLD, Expression, ExpressionError, Growth, MAX_MESSAGE_BYTES, MAX_RULE_NAME_BYTES, MAX_RULES,
    MAX_STEP, PATH, ScaleRule, Step, expand, parse_size, short_forms::SCHEDULE_END,
};
use crate::policy::fault::{FaultKind, Position, quoted};
use crate::policy::file::{Node, Written, path_of};
use crate::policy::scaling::{Cpu, LEARN, Millicores, SCHEDULE, Volumes};
use crate::policy::{CPU_MAX, MAX_NAME_CHARS, MINIMUM, SCALE_MAX, VOLUMES_MAX};
use std::collections::BTreeMap;
use std::time::Duration;

const FIELDS: [&str; 11] = [
    "name",
    "when",
    "for",
    "statefulSet",
    "add",
    "remove",
    "atLeast",
    "growVolumes",
    "addCpu",
    "removeCpu",
    "condition",
];

/// The fields of one mapping.
pub(super) struct Fields<'a> {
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
            if self.policy.scale.rules.iter().any(|other| other.condition_type() == rule.condition_type()) {
                let (path, unique) = (path_of(&path, "name"), "differ from the other names in more than dashes".into());
                self.push(item.at, &path, FaultKind::Duplicate, quoted(&rule.name), unique, "rename the rule".into());
            }
            self.policy.scale.rules.push(rule);
        }
    }

    /// Expands the short forms, and checks them against the bounds and the written rules.
    pub(super) fn expand_short_forms(&mut self) {
        let place = |path| self.set.get(path).copied().unwrap_or(Position::START);
        let rules_at = place(PATH);
        let schedule_at = place(SCHEDULE.path);
        let written = self.policy.scale.rules.clone();
        let most = self.policy.scale.bounds.max;
        let least = self.policy.scale.bounds.min;
        let growth_at = self.set.iter().find(|(path, _)| path.starts_with(Volumes::SECTION.path)).map(|(_, at)| *at);
        if let Some(at) = growth_at
            && !self.set.contains_key(VOLUMES_MAX)
        {
            self.missing(
                at,
                VOLUMES_MAX,
                "add a line such as \"max: 500Gi\", without which the volumes do not grow".into(),
            );
        }
        self.check_cpu();
        self.check_learn();
        let expanded = expand(&self.policy);
        self.policy.all_rules = [written.as_slice(), &expanded].concat();
        for rule in expanded {
            if let Step::AtLeast(members) = rule.step
                && members <= least
            {
                let found = format!("asking for {members} members");
                let must = format!("exceed spec.scale.bounds.min ({least})");
                let remedy =
                    "list the periods with more members, and make bounds.min the size at all other times".into();
                self.push(schedule_at, SCHEDULE.path, FaultKind::Conflict, found, must, remedy);
            }
            if written.iter().any(|other| other.name == rule.name) {
                let found = format!("using the name {}", quoted(&rule.name));
                let must = "leave that name to the rule of a short form".into();
                self.push(rules_at, PATH, FaultKind::Duplicate, found, must, "rename the rule".into());
            }
            if let Step::AtLeast(members) = rule.step
                && members > most
            {
                let found = format!("asking for {members} members");
                let must = format!("stay within spec.scale.bounds.max ({most})");
                self.push(
                    schedule_at,
                    SCHEDULE.path,
                    FaultKind::Conflict,
                    found,
                    must,
                    "lower min or raise max".into(),
                );
            }
            if rule.name == SCHEDULE_END && !self.policy.has_written_minimum() {
                self.missing(schedule_at, MINIMUM, "set it to the size outside the periods of the schedule".into());
            }
        }
    }

    pub(in crate::policy) fn learn(&mut self, node: &Node) {
        self.policy.scale.target.learn = self.flag(node, LEARN.path);
    }

    fn check_learn(&mut self) {
        let target = &self.policy.scale.target;
        let Some(at) = self.set.get(LEARN.path).copied() else { return };
        if target.learn && target.goals().is_empty() {
            let must = "have a target to learn the load for".into();
            let remedy = "add a line such as \"cpuPercent: 60\" beside it".into();
            self.push(at, LEARN.path, FaultKind::Conflict, "true".into(), must, remedy);
        }
    }

    fn check_cpu(&mut self) {
        let Some(at) = self.set.iter().find(|(path, _)| path.starts_with(Cpu::SECTION.path)).map(|(_, at)| *at) else {
            return;
        };
        let Cpu { min, max, .. } = self.policy.scale.cpu;
        if !self.set.contains_key(CPU_MAX) {
            self.missing(
                at,
                CPU_MAX,
                "add a line such as \"max: 4000m\", without which the CPU does not change".into(),
            );
        }
        if let (Some(min), Some(max)) = (min, max)
            && min > max
        {
            let must = format!("be at least spec.scale.cpu.min ({min})");
            self.push(at, CPU_MAX, FaultKind::Conflict, max.to_string(), must, "lower min or raise max".into());
        }
    }

    fn policy_rule(&mut self, node: &Node, path: &str) -> Option<ScaleRule> {
        let required = [("name", "disk-is-filling"), ("when", "disk.usedPercent.max > 75")];
        let fields = self.fields(node, path, &FIELDS, &required)?;
        let name = self.field(&fields, "name", |value| label(value, MAX_RULE_NAME_BYTES));
        let when = self.expression(&fields);
        let hold = self.field(&fields, "for", hold).unwrap_or(DEFAULT_HOLD);
        let stateful_set = self.field(&fields, "statefulSet", |value| label(value, MAX_NAME_CHARS));
        let actions = [
            self.field(&fields, "add", step).map(Step::Add),
            self.field(&fields, "remove", step).map(Step::Remove),
            self.field(&fields, "atLeast", members).map(Step::AtLeast),
            self.growth(&fields),
            self.cpu_step(&fields, "addCpu", "max", &[("percent", "50"), ("max", "4000m")]).map(Step::AddCpu),
            self.cpu_step(&fields, "removeCpu", "min", &[("percent", "25")]).map(Step::RemoveCpu),
            self.field(&fields, "condition", message).map(Step::Condition),
        ];
        let given = FIELDS[4..].iter().filter(|name| fields.values.contains_key(**name)).count();
        if given != 1 {
            let (found, remedy) =
                (format!("a rule with {given} actions"), format!("choose one of {}", FIELDS[4..].join(", ")));
            self.push(node.at, path, FaultKind::Conflict, found, "have one".into(), remedy);
        }
        let step = actions.into_iter().flatten().next()?;
        Some(ScaleRule { name: name?, when: when?, hold, stateful_set, step, is_short_form: false, goals: Vec::new() })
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

    fn growth(&mut self, rule: &Fields<'_>) -> Option<Step> {
        let (node, path) = (rule.values.get("growVolumes")?, path_of(&rule.path, "growVolumes"));
        let fields = self.fields(node, &path, &["percent", "amount", "toLast", "max"], &[("max", "500Gi")])?;
        if fields.values.keys().all(|name| name == "max") {
            let remedy = "add a line such as \"percent: 25\", \"amount: 10Gi\" or \"toLast: 24h\"".into();
            self.missing(node.at, &path_of(&path, "percent"), remedy);
        }
        Some(Step::Grow(Growth {
            percent: self.field(&fields, "percent", step),
            amount: self.field(&fields, "amount", size),
            to_last: self.field(&fields, "toLast", horizon),
            max: self.field(&fields, "max", size)?,
        }))
    }

    fn cpu_step(&mut self, rule: &Fields<'_>, action: &str, bound: &str, required: &[(&str, &str)]) -> Option<CpuStep> {
        let node = rule.values.get(action)?;
        let fields = self.fields(node, &path_of(&rule.path, action), &["percent", bound], required)?;
        let bound = self.field(&fields, bound, cpu);
        Some(CpuStep { percent: self.field(&fields, "percent", step)?, bound })
    }

    /// Reports unknown, repeated and missing fields. Each required field comes with an example.
    pub(super) fn fields<'a>(
        &mut self,
        node: &'a Node,
        path: &str,
        known: &[&str],
        required: &[(&str, &str)],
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
        for (name, example) in required.iter().filter(|(name, _)| !values.contains_key(*name)) {
            self.missing(node.at, &path_of(path, name), format!("add a line such as \"{name}: {example}\""));
        }
        Some(Fields { path: path.to_owned(), values })
    }

    pub(super) fn field<T>(
        &mut self,
        fields: &Fields<'_>,
        name: &str,
        read: fn(&Written) -> Result<T, Refusal>,
    ) -> Option<T> {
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

pub(super) fn text(value: &Written) -> Result<&String, Refusal> {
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

pub(super) fn members(value: &Written) -> Result<u32, Refusal> {
    let members = count(value)?;
    let rule = format!("be between 1 and {}", SCALE_MAX.max);
    require((1..=SCALE_MAX.max).contains(&members), members, rule, "choose a number in that range")
}

fn horizon(value: &Written) -> Result<Duration, Refusal> {
    let horizon = duration(value)?;
    let allowed = Duration::from_mins(1)..=Duration::from_hours(90 * 24);
    require(allowed.contains(&horizon), horizon, "be between 1m and 90days".into(), "choose a time in that range")
}

fn size(value: &Written) -> Result<u64, Refusal> {
    let bytes = text(value).ok().and_then(|text| parse_size(text));
    bytes.ok_or_else(|| {
        Refusal::wrong_type("be a size", "write a whole number with Mi, Gi, Ti, M, G or T, for example 500Gi")
    })
}

fn cpu(value: &Written) -> Result<Millicores, Refusal> {
    let cpu = text(value).ok().and_then(|text| Millicores::parse(text));
    cpu.ok_or_else(|| Refusal::wrong_type("be a CPU quantity", Millicores::REMEDY))
}
