//! What the chart cannot take over.

use super::{cluster, pod};
use crate::cli::adopt::database;
use crate::cli::adopt::object::{CONFIG_MAP, Key, Objects, POD, SERVICE, replicas, selects, template, text};
use crate::cli::adopt::running::{self, Busy};
use crate::cli::adopt::task::driver_settings;
use crate::cli::cluster::is_ready;
use crate::cli::cluster::objects::{items, name_of};
use bootstrap::names;
use bootstrap::pod::{ADOPT, CLIENT_TLS, CREDENTIALS, SUPERUSER};
use protocol::request::{PAUSE, PREFIX};
use serde_json::Value;

pub(in crate::cli::adopt) const BUDGET: &str = "PodDisruptionBudget";

/// The entries of `driver.yaml` that the chart writes again.
const DRIVER_SETTINGS: [&str; 11] = [
    "config",
    "credentials",
    "data",
    "domain",
    "hba",
    "key_file",
    "overrides",
    "replica_set",
    "superuser",
    "tls",
    "volume",
];
/// The same for the pilot's arguments.
const ARGUMENTS: [&str; 13] = [
    "agent",
    ADOPT,
    "--claim-template",
    "--client-port",
    "--data-dir",
    "--database",
    "--database-settings",
    "--keys",
    "--launcher-socket",
    "--policy",
    "--seed",
    "--set",
    "--state-dir",
];

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(in crate::cli::adopt) enum Obstacle {
    #[error(
        "there is no adopted StatefulSet of that name: check --namespace, or first run `pilot adopt` without --values"
    )]
    NotAdopted,
    #[error("the chart manages it already: `helm get values` prints its values")]
    OnChart,
    #[error("the chart cannot take over an adopted {0}: keep its manifests, or restore a backup into a new release")]
    Database(&'static str),
    #[error(
        "it must have one member, because Helm creates the StatefulSet with one pod: run `kubectl scale statefulset {0} \
         --replicas=1` in its namespace, and scale out again afterwards"
    )]
    Size(String),
    #[error("its member must be ready and up to date, with no operation and no pause: `pilot why` shows what is left")]
    Unsettled,
    #[error("{0}")]
    Busy(String),
    #[error(
        "the chart needs the administrator's login: create a Secret with the current `username` and `password` of the \
         server's superuser, and pass it as --superuser-secret"
    )]
    NoSuperuser,
    #[error("the server has no passwords: omit --superuser-secret, and turn them on afterwards (docs/tasks/secure.md)")]
    NoPasswords,
    #[error(
        "Secret {0} does not log in as a superuser, and the pilots could change that account's password or privileges: \
         correct its `username` and `password`"
    )]
    NotSuperuser(String),
    #[error("the values cannot express {0}: remove that from the StatefulSet, or keep managing it with its manifests")]
    Inexpressible(String),
    #[error(
        "the pod uses ServiceAccount {0}, and the chart binds only its own: remove serviceAccountName from the manifest, \
         and run `pilot inject --adopt --all` on it again"
    )]
    Account(String),
    #[error("the database runs as root, which the chart refuses: import it into a new release (docs/tasks/import.md)")]
    Root,
    #[error("container {0} would run as the database's user: set the runAsUser that it needs in the StatefulSet")]
    UnknownUser(String),
    #[error("the chart would overwrite {0}, which is yours: give it another name")]
    InTheWay(Key),
    #[error("{0} would conflict with the chart's own: delete it")]
    Budget(Key),
    #[error("{0} has no readable policy.yaml: correct it, and check it with `pilot policy check`")]
    Policy(Key),
}

/// `set` is null if there is none.
pub(in crate::cli::adopt) fn find(set: &Value, superuser: Option<&str>, seen: &Objects) -> Vec<Obstacle> {
    if cluster::is_on_chart(set) {
        return vec![Obstacle::OnChart];
    }
    if !items(&pod::pilot(set)["args"]).any(|word| word == ADOPT) {
        return vec![Obstacle::NotAdopted];
    }
    if database::superuser_check(set).is_none() {
        return vec![Obstacle::Database(bootstrap::database::of_stateful_set(set).title)];
    }
    let mut found = Vec::from_iter(of_state(set, seen));
    match (pod::secret(set, CREDENTIALS), superuser.or(pod::secret(set, SUPERUSER))) {
        (Some(_), None) => found.push(Obstacle::NoSuperuser),
        (None, Some(_)) => found.push(Obstacle::NoPasswords),
        (Some(_), Some(_)) | (None, None) => {}
    }
    found.extend(inexpressible(set).into_iter().map(Obstacle::Inexpressible));
    found.extend(of_identities(set));
    found.extend(of_neighbors(set, seen));
    found
}

fn of_state(set: &Value, seen: &Objects) -> Option<Obstacle> {
    let name = name_of(set);
    if replicas(set) != 1 {
        return Some(Obstacle::Size(name.to_owned()));
    }
    match running::admit_undo(name, seen) {
        Err(Busy::Running(conflict)) => return Some(Obstacle::Busy(conflict.to_string())),
        Err(unreadable @ Busy::Unreadable(..)) => return Some(Obstacle::Busy(unreadable.to_string())),
        Ok(()) => {}
    }
    let is_settled = running::cluster_state(name, seen)
        .is_some_and(|state| state.members.len() == 1 && state.intent.is_none())
        && set["metadata"]["annotations"][format!("{PREFIX}{PAUSE}")].is_null()
        && seen
            .get(POD, &format!("{name}-0"))
            .is_some_and(|pod| is_ready(pod) && driver_settings(pod) == driver_settings(set));
    (!is_settled).then_some(Obstacle::Unsettled)
}

fn inexpressible(set: &Value) -> Vec<String> {
    let mut found = Vec::new();
    if items(&set["spec"]["selector"]["matchExpressions"]).next().is_some() {
        found.push("a selector with matchExpressions".to_owned());
    }
    if items(&set["spec"]["volumeClaimTemplates"]).count() > 1 {
        found.push("a second volumeClaimTemplate".to_owned());
    }
    let certificate = pod::volume(set, CLIENT_TLS);
    if certificate["projected"].is_object() || certificate["secret"]["items"].is_array() {
        found.push("a certificate from selected entries of Secrets".to_owned());
    }
    for (name, _) in driver_settings(set).as_object().into_iter().flatten() {
        if !DRIVER_SETTINGS.contains(&name.as_str()) {
            found.push(format!("`{name}` in the annotation pilotmesh.io/driver"));
        }
    }
    for argument in items(&pod::pilot(set)["args"]) {
        let name = text(argument).split('=').next().unwrap_or_default();
        if !ARGUMENTS.contains(&name) {
            found.push(format!("the pilot's argument {name}"));
        }
    }
    for variable in items(&pod::pilot(set)["env"]) {
        let name = text(&variable["name"]);
        if name.starts_with("PILOT_") && !(cluster::is_backup_variable(name) && variable["value"].is_string()) {
            found.push(format!("the pilot's variable {name}"));
        }
    }
    found
}

fn of_identities(set: &Value) -> Vec<Obstacle> {
    let mut found = Vec::new();
    let account = text(&template(set)["spec"]["serviceAccountName"]);
    if account != cluster::account(name_of(set)).name {
        found.push(Obstacle::Account(account.to_owned()));
    }
    let user = pod::security(set, pod::server(set), "runAsUser");
    if *user == 0 {
        found.push(Obstacle::Root);
    }
    for container in pod::others(set, "initContainers").chain(pod::others(set, "containers")) {
        if !user.is_null() && pod::security(set, container, "runAsUser").is_null() {
            found.push(Obstacle::UnknownUser(text(&container["name"]).to_owned()));
        }
    }
    found
}

/// Helm's `--take-ownership` overwrites any object that has the name of one of the chart's.
fn of_neighbors(set: &Value, seen: &Objects) -> Vec<Obstacle> {
    let name = name_of(set);
    let mut keys = vec![
        Key::new(CONFIG_MAP, &names::settings(name)),
        Key::new(SERVICE, &format!("{name}-primary")),
        Key::new(SERVICE, &names::read_service(name)),
    ];
    if set["spec"]["serviceName"] != names::members(name) {
        keys.push(Key::new(SERVICE, &names::members(name)));
    }
    if pod::policy(set).name != names::policy(name) {
        keys.push(Key::new(CONFIG_MAP, &names::policy(name)));
    }
    keys.retain(|key| seen.find(key).is_some_and(|object| !cluster::is_generated(object)));
    let mut found = Vec::from_iter(keys.into_iter().map(Obstacle::InTheWay));
    for budget in seen.all(BUDGET).filter(|budget| !cluster::is_generated(budget)) {
        // Kubernetes evicts no pod that two of them select.
        if selects(&budget["spec"]["selector"]["matchLabels"], set) {
            found.push(Obstacle::Budget(Key::of(budget)));
        } else if name_of(budget) == name {
            found.push(Obstacle::InTheWay(Key::of(budget)));
        }
    }
    found
}
