//! The objects that are printed beside an injected StatefulSet.

use super::{assert_contains, file, inject, run, stateful_set};
use bootstrap::database::{ALL, DEFAULT as CASSANDRA};
use policies::policy::Policy;
use serde_json::{Value, json};

fn service(namespace: &str, lists_unready: bool) -> Value {
    let spec =
        json!({ "clusterIP": "None", "publishNotReadyAddresses": lists_unready, "selector": { "app": "orders" } });
    json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "orders", "namespace": namespace }, "spec": spec })
}

#[test]
fn discovery_service_is_added_unless_the_users_own_will_do() {
    // Voters need the StatefulSet's own Service for their names.
    for profile in ALL.iter().filter(|profile| !["etcd", "mongodb", "mysql", "postgresql"].contains(&profile.name)) {
        for (own, is_added) in
            [(service("shop", false), true), (service("other", true), true), (service("shop", true), false)]
        {
            let output = inject(&[own.clone(), stateful_set(profile, "", "")], "").unwrap();
            assert_eq!(output.objects[0], own);
            let added = &output.object("Service", "orders-discovery")["spec"];
            assert_eq!(
                added["publishNotReadyAddresses"] == true && added["selector"] == own["spec"]["selector"],
                is_added
            );
            assert_eq!(output.pilot()["args"].to_string().contains("--seed=orders-discovery:7302"), is_added);
        }
    }
}

#[test]
fn statefulset_alone_stays_available() {
    let set = stateful_set(CASSANDRA, "", "");
    for flags in ["--statefulset-only", "-o json", "--plain-container"] {
        let output = inject(std::slice::from_ref(&set), flags).unwrap();
        let has_budget = output.object("PodDisruptionBudget", "orders").is_object();
        assert_eq!(has_budget, flags == "--plain-container");
        assert_eq!(output.objects.len(), 1 + usize::from(has_budget));
        assert_contains(&output.notes, "Service orders is not in the input");
        assert_contains(&output.notes, "pilot rbac orders -n shop");
        Policy::parse(output.notes.rsplit('\'').nth(1).unwrap(), "the suggested policy").unwrap();
    }
    assert_contains(
        &inject(&[service("shop", false), set], "--statefulset-only").unwrap_err(),
        "publishNotReadyAddresses",
    );
}

#[test]
fn all_prints_every_object_in_the_namespace_and_no_key() {
    let output = inject(&[stateful_set(CASSANDRA, "imagePullSecrets: [{name: mirror}]", "")], "--all").unwrap();
    let kinds: Vec<&str> = output.objects.iter().map(|object| object["kind"].as_str().unwrap()).collect();
    let expected = "ServiceAccount Role RoleBinding ConfigMap ServiceAccount Role RoleBinding Job Service \
                    PodDisruptionBudget StatefulSet";
    assert_eq!(kinds.join(" "), expected);
    assert!(output.objects.iter().all(|object| object["metadata"]["namespace"] == "shop"));
    let policy = output.object("ConfigMap", "orders-policy")["data"]["policy.yaml"].as_str().unwrap();
    assert_eq!(Policy::parse(policy, "policy.yaml").unwrap().hash(), Policy::default().hash());
    assert_eq!(output.objects[7]["spec"]["template"]["spec"]["imagePullSecrets"][0]["name"], "mirror");
    assert!(!output.object("Role", "orders-pilot").to_string().contains("secrets"));
}

#[test]
fn upgrade_replaces_the_job_and_keeps_an_edited_policy() {
    let mut before = inject(&[stateful_set(CASSANDRA, "", "")], "--all").unwrap().objects;
    before[3]["data"]["policy.yaml"] = json!("edited");
    let after = run("inject --all --image pilot:2", file(&before)).unwrap().objects;
    assert_eq!((after.len(), &after[3]), (before.len(), &before[3]));
    assert_ne!(after[7]["metadata"]["name"], before[7]["metadata"]["name"]);
}

#[test]
fn all_leaves_out_what_the_user_brings() {
    for account in ["serviceAccountName: own", "serviceAccount: own"] {
        let input = [service("shop", true), stateful_set(CASSANDRA, account, "")];
        let output = inject(&input, "--all --keys-secret k --policy-configmap p").unwrap();
        let kinds: Vec<&str> = output.objects.iter().map(|object| object["kind"].as_str().unwrap()).collect();
        assert_eq!(kinds, ["Service", "Role", "RoleBinding", "PodDisruptionBudget", "StatefulSet"]);
        assert_eq!(output.object("RoleBinding", "orders-pilot")["subjects"][0]["name"], "own");
    }
}
