//! Checks that writes resume in time while one member's disk is sick.

use super::{Status, Verdict};
use crate::chaos::console::clock;
use crate::chaos::faults::Injected;
use crate::chaos::flow::Flow;
use crate::chaos::workload::REQUEST_TIMEOUT;
use std::fmt;
use std::time::Duration;

const CHECK: &str = "One sick member does not stop the cluster";

/// What the clients saw while a disk was sick.
#[derive(Debug, Clone, Copy)]
pub(in crate::chaos) struct WriteGap {
    pub(in crate::chaos) any_client: Flow,
    /// The client of the write Service, if the database has one.
    pub(in crate::chaos) service: Option<Flow>,
    /// The longest gap that the manual allows.
    pub(in crate::chaos) promised: Duration,
}

impl WriteGap {
    fn longest(&self) -> Duration {
        let service = self.service.map(|flow| flow.longest_gap).unwrap_or_default();
        self.any_client.longest_gap.max(service)
    }

    /// A client may wait for one more timeout on the sick member before it reconnects.
    pub(in crate::chaos) fn is_too_long(&self) -> bool {
        self.longest() > self.promised + REQUEST_TIMEOUT
    }

    pub(in crate::chaos) fn has_ended(&self) -> bool {
        self.any_client.is_steady && self.service.is_none_or(|flow| flow.is_steady)
    }
}

impl fmt::Display for WriteGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |flow: Flow| {
            let prefix = if flow.is_steady { "" } else { "at least " };
            format!("{prefix}{:.1} s", flow.longest_gap.as_secs_f64())
        };
        f.write_str(&seconds(self.any_client))?;
        match self.service {
            Some(service) => write!(f, ", and {} through the Service", seconds(service)),
            None => Ok(()),
        }
    }
}

/// There is no verdict if no disk was sick while the clients ran.
pub(in crate::chaos) fn check(faults: &[Injected]) -> Option<Verdict> {
    let gaps: Vec<(&Injected, WriteGap)> = faults.iter().filter_map(|fault| Some((fault, fault.gap?))).collect();
    let longest = gaps.iter().map(|(_, gap)| gap.longest()).max()?;
    let mut parts = vec![format!("sick disks: {}; longest write gap: {:.1} s", gaps.len(), longest.as_secs_f64())];
    let mut status = Status::Passed;
    for (fault, gap) in gaps.iter().filter(|(_, gap)| gap.is_too_long()) {
        status = Status::Violated;
        let promised = gap.promised.as_secs();
        parts.push(format!("at {}, {}: {gap}, instead of {promised} s", clock(fault.began), fault.description));
    }
    Some(Verdict::new(CHECK, status, parts.join("; ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::schedule::FaultKind;

    fn fault(any_client: u64, service: Option<u64>) -> Injected {
        let flow = |seconds| Flow { longest_gap: Duration::from_secs(seconds), is_steady: true };
        let promised = Duration::from_secs(20);
        let gap = WriteGap { any_client: flow(any_client), service: service.map(flow), promised };
        Injected { gap: Some(gap), ..Injected::new(FaultKind::HungDisk, "hung disk".to_owned(), Duration::ZERO) }
    }

    #[test]
    fn gap_may_exceed_the_promise_by_one_client_timeout() {
        assert_eq!(check(&[fault(25, None)]).unwrap().status, Status::Passed);
        assert_eq!(check(&[fault(1, None), fault(26, None)]).unwrap().status, Status::Violated);
    }

    #[test]
    fn label_that_stays_on_the_sick_member_is_a_violation() {
        let verdict = check(&[fault(8, Some(40))]).unwrap();
        assert_eq!(verdict.status, Status::Violated);
        assert!(verdict.detail.contains("hung disk: 8.0 s, and 40.0 s through the Service"), "{}", verdict.detail);
    }

    #[test]
    fn run_without_a_sick_disk_has_no_verdict() {
        assert!(check(&[Injected::new(FaultKind::Roll, String::new(), Duration::ZERO)]).is_none());
    }
}
