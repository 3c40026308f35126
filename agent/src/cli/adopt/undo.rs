//! The steps that lead back to the original workload, from any point of an adoption.

use super::convert::SETTLE;
use super::decide::has_original_members;
use super::journal::{self, Journal, SingleServer, Step};
use super::object::{
    CLAIM, CONFIG_MAP, Key, Objects, POD, SECRET, SERVICE, SET, container, has_pilots, is_terminating, manifest,
    mounts_claim, remove, replicas, text,
};
use super::plan::bound_spec;
use super::refusal::Refusal;
use super::{placeholder, running, services, values};
use crate::cli::cluster::objects::name_of;
use crate::cli::cluster::owns;
use bootstrap::names;
use protocol::request::{PAUSE, PREFIX};
use serde_json::{Value, json};

/// A pod without a probe is ready at once, so its server gets this many seconds to return before the next one stops.
const SETTLE_WITHOUT_PROBE: u64 = 120;
/// What the pilots write on a PVC.
const CLAIM_ANNOTATIONS: [&str; 3] = ["pilotmesh.io/cluster", "pilotmesh.io/identity", "pilotmesh.io/epoch"];

/// `seen` has the namespace's workloads, pods, PVCs and Services, and the cluster state.
pub(super) fn plan(adoption: &Journal, seen: &Objects) -> Result<Journal, Refusal> {
    check_not_on_chart(adoption, seen)?;
    check(adoption, seen)?;
    check_not_reapplied(adoption, seen)?;
    check_sole_user(adoption, seen)?;
    let mut created = Vec::new();
    let mut reverts = Vec::new();
    for step in &adoption.steps {
        if let Step::Create(objects) = step {
            created.extend(objects.iter().map(Key::of));
        } else if let Step::CreateKey { job, secret } = step {
            created.insert(0, Key::of(job));
            created.push(Key::new(SECRET, secret));
        } else if let Step::Patch { key, reverse: reverse @ Value::Object(_), purpose, .. } = step {
            let purpose = format!("revert \"{purpose}\"");
            reverts.push(Step::Patch { key: key.clone(), patch: reverse.clone(), reverse: Value::Null, purpose });
        }
    }
    let own_services = seen.all(SERVICE).filter(|service| !created.contains(&Key::of(service)));
    let mut steps = Vec::from_iter(own_services.filter_map(|service| services::unroute(service, &adoption.original)));
    let mut manifests = vec![manifest(&adoption.original)];
    match &adoption.single {
        Some(single) => {
            steps.extend(restore_server(adoption, single, seen));
            if single.reclaim_policy.is_some() {
                manifests.push(manifest(&restored_claim(single, seen)));
            }
        }
        None => steps.extend(restore_members(adoption, seen)),
    }
    if adoption.single.as_ref().is_none_or(|single| single.release.is_none()) {
        // The pilots' account stays in the database, and a later adoption needs its password.
        created.retain(|key| key.kind != SECRET || key.name == names::keys(adoption.name()));
    }
    steps.extend(reverts);
    steps.push(Step::Delete(created));
    Ok(Journal { manifests, is_undo: true, steps, done: 0, ..adoption.clone() })
}

/// The saved manifests know nothing of a release's objects, certificates and users.
pub(super) fn check_not_on_chart(adoption: &Journal, seen: &Objects) -> Result<(), Refusal> {
    match seen.get(SET, adoption.name()).filter(|set| values::cluster::is_on_chart(set)) {
        Some(set) => Err(Refusal::OnChart(Key::of(set))),
        None => Ok(()),
    }
}

fn check(adoption: &Journal, seen: &Objects) -> Result<(), Refusal> {
    let set = seen.get(SET, adoption.name());
    if set.is_none_or(has_pilots) && !has_original_members(adoption, seen) {
        return Err(Refusal::Resized(adoption.name().to_owned(), replicas(&adoption.original)));
    }
    if set.is_none_or(has_pilots) {
        running::admit_undo(adoption.name(), seen)?;
    }
    let image = |workload| text(&container(workload, &adoption.container)["image"]).to_owned();
    match set {
        Some(set) if has_pilots(set) && image(set) != image(&adoption.original) => {
            Err(Refusal::Upgraded(image(&adoption.original), image(set)))
        }
        Some(_) | None => Ok(()),
    }
}

/// Whether a pod of the adoption may have run on a single server's volume.
fn was_written(adoption: &Journal) -> bool {
    let mut reached = adoption.steps.iter().take(adoption.done + 1);
    reached.any(|step| matches!(step, Step::Run { .. } | Step::Start { .. }))
}

/// Fails if a single server's old objects exist again. An undo would stop the server with the data, and send clients to those.
pub(super) fn check_not_reapplied(adoption: &Journal, seen: &Objects) -> Result<(), Refusal> {
    let Some(single) = &adoption.single else { return Ok(()) };
    if !was_written(adoption) {
        return Ok(());
    }
    let workload = seen.find(&Key::of(&adoption.original)).filter(|workload| !has_pilots(workload));
    let is_foreign = |claim: &&Value| name_of(claim) != single.claim && !placeholder::is_one(claim);
    match workload.or(seen.find(&Key::of(&single.original_claim)).filter(is_foreign)) {
        Some(object) => Err(Refusal::Reapplied(Key::of(object))),
        None => Ok(()),
    }
}

/// The server would stay down until such a pod is deleted.
fn check_sole_user(adoption: &Journal, seen: &Objects) -> Result<(), Refusal> {
    let Some(single) = &adoption.single else { return Ok(()) };
    if !was_written(adoption) {
        return Ok(());
    }
    for pod in seen.all(POD).filter(|pod| !has_pilots(pod) && name_of(pod) != journal::name_for(adoption.name())) {
        for claim in [&single.claim, name_of(&single.original_claim)] {
            if mounts_claim(pod, claim) && !is_terminating(pod) {
                return Err(Refusal::OtherUser(Key::of(pod), claim.to_owned()));
            }
        }
    }
    Ok(())
}

/// The original PVC, on the volume that has the data now. A replaced member has another.
fn restored_claim(single: &SingleServer, seen: &Objects) -> Value {
    let mut claim = single.original_claim.clone();
    let current = seen.get(CLAIM, &single.claim).filter(|current| current["status"]["phase"] == "Bound");
    json_patch::merge(&mut claim["spec"], &bound_spec(current.unwrap_or(&single.original_claim)));
    remove(&mut claim, "/metadata/annotations", &["volume.kubernetes.io/selected-node"]);
    claim
}

fn restore_server(adoption: &Journal, single: &SingleServer, seen: &Objects) -> Vec<Step> {
    let name = adoption.name();
    let claim = name_of(&single.original_claim).to_owned();
    let was_written = was_written(adoption);
    // Until the volume has moved, a PVC with the new name may be someone else's.
    let restored = if was_written { restored_claim(single, seen) } else { restored_claim(single, &Objects::default()) };
    let volume = text(&restored["spec"]["volumeName"]).to_owned();
    let delete_pod = Step::Delete(vec![Key::new(POD, &journal::name_for(name))]);

    let mut steps = Vec::new();
    if was_written {
        steps.extend([delete_pod.clone(), Step::StopPilots]);
    }
    if single.reclaim_policy.is_some() {
        steps.push(Step::Rebind { from: single.claim.clone(), to: restored });
    }
    if was_written && let Some(pod) = single.release.clone() {
        let purpose = "remove the pilots' accounts and state, and keep the data".to_owned();
        steps.extend([Step::Run { pod, claim: claim.clone(), purpose }, delete_pod]);
        steps.push(Step::Delete(vec![
            Key::new(CONFIG_MAP, &names::record(name)),
            Key::new("Lease", &names::lease(name)),
        ]));
        let annotations = Value::from_iter(CLAIM_ANNOTATIONS.map(|name| (name, Value::Null)));
        steps.push(Step::Patch {
            key: Key::new(CLAIM, &claim),
            patch: json!({ "metadata": { "annotations": annotations } }),
            reverse: Value::Null,
            purpose: "remove the pilots' annotations".to_owned(),
        });
    }
    steps.extend([Step::Start { workload: adoption.original.clone(), claim: claim.clone() }, Step::AwaitOriginal]);
    steps.extend(single.reclaim_policy.clone().map(|policy| Step::RestorePolicy { volume, claim, policy }));
    steps
}

fn restore_members(adoption: &Journal, seen: &Objects) -> Vec<Step> {
    let original = &adoption.original;
    let has_piloted_pod = seen.all(POD).any(|pod| owns(original, name_of(pod)) && has_pilots(pod));
    let set = seen.get(SET, adoption.name());
    if !has_piloted_pod && set.is_some_and(|set| !has_pilots(set) && !is_terminating(set)) {
        return Vec::new();
    }
    // Neither Kubernetes nor the coordinator may restart a pod while this command restarts another.
    let mut interim = original.clone();
    interim["metadata"]["annotations"][format!("{PREFIX}{PAUSE}")] = json!("the adoption is being undone");
    interim["spec"]["updateStrategy"] = json!({ "type": "OnDelete" });
    interim["spec"]["podManagementPolicy"] = json!("Parallel");
    let server = container(original, &adoption.container);
    let has_probe = server["readinessProbe"].is_object() || server["startupProbe"].is_object();
    let settle = if has_probe || replicas(original) == 1 { SETTLE } else { SETTLE_WITHOUT_PROBE };
    interim["spec"]["minReadySeconds"] =
        json!(original["spec"]["minReadySeconds"].as_u64().unwrap_or_default().max(settle));
    vec![
        Step::Replace(interim),
        Step::Restart { with_pilots: false },
        Step::Replace(original.clone()),
        Step::AwaitOriginal,
    ]
}
