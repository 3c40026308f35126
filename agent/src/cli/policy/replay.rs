//! Evaluates a policy's rules on a sequence of moments, and reports when each would have fired.

use crate::cli::cluster::state::PilotState;
use crate::cli::output::text::quiet;
use humantime::format_duration;
use policies::automation::sizes::least_voters;
use policies::policy::Policy;
use policies::policy::automation::rule::{ScaleRule, Step, Truth};
use policies::policy::automation::sample::{MemberSample, Sample};
use policies::policy::automation::timers::RuleTimers;
use protocol::time::Timestamp;
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;
use std::time::Duration;

/// The output of `pilot policy test`.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Results {
    states: usize,
    seconds: u64,
    rules: Vec<RuleResult>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct RuleResult {
    #[serde(serialize_with = "as_in_a_file")]
    rule: ScaleRule,
    /// Seconds after the first state. The past does not show an action's effect, so a rule fires once while it stays true.
    fired_at: Vec<u64>,
    /// The expression's value in the last state.
    value: Option<bool>,
    facts: BTreeMap<String, Option<f64>>,
    /// What kept it from firing in the last state, although it had been true for long enough.
    held_back_by: Option<&'static str>,
    /// Which fact is missing in the last state, if its value is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    unknown_because: Option<String>,
    #[serde(skip)]
    has_fired: bool,
}

fn as_in_a_file<S: Serializer>(rule: &ScaleRule, serializer: S) -> Result<S::Ok, S::Error> {
    rule.to_json().serialize(serializer)
}

/// The cluster at one time.
pub(super) struct Moment {
    pub(super) members: Vec<MemberSample>,
    pub(super) has_primary: bool,
    /// The highest replication factor that a member reports.
    pub(super) replication: Option<u32>,
    /// In Unix seconds.
    pub(super) time: Option<u64>,
    pub(super) is_in_operation: bool,
}

impl Moment {
    /// These members, in a cluster of the same kind as in this state.
    pub(super) fn of(state: &PilotState, members: Vec<MemberSample>, time: Option<u64>) -> Self {
        let replication =
            state.document.members.iter().filter_map(|member| member.database.as_ref()?.replication).max();
        Self { members, has_primary: state.writes.primary.is_some(), replication, time, is_in_operation: false }
    }
}

pub(super) struct Replay<'a> {
    policy: &'a Policy,
    rules: Vec<ScaleRule>,
    timers: RuleTimers,
    members_changed: Option<Timestamp>,
    volumes_changed: Option<Timestamp>,
    cpu_changed: Option<Timestamp>,
    pub(super) results: Results,
}

impl<'a> Replay<'a> {
    pub(super) fn new(policy: &'a Policy) -> Self {
        let rules = policy.all_rules();
        let result = |rule| RuleResult {
            rule,
            fired_at: Vec::new(),
            value: None,
            facts: BTreeMap::new(),
            held_back_by: None,
            unknown_because: None,
            has_fired: false,
        };
        let results = Results { rules: rules.iter().cloned().map(result).collect(), ..Results::default() };
        Self {
            policy,
            rules,
            timers: RuleTimers::default(),
            members_changed: None,
            volumes_changed: None,
            cpu_changed: None,
            results,
        }
    }

    pub(super) fn restart_timers(&mut self) {
        self.timers = RuleTimers::default();
    }

    /// Evaluates a moment that lasted from `from` to `until`. A recording has only changes, so a rule may fire in between.
    pub(super) fn hold(&mut self, moment: Moment, from: Timestamp, until: Timestamp) {
        self.results.states += 1;
        self.results.seconds = until.as_millis() / 1000;
        if moment.is_in_operation {
            self.members_changed = Some(until);
        }
        let sample = Sample {
            step: if moment.has_primary && !moment.members.len().is_multiple_of(2) { 2 } else { 1 },
            members: moment.members,
            has_primary: moment.has_primary,
            time: moment.time.and_then(|unix| self.policy.scale.local_time(unix)),
        };
        self.timers.update(from, &self.rules, &sample);
        let due = |rule: &ScaleRule| self.timers.true_since(rule).map(|since| since.plus(rule.hold).max(from));
        let mut results: Vec<&mut RuleResult> = self.results.rules.iter_mut().collect();
        results.sort_by_key(|result| due(&result.rule));
        for result in results {
            result.evaluate(&sample);
            let rule = &result.rule;
            let Some(due) = due(rule).filter(|due| *due <= until && !result.has_fired) else { continue };
            let changed = match rule.step {
                Step::Add(_) | Step::AtLeast(_) | Step::Remove(_) => &mut self.members_changed,
                Step::Grow(_) => &mut self.volumes_changed,
                Step::AddCpu(_) | Step::RemoveCpu(_) => &mut self.cpu_changed,
                Step::Condition(_) => &mut None,
            };
            let (cooldown, setting) = self.policy.scale.cooldown_of(&rule.step);
            let at = changed.map_or(due, |changed| due.max(changed.plus(cooldown)));
            let obstacle = obstacle(self.policy, &self.rules, rule, &sample, moment.replication);
            result.held_back_by = obstacle.or((at > until).then_some(setting));
            if result.held_back_by.is_none() {
                *changed = Some(at);
                result.has_fired = true;
                result.fired_at.push(at.as_millis() / 1000);
            }
        }
    }
}

impl RuleResult {
    fn evaluate(&mut self, sample: &Sample) {
        let truth = self.rule.evaluate(sample);
        self.facts = self.rule.facts(sample).into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        self.value = (truth != Truth::Unknown).then_some(truth != Truth::False);
        self.unknown_because = if truth == Truth::Unknown { self.rule.why_unknown(sample) } else { None };
        self.held_back_by = (truth == Truth::PrimaryOnly).then_some("a load that only the primary has");
        self.has_fired &= truth == Truth::True;
    }
}

/// The bound or rule that keeps this rule from changing the size.
fn obstacle(
    policy: &Policy,
    rules: &[ScaleRule],
    rule: &ScaleRule,
    sample: &Sample,
    replication: Option<u32>,
) -> Option<&'static str> {
    let size = u32::try_from(sample.members.len()).unwrap_or(u32::MAX);
    let opposes = |other: &ScaleRule| {
        let keeps_size = match other.step {
            Step::Add(_) => true,
            Step::AtLeast(least) => size <= least,
            Step::Remove(_) | Step::Grow(_) | Step::AddCpu(_) | Step::RemoveCpu(_) | Step::Condition(_) => false,
        };
        keeps_size && rule.overlaps(other) && other.evaluate(sample) == Truth::True
    };
    match rule.step {
        Step::AtLeast(least) if size >= least => Some("a size that is large enough"),
        Step::Add(_) | Step::AtLeast(_) if size >= policy.scale.bounds.max => Some("scale.bounds.max"),
        Step::Remove(_) if size <= policy.scale.bounds.min => Some("scale.bounds.min"),
        Step::Remove(_) if sample.has_primary && size <= least_voters(policy, size) => {
            Some("the members that a failover needs")
        }
        Step::Remove(_) if !sample.has_primary && replication.is_none_or(|factor| size <= factor) => {
            Some("the replication factor")
        }
        Step::Remove(_) if rules.iter().any(opposes) => Some("a rule that adds members"),
        Step::Add(_)
        | Step::AtLeast(_)
        | Step::Remove(_)
        | Step::Grow(_)
        | Step::AddCpu(_)
        | Step::RemoveCpu(_)
        | Step::Condition(_) => None,
    }
}

pub(super) fn render(results: &Results) -> String {
    let time = |seconds| format_duration(Duration::from_secs(seconds));
    let mut lines = vec![match results.states {
        1 => "1 state".to_owned(),
        states => format!("{states} states over {}", time(results.seconds)),
    }];
    for result in &results.rules {
        lines.extend([String::new(), format!("{}: {}", result.rule.name, result.rule)]);
        lines.extend(result.fired_at.iter().map(|at| format!("  would have fired {} after the start", time(*at))));
        let end = match (result.value, result.held_back_by) {
            (None, _) => "unknown, so it does not fire".to_owned(),
            (Some(false), _) => "false".to_owned(),
            (Some(true), Some(why)) => format!("true, but held back by {why}"),
            (Some(true), None) if result.has_fired => "true".to_owned(),
            (Some(true), None) => format!("true, but not yet for {}", format_duration(result.rule.hold)),
        };
        lines.push(format!("  in the last state: {end}"));
        lines.extend(result.unknown_because.iter().map(|why| format!("  because {why}")));
        let shown = |value: f64| ((value * 100.0).round() / 100.0).to_string();
        lines.extend(
            result
                .facts
                .iter()
                .map(|(name, value)| format!("    {name} = {}", value.map_or("unknown".to_owned(), shown))),
        );
    }
    lines.iter().map(|line| quiet(line) + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::sample;
    use protocol::database::Disk;

    const POLICY: &str =
        "{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {name: t}, spec: {scale: {rules: [
        {name: full, when: disk.usedPercent.max > 75, for: 15m, add: 1},
        {name: slow, when: reads.latencyMillis.max > 9 && true, for: 0s, condition: slow}]}}}";

    /// States at these minutes, with disks this full.
    fn recording(samples: &[(u64, u64)]) -> String {
        let line = |&(minute, used): &(u64, u64)| {
            let mut state = sample::healthy();
            state.me.now = Timestamp::from_millis(7_000 + minute * 60_000);
            for database in state.members.iter_mut().flat_map(|member| &mut member.database) {
                (database.disk, database.traffic) = (Some(Disk { used, total: 100 }), None);
            }
            serde_json::to_string(&state).unwrap() + "\n\n"
        };
        samples.iter().map(line).collect()
    }

    fn test(recording: &str) -> Result<Results, String> {
        let policy = Policy::parse(POLICY, "test").unwrap();
        let mut replay = Replay::new(&policy);
        super::super::recording::feed(&mut replay, recording.as_bytes()).map_err(|error| error.to_string())?;
        Ok(replay.results)
    }

    #[test]
    fn rule_fires_after_its_duration_and_then_after_the_cooldown() {
        let samples = [(0, 80), (10, 70), (12, 80), (30, 70), (31, 80), (200, 80)];
        let results = test(&(recording(&samples) + "{\"version\":")).unwrap();
        assert_eq!((results.states, results.seconds), (6, 200 * 60));
        assert_eq!(results.rules[0].fired_at, [27 * 60, 57 * 60]);
        assert!(results.rules[1].fired_at.is_empty());
    }

    #[test]
    fn single_state_shows_each_value_with_its_facts() {
        let text = render(&test(&recording(&[(0, 80)])).unwrap());
        assert!(text.contains("true, but not yet for 15m\n    disk.usedPercent.max = 80\n"), "{text}");
        assert!(
            text.contains("do not report `reads.latencyMillis`\n    reads.latencyMillis.max = unknown\n"),
            "{text}"
        );
    }

    #[test]
    fn other_input_is_refused_with_its_line() {
        assert!(test("").unwrap_err().contains("empty"));
        assert!(test(&(recording(&[(0, 1)]) + "<html>")).unwrap_err().starts_with("line 3 is not"));
    }
}
