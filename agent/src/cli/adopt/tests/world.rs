//! A model of the controllers that an adoption depends on. It panics if a volume is deleted, or two pods share one.

use crate::cli::adopt::decide::{Decision, Dependents, Interference, RECLAIM_POLICY, Write, decide};
use crate::cli::adopt::journal::Journal;
use crate::cli::adopt::object::{
    CLAIM, CONFIG_MAP, DEPLOYMENT, Key, Objects, POD, SECRET, SET, VOLUME, has_pilots, is_terminating, mounts_claim,
    push, replicas, template, text,
};
use crate::cli::cluster::is_ready;
use crate::cli::cluster::objects::{items, name_of};
use serde_json::{Value, json};

#[derive(Clone, Default)]
pub(super) struct World {
    pub(super) objects: Objects,
    created: u64,
}

impl World {
    pub(super) fn get(&self, kind: &str, name: &str) -> &Value {
        self.objects.get(kind, name).unwrap_or(&Value::Null)
    }

    pub(super) fn patch(&mut self, kind: &str, name: &str, patch: Value) {
        self.apply(Write::Patch(Key::new(kind, name), patch));
    }

    pub(super) fn apply(&mut self, write: Write) {
        match write {
            Write::Create(mut object) => {
                assert_eq!(self.objects.find(&Key::of(&object)), None);
                self.created += 1;
                object["metadata"]["uid"] = json!(self.created.to_string());
                object["metadata"]["namespace"] = json!("shop");
                self.objects.put(object);
            }
            Write::Update(object) => {
                let found = self.objects.find(&Key::of(&object)).unwrap();
                assert_eq!(found["spec"]["podManagementPolicy"], object["spec"]["podManagementPolicy"]);
                self.objects.put(object);
            }
            Write::Patch(key, patch) => {
                json_patch::merge(self.objects.0.iter_mut().find(|object| Key::of(object) == key).unwrap(), &patch);
            }
            Write::Delete(key, dependents) => {
                self.apply(Write::Patch(key, json!({ "metadata": { "deletionTimestamp": dependents } })));
            }
        }
        for claim in self.objects.all(CLAIM) {
            let users = self.objects.all(POD).filter(|pod| mounts_claim(pod, name_of(claim)));
            assert!(users.count() <= 1, "two pods share {}", Key::of(claim));
        }
    }

    /// One pass of the command, which sees only what it reads.
    pub(super) fn pass(&mut self, journal: &mut Journal) -> Result<Decision, Interference> {
        let inputs = journal.inputs();
        let read = self.objects.0.iter().filter(|object| object["kind"] == POD || inputs.contains(&Key::of(object)));
        let decision = decide(journal, &journal.remaining()[0], &Objects(read.cloned().collect()))?;
        match decision.clone() {
            Decision::Advance => journal.done += 1,
            Decision::Write(write) => self.apply(write),
            Decision::Wait(_) | Decision::Failed(_) => {}
        }
        Ok(decision)
    }

    pub(super) fn settle(&mut self) {
        while self.tick() {}
    }

    /// One change by one controller, if any has work.
    pub(super) fn tick(&mut self) -> bool {
        if let Some(write) = self.objects.0.iter().find_map(|object| self.reconcile(object)) {
            self.apply(write);
            return true;
        }
        let is_protected = |claim: &Value| self.objects.all(POD).any(|pod| mounts_claim(pod, name_of(claim)));
        let can_go = |object: &Value| is_terminating(object) && !(object["kind"] == CLAIM && is_protected(object));
        // A workload goes before its terminating pod, which is the less safe order.
        let Some(position) = self.objects.0.iter().position(can_go) else { return false };
        self.objects.0.remove(position);
        true
    }

    fn reconcile(&self, object: &Value) -> Option<Write> {
        match text(&object["kind"]) {
            SET | DEPLOYMENT => self.workload(object),
            _ if is_terminating(object) => None,
            VOLUME => self.volume(object),
            POD if object["spec"]["restartPolicy"] == "Never" => status(object, json!({ "phase": "Succeeded" })),
            POD => status(object, json!({ "conditions": [{ "type": "Ready", "status": "True" }] })),
            "Job" => self.ensure(json!({ "kind": SECRET, "metadata": { "name": "orders-mesh-keys" } })),
            _ => None,
        }
    }

    fn ensure(&self, object: Value) -> Option<Write> {
        self.objects.find(&Key::of(&object)).is_none().then_some(Write::Create(object))
    }

    fn volume(&self, volume: &Value) -> Option<Write> {
        let reference = &volume["spec"]["claimRef"];
        let claim = self.objects.get(CLAIM, text(&reference["name"]));
        if reference["uid"].is_null() {
            let patch = json!({ "spec": { "claimRef": { "uid": claim?["metadata"]["uid"] } } });
            return Some(Write::Patch(Key::of(volume), patch));
        }
        let claim = claim.filter(|claim| claim["metadata"]["uid"] == reference["uid"]);
        assert!(claim.is_some() || volume["spec"][RECLAIM_POLICY] == "Retain", "the volume is deleted");
        status(claim?, json!({ "phase": "Bound" }))
    }

    fn workload(&self, workload: &Value) -> Option<Write> {
        let infix = if workload["kind"] == SET { "" } else { "hash" };
        let names = Vec::from_iter((0..replicas(workload)).map(|ordinal| format!("orders-{infix}{ordinal}")));
        let pods = names.iter().filter_map(|name| self.objects.get(POD, name)).filter(|pod| !is_terminating(pod));
        if is_terminating(workload) {
            let delete = Write::Delete(Key::of(pods.clone().next()?), Dependents::Background);
            return (workload["metadata"]["deletionTimestamp"] != "Orphan").then_some(delete);
        }
        if let Some(name) = names.iter().find(|name| self.objects.get(POD, name).is_none()) {
            return Some(Write::Create(self.pod(workload, name)));
        }
        let ready = pods.clone().filter(|pod| is_ready(pod)).count();
        let counts = json!({ "replicas": names.len(), "updatedReplicas": names.len(), "availableReplicas": ready });
        if workload["status"] != counts || ready < names.len() || !pods.clone().all(has_pilots) {
            return status(workload, counts);
        }
        let members = Value::from_iter(names.iter().map(|name| (name, json!({ "claim": name, "identity": name }))));
        let record = json!({
            "cluster": "c", "epoch": 1, "roster": [], "roster_revision": 1, "next_operation": 1, "members": members,
        });
        let record = record.to_string();
        self.ensure(
            json!({ "kind": CONFIG_MAP, "metadata": { "name": "orders-pilots" }, "data": { "record": record } }),
        )
    }

    fn pod(&self, workload: &Value, name: &str) -> Value {
        let mut pod = template(workload).clone();
        pod["kind"] = json!(POD);
        pod["metadata"]["name"] = json!(name);
        pod["metadata"]["ownerReferences"] = json!([{ "name": "orders-hash" }]);
        pod["metadata"]["labels"] = json!({ "pod-template-hash": "hash", "pilotmesh.io/role": "primary" });
        for template in items(&workload["spec"]["volumeClaimTemplates"]) {
            let claim = format!("{}-{name}", name_of(template));
            assert!(self.objects.get(CLAIM, &claim).is_some(), "{name} starts on an empty volume");
            push(&mut pod["spec"]["volumes"], json!({ "persistentVolumeClaim": { "claimName": claim } }));
        }
        pod
    }
}

fn status(object: &Value, status: Value) -> Option<Write> {
    (object["status"] != status).then(|| Write::Patch(Key::of(object), json!({ "status": status })))
}
