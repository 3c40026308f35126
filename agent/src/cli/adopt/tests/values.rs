use super::{World, adoption, deployment, mongodb, replica_set, running, shapes};
use crate::cli::adopt::object::{CONFIG_MAP, DEPLOYMENT, SET, push};
use crate::cli::adopt::refusal::Refusal;
use crate::cli::adopt::undo;
use crate::cli::adopt::values::obstacles::{self, BUDGET, Obstacle};
use crate::cli::adopt::values::{cluster, yaml};
use serde_json::{Value, json};

fn adopted(world: &World) -> World {
    adoption(world).pop().unwrap().0
}

fn found(world: &World, superuser: Option<&str>) -> Vec<Obstacle> {
    obstacles::find(world.get(SET, "orders"), superuser, &world.objects)
}

fn values(world: &World) -> Value {
    assert_eq!(found(world, Some("admin")), []);
    cluster::values(world.get(SET, "orders"), Some("admin"), &world.objects).unwrap()
}

/// Appends to a list of the pod's `spec`.
fn add(world: &mut World, list: &str, item: Value) {
    let mut set = world.get(SET, "orders").clone();
    push(set["spec"]["template"]["spec"].pointer_mut(list).unwrap(), item);
    world.objects.put(set);
}

#[test]
fn values_keep_the_layout_of_each_single_server() {
    let paths = ["/var/lib/postgresql/data", "/var/lib/postgresql/data", "/var/lib/mysql", "/data/db"];
    for (world, path) in shapes().iter().zip(paths) {
        let values = values(&adopted(world));
        let layout = json!({
            "selector": { "app": "orders" },
            "serviceName": "orders-members",
            "domain": "orders-members.shop.svc",
            "claimTemplate": "data",
            "mountPath": path,
            "directory": "",
            "services": ["orders"],
        });
        assert_eq!(values["adopted"], layout);
        assert_eq!(values["authentication"]["secret"], "orders-pilot-login");
        assert!(!values["podTemplate"].to_string().contains("pilot"), "{values}");
        assert_eq!(serde_saphyr::from_str::<Value>(&yaml(&values).unwrap()).unwrap(), values);
    }
}

#[test]
fn values_keep_backups_the_policy_and_sidecars() {
    let mut world = adopted(&deployment());
    add(&mut world, "/initContainers/1/env", json!({ "name": "PILOT_BACKUP_DESTINATION", "value": "s3://b" }));
    add(&mut world, "/volumes", json!({ "name": "pilot-backup-keys", "secret": { "secretName": "k" } }));
    add(&mut world, "/containers", json!({ "name": "exporter", "securityContext": { "runAsUser": 0 } }));
    world.patch(CONFIG_MAP, "orders-policy", json!({ "data": { "policy.yaml": "spec: {replace: {after: 10m}}" } }));
    let values = values(&world);
    assert_eq!(values["backup"], json!({ "destination": "s3://b", "encryptionSecret": "k" }));
    assert_eq!(values["policy"], json!({ "replace": { "after": "10m" } }));
    assert_eq!(values["podTemplate"]["spec"]["containers"][1]["securityContext"]["runAsNonRoot"], false);
}

#[test]
fn all_that_the_chart_cannot_keep_is_refused_at_once() {
    let mut world = adopted(&deployment());
    add(&mut world, "/initContainers/1/env", json!({ "name": "PILOT_FOLLOW_CLUSTER", "value": "east" }));
    add(&mut world, "/containers", json!({ "name": "exporter" }));
    world.objects.put(json!({ "kind": CONFIG_MAP, "metadata": { "name": "orders-settings" } }));
    let spec = json!({ "selector": { "matchLabels": { "app": "orders" } } });
    world.objects.put(json!({ "kind": BUDGET, "metadata": { "name": "own" }, "spec": spec }));
    assert!(matches!(
        found(&world, None)[..],
        [
            Obstacle::NoSuperuser,
            Obstacle::Inexpressible(_),
            Obstacle::UnknownUser(_),
            Obstacle::InTheWay(_),
            Obstacle::Budget(_)
        ]
    ));
}

#[test]
fn only_an_adopted_single_member_gets_values() {
    assert_eq!(found(&deployment(), None), [Obstacle::NotAdopted]);
    assert_eq!(found(&adopted(&replica_set()), None), [Obstacle::Size("orders".to_owned())]);
    let open = adopted(&running(DEPLOYMENT, mongodb(&[]), &["disk"]));
    assert_eq!(found(&open, None), []);
    assert_eq!(found(&open, Some("admin")), [Obstacle::NoPasswords]);
}

#[test]
fn undo_is_refused_once_the_chart_manages_the_server() {
    let (mut world, journal) = adoption(&deployment()).pop().unwrap();
    let metadata = json!({ "annotations": { "pilotmesh.io/adopted-layout": "{}" } });
    world.patch(SET, "orders", json!({ "spec": { "template": { "metadata": metadata } } }));
    assert!(matches!(undo::plan(&journal, &world.objects), Err(Refusal::OnChart(_))));
}
