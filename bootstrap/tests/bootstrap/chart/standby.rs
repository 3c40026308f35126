//! `follow.archive`, in `pilot render` and the chart.

use super::spec::{accepted, item, pod_template, refused};
use bootstrap::database::ALL;
use bootstrap::database::mongodb::PROFILE as MONGODB;
use bootstrap::database::postgresql::PROFILE as POSTGRESQL;
use serde_json::json;

const BACKUP: &str = "backup: {encryption: none, destination: 'file:///backups', claim: own}";
const SOURCE: &str = "cluster: orders, destination: s3://east/shop, credentialsSecret: reader";

fn standby(archive: &str) -> String {
    format!("{BACKUP}\nfollow: {{archive: {{{archive}}}}}")
}

#[test]
fn archive_reaches_only_the_pilot_container() {
    let more = "endpoint: 'http://store', region: r, ambientCredentials: true, encryptionSecret: keys, delay: 90m";
    let pod = &pod_template(&POSTGRESQL, &standby(&format!("{SOURCE}, {more}")))["spec"];
    let pilot = item(&pod["initContainers"], "pilot");
    let variable = |name: &str| &item(&pilot["env"], &format!("PILOT_FOLLOW_{name}"))["value"];
    for (name, value) in [
        ("CLUSTER", "orders"),
        ("DELAY", "90m"),
        ("DESTINATION", "s3://east/shop"),
        ("ENDPOINT", "http://store"),
        ("REGION", "r"),
        ("AMBIENT_CREDENTIALS", "true"),
    ] {
        assert_eq!(variable(name), value);
    }
    for (name, volume, secret) in
        [("CREDENTIALS", "pilot-follow-credentials", "reader"), ("ENCRYPTION_KEYS", "pilot-follow-keys", "keys")]
    {
        assert_eq!(variable(name), &item(&pilot["volumeMounts"], volume)["mountPath"]);
        assert_eq!(item(&pod["volumes"], volume)["secret"]["secretName"], secret);
    }
    assert!(!pod["containers"].to_string().contains("pilot-follow"));
}

#[test]
fn archive_on_a_pvc_is_mounted_read_only() {
    let fields = standby("cluster: orders/5c1d0e9a7b3f4c28, destination: 'file:///east', claim: east");
    let pod = &pod_template(&POSTGRESQL, &fields)["spec"];
    let mount = item(&item(&pod["initContainers"], "pilot")["volumeMounts"], "pilot-follow");
    assert_eq!(mount, &json!({ "name": "pilot-follow", "mountPath": "/east", "readOnly": true }));
}

#[test]
fn archive_changes_only_the_stateful_set() {
    for security in ["", "\nsecure: true"] {
        let mut plain = accepted(&MONGODB, &format!("{BACKUP}{security}"));
        let mut following = accepted(&MONGODB, &format!("{}{security}", standby(SOURCE)));
        assert_ne!(plain.pop(), following.pop());
        assert_eq!(plain, following);
    }
}

#[test]
fn new_delay_restarts_the_members() {
    let annotations = |archive: &str| pod_template(&POSTGRESQL, &standby(archive))["metadata"]["annotations"].clone();
    assert_ne!(annotations(SOURCE), annotations(&format!("{SOURCE}, delay: 1h")));
}

#[test]
fn only_databases_with_a_log_archive_follow_one() {
    for profile in ALL {
        if ["mongodb", "mysql", "postgresql"].contains(&profile.name) {
            accepted(profile, &standby(SOURCE));
        } else {
            refused(profile, &standby(SOURCE), "follow");
        }
    }
}

#[test]
fn invalid_archive_is_refused_by_name() {
    let server = "server: {secret: old, databases: [shop]}";
    for (fields, expected) in [
        (format!("follow: {{archive: {{{SOURCE}}}}}"), "a standby needs a destination of its own"),
        (format!("{}\nrestoreFrom: {{cluster: old}}", standby(SOURCE)), "not be combined with restoreFrom"),
        (format!("{BACKUP}\nfollow: {{archive: {{{SOURCE}}}, {server}}}"), "either `server` or `archive`"),
        ("follow: {}".to_owned(), "either `server` or `archive`"),
        (standby(&format!("{SOURCE}, delay: soon")), "delay"),
        (standby("cluster: orders/../x, destination: s3://east, credentialsSecret: reader"), "cluster"),
        (standby("cluster: orders, credentialsSecret: reader"), "destination"),
        (standby("cluster: orders, destination: s3://east"), "follow.archive.credentialsSecret"),
        (standby("cluster: orders, destination: 'file:///backups/east', claim: east"), "overlap"),
    ] {
        refused(&POSTGRESQL, &fields, expected);
    }
}
