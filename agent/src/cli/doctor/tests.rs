use super::{Outcome, bundle, examine, render};
use crate::answered::answered;
use crate::cli::cluster::Cluster;
use crate::cli::output::paint::Paint;
use crate::http::sample::healthy;
use crate::http::sample_ring;
use base64::prelude::{BASE64_STANDARD, Engine};
use protocol::datacenter::{NodeCounts, RingDetails, RingProblem, RingProblemKind};
use serde_json::{Value, json};
use std::time::{Duration, SystemTime};

const TIMEOUT: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_hours(24);
const PASSWORD: &str = "hunter2";

fn certificate(end: SystemTime) -> Value {
    let mut parameters = rcgen::CertificateParams::default();
    parameters.not_after =
        rcgen::date_time_ymd(1970, 1, 1) + end.duration_since(SystemTime::UNIX_EPOCH).expect("a date");
    let certificate = parameters.self_signed(&rcgen::KeyPair::generate().expect("a key")).expect("a certificate");
    BASE64_STANDARD.encode(certificate.pem()).into()
}

/// A sound cluster's responses, by the last segment of their path. The password is wherever users put one.
fn responses() -> Value {
    let pod = |name: &str| {
        let pilot = json!({
            "name": "pilot",
            "args": ["agent", "--set=orders", "--seed=orders-members:7302"],
            "env": [{ "name": "PILOT_BACKUP_DESTINATION", "value": "s3://backups" }],
        });
        let database = json!({
            "args": [PASSWORD],
            "env": [{ "name": "JVM_OPTS", "value": PASSWORD }],
            "lifecycle": { "preStop": { "exec": { "command": [PASSWORD] } } },
        });
        json!({
            "metadata": { "name": name, "labels": { "app": "orders" }, "annotations": { "applied": PASSWORD } },
            "spec": {
                "nodeName": name, "terminationGracePeriodSeconds": 300, "containers": [pilot, database],
                "volumes": [
                    { "name": "pilot-client-tls", "secret": { "secretName": "orders-tls" } },
                    { "name": "pilot-credentials" },
                ],
            },
            "status": { "podIP": "10.0.0.1", "containerStatuses": [{ "exitCode": 1, "message": PASSWORD }] },
        })
    };
    let event = |name, reason| json!({ "involvedObject": { "name": name }, "reason": reason, "message": PASSWORD });
    json!({
        "statefulsets": { "items": [{ "metadata": { "name": "orders" }, "spec": { "template": pod("") } }] },
        "pods": { "items": [pod("orders-0"), pod("orders-1")] },
        "events": { "items": [event("orders-0", "FailedPreStopHook"), event("payments-0", "Started")] },
        "state": healthy(),
        "localsubjectaccessreviews": { "status": { "allowed": true } },
        "orders-members": { "spec": { "clusterIP": "None", "publishNotReadyAddresses": true, "selector": { "app": "orders" } } },
        "orders-tls": { "data": { "tls.crt": certificate(SystemTime::now() + 60 * DAY), "tls.key": PASSWORD } },
    })
}

async fn cluster(responses: Value) -> Cluster {
    let client = answered(move |path, _| responses[path.rsplit('/').next().unwrap_or_default()].clone());
    Cluster::find(client, "shop".to_owned(), None).await.expect("a cluster")
}

#[tokio::test]
async fn each_mistake_is_reported_by_its_check_alone() {
    let now = SystemTime::now();
    for (pointer, value, expected) in [
        ("/events", json!({}), ""),
        ("/state/coordinator", json!(null), "health failed"),
        ("/localsubjectaccessreviews/status/allowed", json!(false), "permissions failed"),
        ("/localsubjectaccessreviews", json!(null), "permissions skipped"),
        ("/orders-members", json!(null), "discovery failed"),
        ("/orders-members/spec/clusterIP", json!("10.96.0.9"), "discovery failed"),
        ("/orders-members/spec/publishNotReadyAddresses", json!(null), "discovery failed"),
        ("/orders-members/spec/selector/app", json!("payments"), "discovery failed"),
        ("/statefulsets/items/0/spec/template/spec/volumes/1/name", json!("other"), "login warning"),
        ("/pods/items/1/spec/nodeName", json!("orders-0"), "placement warning"),
        ("/state/members/0/database/replication", json!(4), "replication failed"),
        ("/state/members/0/database/load", json!(50_u64 << 30), "grace-period warning"),
        ("/orders-tls/data/tls.crt", certificate(now + 5 * DAY), "certificates warning"),
        ("/orders-tls/data/tls.crt", certificate(now - DAY), "certificates failed"),
        ("/orders-tls/data/tls.crt", json!("bm8="), "certificates failed"),
        ("/state/backups/newest", json!(1), "backup warning"),
        ("/statefulsets/items/0/spec/template/spec/containers/0/env", json!([]), ""),
        ("/state/backups", json!(null), "backup skipped"),
    ] {
        let mut responses = responses();
        *responses.pointer_mut(pointer).expect(pointer) = value;
        let checks = examine(&cluster(responses).await, TIMEOUT).await.expect("checks");
        let reported: Vec<String> = checks
            .iter()
            .filter(|check| !matches!(check.outcome, Outcome::Ok(_)))
            .map(|check| format!("{} {}", check.check, json!(check)["result"].as_str().expect("a result")))
            .collect();
        assert_eq!(reported.join(", "), expected, "{pointer}: {checks:#?}");
    }
}

#[tokio::test]
async fn replication_follows_the_votes_that_the_servers_report() {
    for (voters, configured, expected) in
        [(3, None, "ok"), (3, Some(3), "ok"), (2, None, "warning"), (1, Some(1), "failed")]
    {
        let mut responses = responses();
        for ordinal in 0..3_usize {
            responses["state"]["members"][ordinal]["database"]["replication"] = json!(null);
            responses["state"]["admin"][format!("orders-{ordinal}")] = json!({ "voter": ordinal < voters });
        }
        if let Some(count) = configured {
            let electorate = json!({ "members": 3, "voters": count, "candidates": count });
            responses["state"]["health"] = json!({ "orders-0": { "tolerance": { "electorate": electorate } } });
        }
        let checks = examine(&cluster(responses).await, TIMEOUT).await.expect("checks");
        let replication = checks.iter().find(|check| check.check == "replication").expect("the check");
        assert_eq!(json!(replication)["result"], expected, "{replication:?}");
    }
}

#[tokio::test]
async fn replication_fails_for_data_that_cannot_spare_a_member() {
    let mut responses = responses();
    let data = json!({ "name": "keyspace store", "copies": 2, "remedy": "raise it" });
    responses["state"]["health"] = json!({ "orders-0": { "tolerance": { "underreplicated": data } } });
    let checks = examine(&cluster(responses).await, TIMEOUT).await.expect("checks");
    let replication = checks.iter().find(|check| check.check == "replication").expect("the check");
    let Outcome::Failed(problem) = &replication.outcome else { panic!("{replication:?}") };
    assert!(problem.starts_with("keyspace store has only 2 copies"), "{problem}");
}

#[tokio::test]
async fn replication_fails_beside_a_voter_without_a_pilot() {
    let mut state = healthy();
    let condition = Some(policies::database::UNKNOWN_MEMBER.to_owned());
    let notice = protocol::overview::Notice { condition, ..protocol::overview::Notice::default() };
    crate::http::sample::overview(&mut state).notices.push(notice);
    let mut responses = responses();
    responses["state"] = json!(state);
    let checks = examine(&cluster(responses).await, TIMEOUT).await.expect("checks");
    let replication = checks.iter().find(|check| check.check == "replication").expect("the check");
    assert_eq!(json!(replication)["result"], "failed", "{replication:?}");
}

#[tokio::test]
async fn cluster_without_a_destination_is_told_to_set_one() {
    let mut responses = responses();
    responses["state"]["backups"] = json!(null);
    responses["statefulsets"]["items"][0]["spec"]["template"]["spec"]["containers"][0]["env"] = json!([]);
    let checks = examine(&cluster(responses).await, TIMEOUT).await.expect("checks");
    let backup = checks.iter().find(|check| check.check == "backup").expect("the check");
    assert!(matches!(&backup.outcome, Outcome::Warning(why) if why.contains("`backup.destination`")), "{checks:#?}");
}

#[test]
fn backups_are_unknown_without_a_pilot_or_a_coordinator() {
    let mut leaderless = healthy();
    leaderless.coordinator = None;
    leaderless.backups = None;
    for state in [None, Some(&leaderless)] {
        let outcome = super::backup(state, false, super::Template(&json!({})));
        assert!(matches!(outcome, Outcome::Skipped(_)), "{outcome:?}");
    }
}

#[tokio::test]
async fn replication_fails_only_for_replicas_that_clients_need() {
    for (needed, expected) in [(3, "ok"), (4, "failed")] {
        let mut responses = responses();
        responses["state"]["members"][0]["database"]["replication"] = json!(4);
        responses["state"]["health"] = json!({ "orders-0": { "tolerance": { "neededReplicas": needed } } });
        let checks = examine(&cluster(responses).await, TIMEOUT).await.expect("checks");
        let replication = checks.iter().find(|check| check.check == "replication").expect("the check");
        assert_eq!(json!(replication)["result"], expected, "{replication:?}");
    }
}

#[tokio::test]
async fn standby_gets_no_warning_about_its_backups() {
    let mut responses = responses();
    responses["state"]["backups"]["newest"] = json!(1);
    responses["state"]["admin"] = json!({ "orders-0": { "standby": { "site": { "role": "standby" } } } });
    let checks = examine(&cluster(responses).await, TIMEOUT).await.expect("checks");
    let backup = checks.iter().find(|check| check.check == "backup").expect("the check");
    assert!(matches!(&backup.outcome, Outcome::Skipped(why) if why.contains("standby")), "{checks:#?}");
}

#[tokio::test]
async fn missing_statements_follow_the_table_and_are_in_the_json() {
    let mut responses = responses();
    responses["state"] = sample_ring::state(&sample_ring::reports(NodeCounts::new(3, 0)));
    responses["ring"] = json!(sample_ring::details());
    let checks = examine(&cluster(responses).await, TIMEOUT).await.expect("checks");
    let text = render(&checks, Paint::Plain);
    assert!(text.contains("dc1: 3 of 3 nodes up") && text.contains("dc2 lacks replicas of shop"), "{text}");
    assert!(text.ends_with(&format!("\n\n{}\n", sample_ring::STATEMENT)), "{text}");
    let last = json!(checks.last());
    assert_eq!(last["result"], "warning");
    assert_eq!(last["statements"][0]["text"], sample_ring::STATEMENT);
}

#[tokio::test]
async fn refused_join_fails_and_prints_its_statements() {
    let mut responses = responses();
    for member in responses["state"]["members"].as_array_mut().expect("members") {
        member["database"]["phase"] = json!("held");
    }
    let mut details = RingDetails::default();
    let message = format!("change it first\n-- shop: this moves data\n{}", sample_ring::STATEMENT);
    details.problem = Some(RingProblem::new(RingProblemKind::JoinRefused, message));
    responses["ring"] = json!(details);
    let checks = examine(&cluster(responses).await, TIMEOUT).await.expect("checks");
    assert_eq!(checks.last().expect("a check").outcome, Outcome::Failed("change it first".to_owned()));
    let text = render(&checks, Paint::Plain);
    assert!(text.ends_with(&format!("\n\n-- shop: this moves data\n{}\n", sample_ring::STATEMENT)), "{text}");
}

#[tokio::test]
async fn bundle_holds_no_password_and_overwrites_no_file() {
    let (directory, cluster) = (tempfile::tempdir().expect("a directory"), cluster(responses()).await);
    let path = directory.path().join("support.tar");
    bundle::write(&path, &cluster, String::new(), TIMEOUT).await.expect("written");
    bundle::write(&path, &cluster, String::new(), TIMEOUT).await.expect_err("it exists");
    let text = String::from_utf8_lossy(&std::fs::read(&path).expect("a file")).into_owned();
    for expected in ["support/orders-1/state.json", "pilot.log.error", "JVM_OPTS", "FailedPreStopHook"] {
        assert!(text.contains(expected), "{expected}");
    }
    assert!(!text.contains(PASSWORD));
}
