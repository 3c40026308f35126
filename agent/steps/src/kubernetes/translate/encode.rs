//! Calls into HTTP.

use super::pods::POD_NAME;
use super::{CLUSTER, EPOCH, HttpCall, IDENTITY, MANAGER, Names, PILOT_IMAGE, RETIRED, WANTED_SIZE, unreadable};
use crate::kubernetes::call::{Call, EventContent, Failure, LeaseContent};
use bootstrap::cluster;
use bootstrap::database::Profile;
use bootstrap::pod::PILOT;
use policies::world::{DocumentStatus, Kept, Owned, Question, ResourceVersion, Target};
use protocol::id::Uid;
use protocol::primary::{ROLE_LABEL, RoleLabel};
use protocol::record::ClusterState;
use serde_json::{Value, json};

const JSON: &str = "application/json";
const MERGE: &str = "application/merge-patch+json";
const APPLY: &str = "application/apply-patch+yaml";
/// Merges lists by the names of their items: other containers stay as they are.
const MERGE_BY_NAME: &str = "application/strategic-merge-patch+json";
/// The API server rejects an Event whose note has more bytes than this.
const NOTE_LIMIT: usize = 1024;

fn get(path: String) -> HttpCall {
    HttpCall { method: "GET", path, content_type: JSON, body: None }
}

fn send(method: &'static str, path: String, content_type: &'static str, body: Value) -> HttpCall {
    HttpCall { method, path, content_type, body: Some(body) }
}

/// The HTTP request of a call. `wall` is the wall clock as RFC 3339 with microseconds: for people, in no decision.
///
/// # Errors
/// When the record cannot be written as JSON.
pub fn encode(profile: &Profile, names: &Names, call: &Call, wall: &str) -> Result<HttpCall, Failure> {
    let ns = &names.namespace;
    let core = |kind: &str| format!("/api/v1/namespaces/{ns}/{kind}");
    let leases = format!("/apis/coordination.k8s.io/v1/namespaces/{ns}/leases");
    let sets = format!("/apis/apps/v1/namespaces/{ns}/statefulsets");
    let set = |name: &str| format!("{sets}/{name}");
    let pod_path = |pod: &Target| format!("{}/{}", core("pods"), pod.name());
    let path_of = |owned: &Owned| match owned {
        Owned::Rack(name) => set(name),
        Owned::Service(name) => format!("{}/{name}", core("services")),
        Owned::Claim(name) => format!("{}/{name}", core("persistentvolumeclaims")),
        Owned::Budget(name) => format!("/apis/policy/v1/namespaces/{ns}/poddisruptionbudgets/{name}"),
    };
    Ok(match call {
        Call::GetLease => get(format!("{leases}/{}", names.lease())),
        Call::CreateLease(content) => send("POST", leases, JSON, lease_body(names, content, None, wall)),
        Call::ReplaceLease { uid, version, content } => send(
            "PUT",
            format!("{leases}/{}", names.lease()),
            JSON,
            lease_body(names, content, Some((uid, version)), wall),
        ),
        Call::GetRecord => get(format!("{}/{}", core("configmaps"), names.record())),
        Call::CreateRecord(record) => send("POST", core("configmaps"), JSON, record_body(names, record, None)?),
        Call::ReplaceRecord(target, record) => send(
            "PUT",
            format!("{}/{}", core("configmaps"), target.name()),
            JSON,
            record_body(names, record, Some(target))?,
        ),
        Call::GetSet => get(set(&names.set)),
        Call::ListSets => get(sets),
        Call::GetOwned(owned) => get(path_of(owned)),
        Call::Make(Owned::Rack(_), object) => send("POST", sets, JSON, object.clone()),
        // Unlike a POST it names its object, so that a Role can allow just that one. Not forced: it overwrites nobody's fields.
        Call::Make(owned @ (Owned::Service(_) | Owned::Budget(_) | Owned::Claim(_)), object) => {
            send("PATCH", format!("{}?fieldManager={MANAGER}", path_of(owned)), APPLY, object.clone())
        }
        Call::Correct(owned, target, patch) => {
            let mut patch = patch.clone();
            patch["metadata"]["uid"] = json!(target.uid());
            patch["metadata"]["resourceVersion"] = json!(target.version().0);
            send("PATCH", path_of(owned), MERGE, patch)
        }
        Call::GetRevision(name) => get(format!("/apis/apps/v1/namespaces/{ns}/controllerrevisions/{name}")),
        Call::StampSet(target) => send("PATCH", set(target.name()), MERGE, json!({ "metadata": guard(target, &[]) })),
        Call::Scale(target, size) => {
            let metadata = guard(target, &[(WANTED_SIZE, size.annotation())]);
            send("PATCH", set(target.name()), MERGE, json!({ "metadata": metadata, "spec": { "replicas": size.now } }))
        }
        // A namespace may be full of others', those of jobs that are done among them.
        Call::ListPods => get(format!("{}?labelSelector={POD_NAME}", core("pods"))),
        Call::ListClaims => get(core("persistentvolumeclaims")),
        Call::MarkClaim(target, marks) => {
            let identity = marks.identity.as_ref().map(|i| i.as_str().to_owned());
            let retired = marks.retired.then(|| "true".to_owned());
            let marks = [(CLUSTER, Some(marks.cluster.as_str().to_owned())), (IDENTITY, identity), (RETIRED, retired)];
            send(
                "PATCH",
                format!("{}/{}", core("persistentvolumeclaims"), target.name()),
                MERGE,
                json!({ "metadata": guard(target, &marks) }),
            )
        }
        Call::StampPod(pod) => send("PATCH", pod_path(pod), MERGE, json!({ "metadata": guard(pod, &[]) })),
        Call::LabelPod { pod, label } => {
            let mut metadata = guard(pod, &[]);
            metadata["labels"] = json!({ ROLE_LABEL: label.map(RoleLabel::as_str) });
            send("PATCH", pod_path(pod), MERGE, json!({ "metadata": metadata }))
        }
        Call::AnnotatePod { pod, name, value } => {
            send("PATCH", pod_path(pod), MERGE_BY_NAME, json!({ "metadata": guard(pod, &[(name, value.clone())]) }))
        }
        Call::ResizePod { pod, container, resources } => {
            let spec = json!({ "containers": [{ "name": container, "resources": resources.to_resources() }] });
            let body = json!({ "metadata": guard(pod, &[]), "spec": spec });
            send("PATCH", format!("{}/resize", pod_path(pod)), MERGE_BY_NAME, body)
        }
        Call::EvictPod(target) => send(
            "POST",
            format!("{}/eviction", pod_path(target)),
            JSON,
            json!({
                "apiVersion": "policy/v1",
                "kind": "Eviction",
                "metadata": { "name": target.name(), "namespace": ns },
                "deleteOptions": {
                    "preconditions": { "uid": target.uid(), "resourceVersion": target.version().0 },
                },
            }),
        ),
        Call::GiveImage { pod, image, native } => {
            let containers = if *native { "initContainers" } else { "containers" };
            let given = format!("{} {}", image.life.0, image.image);
            send(
                "PATCH",
                pod_path(pod),
                MERGE_BY_NAME,
                json!({
                    "metadata": guard(pod, &[(PILOT_IMAGE, Some(given))]),
                    "spec": { containers: [{ "name": PILOT, "image": image.image }] },
                }),
            )
        }
        Call::GetOwnPod => get(format!("{}/{}", core("pods"), names.pod)),
        Call::GetOwnClaim => get(format!("{}/{}", core("persistentvolumeclaims"), names.claim(&names.pod))),
        Call::GetDocument(Kept::Object) => get(document_path(profile, names)),
        Call::GetDocument(Kept::ConfigMap) => get(format!("{}/{}", core("configmaps"), names.document())),
        Call::TellDocument(kept, target, status) => {
            let read = json!({ "uid": target.uid(), "resourceVersion": target.version().0 });
            let status = status_body(profile, names, status, wall)?;
            match kept {
                Kept::Object => {
                    let body = json!({ "metadata": read, "status": status });
                    send("PATCH", format!("{}/status", document_path(profile, names)), MERGE, body)
                }
                Kept::ConfigMap => {
                    let text = serde_saphyr::to_string(&status);
                    let text = text.map_err(|error| unreadable(format!("cannot serialize the status: {error}")))?;
                    let body = json!({ "metadata": read, "data": { cluster::STATUS: text } });
                    send("PATCH", format!("{}/{}", core("configmaps"), names.document()), MERGE, body)
                }
            }
        }
        Call::ListPilots => get(pilots_path(names)),
        Call::GetOutside(Question::Volume(name)) => get(format!("/api/v1/persistentvolumes/{name}")),
        Call::GetOutside(Question::Node(name)) => get(format!("/api/v1/nodes/{name}")),
        Call::TellPilot { read, name, pod, status } => {
            let owner = json!({ "apiVersion": "v1", "kind": "Pod", "name": name, "uid": pod });
            let mut metadata = json!({ "ownerReferences": [owner] });
            match read {
                Some(target) => {
                    metadata["uid"] = json!(target.uid());
                    metadata["resourceVersion"] = json!(target.version().0);
                    let body = json!({ "metadata": metadata, "status": status });
                    send("PATCH", format!("{}/{name}", pilots_path(names)), MERGE, body)
                }
                None => {
                    metadata["name"] = json!(name);
                    metadata["namespace"] = json!(ns);
                    metadata["labels"] = labels(names);
                    let (api, kind) = (cluster::API_VERSION, "Pilot");
                    let body = json!({ "apiVersion": api, "kind": kind, "metadata": metadata, "status": status });
                    send("POST", pilots_path(names), JSON, body)
                }
            }
        }
        Call::PostEvent(event) => {
            send("POST", format!("/apis/events.k8s.io/v1/namespaces/{ns}/events"), JSON, event_body(names, event, wall))
        }
    })
}

fn pilots_path(names: &Names) -> String {
    format!("/apis/{}/namespaces/{}/{}", cluster::API_VERSION, names.namespace, cluster::PILOTS)
}

fn document_path(profile: &Profile, names: &Names) -> String {
    let Names { namespace, set, .. } = names;
    format!("/apis/{}/namespaces/{namespace}/{}/{set}", cluster::API_VERSION, profile.plural)
}

/// A status with what is the same all the time, and with this moment where a condition has changed.
fn status_body(profile: &Profile, names: &Names, status: &DocumentStatus, wall: &str) -> Result<Value, Failure> {
    let mut body = serde_json::to_value(status).map_err(|e| unreadable(format!("cannot serialize the status: {e}")))?;
    body["selector"] = json!(profile.labels(&names.set).selector_text());
    for condition in body["conditions"].as_array_mut().into_iter().flatten() {
        if condition["lastTransitionTime"].is_null() {
            condition["lastTransitionTime"] = json!(wall);
        }
    }
    Ok(body)
}

/// Metadata of a merge patch that only lands on what was read: uid, version, the epoch, and these annotations.
fn guard(target: &Target, annotations: &[(&str, Option<String>)]) -> Value {
    let mut map = serde_json::Map::new();
    map.insert(EPOCH.to_owned(), json!(target.epoch().to_string()));
    for (key, value) in annotations {
        map.insert((*key).to_owned(), json!(value));
    }
    json!({ "uid": target.uid(), "resourceVersion": target.version().0, "annotations": map })
}

fn lease_body(names: &Names, content: &LeaseContent, read: Option<(&Uid, &ResourceVersion)>, wall: &str) -> Value {
    let mut annotations = serde_json::Map::new();
    annotations.insert(EPOCH.to_owned(), json!(content.epoch.to_string()));
    if let Some(cluster) = &content.cluster {
        annotations.insert(CLUSTER.to_owned(), json!(cluster));
    }
    let mut metadata = json!({
        "name": names.lease(),
        "namespace": names.namespace,
        "labels": labels(names),
        "annotations": annotations,
    });
    if let Some((uid, version)) = read {
        metadata["uid"] = json!(uid);
        metadata["resourceVersion"] = json!(version.0);
    }
    let seconds = content.duration.0.div_ceil(1000).max(1);
    let holder = content.holder.as_ref().map(ToString::to_string).unwrap_or_default();
    json!({
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": metadata,
        "spec": {
            "holderIdentity": holder,
            "leaseDurationSeconds": seconds,
            "leaseTransitions": content.transitions,
            "renewTime": wall,
        },
    })
}

fn labels(names: &Names) -> Value {
    json!({ "app.kubernetes.io/managed-by": "pilotmesh", "pilotmesh.io/set": names.set })
}

fn record_body(names: &Names, record: &ClusterState, target: Option<&Target>) -> Result<Value, Failure> {
    let text = record.encode().map_err(|e| unreadable(format!("cannot serialize the cluster state: {e}")))?;
    let mut metadata = json!({
        "name": names.record(),
        "namespace": names.namespace,
        "labels": labels(names),
        "annotations": { EPOCH: record.epoch.to_string(), CLUSTER: record.cluster },
    });
    if let Some(target) = target {
        metadata["uid"] = json!(target.uid());
        metadata["resourceVersion"] = json!(target.version().0);
    }
    Ok(json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": { ClusterState::KEY: text } }))
}

fn event_body(names: &Names, event: &EventContent, wall: &str) -> Value {
    let note = &event.note[..event.note.floor_char_boundary(NOTE_LIMIT)];
    let mut body = json!({
        "apiVersion": "events.k8s.io/v1",
        "kind": "Event",
        "metadata": { "name": format!("{}.{}", names.set, event.unique), "namespace": names.namespace },
        "eventTime": wall,
        "reportingController": MANAGER,
        "reportingInstance": names.pod,
        "action": event.reason,
        "reason": event.reason,
        "type": if event.warning { "Warning" } else { "Normal" },
        "note": note,
        "regarding": {
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            "name": names.set,
            "namespace": names.namespace,
        },
    });
    if let Some(set) = &event.set {
        body["regarding"]["uid"] = json!(set);
    }
    body
}
