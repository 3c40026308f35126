//! What one coordinator sees for itself: the peak of the present hour, and how long a join takes.

use super::SECONDS_PER_HOUR;
use crate::world::ObservedState;
use protocol::database::DatabasePhase;
use protocol::id::{OperationId, PilotName};
use protocol::load_history::LoadHistory;
use protocol::record::{ClusterState, OperationKind};
use protocol::time::Timestamp;
use std::collections::BTreeMap;
use std::time::Duration;

/// An hour's peak is the highest mean over this long, so that a burst of seconds is not learned.
const SLOT: Duration = Duration::from_mins(5);

/// Finds the peak of each hour.
#[derive(Debug, Clone, Default)]
pub(super) struct PeakWatch {
    /// The number of the present slot since 1970.
    slot: u64,
    means: BTreeMap<&'static str, Mean>,
    this_hour: LoadHistory,
}

/// The readings of one measure in a slot, without a gap.
#[derive(Debug, Clone, Copy)]
struct Mean {
    first: Timestamp,
    last: Timestamp,
    sum: f64,
    count: f64,
}

impl PeakWatch {
    /// Takes in the loads that count now. Returns the peaks of an hour that has just ended.
    pub(super) fn update(&mut self, now: Timestamp, unix: u64, loads: &[(&'static str, f64)]) -> Option<LoadHistory> {
        let slot = unix / SLOT.as_secs();
        let hour_before = self.slot * SLOT.as_secs() / SECONDS_PER_HOUR;
        for (measure, mean) in std::mem::take(&mut self.means) {
            if slot == self.slot && loads.iter().any(|(name, _)| *name == measure) {
                self.means.insert(measure, mean);
            } else if mean.last.since(mean.first) >= SLOT / 2 {
                // This is the pilot's own clock, so a wall clock that jumps about records nothing.
                self.this_hour.note(hour_before, measure, (mean.sum / mean.count).round() as u32);
            }
        }
        self.slot = slot;
        for &(measure, load) in loads {
            let mean = self.means.entry(measure).or_insert(Mean { first: now, last: now, sum: 0.0, count: 0.0 });
            mean.last = now;
            mean.sum += load;
            mean.count += 1.0;
        }
        (unix / SECONDS_PER_HOUR != hour_before).then(|| std::mem::take(&mut self.this_hour))
    }
}

/// Times joins.
#[derive(Debug, Clone, Default)]
pub(super) struct JoinWatch {
    /// The operation that the last pass saw. `None` before the first pass.
    seen: Option<Option<OperationId>>,
    running: Option<RunningJoin>,
}

#[derive(Debug, Clone)]
struct RunningJoin {
    operation: OperationId,
    joiner: PilotName,
    since: Timestamp,
}

impl JoinWatch {
    /// Returns the duration of a join that has just ended, if this coordinator saw all of it and nothing disturbed it.
    pub(super) fn update(&mut self, now: Timestamp, world: &ObservedState, record: &ClusterState) -> Option<Duration> {
        let open = record.intent.as_ref().map(|intent| intent.operation.clone());
        self.running.take_if(|join| is_disturbed(world, &join.joiner));
        // A search node takes its load only once its shards have arrived.
        let is_over = |join: &mut RunningJoin| match &open {
            Some(operation) => *operation != join.operation,
            None => world.database_rules().autoscaling_objection(world).is_none(),
        };
        let ended = self.running.take_if(is_over);
        if let Some(intent) = &record.intent
            && let OperationKind::Join { joiner, .. } = &intent.kind
            && self.seen.as_ref().is_some_and(|seen| *seen != open)
        {
            let operation = intent.operation.clone();
            self.running = Some(RunningJoin { operation, joiner: joiner.name.clone(), since: now });
        }
        self.seen = Some(open);
        ended.filter(|join| record.members.contains_key(&join.joiner)).map(|join| now.since(join.since))
    }
}

fn is_disturbed(world: &ObservedState, joiner: &PilotName) -> bool {
    let phase = world.live_report(joiner).map(|report| report.database.phase);
    world.is_paused() || matches!(phase, Some(DatabasePhase::CrashLooping | DatabasePhase::JoinFailed))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The peaks after a reading every ten seconds for an hour. `clock` and `load` get the seconds since the start.
    fn peaks(clock: impl Fn(u64) -> u64, load: impl Fn(u64) -> Option<f64>) -> Vec<(u64, u32)> {
        let mut watch = PeakWatch::default();
        let mut history = LoadHistory::default();
        for second in (0..=SECONDS_PER_HOUR).step_by(10) {
            let loads: Vec<_> = load(second).map(|load| ("load", load)).into_iter().collect();
            let ended = watch.update(Timestamp::from_millis(second * 1_000), clock(second), &loads);
            history.merge(&ended.unwrap_or_default());
        }
        history.peaks().into_iter().map(|(hour, _, load)| (hour, load)).collect()
    }

    #[test]
    fn peak_is_the_highest_mean_of_five_minutes() {
        let load = |second| match second {
            600 => Some(700.0),
            1_800..2_100 => Some(150.0),
            _ => Some(100.0),
        };
        assert_eq!(peaks(|second| 7 * SECONDS_PER_HOUR + second, load), [(7, 150)]);
    }

    #[test]
    fn scattered_readings_and_a_jumping_clock_record_nothing() {
        assert_eq!(peaks(|second| second, |second| second.is_multiple_of(60).then_some(9.0)), []);
        assert_eq!(peaks(|second| second % 70 * SECONDS_PER_HOUR, |_| Some(9.0)), []);
    }
}
