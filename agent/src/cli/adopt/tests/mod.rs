mod values;
mod world;

use super::convert::Request;
use super::decide::{Decision, Interference, RECLAIM_POLICY, Write, decide};
use super::journal::{Journal, Step};
use super::object::{
    CLAIM, CONFIG_MAP, DEPLOYMENT, Key, POD, SECRET, SERVICE, SET, VOLUME, has_pilots, is_terminating, replicas,
};
use super::plan::{self, Plan};
use super::refusal::Refusal;
use super::{obstacles, undo};
use crate::cli::cluster::is_ready;
use bootstrap::inject::Options;
use serde_json::{Value, json};
use world::World;

fn server(image: &str, path: &str) -> Value {
    json!({ "name": "server", "image": image, "volumeMounts": [{ "name": "data", "mountPath": path }] })
}

fn postgresql() -> Value {
    server("postgres:17.10", "/var/lib/postgresql/data")
}

fn mongodb(args: &[&str]) -> Value {
    let mut server = server("mongo:8.0.23", "/data/db");
    server["args"] = json!(args);
    server
}

/// A workload with one pod for each PVC. A StatefulSet's PVCs named `data-…` come from a claim template.
fn running(kind: &str, server: Value, claims: &[&str]) -> World {
    let mut world = World::default();
    let mut create = |kind: &str, name: &str, spec: Value| {
        let status = if kind == VOLUME { json!({ "phase": "Bound" }) } else { json!({}) };
        world.apply(Write::Create(
            json!({ "kind": kind, "metadata": { "name": name }, "spec": spec, "status": status }),
        ));
    };
    for (number, claim) in claims.iter().enumerate() {
        let volume = format!("volume-{number}");
        create(
            VOLUME,
            &volume,
            json!({ RECLAIM_POLICY: "Delete", "claimRef": { "name": claim, "namespace": "shop" } }),
        );
        create(CLAIM, claim, json!({ "volumeName": volume, "storageClassName": "fast" }));
    }
    let labels = json!({ "app": "orders" });
    let address = if claims.len() > 1 { "None" } else { "10.0.0.1" };
    create(SERVICE, "orders", json!({ "clusterIP": address, "selector": labels, "ports": [{ "port": 5432 }] }));
    let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": [server] } });
    let mut spec = json!({ "replicas": claims.len(), "selector": { "matchLabels": labels }, "template": template });
    if kind == SET {
        spec["serviceName"] = json!("orders");
        spec["podManagementPolicy"] = json!("OrderedReady");
    }
    if kind == SET && claims[0].starts_with("data-") {
        spec["volumeClaimTemplates"] = json!([{ "metadata": { "name": "data" } }]);
    } else {
        spec["template"]["spec"]["volumes"] =
            json!([{ "name": "data", "persistentVolumeClaim": { "claimName": claims[0] } }]);
    }
    create(kind, "orders", spec);
    world.settle();
    world
}

fn deployment() -> World {
    running(DEPLOYMENT, postgresql(), &["disk"])
}

fn replica_set() -> World {
    running(SET, mongodb(&["--replSet=rs0"]), &["data-orders-0", "data-orders-1", "data-orders-2"])
}

fn shapes() -> [World; 5] {
    [
        deployment(),
        running(SET, postgresql(), &["data-orders-0"]),
        running(SET, server("mysql:8.4.2", "/var/lib/mysql"), &["disk"]),
        running(DEPLOYMENT, mongodb(&["--auth"]), &["disk"]),
        replica_set(),
    ]
}

fn planned(world: &World) -> Result<Plan, Vec<Refusal>> {
    let options = Options { image: "pilot:1".to_owned(), adopt: true, ..Options::default() };
    let request = Request { options, password: "hush".into(), member_key: "hush".into() };
    let workload = plan::workload("orders", &world.objects).unwrap();
    let plan = plan::plan(workload, &world.objects, &request).map_err(|refusal| vec![refusal])?;
    let found = obstacles::find(&plan, workload, &world.objects);
    if found.is_empty() { Ok(plan) } else { Err(found) }
}

/// Finishes the journal, and returns every state on the way. The controllers act only when the command waits.
fn finish(world: &mut World, journal: &mut Journal) -> Vec<(World, Journal)> {
    let mut states = vec![(world.clone(), journal.clone())];
    while !journal.remaining().is_empty() {
        if let Decision::Wait(awaited) = world.pass(journal).unwrap() {
            assert!(world.tick(), "waiting forever for {awaited}");
        }
        let serving = world.objects.all(POD).filter(|pod| is_ready(pod) && !is_terminating(pod));
        assert!(serving.count() as u64 + 1 >= replicas(&journal.original), "two members are down");
        states.push((world.clone(), journal.clone()));
        assert!(states.len() < 300, "the writes never end");
    }
    states
}

/// What a later run finds: the stored journal, and controllers that have caught up.
fn interrupted((mut world, journal): (World, Journal)) -> (World, Journal) {
    world.settle();
    (world, Journal::read(&journal.to_secret()).unwrap())
}

fn adoption(world: &World) -> Vec<(World, Journal)> {
    finish(&mut world.clone(), &mut planned(world).unwrap().journal)
}

fn before_step(world: &World, is_it: fn(&Step) -> bool) -> (World, Journal) {
    interrupted(adoption(world).into_iter().find(|(_, journal)| is_it(&journal.remaining()[0])).unwrap())
}

fn assert_restored(world: &World, original: &World) {
    let specs = |world: &World| {
        let objects = world.objects.0.iter().filter(|object| object["kind"] != VOLUME && object["kind"] != CONFIG_MAP);
        std::collections::BTreeMap::from_iter(objects.map(|object| (Key::of(object), object["spec"].clone())))
    };
    assert_eq!(specs(world), specs(original));
    assert_eq!(world.get(VOLUME, "volume-0")["spec"][RECLAIM_POLICY], "Delete");
}

#[test]
fn adoption_resumes_after_an_interruption_at_every_write() {
    for (mut world, mut journal) in shapes().iter().flat_map(adoption).map(interrupted) {
        finish(&mut world, &mut journal);
        assert!(world.objects.all(POD).all(has_pilots));
        assert_eq!(world.get(SET, "orders")["spec"]["podManagementPolicy"], "Parallel");
        assert_eq!(world.get(CLAIM, "data-orders-0")["spec"]["volumeName"], "volume-0");
        assert!(world.get(DEPLOYMENT, "orders").is_null());
    }
}

#[test]
fn undo_restores_the_workload_from_every_write() {
    for original in shapes() {
        for (mut world, journal) in
            adoption(&original).into_iter().flat_map(|state| [state.clone(), interrupted(state)])
        {
            let mut journal = undo::plan(&journal, &world.objects).unwrap();
            finish(&mut world, &mut journal);
            assert_restored(&world, &original);
        }
    }
}

#[test]
fn undo_resumes_after_an_interruption_at_every_write() {
    for original in shapes() {
        let (mut world, journal) = adoption(&original).pop().unwrap();
        let mut journal = undo::plan(&journal, &world.objects).unwrap();
        for (mut world, mut journal) in finish(&mut world, &mut journal).into_iter().map(interrupted) {
            finish(&mut world, &mut journal);
            assert_restored(&world, &original);
        }
        assert_eq!(planned(&world).err(), None);
    }
}

#[test]
fn reverted_reclaim_policy_is_set_again_before_the_pvc_goes() {
    let (mut world, mut journal) = before_step(&deployment(), |step| matches!(step, Step::Rebind { .. }));
    world.patch(VOLUME, "volume-0", json!({ "spec": { RECLAIM_POLICY: "Delete" } }));
    finish(&mut world, &mut journal);
    assert_eq!(world.get(VOLUME, "volume-0")["spec"][RECLAIM_POLICY], "Retain");
}

#[test]
fn recreated_or_edited_workload_stops_the_adoption() {
    let key = Key::new(DEPLOYMENT, "orders");
    let (mut world, mut journal) = before_step(&deployment(), |step| matches!(step, Step::Start { .. }));
    world.apply(Write::Create(journal.original.clone()));
    assert_eq!(world.pass(&mut journal), Err(Interference::Recreated(key.clone())));

    let (mut world, mut journal) = before_step(&deployment(), |step| *step == Step::StopOriginal);
    world.patch(DEPLOYMENT, "orders", json!({ "spec": { "minReadySeconds": 5 } }));
    assert_eq!(world.pass(&mut journal), Err(Interference::Changed(key)));
}

#[test]
fn undo_is_refused_while_anything_would_keep_the_server_down() {
    let (adopted, journal) = adoption(&deployment()).pop().unwrap();
    let claim = json!({ "kind": CLAIM, "metadata": { "name": "disk" } });
    let volumes = json!([{ "persistentVolumeClaim": { "claimName": "data-orders-0" } }]);
    let pod = json!({ "kind": POD, "metadata": { "name": "dump" }, "spec": { "volumes": volumes } });
    for (expected, object) in [
        (Refusal::Reapplied(Key::of(&journal.original)), journal.original.clone()),
        (Refusal::Reapplied(Key::of(&claim)), claim),
        (Refusal::OtherUser(Key::of(&pod), "data-orders-0".into()), pod),
    ] {
        let mut world = adopted.clone();
        world.objects.put(object);
        assert_eq!(undo::plan(&journal, &world.objects), Err(expected));
    }
}

#[test]
fn members_without_a_probe_get_longer_to_return_in_an_undo() {
    let (world, journal) = adoption(&replica_set()).pop().unwrap();
    let steps = undo::plan(&journal, &world.objects).unwrap().steps;
    assert_eq!(steps[0].creations()[0]["spec"]["minReadySeconds"], 120);
}

#[test]
fn undo_is_refused_until_a_scale_in_has_finished() {
    let (mut world, journal) = adoption(&deployment()).pop().unwrap();
    let member = |name: &str| json!({ "claim": name, "identity": name });
    let record = json!({
        "cluster": "c", "epoch": 1, "roster": [], "roster_revision": 1, "next_operation": 1,
        "members": { "orders-0": member("a"), "orders-1": member("b") },
    });
    world.patch(CONFIG_MAP, "orders-pilots", json!({ "data": { "record": record.to_string() } }));
    assert_eq!(undo::plan(&journal, &world.objects), Err(Refusal::Resized("orders".into(), 1)));
}

#[test]
fn undo_neither_begins_nor_resumes_beside_a_fence_restore_or_import() {
    let cases = [
        (json!({ "jobs": { "site": { "serial": 1, "role": "demoted" } } }), "pilot demote --undo"),
        (json!({ "jobs": { "backups": { "awaitsRestore": true } } }), "pilot backup wait"),
        (json!({ "importClaim": { "sequence": 3, "held": "import" } }), "pilot follow cancel"),
        (json!({ "epoch": "next" }), "unreadable"),
        (json!({ "jobs": { "backupDetails": { "incomplete": 7 } } }), "unreadable"),
    ];
    for start in [deployment(), replica_set()] {
        let (mut world, adopted) = adoption(&start).pop().unwrap();
        let planned = undo::plan(&adopted, &world.objects).unwrap();
        let removal = planned.steps.iter().find(|step| matches!(step, Step::StopPilots | Step::Replace(_))).unwrap();
        let stored = world.objects.get(CONFIG_MAP, "orders-pilots").unwrap()["data"]["record"].clone();
        for (change, expected) in &cases {
            let mut record: Value = serde_json::from_str(stored.as_str().unwrap()).unwrap();
            json_patch::merge(&mut record, change);
            world.patch(CONFIG_MAP, "orders-pilots", json!({ "data": { "record": record.to_string() } }));
            let refusal = undo::plan(&adopted, &world.objects).unwrap_err().to_string();
            assert!(refusal.contains(expected), "{refusal}");
            assert_eq!(decide(&planned, removal, &world.objects).unwrap_err().to_string(), refusal);
        }
    }
}

#[test]
fn standalone_server_keeps_its_passwords_on_or_off() {
    for (args, has_passwords) in [(&["--auth"][..], true), (&[], false)] {
        let plan = planned(&running(DEPLOYMENT, mongodb(args), &["disk"])).unwrap();
        let printed = json!(plan.journal.manifests).to_string();
        assert_eq!(printed.contains("pilot-key-file"), has_passwords);
        assert_eq!(plan.converted.others.iter().any(|object| object["kind"] == SECRET), has_passwords);
        assert!(!printed.contains("hush"));
    }
}

#[test]
fn unsafe_workloads_are_refused_before_any_change() {
    let with = |object: Value| {
        let mut world = deployment();
        world.objects.put(object);
        world
    };
    let mut owned = deployment();
    owned.patch(CLAIM, "disk", json!({ "metadata": { "ownerReferences": [{ "kind": "App", "name": "shop" }] } }));
    let job = json!({ "jobTemplate": { "spec": deployment().get(DEPLOYMENT, "orders")["spec"] } });
    for (world, expected) in [
        (running(DEPLOYMENT, postgresql(), &["data-orders-0"]), "second server on the data"),
        (owned, "PVC disk belongs to App shop"),
        (with(json!({ "kind": "CronJob", "metadata": { "name": "dump" }, "spec": job })), "CronJob dump also mounts"),
        (with(json!({ "kind": CLAIM, "metadata": { "name": "data-orders-0" } })), "PVC data-orders-0 exists"),
        (with(json!({ "kind": CLAIM, "metadata": { "name": "data-orders-2" } })), "PVC data-orders-2 exists"),
        (running(DEPLOYMENT, server("mongo", "/data/db"), &["disk"]), "names no version"),
        (running(DEPLOYMENT, server("mongo:8.0", "/data"), &["disk"]), "docs/tasks/import.md"),
        (running(DEPLOYMENT, mongodb(&["--replSet=rs0"]), &["disk"]), "has stored its host name"),
        (
            running(DEPLOYMENT, server("bitnami/mongodb:8.0.4", "/bitnami/mongodb"), &["disk"]),
            "standalone architecture",
        ),
    ] {
        let found = planned(&world).err().unwrap_or_default();
        assert!(found.iter().any(|refusal| refusal.to_string().contains(expected)), "{expected}: {found:?}");
    }
}
