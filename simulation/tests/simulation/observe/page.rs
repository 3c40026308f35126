//! The status page in a browser.

use super::browser::{Browser, ENTER, TAB};
use super::{SANDBOX, has, model_cluster};
use crate::sandbox::{Sandbox, eventually};
use agent::http::{Board, Health, serve};
use protocol::admin::AdminReports;
use serde_json::{Value, json};
use std::path::Path;

const COORDINATOR: &str = "#mesh [aria-label$=coordinator] .name";

#[test]
#[ignore = "needs Chromium: `cargo e2e --shard observe`"]
fn page_follows_a_scale_out_a_failover_and_a_partition() {
    if !has(&["chromedriver", "curl"]) {
        return;
    }
    let (sandbox, browser) = (model_cluster(), Browser::start());
    browser.open(&sandbox.url("cassandra-0"));
    // A follower serves the page, so all that it shows has come by gossip.
    let follower = if browser.shows(COORDINATOR, "") == "cassandra-2" { "cassandra-1" } else { "cassandra-2" };
    browser.open(&sandbox.url(follower));
    browser.shows("h1", "cassandra is healthy: 3 of 3 members ready");
    browser.shows("#settings", "election.lease");

    sandbox.command("scale 5");
    browser.shows("#facts", "5 desired");
    browser.shows("#tasks", "adding cassandra-");
    browser.screenshot("scale-out");
    browser.shows("h1", "healthy: 5 of 5");
    browser.shows("#events", "cassandra-4 has joined");

    let epoch = browser.evaluate("data.coordinator.epoch").as_u64().expect("an epoch");
    sandbox.command("kill coordinator");
    browser.shows("#events", &format!("became the coordinator at epoch {}", epoch + 1));
    browser.shows("h1", "healthy: 5 of 5");
    browser.screenshot("failover");

    partition(&sandbox, &browser, follower);

    sandbox.command(&format!("pause {follower}"));
    browser.shows(".stale #link", "does not answer");
    browser.screenshot("stale");
    sandbox.command(&format!("resume {follower}"));
    browser.shows("#link", "Live");
}

#[test]
#[ignore = "needs Chromium and etcd: `cargo e2e --shard observe`"]
fn page_marks_the_primary_and_lists_a_failover_of_etcd() {
    const PRIMARY: &str = "#mesh [aria-label*=primary] .name";
    if !has(&["chromedriver", "curl"]) {
        return;
    }
    let sandbox = Sandbox::start(Path::new(SANDBOX), "--database etcd --replicas 3");
    let browser = Browser::start();
    browser.open(&sandbox.url("etcd-0"));
    browser.shows("h1", "etcd is healthy");
    let former = browser.shows(PRIMARY, "etcd-");
    // A leader that restarts quickly may be elected again.
    eventually("another member is the primary", || {
        let primary = browser.shows(PRIMARY, "etcd-");
        if primary != former {
            return Ok(());
        }
        sandbox.command(&format!("kill database {former}"));
        browser.shows("h1:not(:has(.healthy))", "");
        browser.shows("h1", "etcd is healthy");
        Err(primary)
    });
    browser.shows("#events", &format!("failover from {former} to {}", browser.shows(PRIMARY, "etcd-")));
    browser.shows("#events", &format!("the database of {former} crashed"));
    browser.screenshot("primary");
}

fn partition(sandbox: &Sandbox, browser: &Browser, follower: &str) {
    sandbox.command("cut cassandra-4");
    browser.shows("h1", "needs you: the pilot of cassandra-4 is unreachable");
    browser.shows(".suspicion + .suspicion + .suspicion + .suspicion", "");
    browser.emulate(1200, "dark");
    browser.screenshot("partition");
    browser.open(&sandbox.url("cassandra-4"));
    browser.shows("#findings", "cassandra-4 cannot reach any other pilot");
    browser.emulate(1200, "light");
    sandbox.command("heal");
    browser.open(&sandbox.url(follower));
    browser.shows("h1", "healthy: 5 of 5");
}

#[test]
#[ignore = "needs Chromium: `cargo e2e --shard observe`"]
fn page_keeps_text_as_text_and_works_narrow_dark_and_by_keyboard() {
    const MARKUP: &str = "<em>kettle</em> &amp;";
    if !has(&["chromedriver", "curl"]) {
        return;
    }
    let marked = |text: &str| text.replace("op-12 is under way", MARKUP).replace("5.0.6", MARKUP);
    let state = serde_json::from_str(&marked(include_str!("../../../../agent/tests/golden/state.json")));
    let decisions = serde_json::from_str(&marked(include_str!("../../../../agent/tests/golden/decisions.json")));
    let (board, health) = (Board::new(), Health { alive: Ok(()), started: true, ready: Vec::new() });
    let mut state: Value = state.expect("JSON");
    let newest = std::time::UNIX_EPOCH.elapsed().expect("a clock").as_secs() - 3 * 3600;
    state["backups"] = json!({ "revision": [7, 1], "newest": newest, "restoring": false });
    board.set(
        serde_json::from_value(state).expect("a state"),
        AdminReports::new(),
        decisions.expect("decisions"),
        health,
    );
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let server = runtime.block_on(serve(([127, 0, 0, 1], 0).into(), board)).expect("a server");
    let browser = Browser::start();
    browser.open(&format!("http://{}/", server.address()));
    for part in ["#findings", "#events", "#members"] {
        browser.shows(part, MARKUP);
    }
    assert_eq!(browser.evaluate("document.querySelector('em')"), Value::Null);
    browser.shows("#tasks", "25%, about 3 min left");
    browser.shows("#facts", "last backup3 h ");
    browser.screenshot("racks");

    let background = || browser.evaluate("getComputedStyle(document.body).backgroundColor");
    let light = background();
    browser.emulate(340, "dark");
    assert_ne!(background(), light);
    assert_eq!(browser.evaluate("document.documentElement.scrollWidth"), 340);

    for key in [TAB, TAB, TAB, TAB, ENTER] {
        browser.press(key);
    }
    browser.shows("#timeline", "Timeline of orders-3");
    assert!(!browser.shows("#events", "JoinByGrant").contains("ReplicasKeepHomes"));
    browser.screenshot("narrow");

    // Nothing updates this board.
    browser.shows(".stale #link", "stopped updating");
    assert_eq!(browser.evaluate("document.activeElement.id"), "member-orders-3");
}

#[test]
#[ignore = "needs Chromium: `cargo e2e --shard observe`"]
fn page_of_200_members_streams_and_keeps_the_selection() {
    if !has(&["chromedriver", "curl"]) {
        return;
    }
    let golden = include_str!("../../../../agent/tests/golden/state.json");
    let mut state: Value = serde_json::from_str(golden).expect("JSON");
    let member = |ordinal: usize| {
        let mut member = state["members"][0].clone();
        member["name"] = json!(format!("orders-{ordinal}"));
        member["report"]["overview"]["rack"] = json!(format!("rack-{}", ordinal % 3));
        member
    };
    let members: Value = (0..200).map(member).collect();
    state["members"] = members;
    let board = Board::new();
    let publish = |state: &Value| {
        let decisions = serde_json::from_str(include_str!("../../../../agent/tests/golden/decisions.json"));
        let health = Health { alive: Ok(()), started: true, ready: Vec::new() };
        board.set(
            serde_json::from_value(state.clone()).expect("a state"),
            AdminReports::new(),
            decisions.expect("decisions"),
            health,
        );
    };
    publish(&state);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let server = runtime.block_on(serve(([127, 0, 0, 1], 0).into(), board.clone())).expect("a server");
    let browser = Browser::start();
    browser.open(&format!("http://{}/", server.address()));
    browser.shows("#members", "orders-199");
    browser.evaluate("getSelection().selectAllChildren(document.querySelector('[data-key=orders-50] td'))");

    state["members"][117]["database"]["phase"] = json!("crash-looping");
    publish(&state);
    browser.shows("#members tr:first-child", "orders-117");
    assert_eq!(browser.evaluate("getSelection().toString().trim()"), "orders-50");
    assert_eq!(browser.evaluate("streamedAt > 0"), true);
    assert_eq!(browser.evaluate("byId('mesh').clientHeight < 1000"), true);
    browser.screenshot("large");
}
