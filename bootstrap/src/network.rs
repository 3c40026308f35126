//! The rules of a cluster's NetworkPolicy, for `pilot render` and `pilot inject`. The chart's `network.yaml` has the same.

use crate::manifest::tree::{Map, list, map};
use crate::pod::{GOSSIP_PORT, HTTP_PORT, METRICS_PORT, STREAM_PORT};
use crate::profile::Profile;

/// The label of the pods that may connect under `clients: labelled`.
pub(crate) const CLIENT_OF: &str = "pilotmesh.io/client-of";

pub(crate) fn tcp(port: u16) -> Map {
    map! { "port": port, "protocol": "TCP" }
}

/// Admits the pods with these labels to the ports between members.
pub(crate) fn between_members(profile: &Profile, members: Map) -> Map {
    let mut ports = Vec::from_iter(profile.separate_peer_port().map(|port| tcp(port.number)));
    ports.extend([
        tcp(profile.client_port.number),
        tcp(STREAM_PORT),
        map! { "port": GOSSIP_PORT, "protocol": "UDP" },
        tcp(GOSSIP_PORT),
    ]);
    map! { "from": list![map! { "podSelector": map! { "matchLabels": members } }], "ports": ports }
        .about(&format!("Between members: {}, and the pilots' control connections and gossip.", profile.title))
}

/// Admits the cluster's namespace, and these others, to the state port.
pub(crate) fn state(namespaces: &[String]) -> Map {
    let mut readers = vec![map! { "podSelector": map! {} }];
    for name in namespaces {
        let labels = map! { "kubernetes.io/metadata.name": name };
        readers.push(map! { "namespaceSelector": map! { "matchLabels": labels } });
    }
    map! { "from": readers, "ports": list![tcp(HTTP_PORT)] }.about("The pilots' read-only state, which has no login.")
}

/// Admits anybody to the metrics and probes.
pub(crate) fn metrics(profile: &Profile) -> Map {
    let mut ports = vec![tcp(METRICS_PORT)];
    ports.extend(profile.rendering.metrics_port.map(|port| tcp(port.number)));
    map! { "ports": ports }.about("Metrics and probes.")
}
