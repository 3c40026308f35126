//! What `--adopt` says beforehand, and that its remedies keep the data.

use super::translated::{ETCD, MONGODB, MYSQL, POSTGRESQL, assert_has, notes, options_for, replaced, with_all};
use super::{BEFORE, injected, refused, set};
use serde_json::json;

/// The example's pods on the PVC `disk`, in a workload of this kind.
fn on_plain_claim(example: &str, kind: &str) -> String {
    let mut object = json!(set(example));
    object["kind"] = json!(kind);
    let spec = object["spec"].as_object_mut().unwrap();
    spec.retain(|field, _| field != "volumeClaimTemplates" && field != "podManagementPolicy");
    spec["template"]["spec"]["volumes"] = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": "disk" } }]);
    object.to_string()
}

#[test]
fn first_adoption_lists_its_changes() {
    for (example, change) in [
        (BEFORE, "adoption overrides CASSANDRA_SEEDS"),
        (ETCD, "adoption turns pre-vote on"),
        (MONGODB, "the role pilotmesh"),
        (MYSQL, "turns GTIDs and the binary log on"),
        (POSTGRESQL, "turns ALTER SYSTEM off"),
    ] {
        let options = options_for(example, true);
        assert_has(
            &notes(example, &options),
            &[change, "PVC data-orders-0 exists", "spec.minReadySeconds", "].command"],
        );
        assert!(!notes(&injected(example, &options), &options).contains(change));
        assert!(!notes(example, &options_for(example, false)).contains(change));
    }
}

#[test]
fn deployment_is_refused_with_its_pvc_and_every_other_obstacle() {
    let old = replaced(&replaced(POSTGRESQL, "postgres:18.6", "postgres:14"), "max_connections=200", "port=5433");
    let old = replaced(&old, "/var/lib/postgresql }", "/var/lib/postgresql/data }");
    let deployment = on_plain_claim(&old, "Deployment");
    let errors = refused(&deployment, &options_for(POSTGRESQL, true));
    assert_has(&errors, &["volume of PVC disk", "load a dump", "upgrade a running one first", "members use port 5432"]);
    assert_has(&refused(&deployment, &options_for(POSTGRESQL, false)), &["To keep the data in PVC disk"]);
    let errors = refused(&on_plain_claim(POSTGRESQL, "Deployment"), &options_for(POSTGRESQL, true));
    assert_has(&errors, &["1 error in"]);
}

#[test]
fn plain_pvc_and_hidden_start_do_not_hide_other_obstacles() {
    let options = options_for(POSTGRESQL, true);
    assert_has(
        &refused(&on_plain_claim(POSTGRESQL, "StatefulSet"), &options),
        &["`pilot adopt`", "volume of PVC disk", "OrderedReady"],
    );
    let hidden = replaced(&replaced(MONGODB, "args: [", "command: [/start.sh, "), "Parallel", "OrderedReady");
    assert_has(&refused(&hidden, &options_for(MONGODB, true)), &["is not in the input", "OrderedReady"]);
}

#[test]
fn remedies_never_lead_to_an_empty_volume_or_a_foreign_backup() {
    let long = format!("name: {}\n", "o".repeat(53));
    for (example, from, to, expected) in [
        (POSTGRESQL, "postgres:18.6", "bitnami/postgresql:17.6.0", "load a dump"),
        (MYSQL, "mysql:8.4.10", "bitnami/mysql:8.4.5", "load a dump"),
        (MYSQL, "name: orders\n", &long, "do not rename it"),
        (MONGODB, "mountPath: /data/db", "mountPath: /data/db, subPathExpr: $(POD)", "an empty directory"),
        (ETCD, "--snapshot-count=20000", "--wal-dir=/wal", "with etcdutl into a new StatefulSet"),
    ] {
        assert_has(&with_all(&replaced(example, from, to), &options_for(example, true)).unwrap_err(), &[expected]);
    }
}

#[test]
fn no_remedy_restarts_a_server_whose_data_is_outside_its_pvc() {
    for (example, image, old) in [
        (POSTGRESQL, "postgres:18.6", "postgres:11"),
        (MYSQL, "mysql:8.4.10", "mysql:8.0"),
        (MONGODB, "mongo:8.0.23", "mongo:6.0"),
    ] {
        for mount in ["name: data, mountPath: /elsewhere", "name: other, mountPath: "] {
            let text = replaced(&replaced(example, image, old), "name: data, mountPath: ", mount);
            let errors = refused(&text, &options_for(example, true));
            assert_has(&errors, &["docs/tasks/import.md", "only in the new cluster"]);
            assert!(!errors.contains("upgrade a running one"), "{errors}");
        }
    }
}
