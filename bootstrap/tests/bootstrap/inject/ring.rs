//! The `--ring-*` flags.

use super::{BEFORE, adopting, options, set};
use bootstrap::inject::{Companions, Done, Options, inject_file, remove_file};
use bootstrap::ring::{FILE, Ring};
use serde_json::{Value, json};

const POLICY: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: orders-policy}\ndata: {policy.yaml: mine}\n";

/// The options and `--all`, with these `--ring-datacenter` flags and what `change` adds.
fn flags(options: &Options, datacenters: &[&str], change: impl FnOnce(&mut Ring)) -> Options {
    let datacenters = datacenters.iter().map(|name| (*name).to_owned()).collect();
    let mut ring = Ring { datacenters, ..Ring::default() };
    change(&mut ring);
    Options { ring: Some(ring), ..without_flags(options) }
}

fn beside_dc1(options: &Options) -> Options {
    flags(options, &["dc1"], |_| {})
}

fn without_flags(options: &Options) -> Options {
    Options { companions: Companions::All, ..options.clone() }
}

fn run(text: &str, options: &Options) -> Result<Done, String> {
    inject_file(text, "orders.yaml", options).map_err(|faults| faults.to_string())
}

fn named(done: &Done, name: &str) -> Vec<Value> {
    done.objects.iter().map(|object| json!(object)).filter(|object| object["metadata"]["name"] == name).collect()
}

fn stored(done: &Done) -> Value {
    let [policy] = named(done, "orders-policy").try_into().unwrap();
    serde_saphyr::from_str(policy["data"][FILE].as_str().unwrap()).unwrap()
}

#[test]
fn new_cluster_joins_under_its_containers_cluster_name() {
    let options = flags(&options(), &["dc1"], |ring| ring.seeds = vec!["vm1".to_owned()]);
    assert!(run(BEFORE, &options).unwrap_err().contains("pass --ring-cluster-name"));
    let text = BEFORE.replace("CASSANDRA_RACK, value: r1", "CASSANDRA_CLUSTER_NAME, value: Shop");
    let done = run(&text, &options).unwrap();
    let expected = json!({ "ring": { "cluster_name": "Shop", "seeds": ["vm1"], "datacenters": ["dc1"] } });
    assert_eq!(stored(&done), expected);
    assert_eq!(run(&done.after, &options).unwrap().after, done.after);
}

#[test]
fn flags_leave_the_stateful_set_alone_and_survive_an_upgrade() {
    for options in [options(), adopting()] {
        let before = run(BEFORE, &without_flags(&options)).unwrap();
        let listed = run(&before.after, &beside_dc1(&options)).unwrap();
        assert_eq!(set(&listed.after), set(&before.after));
        let upgraded = run(&listed.after, &without_flags(&options)).unwrap();
        assert_eq!(stored(&upgraded), json!({ "ring": { "datacenters": ["dc1"] } }));
    }
}

#[test]
fn users_policy_is_required_without_all_and_is_kept() {
    let options = Options { companions: Companions::Discovery, ..beside_dc1(&adopting()) };
    assert!(run(BEFORE, &options).unwrap_err().contains("come with ConfigMap orders-policy"));
    let done = run(&format!("{BEFORE}---\n{POLICY}"), &options).unwrap();
    assert_eq!(stored(&done)["ring"]["datacenters"], json!(["dc1"]));
    assert_eq!(named(&done, "orders-policy")[0]["data"]["policy.yaml"], "mine");
}

#[test]
fn adoption_keeps_foreign_seeds_and_names_the_superuser() {
    let text = BEFORE.replace("value: orders-0.orders", "value: 'orders-0.orders, 10.8.0.11:7000,vm2.example'");
    let options = Options {
        credentials: Some("role".to_owned()),
        superuser: Some("admin".to_owned()),
        ..beside_dc1(&adopting())
    };
    let expected = json!({
        "ring": { "seeds": ["10.8.0.11", "vm2.example"], "datacenters": ["dc1"] },
        "superuser": "/etc/pilot/superuser",
    });
    assert_eq!(stored(&run(&text, &options).unwrap()), expected);
}

#[test]
fn second_stateful_set_passes_only_as_a_listed_datacenter() {
    let sibling = BEFORE.split("---\n").nth(1).unwrap().replace("  name: orders\n", "  name: old\n");
    let options = Options { set: Some("orders".to_owned()), ..adopting() };
    let same_datacenter = format!("{BEFORE}---\n{sibling}");
    assert!(run(&same_datacenter, &beside_dc1(&options)).unwrap_err().contains("be the whole cluster"));
    let text = format!("{BEFORE}---\n{}", sibling.replace("eu-west", "dc1"));
    for options in [without_flags(&options), flags(&options, &["dc3"], |_| {})] {
        assert!(run(&text, &options).unwrap_err().contains("pass --ring-datacenter dc1"));
    }
    let done = run(&text, &beside_dc1(&options)).unwrap();
    let upgraded = run(&done.after, &without_flags(&options)).unwrap();
    assert!(!upgraded.notes.concat().contains("--ring-datacenter"), "{:?}", upgraded.notes);
}

#[test]
fn network_policy_opens_only_what_another_one_restricts() {
    let options = flags(&adopting(), &["dc1"], |ring| ring.peer_cidrs = vec!["10.8.0.0/16".to_owned()]);
    for (spec, expected) in [
        ("{podSelector: {}}", json!(["Ingress"])),
        ("{podSelector: {matchLabels: {app: orders}}, policyTypes: [Egress]}", json!(["Egress"])),
        ("{podSelector: {}, egress: [{}]}", json!(["Ingress", "Egress"])),
        ("{podSelector: {matchLabels: {app: web}}}", Value::Null),
    ] {
        let own =
            format!("apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {{name: own}}\nspec: {spec}\n");
        let done = run(&format!("{BEFORE}---\n{own}"), &options).unwrap();
        let added = named(&done, "orders-datacenters").pop().unwrap_or_default();
        assert_eq!(added["spec"]["policyTypes"], expected, "{spec}");
        assert_eq!(named(&remove_file(&done.after, "orders.yaml", None).unwrap(), "orders-datacenters").len(), 0);
    }
}

#[test]
fn invalid_values_and_other_databases_are_refused() {
    let options = flags(&options(), &["dc 1"], |ring| ring.peer_cidrs = vec!["10.8.0.11".to_owned()]);
    let errors = run(BEFORE, &options).unwrap_err();
    assert!(errors.contains("--ring-datacenter is \"dc 1\"") && errors.contains("--ring-peer-cidr is"), "{errors}");
    let etcd = include_str!("../../../../docs/examples/etcd-statefulset.yaml");
    assert!(run(etcd, &beside_dc1(&adopting())).unwrap_err().contains("in one datacenter only"));
}

#[test]
fn superuser_that_is_added_later_needs_the_flags_again() {
    let options = Options { credentials: Some("role".to_owned()), ..adopting() };
    let adopted = run(BEFORE, &beside_dc1(&options)).unwrap();
    let [mut bare, mut repeated] = [without_flags(&options), beside_dc1(&options)];
    bare.superuser = Some("admin".to_owned());
    repeated.superuser = Some("admin".to_owned());
    assert!(run(&adopted.after, &bare).unwrap_err().contains("repeat those flags"));
    let done = run(&adopted.after, &repeated).unwrap();
    assert_eq!(stored(&run(&done.after, &bare).unwrap())["superuser"], "/etc/pilot/superuser");
}

#[test]
fn policy_that_another_cluster_mounts_is_refused() {
    let other = "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {name: carts}\n\
                 spec: {template: {spec: {volumes: [{name: p, configMap: {name: orders-policy}}]}}}\n";
    let options = Options { set: Some("orders".to_owned()), ..adopting() };
    let errors = run(&format!("{BEFORE}---\n{other}"), &beside_dc1(&options)).unwrap_err();
    assert!(errors.contains("StatefulSet carts mounts too"), "{errors}");
}
