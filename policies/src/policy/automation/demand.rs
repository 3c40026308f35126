//! The load that a target counts, and whether more members could take any of it.

use super::measure::Measure;
use super::sample::{MemberSample, Sample};
use crate::policy::scaling::Target;
use protocol::scaling::Reading;

/// A replica below this share of the target is left out by the load.
const UNUSED_SHARE: f64 = 0.25;
/// From this share on, one shard is a member's whole load.
const HOTSPOT_PERCENT: f64 = 90.0;
/// A replica that is further behind may get no reads for that reason alone.
const LAGGING_MILLIS: f64 = 1000.0;

/// One setting of `scale.target`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Goal {
    /// What it limits. Only the part that members can share counts.
    pub measure: Measure,
    /// The mean that a replica should have.
    pub value: u32,
}

/// What the replicas have to serve for one target, in the target's unit.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Demand {
    /// What the target limits.
    pub measure: Measure,
    /// The mean that a replica should have.
    pub target: f64,
    /// The replicas' total of the load that another member could take.
    pub shared: f64,
}

impl Demand {
    /// The replicas that keep this much shared load within the target.
    pub fn replicas_for(&self, shared: f64) -> u32 {
        (shared / self.target).ceil() as u32
    }
}

impl Target {
    /// The demand for each target that is set, and whose load every replica reports.
    pub fn demands(&self, sample: &Sample) -> Vec<Demand> {
        self.goals().into_iter().filter_map(|goal| Spread::of(goal, sample).demand()).collect()
    }
}

/// How a goal's load is spread over the replicas.
pub(super) struct Spread<'a> {
    measure: Measure,
    target: f64,
    replicas: usize,
    /// The replicas that report it, with their shared load.
    loads: Vec<(&'a MemberSample, f64)>,
}

impl<'a> Spread<'a> {
    pub(super) fn of(goal: Goal, sample: &'a Sample) -> Self {
        let replicas = || sample.members.iter().filter(|member| sample.is_replica(member));
        let with_load = |member: &'a MemberSample| Some((member, member.value(goal.measure.shared_part())?));
        Self {
            measure: goal.measure,
            target: goal.value.into(),
            replicas: replicas().count(),
            loads: replicas().filter_map(with_load).collect(),
        }
    }

    /// Whether the replicas exceed the target, and a new member would relieve them.
    pub(super) fn needs_members(&self) -> bool {
        self.total() > self.capacity() && self.why_unspread().is_none()
    }

    /// Why a replica that exceeds the target gets no relief from more members.
    pub(super) fn why_unshared(&self) -> Option<String> {
        self.why_unspread().or_else(|| self.why_uncounted())
    }

    fn demand(&self) -> Option<Demand> {
        if self.loads.is_empty() || self.loads.len() < self.replicas {
            return None;
        }
        let shared = if self.needs_members() { self.total() } else { self.total().min(self.capacity()) };
        Some(Demand { measure: self.measure, target: self.target, shared })
    }

    fn total(&self) -> f64 {
        self.loads.iter().map(|(_, load)| load).sum()
    }

    fn capacity(&self) -> f64 {
        self.target * self.replicas as f64
    }

    fn why_unspread(&self) -> Option<String> {
        let busy: Vec<_> = self.loads.iter().filter(|(_, load)| *load > self.target).collect();
        let (busiest, most) = busy.iter().max_by(|a, b| a.1.total_cmp(&b.1))?;
        let fact = self.measure.shared_part().name();
        let excess = format!("`{fact}` is {} on {}", Reading::rounded(*most)?, busiest.name);

        let has_hotspot =
            |member: &MemberSample| member.value(Measure::Hotspot).is_some_and(|share| share >= HOTSPOT_PERCENT);
        // A connection belongs to no shard.
        if self.measure != Measure::Connections && busy.iter().all(|(member, _)| has_hotspot(member)) {
            return Some(format!(
                "{excess}, but one part of the data has that load, so more members would not help: split it, or give it more replicas"
            ));
        }

        let lags = |member: &MemberSample| member.value(Measure::LagMillis).is_some_and(|lag| lag > LAGGING_MILLIS);
        let unused = self.loads.iter().filter(|(member, load)| *load < UNUSED_SHARE * self.target && !lags(member));
        let unused: Vec<_> = unused.collect();
        // A few unused replicas may have a reason that a new one would not have, such as a full volume.
        let (member, least) = unused.first().filter(|_| 2 * unused.len() >= self.replicas)?;
        Some(format!(
            "{excess} but {} on {}, so more members would not help: spread the clients or the data over the present ones",
            Reading::rounded(*least)?,
            member.name
        ))
    }

    /// Says so if only the load that no other member could take exceeds the target.
    fn why_uncounted(&self) -> Option<String> {
        let whole: f64 = self.loads.iter().filter_map(|(member, _)| member.value(self.measure)).sum();
        if whole <= self.capacity() || self.total() > self.capacity() {
            return None;
        }
        let mean = |total: f64| Reading::rounded(total / self.replicas as f64);
        let rest = if self.measure == Measure::Connections {
            "the rest are the pilots', or of clients that connect to every member"
        } else {
            "each member uses the rest by itself, as for replication"
        };
        Some(format!(
            "the replicas' `{}` is {}, but other members could take only {} of that: {rest}",
            self.measure.name(),
            mean(whole)?,
            mean(self.total())?
        ))
    }
}
