//! A rule, and its evaluation.

use super::demand::{Goal, Spread};
use super::facts::Missing;
use super::measure::Measure;
use super::sample::Sample;
use super::{Expression, format_size};
use crate::policy::scaling::Millicores;
use humantime::format_duration;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use std::fmt;
use std::time::Duration;

/// A rule of `scale.rules`, or one that a short form expands to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScaleRule {
    /// Its name, unique in the policy.
    pub name: String,
    /// When it applies.
    pub when: Expression,
    /// How long `when` must be true without interruption.
    pub hold: Duration,
    /// Limits its facts and its action to one pool.
    pub stateful_set: Option<String>,
    /// What it does.
    pub step: Step,
    /// Whether a short form, such as `scale.target`, has produced it.
    pub is_short_form: bool,
    /// The targets for which it adds members. Empty for every other rule.
    pub goals: Vec<Goal>,
}

/// What a rule does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Adds this many members.
    Add(u32),
    /// Removes this many members.
    Remove(u32),
    /// Scales out to this size, and lets no rule scale below it.
    AtLeast(u32),
    /// The same for the size that the learned load is about to need.
    Forecast,
    /// Expands the data volumes.
    Grow(Growth),
    /// Raises the CPU of every member.
    AddCpu(CpuStep),
    /// Lowers it.
    RemoveCpu(CpuStep),
    /// Sets a condition with this message.
    Condition(String),
}

/// By how much the CPU request changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CpuStep {
    /// A share of the present request.
    pub percent: u32,
    /// The request at which it stops. Without one, that of the pod template.
    pub bound: Option<Millicores>,
}

/// By how much volumes grow. The largest of the given steps applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Growth {
    /// A share of the present size.
    pub percent: Option<u32>,
    /// A fixed number of bytes.
    pub amount: Option<u64>,
    /// Enough for this long, at the rate at which the volume fills.
    pub to_last: Option<Duration>,
    /// The largest size, in bytes.
    pub max: u64,
}

/// The value of a rule's expression.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Truth {
    /// It is true, whatever the members that have not reported may measure.
    True,
    /// It is false in the same way.
    False,
    /// It depends on a fact that is missing.
    Unknown,
    /// The rule would add members for load that only the primary has.
    PrimaryOnly,
    /// A target is exceeded by load that more members would not take.
    Unshared,
}

impl ScaleRule {
    /// The type of its condition: `RuleDiskFull` for the rule `disk-full`.
    pub(crate) fn condition_type(&self) -> String {
        let words = self.name.split('-').filter_map(|word| word.split_at_checked(1));
        words.fold("Rule".to_owned(), |name, (first, rest)| name + &first.to_ascii_uppercase() + rest)
    }

    /// Whether it is about the members of this StatefulSet.
    pub(crate) fn covers(&self, set: &str) -> bool {
        self.stateful_set.as_ref().is_none_or(|own| own == set)
    }

    /// Whether both rules are about some of the same members.
    pub fn overlaps(&self, other: &Self) -> bool {
        other.stateful_set.as_ref().is_none_or(|set| self.covers(set))
    }

    /// The measures that its expression and its action read.
    pub fn measures(&self) -> Vec<Measure> {
        let mut measures = self.when.measures();
        // The whole explains a part that is small, and stands in for unknown CPU time.
        measures.extend(self.when.measures().into_iter().filter_map(Measure::whole));
        if !self.goals.is_empty() {
            measures.push(Measure::Hotspot);
        }
        if matches!(self.step, Step::Grow(Growth { to_last: Some(_), .. })) {
            measures.push(Measure::HoursUntilFull);
        }
        measures
    }

    /// More space or CPU protects the database, and is most urgent while a member is down.
    fn missing(&self) -> Missing {
        if matches!(self.step, Step::Grow(_) | Step::AddCpu(_)) { Missing::LeftOut } else { Missing::Unknown }
    }

    /// The facts in its expression, with their values if they are known.
    pub fn facts(&self, sample: &Sample) -> Vec<(&str, Option<f64>)> {
        self.when.values(&sample.limited_to(self.stateful_set.as_deref()), self.missing())
    }

    /// The first fact that is missing, and where.
    pub fn why_unknown(&self, sample: &Sample) -> Option<String> {
        self.when.why_unknown(&sample.limited_to(self.stateful_set.as_deref()))
    }

    /// Evaluates its expression.
    pub fn evaluate(&self, sample: &Sample) -> Truth {
        let sample = &sample.limited_to(self.stateful_set.as_deref());
        let truth = self.when.truth(sample, self.missing());
        match (truth, &self.step) {
            (Some(true), Step::Remove(_) | Step::RemoveCpu(_)) if self.when.why_unknown(sample).is_some() => {
                Truth::Unknown
            }
            (Some(true), Step::Add(_)) if self.is_true_by_primary(sample) => Truth::PrimaryOnly,
            (Some(false), Step::Add(_)) if self.is_short_form && self.is_true_of_primary(sample) => Truth::PrimaryOnly,
            (Some(_), Step::Add(_)) if self.why_unshared(sample).is_some() => Truth::Unshared,
            (Some(true), _) => Truth::True,
            (Some(false), _) => Truth::False,
            (None, _) => Truth::Unknown,
        }
    }

    /// Why more members would not help with any of its targets that are exceeded.
    pub(crate) fn why_unshared(&self, sample: &Sample) -> Option<String> {
        let spreads: Vec<Spread<'_>> = self.goals.iter().map(|goal| Spread::of(*goal, sample)).collect();
        if spreads.iter().any(Spread::needs_members) {
            return None;
        }
        spreads.iter().find_map(Spread::why_unshared)
    }

    /// Whether the primary's load alone makes the expression true, and the replicas' load does not.
    fn is_true_by_primary(&self, sample: &Sample) -> bool {
        sample.primary().is_some()
            && self.when.truth(&sample.with_replica_load(|_| Some(0.0)), Missing::Unknown) == Some(true)
            && self.when.truth(&sample.with_primary_as_replica(), Missing::Unknown) == Some(false)
    }

    /// Whether the primary exceeds a target that is about the replicas.
    fn is_true_of_primary(&self, sample: &Sample) -> bool {
        let Some(primary) = sample.primary() else { return false };
        let like_primary = sample.with_replica_load(|measure| primary.value(measure));
        self.when.truth(&like_primary, Missing::Unknown) == Some(true)
    }

    /// The rule as a policy file has it.
    pub fn to_json(&self) -> Value {
        let mut rule =
            json!({ "name": self.name, "when": self.when.text(), "for": format_duration(self.hold).to_string() });
        if let Some(set) = &self.stateful_set {
            rule["statefulSet"] = json!(set);
        }
        match &self.step {
            Step::Add(members) => rule["add"] = json!(members),
            Step::Remove(members) => rule["remove"] = json!(members),
            Step::AtLeast(members) => rule["atLeast"] = json!(members),
            Step::Forecast => rule["forecast"] = json!(true),
            Step::Grow(growth) => rule["growVolumes"] = growth.to_json(),
            Step::AddCpu(step) => rule["addCpu"] = step.to_json("max"),
            Step::RemoveCpu(step) => rule["removeCpu"] = step.to_json("min"),
            Step::Condition(message) => rule["condition"] = json!(message),
        }
        // The policy's hash must not depend on whether another crate makes `serde_json` preserve the order.
        rule.sort_all_objects();
        rule
    }
}

impl CpuStep {
    fn to_json(self, bound_name: &str) -> Value {
        let mut step = json!({ "percent": self.percent });
        if let Some(bound) = self.bound {
            step[bound_name] = json!(bound.to_string());
        }
        step
    }

    fn bound_text(self) -> String {
        self.bound.map_or_else(|| "`resources.requests.cpu`".to_owned(), |bound| bound.to_string())
    }
}

impl Growth {
    fn to_json(self) -> Value {
        let mut growth = json!({ "max": format_size(self.max) });
        if let Some(percent) = self.percent {
            growth["percent"] = json!(percent);
        }
        if let Some(bytes) = self.amount {
            growth["amount"] = json!(format_size(bytes));
        }
        if let Some(duration) = self.to_last {
            growth["toLast"] = json!(format_duration(duration).to_string());
        }
        growth
    }
}

impl Serialize for ScaleRule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_json().serialize(serializer)
    }
}

/// Everything but the name, on one line.
impl fmt::Display for ScaleRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The family decides how many members a step of a short form has.
        match self.step {
            // Its expression is always true, because the history decides when it acts.
            Step::Forecast => return self.step.fmt(f),
            Step::Add(_) if self.is_short_form => f.write_str("add members")?,
            Step::Remove(_) if self.is_short_form => f.write_str("remove members")?,
            Step::Add(_)
            | Step::Remove(_)
            | Step::AtLeast(_)
            | Step::Grow(_)
            | Step::AddCpu(_)
            | Step::RemoveCpu(_)
            | Step::Condition(_) => self.step.fmt(f)?,
        }
        write!(f, " when {} for {}", self.when, format_duration(self.hold))?;
        self.stateful_set.iter().try_for_each(|set| write!(f, " in {set}"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = |count: u32| if count == 1 { "member" } else { "members" };
        match self {
            Self::Add(count) => write!(f, "add {count} {}", noun(*count)),
            Self::Remove(count) => write!(f, "remove {count} {}", noun(*count)),
            Self::AtLeast(count) => write!(f, "keep the size at {count} or more"),
            Self::Forecast => f.write_str("add members before the load that it has learned"),
            Self::Condition(message) => write!(f, "report {message:?}"),
            Self::AddCpu(step) => write!(f, "add {}% of CPU up to {}", step.percent, step.bound_text()),
            Self::RemoveCpu(step) => write!(f, "remove {}% of CPU down to {}", step.percent, step.bound_text()),
            Self::Grow(growth) => {
                let mut steps = Vec::new();
                steps.extend(growth.percent.map(|percent| format!("by {percent}%")));
                steps.extend(growth.amount.map(|bytes| format!("by {}", format_size(bytes))));
                steps.extend(growth.to_last.map(|duration| format!("to last {}", format_duration(duration))));
                write!(f, "grow the volumes {} up to {}", steps.join(" or "), format_size(growth.max))
            }
        }
    }
}
