//! The metrics of a running pilot, against their reference page.

use super::SANDBOX;
use crate::sandbox::{Sandbox, eventually, output};
use std::path::Path;
use std::process::Command;

/// A healthy cluster without backups has no value for these, so they are only declared.
const WITHOUT_VALUE: [&str; 11] = [
    "pilot_backup_age_seconds",
    "pilot_backup_drill_age_seconds",
    "pilot_backup_drill_duration_seconds",
    "pilot_backup_drill_failed",
    "pilot_backup_verified_age_seconds",
    "pilot_condition",
    "pilot_database_streamed_bytes",
    "pilot_database_to_stream_bytes",
    "pilot_log_archive_lag_seconds",
    "pilot_old_data_bytes",
    "pilot_task_restarts_total",
];

#[test]
#[ignore = "runs a cluster: `cargo e2e --shard observe`"]
fn every_documented_metric_of_the_pilot_appears() {
    let page = include_str!("../../../../docs/reference/metrics.md");
    let names = page.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    // These need other datacenters or a log archive. The unit tests of the endpoints compare them with the page.
    let names = names.filter(|name| !name.starts_with("pilot_datacenter_") && !name.starts_with("pilot_standby_"));
    let names: Vec<&str> = names.filter(|name| name.starts_with("pilot_") || name.starts_with("process_")).collect();
    assert!(names.contains(&"pilot_orders_given_total"));
    let sandbox = Sandbox::start(Path::new(SANDBOX), "--database model --replicas 1");
    let url = format!("{}/metrics", sandbox.url("cassandra-0"));
    eventually("no metric is missing", || {
        let text = output(Command::new("curl").args(["-sS", "--noproxy", "*", "--max-time", "120", &url]));
        let appears = |name: &str| {
            if WITHOUT_VALUE.contains(&name) {
                text.contains(&format!("# TYPE {} ", name.trim_end_matches("_total")))
            } else {
                text.lines().any(|line| line.split(['{', ' ']).next() == Some(name))
            }
        };
        let missing: Vec<&str> = names.iter().copied().filter(|name| !appears(name)).collect();
        if missing.is_empty() { Ok(()) } else { Err(missing.join(", ")) }
    });
}
