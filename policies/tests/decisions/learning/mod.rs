//! `scale.target.learn`: members arrive before the load.

mod benchmark;
mod cluster;
mod days;

use crate::world::{LIMITS, plan_within, record};
use cluster::{Cluster, DAY, HOUR, JOIN, START, parse};
use policies::automation::Tracker;
use policies::database::etcd;
use policies::policy::Policy;
use protocol::load_history::{LoadHistory, TimedJoin};
use protocol::scaling::RuleState;

const READS: &str = "requests.perSecond";
const CPU: &str = "cpu.millicores";
const FIRST_HOUR: u64 = START / 3_600;
/// Three members can take this at a target of 100.
const QUIET: u32 = 100;
/// This takes seven.
const BUSY: u32 = 550;

fn policy(max: u32, target: &str) -> String {
    format!("bounds: {{min: 3, max: {max}}}, timeZone: Europe/Berlin, target: {{{target}, learn: true}}")
}

/// A cluster that was busy from 08:00 to 09:00 on its first two days. It is 06:00 on the third.
fn experienced(max: u32, target: &str, measure: &str) -> Cluster {
    let mut cluster = Cluster::new(&policy(max, target));
    let history = &mut record(&mut cluster.world).load_history;
    for hour in 0..48 {
        history.note(FIRST_HOUR + hour, measure, if hour % 24 == 8 { BUSY } else { QUIET });
    }
    history.last_join = Some(TimedJoin { hour: FIRST_HOUR + 32, seconds: JOIN * 60 });
    cluster.minute = at(6, 0);
    cluster
}

/// A time on the third day.
fn at(hour: u64, minute: u64) -> u64 {
    2 * DAY + hour * HOUR + minute
}

fn run_until(cluster: &mut Cluster, minute: u64, reads: u32) {
    while cluster.minute < minute {
        cluster.step(reads.into());
    }
}

fn size_at_eight(cluster: &mut Cluster) -> Option<u32> {
    cluster.step(QUIET.into());
    cluster.status().forecast.expect("a forecast").members[2]
}

#[test]
fn setting_needs_a_target_and_changes_only_its_own_hash() {
    let without = parse("target: {cpuPercent: 60}").unwrap();
    let with = parse("target: {cpuPercent: 60, learn: true}").unwrap();
    assert_eq!(parse("target: {cpuPercent: 60, learn: false}").unwrap().hash(), without.hash());
    assert!(!without.to_yaml().contains("learn"));
    assert_ne!(with.hash(), without.hash());
    assert_eq!(Policy::parse(&with.to_yaml(), "printed").unwrap(), with);
    assert!(parse("target: {learn: true}").unwrap_err().contains("cpuPercent: 60"));
    assert!(parse("target: {cpuPercent: 60, learn: 4w}").unwrap_err().contains("true or false"));
}

#[test]
fn members_arrive_before_the_load_and_stay_until_it_is_over() {
    let mut cluster = experienced(9, "requestsPerSecond: 100", READS);
    run_until(&mut cluster, at(7, 57), QUIET);
    assert_eq!(cluster.replicas(), 6);
    // The load is late, and the next coordinator has only the cluster state.
    cluster.change_coordinator();
    run_until(&mut cluster, at(9, 1), QUIET);
    assert_eq!(cluster.resizes, [(at(6, 35), 7), (at(9, 0), 5)]);
}

#[test]
fn first_day_only_reacts_and_records_its_hours_and_joins() {
    let mut cluster = Cluster::new(&policy(9, "requestsPerSecond: 100"));
    run_until(&mut cluster, 70, QUIET);
    let status = cluster.status();
    assert_eq!(status.state, RuleState::False);
    assert!(status.reason.unwrap().starts_with("too little history"));
    assert_eq!(status.forecast.unwrap().learned_hours, 1);
    run_until(&mut cluster, 2 * HOUR + 1, 300);
    assert_eq!(cluster.resizes, [(72, 5)]);
    assert_eq!(cluster.history_writes, [HOUR, 72 + JOIN, 2 * HOUR]);
    let history = &cluster.record().load_history;
    assert_eq!(history.peaks(), [(FIRST_HOUR, READS, QUIET), (FIRST_HOUR + 1, READS, 300)]);
    assert_eq!(history.last_join, Some(TimedJoin { hour: FIRST_HOUR + 1, seconds: JOIN * 60 }));
}

#[test]
fn join_that_another_coordinator_began_is_not_timed() {
    let mut cluster = Cluster::new(&policy(9, "requestsPerSecond: 100"));
    run_until(&mut cluster, 15, 300);
    cluster.change_coordinator();
    run_until(&mut cluster, 30, 300);
    assert_eq!(cluster.replicas(), 3);
    assert_eq!(cluster.record().load_history.last_join, None);
}

#[test]
fn target_still_adds_members_for_a_load_that_was_not_expected() {
    let mut cluster = experienced(9, "requestsPerSecond: 100", READS);
    cluster.minute = at(12, 0);
    run_until(&mut cluster, at(12, 10), 300);
    assert_eq!(cluster.resizes, [(at(12, 5), 5)]);
}

#[test]
fn forecast_follows_the_present_bounds_target_and_cpu_request() {
    assert_eq!(size_at_eight(&mut experienced(5, "requestsPerSecond: 100", READS)), Some(5));
    assert_eq!(size_at_eight(&mut experienced(9, "requestsPerSecond: 200", READS)), Some(5));
    assert_eq!(size_at_eight(&mut experienced(9, "cpuPercent: 10", READS)), None);
    for (request, size) in [(500, 9), (1_000, 7), (2_000, 5)] {
        let mut cluster = experienced(9, "cpuPercent: 10", CPU);
        cluster.request = request;
        assert_eq!(size_at_eight(&mut cluster), Some(size), "with {request}m");
    }
}

#[test]
fn cpu_of_an_early_join_is_not_learned_as_load() {
    let mut cluster = experienced(5, "cpuPercent: 10", CPU);
    cluster.donor_cpu = 80.0;
    run_until(&mut cluster, at(8, 1), QUIET);
    assert_eq!(cluster.resizes, [(at(7, 15), 5)]);
    assert_eq!(cluster.record().load_history.peaks().last(), Some(&(FIRST_HOUR + 55, CPU, QUIET)));
}

#[test]
fn database_that_cannot_share_its_load_gets_no_members() {
    let mut cluster = experienced(9, "requestsPerSecond: 100", READS);
    cluster.world.traits = &etcd::TRAITS;
    cluster.world.clock = Some(START + at(7, 30) * 60);
    let facts = Tracker::default().update(Default::default(), &cluster.world);
    assert_eq!(facts.forecast, Default::default());
}

#[test]
fn history_outlasts_the_setting_until_it_is_too_old() {
    let mut cluster = experienced(9, "requestsPerSecond: 100", READS);
    cluster.step(QUIET.into());
    cluster.world.policy = parse("bounds: {min: 3}").unwrap().into();
    cluster.world.rules = Default::default();
    plan_within(LIMITS, &mut cluster.world);
    assert_eq!(cluster.record().load_history.peaks().len(), 48);
    cluster.world.clock = Some(START + 25 * DAY * 60);
    plan_within(LIMITS, &mut cluster.world);
    assert_eq!(cluster.record().load_history, LoadHistory::default());
}
