//! What the API shows of a pod, or of a template of pods.

use super::{PILOT_IMAGE, annotation, object, resize};
use crate::kubernetes::call::Failure;
use bootstrap::pod::{PILOT, RESTARTED};
use policies::world::amounts::{MEMORY_LOWERED, RESIZE, Resize};
use policies::world::{GivenImage, PodFacts, SidecarFacts, Template};
use protocol::id::Generation;
use protocol::primary::{ROLE_LABEL, RoleLabel};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The label by which a StatefulSet names each of its pods.
pub(super) const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";

/// Whether the StatefulSet of this name controls the pod, or made it and was deleted without it since (`--cascade=orphan`): the next set of
/// the name takes it back, unless it is ending.
pub(super) fn is_made_by(pod: &Value, set: &str) -> bool {
    let meta = &pod["metadata"];
    let mut owners = meta["ownerReferences"].as_array().into_iter().flatten();
    match owners.find(|owner| owner["controller"] == true) {
        Some(owner) => owner["kind"] == "StatefulSet" && owner["name"] == set,
        None => meta["labels"][POD_NAME].is_string() && meta["labels"][POD_NAME] == meta["name"],
    }
}

/// The facts of a pod.
///
/// # Errors
/// If its metadata is malformed.
pub fn pod(body: &Value) -> Result<PodFacts, Failure> {
    let mut conditions = body["status"]["conditions"].as_array().into_iter().flatten();
    let ready = conditions.find(|condition| condition["type"] == "Ready");
    let role = &body["metadata"]["labels"][ROLE_LABEL];
    Ok(PodFacts {
        object: object(body)?,
        terminating: body["metadata"]["deletionTimestamp"].is_string(),
        revision: body["metadata"]["labels"]["controller-revision-hash"].as_str().map(str::to_owned),
        template: template(body),
        sidecar: sidecar(body),
        pending: body["status"]["phase"] == "Pending",
        untouched: untouched(&body["status"]),
        stuck: stuck(&body["status"]),
        ready: ready.map(|condition| condition["status"] == "True"),
        role: [RoleLabel::Primary, RoleLabel::Replica].into_iter().find(|label| role == label.as_str()),
        container: resize::container(body).unwrap_or_default(),
        resize: annotation(body, RESIZE).and_then(Resize::parse),
        memory_lowered: annotation(body, MEMORY_LOWERED).is_some(),
    })
}

/// The longest message of Kubernetes that is passed on, in characters.
const LONGEST_MESSAGE: usize = 200;

/// Why a pod does not come up. What changes from one try to the next, as the length of a pause, is left out.
pub(super) fn stuck(status: &Value) -> Option<String> {
    let items = |list: &str| status[list].as_array().into_iter().flatten();
    let short = |text: &Value| text.as_str().unwrap_or_default().chars().take(LONGEST_MESSAGE).collect::<String>();
    let unscheduled =
        |c: &&Value| c["type"] == "PodScheduled" && c["status"] == "False" && c["reason"] == "Unschedulable";
    if let Some(condition) = items("conditions").find(unscheduled) {
        return Some(format!("the pod is unschedulable: {}", short(&condition["message"])));
    }
    let mut containers = items("initContainerStatuses").chain(items("containerStatuses"));
    containers.find_map(|container| {
        let (name, waiting) = (container["name"].as_str()?, &container["state"]["waiting"]);
        // The kubelet shows a sidecar as terminated during most of its back-off.
        if name == PILOT && container["state"]["terminated"]["message"].is_string() {
            return Some(format!("container {name} has failed{}", last_words(container)));
        }
        match waiting["reason"].as_str()? {
            "ErrImagePull" | "ImagePullBackOff" | "InvalidImageName" | "ErrImageNeverPull" | "ErrImageInspect" => {
                Some(format!("cannot pull image {} for container {name}", short(&container["image"])))
            }
            "CreateContainerConfigError" | "CreateContainerError" | "RunContainerError" => {
                Some(format!("cannot create container {name}: {}", short(&waiting["message"])))
            }
            "CrashLoopBackOff" if name == PILOT => {
                Some(format!("container {name} is in CrashLoopBackOff{}", last_words(container)))
            }
            // Another container's termination message can be the end of a server's log.
            "CrashLoopBackOff" => Some(format!("container {name} is in CrashLoopBackOff")),
            _ => None,
        }
    })
}

/// A colon and the termination message of a container's last run, if it has left one.
fn last_words(container: &Value) -> String {
    const LONGEST: usize = 500;
    let message = |state: &str| container[state]["terminated"]["message"].as_str();
    let Some(message) = message("state").or_else(|| message("lastState")) else { return String::new() };
    let words = message.split_whitespace().collect::<Vec<_>>().join(" ");
    format!(": {}", words.chars().take(LONGEST).collect::<String>())
}

/// Whether the kubelet has started none of the containers yet. Sidecars are init containers and have a list of their own.
fn untouched(status: &Value) -> bool {
    let never_started = |container: &Value| {
        container["restartCount"].as_u64().unwrap_or(0) == 0
            && container["lastState"].as_object().is_none_or(serde_json::Map::is_empty)
            && ["running", "terminated"].iter().all(|state| container["state"].get(state).is_none_or(Value::is_null))
    };
    status["phase"] == "Pending" && status["containerStatuses"].as_array().into_iter().flatten().all(never_started)
}

/// Where admission mounts the token of the service account, in pods and not in their template.
pub(super) const TOKEN: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The annotation in which admission tells what a LimitRange gave: `cpu, memory request for container database; ...`.
pub(super) const LIMIT_RANGER: &str = "kubernetes.io/limit-ranger";

fn parts(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// All that a template says of its pods but for their containers, as one number a piece: a pod that was made from it has each of them,
/// beside what admission and the set's controller added.
fn pieces(pod: &Value) -> BTreeSet<u64> {
    let mut pieces = BTreeSet::new();
    let mut piece = |path: [&str; 2], value: &Value| {
        // The number is compared within one process only.
        let mut hasher = DefaultHasher::new();
        (path, value).hash(&mut hasher);
        pieces.insert(hasher.finish());
    };
    for kind in ["labels", "annotations"] {
        for (key, value) in parts(&pod["metadata"][kind]).filter(|(key, _)| *key != RESTARTED) {
            piece([kind, key], value);
        }
    }
    for (field, value) in
        parts(&pod["spec"]).filter(|(field, _)| !["containers", "initContainers"].contains(&&***field))
    {
        match value {
            Value::Array(items) => items.iter().for_each(|item| piece([field, ""], item)),
            Value::Object(fields) => fields.iter().for_each(|(key, value)| piece([field, key], value)),
            Value::Null => {}
            Value::Bool(_) | Value::Number(_) | Value::String(_) => piece([field, ""], value),
        }
    }
    pieces
}

/// What a restart can change, of a pod or of a template of pods.
pub(super) fn template(pod: &Value) -> Template {
    let ranged = annotation(pod, LIMIT_RANGER).unwrap_or_default();
    let resizable = resize::resizable(pod);
    let mut containers = BTreeMap::new();
    let mut amounts = None;
    for found in pod["spec"]["containers"].as_array().into_iter().flatten() {
        let Some(name) = found["name"].as_str() else { continue };
        let is_resizable = resizable.is_some_and(|database| database["name"] == name);
        let (digest, resources) = container(found, ranged, is_resizable);
        containers.insert(name.to_owned(), digest);
        if is_resizable {
            amounts = Some(resize::amounts(&resources));
        }
    }
    Template {
        containers,
        restarted: annotation(pod, RESTARTED).map(str::to_owned),
        pieces: pieces(pod),
        amounts,
        pilot: None,
    }
}

/// The template of a ControllerRevision. It also has the pilot's image, which admission may have renamed in the pods.
pub fn revision(made: &Value) -> Template {
    Template { pilot: sidecar(made).map(|pilot| pilot.image), ..template(made) }
}

/// What a kubelet says of a container before it has tried to start it.
const BEGINS: [&str; 2] = ["PodInitializing", "ContainerCreating"];

/// The pilot's container of a pod, or of a template of pods.
pub(super) fn sidecar(pod: &Value) -> Option<SidecarFacts> {
    let called_pilot = |of: &Value| of["name"] == PILOT;
    let (native, statuses, container) =
        [("initContainers", true, "initContainerStatuses"), ("containers", false, "containerStatuses")]
            .into_iter()
            .find_map(|(list, native, statuses)| {
                let container = pod["spec"][list].as_array()?.iter().find(|c| called_pilot(c))?;
                Some((native, statuses, container))
            })?;
    let statuses = pod["status"][statuses].as_array();
    let status = statuses.into_iter().flatten().find(|status| called_pilot(status)).unwrap_or(&Value::Null);
    // Whose containers are being made waits for nothing of its own.
    let waits = status["state"]["waiting"]["reason"].as_str().filter(|why| !BEGINS.contains(why));
    let ended = status["state"]["terminated"].is_object().then(|| "Terminated".to_owned());
    let given = annotation(pod, PILOT_IMAGE).and_then(|text| text.split_once(' '));
    Some(SidecarFacts {
        image: container["image"].as_str()?.to_owned(),
        native,
        given: given.and_then(|(life, image)| {
            Some(GivenImage { image: image.to_owned(), life: Generation(life.parse().ok()?) })
        }),
        waits: waits.map(str::to_owned).or(ended).map(|reason| with_cause(reason, status)),
    })
}

/// Adds the kubelet's explanation to the reason why a container does not run.
fn with_cause(reason: String, status: &Value) -> String {
    const LONGEST: usize = 200;
    // The message of a crash loop only states the back-off.
    let state = if reason == "CrashLoopBackOff" { &status["lastState"] } else { &status["state"] };
    let exit = &state["terminated"];
    let mut parts = vec![reason];
    parts.extend(exit["reason"].as_str().map(str::to_owned));
    parts.extend(exit["exitCode"].as_i64().map(|code| format!("exit code {code}")));
    let message = exit["message"].as_str().or(state["waiting"]["message"].as_str());
    if let Some(line) = message.and_then(|message| message.trim().lines().next_back()) {
        parts.push(line.chars().take(LONGEST).collect());
    }
    parts.join(", ")
}

/// A digest of what a template says of a container. What the API server and its admission add to it in pods is left out: the mounted token,
/// requests where there is only a limit (`SetDefaults_Pod`), and what a LimitRange gives (`ranged`).
///
/// The CPU and memory of a resizable container are returned beside the digest.
fn container(container: &Value, ranged: &str, is_resizable: bool) -> (String, Value) {
    let mut resources = json!({});
    let name = container["name"].as_str().unwrap_or_default();
    let mut digest = Sha256::new();
    let mut say = |field: &str, value: &Value| digest.update(format!("{field}: {value}\n"));
    for (field, value) in parts(container) {
        match field.as_str() {
            "image" if name == PILOT => {}
            "volumeMounts" => {
                let mounts = value.as_array().into_iter().flatten();
                mounts.filter(|mount| mount["mountPath"] != TOKEN).for_each(|mount| say(field, mount));
            }
            "resources" => {
                let given = |kind: &str, resource: &str| {
                    let mut lists =
                        ranged.split([':', ';']).filter_map(|part| part.split_once(&format!(" {kind} for container ")));
                    lists.any(|(all, of)| of == name && all.split(',').any(|one| one.trim() == resource))
                };
                let (limits, requests) = (&value["limits"], &value["requests"]);
                let limits = || parts(limits).filter(|(resource, _)| !given("limit", resource));
                let requests = parts(requests).filter(|(resource, _)| !given("request", resource));
                let asked: BTreeMap<&String, &Value> = limits().chain(requests).collect();
                let limits = limits().map(|(resource, limit)| ("limit", resource, limit));
                let requests = asked.into_iter().map(|(resource, request)| ("request", resource, request));
                for (kind, resource, amount) in limits.chain(requests) {
                    if is_resizable && ["cpu", "memory"].contains(&resource.as_str()) {
                        resources[format!("{kind}s")][resource] = amount.clone();
                    } else {
                        say(&format!("{kind} {resource}"), amount);
                    }
                }
                say("claims", &value["claims"]);
            }
            _ => say(field, value),
        }
    }
    (digest.finalize().iter().take(8).map(|byte| format!("{byte:02x}")).collect(), resources)
}
