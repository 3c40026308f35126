use super::history::{Cluster, History, Member};
use super::status::{ChangeCause, FailedHandOver};
use protocol::health::VolumeCondition;
use protocol::id::{PilotName, Uid};
use protocol::time::Timestamp;
use std::time::Duration;

fn name(ordinal: u32) -> PilotName {
    PilotName::parse(&format!("orders-{ordinal}")).expect("a pod name")
}

/// A pilot's observations, one each second, of a cluster whose first primary is `orders-0`.
#[derive(Default)]
struct Observer {
    history: History,
    now: Timestamp,
    commits: bool,
    is_cut_off: bool,
    events: Vec<String>,
}

impl Observer {
    fn new() -> Self {
        let mut observer = Self::default();
        observer.watch(60, Some(0), || crashed(0));
        observer
    }

    fn watch(&mut self, seconds: u32, primary: Option<u32>, first: impl Fn() -> Member) {
        for _ in 0..seconds {
            self.now = self.now.plus(Duration::from_secs(1));
            let cluster = Cluster { primary: primary.map(name), commits: self.commits, is_cut_off: self.is_cut_off };
            let member = |member: &PilotName| if *member == name(0) { first() } else { Member::default() };
            let finished = self.history.observe(self.now, &cluster, member);
            self.events.extend(finished.map(|change| change.to_string()));
        }
    }
}

fn crashed(times: u64) -> Member {
    Member { crashes: Some((Uid::new("pod"), times)), ..Member::default() }
}

fn showing(cause: ChangeCause, seconds: u64) -> Member {
    Member { signs: vec![(cause, Duration::from_secs(seconds))], ..crashed(0) }
}

#[test]
fn crash_is_reported_once_with_the_time_without_a_primary() {
    let mut observer = Observer::new();
    observer.watch(4, None, || crashed(1));
    observer.watch(30, Some(1), || crashed(1));
    assert_eq!(observer.events, ["failover from orders-0 to orders-1 in about 4 s: the database of orders-0 crashed"]);
    assert_eq!(observer.history.status.counts, [(ChangeCause::Crash, 1)].into());
}

#[test]
fn hung_volume_found_after_the_election_explains_the_crash() {
    let mut observer = Observer::new();
    observer.watch(4, Some(1), || crashed(1));
    observer.watch(30, Some(1), || Member { volume: Some(VolumeCondition::Hung), ..showing(ChangeCause::Volume, 7) });
    assert_eq!(observer.events, ["failover from orders-0 to orders-1 in about 3 s: the volume of orders-0 was hung"]);
}

#[test]
fn only_a_new_kill_for_lack_of_memory_is_named_as_the_cause() {
    for (killed_at, cause) in [(5, "crashed"), (9, "was OOMKilled")] {
        let mut observer = Observer::new();
        observer.watch(5, Some(0), || Member { oom_killed_at: Some(5), ..crashed(0) });
        observer.watch(4, None, || Member { oom_killed_at: Some(5), ..crashed(1) });
        observer.watch(30, Some(1), || Member { oom_killed_at: Some(killed_at), ..crashed(1) });
        assert!(observer.events[0].ends_with(cause), "{:?}", observer.events);
    }
}

#[test]
fn hand_over_stays_planned_despite_earlier_and_later_faults() {
    let mut observer = Observer::new();
    observer.watch(5, None, || showing(ChangeCause::Unreachable, 3));
    observer.watch(5, Some(0), || crashed(0));
    observer.watch(2, Some(0), || showing(ChangeCause::HandOver, 0));
    observer.watch(1, Some(1), || crashed(0));
    observer.watch(30, Some(1), || showing(ChangeCause::Unreachable, 3));
    assert_eq!(observer.events, ["switchover from orders-0 to orders-1 in about 2 s"]);
}

#[test]
fn time_in_which_clients_committed_is_no_part_of_a_failover() {
    let mut observer = Observer::new();
    let unreachable = || showing(ChangeCause::Unreachable, 3);
    observer.commits = true;
    observer.watch(1, Some(0), || crashed(0));
    observer.watch(600, None, unreachable);
    observer.commits = false;
    observer.watch(19, None, unreachable);
    observer.commits = true;
    observer.watch(30, Some(1), unreachable);
    assert_eq!(observer.events, ["failover from orders-0 to orders-1 in about 30 s: orders-0 was unreachable"]);
}

#[test]
fn pilot_that_was_cut_off_states_no_duration() {
    let mut observer = Observer::new();
    observer.is_cut_off = true;
    observer.watch(300, None, || showing(ChangeCause::Unreachable, 0));
    observer.is_cut_off = false;
    observer.watch(30, Some(1), || crashed(0));
    assert_eq!(observer.events, ["failover from orders-0 to orders-1: orders-0 was unreachable"]);
}

#[test]
fn rapid_changes_are_all_counted_and_the_list_is_bounded() {
    let mut observer = Observer::new();
    for round in 1..=30 {
        observer.watch(1, Some(round % 3), || crashed(0));
    }
    observer.watch(30, Some(0), || crashed(0));
    assert_eq!(observer.events.len(), 30);
    assert_eq!(observer.history.status.changes.len(), 20);
}

#[test]
fn failed_hand_over_is_kept_until_the_role_moves() {
    let mut observer = Observer::new();
    let failure = FailedHandOver { to: name(1), error: "refused".to_owned(), retried: true };
    observer.watch(30, Some(0), || Member { failed_hand_over: Some(failure.clone()), ..crashed(0) });
    observer.watch(60, Some(0), || crashed(0));
    assert_eq!(observer.history.status.failed_hand_over, Some(failure));
    observer.watch(1, Some(1), || crashed(0));
    assert_eq!(observer.history.status.failed_hand_over, None);
}

#[test]
fn hand_over_that_completes_after_its_timeout_is_no_failover() {
    let cause = |tried_for, waited, successor| {
        let mut observer = Observer::new();
        let failure = FailedHandOver { to: name(1), error: "failed".to_owned(), retried: false };
        observer.watch(tried_for, Some(0), || showing(ChangeCause::HandOver, 0));
        observer.watch(waited, Some(0), || Member { failed_hand_over: Some(failure.clone()), ..crashed(0) });
        observer.watch(2, None, || showing(ChangeCause::NotServing, 0));
        observer.watch(30, Some(successor), || crashed(0));
        observer.history.status.changes[0].cause
    };
    assert_eq!(cause(25, 5, 1), ChangeCause::HandOver);
    assert_eq!([cause(1, 5, 1), cause(25, 200, 1), cause(25, 5, 2)], [ChangeCause::NotServing; 3]);
}
