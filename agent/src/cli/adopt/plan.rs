//! The steps that adopt a workload, from its manifest and the objects around it.

use super::convert::{self, Converted, Request, claim_spec};
use super::decide::{RECLAIM_POLICY, RETAIN};
use super::journal::{Journal, SingleServer, Step};
use super::object::{
    CLAIM, DEPLOYMENT, Key, Objects, SECRET, SERVICE, SET, VOLUME, container, has_pilots, named, recreatable, replicas,
    template, text,
};
use super::refusal::Refusal;
use super::{services, task, warnings};
use crate::cli::cluster::objects::{items, name_of};
use bootstrap::inject::survey::Survey;
use bootstrap::names;
use bootstrap::profile::image::is_floating_image;
use serde_json::{Value, json};

pub(super) struct Plan {
    pub(super) journal: Journal,
    pub(super) converted: Converted,
}

pub(super) fn workload<'a>(name: &str, seen: &'a Objects) -> Result<&'a Value, Refusal> {
    seen.get(SET, name).or(seen.get(DEPLOYMENT, name)).ok_or_else(|| Refusal::NotFound(name.to_owned()))
}

/// `seen` may come from a file, so what only a running workload shows is checked elsewhere.
pub(super) fn plan(workload: &Value, seen: &Objects, request: &Request) -> Result<Plan, Refusal> {
    if has_pilots(workload) {
        return Err(Refusal::HasPilots(Key::of(workload)));
    }
    let survey = convert::survey(workload, seen, request)?;
    if workload["kind"] == DEPLOYMENT
        && let Some(obstacle) = survey.deployment_obstacle()
    {
        return Err(Refusal::Unconvertible(Key::of(workload), obstacle, survey.data_transfer));
    }
    if replicas(workload) > 1 && plain_claim(workload, &survey).is_some() {
        return Err(Refusal::SharedVolume(Key::of(workload), replicas(workload), survey.data_transfer));
    }
    if replicas(workload) > 1 && !survey.restarts_by_readiness {
        return Err(Refusal::ManualRestart(survey.profile.title));
    }
    let mut converted = convert::convert(workload, survey, seen, request)?;
    // Its remedy is a restart, so the injection must first have found the data on the PVC.
    let image = text(&container(workload, &converted.survey.container)["image"]);
    if is_floating_image(image) {
        return Err(Refusal::FloatingTag(image.to_owned()));
    }
    let journal = journal(workload, &converted, seen);
    if workload["kind"] == DEPLOYMENT
        && let Some(single) = &journal.single
        && single.reclaim_policy.is_none()
    {
        return Err(Refusal::SameClaim(single.claim.clone(), converted.survey.claim));
    }
    converted.notes.extend(warnings::of(&journal, &converted.set, seen));
    Ok(Plan { journal, converted })
}

/// The PVC with the data, unless it comes from a claim template, which outranks a volume of the same name.
fn plain_claim<'a>(workload: &'a Value, survey: &Survey) -> Option<&'a str> {
    if items(&workload["spec"]["volumeClaimTemplates"]).any(|template| name_of(template) == survey.claim) {
        return None;
    }
    named(&template(workload)["spec"]["volumes"], &survey.claim)["persistentVolumeClaim"]["claimName"].as_str()
}

fn journal(workload: &Value, converted: &Converted, seen: &Objects) -> Journal {
    let mut created = Vec::new();
    let mut steps = Vec::new();
    let mut routes = Vec::new();
    let mut manifests = Vec::new();
    for object in &converted.others {
        match (text(&object["kind"]), seen.find(&Key::of(object))) {
            (SECRET, Some(_)) => {}
            (SERVICE, Some(found)) => {
                let publish = services::publish(found, object);
                let route = services::route(found, object);
                if publish.is_none() && route.is_none() {
                    continue;
                }
                steps.extend(publish);
                routes.extend(route);
            }
            ("Job", _) => steps.push(Step::CreateKey { job: object.clone(), secret: names::keys(name_of(workload)) }),
            (_, _) => created.push(object.clone()),
        }
        if object["kind"] != SECRET {
            manifests.push(object.clone());
        }
    }
    manifests.push(converted.set.clone());
    steps.insert(0, Step::Create(created));

    let single = single_server(workload, converted, seen);
    match &single {
        Some(single) => steps.extend(stop_and_start(workload, single, converted)),
        None => steps.extend([Step::Replace(converted.set.clone()), Step::Restart { with_pilots: true }]),
    }
    steps.push(Step::AwaitAdoption);
    if !routes.is_empty() {
        steps.push(Step::AwaitPrimary);
        steps.extend(routes);
    }
    let container = converted.survey.container.clone();
    Journal { original: recreatable(workload), container, single, manifests, is_undo: false, steps, done: 0 }
}

fn single_server(workload: &Value, converted: &Converted, seen: &Objects) -> Option<SingleServer> {
    let plain = plain_claim(workload, &converted.survey);
    if plain.is_none() && converted.tasks.is_none() {
        return None;
    }
    let claim = format!("{}-{}-0", converted.survey.claim, name_of(workload));
    let original = plain.unwrap_or(&claim);
    let unseen = json!({ "kind": CLAIM, "metadata": { "name": original } });
    let original_claim = seen.get(CLAIM, original).map_or(unseen, recreatable);
    let volume = seen.get(VOLUME, text(&original_claim["spec"]["volumeName"])).unwrap_or(&Value::Null);
    let policy = volume["spec"][RECLAIM_POLICY].as_str().unwrap_or(RETAIN);
    Some(SingleServer {
        reclaim_policy: (original != claim).then(|| policy.to_owned()),
        release: converted.tasks.map(|tasks| task::release(tasks, workload, converted, original)),
        original_claim,
        claim,
    })
}

fn stop_and_start(workload: &Value, single: &SingleServer, converted: &Converted) -> Vec<Step> {
    let SingleServer { original_claim, claim, .. } = single;
    let mut steps = Vec::new();
    if single.reclaim_policy.is_some() {
        let volume = original_claim["spec"]["volumeName"].as_str().unwrap_or("(of the PVC)");
        steps.push(Step::Patch {
            key: Key::new(VOLUME, volume),
            patch: json!({ "spec": { RECLAIM_POLICY: RETAIN } }),
            reverse: Value::Null,
            purpose: format!("set the reclaim policy {RETAIN}, which it then keeps"),
        });
        let labels = &workload["spec"]["selector"]["matchLabels"];
        let metadata = json!({ "name": claim, "namespace": workload["metadata"]["namespace"], "labels": labels });
        let to = json!({ "apiVersion": "v1", "kind": CLAIM, "metadata": metadata, "spec": bound_spec(original_claim) });
        steps.extend([Step::StopOriginal, Step::Rebind { from: name_of(original_claim).to_owned(), to }]);
        steps.push(Step::Reserve { claim: name_of(original_claim).to_owned() });
    } else {
        steps.push(Step::StopOriginal);
        steps.push(Step::Patch {
            key: Key::new(CLAIM, claim),
            patch: json!({ "metadata": { "labels": workload["spec"]["selector"].get("matchLabels").unwrap_or(&json!({})) } }),
            reverse: Value::Null,
            purpose: "add the selector's labels, by which the pilots find it".to_owned(),
        });
    }
    if let Some(tasks) = converted.tasks {
        let pod = task::prepare(tasks, workload, converted, claim);
        let key = Key::of(&pod);
        steps.push(Step::Run { pod, claim: claim.clone(), purpose: tasks.purpose().to_owned() });
        steps.push(Step::Delete(vec![key]));
    }
    steps.push(Step::Start { workload: converted.set.clone(), claim: claim.clone() });
    steps
}

/// The spec of a PVC that binds to this one's volume.
pub(super) fn bound_spec(claim: &Value) -> Value {
    let mut spec = claim_spec(claim);
    spec["volumeName"] = claim["spec"]["volumeName"].clone();
    // Without a class, the new PVC would get the default one, and no longer match the volume.
    let annotated = claim["metadata"]["annotations"]["volume.beta.kubernetes.io/storage-class"].as_str();
    spec["storageClassName"] = json!(annotated.unwrap_or(text(&claim["spec"]["storageClassName"])));
    spec
}
