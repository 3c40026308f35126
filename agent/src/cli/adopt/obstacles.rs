//! What in the namespace would make a plan fail after the server has stopped.

use super::journal::{SingleServer, Step};
use super::object::{
    CLAIM, CONFIG_MAP, Key, Objects, POD, SECRET, SET, VOLUME, file_source, is_own_pod, is_terminating, mounted_entry,
    mounts_claim, replicas, secret_sources, template, text,
};
use super::plan::Plan;
use super::refusal::Refusal;
use super::{certificate, database, task};
use crate::cli::cluster::is_ready;
use crate::cli::cluster::objects::{items, name_of};
use bootstrap::names;
use bootstrap::pod::{CLIENT_TLS, CREDENTIALS, INTERNODE_TLS, SUPERUSER};
use driver_core::tls::preflight::{certificate_problem, certificate_secret};
use serde_json::Value;

/// The objects that must not exist yet.
fn new_names(plan: &Plan) -> Vec<Key> {
    let mut keys = Vec::from_iter(plan.journal.steps.iter().flat_map(Step::creations).map(Key::of));
    keys.retain(|key| key.kind != SET);
    if plan.journal.single.is_some() {
        keys.push(Key::new(CONFIG_MAP, &names::record(plan.journal.name())));
        keys.push(Key::new("Lease", &names::lease(plan.journal.name())));
    }
    keys
}

/// The entries that the pilot's volumes take from the user's Secrets.
fn secret_entries(plan: &Plan) -> Vec<(Key, &str)> {
    let mut needed = Vec::new();
    for volume in items(&template(&plan.converted.set)["spec"]["volumes"]) {
        for (secret, listed) in secret_sources(volume) {
            let listed = Vec::from_iter(items(listed).map(|item| text(&item["key"])));
            let entries = match text(&volume["name"]) {
                CREDENTIALS | SUPERUSER => vec!["username", "password"],
                CLIENT_TLS | INTERNODE_TLS if listed.is_empty() => vec!["ca.crt"],
                name if name.starts_with("pilot-") => listed,
                _ => Vec::new(),
            };
            needed.extend(entries.into_iter().map(|entry| (Key::new(SECRET, secret), entry)));
        }
    }
    needed
}

/// What [`find`] needs, besides the inputs of the plan.
pub(super) fn inputs(plan: &Plan) -> Vec<Key> {
    let mut keys = new_names(plan);
    keys.extend(secret_entries(plan).into_iter().map(|(key, _)| key));
    keys
}

pub(super) fn find(plan: &Plan, workload: &Value, seen: &Objects) -> Vec<Refusal> {
    let mut found = Vec::from_iter(owner(plan, workload));
    let pods = seen.all(POD).filter(|pod| is_own_pod(workload, pod) && is_ready(pod) && !is_terminating(pod));
    let count = replicas(workload);
    let is_rolled_out = ["replicas", "updatedReplicas"].iter().all(|field| workload["status"][field] == count);
    if count == 0 || pods.count() as u64 != count || !is_rolled_out || is_terminating(workload) {
        found.push(Refusal::NotReady(Key::of(workload)));
    }
    found.extend(new_names(plan).into_iter().filter(|key| seen.find(key).is_some()).map(Refusal::InTheWay));
    let generated = Objects(plan.converted.others.clone());
    for (key, entry) in secret_entries(plan) {
        let secret = seen.find(&key).or(generated.find(&key)).unwrap_or(&Value::Null);
        if secret["data"][entry].is_null() && secret["stringData"][entry].is_null() {
            found.push(Refusal::MissingSecret(key.name, entry.to_owned()));
        }
    }
    found.extend([CLIENT_TLS, INTERNODE_TLS].into_iter().find_map(|volume| of_certificate(plan, volume, seen)));
    if let Some(single) = &plan.journal.single {
        found.extend(of_volume(plan, single, workload, seen));
    }
    found
}

/// A server whose start the pilot takes over presents the certificate in this volume from now on.
fn of_certificate(plan: &Plan, volume: &str, seen: &Objects) -> Option<Refusal> {
    let set = &plan.converted.set;
    let (secret, _) = file_source(set, volume, "tls.crt")?;
    if seen.get(SECRET, secret).is_none() || database::check(&plan.converted.survey).is_none() {
        return None;
    }
    let entry = |file: &str| mounted_entry(set, volume, file, seen);
    if let Some(problem) = certificate_problem(&entry) {
        return Some(Refusal::Certificate(secret.to_owned(), problem));
    }
    if database::members(&plan.converted.survey)?.certificate != volume {
        return None;
    }
    let own = certificate_secret(&entry).ok()?.own?;
    let problem = certificate::unfit_for_members(own.chain.first()?, task::hosts(set))?;
    Some(Refusal::MemberCertificate(secret.to_owned(), problem))
}

fn owner(plan: &Plan, object: &Value) -> Option<Refusal> {
    let owner = items(&object["metadata"]["ownerReferences"]).next()?;
    let owner = Key::new(text(&owner["kind"]), text(&owner["name"]));
    Some(Refusal::Owned(Key::of(object), owner.to_string(), plan.converted.survey.data_transfer))
}

fn of_volume(plan: &Plan, single: &SingleServer, workload: &Value, seen: &Objects) -> Vec<Refusal> {
    let is_bound = |object: &&Value| object["status"]["phase"] == "Bound" && !is_terminating(object);
    let key = Key::of(&single.original_claim);
    let Some(claim) = seen.find(&key).filter(is_bound) else { return vec![Refusal::Unbound(key)] };
    let mut found = Vec::from_iter(owner(plan, claim));
    let volume = Key::new(VOLUME, text(&claim["spec"]["volumeName"]));
    if single.reclaim_policy.is_some() && seen.find(&volume).filter(is_bound).is_none() {
        found.push(Refusal::Unbound(volume));
    }
    for user in seen.0.iter().filter(|object| mounts_claim(object, &key.name)) {
        let is_own = Key::of(user) == Key::of(workload) || (user["kind"] == POD && is_own_pod(workload, user));
        if !is_own {
            found.push(Refusal::OtherUser(Key::of(user), key.name.clone()));
        }
    }
    // A member that joins later would find other data there.
    for other in seen.all(CLAIM).filter(|other| Key::of(other) != key) {
        let ordinal = name_of(other).strip_prefix(single.claim.trim_end_matches('0'));
        if ordinal.is_some_and(|ordinal| ordinal.parse::<std::num::NonZeroU32>().is_ok()) {
            found.push(Refusal::InTheWay(Key::of(other)));
        }
    }
    found
}
