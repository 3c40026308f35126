//! Checks that the pilots neither cause nor report an outage of a database that works.

use super::{Status, Verdict};
use crate::chaos::console::clock;
use crate::chaos::faults::Injected;
use crate::chaos::flow::longest_pause;
use crate::chaos::history::Operation;
use crate::chaos::status::Reading;
use crate::chaos::workload::REQUEST_TIMEOUT;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

const COSTS: &str = "The pilots take down no working database";
const ALARMS: &str = "Status reports no false outage";
/// By then, the pilots must know that an outage has ended.
const NOTICED_WITHIN: Duration = Duration::from_secs(15);
/// Commits with shorter pauses are steady.
const PAUSE: Duration = Duration::from_secs(2);

/// What a grey failure has cost new clients.
#[derive(Debug, Clone, Copy)]
pub(in crate::chaos) struct Cost {
    pub(in crate::chaos) gap: Duration,
    pub(in crate::chaos) allowed: Duration,
}

/// There is no verdict without a grey failure.
pub(in crate::chaos) fn costs(faults: &[Injected]) -> Option<Verdict> {
    let costs: Vec<(&Injected, Cost)> = faults.iter().filter_map(|fault| Some((fault, fault.cost?))).collect();
    let mut parts = vec![format!("grey failures: {}", costs.len())];
    for (fault, cost) in costs.iter().filter(|(_, cost)| cost.gap > cost.allowed + REQUEST_TIMEOUT) {
        let times = format!("{} s instead of {} s", cost.gap.as_secs(), cost.allowed.as_secs());
        parts.push(format!("at {}, {}: {times}", clock(fault.began), fault.description));
    }
    let status = if parts.len() == 1 { Status::Passed } else { Status::Violated };
    (!costs.is_empty()).then(|| Verdict::new(COSTS, status, parts.join("; ")))
}

/// A pilot that is cut off cannot know better, so it takes most of them to be wrong. Both lists are in order of time.
pub(in crate::chaos) fn alarms(readings: &[Reading], commits: &[Duration]) -> Verdict {
    let is_steady = |at: Duration| longest_pause(commits, at.saturating_sub(NOTICED_WITHIN)..at + 2 * PAUSE) < PAUSE;
    let rounds = readings.chunk_by(|one, other| one.asked == other.asked);
    let due: Vec<&[Reading]> = rounds.filter(|round| is_steady(round[0].asked)).collect();
    let is_alarm = |round: &[Reading]| round.iter().filter(|reading| reading.is_outage).count() * 2 > round.len();
    let wrong: Vec<String> = due.iter().filter(|round| is_alarm(round)).map(|round| clock(round[0].asked)).collect();
    let detail = format!("{} of {} readings beside steady commits showed an outage", wrong.len(), due.len());
    match wrong.first() {
        Some(time) => Verdict::new(ALARMS, Status::Violated, format!("{detail}, first at {time}")),
        None => Verdict::new(ALARMS, Status::Passed, detail),
    }
}

/// Whether each member that clients called before this time kept committing. Without a write Service, a client may be led to any.
pub(in crate::chaos) fn all_members_commit(operations: &[Operation], at: Duration) -> bool {
    let period = at.saturating_sub(NOTICED_WITHIN)..at;
    let mut commits: BTreeMap<IpAddr, Vec<Duration>> = BTreeMap::new();
    for operation in operations.iter().filter(|operation| period.contains(&operation.completed)) {
        let commit = operation.is_acknowledged().then_some(operation.completed);
        commits.entry(operation.member).or_default().extend(commit);
    }
    commits.into_values().all(|mut commits| {
        commits.sort_unstable();
        longest_pause(&commits, period.clone()) < REQUEST_TIMEOUT
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::history::build::{ok, unknown};
    use crate::chaos::history::{Call, Reply};

    #[test]
    fn one_member_without_commits_makes_an_outage_true() {
        let write = Call::Write { key: 1 };
        let at = Duration::from_secs(30);
        let mut operations: Vec<Operation> = (0..30).rev().map(|end| ok(0, end, write, Reply::Applied)).collect();
        assert!(all_members_commit(&operations, at));
        operations.push(Operation { member: IpAddr::from([127, 64, 0, 2]), ..unknown(20, 25, write) });
        assert!(!all_members_commit(&operations, at));
    }

    #[test]
    fn outage_is_false_if_most_pilots_report_it_beside_steady_commits() {
        let asked = Duration::from_secs(30);
        let reading = |is_outage| Reading {
            pod: String::new(),
            silent_since: asked,
            asked,
            answered: asked,
            is_healthy: false,
            is_outage,
        };
        let commits: Vec<Duration> = (0..60).map(Duration::from_secs).collect();
        assert_eq!(alarms(&[true, true, false].map(reading), &commits).status, Status::Violated);
        assert_eq!(alarms(&[true, false, false].map(reading), &commits).status, Status::Passed);
        assert_eq!(alarms(&[true; 3].map(reading), &commits[20..]).status, Status::Passed);
    }
}
