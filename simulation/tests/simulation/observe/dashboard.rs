//! Every query of the chart's dashboard, against a Prometheus that scrapes a sandbox as the PodMonitor describes.

use super::{SANDBOX, curl, free_port, has, items, model_cluster, rendered};
use crate::sandbox::{Daemon, Sandbox, eventually};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

fn queries(panel: &Value) -> Vec<String> {
    let own = items(&panel["targets"]).map(|target| target["expr"].as_str().expect("a query").to_owned());
    own.chain(items(&panel["panels"]).flat_map(queries)).collect()
}

/// Tells Prometheus the current pods. A recreated pod has a new address.
fn write_targets(sandbox: &Sandbox, directory: &Path) {
    let targets = sandbox.urls().into_iter().map(|(pod, url)| {
        json!({ "targets": [url.trim_start_matches("http://")], "labels": { "__meta_kubernetes_pod_name": pod } })
    });
    std::fs::write(directory.join("next"), targets.collect::<Value>().to_string()).expect("written");
    std::fs::rename(directory.join("next"), directory.join("targets.json")).expect("renamed");
}

/// Checks that each selected query returns data, and that `pod` appears under its name.
fn check(start: impl FnOnce() -> Sandbox, pod: &str, is_selected: impl Fn(&str) -> bool) {
    if !has(&["prometheus", "curl"]) {
        return;
    }
    let Some((monitor, map)) = rendered("monitoring.podMonitor=true").zip(rendered("monitoring.dashboard=true")) else {
        return;
    };
    let file = map["data"].as_object().and_then(|files| files.values().next()?.as_str()).expect("a file");
    let dashboard: Value = serde_json::from_str(file).expect("JSON");
    let job = dashboard["templating"]["list"][1]["current"]["value"].as_str().expect("a job");

    let sandbox = start();
    let configuration = json!({ "scrape_configs": [{
        "job_name": "pods",
        "scrape_interval": "1s",
        "file_sd_configs": [{ "files": ["targets.json"], "refresh_interval": "1s" }],
        "relabel_configs": monitor["spec"]["podMetricsEndpoints"][0]["relabelings"],
    }] });
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::write(directory.path().join("config"), configuration.to_string().replace("Label", "_label"))
        .expect("written");
    let address = format!("127.0.0.1:{}", free_port());
    let flags = ["--config.file=config", "--storage.tsdb.path=data", "--log.level=error", "--web.listen-address"];
    let _prometheus = Daemon::spawn(Command::new("prometheus").args(flags).arg(&address).current_dir(&directory));

    let mut selected = queries(&dashboard);
    selected.retain(|query| is_selected(query));
    assert!(!selected.is_empty());
    selected.push(format!("pilot_build_info{{instance='{pod}'}}"));
    for query in selected {
        let query = format!("query={}", query.replace("$job", job).replace("$__rate_interval", "1m"));
        eventually(&format!("{query} has data"), || {
            write_targets(&sandbox, directory.path());
            let answer = curl(&format!("http://{address}/api/v1/query"), &["--data-urlencode", &query])?;
            assert_eq!(answer["status"], "success", "{query}: {answer}");
            items(&answer["data"]["result"]).next().map(|_| ()).ok_or_else(|| answer.to_string())
        });
    }
}

#[test]
#[ignore = "needs Prometheus: `cargo e2e --shard observe`"]
fn general_panels_have_data() {
    let start = || {
        let sandbox = model_cluster();
        // A refused size sets a condition.
        sandbox.command("scale 2");
        sandbox
    };
    let specific =
        ["cassandra_", "search_", "mongodb_", "mysql_", "postgresql_", "pilot_log_archive_", "pilot_datacenter_"];
    // These need a container, an incident or a backup.
    let absent = ["database_cpu_", "database_memory_", "database_bottleneck", "pilot_backup_"];
    let is_general =
        |query: &str| !specific.iter().chain(&absent).any(|prefix| query.contains(prefix)) && !is_of_etcd(query);
    check(start, "cassandra-0", is_general);
}

#[test]
#[ignore = "needs Prometheus and Java: `cargo e2e --shard observe`"]
fn database_panels_have_data_on_real_servers() {
    if !has(&["java", "mvn"]) {
        return;
    }
    for (database, prefix) in [("cassandra", "cassandra_"), ("opensearch", "search_")] {
        let start = || Sandbox::start(Path::new(SANDBOX), &format!("--database {database} --replicas 1"));
        check(start, &format!("{database}-0"), |query| query.contains(prefix));
    }
}

/// The sandbox of the other tests is a single datacenter, which exports none of these metrics.
#[test]
fn datacenter_panels_query_documented_metrics() {
    let dashboard = include_str!("../../../../bootstrap/chart/monitoring/dashboard.json");
    let queries = queries(&serde_json::from_str(dashboard).expect("JSON")).join(" ");
    let names: Vec<&str> = queries.split(['(', '{']).filter(|word| word.starts_with("pilot_datacenter_")).collect();
    assert!(!names.is_empty());
    for name in names {
        assert!(include_str!("../../../../docs/reference/metrics.md").contains(&format!("| `{name}` |")), "{name}");
    }
}

fn is_of_etcd(query: &str) -> bool {
    let prefixes = ["etcd_", "database_member_", "pilot_commit", "pilot_failovers", "pilot_hand_overs"];
    prefixes.iter().any(|prefix| query.contains(prefix))
}

#[test]
#[ignore = "needs Prometheus and etcd: `cargo e2e --shard observe`"]
fn etcd_panels_have_data_on_real_servers() {
    check(|| Sandbox::start(Path::new(SANDBOX), "--database etcd --replicas 3"), "etcd-0", is_of_etcd);
}

#[test]
#[ignore = "needs Prometheus and MongoDB: `cargo e2e --shard observe`"]
fn mongodb_panels_have_data_on_real_servers() {
    let start = || Sandbox::start(Path::new(SANDBOX), "--database mongodb --replicas 3");
    check(start, "mongodb-0", |query| query.contains("mongodb_"));
}

#[test]
#[ignore = "needs Prometheus and MySQL: `cargo e2e --shard observe`"]
fn mysql_panels_have_data_on_real_servers() {
    let start = || Sandbox::start(Path::new(SANDBOX), "--database mysql --replicas 3");
    check(start, "mysql-0", |query| query.contains("mysql_"));
}

#[test]
#[ignore = "needs Prometheus and PostgreSQL: `cargo e2e --shard observe`"]
fn postgresql_panels_have_data_on_real_servers() {
    let start = || Sandbox::start(Path::new(SANDBOX), "--database postgresql --replicas 3");
    check(start, "postgresql-0", |query| query.contains("postgresql_"));
}
