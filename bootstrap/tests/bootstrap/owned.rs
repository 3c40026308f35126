//! What the objects that pilots keep are meant to be, and what counts as drift.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

use bootstrap::cluster::{Amounts, Cluster, Pool, Quantity, Resources, Storage, digests};
use bootstrap::database::cassandra::PROFILE as CASSANDRA;
use bootstrap::owned::racks::{RACK_OF, Sets};
use bootstrap::owned::rendered::{self, DRIFT};
use bootstrap::pod::{RESTARTED, ZONE};
use policies::world::{Drift, ObjectRead, Owned, PoolFacts, Rack, ResourceVersion, SetFacts, Template};
use protocol::epoch::Epoch;
use protocol::id::Uid;
use serde_json::{Value, json};

const DOCUMENT: &str = "apiVersion: pilotmesh.io/v1alpha1
kind: CassandraCluster
metadata: {name: db}
spec:
  members: 5
  pilot: {image: p}
  storage: {size: 1Gi}
  resources: {limits: {memory: 1Gi}}
  racks: [{name: a, zone: za}, {name: b, zone: zb}]
";

fn object(name: &str) -> ObjectRead {
    ObjectRead { name: name.into(), uid: Uid::new(name), version: ResourceVersion("1".into()), stamp: Epoch::NONE }
}

fn first() -> Value {
    json!(Cluster::parse(DOCUMENT, "document").unwrap().render().unwrap().last())
}

fn sets(written: &[&Value]) -> Sets {
    let read = |set: &&Value| {
        let name = set["metadata"]["name"].as_str().unwrap();
        let facts = SetFacts {
            object: object(name),
            replicas: 1,
            noted: None,
            start: 0,
            revision: Some("r".into()),
            template: Template::default(),
            pilot: None,
            document: None,
            rolls_itself: set["spec"]["updateStrategy"]["type"] != "OnDelete",
            kept_back: 0,
            automation: Default::default(),
            requests: Default::default(),
            storage: None,
        };
        (name.to_owned(), (facts, (*set).clone()))
    };
    Sets { own: written.iter().map(read).collect(), foreign: ["db-other".to_owned()].into() }
}

fn racks(written: &[&Value], named: &[&str]) -> PoolFacts {
    let named: Vec<Rack> =
        named.iter().map(|name| Rack { name: (*name).to_owned(), zone: format!("z{name}") }).collect();
    sets(written).facts("db", &named, &[].into()).unwrap().1
}

/// RFC 7386.
fn patched(mut object: Value, patch: &Value) -> Value {
    let Some(fields) = patch.as_object() else { return patch.clone() };
    for (key, value) in fields {
        object[key] = patched(object[key].take(), value);
        object.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    }
    object
}

fn corrected(found: &Value, drift: Option<&Drift>) -> Value {
    match drift {
        None => found.clone(),
        Some(Drift::Missing(whole)) => whole.clone(),
        Some(Drift::Changed { patch, .. }) => patched(found.clone(), patch),
    }
}

/// The set of the second rack after one correction, which is enough.
fn second(first: &Value, found: Option<&Value>) -> Value {
    let before = racks(&[first].into_iter().chain(found).collect::<Vec<_>>(), &["a", "b"]);
    assert!(
        before.sets.values().all(|set| set.revision.is_some() == before.drift.is_empty()),
        "pods roll to what is in step alone"
    );
    let second = corrected(found.unwrap_or(&Value::Null), before.drift.get("db-b"));
    assert_eq!(racks(&[first, &second], &["a", "b"]).drift, [].into());
    second
}

fn with_template(set: &Value, template: &Value) -> Value {
    patched(set.clone(), &json!({ "spec": { "template": template } }))
}

#[test]
fn a_further_set_is_the_first_in_another_rack_and_zone_and_belongs_to_it() {
    let (first, second) = (first(), second(&first(), None));
    assert_eq!(first["metadata"]["annotations"]["request.pilotmesh.io/members"], "5");
    let pod = |set: &Value| set["spec"]["template"]["spec"].to_string();
    assert_eq!(second["spec"]["template"]["spec"]["nodeSelector"][ZONE], "zb");
    assert_eq!(pod(&second), pod(&first).replace("--rack=a", "--rack=b").replace("\"za\"", "\"zb\""));
    assert_eq!(second["spec"]["selector"]["matchLabels"][RACK_OF], "db");
    assert_eq!(second["spec"]["volumeClaimTemplates"], first["spec"]["volumeClaimTemplates"]);
    assert_eq!(second["metadata"]["ownerReferences"][0]["uid"], "db");
}

#[test]
fn what_comes_to_the_first_template_and_goes_again_does_so_in_the_others_and_what_others_add_stays() {
    let volumes = "/spec/template/spec/volumes";
    let mut meddled = with_template(&second(&first(), None), &json!({ "metadata": { "labels": { "team": "shop" } } }));
    meddled.pointer_mut(volumes).unwrap().as_array_mut().unwrap().insert(1, json!({ "name": "theirs" }));
    assert_eq!(second(&first(), Some(&meddled)), meddled);
    let mut more = with_template(&first(), &json!({ "spec": { "priorityClassName": "high" } }));
    more.pointer_mut(volumes).unwrap().as_array_mut().unwrap().push(json!({ "name": "ours" }));
    let followed = second(&more, Some(&meddled));
    let template = followed["spec"]["template"].to_string();
    assert!(["high", "ours", "theirs", "team"].iter().all(|word| template.contains(word)), "{template}");
    assert_eq!(second(&first(), Some(&followed)), meddled);
}

#[test]
fn orphaned_set_follows_the_template_even_if_its_owner_cannot_be_restored() {
    let orphan = patched(second(&first(), None), &json!({ "metadata": { "ownerReferences": null } }));
    let changed = with_template(&first(), &json!({ "spec": { "priorityClassName": "high" } }));
    let followed = corrected(&orphan, racks(&[&changed, &orphan], &["a", "b"]).drift.get("db-b"));
    assert_eq!(followed["spec"]["template"]["spec"]["priorityClassName"], "high");
    assert_eq!(followed["metadata"].get("ownerReferences"), None);
    let facts = racks(&[&changed, &followed], &["a", "b"]);
    assert!(facts.sets["db-b"].revision.is_some());
    assert_eq!(corrected(&followed, facts.drift.get("db-b"))["metadata"]["ownerReferences"][0]["uid"], "db");
}

#[test]
fn a_volume_with_another_source_gets_ours_instead_and_not_both() {
    let meant = second(&first(), None);
    let mut found = meant.clone();
    found["spec"]["template"]["spec"]["volumes"][0] = json!({ "name": "pilot-bin", "hostPath": { "path": "/" } });
    assert_eq!(second(&first(), Some(&found)), meant);
}

#[test]
fn a_rack_follows_its_zone_in_the_document_unless_that_is_refused() {
    let moves = |names: [&str; 2]| {
        let named = names.map(|name| Rack { name: name.to_owned(), zone: "elsewhere".to_owned() });
        !sets(&[&first(), &second(&first(), None)]).facts("db", &named, &[].into()).unwrap().1.drift.is_empty()
    };
    assert_eq!((moves(["a", "b"]), moves(["b", "a"])), (true, false));
}

#[test]
fn a_further_set_never_rolls_itself_or_deletes_claims() {
    let meant = second(&first(), None);
    let strategy = json!({ "type": "RollingUpdate", "rollingUpdate": { "partition": 0 } });
    let drift = json!({ "spec": { "updateStrategy": strategy, "persistentVolumeClaimRetentionPolicy": { "whenScaled": "Delete" } } });
    assert_eq!(second(&first(), Some(&patched(meant.clone(), &drift))), meant);
}

#[test]
fn a_restart_of_one_rack_holds_until_the_next_of_all() {
    let restarted =
        |set: &Value, at: &str| with_template(set, &json!({ "metadata": { "annotations": { RESTARTED: at } } }));
    let (first, later) = (restarted(&first(), "1"), restarted(&first(), "3"));
    let alone = restarted(&second(&first, None), "2");
    assert_eq!(second(&first, Some(&alone)), alone);
    assert_eq!(second(&later, Some(&alone)), second(&later, None));
}

#[test]
fn a_rack_that_is_not_named_any_more_keeps_its_zone_and_is_made_again_only_for_its_members() {
    let (first, second) = (first(), second(&first(), None));
    assert_eq!(racks(&[&first, &second], &["a"]).drift, [].into());
    assert_eq!(racks(&[&first], &["a"]).drift, [].into());
    let needed = sets(&[&first]).facts("db", &[], &["db-b", "db-other"].into()).unwrap().1;
    assert_eq!(needed.drift.keys().collect::<Vec<_>>(), ["db-b"]);
    assert_eq!(corrected(&Value::Null, needed.drift.get("db-b"))["spec"]["template"]["spec"].get("nodeSelector"), None);
}

#[test]
fn nothing_is_made_while_the_first_set_is_being_deleted() {
    let ends = patched(first(), &json!({ "metadata": { "deletionTimestamp": "now" } }));
    assert_eq!(racks(&[&ends], &["a", "b"]).drift, [].into());
}

#[test]
fn racks_that_cannot_be_had_are_refused_and_nothing_is_made() {
    let rolls = patched(first(), &json!({ "spec": { "updateStrategy": { "type": "RollingUpdate" } } }));
    let by_zone = DOCUMENT.replace("racks: [{name: a, zone: za}, {name: b, zone: zb}]", "spread: {racks: zones}");
    let by_zone = json!(Cluster::parse(&by_zone, "document").unwrap().render().unwrap().last());
    for (first, named, told) in [
        (first(), &[][..], "no CassandraCluster lists any"),
        (first(), &["b", "a"], "StatefulSet db is rack a"),
        (first(), &["a", "b", "a"], "listed twice"),
        (first(), &["a", "b", "other"], "does not belong to this cluster"),
        (first(), &["a", &"b".repeat(50)], "at most 52"),
        (first(), &["a", "7"], "which is not a valid name"),
        (rolls, &["a", "b"], "OnDelete"),
        (by_zone, &["rack1", "b"], "use their zone as their rack"),
    ] {
        let racks = racks(&[&first], named);
        assert!(racks.refused.as_ref().is_some_and(|why| why.contains(told)), "{told}: {:?}", racks.refused);
        assert!(racks.named.is_empty() && racks.drift.is_empty(), "{told}");
    }
    assert_eq!(racks(&[&first()], &["a", &"b".repeat(49)]).refused, None);
}

#[test]
fn faults_of_a_documents_racks_are_named() {
    for (word, instead, told) in [
        ("members: 5", "members: 1", "not exceed the number of members (1)"),
        ("name: b", "name: a", "spec.racks.1.name"),
        ("name: b", "name: B", "spec.racks.1.name"),
        ("name: db", &format!("name: {}", "d".repeat(51)), "spec.racks.1.name"),
        (", zone: zb", "", "spec.racks.1.zone"),
        ("zone: zb", "zone: z b", "spec.racks.1.zone"),
        ("[{name: a, zone: za}, {name: b, zone: zb}]", "[]", "1 to 16 racks"),
        ("members: 5", "members: 5\n  rack: r", "combined with spec.rack"),
        ("members: 5", "members: 5\n  spread: {racks: zones}", "combined with spec.spread.racks"),
        ("members: 5", &format!("members: 5\n  pod: {{nodeSelector: {{{ZONE}: z}}}}"), "combined with a zone"),
    ] {
        let faults = Cluster::parse(&DOCUMENT.replace(word, instead), "document").unwrap_err().to_string();
        assert!(faults.contains(told), "{instead}: {faults}");
    }
}

#[test]
fn a_further_rack_needs_no_rendering_and_another_first_one_does() {
    let of = |racks: &[&str]| digests(&json!({ "racks": racks }));
    assert_eq!((of(&["a"]) == of(&["a", "b"]), of(&["a"]) == of(&["b"])), (true, false));
}

/// The object as it is rendered, with this change, and after its correction.
fn changed(owned: &Owned, change: &Value) -> [Value; 3] {
    let (_, meant) = rendered::objects(&CASSANDRA, "db", None).into_iter().find(|(one, _)| one == owned).unwrap();
    let found = patched(json!(meant), change);
    let after = corrected(
        &found,
        rendered::drift(&CASSANDRA, &object("db"), owned, Some(&(object(owned.name()), found.clone())), 1).as_ref(),
    );
    [json!(meant), found, after]
}

#[test]
fn rendered_fields_are_set_back() {
    let (service, budget) = (Owned::Service("db".into()), Owned::Budget("db".into()));
    for (owned, spec) in [
        (&service, json!({ "selector": { "canary": "true" } })),
        (&service, json!({ "ports": [{ "name": "cql", "port": 1 }] })),
        (&service, json!({ "ports": [{ "name": "renamed", "port": 9042 }] })),
        (&Owned::Service("db-members".into()), json!({ "publishNotReadyAddresses": null })),
        (&budget, json!({ "maxUnavailable": 2, "unhealthyPodEvictionPolicy": null })),
    ] {
        let [meant, _, after] = changed(owned, &json!({ "spec": spec }));
        assert_eq!(after, meant, "{spec}");
    }
}

#[test]
fn foreign_fields_a_stricter_budget_and_what_a_person_has_taken_over_are_left_alone() {
    let (service, budget) = (Owned::Service("db".into()), Owned::Budget("db".into()));
    let ports =
        json!([{ "name": "more", "port": 1 }, { "name": "cql", "port": 9042, "targetPort": "cql", "nodePort": 30000 }]);
    for (owned, change) in [
        (&service, json!({ "metadata": { "labels": null }, "spec": { "type": "NodePort", "ports": ports } })),
        (&service, json!({ "metadata": { "annotations": { DRIFT: "ignore" } }, "spec": { "selector": null } })),
        (&budget, json!({ "spec": { "maxUnavailable": 0 } })),
        (&budget, json!({ "spec": { "maxUnavailable": "0%" } })),
        (&budget, json!({ "spec": { "maxUnavailable": null, "minAvailable": 3 } })),
    ] {
        let [_, found, after] = changed(owned, &change);
        assert_eq!(after, found, "{change}");
    }
}

/// A pool without a zone, and with its own size, resources and storage.
fn large(name: &str) -> Pool {
    let limits = Amounts { ephemeral_storage: None, cpu: Quantity::parse("0.5"), memory: Quantity::parse("1.5Gi") };
    Pool {
        name: name.into(),
        members: Some(4),
        roles: Vec::new(),
        zone: None,
        resources: Some(Resources { requests: Some(Amounts::default()), limits: Some(limits) }),
        storage: Some(Storage { size: Quantity::parse("9Gi").unwrap(), class: Some("fast".into()) }),
    }
}

#[test]
fn first_pool_is_rendered_with_its_own_size_resources_and_storage() {
    let mut cluster = Cluster::parse(DOCUMENT, "document").unwrap();
    cluster.spec.pools[0] = large("a");
    let set = json!(cluster.render().unwrap().last());
    assert_eq!(set["metadata"]["annotations"]["request.pilotmesh.io/members"], "4");
    cluster.spec.features.follow_members = Some(false);
    let spec = &json!(cluster.render().unwrap().last())["spec"];
    assert_eq!(spec["replicas"], 4);
    assert_eq!(spec["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"], "1.5Gi");
    assert_eq!(spec["template"]["spec"].get("nodeSelector"), None);
    assert_eq!(spec["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"], "9Gi");
}

#[test]
fn additional_pool_is_created_with_its_own_resources_and_storage() {
    let pools = [Pool::from(&Rack { name: "a".into(), zone: "za".into() }), large("b")];
    let drift = |written: &[&Value]| {
        sets(written).pool_facts("db", &pools, &Default::default()).unwrap().1.drift.remove("db-b")
    };
    let Some(Drift::Missing(created)) = drift(&[&first()]) else { panic!("db-b is not created") };
    let pod = &created["spec"]["template"]["spec"];
    assert_eq!(pod["containers"][0]["resources"], json!({ "limits": { "cpu": "500m", "memory": "1536Mi" } }));
    assert_eq!(pod.get("nodeSelector"), None, "it must not inherit the first pool's zone");
    let claim = &created["spec"]["volumeClaimTemplates"][0]["spec"];
    assert_eq!(
        (&claim["storageClassName"], &claim["resources"]["requests"]["storage"]),
        (&json!("fast"), &json!("9Gi"))
    );
    assert_eq!(drift(&[&first(), &created]), None);
}

/// An adopted pool with this version and size.
fn adopted(name: &str, version: &str) -> Value {
    let database =
        json!({ "command": [format!("{}/pilot", bootstrap::pod::BIN_AT)], "image": format!("opensearch:{version}") });
    let pod = json!({ "containers": [database, { "name": "pilot", "args": ["--roles=data"] }] });
    let template = json!({ "metadata": { "labels": { "pilotmesh.io/pool-of": "db" } }, "spec": pod });
    json!({ "metadata": { "name": name }, "spec": { "template": template, "updateStrategy": { "type": "OnDelete" } } })
}

fn adopted_pools(written: &[&Value], listed: bool) -> PoolFacts {
    let mut sets = sets(written);
    let (first, _) = sets.own.get_mut("db").unwrap();
    first.requests.extend(listed.then(|| ("pools".to_owned(), "db-hot".to_owned())));
    sets.facts("db", &[], &["db-hot"].into()).unwrap().1
}

#[test]
fn adopted_pools_are_never_copied_or_created() {
    let (first, hot) = (adopted("db", "2.19.1"), adopted("db-hot", "2.19.1-plugins"));
    let pools = adopted_pools(&[&first, &hot], true);
    assert_eq!((pools.refused.as_deref(), pools.fixed_total()), (None, Some(2)));
    assert_eq!(pools.pools["db-hot"].roles, ["data".to_owned()].into());
    for pools in [pools, adopted_pools(&[&first], true), adopted_pools(&[&first, &hot], false)] {
        assert_eq!(pools.drift, [].into());
    }
}

#[test]
fn adopted_pools_do_not_roll_while_their_versions_differ() {
    let pools = adopted_pools(&[&adopted("db", "3.5.0"), &adopted("db-hot", "2.19.1")], true);
    assert!(pools.refused.unwrap().contains("give all pools the same version"));
    assert_eq!(pools.sets["db-hot"].revision, None);
}
