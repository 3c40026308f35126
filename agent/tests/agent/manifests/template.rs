//! What a pod template says is kept, translated or named.

use super::{assert_contains, file, inject, item, required_flags, run, stateful_set};
use bootstrap::database::search::OPENSEARCH;
use bootstrap::database::{ALL, DEFAULT as CASSANDRA};
use serde_json::{Value, json};

fn config_map(data: Value) -> Value {
    json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "env" }, "data": data })
}

#[test]
fn names_from_references_are_resolved_in_the_pilot_container() {
    let env = "env: [{name: ZONE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}, {name: OTHER, value: x}, \
               {name: CASSANDRA_RACK, value: 'r-$(ZONE)-$$(OTHER)'}, {name: CASSANDRA_DC, value: a}, {name: CASSANDRA_DC, value: b}]";
    let output = inject(&[stateful_set(CASSANDRA, "", env)], "").unwrap();
    let copy = |name: &str| item(&output.pilot()["env"], &format!("PILOT_INHERITED_{name}"));
    assert_eq!(copy("CASSANDRA_RACK")["value"], "r-$(PILOT_INHERITED_ZONE)-$$(OTHER)");
    assert_eq!(copy("ZONE")["valueFrom"]["fieldRef"]["fieldPath"], "spec.nodeName");
    assert!(copy("OTHER").is_null());
    let args = output.pilot()["args"].to_string();
    assert!(args.contains("--data-center=b") && !args.contains("--rack"), "{args}");
}

#[test]
fn env_from_is_inherited_and_named_if_it_cannot_be_checked() {
    // A translation refuses variables that it cannot check.
    for profile in ALL.iter().filter(|profile| !["etcd", "mongodb", "mysql", "postgresql"].contains(&profile.name)) {
        let output =
            inject(&[stateful_set(profile, "", "envFrom: [{prefix: A_, secretRef: {name: env}}]")], "").unwrap();
        assert_eq!(
            output.pilot()["envFrom"],
            json!([{ "prefix": "PILOT_INHERITED_A_", "secretRef": { "name": "env" } }])
        );
        assert_contains(&output.notes, "Secret env, which is not in the input");
    }
}

#[test]
fn cluster_that_has_pilots_is_not_renamed() {
    let mut set = inject(&[stateful_set(CASSANDRA, "", "")], "").unwrap().set().clone();
    set["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([{ "configMapRef": { "name": "env" } }]);
    let output = run("inject --image pilot:2", file(&[set])).unwrap();
    assert!(output.pilot()["envFrom"].is_null());
    assert_contains(&output.notes, "must keep its names");
}

#[test]
fn variables_are_checked_in_every_form() {
    for form in [
        "envFrom: [{prefix: LOCAL_, configMapRef: {name: env}}]",
        "env: [{name: LOCAL_JMX, valueFrom: {configMapKeyRef: {name: env, key: JMX}}}]",
        "env: [{name: A, value: 'no'}, {name: LOCAL_JMX, value: 'yes'}, {name: LOCAL_JMX, value: $(A)}]",
    ] {
        let errors = inject(&[config_map(json!({ "JMX": "no" })), stateful_set(CASSANDRA, "", form)], "").unwrap_err();
        assert_contains(&errors, "env[LOCAL_JMX] is \"no\"");
    }
    let with = |profile, data| {
        inject(&[config_map(data), stateful_set(profile, "", "envFrom: [{configMapRef: {name: env}}]")], "")
    };
    assert_contains(&with(&OPENSEARCH, json!({ "node.roles": "data" })).unwrap_err(), "node.roles");
    assert_contains(&with(CASSANDRA, json!({ "CASSANDRA_CLUSTER_NAME": "a:b" })).unwrap_err(), "choose another name");
    assert_contains(
        &with(CASSANDRA, json!({ "CASSANDRA_NUM_TOKENS": "4" })).unwrap().notes,
        "NUM_TOKENS has no effect",
    );
}

#[test]
fn restricted_container_settings_reach_every_added_container() {
    let restricted = "securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}";
    for profile in ALL {
        let flags = format!("--all --platform-ids {}", required_flags(profile));
        let output = inject(&[stateful_set(profile, "", restricted)], &flags).unwrap();
        let job = &output.objects[7]["spec"]["template"]["spec"]["containers"][0];
        for security in [&output.pod()["initContainers"][0], output.pilot(), job].map(|added| &added["securityContext"])
        {
            assert!(security["runAsNonRoot"] == true && security["seccompProfile"]["type"] == "RuntimeDefault");
        }
        assert!(["runAsUser", "runAsGroup", "fsGroup"].iter().all(|id| !file(&output.objects).contains(id)));
    }
}

#[test]
fn what_the_pod_loses_is_named() {
    let set =
        stateful_set(CASSANDRA, "automountServiceAccountToken: true", "lifecycle: {postStart: {exec: {command: [x]}}}");
    let policy = json!({ "kind": "NetworkPolicy", "metadata": { "name": "deny" }, "spec": { "podSelector": {} } });
    let notes = inject(&[policy, set], "").unwrap().notes;
    for expected in ["postStart", "no API token", "NetworkPolicy deny"] {
        assert_contains(&notes, expected);
    }
}

#[test]
fn images_are_judged_by_layout_and_version() {
    let with = |image: &str| inject(&[stateful_set(CASSANDRA, "", &format!("image: '{image}'"))], "--adopt");
    for supported in ["cassandra:4.1.10-jammy", "mirror:5000/cassandra:5"] {
        assert!(!with(supported).unwrap().notes.contains("reveal"));
    }
    for unclear in ["cassandra@sha256:ab", "shop/cassandra:v2", "shop/cassandra:3fa9c1d"] {
        assert_contains(&with(unclear).unwrap().notes, "does not reveal its version");
    }
    assert_contains(&with("shop/cassandra:v3.11.4").unwrap_err(), "upgrade a running one first");
    assert_contains(&with("gcr.io/google-samples/cassandra:v13").unwrap_err(), "layout");
}

#[test]
fn floating_image_is_refused_only_in_a_first_adoption() {
    for profile in bootstrap::database::ALL {
        for tag in ["", ":latest", ":alpine3.20", ":lts-oraclelinux9"] {
            let set = [stateful_set(profile, "", &format!("image: '{}{tag}'", profile.image))];
            let flags = super::required_flags(profile);
            for more in [String::new(), format!("--database {}", profile.name)] {
                let error = inject(&set, &format!("{flags} --adopt {more}")).unwrap_err();
                assert_contains(&error, "must name a version");
            }
            assert_contains(&inject(&set, flags).unwrap().notes, "does not reveal its version");
        }
    }
    let adopted = inject(&[stateful_set(CASSANDRA, "", "image: cassandra:5.0.9")], "--adopt").unwrap();
    let floating = super::file(&adopted.objects).replace("cassandra:5.0.9", "cassandra:latest");
    super::run("inject --image pilot:2 --adopt", floating).expect("an upgrade of the pilots restarts no database");
}

#[test]
fn oracles_image_of_an_old_mysql_is_refused() {
    let with = |image: &str| {
        let set = stateful_set(&bootstrap::database::mysql::PROFILE, "", &format!("image: '{image}'"));
        inject(&[set], "--credentials-secret pilot")
    };
    for image in ["mysql/mysql-server:8.0.28", "docker.io/mysql/mysql-server:5.7", "mysql/mysql-server"] {
        assert_contains(&with(image).unwrap_err(), "layout");
    }
    for image in ["mirror.example/mysql-server:8.0.28-1.2.7-server", "mirror.example/mysql-server:5.7"] {
        assert_contains(&with(image).unwrap_err(), "8.4");
    }
    assert_contains(&with("shop/mysql-server:1.2").unwrap().notes, "does not reveal its version");
}
