//! What the status page says about PostgreSQL's backups, a failover and a pilot's restart, during and after them.

use super::browser::Browser;
use super::{SANDBOX, curl, has, items};
use crate::sandbox::{Sandbox, eventually, output};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

const PRIMARY: &str = "#mesh [aria-label*=primary] .name";
const COORDINATOR: &str = "#mesh [aria-label$=coordinator] .name";
const HEALTHY: &str = "postgresql is healthy: 3 of 3 members ready";
const ROLE_CHANGES: [&str; 2] = ["it is the primary: ", "it is no longer the primary: "];
/// The time between the failover and the restart. A decision that is dated by its arrival is late by this much.
const QUIET: Duration = Duration::from_secs(30);

#[test]
#[ignore = "needs Chromium and PostgreSQL: `cargo e2e --shard observe`"]
fn page_tells_a_failover_and_a_pilot_restart_as_they_happened() {
    if !has(&["chromedriver", "curl"]) {
        return;
    }
    let sandbox = Sandbox::start(Path::new(SANDBOX), "--database postgresql --replicas 3");
    let browser = Browser::start();
    browser.open(&sandbox.url("postgresql-0"));
    browser.shows("h1", HEALTHY);

    pass_a_drill(&sandbox, &browser);
    let primary = fail_over(&sandbox, &browser);
    restart_a_pilot(&sandbox, &browser, &primary);
}

/// The page says what the backups protect, as `pilot status` does.
fn pass_a_drill(sandbox: &Sandbox, browser: &Browser) {
    let status: Value = serde_json::from_str(&sandbox.command("status --json")).expect("JSON");
    let kubeconfig = status["kubeconfig"].as_str().expect("a kubeconfig");
    let pilot = |words: &str| {
        output(Command::new(SANDBOX).arg("pilot").args(words.split(' ')).args(["--kubeconfig", kubeconfig]))
    };
    // Until the first backup is complete, all data is at risk.
    browser.shows("#facts", "the writes of the last ");
    browser.shows("h1", HEALTHY);
    pilot("backup drill");
    for (label, text) in [("last drill", "passed "), ("next backup", ""), ("at risk", "the writes of the last ")] {
        browser.shows("#facts", &format!("{label}{text}"));
        eventually(&format!("pilot status has `{label}`"), || {
            let status = pilot("status");
            let has_line = status.lines().any(|line| line.starts_with(label) && line.contains(text));
            if has_line { Ok(()) } else { Err(status) }
        });
    }
    browser.shows("h1", HEALTHY);
    browser.screenshot("protection");
}

/// Freezes the primary's pilot until another member has taken over, and returns that member.
fn fail_over(sandbox: &Sandbox, browser: &Browser) -> String {
    let former = browser.shows(PRIMARY, "postgresql-");
    browser.open(&sandbox.url(&other_than(sandbox, &[&former])));
    browser.shows("h1", HEALTHY);
    sandbox.command(&format!("pause {former}"));
    browser.shows("#events", &format!("failover from {former} to "));
    browser.shows("#facts", "since a failover");
    browser.shows("h1", &former);
    let row = format!("#members [data-key={former}]");
    browser.shows(&row, "unreachable, was ");
    browser.shows(&row, "was primary");
    let primaries =
        "[...document.querySelectorAll('#members td')].filter(cell => cell.textContent == 'primary').length";
    assert_eq!(browser.evaluate(primaries), 1);
    browser.screenshot("last-report");

    sandbox.command(&format!("resume {former}"));
    browser.shows("h1", HEALTHY);
    browser.shows(PRIMARY, "postgresql-")
}

fn restart_a_pilot(sandbox: &Sandbox, browser: &Browser, primary: &str) {
    let replica = other_than(sandbox, &[primary, &browser.shows(COORDINATOR, "postgresql-")]);
    browser.open(&sandbox.url(&replica));
    browser.shows("h1", HEALTHY);
    std::thread::sleep(QUIET);
    let generation = browser.evaluate("data.self.generation");
    let killed = UNIX_EPOCH.elapsed().expect("a clock").as_secs();
    sandbox.command(&format!("kill pilot {replica}"));

    // The page recovers without a reload.
    eventually("the page shows the new pilot", || {
        let shown = browser.evaluate("data.self.generation");
        if shown == generation { Err(shown.to_string()) } else { Ok(()) }
    });
    browser.shows("#link", "Live");
    browser.shows("h1", HEALTHY);
    browser.shows("#events", "its pilot started");
    let settled = killed - QUIET.as_secs() / 2;
    browser.shows("#watching", "This pilot has been watching since ");
    let since = browser.evaluate("Math.round((clockOrigin + data.watchingSince) / 1000)");
    assert!(since.as_u64() > Some(settled), "watching since {since}, but restarted at {killed}");

    // The peers still know the failover, and when it happened.
    browser.shows("#events", &format!(" to {primary} in about "));
    let failovers = browser.evaluate("data.events.filter(event => event.rule == 'Failover').map(event => event.time)");
    let times: Vec<_> = items(&failovers).map(Value::as_u64).collect();
    assert!(matches!(times[..], [Some(time)] if time < settled), "{failovers}, restarted at {killed}");

    let is_old = |event: &Value| event["earlier"] == true || event["time"].as_u64() < Some(settled);
    let shown = eventually("the page has decisions from before the restart", || {
        let shown = decisions(browser);
        if items(&shown).any(is_old) { Ok(shown) } else { Err(shown.to_string()) }
    });
    for event in items(&shown) {
        let message = event["message"].as_str().expect("a message");
        let is_of_failover = ROLE_CHANGES.iter().any(|start| message.starts_with(start));
        assert!(!is_of_failover || is_old(event), "{event} is dated after {settled}");
    }
    browser.screenshot("restarted-pilot");

    let restart = json!(format!("the database of {replica} restarted"));
    for (pod, url) in sandbox.urls() {
        let vitals = curl(&format!("{url}/vitals"), &[]).expect("the vital signs");
        let mut marks = items(&vitals["marks"]).filter(|mark| mark["time"].as_u64() >= Some(killed));
        assert!(!marks.any(|mark| mark["text"] == restart), "{pod}: {}", vitals["marks"]);
    }
}

/// The coordinator's decisions in the timeline, newest first, with their times in Unix seconds.
fn decisions(browser: &Browser) -> Value {
    browser.evaluate(
        "data.events.filter(event => event.verdict && event.at != null)
            .map(event => ({ ...event, time: Math.round((clockOrigin + event.at) / 1000) }))",
    )
}

fn other_than(sandbox: &Sandbox, pods: &[&str]) -> String {
    sandbox.urls().into_keys().find(|pod| !pods.contains(&pod.as_str())).expect("another member")
}
