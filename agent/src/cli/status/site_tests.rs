//! `pilot status` and the metrics of a standby or demoted cluster.

use crate::cli::output::paint::Paint;
use crate::cli::status;
use crate::http::sample::{decisions, healthy, name, overview};
use crate::http::{Board, Health, answer};
use http_body_util::BodyExt;
use protocol::admin::{AdminReport, MemberRole};
use protocol::health::{CommitState, MemberHealth};
use protocol::overview::Notice;
use protocol::standby::{CopyReport, Site, SiteRole, StandbyReport};
use std::sync::Arc;

const HOUR: u64 = 3600;

fn seconds_ago(seconds: u64) -> u64 {
    (std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() - seconds) * 1000
}

fn behind(seconds: u64) -> CopyReport {
    CopyReport { applied: Some(seconds_ago(seconds)), archived: Some(seconds_ago(0)), ..CopyReport::default() }
}

/// A healthy cluster with backups and commits, whose members all report this.
async fn get(path: &str, role: SiteRole, copy: CopyReport) -> String {
    let site = Site { serial: 1, role, source: Some("orders/east".to_owned()), ..Site::default() };
    let mut state = healthy();
    if site.is_fenced() {
        let condition = if site.follows() { "Standby" } else { "Demoted" };
        overview(&mut state).notices.push(Notice { condition: Some(condition.into()), ..Notice::default() });
    }
    let report = AdminReport {
        role: Some(MemberRole::Primary),
        available: Some(true),
        standby: Some(Box::new(StandbyReport {
            fenced: site.is_fenced(),
            site,
            copy: Some(copy),
            ..StandbyReport::default()
        })),
        ..AdminReport::default()
    };
    let admin = (0..3).map(|ordinal| (name(ordinal), Arc::new(report.clone()))).collect();
    let board = Board::new();
    board.set_member_health([(name(0), MemberHealth { commits: CommitState::Ok, ..MemberHealth::default() })].into());
    board.set(state, admin, decisions(), Health { alive: Ok(()), started: true, ready: Vec::new() });
    let response = answer(&board, &hyper::Request::get(path).body(()).unwrap());
    String::from_utf8(response.into_body().collect().await.unwrap().to_bytes().to_vec()).unwrap()
}

async fn screen(role: SiteRole, copy: CopyReport) -> String {
    status::render(&serde_json::from_str(&get("/state", role, copy).await).unwrap(), None, Paint::Plain, false)
}

#[tokio::test]
async fn only_a_primary_site_reports_commits_and_backups() {
    for role in [SiteRole::Primary, SiteRole::Standby, SiteRole::Demoted] {
        let text = screen(role, behind(0)).await + get("/metrics", role, behind(0)).await.as_str();
        for claim in ["is healthy", "\nlast commit", "\nlast backup", "\nat risk", "\npilot_backup_age_seconds "] {
            assert_eq!(text.contains(claim), role == SiteRole::Primary, "{claim} in\n{text}");
        }
        assert!(text.contains("pilot_cluster_status{status=\"healthy\"} 1"), "{text}");
    }
}

#[tokio::test]
async fn status_shows_the_lag_and_whether_the_source_is_silent() {
    let delayed = || CopyReport { delay_seconds: HOUR, ..behind(HOUR) };
    for (copy, expected) in [
        (behind(0), "standby of orders/east: clients cannot write"),
        (behind(0), "source       alive"),
        (CopyReport { silent: true, archived: Some(seconds_ago(HOUR)), ..behind(HOUR) }, "silent for 1 h 0 min"),
        (CopyReport { problem: Some("no route".to_owned()), ..behind(0) }, "source       unknown"),
        (behind(HOUR), "orders is waiting: the standby is more than 5 minutes late"),
        (delayed(), "orders is a healthy standby"),
        (delayed(), "3, the newest 1 h 0 min behind, with a delay of 1 h 0 min"),
        (CopyReport::default(), "orders is waiting: the standby has no copy"),
    ] {
        let screen = screen(SiteRole::Standby, copy).await;
        assert!(screen.contains(expected), "{expected} in\n{screen}");
    }
}

#[tokio::test]
async fn lag_is_exported_only_by_a_standby_with_a_copy() {
    let metrics = get("/metrics", SiteRole::Standby, CopyReport { delay_seconds: 60, ..behind(HOUR) }).await;
    for (name, expected) in [
        ("pilot_standby_fenced", 1..2),
        ("pilot_standby_has_copy", 1..2),
        ("pilot_standby_lag_seconds", HOUR..HOUR + 60),
        ("pilot_standby_archive_age_seconds", 0..60),
        ("pilot_standby_delay_seconds", 60..61),
    ] {
        let value: u64 = metrics.lines().find_map(|line| line.strip_prefix(name)).unwrap().trim().parse().unwrap();
        assert!(expected.contains(&value), "{name} is {value}");
        assert!(include_str!("../../../../docs/reference/metrics.md").contains(&format!("\n| `{name}` |")), "{name}");
    }
    let empty = get("/metrics", SiteRole::Standby, CopyReport::default()).await;
    assert!(empty.contains("\npilot_standby_has_copy 0") && !empty.contains("\npilot_standby_lag_seconds"), "{empty}");
    assert!(!get("/metrics", SiteRole::Primary, CopyReport::default()).await.contains("pilot_standby_has_copy"));
}
