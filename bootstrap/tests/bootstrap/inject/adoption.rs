//! What `--adopt` says beforehand, and that its remedies keep the data.

use super::translated::{ETCD, MONGODB, MYSQL, POSTGRESQL, assert_has, notes, options_for, replaced, with_all};
use super::{BEFORE, injected, refused, set};
use bootstrap::inject::Options;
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

fn with_secret(text: &str, name: &str, field: &str, entries: serde_json::Value) -> String {
    let metadata = json!({ "name": name, "namespace": "shop" });
    format!("{text}---\n{}\n", json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, field: entries }))
}

#[test]
fn users_account_is_refused_as_that_of_the_pilots() {
    for example in [MYSQL, POSTGRESQL] {
        let options = options_for(example, true);
        let shared = replaced(example, "value: shop", "valueFrom: { secretKeyRef: { name: pilot, key: username } }");
        let encoded = with_secret(example, "pilot", "data", json!({ "username": "c2hvcAo=" }));
        for text in [shared, encoded] {
            assert_has(&refused(&text, &options), &["an account of yours"]);
        }
        assert!(with_all(&with_secret(example, "pilot", "stringData", json!({ "username": "new" })), &options).is_ok());
    }
    let root = with_secret(MYSQL, "pilot", "stringData", json!({ "username": "root" }));
    assert_has(&refused(&root, &options_for(MYSQL, true)), &["an account of yours"]);
}

#[test]
fn another_ca_for_clients_is_refused_if_the_input_shows_it() {
    let etcd = replaced(ETCD, "client-urls=http:", "client-urls=https:");
    let etcd = replaced(&etcd, "--snapshot-count=20000", "--trusted-ca-file=/tls/ca.crt");
    let mongodb = replaced(MONGODB, "rs0,", "rs0, --tlsMode=requireTLS, --tlsCAFile=/tls/ca.crt,");
    let mount =
        "            - { name: tls, mountPath: /tls }\n      volumes: [{ name: tls, secret: { secretName: old } }]\n";
    let with_ca = |text: &str, name: &str, body: &str| {
        let pem = format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----");
        with_secret(text, name, "stringData", json!({ "ca.crt": pem }))
    };
    let given = |secret: &str| Options { tls: Some(secret.to_owned()), ..options_for(ETCD, true) };
    for example in [etcd, mongodb] {
        let text = replaced(&example, "  volumeClaimTemplates:", &format!("{mount}  volumeClaimTemplates:"));
        assert!(!notes(&text, &given("old")).contains("warning: ca.crt"));
        assert_has(&notes(&text, &given("new")), &["warning: ca.crt of Secret new replaces"]);
        let text = with_ca(&text, "old", "AAAA");
        assert!(!notes(&with_ca(&text, "new", "AA\nAA"), &given("new")).contains("warning: ca.crt"));
        assert_has(&refused(&with_ca(&text, "new", "BBBB"), &given("new")), &["ca.crt differs from"]);
    }
}

#[test]
fn etcd_with_tls_only_for_its_own_pod_is_refused() {
    let options = Options { tls: Some("tls".to_owned()), ..options_for(ETCD, true) };
    let listening = |urls: &str| replaced(ETCD, "http://0.0.0.0:2379", urls);
    assert_has(&refused(&listening("https://127.0.0.1:2379,http://$(IP):2379"), &options), &["clients without TLS"]);
    assert!(with_all(&listening("http://127.0.0.1:2379,https://$(IP):2379"), &options).is_ok());
}

#[test]
fn custom_image_gets_a_warning_about_its_own_flags() {
    let options = Options { known_layout: true, ..options_for(MONGODB, true) };
    let custom = replaced(MONGODB, "args:", "securityContext: { runAsUser: 999 }\n          args:");
    assert_has(&notes(&custom, &options), &["warning: the image's own CMD"]);
    let direct = replaced(&custom, "args:", "command: [mongod]\n          args:");
    assert!(!notes(&direct, &options).contains("own CMD"));
}
