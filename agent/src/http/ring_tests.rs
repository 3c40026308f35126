//! The endpoints of a cluster that shares its ring with other datacenters.

use super::sample::{decisions, healthy, name};
use super::sample_ring::{details, reports};
use super::summary::ring::RingOverview;
use super::{Board, Health, answer};
use http_body_util::BodyExt;
use hyper::Request;
use policies::database::DatabaseTraits;
use protocol::admin::AdminReports;
use protocol::datacenter::{NodeCounts, RingDetails};
use protocol::view::Liveness;
use serde_json::{Value, json};
use std::sync::Arc;

fn board(admin: AdminReports, details: Option<RingDetails>) -> Board {
    let board = Board::new();
    board.set_traits(DatabaseTraits::of_reports([]));
    board.set_ring_details(details);
    board.set(healthy(), admin, decisions(), Health { alive: Ok(()), started: true, ready: Vec::new() });
    board
}

async fn get(board: &Board, path: &str) -> (u16, String) {
    let response = answer(board, &Request::get(path).body(()).unwrap());
    let status = response.status().as_u16();
    let body = response.into_body().collect().await.unwrap().to_bytes();
    (status, String::from_utf8(body.to_vec()).unwrap())
}

async fn document(board: &Board, path: &str) -> Value {
    serde_json::from_str(&get(board, path).await.1).unwrap()
}

#[tokio::test]
async fn ring_is_served_only_while_the_database_answers() {
    let board = board(AdminReports::new(), Some(details()));
    assert_eq!(document(&board, "/ring?pretty").await, json!(details()));
    board.set_ring_details(None);
    assert_eq!(get(&board, "/ring").await.0, 503);
    assert_eq!(get(&Board::new(), "/ring").await.0, 404);
}

#[tokio::test]
async fn single_datacenter_gets_its_name_and_no_new_metric() {
    let named = board(AdminReports::new(), Some(details()));
    let state = document(&named, "/state").await;
    assert_eq!(state["ring"], json!({ "clusterName": "Shop", "datacenter": "dc2", "datacenters": null }));
    assert_eq!(state.get("admin"), None);
    assert!(!get(&named, "/metrics").await.1.contains("pilot_datacenter"));
    assert_eq!(document(&board(AdminReports::new(), None), "/state").await.get("ring"), None);
}

#[tokio::test]
async fn metrics_count_the_other_datacenter_and_are_documented() {
    let mut nodes = NodeCounts::new(4, 1);
    nodes.joining = 1;
    let (_, text) = get(&board(reports(nodes), Some(details())), "/metrics").await;
    let samples: Vec<&str> = text.lines().filter(|line| line.starts_with("pilot_datacenter_")).collect();
    assert_eq!(
        samples,
        [
            r#"pilot_datacenter_nodes{datacenter="dc1",state="up"} 4"#,
            r#"pilot_datacenter_nodes{datacenter="dc1",state="down"} 1"#,
            r#"pilot_datacenter_nodes_changing{datacenter="dc1",change="joining"} 1"#,
            r#"pilot_datacenter_nodes_changing{datacenter="dc1",change="leaving"} 0"#,
            r#"pilot_datacenter_nodes_changing{datacenter="dc1",change="moving"} 0"#,
            r#"pilot_datacenter_listed{datacenter="dc1"} 1"#,
            "pilot_datacenter_schema_agreed 1",
            r#"pilot_datacenter_lock_claimed{claimant="own"} 0"#,
            r#"pilot_datacenter_lock_claimed{claimant="other"} 1"#,
            "pilot_datacenter_rebuild_running 0",
            r#"pilot_datacenter_replication{state="missing"} 1"#,
            r#"pilot_datacenter_replication{state="unbuilt"} 0"#,
            r#"pilot_datacenter_replication{state="replicated"} 2"#,
        ]
    );
    let page = include_str!("../../../docs/reference/metrics.md");
    for name in samples.iter().filter_map(|sample| sample.split(['{', ' ']).next()) {
        assert!(page.contains(&format!("\n| `{name}` |")), "{name} is not documented");
    }
}

/// A role of 0 on every member raises the alert that there is no primary.
#[tokio::test]
async fn members_of_a_ring_have_no_role_even_while_all_are_stopped() {
    let stopped: AdminReports = (0..3).map(|ordinal| (name(ordinal), Arc::default())).collect();
    for admin in [reports(NodeCounts::new(3, 0)), stopped] {
        let board = board(admin, None);
        assert!(!get(&board, "/metrics").await.1.contains("database_member_role"));
        assert_eq!(document(&board, "/page.json").await["columns"]["headings"], json!([]));
    }
}

#[tokio::test]
async fn page_gets_the_datacenters_and_the_missing_statements() {
    let page = document(&board(reports(NodeCounts::new(0, 3)), Some(details())), "/page.json").await;
    let line = json!({ "label": "also in ring", "level": "attention", "text": "dc1: 0 of 3 nodes up, unreachable" });
    assert_eq!(page["ring"]["lines"][2], line);
    assert_eq!(page["ring"]["missing"], json!(details().missing));
}

#[test]
fn last_report_of_an_unreachable_member_is_not_shown() {
    let mut state = healthy();
    let mut sent = reports(NodeCounts::new(3, 0));
    sent.retain(|member, _| *member == name(2));
    assert!(RingOverview::of(&state, &sent, None).unwrap().datacenters.is_some());
    state.members[2].liveness = Liveness::Silent;
    assert_eq!(RingOverview::of(&state, &sent, None), Some(RingOverview::default()));
}
