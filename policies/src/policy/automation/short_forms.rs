//! Expands `scale.target`, `scale.schedule`, `scale.cpu` and `scale.volumes` to ordinary rules.

use super::demand::Goal;
use super::measure::Measure;
use super::rule::{CpuStep, Growth, ScaleRule, Step};
use super::{Expression, MAX_STEP};
use crate::policy::Policy;
use crate::policy::scaling::{Cpu, GrowthStep, Period, Target, Volumes};
use std::collections::BTreeSet;
use std::time::Duration;

/// The rule that returns to `scale.bounds.min` outside the periods of `scale.schedule`.
pub(crate) const SCHEDULE_END: &str = "schedule-end";
/// The rule of `scale.target.learn`.
pub(crate) const FORECAST: &str = "forecast";
/// Members are removed only if the others would then stay below this share of the target, so that they are not added again.
const SCALE_IN_PERCENT: u64 = 90;
/// A volume that is about to fill up grows early, unless it is emptier than this.
const EARLY_GROWTH_PERCENT: u32 = 50;
/// Long enough to ignore a temporary file.
const GROW_AFTER: Duration = Duration::from_secs(30);
/// Some cloud volumes can be expanded only once in six hours.
const GROWTH_LASTS: Duration = Duration::from_hours(6);
/// CPU comes faster than it goes, because a lack of it slows the clients down.
const ADD_CPU_PERCENT: u32 = 50;
const REMOVE_CPU_PERCENT: u32 = 25;

impl Policy {
    /// Every rule, in order of priority: those of `scale.rules`, and then those of the short forms.
    pub fn all_rules(&self) -> &[ScaleRule] {
        &self.all_rules
    }

    /// Whether there is any rule.
    pub fn has_rules(&self) -> bool {
        let scale = &self.scale;
        !scale.rules.is_empty() || scale.has_size_goal() || scale.cpu.max.is_some() || scale.volumes.max.is_some()
    }

    /// The measures that the members have to report for the rules.
    pub fn wanted_measures(&self) -> BTreeSet<Measure> {
        self.all_rules().iter().flat_map(ScaleRule::measures).collect()
    }
}

pub(crate) fn expand(policy: &Policy) -> Vec<ScaleRule> {
    let scale = &policy.scale;
    let mut rules = Vec::new();
    rules.extend(of_volumes(&scale.volumes));
    rules.extend(of_cpu(&scale.cpu));
    for (index, period) in scale.schedule.iter().enumerate() {
        let name = format!("schedule-{}", index + 1);
        rules.extend(rule(&name, &during(period), Duration::ZERO, Step::AtLeast(period.min)));
    }
    let of_target = of_target(&scale.target);
    let scales = |rule: &ScaleRule| matches!(rule.step, Step::Add(_) | Step::Remove(_));
    // Another rule may have added members for a reason, and then decides when they go.
    if !scale.schedule.is_empty() && of_target.is_empty() && !scale.rules.iter().any(scales) {
        rules.extend(rule(SCHEDULE_END, "true", Duration::ZERO, Step::Remove(MAX_STEP)));
    }
    if scale.has_size_goal() && policy.has_written_minimum() {
        let when = format!("cluster.members < {}", policy.scale.bounds.min);
        rules.extend(rule("minimum", &when, Duration::ZERO, Step::Add(1)));
    }
    // It comes first, because it goes to the whole size in one step.
    if scale.target.learn {
        rules.extend(rule(FORECAST, "true", Duration::ZERO, Step::Forecast));
    }
    rules.extend(of_target);
    rules
}

fn of_target(target: &Target) -> Vec<ScaleRule> {
    let mut above = Vec::new();
    let mut below = Vec::new();
    for Goal { measure, value } in target.goals() {
        let name = measure.shared_part().name();
        let lower = (u64::from(value) * SCALE_IN_PERCENT) as f64 / 100.0;
        above.push(format!("replicas.{name}.mean > {value}"));
        below.push(format!("replicas.{name}.sum < {lower} * (replicas.count - cluster.step)"));
    }
    if above.is_empty() {
        return Vec::new();
    }
    let out = rule("target-out", &above.join(" || "), target.add_after, Step::Add(1));
    let out = out.map(|rule| ScaleRule { goals: target.goals(), ..rule });
    let inward = rule("target-in", &below.join(" && "), target.remove_after, Step::Remove(1));
    out.into_iter().chain(inward).collect()
}

fn of_cpu(cpu: &Cpu) -> Vec<ScaleRule> {
    if cpu.max.is_none() {
        return Vec::new();
    }
    let lower = (u64::from(cpu.used_percent * (100 - REMOVE_CPU_PERCENT)) * SCALE_IN_PERCENT) as f64 / 10_000.0;
    let add = Step::AddCpu(CpuStep { percent: ADD_CPU_PERCENT, bound: cpu.max });
    let remove = Step::RemoveCpu(CpuStep { percent: REMOVE_CPU_PERCENT, bound: cpu.min });
    let up = rule("cpu-up", &format!("cpu.usedPercent.max > {}", cpu.used_percent), cpu.add_after, add);
    let down = rule("cpu-down", &format!("cpu.usedPercent.max < {lower}"), cpu.remove_after, remove);
    up.into_iter().chain(down).collect()
}

fn of_volumes(volumes: &Volumes) -> Option<ScaleRule> {
    let mut growth = Growth { percent: None, amount: None, to_last: Some(GROWTH_LASTS), max: volumes.max?.0 };
    match volumes.step {
        GrowthStep::Percent(percent) => growth.percent = Some(percent),
        GrowthStep::Bytes(bytes) => growth.amount = Some(bytes),
    }
    let when = format!(
        "disk.usedPercent.max > {} || (disk.usedPercent.max > {EARLY_GROWTH_PERCENT} && disk.hoursUntilFull.min < 1)",
        volumes.used_percent
    );
    rule("volumes", &when, GROW_AFTER, Step::Grow(growth))
}

/// A period that ends before it starts runs past midnight, and belongs to the day on which it starts.
fn during(period: &Period) -> String {
    // Rounded down to two decimals, a time still lies after the minute before it.
    let hour = |minutes: u16| f64::from(u32::from(minutes) * 100 / 60) / 100.0;
    let starts = format!("time.hour >= {}", hour(period.from.0));
    let ends = format!("time.hour < {}", hour(period.to.0));
    let today = period.days.ranges();
    if period.from < period.to {
        return on_days(&today, &format!("{starts} && {ends}"));
    }
    format!("({}) || ({})", on_days(&today, &starts), on_days(&period.days.next().ranges(), &ends))
}

fn on_days(ranges: &[(u8, u8)], condition: &str) -> String {
    let one = |&(first, last): &(u8, u8)| {
        if first == last {
            format!("time.weekday == {first}")
        } else {
            format!("time.weekday >= {first} && time.weekday <= {last}")
        }
    };
    match ranges {
        [(1, 7)] => condition.to_owned(),
        [range] => format!("{} && {condition}", one(range)),
        _ => format!("({}) && {condition}", ranges.iter().map(one).collect::<Vec<_>>().join(" || ")),
    }
}

/// A test compiles the longest expression of each short form.
fn rule(name: &str, when: &str, hold: Duration, step: Step) -> Option<ScaleRule> {
    let when = Expression::compile(when).ok()?;
    Some(ScaleRule {
        name: name.to_owned(),
        when,
        hold,
        stateful_set: None,
        step,
        is_short_form: true,
        goals: Vec::new(),
    })
}
