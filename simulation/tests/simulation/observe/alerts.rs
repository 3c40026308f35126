//! The chart's alert rules under `promtool test rules`.

use super::{ROOT, has, items, rendered};
use crate::sandbox::output;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

/// A healthy pilot's series, without their job and instance.
const HEALTHY: [(&str, &str); 48] = [
    ("up", "1"),
    ("search_heap_used_bytes", "89"),
    ("search_heap_size_bytes", "100"),
    ("search_cluster_open_shards", "89"),
    ("search_cluster_shard_limit", "100"),
    ("pilot_coordinator_known", "1"),
    ("pilot_coordinator_degraded", "0"),
    ("pilot_roster_voters", "3"),
    ("pilot_pilots liveness='live'", "3"),
    ("pilot_members_desired", "3"),
    ("pilot_database_down", "0"),
    ("pilot_database_unintended_ends_total", "7"),
    ("pilot_database_disk_used_bytes", "69"),
    ("pilot_database_disk_size_bytes", "100"),
    ("pilot_volume_state state='ok'", "1"),
    ("pilot_volume_state state='slow'", "0"),
    ("pilot_volume_state state='hung'", "0"),
    ("pilot_commits_stalled", "0"),
    ("pilot_failovers_total cause='crash'", "7"),
    ("pilot_backup_age_seconds", "650000"),
    ("pilot_backup_drill_failed", "0"),
    ("pilot_cluster_status status='attention'", "0"),
    ("pilot_datacenter_nodes datacenter='dc1',state='up'", "2"),
    ("pilot_datacenter_nodes datacenter='dc1',state='down'", "1"),
    ("pilot_datacenter_nodes_changing datacenter='dc1',change='joining'", "0"),
    ("pilot_datacenter_listed datacenter='dc1'", "1"),
    ("pilot_datacenter_lock_claimed claimant='other'", "0"),
    ("pilot_datacenter_rebuild_running", "0"),
    ("search_cluster_health status='red'", "0"),
    ("database_member_role role='primary'", "1"),
    ("etcd_database_size_bytes", "79"),
    ("etcd_quota_bytes", "100"),
    ("etcd_log_sync_seconds_total", "0+4"),
    ("etcd_log_syncs_total", "0+100"),
    ("pilot_log_archive_lag_seconds", "299"),
    ("pilot_standby_has_copy", "1"),
    ("pilot_standby_lag_seconds", "3899"),
    ("pilot_standby_delay_seconds", "3600"),
    ("mongodb_oplog_window_seconds", "0+60"),
    ("mongodb_replication_lag_seconds", "59"),
    ("mysql_replication_lag_seconds", "59"),
    ("mysql_connections", "89"),
    ("mysql_max_connections", "100"),
    ("mysql_unsupported_tables", "0"),
    ("postgresql_replication_lag_seconds", "59"),
    ("postgresql_connections", "89"),
    ("postgresql_max_connections", "100"),
    ("postgresql_transaction_id_age", "999999999"),
];

/// A series, its value for 40 minutes, and the alerts that then fire.
const CASES: [(&str, &str, &[&str]); 81] = [
    ("up", "1", &[]),
    ("up", "_", &["NoMetrics"]),
    ("up", "0", &["PilotDown"]),
    ("pilot_coordinator_known", "0", &["NoCoordinator"]),
    ("pilot_coordinator_degraded", "1", &["NoCoordinator"]),
    ("pilot_pilots liveness='live'", "1", &["MemberMissing", "PilotIsolated"]),
    ("pilot_members_desired", "4", &["MemberMissing"]),
    ("pilot_database_down", "1", &["MemberDown"]),
    ("pilot_database_unintended_ends_total", "0+0.2", &["DatabaseCrashing"]),
    ("pilot_database_disk_used_bytes", "71", &["DiskFilling"]),
    ("pilot_database_disk_used_bytes", "91", &["DiskFilling", "DiskFull"]),
    ("pilot_condition condition='VolumeExpansionFailed'", "1", &["VolumeExpansionFailed"]),
    ("pilot_condition condition='VolumeExpansionRefused'", "1", &["VolumeExpansionFailed"]),
    ("pilot_volume_state state='hung'", "1", &["VolumeUnhealthy"]),
    ("pilot_volume_state state='full'", "1", &["VolumeUnhealthy"]),
    ("pilot_volume_state state='read-only'", "1", &["VolumeUnhealthy"]),
    ("pilot_volume_state state='failing'", "1", &["VolumeUnhealthy"]),
    ("pilot_volume_state state='slow'", "1", &["VolumeSlow"]),
    ("pilot_commits_stalled", "1", &["CommitsStalled"]),
    ("pilot_failovers_total cause='crash'", "7 7 8 9", &[]),
    ("pilot_failovers_total cause='crash'", "7 7 8 9 10", &["FrequentFailovers"]),
    ("pilot_condition condition='DataLost'", "1", &["DataLost"]),
    ("pilot_condition condition='Stalled'", "1", &["Stalled"]),
    ("pilot_condition condition='BackupOverdue'", "1", &["MaintenanceOverdue"]),
    ("pilot_condition condition='BackupDestinationRemoved'", "1", &["MaintenanceOverdue"]),
    ("pilot_condition condition='RepairOverdue'", "1", &["MaintenanceOverdue"]),
    ("pilot_backup_age_seconds", "700000", &["BackupOld"]),
    ("pilot_backup_drill_failed", "1", &["DrillFailed"]),
    ("pilot_condition condition='RestoreIncomplete'", "1", &["RestoreIncomplete"]),
    ("pilot_condition condition='PolicyInvalid'", "1", &["PolicyInvalid"]),
    ("pilot_condition condition='Paused'", "1", &[]),
    ("pilot_datacenter_nodes datacenter='dc1',state='down'", "2", &["DatacenterUnreachable"]),
    ("pilot_datacenter_listed datacenter='dc1'", "0", &["DatacenterUnlisted"]),
    ("pilot_datacenter_lock_claimed claimant='other'", "1", &["TopologyLockStuck"]),
    ("pilot_datacenter_lock_claimed claimant='own'", "1", &[]),
    ("pilot_condition condition='RebuildNeeded'", "1", &["RebuildNeeded"]),
    ("search_cluster_health status='red'", "1", &["SearchClusterRed"]),
    ("database_member_role role='primary'", "0", &["NoPrimary"]),
    ("pilot_condition condition='QuotaExceeded'", "1", &["QuotaExceeded"]),
    ("pilot_condition condition='DataInconsistent'", "1", &["DataInconsistent"]),
    ("etcd_database_size_bytes", "81", &["EtcdQuotaFilling"]),
    ("etcd_log_sync_seconds_total", "0+6", &["EtcdSlowDisk"]),
    ("pilot_log_archive_lag_seconds", "301", &["LogArchiveBehind"]),
    ("pilot_condition condition='LogArchiveGap'", "1", &["LogArchiveBroken"]),
    ("pilot_condition condition='LogArchiveFailing'", "1", &["LogArchiveBroken"]),
    ("pilot_standby_has_copy", "0", &["StandbyNoCopy"]),
    ("pilot_standby_lag_seconds", "3901", &["StandbyBehind"]),
    ("pilot_condition condition='SourceSilent'", "1", &["SourceSilent"]),
    ("pilot_condition condition='OldSiteOpen'", "1", &["OldSiteOpen"]),
    ("mongodb_oplog_window_seconds", "3599", &["MongoOplogWindowShort"]),
    ("mongodb_oplog_window_seconds", "3601", &[]),
    ("mongodb_replication_lag_seconds", "61", &["MongoReplicationLag"]),
    ("pilot_condition condition='GroupDown'", "1", &["GroupDegraded"]),
    ("pilot_condition condition='GroupTooSmall'", "1", &["GroupDegraded"]),
    ("pilot_condition condition='MemberDiverged'", "1", &["GroupDegraded"]),
    ("mysql_replication_lag_seconds", "61", &["MysqlReplicationLag"]),
    ("mysql_connections", "91", &["MysqlConnectionsHigh"]),
    ("mysql_unsupported_tables", "1", &["MysqlUnsupportedTables"]),
    ("pilot_condition condition='BinaryLogsKept'", "1", &["MysqlBinaryLogsKept"]),
    ("postgresql_replication_lag_seconds", "61", &["PostgresqlReplicationLag"]),
    ("postgresql_connections", "91", &["PostgresqlConnectionsHigh"]),
    ("postgresql_transaction_id_age", "1000000001", &["PostgresqlWraparound"]),
    ("pilot_condition condition='WalArchiveBehind'", "1", &["PostgresqlWalArchiveBehind"]),
    ("pilot_condition condition='SlotRetainsWal'", "1", &["PostgresqlSlotAtRisk"]),
    ("pilot_condition condition='SlotInvalidated'", "1", &["PostgresqlSlotAtRisk"]),
    ("pilot_condition condition='LogicalSlotUnprotected'", "1", &["PostgresqlSlotAtRisk"]),
    ("pilot_condition condition='ServerFailing'", "1", &["PostgresqlMemberFailing"]),
    ("pilot_condition condition='SettingsRejected'", "1", &["PostgresqlMemberFailing"]),
    ("pilot_condition condition='ClientsHeld'", "1", &["PostgresqlClientsHeld"]),
    ("pilot_crashes_total", "0+0.2", &["PilotCrashing"]),
    ("pilot_logins_failing", "0 1", &["LoginsFailing"]),
    ("search_heap_used_bytes", "91", &["SearchHeapHigh"]),
    ("search_rejections_total by='write'", "0+1", &["SearchRejections"]),
    ("search_breaker_trips_total breaker='parent'", "0+1", &["SearchCircuitBreaker"]),
    ("search_cluster_open_shards", "90", &["SearchShardLimit"]),
    ("cassandra_pending_hint_files", "1", &["CassandraHintsPending"]),
    ("cassandra_tombstones_per_read", "1001", &["CassandraTombstones"]),
    ("cassandra_largest_partition_bytes", "110000000", &["CassandraLargePartition"]),
    ("database_bottleneck cause='locks'", "1", &["DatabaseSlow"]),
    ("database_bottleneck cause='disk-filling'", "1", &["DiskFullSoon"]),
    ("pilot_cluster_status status='attention'", "1", &["NeedsAttention"]),
];

/// Another cluster has the same fault, and must raise no second alert. Nothing fires in the first minute.
fn test_case((series, value, alerts): (&str, &str, &[&str])) -> Value {
    let all: BTreeMap<_, _> = HEALTHY.into_iter().chain([(series, value)]).collect();
    let input = all.iter().flat_map(|(series, value)| {
        let (name, labels) = series.split_once(' ').unwrap_or((series, ""));
        let is_documented = include_str!("../../../../docs/reference/metrics.md").contains(&format!("| `{name}`"));
        assert!(name == "up" || is_documented, "{name} is not a metric");
        ["shop/orders", "shop/payments"].map(|job| {
            json!({ "series": format!("{name}{{job='{job}',instance='orders-0',{labels}}}"), "values": format!("{value}x40") })
        })
    });
    let samples = alerts.iter().map(|name| json!({ "labels": format!("{{alertname='Pilotmesh{name}'}}"), "value": 1 }));
    let firing = "count by (alertname) (ALERTS{alertstate='firing', namespace='shop'})";
    json!({ "name": format!("{series} {value}"), "interval": "1m", "input_series": input.collect::<Value>(), "promql_expr_test": [
        { "expr": firing, "eval_time": "1m", "exp_samples": [] },
        { "expr": firing, "eval_time": "35m", "exp_samples": samples.collect::<Value>() },
    ] })
}

/// A pause of seven hours, during which the condition is missing from one scrape.
fn long_pause() -> Value {
    let series = "pilot_condition{job='shop/orders',instance='orders-0',condition='Paused'}";
    let firing = "count(ALERTS{alertstate='firing', alertname='PilotmeshPausedTooLong'})";
    json!({ "name": "long pause", "interval": "1m", "input_series": [{ "series": series, "values": "1x200 stale 1x220" }], "promql_expr_test": [
        { "expr": firing, "eval_time": "5h", "exp_samples": [] },
        { "expr": firing, "eval_time": "7h", "exp_samples": [{ "labels": "{}", "value": 1 }] },
        { "expr": firing, "eval_time": "7h10m", "exp_samples": [] },
    ] })
}

/// The name and the runbook link of each alert, with these monitoring values.
fn runbooks(values: &str) -> Option<BTreeMap<String, String>> {
    let rules = rendered(&format!("monitoring.alerts=true{values}"))?;
    let text = |value: &Value| value.as_str().expect("text").to_owned();
    let rules = items(&rules["spec"]["groups"][0]["rules"]);
    Some(rules.map(|rule| (text(&rule["alert"]), text(&rule["annotations"]["runbook_url"]))).collect())
}

#[test]
fn each_alert_links_to_its_own_runbook() {
    let both = ",monitoring.runbookBaseUrl=https://git.example/alerts/,monitoring.runbookUrl=https://wiki.example/db";
    let Some((plain, hosted)) = runbooks("").zip(runbooks(both)) else { return };
    for (alert, path) in plain {
        assert_eq!(path, format!("docs/troubleshooting/alerts/{alert}.md"));
        assert!(Path::new(ROOT).join(&path).exists(), "{path} does not exist");
        assert_eq!(hosted[&alert], format!("https://git.example/alerts/{alert}.md"));
    }
}

#[test]
fn runbook_url_links_to_sections_of_the_troubleshooting_page() {
    let Some(links) = runbooks(",monitoring.runbookUrl=https://wiki.example/db") else { return };
    assert_eq!(links["PilotmeshMemberMissing"], "https://wiki.example/db#dead-node");
    let page = include_str!("../../../../docs/troubleshooting/index.md").to_lowercase();
    for url in links.values() {
        let heading = url.strip_prefix("https://wiki.example/db#").expect(url).replace('-', " ");
        assert!(page.contains(&format!("\n## {heading}\n")), "no section at {url}");
    }
}

#[test]
#[ignore = "needs promtool: `cargo e2e --shard observe`"]
fn each_fault_fires_its_alert() {
    if !has(&["promtool"]) {
        return;
    }
    let Some(rules) = rendered("monitoring.alerts=true") else { return };
    for rule in items(&rules["spec"]["groups"][0]["rules"]) {
        let mut tested = CASES.iter().flat_map(|(_, _, alerts)| *alerts).chain(&["PausedTooLong"]);
        assert!(tested.any(|name| rule["alert"] == format!("Pilotmesh{name}")), "no case for {rule}");
    }
    let directory = tempfile::tempdir().expect("a directory");
    let cases: Value = CASES.into_iter().map(test_case).chain([long_pause()]).collect();
    let tests = json!({ "rule_files": ["rules.yaml"], "tests": cases });
    std::fs::write(directory.path().join("rules.yaml"), rules["spec"].to_string()).expect("written");
    std::fs::write(directory.path().join("tests.yaml"), tests.to_string()).expect("written");
    let result = output(Command::new("promtool").args(["test", "rules", "tests.yaml"]).current_dir(&directory));
    assert!(result.contains("SUCCESS"), "{result}");
}
