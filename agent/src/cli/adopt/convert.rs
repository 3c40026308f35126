//! Turns a workload into a StatefulSet that `pilot inject --adopt` accepts, and injects it.

use super::database::{self, Tasks};
use super::object::{
    CLAIM, CONFIG_MAP, DEPLOYMENT, Objects, POD, SECRET, SERVICE, SET, container, is_own_pod, manifest, only, push,
    remove, replicas, template, text,
};
use super::refusal::Refusal;
use super::services;
use crate::cli::cluster::objects::{items, name_of};
use bootstrap::access::Generated;
use bootstrap::inject::survey::{self, Survey};
use bootstrap::inject::{Companions, Options, inject_file};
use bootstrap::manifest::{Map, read};
use serde_json::{Value, json};

const SOURCE: &str = "the workload";
/// The other members need this long to see that a restarted one is back, in seconds.
pub(super) const SETTLE: u64 = 20;
/// The account of the generated login. An undo drops it, so it must not be a name that a user would choose.
pub(super) const LOGIN: &str = "pilotmesh_pilot";
const KEY_VOLUME: &str = "member-key";
const KEY_AT: &str = "/etc/member-key";

/// The user's flags, and the random values that a plan may need.
pub(super) struct Request {
    pub(super) options: Options,
    pub(super) password: String,
    pub(super) member_key: String,
}

pub(super) struct Converted {
    pub(super) survey: Survey,
    pub(super) tasks: Option<&'static Tasks>,
    /// The StatefulSet with pilots.
    pub(super) set: Value,
    /// The objects to create beside it, and the user's Services as they will be.
    pub(super) others: Vec<Value>,
    pub(super) notes: Vec<String>,
}

fn documents(objects: &[Value]) -> String {
    Vec::from_iter(objects.iter().map(|object| format!("{object:#}\n"))).join("---\n")
}

pub(super) fn trees(objects: &[Value]) -> Result<Vec<Map>, Refusal> {
    let read = read::objects(&documents(objects), SOURCE).map_err(|found| Refusal::Injection(found.faults))?;
    Ok(read.into_iter().filter_map(|document| document.object).collect())
}

/// Finds the database, as if each of the workload's PVCs came from a claim template.
pub(super) fn survey(workload: &Value, seen: &Objects, request: &Request) -> Result<Survey, Refusal> {
    let mut objects = referable(seen).0;
    objects.push(stateful_set(workload, seen, None));
    let mut trees = trees(&objects)?;
    let set = trees.pop().unwrap_or_default();
    survey::survey(&set, &Vec::from_iter(&trees), &request.options).map_err(Refusal::Injection)
}

pub(super) fn convert(
    workload: &Value,
    survey: Survey,
    seen: &Objects,
    request: &Request,
) -> Result<Converted, Refusal> {
    let name = name_of(workload);
    let tasks = database::tasks(&survey);
    let mut set = stateful_set(workload, seen, Some(&survey.claim));
    let mut input = referable(seen);
    input.0.extend(peers(workload, &survey, seen));
    let mut notes = services::prepare(&mut set, &survey, &mut input);

    let mut options = Options { set: Some(name.to_owned()), ..request.options.clone() };
    let mut others = Vec::new();
    if survey.needs.login && options.credentials.is_none() {
        let login = Generated::PilotLogin.name(name);
        others.push(secret(&login, &json!({ "username": LOGIN, "password": request.password })));
        options.credentials = Some(login);
    }
    let member_key = survey.needs.member_key.then(|| Generated::MemberKey.name(name));
    others.extend(member_key.iter().map(|name| secret(name, &json!({ "key": request.member_key }))));
    if let Some(replication) = tasks.and_then(|tasks| tasks.replication.as_ref()) {
        enable_replication(&mut set, &survey, replication, member_key.as_deref());
        notes.push(replication.note.to_owned());
    }

    options.companions = Companions::All;
    options.is_applied = true;
    input.0.push(set);
    let injected = inject_file(&documents(&input.0), SOURCE, &options);
    let injected = injected.map_err(|found| Refusal::Injection(found.faults))?;
    notes.extend(injected.notes);
    let result = Objects(injected.objects.iter().map(|object| json!(object)).collect());
    let set = result.get(SET, name).cloned().unwrap_or_default();
    let is_new = |object: &Value| input.get(text(&object["kind"]), name_of(object)).is_none();
    others.extend(result.0.into_iter().filter(|object| is_new(object) || object["kind"] == SERVICE));
    Ok(Converted { survey, tasks, set, others, notes })
}

fn secret(name: &str, entries: &Value) -> Value {
    json!({ "apiVersion": "v1", "kind": SECRET, "metadata": { "name": name }, "stringData": entries })
}

/// The objects that an injection may look up.
fn referable(seen: &Objects) -> Objects {
    let kinds = [SERVICE, CONFIG_MAP, SECRET, "NetworkPolicy", "PodDisruptionBudget"];
    Objects(kinds.into_iter().flat_map(|kind| seen.all(kind)).map(manifest).collect())
}

/// The other workloads with the same image, which may be part of the same cluster.
fn peers(workload: &Value, survey: &Survey, seen: &Objects) -> Vec<Value> {
    let repository = |container: &Value| {
        let name = text(&container["image"]).rsplit('/').next().unwrap_or_default();
        name.split([':', '@']).next().map(str::to_owned)
    };
    let own = repository(container(workload, &survey.container));
    let has_image = |other: &&Value| items(&template(other)["spec"]["containers"]).any(|its| repository(its) == own);
    let others = seen.all(SET).chain(seen.all(DEPLOYMENT)).filter(|other| name_of(other) != name_of(workload));
    others.filter(has_image).map(manifest).collect()
}

/// The workload as a StatefulSet, with a claim template in place of this volume's PVC, or else of every PVC.
fn stateful_set(workload: &Value, seen: &Objects, data: Option<&str>) -> Value {
    let mut set = manifest(workload);
    set["apiVersion"] = json!("apps/v1");
    set["kind"] = json!(SET);
    let spec = &mut set["spec"];
    remove(spec, "", &["strategy", "progressDeadlineSeconds", "paused"]);
    spec["replicas"] = json!(replicas(workload));
    spec["podManagementPolicy"] = json!("Parallel");
    spec["updateStrategy"] = json!({ "type": "OnDelete" });
    if replicas(workload) > 1 {
        spec["minReadySeconds"] = json!(spec["minReadySeconds"].as_u64().unwrap_or_default().max(SETTLE));
    }
    let mut templates =
        Vec::from_iter(items(&spec["volumeClaimTemplates"]).map(|own| only(own, &["metadata", "spec"])));
    let mut volumes = Vec::new();
    for volume in items(&template(workload)["spec"]["volumes"]) {
        let is_data = data.is_none_or(|data| volume["name"] == data);
        let has_template = templates.iter().any(|own| volume["name"] == name_of(own));
        match volume["persistentVolumeClaim"]["claimName"].as_str() {
            Some(claim) if is_data && !has_template => {
                let spec = claim_spec(seen.get(CLAIM, claim).unwrap_or(&Value::Null));
                templates.push(json!({ "metadata": { "name": volume["name"] }, "spec": spec }));
            }
            Some(_) | None => volumes.push(volume.clone()),
        }
    }
    // The pod may have these from the default ServiceAccount, which the pilots' own replaces.
    if let Some(pod) = seen.all(POD).find(|pod| is_own_pod(workload, pod))
        && let Some(secrets) = pod["spec"].get("imagePullSecrets")
    {
        spec["template"]["spec"]["imagePullSecrets"] = secrets.clone();
    }
    spec["volumeClaimTemplates"] = json!(templates);
    spec["template"]["spec"]["volumes"] = json!(volumes);
    set
}

/// The spec of an empty PVC like this one.
pub(super) fn claim_spec(claim: &Value) -> Value {
    only(&claim["spec"], &["accessModes", "resources", "storageClassName", "volumeMode", "volumeAttributesClassName"])
}

fn enable_replication(set: &mut Value, survey: &Survey, replication: &database::Replication, key: Option<&str>) {
    let domain = format!("{}.{}.svc", text(&set["spec"]["serviceName"]), text(&set["metadata"]["namespace"]));
    set["metadata"]["annotations"]["pilotmesh.io/member-domain"] = json!(domain);
    let name = name_of(set).to_owned();
    let pod = &mut set["spec"]["template"]["spec"];
    if let Some(secret) = key {
        push(
            &mut pod["volumes"],
            json!({ "name": KEY_VOLUME, "secret": { "secretName": secret, "defaultMode": 0o440 } }),
        );
    }
    let mut containers = pod["containers"].as_array_mut().into_iter().flatten();
    let Some(server) = containers.find(|container| container["name"] == survey.container) else { return };
    push(&mut server["args"], json!(format!("{}={name}", replication.name_flag)));
    if key.is_some() {
        push(&mut server["args"], json!(format!("{}={KEY_AT}/key", replication.key_flag)));
        push(&mut server["volumeMounts"], json!({ "name": KEY_VOLUME, "mountPath": KEY_AT, "readOnly": true }));
    }
}
