//! The facts that rules can name, and how they follow from the members' measures.

use super::measure::Measure;
use super::range::Range;
use super::sample::{MemberSample, Sample};

const REPLICAS: &str = "replicas.";

/// A number that a rule can name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fact {
    Members,
    Serving,
    Step,
    Replicas,
    Hour,
    Weekday,
    Measured { measure: Measure, aggregate: Aggregate, only_replicas: bool },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aggregate {
    Max,
    Mean,
    Min,
    Sum,
}

/// How a fact treats a member that has not reported its measure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Missing {
    /// It may have any value.
    Unknown,
    /// The other members decide.
    LeftOut,
}

const AGGREGATES: [(&str, Aggregate); 4] =
    [("max", Aggregate::Max), ("mean", Aggregate::Mean), ("min", Aggregate::Min), ("sum", Aggregate::Sum)];

/// The facts that are not measured on each member, with their meanings.
const OF_CLUSTER: [(&str, Fact, &str); 6] = [
    ("cluster.members", Fact::Members, "The number of members."),
    ("cluster.serving", Fact::Serving, "The members whose pilots are reachable and report them as serving."),
    (
        "cluster.step",
        Fact::Step,
        "The members that `remove: 1` removes now: 2 if that keeps the size odd, otherwise 1.",
    ),
    ("replicas.count", Fact::Replicas, "The members that hold data, without the primary."),
    ("time.hour", Fact::Hour, "The time of day in `scale.timeZone`. 8:30 is 8.5."),
    ("time.weekday", Fact::Weekday, "The day in that zone, from 1 for Monday to 7 for Sunday."),
];

/// The names of all facts.
pub(super) fn names() -> Vec<String> {
    let mut names: Vec<String> = OF_CLUSTER.iter().map(|(name, ..)| (*name).to_owned()).collect();
    for scope in ["", REPLICAS] {
        for measure in Measure::ALL {
            names.extend(AGGREGATES.map(|(aggregate, _)| format!("{scope}{}.{aggregate}", measure.name())));
        }
    }
    names
}

impl Fact {
    pub(super) fn named(name: &str) -> Option<Self> {
        if let Some((_, fact, _)) = OF_CLUSTER.iter().find(|(known, ..)| *known == name) {
            return Some(*fact);
        }
        let of_replicas = name.strip_prefix(REPLICAS);
        let (measure, aggregate) = of_replicas.unwrap_or(name).rsplit_once('.')?;
        let (_, aggregate) = AGGREGATES.into_iter().find(|(known, _)| *known == aggregate)?;
        Some(Self::Measured { measure: Measure::named(measure)?, aggregate, only_replicas: of_replicas.is_some() })
    }

    pub(super) fn measure(self) -> Option<Measure> {
        if let Self::Measured { measure, .. } = self { Some(measure) } else { None }
    }

    /// The values that it can have, given the members that have reported.
    pub(super) fn range(self, sample: &Sample, missing: Missing) -> Range {
        let count = |is_counted: &dyn Fn(&MemberSample) -> bool| {
            Range::exactly(sample.members.iter().filter(|member| is_counted(member)).count() as f64)
        };
        if sample.members.is_empty() {
            return Range::ANY;
        }
        match self {
            Self::Members => count(&|_| true),
            Self::Serving => count(&|member| member.is_serving),
            Self::Replicas => count(&|member| sample.is_replica(member)),
            Self::Step => Range::exactly(sample.step.into()),
            Self::Hour => sample.time.map_or(Range::ANY, |time| Range::exactly(time.hour())),
            Self::Weekday => sample.time.map_or(Range::ANY, |time| Range::exactly(time.weekday.into())),
            Self::Measured { measure, aggregate, .. } => {
                let members = self.members(sample);
                let values: Vec<f64> = members.iter().filter_map(|member| member.value(measure)).collect();
                let total = if missing == Missing::LeftOut { values.len() } else { members.len() };
                aggregate.range(&values, total)
            }
        }
    }

    /// The members whose measures it combines.
    fn members(self, sample: &Sample) -> Vec<&MemberSample> {
        let Self::Measured { measure, only_replicas, .. } = self else { return Vec::new() };
        let is_counted = |member: &&MemberSample| {
            let is_in_scope = if only_replicas { sample.is_replica(member) } else { member.holds_data };
            is_in_scope && !(measure.is_about_disk() && member.disk_is_cache)
        };
        sample.members.iter().filter(is_counted).collect()
    }

    /// Why its value is not known exactly.
    pub(super) fn why_unknown(self, sample: &Sample) -> Option<String> {
        if matches!(self, Self::Hour | Self::Weekday) && sample.time.is_none() {
            return Some("the time is unknown".to_owned());
        }
        let measure = self.measure()?;
        let members = self.members(sample);
        if members.is_empty() {
            return Some(format!("the cluster has no replica that could report `{}`", measure.name()));
        }
        let silent: Vec<_> = members.iter().filter(|member| member.value(measure).is_none()).collect();
        let first = silent.first()?;
        let mut why = match silent.len() - 1 {
            0 => format!("{} does not report `{}`", first.name, measure.name()),
            others => format!("{} and {others} more do not report `{}`", first.name, measure.name()),
        };
        if first.is_serving && matches!(measure, Measure::CpuPercent | Measure::SharedCpu) {
            why.push_str(" yet, or `resources.requests.cpu` is not set");
        }
        if first.is_serving && measure == Measure::MemoryPercent {
            why.push_str(" yet, or `resources.limits.memory` is not set");
        }
        Some(why)
    }
}

impl Aggregate {
    /// Its range over `total` members, of which some have reported these values. No measure is negative.
    fn range(self, values: &[f64], total: usize) -> Range {
        if values.is_empty() {
            return Range::ANY;
        }
        let sum: f64 = values.iter().sum();
        let known = match self {
            Self::Max => values.iter().copied().fold(f64::MIN, f64::max),
            Self::Min => values.iter().copied().fold(f64::MAX, f64::min),
            Self::Mean => sum / total as f64,
            Self::Sum => sum,
        };
        match self {
            _ if values.len() == total => Range::exactly(known),
            Self::Min => Range { low: 0.0, high: known },
            Self::Max | Self::Mean | Self::Sum => Range { low: known, high: f64::INFINITY },
        }
    }
}

/// The section of the policy reference that lists the facts.
pub fn reference() -> String {
    let mut page = "\n## Facts\n\nThe [rules](../tasks/autoscale.md#write-your-own-rules) in `scale.rules` can name these. Replace `*` \
        with `max`, `mean`, `min` or `sum`, which are taken over the members that hold data. With the prefix `replicas.`, as in \
        `replicas.cpu.usedPercent.mean`, they leave out the primary. Rates and latencies cover the last 10 to 30 seconds. \
        [Not every database has every fact](autoscaling.md#facts-by-database).\n\n| fact | meaning |\n| --- | --- |\n"
        .to_owned();
    for (name, _, meaning) in OF_CLUSTER {
        page.push_str(&format!("| `{name}` | {meaning} |\n"));
    }
    for measure in Measure::ALL {
        page.push_str(&format!("| `{}.*` | {} |\n", measure.name(), measure.meaning()));
    }
    page
}
