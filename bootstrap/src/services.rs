//! The Services and the PodDisruptionBudget of a cluster.

use crate::manifest::tree::{Map, Value, list, map};
use crate::names;
use crate::pod::{GOSSIP_PORT, HTTP_PORT, STREAM_PORT};
use crate::profile::Profile;
use policies::world::Owned;
use protocol::primary::{ROLE_LABEL, RoleLabel};

/// Every port on which members reach each other. A service mesh passes only those that a Service declares.
pub(crate) fn member_ports(profile: &Profile) -> Vec<Map> {
    let client = profile.client_port;
    let peer = profile.separate_peer_port();
    let mut ports =
        vec![map! { "name": client.name, "port": client.number }, map! { "name": "pilot", "port": HTTP_PORT }];
    ports.extend(peer.map(|peer| map! { "name": peer.name, "port": peer.number, "appProtocol": "tcp" }));
    ports.push(map! { "name": "stream", "port": STREAM_PORT, "appProtocol": "tcp" });
    ports.push(map! { "name": "gossip", "port": GOSSIP_PORT, "protocol": "UDP" });
    ports
}

/// Those of the cluster of this name.
pub fn objects(profile: &Profile, set: &str, namespace: Option<&String>) -> [(Owned, Map); 3] {
    let labels = profile.labels(set);
    let object = |api: &str, kind: &str, owned: Owned, spec: Map, about: &str| {
        let metadata = metadata(profile, set, namespace, &owned);
        (owned, map! { "apiVersion": api, "kind": kind, "metadata": metadata, "spec": spec }.about(about))
    };
    let members = map! {
        "clusterIP": "None",
        "publishNotReadyAddresses": true,
        "selector": labels.selector(),
        "ports": member_ports(profile),
    };
    let (role, about_clients) = if profile.has_primary {
        (Some(RoleLabel::Primary), "The client Service. It routes to the primary.")
    } else {
        (None, "The client Service. It routes only to serving members.")
    };
    let clients = client_service_spec(profile, set, role);
    let budget = map! {
        "maxUnavailable": 1,
        "unhealthyPodEvictionPolicy": "AlwaysAllow",
        "selector": map! { "matchLabels": labels.selector() },
    };
    [
        object(
            "v1",
            "Service",
            Owned::Service(names::members(set)),
            members,
            "The headless Service. Pilots use it to find each other before any pod is ready.",
        ),
        object("v1", "Service", Owned::Service(set.to_owned()), clients, about_clients),
        object(
            "policy/v1",
            "PodDisruptionBudget",
            Owned::Budget(set.to_owned()),
            budget,
            "Allows one eviction at a time. A pod that is not ready can always be evicted.",
        ),
    ]
}

/// [`objects`], and the read Service if the database has a primary.
pub fn all_objects(profile: &Profile, set: &str, namespace: Option<&String>) -> Vec<(Owned, Map)> {
    let mut objects = Vec::from(objects(profile, set, namespace));
    if profile.has_primary {
        let owned = Owned::Service(names::read_service(set));
        let service = map! {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": metadata(profile, set, namespace, &owned),
            "spec": client_service_spec(profile, set, Some(RoleLabel::Replica)),
        };
        objects.push((owned, service.about("The read Service. It routes to the secondaries that have caught up.")));
    }
    objects
}

/// Marks a Service's port `http` as encrypted. A service mesh would go by the name, and read TLS as plain HTTP.
pub(crate) fn declare_https(service: &mut Map) {
    let ports = service.get_mut("spec").and_then(Value::map_mut).and_then(|spec| spec.get_mut("ports"));
    let Some(Value::List(ports)) = ports else { return };
    for port in ports.iter_mut().filter(|port| port.name() == Some("http")).filter_map(Value::map_mut) {
        port.set("appProtocol", "https");
    }
}

fn metadata(profile: &Profile, set: &str, namespace: Option<&String>, owned: &Owned) -> Map {
    map! { "name": owned.name() }.with("namespace", namespace).with("labels", Some(profile.labels(set).object()))
}

fn client_service_spec(profile: &Profile, set: &str, role: Option<RoleLabel>) -> Map {
    let client = profile.client_port;
    map! {
        "selector": profile.labels(set).selector().with(ROLE_LABEL, role.map(RoleLabel::as_str)),
        "ports": list![map! { "name": client.name, "port": client.number, "targetPort": client.name }],
    }
}
