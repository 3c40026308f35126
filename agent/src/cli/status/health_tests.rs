//! `pilot status`, `pilot why` and the metrics of a cluster with a sick volume, stalled commits or a change of primary.

use crate::cli::cluster::state::PilotState;
use crate::cli::command::Command;
use crate::cli::grammar::parse;
use crate::cli::output::paint::Paint;
use crate::cli::{list, status, why};
use crate::http::sample::{decisions, healthy, name, overview};
use crate::http::summary::protection::{AtRisk, at_risk};
use crate::http::{Board, Health, answer};
use http_body_util::BodyExt;
use protocol::admin::{AdminReport, AdminReports, ClusterHealth, HealthLevel, MemberRole};
use protocol::archive::{ArchiveStatus, TimeRange};
use protocol::backup::drill::PassedDrill;
use protocol::backup::protection::ProtectionReport;
use protocol::database::DatabasePhase;
use protocol::health::bottleneck::{Bottleneck, BottleneckCause};
use protocol::health::{CommitState, HealthReports, MemberHealth, VolumeCondition};
use protocol::overview::Notice;
use protocol::time::Timestamp;
use protocol::view::Liveness;
use steps::pilot::primary::status::{ChangeCause, FailedHandOver, PrimaryChange, PrimaryStatus};
use steps::pilot::state::StateDocument;

/// What `orders-1` knows. At first the cluster is healthy, and `orders-0` is its primary.
struct Cluster {
    state: StateDocument,
    health: HealthReports,
    primary: PrimaryStatus,
}

impl Cluster {
    fn new() -> Self {
        let ok = MemberHealth { volume: VolumeCondition::Ok, commits: CommitState::Ok, ..MemberHealth::default() };
        Self {
            state: healthy(),
            health: (0..3).map(|ordinal| (name(ordinal), ok.clone())).collect(),
            primary: PrimaryStatus { name: Some(name(0)), ..PrimaryStatus::default() },
        }
    }

    fn member(&mut self, ordinal: usize) -> &mut MemberHealth {
        self.health.get_mut(&name(ordinal)).unwrap()
    }

    fn protection(&mut self) -> &mut ProtectionReport {
        let coordinator = &self.state.coordinator.as_ref().unwrap().pilot;
        self.health.get_mut(coordinator).unwrap().protection.get_or_insert_default()
    }

    fn set_condition(&mut self, condition: &str, message: &str) {
        let notice = Notice { condition: Some(condition.into()), message: message.into(), ..Notice::default() };
        overview(&mut self.state).notices.push(notice);
    }

    async fn get(&self, path: &str) -> String {
        let board = Board::new();
        board.set_member_health(self.health.clone());
        board.set_primary(Some(self.primary.clone()));
        board.set(
            self.state.clone(),
            AdminReports::new(),
            decisions(),
            Health { alive: Ok(()), started: true, ready: Vec::new() },
        );
        let response = answer(&board, &hyper::Request::get(path).body(()).unwrap());
        String::from_utf8(response.into_body().collect().await.unwrap().to_bytes().to_vec()).unwrap()
    }

    async fn served(&self) -> PilotState {
        serde_json::from_str(&self.get("/state").await).unwrap()
    }

    async fn status(&self) -> String {
        status::render(&self.served().await, None, Paint::Plain, false)
    }

    async fn headline(&self) -> String {
        self.status().await.lines().next().unwrap().to_owned()
    }

    async fn why(&self) -> String {
        let Command::Why(args) = parse(["pilot", "why"]).unwrap() else { panic!("another command") };
        why::render(&self.served().await, &decisions(), &args, Paint::Plain)
    }
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in\n{text}");
}

#[tokio::test]
async fn head_names_the_primary_and_the_newest_commit() {
    let mut cluster = Cluster::new();
    cluster.member(1).commit_age_seconds = Some(40);
    assert_has(&cluster.status().await, "primary      orders-0\nlast commit  under 10 s ago\n");
    cluster.member(1).commit_age_seconds = Some(2);
    assert_has(&cluster.status().await, "last commit  2 s ago\n");
    assert_eq!(cluster.headline().await, "orders is healthy: 3 of 3 members ready");
}

#[tokio::test]
async fn cluster_is_healthy_only_if_the_write_service_leads_to_the_primary() {
    let cases = [
        (vec![0], "orders is healthy: 3 of 3 members ready"),
        (vec![], "orders is waiting: the write Service does not lead to the primary orders-0 yet"),
        (vec![2], "orders is waiting: the write Service leads to orders-2, and the primary is orders-0"),
        (vec![0, 2], "orders is waiting: the write Service leads to orders-2, and the primary is orders-0"),
    ];
    for (endpoints, expected) in cases {
        let mut cluster = Cluster::new();
        overview(&mut cluster.state).write_endpoints = Some(endpoints.into_iter().map(name).collect());
        assert_eq!(cluster.headline().await, expected);
    }
}

#[tokio::test]
async fn switchover_keeps_its_headline_while_the_label_moves() {
    let mut cluster = Cluster::new();
    let wait = Notice { message: "waiting for another member to take over".into(), ..Notice::default() };
    overview(&mut cluster.state).notices.push(wait);
    for endpoints in [vec![0], vec![0, 2], vec![2]] {
        overview(&mut cluster.state).write_endpoints = Some(endpoints.into_iter().map(name).collect());
        assert_eq!(cluster.headline().await, "orders is waiting: waiting for another member to take over");
    }
}

#[tokio::test]
async fn primary_and_commits_are_unknown_while_its_pilot_is_unreachable() {
    let mut cluster = Cluster::new();
    cluster.primary.name = None;
    cluster.member(1).commit_age_seconds = Some(26);
    let mut state = cluster.served().await;
    let report = AdminReport { role: Some(MemberRole::Primary), ..AdminReport::default() };
    state.admin.insert(name(0), report.into());
    assert_eq!(list::primary(&state), Some(&name(0)));
    state.document.members[0].liveness = Liveness::Silent;
    assert_eq!(list::primary(&state), None);
    let status = status::render(&state, None, Paint::Plain, false);
    assert_has(&status, "primary      unknown: it was orders-0, whose pilot is unreachable\nlast commit  unknown\n");
}

#[tokio::test]
async fn status_shows_a_bottleneck_and_suggests_commands_with_the_namespace() {
    let mut cluster = Cluster::new();
    let throttled = Bottleneck { cause: BottleneckCause::CpuLimit, message: "it is throttled".into(), urgent: false };
    cluster.member(0).bottlenecks.push(throttled);
    cluster.member(1).login_error = Some("all connections are in use".into());
    let status = status::render(&cluster.served().await, Some("shop"), Paint::Plain, false);
    assert_has(&status, "bottleneck   on orders-0, it is throttled\n");
    assert_has(&status, "`pilot top -n shop orders-0`");
    assert_has(&status, "`pilot top -n shop orders-1`");
}

#[tokio::test]
async fn sick_volume_replaces_the_crash_loop_and_the_condition() {
    let mut cluster = Cluster::new();
    cluster.state.members[2].database.as_mut().unwrap().phase = DatabasePhase::CrashLooping;
    cluster.member(2).volume = VolumeCondition::Failing;
    cluster.member(2).volume_error = Some("Input/output error".into());
    cluster.member(2).response = Some("its database was stopped".into());
    cluster.set_condition("VolumeUnhealthy", "the same again");
    assert_eq!(cluster.headline().await, "orders needs you: the volume of orders-2 is failing: Input/output error");
    let why = cluster.why().await;
    assert_has(&why, "its database was stopped");
    assert_has(&why, VolumeCondition::Failing.remedy().unwrap());
    assert_eq!(why.matches("\nproblem ").count(), 1, "{why}");
    assert_has(&cluster.get("/metrics").await, "pilot_condition{condition=\"VolumeUnhealthy\"} 1");
}

#[tokio::test]
async fn present_outage_comes_before_an_old_failure() {
    let mut cluster = Cluster::new();
    cluster.set_condition("RestoreFailed", "a restore failed");
    assert_eq!(cluster.headline().await, "orders needs you: a restore failed");
    cluster.member(0).commits = CommitState::Stalled;
    assert_eq!(cluster.headline().await, "orders needs you: commits are stalled on orders-0");
    cluster.member(0).commits = CommitState::Unknown;
    cluster.primary.name = None;
    cluster.primary.absent_since = Some(cluster.state.me.now);
    assert_eq!(cluster.headline().await, "orders is waiting: no reachable member is the primary");
    cluster.primary.absent_since = Some(Timestamp::default());
    assert_eq!(cluster.headline().await, "orders needs you: no reachable member is the primary");
    cluster.set_condition("DataLost", "two members have lost their data");
    assert_eq!(cluster.headline().await, "orders needs you: two members have lost their data");
}

#[tokio::test]
async fn former_primary_that_is_stalled_is_no_outage_while_the_primary_commits() {
    let mut cluster = Cluster::new();
    cluster.member(2).commits = CommitState::Stalled;
    assert!(!cluster.headline().await.contains("needs you"));
    cluster.member(0).commits = CommitState::Unknown;
    assert_eq!(cluster.headline().await, "orders needs you: commits are stalled on orders-2");
}

#[tokio::test]
async fn lag_of_a_replica_that_reaches_no_primary_is_unknown() {
    let mut state = Cluster::new().served().await;
    for (level, shown) in [(HealthLevel::Healthy, "0 ms"), (HealthLevel::Unavailable, "unknown")] {
        let report = AdminReport {
            lag: Some(serde_json::from_str(r#"{"behind": 0, "millis": 0, "caughtUp": true}"#).unwrap()),
            health: Some(ClusterHealth::new(level, "", "")),
            ..AdminReport::default()
        };
        state.admin.insert(name(2), report.into());
        assert_eq!(state.admin_view().cell(&name(2), "LAG"), Some(shown));
    }
}

#[tokio::test]
async fn present_fault_comes_before_an_old_failure() {
    let mut cluster = Cluster::new();
    cluster.set_condition("RestoreFailed", "a restore failed");
    cluster.set_condition("LogArchiveFailing", "the archive fails");
    assert_eq!(cluster.headline().await, "orders needs you: the archive fails");
}

#[tokio::test]
async fn failed_hand_over_leads_while_a_restart_waits_for_it() {
    let mut cluster = Cluster::new();
    cluster.primary.failed_hand_over = Some(FailedHandOver { to: name(2), error: "error 3910".into(), retried: true });
    assert_has(&cluster.headline().await, "is healthy");
    let pause = Notice { subject: Some("orders-0".into()), rule: "Settle".into(), ..Notice::default() };
    overview(&mut cluster.state).notices.push(pause);
    let why = cluster.why().await;
    assert!(
        why.starts_with("orders needs you: the switchover from orders-0 to orders-2 failed: error 3910\n"),
        "{why}"
    );
    assert!(!why.contains("ends by itself"), "{why}");
}

#[tokio::test]
async fn restarted_or_late_pilot_dates_a_failover_by_its_peers() {
    let mut cluster = Cluster::new();
    assert!(!cluster.status().await.contains("since a failover"));
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    cluster.member(2).failover_at = Some(now - 2 * 3600);
    assert_has(&cluster.status().await, "orders-0, since a failover 2 h");
    cluster.primary.changes.push(PrimaryChange {
        oom_killed: false,
        at: Timestamp::from_millis(100_000),
        from: name(2),
        to: name(0),
        cause: ChangeCause::Unknown,
        volume: None,
        seconds: None,
    });
    assert_has(&cluster.status().await, "orders-0, since a failover 2 h");
}

#[tokio::test]
async fn failover_is_in_why_the_timeline_and_documented_metrics() {
    let mut cluster = Cluster::new();
    let at = Timestamp::from_millis(100_000);
    let cause = ChangeCause::Crash;
    cluster.primary.changes.push(PrimaryChange {
        oom_killed: false,
        at,
        from: name(2),
        to: name(0),
        cause,
        volume: None,
        seconds: Some(3),
    });
    cluster.primary.counts.insert(cause, 1);
    cluster.member(1).flush_millis = Some(4);
    let sentence = "failover from orders-2 to orders-0 in about 3 s: the database of orders-2 crashed";
    assert_has(&cluster.why().await, &format!("primary   {sentence} (23 s ago)"));
    assert_has(&cluster.get("/page.json").await, sentence);
    let metrics = cluster.get("/metrics").await;
    assert_has(&metrics, "pilot_failovers_total{cause=\"crash\"} 1\n");
    assert_has(&metrics, "pilot_volume_state{state=\"ok\"} 1\n");
    assert_has(&metrics, "pilot_volume_flush_seconds 0.004\n");
    for family in metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()) {
        assert!(include_str!("../../../../docs/reference/metrics.md").contains(&format!("\n| `{family}")), "{family}");
    }
}

#[tokio::test]
async fn writes_after_a_gap_or_a_restore_are_at_risk() {
    let mut cluster = Cluster::new();
    cluster.state.backups.as_mut().unwrap().newest = Some(10);
    for (has_gap, end) in [(false, 30), (true, 20)] {
        let mut report = AdminReport::default();
        let archive = report.archive.insert(ArchiveStatus::default());
        archive.restorable = vec![TimeRange { from: 10_000, to: 20_000 }];
        archive.complete_until = Some(30_000);
        archive.surveyed = Some(1);
        archive.needs_backup = has_gap;
        let mut state = cluster.served().await;
        state.admin.insert(name(0), report.into());
        assert_eq!(at_risk(&state.document, &state.admin_view()), Some(AtRisk::SinceArchive(end)));
    }
    assert_has(&cluster.status().await, "since the last backup");
    cluster.protection().backup_due = true;
    assert_has(&cluster.status().await, "the last restore or recovery and all later writes");
    cluster.state.backups.as_mut().unwrap().newest = None;
    assert_has(&cluster.status().await, "at risk      all data");
}

#[tokio::test]
async fn everything_is_at_risk_without_the_key_of_any_backup() {
    let mut cluster = Cluster::new();
    cluster.state.backups.as_mut().unwrap().newest = Some(10);
    let mut report = AdminReport::default();
    report.archive.insert(ArchiveStatus::default()).missing_key = Some("0a1b".to_owned());
    let mut state = cluster.served().await;
    state.admin.insert(name(0), report.into());
    assert_eq!(at_risk(&state.document, &state.admin_view()), Some(AtRisk::Everything));
}

#[tokio::test]
async fn log_after_a_damaged_backup_is_at_risk() {
    let mut cluster = Cluster::new();
    for (newest_intact, end) in [(10, 20), (25, 30)] {
        cluster.state.backups.as_mut().unwrap().newest = Some(newest_intact);
        let mut report = AdminReport::default();
        let archive = report.archive.insert(ArchiveStatus::default());
        archive.restorable = vec![TimeRange { from: 10_000, to: 20_000 }, TimeRange { from: 25_000, to: 30_000 }];
        let mut state = cluster.served().await;
        state.admin.insert(name(0), report.into());
        assert_eq!(at_risk(&state.document, &state.admin_view()), Some(AtRisk::SinceArchive(end)));
    }
}

#[tokio::test]
async fn status_state_metrics_and_page_agree_on_what_is_at_risk() {
    let mut cluster = Cluster::new();
    cluster.state.backups.as_mut().unwrap().newest = None;
    cluster.protection().next_backup = Some(1);
    cluster.protection().drill_failed = true;
    let page: serde_json::Value = serde_json::from_str(&cluster.get("/page.json").await).unwrap();
    let lines = page["summary"]["maintenance"].as_array().unwrap();
    let status = cluster.status().await;
    for (label, text) in
        [("next backup", "due"), ("last drill", "failed"), ("at risk", "all data: there is no usable backup")]
    {
        assert_has(&status, &format!("{label:<13}{text}\n"));
        assert!(lines.iter().any(|line| line["label"] == label && line["text"] == text), "{lines:?}");
    }
    assert_has(&cluster.get("/state").await, r#""protection":{"atRisk":"everything","nextBackup":1,"#);
    assert_has(&cluster.get("/metrics").await, "\npilot_backup_at_risk_seconds +Inf\n");
    cluster.state.backups = None;
    assert_has(&cluster.get("/page.json").await, "all data: there is no backup destination");
}

#[tokio::test]
async fn role_of_an_unreachable_member_is_marked_as_old() {
    let mut state = Cluster::new().served().await;
    state.document.members[2].liveness = Liveness::Silent;
    for ordinal in [0, 2] {
        let report = AdminReport { role: Some(MemberRole::Primary), ..AdminReport::default() };
        state.admin.insert(name(ordinal), report.into());
    }
    let role = |ordinal: usize| state.admin_view().shown_cell(&state.document.members[ordinal], "ROLE").unwrap();
    assert_eq!([role(0), role(2)], ["primary", "was primary"]);
}

#[test]
fn healthy_member_reports_no_problem() {
    assert_eq!(ClusterHealth::new(HealthLevel::Healthy, "3 of 3 voters are up", "").problem, "");
    assert_eq!(ClusterHealth::new(HealthLevel::Degraded, "2 of 3 voters are up", "").problem, "2 of 3 voters are up");
}

#[tokio::test]
async fn failed_drill_hides_the_one_that_passed_before() {
    let mut cluster = Cluster::new();
    cluster.protection().drill_passed = Some(PassedDrill { ended: 0, seconds: 250 });
    assert_has(&cluster.status().await, "ago, in 4 min 10 s");
    assert_has(&cluster.get("/metrics").await, "\npilot_backup_drill_duration_seconds 250\n");
    cluster.protection().drill_failed = true;
    assert_has(&cluster.status().await, "last drill   failed");
    assert_has(&cluster.get("/metrics").await, "\npilot_backup_drill_failed 1\n");
}

#[tokio::test]
async fn broken_link_is_no_outage_while_the_primary_commits() {
    let headline = async |cluster: &Cluster| {
        let mut state = cluster.served().await;
        for ordinal in 0..3 {
            let report = AdminReport { available: Some(ordinal != 2), ..AdminReport::default() };
            state.admin.insert(name(ordinal), report.into());
        }
        status::render(&state, None, Paint::Plain, false).lines().next().unwrap().to_owned()
    };
    let mut cluster = Cluster::new();
    assert_has(&headline(&cluster).await, "orders-2 cannot reach the primary orders-0");
    cluster.member(0).commits = CommitState::Unknown;
    assert_has(&headline(&cluster).await, "needs you");
}

#[tokio::test]
async fn gossip_over_tcp_is_a_note() {
    let mut cluster = Cluster::new();
    cluster.member(2).pilot.gossip_over_tcp = true;
    assert_has(&cluster.headline().await, "is healthy");
    assert_has(&cluster.why().await, "UDP from other pilots does not reach orders-2");
}
