use super::admin::AdminView;
use super::{Level, Summary, timeline};
use crate::http::sample::{decisions, entry, healthy, overview};
use protocol::database::{DatabasePhase, Disk};
use protocol::health::{Failover, MemberHealth};
use protocol::id::{OperationId, PilotName};
use protocol::job::JobKind;
use protocol::overview::Notice;
use protocol::report::{DatabaseReport, OperationReport};
use protocol::time::Timestamp;
use protocol::tolerance::{SettingsCheck, Tolerance};
use protocol::view::Liveness;
use steps::pilot::primary::status::{ChangeCause, PrimaryChange, PrimaryStatus};
use steps::pilot::state::StateDocument;

fn summary(change: impl FnOnce(&mut StateDocument)) -> Summary {
    let mut state = healthy();
    change(&mut state);
    Summary::of(&state, &AdminView::of(&state, &Default::default()), Some("shop"))
}

fn database(state: &mut StateDocument) -> &mut DatabaseReport {
    state.members[0].database.as_mut().expect("a report")
}

#[test]
fn headline_names_the_most_urgent_fact() {
    let check = |expected: &str, change: fn(&mut StateDocument)| assert_eq!(summary(change).headline, expected);
    check("orders is healthy: 3 of 3 members ready", |_| {});
    check("orders is healthy: 3 of 3 members ready, no backups", |s| s.backups = None);
    check("orders is healthy: 3 of 3 members ready, no backups", |s| s.backups.as_mut().unwrap().newest = None);
    check("orders is working: 3 of 5 members ready", |s| overview(s).desired = Some(5));
    check("orders is working: 3 members ready, 2 desired", |s| overview(s).desired = Some(2));
    check("orders is waiting: orders-0 is waiting to start", |s| database(s).phase = DatabasePhase::Held);
    check("orders is waiting: orders-0 is starting", |s| database(s).phase = DatabasePhase::Starting);
    check("orders needs you: orders-0 is crash-looping", |s| database(s).phase = DatabasePhase::CrashLooping);
    check("orders needs you: there is no coordinator", |s| s.coordinator = None);
    check("orders needs you: the pilot of orders-2 is unreachable", |s| s.members[2].liveness = Liveness::Silent);
    check("orders needs you: the volume of orders-0 is 95% full", |s| {
        database(s).disk = Some(Disk { used: 95, total: 100 });
    });
}

#[test]
fn change_of_coordinator_is_neither_healthy_nor_an_alarm() {
    let vacant = |last: Liveness, other: Liveness| {
        summary(|state| {
            state.coordinator = None;
            state.members[1].liveness = last;
            state.members[2].liveness = other;
        })
    };
    let orderly = vacant(Liveness::Departed, Liveness::Live).headline;
    assert_eq!(
        orderly,
        "orders is waiting: the coordinator orders-1 has stepped down, and the next one is being elected"
    );
    let terminating = summary(|state| {
        state.coordinator = None;
        state.members[1].database.as_mut().expect("a report").terminating = true;
    });
    assert_eq!(terminating.headline, orderly);
    assert_eq!(vacant(Liveness::Silent, Liveness::Live).level, Level::Attention);
    let without_majority = vacant(Liveness::Departed, Liveness::Departed);
    assert!(without_majority.findings.iter().any(|finding| finding.message == "there is no coordinator"));

    let elected = summary(|state| overview(state).desired = None);
    assert_eq!(elected.headline, "orders is waiting: the new coordinator orders-1 has not reported yet");
}

#[test]
fn headline_names_the_rack_that_restarts() {
    let restarting = |step: &str| {
        let operation = OperationReport {
            operation: OperationId::new("7-restart-orders-2"),
            kind: "restart".to_owned(),
            subject: "orders-2".to_owned(),
            step: step.to_owned(),
        };
        summary(|state| state.operation = Some(operation))
    };
    let alone = restarting("waiting for its old pod to terminate");
    assert_eq!(alone.headline, "orders is working: restarting orders-2");
    let rack = restarting("rack a (orders-0, orders-2): waiting for its old pod to terminate");
    assert_eq!(rack.headline, "orders is working: restarting rack a (orders-0, orders-2)");
    assert_eq!(rack.tasks[0].step, alone.tasks[0].step);
}

#[test]
fn pilot_that_has_just_appeared_needs_no_help() {
    for (phi, level) in [(Some(1.0), Level::Working), (Some(10.0), Level::Attention), (None, Level::Attention)] {
        let silent = summary(|state| {
            state.members[0].liveness = Liveness::Silent;
            state.members[0].timeout = None;
            state.members[0].phi = phi;
        });
        assert_eq!(silent.level, level, "{phi:?}");
    }
}

#[test]
fn search_cluster_without_a_manager_is_not_healthy() {
    let without_manager = summary(|state| {
        for member in &mut state.members {
            member.database.as_mut().expect("a report").search = Some(Box::default());
        }
    });
    assert_eq!(without_manager.headline, "orders is working: 3 of 3 members ready");
}

#[test]
fn isolated_pilot_suggests_replacing_no_member() {
    let isolated = summary(|state| [0, 2].into_iter().for_each(|n| state.members[n].liveness = Liveness::Silent));
    assert_eq!(isolated.headline, "orders needs you: orders-1 cannot reach any other pilot");
    assert_eq!(isolated.findings.len(), 1);
}

#[test]
fn pilot_that_has_seen_no_server_claims_no_outage() {
    for (phase, is_outage) in [(DatabasePhase::Unknown, false), (DatabasePhase::Starting, true)] {
        let isolated = summary(|state| {
            [0, 2].into_iter().for_each(|n| state.members[n].liveness = Liveness::Silent);
            state.members[1].database.as_mut().expect("a report").phase = phase;
        });
        assert_eq!(isolated.outage, is_outage);
    }
}

#[test]
fn member_that_was_scaled_in_is_no_problem() {
    let scaled_in = summary(|state| {
        state.members[2].liveness = Liveness::Silent;
        state.roster.pop();
        overview(state).desired = Some(2);
    });
    assert_eq!(scaled_in.level, Level::Healthy);
}

#[test]
fn approval_needs_the_user_only_until_it_is_given() {
    let lost = |approved| {
        let (condition, approval) = (Some("DataLost".into()), Some(OperationId::new("7-replace-orders-2")));
        summary(|s| overview(s).notices.push(Notice { condition, approval, approved, ..Notice::default() }))
    };
    assert_eq!((lost(false).level, lost(true).level), (Level::Attention, Level::Working));
    assert_eq!(lost(false).findings[0].action, "pilot approve -n shop 7-replace-orders-2");
}

#[test]
fn unknown_condition_needs_the_user_but_a_past_refusal_does_not() {
    let level = |kind: &str| {
        summary(|s| overview(s).notices.push(Notice { condition: Some(kind.into()), ..Notice::default() })).level
    };
    assert_eq!((level("OfANewerRelease"), level("SizeRefused")), (Level::Attention, Level::Healthy));
}

#[test]
fn hold_of_a_0_4_0_coordinator_leads_with_the_lines_to_add() {
    use protocol::defaults::{Field, hold};
    let paused = |reason: &str| {
        let message = format!("operations and jobs wait for `pilot resume`; reason: {reason:?}");
        let notices = [
            Notice { condition: Some("UsersNotApplied".into()), message: "no ca.crt".into(), ..Notice::default() },
            Notice { condition: Some("Paused".into()), rule: "Paused".into(), message, ..Notice::default() },
            Notice { rule: "Paused".into(), message: "run `pilot resume`".into(), ..Notice::default() },
        ];
        summary(|state| overview(state).notices.extend(notices))
    };
    let held = paused(&hold(&[Field::Secure, Field::SpreadNodes]));
    let lines = "add `secure: false`, `spread: { nodes: preferred }` and deploy again";
    assert!(held.headline.ends_with(lines), "{}", held.headline);
    assert_eq!(held.findings.len(), 1);
    assert_eq!(paused("maintenance").headline, "orders needs you: no ca.crt");
}

#[test]
fn pilot_update_that_waits_for_rows_does_not_blame_the_image() {
    let action = |message: &str| {
        let wait = Notice { rule: "PilotsInPlace".into(), message: message.into(), ..Notice::default() };
        summary(|state| overview(state).notices.push(wait)).findings.remove(0).action
    };
    assert!(action("list them in the policy's `rollout.disposableTables`").contains("unreplicated-tables.md"));
    assert!(action("it is not running").contains("revert the pilot image"));
}

#[test]
fn refused_expansion_does_not_hide_a_later_problem() {
    let notice = |kind: &str| Notice { condition: Some(kind.into()), message: kind.into(), ..Notice::default() };
    let both = summary(|s| overview(s).notices.extend([notice("VolumeExpansionRefused"), notice("Stalled")]));
    assert!(both.headline.ends_with("needs you: Stalled"), "{}", both.headline);
}

#[test]
fn failing_job_needs_the_user_but_a_refused_request_does_not() {
    for (rule, condition) in [("JobRequested", "JobFailing"), ("Backup", "BackupFailed")] {
        let refusal = Notice { rule: rule.into(), refused: true, ..Notice::default() };
        let failing = Notice { condition: Some(condition.into()), ..refusal.clone() };
        assert_eq!(summary(|state| overview(state).notices.push(refusal)).level, Level::Healthy);
        assert_eq!(summary(|state| overview(state).notices.push(failing)).level, Level::Attention);
    }
}

#[test]
fn missing_rebuild_needs_the_user_only_until_it_runs() {
    let with_job = |kind: JobKind, is_paused: bool| {
        summary(|state| {
            state.jobs = crate::http::sample::state().jobs;
            state.jobs[0].kind = kind;
            state.jobs[0].member = if is_paused { None } else { Some(state.me.name.clone()) };
            overview(state).notices.push(Notice { condition: Some("RebuildNeeded".into()), ..Notice::default() });
        })
    };
    assert_eq!(with_job(JobKind::Cleanup, false).level, Level::Attention);
    assert_eq!(with_job(JobKind::Rebuild, true).level, Level::Attention);
    assert_eq!(with_job(JobKind::Rebuild, false).headline, "orders is working: rebuild, 1 of 3 members done");
}

#[test]
fn removed_datacenter_shows_its_condition_and_no_stopped_member() {
    let removed = summary(|state| {
        database(state).phase = DatabasePhase::Stopped;
        let condition = Some("DatacenterRemoved".into());
        overview(state).notices.push(Notice { condition, message: "uninstall it".into(), ..Notice::default() });
    });
    assert_eq!(removed.headline, "orders needs you: uninstall it");
    assert_eq!(removed.findings.len(), 1);
}

#[test]
fn alternating_repeats_are_folded_into_the_newest() {
    let mut decisions = decisions();
    decisions.own = (1..=3).map(|number| entry(number, 60_000 + number)).collect();
    let folded = timeline::fold(timeline::decisions(&decisions));
    let lines: Vec<_> = folded.iter().map(|event| (event.subject.as_str(), event.count)).collect();
    assert_eq!(lines, [("orders-3", 3), ("orders-4", 3), ("orders-2", 1)]);
    assert_eq!(folded[0].at, Some(decisions.own[2].at));
}

#[test]
fn step_that_is_started_and_then_awaited_is_listed_once() {
    let mut decisions = decisions();
    decisions.own = (1..=2).map(|number| entry(number, 60_000 + number)).collect();
    for entry in &mut decisions.own {
        entry.reasons.truncate(1);
    }
    decisions.own[1].reasons[0].verdict = policies::plan::Verdict::Wait;
    decisions.heard_late = vec![0];
    let folded = timeline::fold(timeline::decisions(&decisions));
    let lines: Vec<_> = folded.iter().map(|event| (event.verdict.as_str(), event.count, event.earlier)).collect();
    assert_eq!(lines, [("acts", 1, false), ("done", 1, true)]);
}

#[test]
fn coordinator_without_the_api_is_not_called_new() {
    let cut_off = summary(|state| {
        overview(state).desired = None;
        state.me.api = protocol::report::ApiReach::Unreachable;
    });
    assert!(cut_off.headline.ends_with("the Kubernetes API is unreachable"), "{}", cut_off.headline);
}

#[test]
fn member_is_not_mentioned_by_a_longer_name() {
    assert!(timeline::mentions("waiting for orders-1.", "orders-1"));
    assert!(!timeline::mentions("waiting for orders-10", "orders-1"));
}

#[test]
fn decision_names_its_subject_once() {
    let sentence = |subject: &str, message: &str| {
        timeline::Event::observed(Default::default(), subject.to_owned(), message.to_owned()).sentence()
    };
    assert_eq!(sentence("orders-1", "orders-1 is serving"), "orders-1 is serving");
    assert_eq!(sentence("orders-1", "restart of orders-1 is complete"), "restart of orders-1 is complete");
    assert_eq!(sentence("orders-1", "orders-10 is starting"), "orders-1: orders-10 is starting");
    assert_eq!(
        sentence("orders-1", "its pod waits, as orders-1 is last"),
        "orders-1: its pod waits, as orders-1 is last"
    );
    assert_eq!(sentence("orders", "orders-3 has joined"), "orders-3 has joined");
    assert_eq!(sentence("", "an unknown summary"), "an unknown summary");
}

#[test]
fn missed_failover_keeps_its_time_and_is_listed_once() {
    let name = |pod: &str| PilotName::parse(pod).expect("a name");
    let late = PrimaryChange {
        at: Timestamp::from_millis(590_000),
        from: name("orders-0"),
        to: name("orders-1"),
        cause: ChangeCause::Unreachable,
        volume: None,
        oom_killed: false,
        seconds: None,
    };
    // The node has been up for 600 s, at the Unix time 10,000.
    let listed = |missed: &[(u64, &str)]| {
        let missed = missed.iter().map(|(time, to)| Failover { time: *time, to: name(to), message: String::new() });
        let primary = PrimaryStatus {
            watching_since: Some(Timestamp::from_millis(100_000)),
            changes: vec![late.clone()],
            missed: missed.collect(),
            ..PrimaryStatus::default()
        };
        let mut events = vec![timeline::Event::observed(Timestamp::from_millis(100_000), String::new(), String::new())];
        timeline::add_primary_changes(&mut events, Some(&primary), Timestamp::from_millis(600_000), 10_000);
        events.iter().map(|event| (event.at.map(Timestamp::as_millis), event.time, event.earlier)).collect::<Vec<_>>()
    };
    let start = (Some(100_000), None, false);
    assert_eq!(listed(&[]), [(Some(590_000), None, true), start]);
    let before_the_node = (None, Some(2_000), false);
    assert_eq!(listed(&[(2_000, "orders-1")]), [(Some(590_000), None, true), start, before_the_node]);
    let missed = [(2_000, "orders-0"), (9_700, "orders-1")];
    assert_eq!(listed(&missed), [(None, Some(9_700), false), start, before_the_node]);
}

#[test]
fn differing_setting_is_a_note_that_names_its_member() {
    let state = healthy();
    let check = SettingsCheck { differing: vec!["concurrent_reads".to_owned()], remedy: "restart it".to_owned() };
    let tolerance = Tolerance { settings: Some(check), ..Tolerance::default() };
    let mut admin = AdminView::of(&state, &Default::default());
    let health = MemberHealth { tolerance: Some(tolerance), ..MemberHealth::default() };
    admin.writes.members.insert(state.members[0].name.clone(), health);
    let summary = Summary::of(&state, &admin, Some("shop"));
    let [finding] = &summary.findings[..] else { panic!("{:?}", summary.findings) };
    assert_eq!(finding.message, "orders-0 does not run with the declared value of `concurrent_reads`");
    assert_eq!((finding.level, finding.action.as_str()), (Level::Healthy, "restart it"));
}
