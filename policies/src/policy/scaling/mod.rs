//! The parts of the `scale` section that state a goal: a target, a schedule, and limits for the CPU and the volumes.

mod cpu;
mod learn;
mod period;

pub use cpu::{Cpu, Millicores};
pub(crate) use learn::LEARN;
pub use period::Period;
pub(crate) use period::{Days, MAX_PERIODS, SCHEDULE, TimeOfDay};

use super::Scale;
use super::automation::demand::Goal;
use super::automation::sample::LocalTime;
use super::automation::{MAX_STEP, Measure, Step, format_size, parse_size};
use super::setting::{Bounds, Field, Kind, Section, Setting, section};
use super::text::{Syntax, SyntaxError};
use std::time::Duration;

const CPU_PERCENT: Bounds<u32> = Bounds { min: 0, default: 0, max: 1_000 };
const CONNECTIONS: Bounds<u32> = Bounds { min: 0, default: 0, max: 1_000_000 };
const REQUESTS: Bounds<u32> = Bounds { min: 0, default: 0, max: 10_000_000 };
const ADD_AFTER: Bounds<Duration> =
    Bounds { min: Duration::ZERO, default: Duration::from_mins(2), max: Duration::from_hours(7 * 24) };
const REMOVE_AFTER: Bounds<Duration> = Bounds { default: Duration::from_mins(15), ..ADD_AFTER };
const USED_PERCENT: Bounds<u32> = Bounds { min: 10, default: 80, max: 95 };
/// With a short form, scaling out and growth wait no longer than this unless their own cooldown is set.
const SHORT_FORM_COOLDOWN: Duration = Duration::from_mins(5);
/// The facts take up to half a minute to show the effect of a resize.
const CPU_COOLDOWN: Duration = Duration::from_mins(1);
const SHORTEST_COOLDOWN: Duration = Duration::from_secs(10);

section! {
    /// The load that a replica should have. The coordinator adds and removes members within `scale.bounds` to meet every target that is set. In a database without a primary, every member that holds data is a replica.
    Target at "spec.scale.target" in (p => p.scale.target), with { learn: bool }

    /// The mean CPU that a replica spends on its clients, as a percentage of `resources.requests.cpu`. 0 sets no target.
    ///
    /// Raising it saves members, and leaves less room for a spike.
    ///
    /// Source: the fact `cpu.sharedPercent`.
    "cpuPercent" cpu_percent: Count = CPU_PERCENT,

    /// The mean number of a replica's client connections. On MongoDB only busy ones count, and on Cassandra none. 0 sets no target.
    ///
    /// Raising it saves members. Keep it below the server's limit.
    ///
    /// Source: the fact `connections.shared`.
    "connections" connections: Count = CONNECTIONS,

    /// The mean request rate of a replica. 0 sets no target.
    ///
    /// Raising it saves members, and leaves less room for a spike.
    ///
    /// Source: the fact `requests.perSecond`.
    "requestsPerSecond" requests_per_second: Count = REQUESTS,

    /// How long the load must stay above a target before members are added.
    ///
    /// Raising it rides out longer spikes, and adds members later.
    ///
    /// Source: a choice, not a measurement. A new member must copy its data first, so it cannot help with a short spike.
    "addAfter" add_after: Duration = ADD_AFTER,

    /// How long fewer members must have been enough before some are removed. They are enough if they would stay under 90% of each target.
    ///
    /// Raising it keeps members through longer lulls.
    ///
    /// Source: a choice, not a measurement. Adding a member again costs a copy of the data.
    "removeAfter" remove_after: Duration = REMOVE_AFTER,
}

impl Target {
    /// The targets that are set.
    pub(crate) fn goals(&self) -> Vec<Goal> {
        let all = [
            (Measure::CpuPercent, self.cpu_percent),
            (Measure::Connections, self.connections),
            (Measure::Requests, self.requests_per_second),
        ];
        all.into_iter().filter(|(_, value)| *value > 0).map(|(measure, value)| Goal { measure, value }).collect()
    }
}

section! {
    /// Automatic growth of the data volumes. Their StorageClass must allow expansion.
    Volumes at "spec.scale.volumes" in (p => p.scale.volumes), with {}

    /// The size up to which the volumes grow. If empty, only rules grow them.
    "max" max: Text[Option<Bytes>],
    /// The smallest step: a percentage of the present size, or a size such as `10Gi`. Volumes that fill quickly get enough for
    /// six hours instead, but that at most doubles them.
    "step" step: Text[GrowthStep],

    /// The volumes grow when one is fuller than this. They also grow when one is over half full and would fill up within an hour.
    ///
    /// Raising it leaves less time for the storage driver to expand them.
    ///
    /// Source: a choice, not a measurement. From 90%, `pilot status` reports a volume as a problem.
    "usedPercent" used_percent: Count = USED_PERCENT,
}

section! {
    /// Replaces `scale.cooldown` for one kind of change.
    Cooldowns at "spec.scale.cooldowns" in (p => p.scale.cooldowns), with {}

    /// How long after the last operation a rule may add members. If empty, `scale.cooldown` applies, but at most 5m with
    /// `scale.target` or `scale.schedule`.
    "out" out: Text[Option<Cooldown>],
    /// How long after the last operation a rule may remove members. If empty, `scale.cooldown` applies.
    "in" inward: Text[Option<Cooldown>],
    /// How long after the last expansion a rule may grow the volumes. If empty, `scale.cooldown` applies, but at most 5m with
    /// `scale.volumes.max`.
    "volumes" volumes: Text[Option<Cooldown>],
    /// How long after a rule has changed the CPU one may do so again. If empty, that is 1m.
    "cpu" cpu: Text[Option<Cooldown>],
}

impl Scale {
    /// The time that must pass before a rule takes this step, and the setting that changes it.
    pub fn cooldown_of(&self, step: &Step) -> (Duration, &'static str) {
        let (own, setting, has_short_form) = match step {
            Step::Add(_) | Step::AtLeast(_) | Step::Forecast => {
                (self.cooldowns.out, "scale.cooldowns.out", self.has_size_goal())
            }
            Step::Remove(_) => (self.cooldowns.inward, "scale.cooldowns.in", false),
            Step::Grow(_) => (self.cooldowns.volumes, "scale.cooldowns.volumes", self.volumes.max.is_some()),
            Step::AddCpu(_) | Step::RemoveCpu(_) => {
                return (self.cooldowns.cpu.map_or(CPU_COOLDOWN, |own| own.0), "scale.cooldowns.cpu");
            }
            Step::Condition(_) => return (Duration::ZERO, ""),
        };
        match own {
            Some(Cooldown(duration)) => (duration, setting),
            None if has_short_form && self.cooldown > SHORT_FORM_COOLDOWN => (SHORT_FORM_COOLDOWN, setting),
            None => (self.cooldown, "scale.cooldown"),
        }
    }

    /// The time in `scale.timeZone`.
    pub fn local_time(&self, unix: u64) -> Option<LocalTime> {
        self.time_zone.local_time(unix)
    }

    /// Whether a target or a schedule sets the size.
    pub(crate) fn has_size_goal(&self) -> bool {
        !self.schedule.is_empty() || !self.target.goals().is_empty()
    }
}

/// A size of a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bytes(pub(crate) u64);

impl Syntax for Bytes {
    const NAME: &str = "size";
    const EXAMPLE: &str = "500Gi";

    fn read(text: &str) -> Result<Self, SyntaxError> {
        parse_size(text).map(Self).ok_or(SyntaxError::Size)
    }

    fn write(&self) -> String {
        format_size(self.0)
    }
}

/// The value of `scale.volumes.step`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GrowthStep {
    /// A share of the present size.
    Percent(u32),
    /// A fixed amount.
    Bytes(u64),
}

impl Default for GrowthStep {
    fn default() -> Self {
        Self::Percent(20)
    }
}

impl Syntax for GrowthStep {
    const NAME: &str = "percentage or size";
    const EXAMPLE: &str = "10Gi";

    fn read(text: &str) -> Result<Self, SyntaxError> {
        let step = match text.strip_suffix('%') {
            Some(number) => {
                number.trim().parse().ok().filter(|number| (1..=MAX_STEP).contains(number)).map(Self::Percent)
            }
            None => parse_size(text).map(Self::Bytes),
        };
        step.ok_or(SyntaxError::GrowthStep)
    }

    fn write(&self) -> String {
        match self {
            Self::Percent(percent) => format!("{percent}%"),
            Self::Bytes(bytes) => format_size(*bytes),
        }
    }
}

/// A value of `scale.cooldowns`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cooldown(Duration);

impl Syntax for Cooldown {
    const NAME: &str = "duration";
    const EXAMPLE: &str = "10m";

    fn read(text: &str) -> Result<Self, SyntaxError> {
        let allowed = SHORTEST_COOLDOWN..=ADD_AFTER.max;
        let duration = humantime::parse_duration(text).ok().filter(|duration| allowed.contains(duration));
        duration.map(Self).ok_or(SyntaxError::Cooldown)
    }

    fn write(&self) -> String {
        self.0.write()
    }
}
