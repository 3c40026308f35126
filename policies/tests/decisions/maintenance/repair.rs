//! Scheduled and requested jobs.

use super::*;
use policies::job::summary;
use policies::plan::Rule;
use policies::plan::condition::{REPAIR_DELEGATED, REPAIR_OVERDUE};
use policies::policy::schedule::{Cron, Zone};
use protocol::database::{DatabasePhase, Disk};
use protocol::maintenance::RepairHistory;
use std::time::Duration;

const WEEKLY: &str = "repair: { schedule: '0 3 * * MON' }";
const NIGHTS: &str = "windows: { schedule: '0 2 * * *', duration: 2h, timeZone: Europe/Berlin }";

fn repairing() -> ObservedState {
    let mut world = cluster(3, WEEKLY);
    at(&mut world, 3 * HOUR);
    world
}

#[test]
fn repair_starts_on_time_visits_each_member_and_records_its_start() {
    let mut world = cluster(3, WEEKLY);
    at(&mut world, 3 * HOUR - 1);
    assert_eq!(job(&world), None);
    for ordinal in 0..3 {
        at(&mut world, (3 + u64::from(ordinal)) * HOUR);
        assert_eq!((worker(&world), record(&mut world).jobs.repaired.all), (Some(ordinal), None));
        reports(&mut world, JobState::Done);
    }
    assert_eq!(job(&world), None);
    assert_eq!(record(&mut world).jobs.repaired.tables["shop.items"], MONDAY + 3 * HOUR);
    assert_eq!(summary(&world, LIMITS).and_then(|summary| summary.next_repair), Some(MONDAY + 7 * DAY + 3 * HOUR));
}

#[test]
fn missed_times_start_one_repair_and_a_wrong_clock_blocks_none() {
    let mut world = cluster(3, WEEKLY);
    at(&mut world, 4_000 * DAY);
    finish_job(&mut world);
    assert_eq!(job(&world), None);
    at(&mut world, DAY);
    at(&mut world, 9 * DAY);
    assert_eq!(worker(&world), Some(0));
    assert!(condition(&world, REPAIR_OVERDUE).is_some(), "a success in the future does not count");
}

#[test]
fn repair_pauses_with_its_reason() {
    type Change = fn(&mut ObservedState);
    let cases: [(&str, Change); 9] = [
        ("operation", restarting),
        ("c-2 is", |world| pilot(world, 2).database.phase = DatabasePhase::Restarting),
        ("schema", |world| pilot(world, 2).database.schema_agreed = Some(false)),
        ("85% full", |world| pilot(world, 2).database.disk = Some(Disk { used: 86, total: 100 })),
        ("21 queued", |world| facts(world, 2).queued_compactions = 21),
        ("AutoRepair", |world| facts(world, 2).auto_repair = true),
        ("too old", |world| pilot(world, 2).jobs.supported.truncate(2)),
        ("release line", |world| {
            runs(world, 0, "4.1.10");
            runs(world, 1, "5.0.9");
        }),
        ("yet to join", |world| (world.set.replicas, world.quiet_for) = (4, Duration::ZERO)),
    ];
    for (reason, change) in cases {
        let mut world = repairing();
        change(&mut world);
        let job = job(&world).expect("unfinished");
        assert!(job.member.is_none() && job.step.contains(reason), "{reason}: {job:?}");
    }
}

#[test]
fn pod_that_never_joins_does_not_block_repairs() {
    let mut world = repairing();
    world.set.replicas = 4;
    record(&mut world).jobs.cleanup = None;
    assert_eq!(job(&world).map(|job| (job.kind, job.member)), Some((JobKind::FullRepair, Some(name(0)))));
}

#[test]
fn repair_starts_over_when_the_members_change() {
    let mut before = cluster(4, WEEKLY);
    at(&mut before, 3 * HOUR);
    reports(&mut before, JobState::Done);
    let mut world = cluster(3, WEEKLY);
    record(&mut world).jobs = record(&mut before).jobs.clone();
    pilot(&mut world, 0).jobs.own = pilot(&mut before, 0).jobs.own.clone();
    world.record.as_mut().expect("a cluster state").object.version.0.push('9');
    at(&mut world, 4 * HOUR);
    assert_eq!(worker(&world), Some(0));
}

#[test]
fn warning_follows_each_tables_grace_and_last_repair() {
    let mut world = cluster(3, "repair: { schedule: '@yearly' }");
    at(&mut world, 8 * DAY - 1);
    assert_eq!(condition(&world, REPAIR_OVERDUE), None);
    at(&mut world, 8 * DAY);
    assert!(
        condition(&world, REPAIR_OVERDUE)
            .is_some_and(|why| why.starts_with("shop.items must be repaired by 2026-01-15"))
    );
    at(&mut world, 9 * DAY);
    request(&mut world, "repair", "1 only=shop");
    finish_job(&mut world);
    assert_eq!(condition(&world, REPAIR_OVERDUE), None);
    at(&mut world, 16 * DAY);
    assert!(condition(&world, REPAIR_OVERDUE).is_some_and(|why| why.starts_with("shop2.carts")));
}

#[test]
fn default_schedule_repairs_every_saturday() {
    let mut world = cluster(3, "");
    at(&mut world, 5 * DAY + 3 * HOUR - 1);
    assert_eq!(job(&world), None);
    at(&mut world, 5 * DAY + 3 * HOUR);
    finish_job(&mut world);
    assert_eq!(record(&mut world).jobs.repaired.all, Some(MONDAY + 5 * DAY + 3 * HOUR));
    assert_eq!(summary(&world, LIMITS).and_then(|summary| summary.next_repair), Some(MONDAY + 12 * DAY + 3 * HOUR));
}

#[test]
fn default_schedule_counts_from_the_end_of_an_upgrade() {
    let mut world = cluster(3, "");
    record(&mut world).jobs.repaired = RepairHistory { all: Some(MONDAY), ..RepairHistory::default() };
    let version = std::mem::replace(&mut pilot(&mut world, 1).about.version, "0.4.0-older".to_owned());
    at(&mut world, 70 * DAY);
    assert_eq!(record(&mut world).jobs.repaired.scheduled_until, None);
    pilot(&mut world, 1).about.version = version;
    at(&mut world, 77 * DAY);
    assert_eq!((job(&world), condition(&world, REPAIR_OVERDUE)), (None, None));
    at(&mut world, 83 * DAY);
    assert_eq!(worker(&world), Some(0));
}

#[test]
fn never_runs_no_repair_but_still_warns() {
    let mut world = cluster(3, "repair: { schedule: never }");
    at(&mut world, 30 * DAY);
    assert_eq!(job(&world), None);
    assert!(condition(&world, REPAIR_OVERDUE).is_some());
}

#[test]
fn nothing_runs_or_warns_with_auto_repair() {
    for (spec, is_delegated) in [("", true), (WEEKLY, true), ("repair: { schedule: never }", false)] {
        let mut world = cluster(3, spec);
        facts(&mut world, 1).auto_repair = true;
        at(&mut world, 30 * DAY);
        assert_eq!((job(&world), condition(&world, REPAIR_OVERDUE)), (None, None));
        assert_eq!(condition(&world, REPAIR_DELEGATED).is_some(), is_delegated);
    }
}

#[test]
fn member_that_has_outlived_its_hints_gets_a_repair() {
    // With tombstones of 100 days, an absence is otherwise first recorded after a day.
    for (down_for, is_repaired) in [(2 * HOUR, false), (3 * HOUR, true)] {
        let mut world = cluster(3, "repair: { schedule: never }");
        for ordinal in 0..3 {
            facts(&mut world, ordinal).hint_window_seconds = Some(3 * HOUR);
            pilot(&mut world, ordinal).database.tombstones_kept = Some(100 * DAY);
        }
        let mut without = world.clone();
        without.pilots.remove(&name(2));
        for other in [0, 1] {
            sees(&mut without, other, 2, |line| line.up = Some(false));
        }
        without.uncounted.insert(identity(2), Duration::from_secs(down_for));
        record(&mut world).missed = rewritten(&plan(&without)).expect("a write").missed.clone();
        assert_eq!(record(&mut world).missed.len(), 1);
        reconcile(&mut world);
        let step = job(&world).map(|job| job.step);
        assert_eq!(step.is_some_and(|step| step.contains("c-2 was down for longer than hints")), is_repaired);
    }
}

#[test]
fn state_is_bounded_with_500_tables_on_50_members() {
    let mut world = cluster(50, WEEKLY);
    let mut sizes = Vec::new();
    for week in 0..3 {
        // The longest names, and other tables every week.
        world.tables = Some(Arc::new((0..500).map(|table| (format!("{week:048}.{table:048}"), 10 * DAY)).collect()));
        at(&mut world, week * 7 * DAY + 3 * HOUR);
        let (coordinated, summary) = (job(&world), summary(&world, LIMITS));
        finish_job(&mut world);
        let report = pilot(&mut world, 0);
        (report.jobs.coordinated, report.jobs.summary) = (coordinated, summary);
        assert_eq!(
            protocol::report::Report::from_values(&report.to_values().expect("fits gossip")).as_ref(),
            Ok(&*report)
        );
        assert_eq!(record(&mut world).jobs.repaired.tables.len(), 500);
        sizes.push(serde_json::to_string_pretty(record(&mut world)).expect("JSON").len());
    }
    assert!(sizes.iter().all(|size| *size == sizes[0] && *size < 80_000), "{sizes:?}");
}

#[test]
fn request_runs_once_and_cancelling_stops_the_running_piece() {
    for kind in ["repair", "cleanup", "upgrade-sstables"] {
        let mut world = cluster(3, "");
        request(&mut world, kind, "1");
        assert_eq!(worker(&world), Some(0), "{kind}");
        finish_job(&mut world);
        assert_eq!(job(&world), None);
        request(&mut world, kind, "2");
        reports(&mut world, JobState::Running);
        let running = job(&world).map(|job| job.job);
        request(&mut world, kind, "3 cancel");
        assert_eq!((job(&world), summary(&world, LIMITS).and_then(|summary| summary.stopping)), (None, running));
    }
}

#[test]
fn bad_request_is_refused_and_starts_nothing() {
    let long = "é".repeat(5_000);
    for (kind, value) in [
        ("repair", ""),
        ("repair", "cancel"),
        ("repair", "1 cancel"),
        ("repair", "1 soon"),
        ("repair", "1 only=sho"),
        ("repair", "1 only=-pr"),
        ("repair", &long),
        ("cleanup", "1 only=shop"),
    ] {
        let mut world = cluster(3, "");
        request(&mut world, kind, value);
        assert!(job(&world).is_none() && record(&mut world).jobs.requests[kind].refusal.is_some(), "{value}");
    }
}

#[test]
fn scale_in_resumes_a_cancelled_cleanup_outside_the_window() {
    let mut world = cluster(4, NIGHTS);
    record(&mut world).jobs.cleanup = None;
    request(&mut world, "cleanup", "1 cancel");
    assert_eq!(job(&world), None);
    kept_for(&mut world, 3);
    assert!(waits_for(&reconcile(&mut world), Rule::CleanupFirst));
    assert_eq!(worker(&world), Some(0));
}

#[test]
fn jobs_run_only_in_the_window_unless_they_are_urgent() {
    for kind in ["repair", "cleanup", "upgrade-sstables"] {
        let mut world = cluster(3, NIGHTS);
        request(&mut world, kind, "1");
        assert!(job(&world).is_some_and(|job| job.step.ends_with("opens at 2026-01-05T01:00:00Z")));
        for (time, runs) in [(HOUR - 1, false), (HOUR, true), (3 * HOUR - 1, true), (3 * HOUR, false)] {
            at(&mut world, time);
            assert_eq!(worker(&world).is_some(), runs, "{kind} at {time}");
        }
        request(&mut world, kind, "2 now");
        assert_eq!(worker(&world), Some(0));
    }
}

#[test]
fn restart_waits_for_the_window_unless_the_member_is_broken_or_versions_are_mixed() {
    let mut world = cluster(3, NIGHTS);
    outdated(&mut world, &[0, 1]);
    assert!(waits_for(&plan(&world), Rule::MaintenanceWindow));
    assert!(intent_of(&at(&mut world.clone(), HOUR)).is_some());
    let mut broken = world.clone();
    pilot(&mut broken, 0).database.phase = DatabasePhase::CrashLooping;
    assert!(intent_of(&plan(&broken)).is_some());
    runs(&mut world, 0, "4.1.10");
    runs(&mut world, 2, "5.0.9");
    assert!(intent_of(&reconcile(&mut world)).is_some());
}

#[test]
fn daily_schedule_fires_once_a_day_across_daylight_saving_time() {
    let berlin = Zone::parse("Europe/Berlin").expect("valid");
    let schedule = Cron::parse("30 2 * * *").expect("valid").in_zone(&berlin);
    let times = std::iter::successors(schedule.next_after(MONDAY), |time| schedule.next_after(*time));
    assert!(times.take(365).map(|time| (time - MONDAY) / DAY).eq(0..365));
}

#[test]
fn each_listed_hour_fires_once_a_day_across_daylight_saving_time() {
    let berlin = Zone::parse("Europe/Berlin").expect("valid");
    let schedule = Cron::parse("0 2,14 * * *").expect("valid").in_zone(&berlin);
    let times = std::iter::successors(schedule.next_after(MONDAY - 1), |time| schedule.next_after(*time));
    let days = times.take(2 * 365).map(|time| (time - MONDAY) / DAY);
    assert!(days.eq((0..365).flat_map(|day| [day, day])));
}

#[test]
fn malformed_schedule_is_refused_and_a_valid_one_survives_printing() {
    for (spec, remedy) in [
        ("schedule: '0 25 * * *'", "hour (0-23)"),
        ("schedule: '* * * * * *'", "minute"),
        ("schedule: '0 0 30 2 *'", "matches no date"),
        ("schedule: 5", "write it like"),
        ("timeZone: Berlin", "IANA"),
    ] {
        let error = policy(&format!("repair: {{ {spec} }}")).expect_err(spec);
        assert!(error.contains(remedy), "{error}");
    }
    let valid = policy(&format!("{WEEKLY}, {NIGHTS}, backup: {{ keepFor: 90d, bandwidth: 50Mi }}")).expect("valid");
    assert_eq!(Policy::parse(&valid.to_yaml(), "printed"), Ok(valid));
}
