//! Digests that pilots store or compare, as 0.4.0 computed them. They must never change.

use crate::log_archive::backed_up;
use policies::policy::Policy;

/// With another fingerprint, a request that Git still holds would run again after an upgrade.
#[test]
fn backup_requests_keep_their_fingerprints() {
    for (fingerprint, request) in [
        ("94a96d24e81c9490", r#"{"id": "h", "action": "create"}"#),
        ("c9fab159aa475f79", r#"{"id": "a", "action": "verify", "backup": "first"}"#),
        ("c77906936db75866", r#"{"id": "b", "action": "drill", "backup": "first", "queries": ["SELECT 1"]}"#),
        ("d7d6bfb2dabda847", r#"{"id": "c", "action": "keep", "backup": "first", "release": true}"#),
        ("25bae4edc89ca51d", r#"{"id": "i", "action": "replace"}"#),
        ("717daa27cd0d9eb7", r#"{"id": "f", "action": "replace", "backup": "first", "to": "latest"}"#),
        (
            "4bf81c88f391d056",
            r#"{"id": "d", "action": "replace", "backup": "first", "from": "other/1", "dryRun": true}"#,
        ),
        (
            "cf15575bf07ee273",
            r#"{"id": "e", "action": "restore", "backup": "first", "only": ["shop"], "as": "copy", "to": "2027-01-01T10:00:00Z"}"#,
        ),
        (
            "9bf3c9b109f8e3b5",
            r#"{"id": "g", "action": "replace", "backup": "first", "before": "2027-01-01T10:00:00.123Z/3000a28"}"#,
        ),
    ] {
        let mut cluster = backed_up(&[0, 1, 2]);
        cluster.world.set.requests.insert("backup".to_owned(), request.to_owned());
        cluster.settle();
        let details = cluster.record().jobs.backup_details.clone();
        assert_eq!([details.restore_requests, details.other_requests].concat(), [fingerprint], "{request}");
    }
}

/// With another hash, the pilots of two releases would report different policies, which holds up spares.
#[test]
fn unchanged_policies_keep_their_hashes() {
    for (hash, spec) in [
        ("f409d3a6506f", "{}"),
        ("22dced0b2370", "{ scale: { bounds: { min: 1, max: 5 } } }"),
        (
            "f91fff5922e2",
            "{ scale: { bounds: { min: 3, max: 7 }, target: { cpuPercent: 60 }, volumes: { max: 500Gi } } }",
        ),
        (
            "b9d6b0af22e8",
            "{ backup: { schedule: '0 3 * * *', drillSchedule: '0 5 * * SUN', keepWeekly: 4, exclude: [logs] } }",
        ),
        ("362e3508ac26", "{ repair: { schedule: '0 2 * * SAT' }, replace: { after: 10m }, rollout: { by: rack } }"),
        ("5b7e48efe79e", "{ health: { failover: manual }, election: { lease: 15s } }"),
    ] {
        let text =
            format!("apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: {{ name: p }}\nspec: {spec}\n");
        let policy = Policy::parse(&text, "policy.yaml").expect("a valid policy");
        assert_eq!(policy.hash().as_str(), hash, "{spec}");
    }
}
