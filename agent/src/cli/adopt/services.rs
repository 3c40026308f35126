//! The Services of an adopted workload: one that names its members, and those of its clients.

use super::journal::Step;
use super::object::{Key, Objects, SERVICE, container, named, remove, replicas, selects, template, text};
use crate::cli::cluster::objects::{items, name_of};
use bootstrap::inject::survey::Survey;
use bootstrap::names;
use protocol::primary::{ROLE_LABEL, RoleLabel};
use serde_json::{Value, json};

const PUBLISH: &str = "publishNotReadyAddresses";

/// Changes the injection's input, and returns notes on that.
pub(super) fn prepare(set: &mut Value, survey: &Survey, input: &mut Objects) -> Vec<String> {
    let mut notes = Vec::new();
    let is_single = replicas(set) == 1 && (survey.needs.replication || !survey.stores_member_hosts);
    let own = text(&set["spec"]["serviceName"]).to_owned();
    let is_usable =
        |service: &Value| service["spec"]["clusterIP"] == "None" && selects(&service["spec"]["selector"], set);
    if is_single && !input.get(SERVICE, &own).is_some_and(is_usable) {
        let mut name = names::members(name_of(set));
        if input.get(SERVICE, &name).is_some() {
            name = format!("{}-peers", name_of(set));
        }
        if input.get(SERVICE, &own).is_some() {
            notes.push(format!("warning: the pod's DNS name moves from Service {own} to Service {name}"));
        }
        set["spec"]["serviceName"] = json!(name);
    }
    let members = text(&set["spec"]["serviceName"]);
    if !members.is_empty() && input.get(SERVICE, members).is_none() {
        input.put(headless(members, set, survey));
    }
    if is_single && survey.profile.has_primary {
        for service in &mut input.0 {
            if service["kind"] == SERVICE && name_of(service) != members && serves_clients(service, set, survey) {
                service["spec"]["selector"][ROLE_LABEL] = json!(RoleLabel::Primary.as_str());
            }
        }
    }
    notes
}

fn headless(name: &str, set: &Value, survey: &Survey) -> Value {
    let port = survey.profile.client_port;
    let labels = set.pointer("/spec/selector/matchLabels").unwrap_or(&template(set)["metadata"]["labels"]);
    let ports = json!([
        { "name": port.name, "port": port.number },
        { "name": "gossip", "port": bootstrap::pod::GOSSIP_PORT, "protocol": "UDP" },
    ]);
    json!({
        "apiVersion": "v1",
        "kind": SERVICE,
        "metadata": { "name": name, "namespace": set["metadata"]["namespace"] },
        "spec": { "clusterIP": "None", PUBLISH: true, "selector": labels, "ports": ports },
    })
}

fn serves_clients(service: &Value, set: &Value, survey: &Survey) -> bool {
    let leads_to_server = |port: &Value| {
        let mut target = port.get("targetPort").unwrap_or(&port["port"]);
        if let Some(name) = target.as_str() {
            target = &named(&container(set, &survey.container)["ports"], name)["containerPort"];
        }
        *target == survey.profile.client_port.number
    };
    selects(&service["spec"]["selector"], set) && items(&service["spec"]["ports"]).any(leads_to_server)
}

/// The step that lets members resolve each other, if the injection has changed the Service for that.
pub(super) fn publish(found: &Value, wanted: &Value) -> Option<Step> {
    (found["spec"][PUBLISH] != wanted["spec"][PUBLISH]).then(|| Step::Patch {
        key: Key::of(found),
        patch: json!({ "spec": { PUBLISH: true } }),
        reverse: json!({ "spec": { PUBLISH: null } }),
        purpose: format!("set {PUBLISH}"),
    })
}

/// The step that keeps a Service's clients off the members that join later.
pub(super) fn route(found: &Value, wanted: &Value) -> Option<Step> {
    let role = &wanted["spec"]["selector"][ROLE_LABEL];
    (found["spec"]["selector"][ROLE_LABEL] != *role).then(|| select_role(found, role, "select only the primary"))
}

/// The reverse, also for a selector that the user has changed since. A pod without a pilot has no role.
pub(super) fn unroute(service: &Value, workload: &Value) -> Option<Step> {
    let mut selector = service["spec"]["selector"].clone();
    selector.get(ROLE_LABEL)?;
    remove(&mut selector, "", &[ROLE_LABEL]);
    selects(&selector, workload).then(|| select_role(service, &Value::Null, "select the pods without a role"))
}

fn select_role(service: &Value, role: &Value, purpose: &str) -> Step {
    let patch = json!({ "spec": { "selector": { ROLE_LABEL: role } } });
    Step::Patch { key: Key::of(service), patch, reverse: Value::Null, purpose: purpose.to_owned() }
}
