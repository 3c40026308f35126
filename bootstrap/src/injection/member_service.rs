//! The headless Service that gives the members their DNS names, and the other Services of a database with a primary.
//!
//! A repair of that Service stays when the pilots are removed, because the members may have stored their names.

use super::companions::{Companions, can_discover, headless, identity, selector, selects};
use super::edit::keys;
use super::facts::{Judge, orphan_command};
use super::{Injection, Options};
use crate::manifest::{Map, Value};
use crate::profile::Profile;
use crate::setup::Setup;
use crate::{names, pod};
use policies::policy::fault::quiet;
use protocol::primary::ROLE_LABEL;

const RULE: &str = "select the pods and have clusterIP: None and publishNotReadyAddresses: true, because members must \
                    resolve each other before they are ready";

/// A Service that `--all` has completed or added.
pub(super) struct Repair {
    pub(super) service: Map,
    /// What it means for a StatefulSet that runs.
    pub(super) note: String,
}

/// With `--all`, gives the StatefulSet a Service that can name its members, if the input shows that it has none.
pub(super) fn repair(
    (profile, injection): (&'static Profile, &dyn Injection),
    set: &mut Value,
    others: &[&Map],
    options: &Options,
) -> Option<Repair> {
    if options.companions != Companions::All || !injection.translates_configuration() {
        return None;
    }
    let named = |name: &str| others.iter().copied().find(|object| identity(object) == ("Service", name));
    if let Some(name) = service_name(set) {
        let own = named(name).filter(|own| !can_discover(own, set))?;
        if let Some(service) = completed(own, set) {
            let note = format!(
                "Service {} gets publishNotReadyAddresses: true, because members must resolve each other before they are \
                 ready. Its clients then also reach members that are not ready",
                quiet(name)
            );
            return Some(Repair { service, note });
        }
    }
    if options.adopt && injection.stores_member_hosts() {
        return None;
    }
    let mut name = names::members(set.text_at(&["metadata", "name"])?);
    // An ordinary Service of the user's may have that name.
    if named(&name).is_some_and(|existing| completed(existing, set).is_none()) {
        name = format!("{}-peers", set.text_at(&["metadata", "name"])?);
    }
    let service = match named(&name) {
        Some(existing) => completed(existing, set)?,
        None => headless(&Setup::of(profile, set.map()?), profile, &name, Some(selector(set)?)),
    };
    let note = format!(
        "spec.serviceName becomes {name}, a headless Service that gives the members their DNS names. The field is immutable: \
         if the StatefulSet exists, run `{}` before you apply this, which keeps pods and PVCs",
        orphan_command(set)
    );
    set.map_mut()?.get_mut("spec")?.map_mut()?.set("serviceName", name);
    Some(Repair { service, note })
}

fn service_name(set: &Value) -> Option<&str> {
    set.text_at(&["spec", "serviceName"]).filter(|name| !name.is_empty())
}

/// The Service with `publishNotReadyAddresses`, if it lacks nothing else.
fn completed(service: &Map, set: &Value) -> Option<Map> {
    let mut service = service.clone();
    service.get_mut("spec")?.map_mut()?.set("publishNotReadyAddresses", true);
    can_discover(&service, set).then_some(service)
}

/// Checks the headless Service, and returns its name.
pub(crate) fn check<'a>(judge: &mut Judge<'a>, options: &Options) -> Option<&'a str> {
    let (set, at) = (judge.set, keys(&["spec", "serviceName"]));
    let must_keep_hosts = options.adopt && judge.injection.stores_member_hosts();
    let by_hand = format!(
        "add a Service with these fields, name it here, and if the StatefulSet exists, run `{}` before you apply it, which \
         keeps pods and PVCs",
        orphan_command(set)
    );
    let all = judge.options.companions.way_to_all();
    let another = if must_keep_hosts { by_hand } else { format!("{all}. Or {by_hand}") };
    let complete = format!("{all}. Or set these in the Service");
    let Some(name) = service_name(set) else {
        judge.missing(&at, &format!("name a Service, which must {RULE}"), &another);
        return None;
    };
    let Some(service) = judge.other("Service", name) else {
        judge.notes.push(format!("check Service {}, which is not in the input: it must {RULE}", quiet(name)));
        return Some(name);
    };
    if can_discover(service, set) {
        return Some(name);
    }
    let remedy = if completed(service, set).is_some() {
        &complete
    } else if must_keep_hosts {
        "keep its name, which is part of the members' hosts. Its clusterIP is immutable, so move the clients that need that \
         address to another Service, and then delete this one and at once create it again with these fields"
    } else {
        &another
    };
    judge.conflict(&at, &format!("Service {}", quiet(name)), RULE, remedy);
    Some(name)
}

/// The user's Service for clients of a database without a primary. A headless one is the last choice.
pub(super) fn for_clients<'a>(judge: &Judge<'a>) -> Option<&'a str> {
    let services = judge.others.iter().copied().filter(|object| leads_clients_to_all_members(judge, object));
    let is_headless =
        |service: &&Map| service.get("spec").and_then(|spec| spec.text_at(&["clusterIP"])) == Some("None");
    Some(identity(services.min_by_key(is_headless)?).1)
}

/// A warning for each of the user's Services that does not lead only to the primary.
pub(crate) fn role_notes(judge: &Judge<'_>) -> Vec<String> {
    let mut notes = Vec::new();
    for service in judge.others.iter().copied().filter(|object| leads_clients_to_all_members(judge, object)) {
        let (_, name) = identity(service);
        let remedy = if service_name(judge.set) != Some(name) {
            format!("once the pods have pilots, add `{ROLE_LABEL}: primary` to its selector")
        } else if judge.injection.clients_discover_members() {
            continue;
        } else if judge.options.companions == Companions::All {
            format!("move its clients to Service {}", quiet(&names::write_service(judge.own_name())))
        } else {
            "move its clients to a Service for the primary".to_owned()
        };
        notes
            .push(format!("warning: Service {} also leads to secondaries, which reject writes: {remedy}", quiet(name)));
    }
    notes
}

fn leads_clients_to_all_members(judge: &Judge<'_>, object: &Map) -> bool {
    let spec = object.get("spec").unwrap_or(&Value::Nothing);
    let labels = spec.at(&["selector"]).and_then(Value::map);
    if identity(object).0 != "Service" || !labels.is_some_and(|labels| !labels.is_empty() && selects(labels, judge.set))
    {
        return false;
    }
    let ports = spec.list_at(&["ports"]);
    let leads_to = |number: u16| ports.iter().any(|port| target(judge.set, port) == Some(number.into()));
    // A Service with the pilots' port is meant for the members.
    ports.is_empty() || (leads_to(judge.profile.client_port.number) && !leads_to(pod::GOSSIP_PORT))
}

/// The pod's port to which a Service's port leads.
fn target(set: &Value, port: &Value) -> Option<i128> {
    let target = port.at(&["targetPort"]).or(port.at(&["port"]))?;
    let Some(name) = target.text() else { return target.whole() };
    let containers = set.list_at(&["spec", "template", "spec", "containers"]);
    let mut declared = containers.iter().flat_map(|container| container.list_at(&["ports"]));
    declared.find(|port| port.name() == Some(name))?.at(&["containerPort"])?.whole()
}
