//! Pools: validation, the first StatefulSet, and the others that the pilots derive from it.

use super::{errors, golden, manifest, stateful_set};
use bootstrap::cluster::{Cluster, digests, pool_fields};
use bootstrap::database::search::OPENSEARCH;
use bootstrap::owned::racks::Sets;
use bootstrap::owned::rendered::drift;
use bootstrap::pod::{POOL_VARIABLE, ZONE};
use policies::world::{
    DocumentFacts, Drift, Kept, ObjectRead, Owned, PoolFacts, PoolSize, ResourceVersion, SetFacts, Template,
};
use protocol::epoch::Epoch;
use protocol::id::Uid;
use serde_json::{Value, json};

const POOLS: &str = include_str!("../../../../docs/examples/opensearch-pools.yaml");

fn spec() -> Value {
    serde_saphyr::from_str::<Value>(POOLS).unwrap()["spec"].take()
}

fn object(name: &str) -> ObjectRead {
    ObjectRead { name: name.into(), uid: Uid::new(name), version: ResourceVersion("1".into()), stamp: Epoch::NONE }
}

/// What the coordinator derives from this stored spec, if these StatefulSets exist besides the first.
fn facts(spec: &Value, others: &[&Value]) -> PoolFacts {
    facts_of(POOLS, spec, others)
}

/// The same if the first StatefulSet was rendered from this resource.
fn facts_of(resource: &str, spec: &Value, others: &[&Value]) -> PoolFacts {
    let first = stateful_set(&manifest(resource));
    let read = |set: &Value| {
        let name = set["metadata"]["name"].as_str().unwrap();
        let facts = SetFacts {
            object: object(name),
            replicas: 1,
            noted: None,
            start: 0,
            revision: None,
            template: Template::default(),
            pilot: None,
            document: None,
            rolls_itself: false,
            kept_back: 0,
            automation: Default::default(),
            requests: Default::default(),
            storage: None,
        };
        (name.to_owned(), (facts, set.clone()))
    };
    let sets = Sets { own: others.iter().copied().chain([&first]).map(read).collect(), ..Sets::default() };
    let document = DocumentFacts {
        object: object("orders"),
        kept: Kept::Object,
        generation: 1,
        size: None,
        storage: None,
        racks: Vec::new(),
        pools: pool_fields(spec),
        rest: digests(spec),
        faults: None,
        autoscaler: None,
        status: None,
    };
    sets.document_facts("orders", Some(&document), &[].into()).unwrap().1
}

fn created(name: &str) -> Value {
    create(POOLS, &spec(), name)
}

/// The pool's arguments, memory limit, storage size and zone.
fn summary(set: &Value) -> Value {
    let pod = &set["spec"]["template"]["spec"];
    let args = pod["initContainers"][1]["args"].as_array().unwrap();
    json!([
        args.iter().skip_while(|arg| !arg.as_str().unwrap().starts_with("--rack=")).collect::<Vec<_>>(),
        pod["containers"][0]["resources"]["limits"]["memory"],
        set["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"],
        pod["nodeSelector"][ZONE],
    ])
}

#[test]
fn each_pool_gets_its_own_values_or_the_specs_never_the_first_pools() {
    let first = stateful_set(&manifest(POOLS));
    assert_eq!(first["metadata"]["annotations"]["request.pilotmesh.io/members"], "3");
    assert_eq!(summary(&first), json!([["--rack=managers", "--roles=cluster_manager"], "2Gi", "5Gi", null]));
    let arguments = ["--rack=data-b", "--roles=data,ingest", "--zone=eu-west-1b"];
    assert_eq!(summary(&created("orders-data-b")), json!([arguments, "8Gi", "100Gi", "eu-west-1b"]));
}

/// A resource whose first two pools have their own placement and configuration, and its spec.
fn placed() -> (String, Value) {
    let first = "roles: [cluster_manager]\n      heap: 1G\n      nodeSelector: {disk: hdd}\n      tolerations: []";
    let second = "name: data-a, settings: {node.attr.tier: hot}, nodeSelector: {cpu: fast}, \
                  tolerations: [{key: hot, operator: Exists, value: ''}],";
    let text = POOLS.replace("roles: [cluster_manager]", first).replace("name: data-a,", second)
        + "  pod: {nodeSelector: {team: web}, tolerations: [{key: all}]}\n  volumeClaims: {labels: {a: b}}\n";
    let spec = serde_saphyr::from_str::<Value>(&text).unwrap()["spec"].take();
    (text, spec)
}

fn create(resource: &str, spec: &Value, name: &str) -> Value {
    match facts_of(resource, spec, &[]).drift.remove(name) {
        Some(Drift::Missing(set)) => set,
        other => panic!("{name} is not created: {other:?}"),
    }
}

#[test]
fn pools_have_their_own_placement_and_configuration_and_never_the_first_pools() {
    let (text, mut spec) = placed();
    let own = |set: &Value| {
        let (template, pod) = (&set["spec"]["template"], &set["spec"]["template"]["spec"]);
        let configuration = &template["metadata"]["annotations"]["pilotmesh.io/pool-configuration"];
        let env = pod["initContainers"][1]["env"].to_string();
        assert_eq!(env.matches(POOL_VARIABLE).count(), usize::from(configuration.is_string()));
        assert_eq!(set["spec"]["volumeClaimTemplates"][0]["metadata"]["labels"], json!({ "a": "b" }));
        json!([pod["nodeSelector"], pod["tolerations"], configuration])
    };
    let [a, b] = ["orders-data-a", "orders-data-b"].map(|name| create(&text, &spec, name));
    assert_eq!(own(&stateful_set(&manifest(&text))), json!([{ "team": "web", "disk": "hdd" }, [], r#"{"heap":"1G"}"#]));
    assert_eq!(
        own(&a),
        json!([
            { "team": "web", "cpu": "fast", ZONE: "eu-west-1a" },
            [{ "key": "hot", "operator": "Exists" }],
            r#"{"settings":{"node.attr.tier":"hot"}}"#,
        ])
    );
    assert_eq!(own(&b), json!([{ "team": "web", ZONE: "eu-west-1b" }, [{ "key": "all" }], null]));
    assert_eq!(facts_of(&text, &spec, &[&a, &b]).drift, [].into());

    spec["pools"][1]["heap"] = json!("5G");
    assert_eq!(Vec::from_iter(facts_of(&text, &spec, &[&a, &b]).drift.into_keys()), ["orders-data-a"]);
    spec["pools"].as_array_mut().unwrap().remove(1);
    assert_eq!(facts_of(&text, &spec, &[&a, &b]).drift, [].into(), "a pool that is drained must not restart");
}

#[test]
fn client_service_leaves_out_dedicated_managers() {
    let text = POOLS
        .replace("name: data-b, members: 2, roles: [data, ingest]", "name: b, members: 2, roles: [cluster_manager]");
    let spec = serde_saphyr::from_str::<Value>(&text).unwrap()["spec"].take();
    let all = json!(Cluster::parse(&text, "").unwrap().render().unwrap());
    let is_service = |one: &&Value| one["kind"] == "Service" && one["metadata"]["name"] == "orders";
    let service = all.as_array().unwrap().iter().find(is_service).unwrap();
    let is_endpoint = |set: &Value| {
        let template = &set["spec"]["template"];
        let mut selector = service["spec"]["selector"].as_object().unwrap().iter();
        selector.all(|(key, value)| template["metadata"]["labels"][key] == *value)
            && template["spec"]["containers"][0]["ports"][0]["name"] == service["spec"]["ports"][0]["targetPort"]
    };
    let [data, managers] = ["orders-data-a", "orders-b"].map(|name| create(&text, &spec, name));
    assert_eq!([&stateful_set(&manifest(&text)), &data, &managers].map(is_endpoint), [false, true, false]);

    let found = (object("orders"), service.clone());
    assert_eq!(drift(&OPENSEARCH, &found.0, &Owned::Service("orders".into()), Some(&found), 1), None);
    let older: Value = serde_json::from_str(
        &managers
            .to_string()
            .replace(r#"manager\""#, r#"http\""#)
            .replace(r#""manager""#, r#""http""#)
            .replace("cluster_http", "cluster_manager"),
    )
    .unwrap();
    assert!(is_endpoint(&older));
    for managers in [managers, older] {
        assert_eq!(facts_of(&text, &spec, &[&data, &managers]).drift, [].into(), "no member restarts");
    }
}

#[test]
fn decisions_see_sizes_and_roles() {
    let pools = facts(&spec(), &[&created("orders-data-a"), &created("orders-data-b")]);
    assert_eq!((&pools.refused, pools.drift.len(), pools.fixed_total()), (&None, 0, Some(7)));
    assert_eq!(pools.named, ["orders", "orders-data-a", "orders-data-b"]);
    let data = &pools.pools["orders-data-a"];
    assert_eq!((data.size, json!(data.roles)), (PoolSize::Fixed(2), json!(["data", "ingest"])));
}

#[test]
fn removed_pool_keeps_its_template_while_it_is_drained() {
    let mut spec = spec();
    spec["pools"].as_array_mut().unwrap().pop();
    let pools = facts(&spec, &[&created("orders-data-a"), &created("orders-data-b")]);
    assert_eq!((pools.desired_size("orders-data-b", 5), pools.drift), (0, [].into()));
}

#[test]
fn edited_roles_in_a_stateful_set_are_not_followed_blindly() {
    let edited = serde_json::from_str(&created("orders-data-a").to_string().replace("=data,ingest", "=data")).unwrap();
    let refused = facts(&spec(), &[&edited]).refused.unwrap();
    assert!(refused.contains("StatefulSet orders-data-a (data)"), "{refused}");
}

#[test]
fn invalid_stored_pools_are_refused_and_change_nothing() {
    for (pointer, value, error) in [
        ("/pools/1/roles", json!(["data"]), "the roles of pool data-a differ"),
        ("/pools/0/roles", json!(["cluster_manager", "data"]), "the roles of pool managers differ"),
        ("/pools/0/name", json!("other"), "list that pool first"),
        ("/pools/1/roles", json!(["dta"]), "spec.pools.1.roles.0 is \"dta\" but must be one of"),
        ("/pools/0/resources", json!({}), "spec.pools.0.resources.limits.memory is missing"),
        ("/pools", json!([spec()["pools"][0]]), "a pool that stores shards"),
    ] {
        let mut spec = spec();
        *spec.pointer_mut(pointer).unwrap() = value;
        let pools = facts(&spec, &[&created("orders-data-a")]);
        assert!(pools.refused.as_ref().is_some_and(|why| why.contains(error)), "{error}: {:?}", pools.refused);
        assert_eq!((pools.named.len(), pools.drift), (0, [].into()), "{error}");
    }
}

#[test]
fn only_the_first_pools_template_needs_rendering_again() {
    for (pointer, value, needs_rendering) in [
        ("/pools/0/members", json!(5), false),
        ("/pools/1/members", json!(5), false),
        ("/pools/0/resources/limits/memory", json!("3Gi"), true),
    ] {
        let mut changed = spec();
        *changed.pointer_mut(pointer).unwrap() = value;
        assert_eq!(digests(&changed) != digests(&spec()), needs_rendering, "{pointer}");
    }
}

#[test]
fn all_errors_in_pools_are_reported_together() {
    golden("search-pool-faults.txt", &format!("{}\n", errors(include_str!("../../golden/search-pool-faults.yaml"))));
    for (extra, error) in [
        // The example ends in its policy.
        ("  scale: { bounds: { max: 6 } }", "spec.pools is 7 members in all"),
        ("pod: { nodeSelector: { topology.kubernetes.io/zone: a } }", "set each pool's zone instead"),
    ] {
        assert!(errors(&format!("{POOLS}  {extra}\n")).contains(error), "{extra}");
    }
}
