//! The failovers that the pilots tell each other, so that a pilot's restart does not erase them.
//!
//! They are dated in Unix time, because one may be older than this pilot's node. They are only displayed.

use super::status::PrimaryChange;
use protocol::health::Failover;
use protocol::id::PilotName;

/// As many as fit a gossip report beside the member's health.
const REPORTED: usize = 3;
/// Two pilots date one change within so many seconds, by the delay of gossip and the difference of their clocks.
const SAME_WITHIN: u64 = 30;
/// As many as `/state` lists.
const SEEN_KEPT: usize = super::history::CHANGES_KEPT;

/// The changes of the primary that this pilot has seen itself, oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct Sightings(Vec<Sighting>);

#[derive(Debug, Clone)]
struct Sighting {
    /// In Unix seconds. It is taken once, so that the gossip of a healthy cluster can idle.
    time: u64,
    change: PrimaryChange,
    /// Whether its cause can no longer be corrected.
    is_final: bool,
}

impl Sighting {
    fn is_timely_failover(&self) -> bool {
        self.change.is_failover() && self.change.is_timely()
    }
}

impl Sightings {
    /// Takes in the newest change, which happened at this Unix time, or a correction of it.
    pub(super) fn note(&mut self, time: u64, change: &PrimaryChange, is_final: bool) {
        if let Some(last) = self.0.last_mut() {
            if (last.change.at, &last.change.to) == (change.at, &change.to) {
                last.change.clone_from(change);
                last.is_final = is_final;
                return;
            }
            last.is_final = true;
        }
        if self.0.len() == SEEN_KEPT {
            self.0.remove(0);
        }
        self.0.push(Sighting { time, change: change.clone(), is_final });
    }

    /// When this pilot saw a failover to this primary, if that was the last change.
    pub(super) fn failover_to(&self, primary: &PilotName) -> Option<u64> {
        let last = self.0.last()?;
        (last.is_timely_failover() && last.change.to == *primary).then_some(last.time)
    }

    /// Adds the peers' failovers to `missed`, and removes those that this pilot has seen itself.
    pub(super) fn update_missed<'a>(&self, missed: &mut Vec<Failover>, reported: impl Iterator<Item = &'a Failover>) {
        for failover in reported {
            if !missed.iter().any(|known| is_same(failover, known.time, &known.to)) {
                missed.push(failover.clone());
            }
        }
        for seen in self.0.iter().filter(|seen| seen.change.is_timely()) {
            missed.retain(|failover| !is_same(failover, seen.time, &seen.change.to));
        }
        keep_newest(missed);
    }

    /// What this pilot tells its peers. It passes on what it has missed, so that a failover outlasts a rolling restart.
    pub(super) fn report(&self, missed: &[Failover]) -> Vec<Failover> {
        let mut failovers = missed.to_vec();
        for seen in self.0.iter().filter(|seen| seen.is_final && seen.is_timely_failover()) {
            failovers.push(Failover { time: seen.time, to: seen.change.to.clone(), message: seen.change.to_string() });
        }
        keep_newest(&mut failovers);
        failovers
    }
}

fn is_same(failover: &Failover, time: u64, to: &PilotName) -> bool {
    failover.to == *to && failover.time.abs_diff(time) <= SAME_WITHIN
}

fn keep_newest(failovers: &mut Vec<Failover>) {
    failovers.sort_by_key(|failover| failover.time);
    failovers.drain(..failovers.len().saturating_sub(REPORTED));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pilot::primary::status::ChangeCause;
    use protocol::time::Timestamp;

    fn crash(at: u64, to: u32) -> PrimaryChange {
        let name = |ordinal: u32| PilotName::parse(&format!("orders-{ordinal}")).unwrap();
        PrimaryChange {
            at: Timestamp::from_millis(at),
            from: name(9),
            to: name(to),
            cause: ChangeCause::Crash,
            volume: None,
            oom_killed: false,
            seconds: Some(4),
        }
    }

    fn having_seen(changes: &[(u64, PrimaryChange)]) -> Sightings {
        let mut sightings = Sightings::default();
        for (time, change) in changes {
            sightings.note(*time, change, true);
        }
        sightings
    }

    fn missed_by(sightings: &Sightings, reports: &[Vec<Failover>]) -> Vec<Failover> {
        let mut missed = Vec::new();
        sightings.update_missed(&mut missed, reports.iter().flatten());
        missed
    }

    #[test]
    fn failover_outlasts_a_restart_of_every_pilot_with_its_time() {
        let reports = [1_000, 1_002].map(|time| having_seen(&[(time, crash(1, 1))]).report(&[]));
        let restarted = Sightings::default();
        let missed = missed_by(&restarted, &reports);
        assert_eq!(missed, reports[0]);
        assert_eq!(missed[0].time, 1_000);
        assert_eq!(missed_by(&Sightings::default(), &[restarted.report(&missed)]), missed);
    }

    #[test]
    fn failover_is_missed_unless_this_pilot_saw_it_in_time() {
        let reports = [having_seen(&[(1_000, crash(1, 1))]).report(&[])];
        let missed = |time, change| missed_by(&having_seen(&[(time, change)]), &reports).len();
        assert_eq!(missed(1_003, crash(7, 1)), 0);
        assert_eq!(missed(1_003, crash(7, 2)), 1);
        assert_eq!(missed(2_000, crash(7, 1)), 1);
        assert_eq!(missed(1_003, PrimaryChange { seconds: None, ..crash(7, 1) }), 1);
    }

    #[test]
    fn only_the_newest_final_and_timely_failovers_are_reported() {
        let mut changes: Vec<_> = (1..=4).map(|round| (round * 100, crash(round, 1))).collect();
        changes.push((500, PrimaryChange { cause: ChangeCause::HandOver, ..crash(5, 2) }));
        changes.push((600, PrimaryChange { seconds: None, ..crash(6, 1) }));
        let mut sightings = having_seen(&changes);
        let times = |sightings: &Sightings| sightings.report(&[]).iter().map(|it| it.time).collect::<Vec<_>>();
        sightings.note(700, &crash(7, 2), false);
        assert_eq!(times(&sightings), [200, 300, 400]);
        sightings.note(701, &crash(7, 2), true);
        assert_eq!(times(&sightings), [300, 400, 700]);
    }
}
