//! Measures how far the running operation and job are, and estimates the time left.

use crate::database::embedded;
use policies::world::ObservedState;
use protocol::admin::Drain;
use protocol::id::OperationId;
use protocol::job::JobAssignment;
use protocol::overview::Estimate;
use protocol::time::Timestamp;

/// A member's share of a job, in the units of [`Sample`].
const SHARE: u64 = 1_000_000;

/// The work that is left, in any unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Sample {
    name: OperationId,
    left: u64,
    /// Zero if only what is left is known, as for the shards on a draining member.
    total: u64,
    paused: bool,
}

/// Measures the operation by its member's bytes, or by what its drain has left to move.
pub(super) fn of_operation(world: &ObservedState) -> Option<Sample> {
    let intent = world.record.as_ref()?.record.intent.as_ref()?;
    let member = &intent.kind.subject().name;
    let database = &world.live_report(member)?.database;
    let left_to_drain = match world.admin.get(member).map(|report| &report.drain) {
        Some(Drain::Running { remaining }) => Some(*remaining),
        Some(_) | None => embedded::left_to_drain(database),
    };
    let (left, total) = match left_to_drain {
        Some(left) => (left?, 0),
        None => database.streaming.map(|bytes| (bytes.total.saturating_sub(bytes.done), bytes.total))?,
    };
    Some(Sample { name: intent.operation.clone(), left, total, paused: false })
}

/// Measures a job by its finished members and the current member's pieces.
pub(super) fn of_job(world: &ObservedState, job: &JobAssignment) -> Sample {
    let status = job.member.as_ref().and_then(|member| world.live_report(member)?.jobs.status_of(&job.job));
    let part = status.and_then(|own| (u64::from(own.pieces_done) * SHARE).checked_div(u64::from(own.pieces_total)));
    let (done, total) = (u64::from(job.members_done) * SHARE + part.unwrap_or(0), u64::from(job.members_total) * SHARE);
    Sample { name: job.job.clone(), left: total.saturating_sub(done), total, paused: job.member.is_none() }
}

/// Measures the current step of a backup or restore by the bytes of all members.
pub(super) fn of_backup(world: &ObservedState) -> Option<Sample> {
    let task = world.record.as_ref()?.record.jobs.backups.as_ref()?.task.as_ref()?;
    let statuses = task.members.keys().filter_map(|name| world.live_report(name)?.jobs.backup.as_ref()?.own.as_ref());
    let mut sample = Sample { name: task.id.clone(), left: 0, total: 0, paused: world.is_paused() };
    for status in statuses.filter(|status| status.task == task.id && status.step == task.step) {
        sample.left = sample.left.saturating_add(status.bytes_total.saturating_sub(status.bytes_done));
        sample.total = sample.total.saturating_add(status.bytes_total);
    }
    Some(sample)
}

/// Follows the samples of one piece of work after another.
#[derive(Debug, Clone, Default)]
pub(super) struct Meter {
    /// Where the current rate is measured from.
    start: Option<(Timestamp, Sample)>,
    last: Option<Sample>,
    pub(super) estimate: Option<Estimate>,
}

impl Meter {
    /// Records a sample. Returns whether it differs from the last one.
    pub(super) fn record(&mut self, now: Timestamp, sample: Option<Sample>) -> bool {
        let continues = |(last, next): (&Sample, &Sample)| {
            last.name == next.name && last.total == next.total && next.left <= last.left && !last.paused
        };
        if !self.last.as_ref().zip(sample.as_ref()).is_some_and(continues) {
            self.start = sample.clone().map(|sample| (now, sample));
        }
        let changed = self.last != sample;
        self.last = sample;
        self.estimate = self.estimate_at(now);
        changed
    }

    fn estimate_at(&self, now: Timestamp) -> Option<Estimate> {
        let ((since, first), last) = self.start.as_ref().zip(self.last.as_ref())?;
        let (left, total) = (u128::from(last.left), u128::from(last.total.max(first.left)));
        let millis = (now.since(*since).as_millis() * left).checked_div(u128::from(first.left) - left);
        Some(Estimate {
            name: last.name.clone(),
            percent: u8::try_from(((total - left) * 100).checked_div(total)?).ok()?,
            seconds_left: millis.filter(|_| !last.paused).and_then(|millis| u64::try_from(millis / 1000).ok()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The estimate after samples of `(second, left, paused)`.
    fn estimate(total: u64, samples: &[(u64, u64, bool)]) -> Option<(u8, Option<u64>)> {
        let mut meter = Meter::default();
        for &(second, left, paused) in samples {
            let sample = Sample { name: OperationId::new("job"), left, total, paused };
            meter.record(Timestamp::from_millis(second * 1000), Some(sample));
        }
        meter.estimate.map(|estimate| (estimate.percent, estimate.seconds_left))
    }

    #[test]
    fn time_left_follows_the_rate_since_the_first_sample() {
        assert_eq!(estimate(100, &[(0, 50, false)]), Some((50, None)));
        assert_eq!(estimate(100, &[(0, 50, false), (20, 40, false)]), Some((60, Some(80))));
        assert_eq!(estimate(0, &[(0, 8, false), (10, 6, false)]), Some((25, Some(30))));
        assert_eq!(estimate(0, &[(0, 0, false)]), None);
    }

    #[test]
    fn pause_or_retry_starts_a_new_measurement() {
        assert_eq!(estimate(100, &[(0, 50, false), (20, 40, true)]), Some((60, None)));
        assert_eq!(estimate(100, &[(0, 50, true), (900, 50, false), (910, 40, false)]), Some((60, Some(40))));
        assert_eq!(estimate(100, &[(0, 50, false), (10, 20, false), (20, 90, false)]), Some((10, None)));
    }
}
