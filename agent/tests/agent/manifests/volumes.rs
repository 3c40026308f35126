//! Data at other paths, and on several volumes.

use super::{Output, assert_contains, inject, item, stateful_set};
use bootstrap::database::DEFAULT as CASSANDRA;
use bootstrap::database::search::ELASTICSEARCH;
use serde_json::{Value, json};

const LOG: &str = "{name: log, mountPath: /var/lib/cassandra/commitlog}";

fn mounted(mounts: &str, flags: &str) -> Result<Output, String> {
    inject(&[stateful_set(CASSANDRA, "", &format!("volumeMounts: [{mounts}]"))], flags)
}

fn mount_at<'a>(container: &'a Value, path: &str) -> &'a Value {
    container["volumeMounts"].as_array().unwrap().iter().find(|mount| mount["mountPath"] == path).unwrap()
}

#[test]
fn commit_log_volume_stays_mounted() {
    for (data, flags) in [("", ""), ("", "--adopt"), ("/data", ""), ("/data/", "--adopt")] {
        let output = mounted(&format!("{LOG}, {{name: data, mountPath: /var/lib/cassandra{data}}}"), flags).unwrap();
        assert_eq!(item(&output.database()["volumeMounts"], "log")["mountPath"], "/var/lib/cassandra/commitlog");
        assert_contains(
            &output.pilot()["args"].to_string(),
            "\"--claim-template=data\",\"--data-dir=/var/lib/cassandra\"",
        );
    }
}

#[test]
fn volume_that_would_get_no_data_is_named() {
    let output =
        mounted("{name: data, mountPath: /srv}, {name: log, mountPath: /log}", "--claim-template data").unwrap();
    assert_contains(&output.notes, "volume log at /log gets no data");
    assert_contains(&output.notes, "mount it at /srv/commitlog");
}

#[test]
fn pvc_that_is_the_data_directory_is_adopted_in_place() {
    let output = mounted("{name: data, mountPath: /var/lib/cassandra/data, subPath: db}", "--adopt").unwrap();
    for container in [output.pilot(), output.database()] {
        assert_eq!(mount_at(container, "/var/lib/cassandra/data")["subPath"], "db");
        assert_eq!(mount_at(container, "/var/lib/cassandra")["subPath"], "db/.pilotmesh");
    }
    assert_eq!(mount_at(output.database(), "/var/lib/cassandra/saved_caches")["name"], "pilot-scratch");
}

#[test]
fn new_cluster_on_one_pvc_uses_it_whole_wherever_it_is() {
    let output = mounted("{name: data, mountPath: /var/lib/cassandra/data}", "").unwrap();
    assert_contains(&output.pilot()["args"].to_string(), "--data-dir=/var/lib/cassandra/data");
}

#[test]
fn adoption_follows_the_configured_data_path() {
    let with = |directories: &str| {
        let data = json!({ "cassandra.yaml": format!("data_file_directories: [{directories}]") });
        let mounts = "volumeMounts: [{name: data, mountPath: /srv}, {name: conf, mountPath: /etc/cassandra}]";
        let set = stateful_set(CASSANDRA, "volumes: [{name: conf, configMap: {name: conf}}]", mounts);
        inject(&[json!({ "kind": "ConfigMap", "metadata": { "name": "conf" }, "data": data }), set], "--adopt")
    };
    assert_contains(&with("/srv/data").unwrap().pilot()["args"].to_string(), "--data-dir=/srv\"");
    assert_contains(&with("/srv/tables").unwrap_err(), "with the subPath tables");
    assert_contains(&with("/srv/data, /srv/more").unwrap_err(), "several data_file_directories");
    assert_contains(&with("").unwrap_err(), "cp -a /var/lib/cassandra/data /srv/data");

    let search = |env: &str| {
        let seeds = "{name: discovery.seed_hosts, value: orders}";
        let container = format!("env: [{seeds}, {env}], volumeMounts: [{{name: data, mountPath: /srv}}]");
        let mut set = stateful_set(&ELASTICSEARCH, "", &container);
        set["spec"]["podManagementPolicy"] = json!("Parallel");
        inject(&[set], "--adopt")
    };
    assert_contains(&search("{name: path.data, value: /srv}").unwrap().pilot()["args"].to_string(), "--data-dir=/srv");
    assert_contains(&search("").unwrap_err(), "path.data");
}
