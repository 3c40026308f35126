//! The adoption of several StatefulSets as pools.

use super::{UNINJECTED, options};
use bootstrap::inject::{Companions, Done, Options, inject_file, remove_file};
use serde_json::{Value, json};

/// Managers in `orders`, and data nodes in `orders-hot`.
fn cluster() -> String {
    let set = UNINJECTED.rsplit("---\n").next().unwrap();
    let hot =
        set.replace("metadata: { name: orders }", "metadata: { name: orders-hot }").replace("app: orders", "app: hot");
    let hot = hot.replace("name: orders,", "name: orders-hot,").replace("master,ingest,data,", "data_hot,ingest,");
    format!("{}---\n{hot}", UNINJECTED.replace("master,ingest,data,", "master,"))
}

fn adopted(text: &str, first: &str, pool: &str) -> Result<Done, String> {
    let options = Options {
        adopt: true,
        set: Some(first.into()),
        pools: vec![pool.to_owned()],
        companions: Companions::All,
        ..options()
    };
    inject_file(text, "orders.yaml", &options).map_err(|errors| errors.to_string())
}

fn object(done: &Done, kind: &str, name: &str) -> Value {
    let mut objects = done.objects.iter().map(|object| json!(object));
    objects.find(|object| object["kind"] == kind && object["metadata"]["name"] == name).expect(name)
}

#[test]
fn pools_share_one_mesh_and_keep_their_own_roles() {
    let done = adopted(&cluster(), "orders", "orders-hot").unwrap();
    let selector = object(&done, "Service", "orders-discovery")["spec"]["selector"].clone();
    assert_eq!(selector, json!({ "pilotmesh.io/pool-of": "orders" }));
    for (set, roles) in [("orders", "--roles=master"), ("orders-hot", "--roles=data_hot,ingest")] {
        let template = object(&done, "StatefulSet", set)["spec"]["template"].clone();
        assert_eq!(template["metadata"]["labels"]["pilotmesh.io/pool-of"], "orders");
        let pilot = template["spec"]["initContainers"].as_array().unwrap().last().unwrap().clone();
        for argument in ["--set=orders", "--seed=orders-discovery:7302", roles] {
            assert!(pilot["args"].as_array().unwrap().contains(&json!(argument)), "{argument}: {pilot}");
        }
        let binding = object(&done, "RoleBinding", &format!("{set}-pilot"));
        assert_eq!(binding["roleRef"]["name"], "orders-pilot");
        assert_eq!(binding["subjects"][0]["name"], template["spec"]["serviceAccountName"]);
    }
    let annotations = object(&done, "StatefulSet", "orders")["metadata"]["annotations"].clone();
    assert_eq!(annotations["request.pilotmesh.io/pools"], "orders-hot");
}

#[test]
fn later_commands_find_the_pools_without_flags() {
    let done = adopted(&cluster(), "orders", "orders-hot").unwrap();
    let again = inject_file(&done.after, "", &Options { image: "pilot:next".into(), ..options() }).unwrap();
    assert_eq!(again.objects.len(), done.objects.len());
    for set in ["orders", "orders-hot"] {
        let expected = object(&done, "StatefulSet", set).to_string().replace(&options().image, "pilot:next");
        assert_eq!(object(&again, "StatefulSet", set).to_string(), expected);
    }
}

#[test]
fn pilots_are_removed_from_one_pool_at_a_time() {
    let done = adopted(&cluster(), "orders", "orders-hot").unwrap();
    let errors = remove_file(&done.after, "", None).unwrap_err().to_string();
    assert!(errors.contains("pass --set orders-hot"), "{errors}");
    let half = remove_file(&done.after, "", Some("orders-hot")).unwrap();
    assert_eq!(object(&half, "StatefulSet", "orders"), object(&done, "StatefulSet", "orders"));
    let removed = remove_file(&half.after, "", Some("orders")).unwrap().after;
    assert!(!removed.contains("pilot"), "{removed}");
}

#[test]
fn remedy_for_one_of_several_stateful_sets_is_to_adopt_all() {
    let options = Options { adopt: true, set: Some("orders".into()), ..options() };
    let errors = inject_file(&cluster(), "", &options).unwrap_err().to_string();
    assert!(errors.contains("add --all and --pool orders-hot"), "{errors}");
}

#[test]
fn groups_that_the_pilots_cannot_manage_are_refused() {
    let cluster = cluster();
    let (first, hot) = cluster.rsplit_once("---\n").unwrap();
    let with_hot = |from: &str, to: &str| format!("{first}---\n{}", hot.replace(from, to));
    let in_namespaces = cluster
        .replace("\nmetadata: { name: orders }", "\nmetadata: { name: orders, namespace: a }")
        .replace("\nmetadata: { name: orders-hot }", "\nmetadata: { name: orders-hot, namespace: b }");
    for (text, pool, expected) in [
        (with_hot("orders-hot", "hot"), "hot", "start like orders"),
        (with_hot("shop-search", "other"), "orders-hot", "another cluster name"),
        (with_hot("data_hot,ingest,", ""), "orders-hot", "list the pool's roles"),
        (with_hot("2.19.6", "2.19.1"), "orders-hot", "run version"),
        (in_namespaces, "orders-hot", "share its Secrets"),
        (cluster.clone(), "orders-warm", "contain orders-warm"),
        (cluster.replace("\"master,\"", "data"), "orders-hot", "include master or cluster_manager"),
    ] {
        let errors = adopted(&text, "orders", pool).expect_err(expected);
        assert!(errors.contains(expected), "{errors}");
    }
}

#[test]
fn forgotten_secret_flag_is_refused() {
    let secured = Options { adopt: true, credentials: Some("pilot".into()), ..options() };
    let done = inject_file(UNINJECTED, "", &secured).unwrap();
    let errors = inject_file(&done.after, "", &options()).unwrap_err().to_string();
    assert!(errors.contains("be given as in the earlier injection"), "{errors}");
}
