//! The model Kubernetes as the world meets it: requests of pilots, its own controllers, and what a kubelet reads.

mod limits;
mod pools;
mod racks;

use super::clock::WALL;
pub(crate) use super::racks::pod_name;
use crate::kubernetes::{DeleteOptions, KindId, Method, ModelApi, ModelTime, Request, Resource, Response, controllers};
use bootstrap::cluster;
use bootstrap::database::Profile;
use bootstrap::names;
use policies::world::{Kept, Size};
use protocol::id::{PilotName, Uid};
use protocol::record::ClusterState;
use serde_json::{Value, json};
use std::sync::Arc;
use steps::kubernetes::translate::{EPOCH, HttpCall, IDENTITY, noted};

/// The namespace of every run.
pub const NAMESPACE: &str = "default";
/// The StatefulSet of every run.
pub const SET: &str = "db";
/// The claim template that holds the data.
pub const TEMPLATE: &str = "data";
/// All models use the Kubernetes objects of a Cassandra cluster.
pub(crate) const PROFILE: &Profile = &bootstrap::database::cassandra::PROFILE;

/// The claim of a pod, as its StatefulSet names it.
pub(crate) fn claim_name(pod: &PilotName) -> String {
    format!("{TEMPLATE}-{pod}")
}

/// The version of the template whose image cannot be had.
pub const NO_IMAGE: u32 = 99;
/// The version with whose settings each database ends as soon as it has started.
pub const CRASHES: u32 = 98;
/// The version with whose settings each database answers nobody.
pub const HANGS: u32 = 97;

/// The label of pods that no set has made.
const BY_HAND: &str = "by-hand";

/// The image of a database in a pod without a pilot.
const PLAIN: &str = "plain";

fn image(version: u32) -> String {
    format!("model:{version}")
}

/// The pilot's container in a template.
fn sidecar(version: u32) -> Value {
    json!([{"name": "pilot", "image": format!("pilot:{version}"), "restartPolicy": "Always"}])
}

/// The version of the pilot in a pod or a template with this specification.
fn pilot_of(spec: &Value) -> Option<u32> {
    spec["initContainers"][0]["image"].as_str()?.strip_prefix("pilot:")?.parse().ok()
}

/// The version of the template with this pod's specification; the first set names none.
fn version_of(spec: &Value) -> u32 {
    let image = spec["containers"][0]["image"].as_str().and_then(|image| image.strip_prefix("model:"));
    image.and_then(|version| version.parse().ok()).unwrap_or(0)
}

/// The containers of a template, as people write them: with limits, and no word of requests.
fn containers(image: &str) -> Value {
    json!([{"name": "database", "image": image, "resources": {"limits": {"memory": "8Gi"}}}])
}

/// What admission puts into the database's container of each pod, as it does for an account's identity, and into no template.
fn inject(pod: &mut Value) {
    pod["spec"]["containers"][0]["env"] = json!([{"name": "INJECTED", "value": "by a webhook"}]);
}

/// One pod as its kubelet sees it.
#[derive(Debug, Clone)]
pub struct PodSeen {
    /// Its name.
    pub name: PilotName,
    /// Its uid.
    pub uid: Uid,
    /// The claim it mounts.
    pub claim: Option<Uid>,
    /// It is bound to a node.
    pub bound: bool,
    /// Its image can be had.
    pub pulled: bool,
    /// The version of the template whose image it has.
    pub template: u32,
    /// It has been told to end, and may take so many milliseconds.
    pub ending: Option<u64>,
    /// There is only a database in it, and no pilot.
    pub plain: bool,
    /// The version of the pilot that it is to have.
    pub pilot: u32,
    /// Its kubelet has said that it cannot have its pilot.
    pub held: bool,
}

/// The Lease, as the oracle reads it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseSeen {
    /// Its uid.
    pub uid: String,
    /// Who holds it; empty for nobody.
    pub holder: String,
    /// Its stamp.
    pub epoch: u64,
}

/// A Kubernetes of one node per pod, more or less.
#[derive(Debug, Clone)]
pub struct Cluster {
    api: ModelApi,
    /// Its pods as they were read last, with the revision at which any had changed.
    pods: Option<(u64, Arc<[PodSeen]>)>,
    /// The kind of the cluster's document, where there is one.
    documents: Option<(KindId, Kept)>,
    /// The record as it was read last, with the object that held it.
    read: Option<(Arc<Value>, Option<Arc<ClusterState>>)>,
    /// Whether kubelets report their containers' CPU and memory.
    reports_resources: bool,
}

/// A document as people write it, in as few words as it takes. JSON is YAML as well.
fn text(members: Option<u32>) -> String {
    let mut spec = json!({
        "image": "cassandra:5.0", "pilot": {"image": "pilot:1"}, "storage": {"size": "1Gi"},
        "resources": {"limits": {"memory": "8Gi"}},
    });
    if let Some(members) = members {
        spec["members"] = json!(members);
    }
    json!({
        "apiVersion": cluster::API_VERSION, "kind": PROFILE.kind, "metadata": {"name": SET}, "spec": spec,
    })
    .to_string()
}

fn time(now: u64) -> ModelTime {
    ModelTime(WALL + now)
}

impl Cluster {
    /// A cluster whose set is told to have so many pods, each with this grace.
    pub fn new(seed: u64, replicas: u32, grace: u64, budget: Option<u32>) -> Self {
        let api = ModelApi::new(seed);
        let mut cluster = Self { api, pods: None, documents: None, read: None, reports_resources: false };
        cluster.api.admit_pods(inject);
        for node in ["node-a", "node-b", "node-c"] {
            // Cannot fail: the names are valid and the store is empty.
            let _ready = controllers::register_node(&mut cluster.api, time(0), node, node);
        }
        cluster.make_set(0, replicas, grace);
        if let Some(most) = budget {
            cluster.make_budget(0, most);
        }
        cluster
    }

    /// A user lets so many pods be unavailable. Pods that are not ready may always be evicted, as `pilot render` has it: with a
    /// budget that keeps those as well nobody but a person could end several that are held with an image that does not fit.
    pub fn make_budget(&mut self, now: u64, most: u32) {
        let selector = json!({"matchLabels": {"app": SET}});
        let budget = json!({
            "metadata": {"name": SET, "namespace": NAMESPACE},
            "spec": {"maxUnavailable": most, "unhealthyPodEvictionPolicy": "AlwaysAllow", "selector": selector},
        });
        let _exists_already = self.api.create(time(now), "user", KindId::BUDGETS, budget);
    }

    /// A user makes a second budget for the same pods, or takes that away again.
    pub fn budget_twice(&mut self, now: u64, twice: bool) {
        const SECOND: &str = "somebody-elses";
        let selector = json!({"matchLabels": {"app": SET}});
        let budget = json!({
            "metadata": {"name": SECOND, "namespace": NAMESPACE},
            "spec": {"maxUnavailable": 1, "selector": selector},
        });
        if twice {
            let _exists_already = self.api.create(time(now), "user", KindId::BUDGETS, budget);
        } else {
            let options = DeleteOptions::default();
            let _gone = self.api.delete(time(now), "user", KindId::BUDGETS, NAMESPACE, SECOND, &options);
        }
    }

    /// The limit of the cluster's PodDisruptionBudget.
    pub fn max_unavailable(&self) -> Option<u64> {
        self.api.get(KindId::BUDGETS, NAMESPACE, SET)?["spec"]["maxUnavailable"].as_u64()
    }

    /// A user changes the budget.
    pub fn change_budget(&mut self, now: u64, most: u32) {
        self.delete_budget(now);
        self.make_budget(now, most);
    }

    /// A user takes the budget away.
    pub fn delete_budget(&mut self, now: u64) {
        let _gone = self.api.delete(time(now), "user", KindId::BUDGETS, NAMESPACE, SET, &DeleteOptions::default());
    }

    /// Makes the set. Nothing happens where there is one.
    pub fn make_set(&mut self, now: u64, replicas: u32, grace: u64) {
        let set = json!({
            "metadata": {"name": SET, "namespace": NAMESPACE},
            "spec": {
                "serviceName": SET,
                "replicas": replicas,
                "podManagementPolicy": "Parallel",
                "updateStrategy": {"type": "OnDelete"},
                "selector": {"matchLabels": {"app": SET}},
                "template": {
                    "metadata": {"labels": {"app": SET}},
                    "spec": {
                        "terminationGracePeriodSeconds": grace,
                        "initContainers": sidecar(0),
                        "containers": containers("model"),
                    },
                },
                "volumeClaimTemplates": [{
                    "metadata": {"name": TEMPLATE},
                    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
                }],
            },
        });
        let _exists_already = self.api.create(time(now), "user", KindId::STATEFUL_SETS, set);
    }

    /// Answers a request.
    pub fn handle(&mut self, now: u64, user: &str, call: &HttpCall) -> Response {
        let method = Method::parse(call.method).unwrap_or(Method::Get);
        let mut request = Request::new(user, method, &call.path);
        request.content_type = call.content_type.to_owned();
        request.agent = "pilot".to_owned();
        request.body = call.body.clone().unwrap_or(Value::Null);
        let response = self.api.handle(time(now), request);
        self.read_record();
        response
    }

    /// How often anything was written.
    pub fn revision(&self) -> u64 {
        self.api.store().revision()
    }

    /// Lets the controllers work until they have nothing left to do.
    pub fn reconcile(&mut self, now: u64) {
        if self.reports_resources {
            self.report_resources(now);
        }
        for _ in 0..5 {
            if !controllers::reconcile_all(&mut self.api, time(now)) {
                break;
            }
        }
        self.api.audit_mut().clear();
        let revision = self.api.store().revision();
        self.api.compact(revision);
    }

    /// The pods of the set as they were read last, where nothing has changed since.
    pub(crate) fn pods_as_seen(&mut self) -> Arc<[PodSeen]> {
        let store = self.api.store();
        let changed = store.changed(KindId::PODS).max(store.changed(KindId::CLAIMS));
        if let Some((_, pods)) = self.pods.as_ref().filter(|(at, _)| *at == changed) {
            return Arc::clone(pods);
        }
        let pods: Arc<[PodSeen]> = self.pods().into();
        self.pods = Some((changed, Arc::clone(&pods)));
        pods
    }

    /// The pods of the set.
    pub fn pods(&self) -> Vec<PodSeen> {
        self.api
            .store()
            .list(KindId::PODS, Some(NAMESPACE))
            .filter_map(|pod| {
                let meta = &pod["metadata"];
                let name = PilotName::parse(meta["name"].as_str()?).ok()?;
                let grace = meta["deletionGracePeriodSeconds"].as_u64().unwrap_or(30);
                let pilot = pilot_of(&pod["spec"]).unwrap_or(0);
                Some(PodSeen {
                    pilot,
                    held: pod["status"]["initContainerStatuses"][0]["state"]["waiting"].is_object(),
                    uid: Uid::new(meta["uid"].as_str()?),
                    claim: self.claim(&name),
                    bound: pod["spec"]["nodeName"].is_string(),
                    pulled: pod["spec"]["containers"][0]["image"] != image(NO_IMAGE) && pilot != NO_IMAGE,
                    plain: pod["spec"]["containers"][0]["image"] == PLAIN,
                    template: version_of(&pod["spec"]),
                    ending: meta["deletionTimestamp"].is_string().then_some(grace * 1000),
                    name,
                })
            })
            .collect()
    }

    /// Whether the pod of this uid is there and has not been told to end.
    pub(crate) fn wants_pod(&self, name: &PilotName, uid: &Uid) -> bool {
        self.object(KindId::PODS, name.as_str()).is_some_and(|pod| {
            pod["metadata"]["uid"] == uid.as_str() && !pod["metadata"]["deletionTimestamp"].is_string()
        })
    }

    /// The uid of a pod's claim.
    pub fn claim(&self, pod: &PilotName) -> Option<Uid> {
        let claim = self.api.get(KindId::CLAIMS, NAMESPACE, &claim_name(pod))?;
        claim["metadata"]["uid"].as_str().map(Uid::new)
    }

    /// The uids of all claims there are.
    pub fn claims(&self) -> Vec<String> {
        let claims = self.api.store().list(KindId::CLAIMS, Some(NAMESPACE));
        claims.filter_map(|c| c["metadata"]["uid"].as_str().map(str::to_owned)).collect()
    }

    /// The kubelet tells of a pod: whether its containers have run, whether it is ready, and whether its pilot runs
    /// where that was given another image in place.
    pub fn set_status(
        &mut self,
        now: u64,
        name: &PilotName,
        uid: &Uid,
        (running, ready): (bool, bool),
        pilot_runs: Option<bool>,
    ) {
        let Some(pod) = self.object(KindId::PODS, name.as_str()).filter(|p| p["metadata"]["uid"] == uid.as_str())
        else {
            return;
        };
        let mut pod = Value::clone(&pod);
        pod["status"]["phase"] = json!(if running { "Running" } else { "Pending" });
        let condition = json!({
            "type": "Ready",
            "status": if ready { "True" } else { "False" },
            "lastTransitionTime": time(now).rfc3339(),
        });
        pod["status"]["conditions"] = json!([condition]);
        if let Some(runs) = pilot_runs {
            let state = if runs { json!({"running": {}}) } else { json!({"waiting": {"reason": "ImagePullBackOff"}}) };
            pod["status"]["initContainerStatuses"] = json!([{"name": "pilot", "state": state}]);
        }
        let _changed_meanwhile = self.api.update_status(time(now), "kubelet", KindId::PODS, pod);
    }

    /// Whether no container of this pod has ever run.
    pub fn never_ran(&self, name: &str) -> bool {
        self.object(KindId::PODS, name).is_some_and(|pod| pod["status"]["phase"] != "Running")
    }

    /// The node controller tells of a pod whose node is not heard of.
    pub fn hold_unready(&mut self, now: u64, name: &PilotName, uid: &Uid) {
        self.tell_of_pod(now, "node-controller", name, uid, json!({"type": "Ready", "status": "False"}));
    }

    /// The scheduler tells of a pod that no node takes.
    pub(crate) fn hold_unschedulable(&mut self, now: u64, name: &PilotName, uid: &Uid) {
        let condition =
            json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "it is cordoned"});
        self.tell_of_pod(now, "scheduler", name, uid, condition);
    }

    fn tell_of_pod(&mut self, now: u64, who: &str, name: &PilotName, uid: &Uid, condition: Value) {
        let Some(pod) = self.object(KindId::PODS, name.as_str()).filter(|p| p["metadata"]["uid"] == uid.as_str())
        else {
            return;
        };
        let mut pod = Value::clone(&pod);
        pod["status"]["conditions"] = json!([condition]);
        let _changed_meanwhile = self.api.update_status(time(now), who, KindId::PODS, pod);
    }

    /// The kubelet has ended everything in the pod: the object goes.
    pub fn finish_pod(&mut self, now: u64, name: &PilotName, uid: &Uid) {
        let options = DeleteOptions { grace_period_seconds: Some(0), ..DeleteOptions::of_uid(uid.as_str()) };
        let _gone = self.api.delete(time(now), "kubelet", KindId::PODS, NAMESPACE, name.as_str(), &options);
    }

    /// A user evicts a pod, which a budget may refuse.
    pub(crate) fn evict_pod(&mut self, now: u64, name: &PilotName) {
        let path = format!("/api/v1/namespaces/{NAMESPACE}/pods/{name}/eviction");
        let body = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}});
        self.api.handle(time(now), Request::post("user", &path, body));
    }

    /// A user deletes a pod.
    pub fn delete_pod(&mut self, now: u64, name: &str) {
        let _gone = self.api.delete(time(now), "user", KindId::PODS, NAMESPACE, name, &DeleteOptions::default());
    }

    /// Somebody makes a pod by hand that has a name of the set's, out of what he has kept of an older one; no node takes it.
    pub fn make_foreign_pod(&mut self, now: u64, ordinal: u32) {
        let Some(name) = pod_name(ordinal) else { return };
        let pod = json!({
            "metadata": {"name": name, "namespace": NAMESPACE, "labels": {
                "app": BY_HAND, "controller-revision-hash": "of-before", "statefulset.kubernetes.io/pod-name": format!("{SET}-0"),
            }},
            "spec": {
                "nodeSelector": {"there-is": "none"},
                "containers": [{"name": "database", "image": image(NO_IMAGE)}],
            },
        });
        let _exists_already = self.api.create(time(now), "user", KindId::PODS, pod);
    }

    /// Whether what a request is about is the set's: a pod that somebody else has made is not.
    pub(crate) fn owns(&self, path: &str) -> bool {
        let Some((_, rest)) = path.split_once("/pods/") else { return true };
        let Some(pod) = rest.split('/').next().and_then(|name| self.object(KindId::PODS, name)) else { return true };
        pod["metadata"]["labels"]["app"] != BY_HAND
    }

    /// A user deletes the claim of this pod.
    pub fn delete_claim(&mut self, now: u64, ordinal: u32) {
        let Some(claim) = pod_name(ordinal).map(|pod| claim_name(&pod)) else { return };
        let _gone = self.api.delete(time(now), "user", KindId::CLAIMS, NAMESPACE, &claim, &DeleteOptions::default());
    }

    /// A user sets the size, as `kubectl scale` does.
    pub fn scale(&mut self, now: u64, replicas: u32) {
        self.scale_set(now, SET, replicas);
    }

    fn scale_set(&mut self, now: u64, set: &str, replicas: u32) {
        let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{set}/scale");
        let body = json!({"spec": {"replicas": replicas}});
        let request = Request::patch("user", &path, crate::kubernetes::PatchKind::Merge, body);
        self.api.handle(time(now), request);
    }

    /// A user makes the cluster's document, as `pilot render --document` prints it.
    pub fn make_document(&mut self, now: u64, members: u32, kept: Kept) {
        let (kind, document) = match kept {
            Kept::Object => {
                let kind = Resource::custom("pilotmesh.io", "v1alpha1", PROFILE.kind, PROFILE.plural);
                let document = json!({
                    "metadata": {"name": SET, "namespace": NAMESPACE},
                    "spec": {"members": members},
                });
                let pilots = Resource::custom("pilotmesh.io", "v1alpha1", "Pilot", cluster::PILOTS);
                self.api.register(pilots.plain());
                (self.api.register(kind), document)
            }
            Kept::ConfigMap => {
                let document = json!({
                    "metadata": {"name": names::document(SET), "namespace": NAMESPACE},
                    "data": {cluster::TEXT: text(Some(members))},
                });
                (KindId::CONFIG_MAPS, document)
            }
        };
        self.documents = Some((kind, kept));
        let _exists_already = self.api.create(time(now), "user", kind, document);
    }

    /// A user sets the size there, as `kubectl scale` and autoscalers do, or takes that field out. Tells whether there is a document.
    pub fn ask_for_size(&mut self, now: u64, members: Option<u32>) -> bool {
        let Some((_, kept)) = self.documents else {
            return false;
        };
        let (path, body) = match kept {
            Kept::Object => {
                let path = format!("/apis/pilotmesh.io/v1alpha1/namespaces/{NAMESPACE}/cassandraclusters/{SET}");
                (path, json!({"spec": {"members": members}}))
            }
            Kept::ConfigMap => {
                let path = format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{}", names::document(SET));
                (path, json!({"data": {cluster::TEXT: text(members)}}))
            }
        };
        let request = Request::patch("user", &path, crate::kubernetes::PatchKind::Merge, body);
        self.api.handle(time(now), request);
        true
    }

    /// What a coordinator's watches see: the versions of the StatefulSet and the cluster resource, and whether there is a record.
    pub(crate) fn watched(&self) -> ([Option<u64>; 2], bool) {
        let version = |kind, name: &str| self.object(kind, name)?["metadata"]["resourceVersion"].as_str()?.parse().ok();
        let document = self.documents.and_then(|(kind, kept)| match kept {
            Kept::Object => version(kind, SET),
            Kept::ConfigMap => version(kind, &names::document(SET)),
        });
        ([version(KindId::STATEFUL_SETS, SET), document], self.record().is_some())
    }

    /// What pilots tell in the document, where it is an object of its own.
    pub(crate) fn document_status(&self) -> Option<Value> {
        let (kind, _) = self.documents.filter(|(_, kept)| *kept == Kept::Object)?;
        Some(self.object(kind, SET)?["status"].clone())
    }

    /// The size that the document asks for, where there is one.
    pub fn document_size(&self) -> Option<u32> {
        let (kind, kept) = self.documents?;
        let members = match kept {
            Kept::Object => self.object(kind, SET)?["spec"]["members"].as_u64(),
            Kept::ConfigMap => {
                let document = self.object(kind, &names::document(SET))?;
                let written: Value = serde_json::from_str(document["data"][cluster::TEXT].as_str()?).ok()?;
                written["spec"]["members"].as_u64()
            }
        };
        members.and_then(|members| u32::try_from(members).ok())
    }

    /// A user changes the pod template.
    pub fn change_template(&mut self, now: u64, version: u32) {
        let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{SET}");
        let body = json!({"spec": {"template": {"spec": {"containers": containers(&image(version))}}}});
        let request = Request::patch("user", &path, crate::kubernetes::PatchKind::Merge, body);
        self.api.handle(time(now), request);
    }

    /// A user sets another image for the pilots.
    pub fn change_pilot(&mut self, now: u64, version: u32) {
        let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{SET}");
        let body = json!({"spec": {"template": {"spec": {"initContainers": sidecar(version)}}}});
        let request = Request::patch("user", &path, crate::kubernetes::PatchKind::Merge, body);
        self.api.handle(time(now), request);
    }

    /// The version of the pilot in the set's template.
    pub fn pilot(&self) -> Option<u32> {
        pilot_of(&self.object(KindId::STATEFUL_SETS, SET)?["spec"]["template"]["spec"])
    }

    /// A user brings pilots into the template, or takes them out. The set's own controller rolls that, as it does by default.
    pub fn bring_pilots(&mut self, now: u64, pilots: bool) {
        let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{SET}");
        let containers = containers(&if pilots { image(0) } else { PLAIN.to_owned() });
        let sidecars = if pilots { sidecar(0) } else { Value::Null };
        let body = json!({"spec": {
            "updateStrategy": {"type": "RollingUpdate"},
            "minReadySeconds": 20,
            "template": {"spec": {"containers": containers, "initContainers": sidecars}},
        }});
        let request = Request::patch("user", &path, crate::kubernetes::PatchKind::Merge, body);
        self.api.handle(time(now), request);
    }

    /// The version of the set's template.
    pub fn template(&self) -> u32 {
        self.object(KindId::STATEFUL_SETS, SET).map_or(0, |set| version_of(&set["spec"]["template"]["spec"]))
    }

    /// Whether no database can serve in a pod of the set's template.
    pub fn is_broken(&self) -> bool {
        matches!(self.template(), NO_IMAGE | CRASHES | HANGS)
    }

    /// A pod that was made from another template than the set has now.
    pub fn outdated(&self) -> Option<PilotName> {
        let set = self.object(KindId::STATEFUL_SETS, SET)?;
        let wanted = set["status"]["updateRevision"].as_str()?;
        // The pilot's image is changed in place, and the pod stays of the revision it was made from.
        let database = |spec: &Value| spec["containers"][0]["image"].clone();
        let image = database(&set["spec"]["template"]["spec"]);
        let outdated = |pod: &&Arc<Value>| {
            pod["metadata"]["labels"]["controller-revision-hash"] != wanted && database(&pod["spec"]) != image
                || self.is_for_another_zone(pod)
        };
        let pod = self.api.store().list(KindId::PODS, Some(NAMESPACE)).find(outdated)?;
        PilotName::parse(pod["metadata"]["name"].as_str()?).ok()
    }

    /// The revision of the template that the set has now.
    pub(crate) fn revision_of_template(&self) -> Value {
        self.object(KindId::STATEFUL_SETS, SET).map_or(Value::Null, |set| set["status"]["updateRevision"].clone())
    }

    /// Whose data the claim of this pod says that it holds.
    pub(crate) fn marked_with(&self, pod: &PilotName) -> Option<String> {
        let claim = self.object(KindId::CLAIMS, &claim_name(pod))?;
        claim["metadata"]["annotations"][IDENTITY].as_str().map(str::to_owned)
    }

    /// What somebody has made by hand under a name of the set's he takes away again.
    pub(crate) fn delete_foreign_pods(&mut self, now: u64) {
        let by_hand = |pod: &&Arc<Value>| pod["metadata"]["labels"]["app"] == BY_HAND;
        let pods = self.api.store().list(KindId::PODS, Some(NAMESPACE)).filter(by_hand);
        let names: Vec<String> = pods.filter_map(|pod| pod["metadata"]["name"].as_str().map(str::to_owned)).collect();
        for name in names {
            self.delete_pod(now, &name);
        }
    }

    /// Whether this pod was made from the template that the set has now.
    pub(crate) fn is_of_present_template(&self, name: &PilotName) -> bool {
        let revision = |set: &Arc<Value>| set["status"]["updateRevision"].clone();
        let wanted = self.object(KindId::STATEFUL_SETS, name.set()).as_ref().map(revision);
        let pod = self.object(KindId::PODS, name.as_str());
        pod.is_some_and(|pod| Some(&pod["metadata"]["labels"]["controller-revision-hash"]) == wanted.as_ref())
    }

    /// The value of a pod's label.
    pub fn pod_label(&self, pod: &str, key: &str) -> Option<String> {
        let pod = self.object(KindId::PODS, pod)?;
        pod["metadata"]["labels"][key].as_str().map(str::to_owned)
    }

    /// Somebody deletes the Lease.
    pub fn delete_lease(&mut self, now: u64) {
        let name = format!("{SET}-pilots");
        let _gone = self.api.delete(time(now), "user", KindId::LEASES, NAMESPACE, &name, &DeleteOptions::default());
    }

    /// Somebody deletes the record.
    pub fn delete_record(&mut self, now: u64) {
        let name = format!("{SET}-pilots");
        let _gone =
            self.api.delete(time(now), "user", KindId::CONFIG_MAPS, NAMESPACE, &name, &DeleteOptions::default());
    }

    /// Somebody empties the Lease: no holder, no annotations, no times.
    pub fn empty_lease(&mut self, now: u64) {
        if let Some(lease) = self.object(KindId::LEASES, &format!("{SET}-pilots")) {
            let mut lease = Value::clone(&lease);
            lease["spec"] = json!({});
            lease["metadata"]["annotations"] = json!({});
            let _changed_meanwhile = self.api.update(time(now), "user", KindId::LEASES, lease);
        }
    }

    /// A person annotates a claim.
    pub fn annotate_claim(&mut self, now: u64, claim: &str, key: &str, value: &str) {
        if let Some(object) = self.api.store().get(KindId::CLAIMS, NAMESPACE, claim) {
            let mut object = Value::clone(object);
            object["metadata"]["annotations"][key] = json!(value);
            let _changed_meanwhile = self.api.update(time(now), "user", KindId::CLAIMS, object);
        }
    }

    /// Somebody takes every annotation off the set, its pods and its claims.
    pub fn strip(&mut self, now: u64) {
        for kind in [KindId::STATEFUL_SETS, KindId::PODS, KindId::CLAIMS] {
            let objects: Vec<Arc<Value>> = self.api.store().list(kind, Some(NAMESPACE)).cloned().collect();
            for object in objects {
                let mut object = Value::clone(&object);
                object["metadata"]["annotations"] = json!({});
                let _changed_meanwhile = self.api.update(time(now), "user", kind, object);
            }
        }
    }

    /// A user deletes everything of the set, claims included.
    pub fn delete_all(&mut self, now: u64) {
        let options = DeleteOptions::default();
        let pilots = format!("{SET}-pilots");
        let _gone = self.api.delete(time(now), "user", KindId::STATEFUL_SETS, NAMESPACE, SET, &options);
        let _gone = self.api.delete(time(now), "user", KindId::LEASES, NAMESPACE, &pilots, &options);
        let _gone = self.api.delete(time(now), "user", KindId::CONFIG_MAPS, NAMESPACE, &pilots, &options);
        let claims: Vec<String> = self
            .api
            .store()
            .list(KindId::CLAIMS, Some(NAMESPACE))
            .filter_map(|c| c["metadata"]["name"].as_str().map(str::to_owned))
            .collect();
        for claim in claims {
            let _gone = self.api.delete(time(now), "user", KindId::CLAIMS, NAMESPACE, &claim, &options);
        }
    }

    /// The size the set is told to have; nothing where there is no set.
    pub fn replicas(&self) -> Option<u32> {
        let set = self.object(KindId::STATEFUL_SETS, SET)?;
        u32::try_from(set["spec"]["replicas"].as_u64().unwrap_or(1)).ok()
    }

    /// How many pods whoever set the size last wants; a coordinator may keep more until members have left.
    pub fn wanted(&self) -> Option<u32> {
        let set = self.object(KindId::STATEFUL_SETS, SET)?;
        Some(Size::wanted(noted(&set).ok()?, self.replicas()?))
    }

    /// The record as it stands.
    pub fn record(&self) -> Option<Arc<ClusterState>> {
        let map = self.object(KindId::CONFIG_MAPS, &format!("{SET}-pilots"))?;
        match &self.read {
            Some((of, record)) if Arc::ptr_eq(of, &map) => record.clone(),
            Some(_) | None => record_in(&map),
        }
    }

    /// Many ask for the record, and few change it.
    fn read_record(&mut self) {
        let Some(map) = self.object(KindId::CONFIG_MAPS, &format!("{SET}-pilots")) else {
            self.read = None;
            return;
        };
        if !self.read.as_ref().is_some_and(|(of, _)| Arc::ptr_eq(of, &map)) {
            let record = record_in(&map);
            self.read = Some((map, record));
        }
    }

    /// The Lease as it stands.
    pub fn lease(&self) -> Option<LeaseSeen> {
        let lease = self.object(KindId::LEASES, &format!("{SET}-pilots"))?;
        Some(LeaseSeen {
            uid: lease["metadata"]["uid"].as_str()?.to_owned(),
            holder: lease["spec"]["holderIdentity"].as_str().unwrap_or_default().to_owned(),
            epoch: stamp(&lease),
        })
    }

    /// The uid and stamp of the object that a request is about.
    pub fn target(&self, path: &str) -> Option<(String, u64)> {
        let object = path.trim_end_matches("/scale").trim_end_matches("/eviction").trim_end_matches("/resize");
        let name = object.rsplit('/').next()?;
        let kind = [
            ("/statefulsets/", KindId::STATEFUL_SETS),
            ("/configmaps/", KindId::CONFIG_MAPS),
            ("/persistentvolumeclaims/", KindId::CLAIMS),
            ("/leases/", KindId::LEASES),
            ("/pods/", KindId::PODS),
        ]
        .into_iter()
        .find(|(part, _)| path.contains(part))?
        .1;
        let object = self.object(kind, name)?;
        Some((object["metadata"]["uid"].as_str()?.to_owned(), stamp(&object)))
    }

    pub(crate) fn object(&self, kind: KindId, name: &str) -> Option<Arc<Value>> {
        self.api.get(kind, NAMESPACE, name).cloned()
    }
}

fn record_in(map: &Value) -> Option<Arc<ClusterState>> {
    ClusterState::decode(map["data"][ClusterState::KEY].as_str()?).ok().map(Arc::new)
}

fn stamp(object: &Value) -> u64 {
    object["metadata"]["annotations"][EPOCH].as_str().and_then(|s| s.parse().ok()).unwrap_or(0)
}
