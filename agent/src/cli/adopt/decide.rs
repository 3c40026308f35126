//! The next action of an adoption, as a pure function of its journal and the observed objects.
//!
//! Two rules hold in every step. A PVC is deleted only while its volume is seen to be retained. A pod or workload is created
//! only while its PVC is bound, and nothing else is seen to use that.

use super::journal::{Journal, Step};
use super::object::{
    CLAIM, Key, Objects, POD, SECRET, SET, VOLUME, has_pilots, is_own_pod, is_terminating, mounts_claim, replicas, text,
};
use super::placeholder;
use super::running::{Busy, admit_undo, cluster_state};
use crate::cli::cluster::objects::{items, name_of};
use crate::cli::cluster::{is_ready, owns};
use protocol::primary::{ROLE_LABEL, RoleLabel};
use protocol::record::ClusterState;
use protocol::request::{PAUSE, PREFIX};
use serde_json::{Value, json};

pub(super) const RETAIN: &str = "Retain";
pub(super) const RECLAIM_POLICY: &str = "persistentVolumeReclaimPolicy";

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Decision {
    /// The step is done.
    Advance,
    Write(Write),
    /// It completes "waiting for".
    Wait(String),
    /// The step's pod has failed, and is deleted so that the next run repeats it.
    Failed(Key),
}

/// Each applies only to the version of the object that was observed.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Write {
    Create(Value),
    Update(Value),
    Patch(Key, Value),
    Delete(Key, Dependents),
}

/// Kubernetes' propagation policies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
pub(super) enum Dependents {
    Background,
    Foreground,
    Orphan,
}

/// What someone else has done to the objects.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Interference {
    #[error("{0} has changed since the plan was made: revert that change, or undo the adoption and begin again")]
    Changed(Key),
    #[error(
        "{0} was created by something else, such as a GitOps tool: suspend that tool, save any data that clients \
         have written there, and delete the object"
    )]
    Recreated(Key),
    #[error("{0} is missing or being deleted, so nothing is started or deleted: restore it")]
    Missing(Key),
    #[error("PersistentVolume {0} is reserved for another PVC: check its `claimRef`")]
    Taken(String),
    #[error("deleting StatefulSet {0} would delete its PVCs: set its persistentVolumeClaimRetentionPolicy to Retain")]
    DeletesClaims(String),
    #[error(transparent)]
    Busy(#[from] Busy),
}

type Outcome = Result<Decision, Interference>;

/// `seen` has the namespace's pods, and those of [`Journal::inputs`] that exist.
pub(super) fn decide(journal: &Journal, step: &Step, seen: &Objects) -> Outcome {
    match step {
        Step::Create(objects) => match objects.iter().find(|object| seen.find(&Key::of(object)).is_none()) {
            Some(missing) => create(missing),
            None => Ok(Decision::Advance),
        },
        Step::Delete(keys) => match keys.iter().find_map(|key| seen.find(key)) {
            Some(object) => delete(object, Dependents::Background),
            None => Ok(Decision::Advance),
        },
        Step::Patch { key, patch, .. } => match seen.find(key) {
            Some(object) => merge(object, patch.clone()),
            None => Ok(Decision::Advance),
        },
        Step::CreateKey { job, secret } => create_key(job, secret, seen),
        Step::StopOriginal => stop_original(journal, seen),
        Step::StopPilots => stop_pilots(journal, seen),
        Step::Rebind { from, to } => rebind(from, to, seen),
        Step::Reserve { claim } => reserve(claim, seen),
        Step::RestorePolicy { volume, claim, policy } => restore_policy(volume, claim, policy, seen),
        Step::Run { pod, claim, .. } => run(journal, pod, claim, seen),
        Step::Start { workload, claim } => start(journal, workload, claim, seen),
        Step::Replace(set) => replace(journal, set, seen),
        Step::Restart { with_pilots } => restart(journal, *with_pilots, seen),
        Step::AwaitAdoption => await_adoption(journal, seen),
        Step::AwaitPrimary => await_primary(journal, seen),
        Step::AwaitOriginal => await_original(journal, seen),
    }
}

fn create(object: &Value) -> Outcome {
    Ok(Decision::Write(Write::Create(object.clone())))
}

fn delete(object: &Value, dependents: Dependents) -> Outcome {
    if is_terminating(object) {
        return Ok(Decision::Wait(format!("{} to be deleted", Key::of(object))));
    }
    Ok(Decision::Write(Write::Delete(Key::of(object), dependents)))
}

fn merge(object: &Value, patch: Value) -> Outcome {
    if is_applied(object, &patch) {
        return Ok(Decision::Advance);
    }
    Ok(Decision::Write(Write::Patch(Key::of(object), patch)))
}

fn is_applied(value: &Value, patch: &Value) -> bool {
    match patch.as_object() {
        Some(fields) => fields.iter().all(|(name, field)| is_applied(&value[name], field)),
        None => value == patch,
    }
}

fn require<'a>(seen: &'a Objects, kind: &str, name: &str) -> Result<&'a Value, Interference> {
    let object = seen.get(kind, name).filter(|object| !is_terminating(object));
    object.ok_or_else(|| Interference::Missing(Key::new(kind, name)))
}

/// A pod's name, with the reasons that Kubernetes gives for its delay.
fn pod_state(pod: &Value) -> String {
    let status = &pod["status"];
    let containers = items(&status["initContainerStatuses"]).chain(items(&status["containerStatuses"]));
    let mut reasons = containers.filter_map(|container| container["state"]["waiting"]["reason"].as_str());
    let unscheduled = items(&status["conditions"]).find(|condition| condition["reason"] == "Unschedulable");
    let reason = reasons.next().or(unscheduled.map(|condition| text(&condition["message"])));
    format!("pod {} ({})", name_of(pod), reason.unwrap_or(text(&status["phase"])))
}

fn create_key(job: &Value, secret: &str, seen: &Objects) -> Outcome {
    if seen.get(SECRET, secret).is_some() {
        return Ok(Decision::Advance);
    }
    if seen.find(&Key::of(job)).is_none() {
        return create(job);
    }
    let pod = seen.all(POD).find(|pod| pod["metadata"]["labels"]["job-name"] == name_of(job));
    Ok(Decision::Wait(pod.map_or_else(|| Key::of(job).to_string(), pod_state)))
}

fn stop_original(journal: &Journal, seen: &Objects) -> Outcome {
    let Some(workload) = seen.find(&Key::of(&journal.original)) else { return Ok(Decision::Advance) };
    if workload["spec"] != journal.original["spec"] {
        return Err(Interference::Changed(Key::of(workload)));
    }
    delete(workload, Dependents::Foreground)
}

fn stop_pilots(journal: &Journal, seen: &Objects) -> Outcome {
    let Some(set) = seen.get(SET, journal.name()).filter(|set| has_pilots(set)) else { return Ok(Decision::Advance) };
    if set["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete" {
        return Err(Interference::DeletesClaims(journal.name().to_owned()));
    }
    if !is_terminating(set) && !has_original_members(journal, seen) {
        return Ok(Decision::Wait("the cluster to have one member and no operation".to_owned()));
    }
    // The plan may be old: its confirmation takes any time, and an interrupted undo resumes.
    if !is_terminating(set) {
        admit_undo(journal.name(), seen)?;
    }
    delete(set, Dependents::Foreground)
}

fn pod_names(journal: &Journal) -> Vec<String> {
    (0..replicas(&journal.original)).map(|ordinal| format!("{}-{ordinal}", journal.name())).collect()
}

/// Whether no other member can have commits that the original ones lack, and no operation is open.
pub(super) fn has_original_members(journal: &Journal, seen: &Objects) -> bool {
    let original = pod_names(journal);
    let is_settled = |state: ClusterState| {
        state.intent.is_none() && state.members.keys().all(|name| original.contains(&name.to_string()))
    };
    seen.get(SET, journal.name()).is_none_or(|set| replicas(set) == replicas(&journal.original))
        && cluster_state(journal.name(), seen).is_none_or(is_settled)
}

fn await_unused(claim: &str, seen: &Objects) -> Option<Decision> {
    let pod = seen.all(POD).find(|pod| mounts_claim(pod, claim))?;
    Some(Decision::Wait(format!("{} to be deleted, because it mounts PVC {claim}", pod_state(pod))))
}

fn is_bound(claim: &Value, volume: &Value) -> bool {
    claim["status"]["phase"] == "Bound" && volume["spec"]["claimRef"]["uid"] == claim["metadata"]["uid"]
}

/// The volume is reserved for one of the two PVCs at all times, so no other can take it.
fn rebind(from: &str, to: &Value, seen: &Objects) -> Outcome {
    let name = text(&to["spec"]["volumeName"]);
    let volume = require(seen, VOLUME, name)?;
    let reference = &volume["spec"]["claimRef"];
    if reference["namespace"] != to["metadata"]["namespace"] || ![from, name_of(to)].contains(&text(&reference["name"]))
    {
        return Err(Interference::Taken(name.to_owned()));
    }
    let target = seen.find(&Key::of(to));
    if let Some(target) = target {
        if placeholder::is_one(target) {
            return delete(target, Dependents::Background);
        }
        // A PVC that waits for its first consumer has no volume yet.
        if target["spec"]["volumeName"] != name {
            return Err(Interference::Recreated(Key::of(to)));
        }
        if is_bound(target, volume) && !is_terminating(target) {
            return Ok(Decision::Advance);
        }
    }
    if volume["spec"][RECLAIM_POLICY] != RETAIN {
        return merge(volume, json!({ "spec": { RECLAIM_POLICY: RETAIN } }));
    }
    if let Some(wait) = await_unused(from, seen) {
        return Ok(wait);
    }
    if let Some(source) = seen.get(CLAIM, from).filter(|source| source["spec"]["volumeName"] == name) {
        return delete(source, Dependents::Background);
    }
    let is_for_target = target.is_some_and(|target| reference["uid"] == target["metadata"]["uid"]);
    let is_reserved = reference["name"] == name_of(to) && (reference["uid"].is_null() || is_for_target);
    if !is_reserved {
        let reference = json!({ "name": name_of(to), "uid": null, "resourceVersion": null });
        return merge(volume, json!({ "spec": { "claimRef": reference } }));
    }
    match target {
        Some(_) => Ok(Decision::Wait(format!("{} to be bound", Key::of(to)))),
        None => create(to),
    }
}

fn reserve(claim: &str, seen: &Objects) -> Outcome {
    match seen.get(CLAIM, claim) {
        None => create(&placeholder::new(claim)),
        Some(found) if placeholder::is_one(found) => Ok(Decision::Advance),
        Some(found) => Err(Interference::Recreated(Key::of(found))),
    }
}

fn restore_policy(volume: &str, claim: &str, policy: &str, seen: &Objects) -> Outcome {
    let volume = require(seen, VOLUME, volume)?;
    if !is_bound(require(seen, CLAIM, claim)?, volume) {
        return Err(Interference::Taken(name_of(volume).to_owned()));
    }
    merge(volume, json!({ "spec": { RECLAIM_POLICY: policy } }))
}

/// Creates a pod or workload as the only user of a PVC.
fn create_alone(journal: &Journal, object: &Value, claim: &str, seen: &Objects) -> Outcome {
    if let Some(workload) = seen.find(&Key::of(&journal.original)).or(seen.get(SET, journal.name())) {
        if !is_terminating(workload) {
            return Err(Interference::Recreated(Key::of(workload)));
        }
        return Ok(Decision::Wait(format!("{} to be deleted", Key::of(workload))));
    }
    if require(seen, CLAIM, claim)?["status"]["phase"] != "Bound" {
        return Ok(Decision::Wait(format!("PVC {claim} to be bound")));
    }
    match await_unused(claim, seen) {
        Some(wait) => Ok(wait),
        None => create(object),
    }
}

fn run(journal: &Journal, pod: &Value, claim: &str, seen: &Objects) -> Outcome {
    let Some(running) = seen.find(&Key::of(pod)) else { return create_alone(journal, pod, claim, seen) };
    Ok(match text(&running["status"]["phase"]) {
        "Succeeded" => Decision::Advance,
        "Failed" if !is_terminating(running) => Decision::Failed(Key::of(pod)),
        _ => Decision::Wait(pod_state(running)),
    })
}

fn start(journal: &Journal, workload: &Value, claim: &str, seen: &Objects) -> Outcome {
    match seen.find(&Key::of(workload)) {
        Some(found) if !is_terminating(found) && has_pilots(found) == has_pilots(workload) => Ok(Decision::Advance),
        Some(_) | None => create_alone(journal, workload, claim, seen),
    }
}

fn replace(journal: &Journal, set: &Value, seen: &Objects) -> Outcome {
    let Some(found) = seen.find(&Key::of(set)) else { return create(set) };
    if is_terminating(found) {
        return Ok(Decision::Wait(format!("{} to be deleted", Key::of(found))));
    }
    let is_edited = !journal.is_undo && !has_pilots(found) && found["spec"] != journal.original["spec"];
    if is_edited || replicas(found) != replicas(set) {
        return Err(Interference::Changed(Key::of(set)));
    }
    if journal.is_undo && has_pilots(found) {
        admit_undo(journal.name(), seen)?;
    }
    if ["podManagementPolicy", "serviceName"].iter().any(|field| found["spec"][field] != set["spec"][field]) {
        return delete(found, Dependents::Orphan);
    }
    // The StatefulSets that replace each other differ in one of these two. An adopted one may be paused by its user.
    let pause = format!("{PREFIX}{PAUSE}");
    let has_same_pause = found["metadata"]["annotations"][&pause] == set["metadata"]["annotations"][&pause];
    if has_pilots(found) == has_pilots(set) && (has_pilots(set) || has_same_pause) {
        return Ok(Decision::Advance);
    }
    Ok(Decision::Write(Write::Update(set.clone())))
}

/// How many pods have been ready for `minReadySeconds`, once the controller has seen the current spec.
fn available(workload: &Value) -> Option<u64> {
    let is_current = workload["status"]["observedGeneration"] == workload["metadata"]["generation"];
    is_current.then(|| workload["status"]["availableReplicas"].as_u64().unwrap_or_default())
}

fn restart(journal: &Journal, with_pilots: bool, seen: &Objects) -> Outcome {
    let set = require(seen, SET, journal.name())?;
    if has_pilots(set) != with_pilots || replicas(set) != replicas(&journal.original) {
        return Err(Interference::Changed(Key::of(set)));
    }
    let mut outdated = Vec::new();
    let mut ready = 0;
    for name in pod_names(journal) {
        let Some(pod) = seen.get(POD, &name).filter(|pod| !is_terminating(pod)) else {
            return Ok(Decision::Wait(format!("pod {name} to be recreated")));
        };
        // A member that does not start under its pilot is the usual reason for an undo.
        let may_be_down = !with_pilots && has_pilots(pod);
        if is_ready(pod) {
            ready += 1;
        } else if !may_be_down {
            return Ok(Decision::Wait(format!("{} to be ready", pod_state(pod))));
        }
        if has_pilots(pod) != with_pilots {
            outdated.push(pod);
        }
    }
    let Some(next) = outdated.iter().find(|pod| !is_ready(pod)).or(outdated.last()) else {
        return Ok(Decision::Advance);
    };
    if available(set) != Some(ready) {
        return Ok(Decision::Wait("the pods to stay ready for `minReadySeconds`".to_owned()));
    }
    delete(next, Dependents::Background)
}

fn await_adoption(journal: &Journal, seen: &Objects) -> Outcome {
    let members = cluster_state(journal.name(), seen).map(|state| state.members).unwrap_or_default();
    for name in pod_names(journal) {
        let Some(pod) = seen.get(POD, &name) else { return Ok(Decision::Wait(format!("pod {name} to be created"))) };
        if !is_ready(pod) || !members.keys().any(|member| member.as_str() == name) {
            return Ok(Decision::Wait(format!("{} to serve: see `pilot why` and `pilot logs`", pod_state(pod))));
        }
    }
    Ok(Decision::Advance)
}

fn await_primary(journal: &Journal, seen: &Objects) -> Outcome {
    let mut pods = seen.all(POD).filter(|pod| owns(&journal.original, name_of(pod)));
    if pods.any(|pod| pod["metadata"]["labels"][ROLE_LABEL] == RoleLabel::Primary.as_str()) {
        return Ok(Decision::Advance);
    }
    Ok(Decision::Wait("a primary: see `pilot doctor`".to_owned()))
}

fn await_original(journal: &Journal, seen: &Objects) -> Outcome {
    let key = Key::of(&journal.original);
    let workload = require(seen, &key.kind, &key.name)?;
    if available(workload) == Some(replicas(workload)) {
        return Ok(Decision::Advance);
    }
    let pod = seen.all(POD).find(|pod| is_own_pod(workload, pod) && !is_ready(pod));
    Ok(Decision::Wait(format!("{} to be ready", pod.map_or_else(|| key.to_string(), pod_state))))
}
