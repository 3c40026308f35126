//! Checks that no pilot calls the cluster healthy while no new client can commit.

use super::{Status, Verdict};
use crate::chaos::console::clock;
use crate::chaos::status::Reading;
use crate::chaos::workload::REQUEST_TIMEOUT;
use std::collections::BTreeSet;
use std::time::Duration;

const CHECK: &str = "Status tells the truth";
const NOTICED_WITHIN: Duration = Duration::from_secs(15);

/// Both lists are in order of time.
pub(in crate::chaos) fn check(readings: &[Reading], commits: &[Duration]) -> Verdict {
    let mut noticed = BTreeSet::new();
    let mut due = 0;
    let mut wrong = Vec::new();
    for reading in readings {
        let pilot_in_gap = (&reading.pod, reading.silent_since);
        if !reading.is_healthy {
            noticed.insert(pilot_in_gap);
        }
        if reading.silence() < NOTICED_WITHIN {
            continue;
        }
        due += 1;
        // A pilot that has reported the outage may see its end before the clients, which still wait for their timeouts.
        let allowance = if noticed.contains(&pilot_in_gap) { REQUEST_TIMEOUT } else { Duration::ZERO };
        let next_commit = commits.get(commits.partition_point(|time| *time <= reading.silent_since));
        if reading.is_healthy && next_commit.is_none_or(|time| *time > reading.answered + allowance) {
            wrong.push(reading);
        }
    }
    let limit = NOTICED_WITHIN.as_secs();
    if due == 0 {
        return Verdict::new(CHECK, Status::Passed, format!("commits never stopped for {limit} s"));
    }
    let detail = format!("{} of {due} readings after {limit} s without a commit were wrongly healthy", wrong.len());
    let Some(worst) = wrong.iter().max_by_key(|reading| reading.silence()) else {
        return Verdict::new(CHECK, Status::Passed, detail);
    };
    let example = format!("{} at {}, after {} s", worst.pod, clock(worst.asked), worst.silence().as_secs());
    Verdict::new(CHECK, Status::Violated, format!("{detail}, such as that of {example}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last commit before the readings was at 100 s.
    fn status(readings: &[(&str, u64, bool)], next_commit: u64) -> Status {
        let at = Duration::from_secs;
        let reading = |&(pod, time, is_healthy): &(&str, u64, bool)| Reading {
            pod: pod.to_owned(),
            silent_since: at(100),
            asked: at(time),
            answered: at(time + 1),
            is_healthy,
            is_outage: false,
        };
        let readings: Vec<Reading> = readings.iter().map(reading).collect();
        check(&readings, &[at(100), at(next_commit)]).status
    }

    #[test]
    fn healthy_after_fifteen_silent_seconds_is_a_violation() {
        assert_eq!(status(&[("a", 114, true), ("a", 115, false)], 200), Status::Passed);
        assert_eq!(status(&[("a", 115, false), ("b", 115, true)], 117), Status::Violated);
    }

    #[test]
    fn commit_during_the_request_justifies_the_answer() {
        assert_eq!(status(&[("a", 115, true)], 116), Status::Passed);
    }

    #[test]
    fn pilot_may_see_the_recovery_one_timeout_before_the_clients() {
        let readings = [("a", 110, false), ("a", 130, true)];
        assert_eq!(status(&readings, 136), Status::Passed);
        assert_eq!(status(&readings, 137), Status::Violated);
    }
}
