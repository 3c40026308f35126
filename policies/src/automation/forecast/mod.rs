//! The rule of `scale.target.learn`: learns each hour's load, and asks for its members before it returns.
//!
//! The history holds loads and not sizes, so it stays valid when a target, a bound or the CPU request changes.

mod expected;
mod lead;
mod watch;

use super::{scale, sizes};
use crate::assess::jobs::count;
use crate::plan::{Plan, Rule};
use crate::policy::automation::demand::Demand;
use crate::policy::automation::short_forms::FORECAST;
use crate::policy::automation::{Measure, Outcome, Sample, Step};
use crate::world::automation::ForecastFacts;
use crate::world::{Context, ObservedState, Outranked};
use expected::{Expected, HOURS_AHEAD};
use lead::Lead;
use protocol::load_history::{DAYS_USED, HOURS_PER_DAY, LoadHistory, TimedJoin};
use protocol::record::ClusterState;
use protocol::scaling::{Forecast, RuleState, RuleStatus};
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use std::time::Duration;
use watch::{JoinWatch, PeakWatch};

const SECONDS_PER_HOUR: u64 = 3_600;
/// The name under which the history has the CPU, if the request is known.
const MILLICORES: &str = "cpu.millicores";

/// What a coordinator remembers for the forecast between reconcile passes.
#[derive(Debug, Clone, Default)]
pub(super) struct Learner {
    peaks: PeakWatch,
    joins: JoinWatch,
    /// Whether the load needed more members before the open operation began.
    was_short: bool,
    /// What the cluster state does not have yet.
    unwritten: LoadHistory,
    expected: Option<Expected>,
    /// What the last pass found, for the rule's status.
    forecast: Option<Forecast>,
    obstacle: Option<Obstacle>,
}

/// Why the rule adds no members.
#[derive(Debug, Clone, Copy)]
enum Obstacle {
    NoClock,
    LoadIsNotShared,
    TooLittleHistory,
    LoadIsUnknown,
}

/// A target's present load, and how the history stores it.
struct Load {
    demand: Demand,
    name: &'static str,
    /// The stored amount for one of the target's units.
    unit: f64,
}

impl Learner {
    /// Learns from this pass, and sets the outcome of the rule, whose own expression is always true.
    pub(super) fn update(
        &mut self,
        now: Timestamp,
        world: &ObservedState,
        record: &ClusterState,
        sample: &Sample,
        outcomes: &mut BTreeMap<String, Outcome>,
    ) -> ForecastFacts {
        let facts = match world.clock {
            _ if !world.policy.scale.target.learn => {
                *self = Self::default();
                return ForecastFacts::default();
            }
            _ if !world.database_rules().members_share_load() => self.idle(Obstacle::LoadIsNotShared),
            None => self.idle(Obstacle::NoClock),
            Some(unix) => {
                let loads = loads(world, sample);
                let members = count(sample.members.iter().filter(|member| member.holds_data).count());
                self.observe(now, unix, world, record, &loads, members);
                let history = self.changed_history(record, unix / SECONDS_PER_HOUR);
                ForecastFacts { history, ..self.look_ahead(unix, world, record, &loads, members) }
            }
        };
        outcomes.insert(FORECAST.to_owned(), if facts.add_up_to > 0 { Outcome::Due } else { Outcome::False });
        facts
    }

    /// Adds what was learned to the status of this rule. That of another rule stays as it is.
    pub(super) fn describe(&self, status: RuleStatus) -> RuleStatus {
        // Without the setting, a user's rule may have that name.
        if status.name != FORECAST || (self.forecast.is_none() && self.obstacle.is_none()) {
            return status;
        }
        let status = RuleStatus { since: None, forecast: self.forecast.clone(), ..status };
        let (state, reason) = match self.obstacle {
            None => return status,
            Some(Obstacle::NoClock) => (RuleState::Unknown, "the time is unknown"),
            Some(Obstacle::LoadIsUnknown) => (RuleState::Unknown, "a replica does not report its load"),
            Some(Obstacle::LoadIsNotShared) => (RuleState::False, "more members do not make this database faster"),
            Some(Obstacle::TooLittleHistory) => {
                (RuleState::False, "too little history: it does nothing until it has seen an hour on two similar days")
            }
        };
        RuleStatus { state, reason: Some(reason.to_owned()), ..status }
    }

    fn idle(&mut self, obstacle: Obstacle) -> ForecastFacts {
        self.forecast = None;
        self.obstacle = Some(obstacle);
        ForecastFacts::default()
    }

    fn observe(
        &mut self,
        now: Timestamp,
        unix: u64,
        world: &ObservedState,
        record: &ClusterState,
        loads: &[Load],
        members: u32,
    ) {
        if record.intent.is_none() {
            self.was_short = loads.iter().any(|load| members_for(world, load.demand, load.demand.shared) > members);
        }
        // An early join costs its donor CPU. Learned as load, that would start the next day's join earlier still.
        let cpu_is_ours = record.intent.is_some() && !self.was_short;
        let mut counted = Vec::new();
        if scale::bulk_work(world, record).is_none() {
            let of_clients = loads.iter().filter(|load| !(cpu_is_ours && load.demand.measure == Measure::CpuPercent));
            counted.extend(of_clients.map(|load| (load.name, load.demand.shared * load.unit)));
        }
        let hour = unix / SECONDS_PER_HOUR;
        if let Some(peaks) = self.peaks.update(now, unix, &counted) {
            self.unwritten.merge(&peaks);
            self.unwritten.trim(hour);
        }
        if let Some(took) = self.joins.update(now, world, record) {
            self.unwritten.last_join = Some(TimedJoin { hour, seconds: took.as_secs() });
        }
    }

    /// The history that the cluster state should have, if it has another.
    fn changed_history(&mut self, record: &ClusterState, hour: u64) -> Option<LoadHistory> {
        if self.unwritten == LoadHistory::default() {
            return None;
        }
        let mut history = record.load_history.clone();
        history.merge(&self.unwritten);
        history.trim(hour);
        if history == record.load_history {
            self.unwritten = LoadHistory::default();
            return None;
        }
        Some(history)
    }

    fn look_ahead(
        &mut self,
        unix: u64,
        world: &ObservedState,
        record: &ClusterState,
        loads: &[Load],
        members: u32,
    ) -> ForecastFacts {
        let scale = &world.policy.scale;
        let history = &record.load_history;
        let hour = unix / SECONDS_PER_HOUR;
        self.expected.take_if(|expected| !expected.is_of(history, &scale.time_zone, hour));
        let expected = self.expected.get_or_insert_with(|| Expected::of(history, &scale.time_zone, hour));
        let sizes = expected_sizes(world, expected, loads, members);
        // A join that was slow once could keep the members for good, so that no later one is ever timed.
        let join = history.last_join.filter(|join| is_recent(join.hour, hour));
        self.forecast = Some(Forecast {
            learned_hours: count(expected.learned_hours),
            join_seconds: join.map(|join| join.seconds),
            from: hour * SECONDS_PER_HOUR,
            time_zone: scale.time_zone.to_string(),
            members: sizes.to_vec(),
        });

        let expects_load = expected.loads.values().flatten().any(Option::is_some);
        if expects_load && loads.is_empty() {
            self.obstacle = Some(Obstacle::LoadIsUnknown);
            return ForecastFacts { keep: members, ..ForecastFacts::default() };
        }
        self.obstacle = sizes.iter().all(Option::is_none).then_some(Obstacle::TooLittleHistory);
        let longest = HOURS_AHEAD as u64 * SECONDS_PER_HOUR;
        let lead = Lead {
            sizes: &sizes,
            elapsed: Duration::from_secs(unix % SECONDS_PER_HOUR),
            join: Duration::from_secs(join.map_or(0, |join| join.seconds.min(longest))) + scale.settle,
            cooldown: scale.cooldown_of(&Step::Forecast).0,
        };
        let add_up_to = lead.add_up_to(members).unwrap_or(0);
        ForecastFacts { add_up_to, keep: lead.keep(scale.bounds.min).max(add_up_to), history: None }
    }
}

/// Writes what was learned, or drops a history that has gone out of use. Neither is worth an Event.
pub(super) fn write_history(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let history = match &cx.world.rules.forecast.history {
        Some(history) if *history != cx.record.load_history => history.clone(),
        Some(_) | None if is_abandoned(cx) => LoadHistory::default(),
        Some(_) | None => return Ok(None),
    };
    let change = |record: &mut ClusterState| record.load_history = history;
    Ok(Some(cx.write(plan.clone(), change, Rule::PolicyRule, "recording the load")?.without_event()))
}

/// A history outlasts the setting until it is too old to use, so that a policy that was reverted by mistake loses nothing.
fn is_abandoned(cx: &Context<'_>) -> bool {
    let history = &cx.record.load_history;
    let Some(unix) = cx.world.clock else { return false };
    let is_usable = |day: &u64| is_recent(day.saturating_mul(HOURS_PER_DAY), unix / SECONDS_PER_HOUR);
    !cx.world.policy.scale.target.learn && *history != LoadHistory::default() && !history.days.keys().any(is_usable)
}

fn is_recent(then: u64, hour: u64) -> bool {
    then.abs_diff(hour) <= DAYS_USED * HOURS_PER_DAY
}

/// The load of each target that every replica reports.
fn loads(world: &ObservedState, sample: &Sample) -> Vec<Load> {
    let load = |demand: Demand| {
        let request = if demand.measure == Measure::CpuPercent { cpu_request(world, sample) } else { None };
        match request {
            Some(millicores) => Load { demand, name: MILLICORES, unit: millicores / 100.0 },
            None => Load { demand, name: demand.measure.name(), unit: 1.0 },
        }
    };
    world.policy.scale.target.demands(sample).into_iter().map(load).collect()
}

/// The mean request of the members that hold data, in millicores. A rule or an autoscaler may have changed the template's.
fn cpu_request(world: &ObservedState, sample: &Sample) -> Option<f64> {
    let mut requests = Vec::new();
    for member in sample.members.iter().filter(|member| member.holds_data) {
        let Some(pod) = world.pods.get(&member.name) else { continue };
        let amounts = pod.container.status.unwrap_or(pod.container.spec);
        requests.extend(amounts.cpu.request.filter(|request| *request > 0));
    }
    (!requests.is_empty()).then(|| requests.iter().sum::<u64>() as f64 / requests.len() as f64)
}

/// For each hour, the size that meets every target whose load can be expected, within the bounds.
fn expected_sizes(
    world: &ObservedState,
    expected: &Expected,
    loads: &[Load],
    members: u32,
) -> [Option<u32>; HOURS_AHEAD] {
    let bounds = &world.policy.scale.bounds;
    let most = bounds.max.min(world.traits.most_members());
    let mut largest = [None; HOURS_AHEAD];
    for load in loads {
        let Some(amounts) = expected.loads.get(load.name) else { continue };
        for (size, amount) in largest.iter_mut().zip(amounts) {
            let needed = amount.map(|amount| members_for(world, load.demand, f64::from(amount) / load.unit));
            *size = needed.max(*size);
        }
    }
    let allowed = |needed: u32| {
        let size = needed.max(bounds.min).min(most);
        // A size that the user chose is not rounded up, as long as it is enough.
        if size == bounds.min || size == members { size } else { sizes::larger(world, size, 0).min(most) }
    };
    largest.map(|needed| needed.map(allowed))
}

fn members_for(world: &ObservedState, demand: Demand, shared: f64) -> u32 {
    demand.replicas_for(shared).saturating_add(u32::from(world.traits.has_primary))
}
