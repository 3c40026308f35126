//! The `--ring-*` flags of `pilot inject`.

use super::validate::{Context, DATACENTERS, EXCLUDED, Field, NAME, PEER_CIDRS, SEEDS, conflicts};
use super::{DEFAULT_DATACENTER, driver_section};
use crate::injection::Options;
use crate::injection::edit::keys;
use crate::injection::facts::Judge;
use crate::manifest::tree::{Map, map};
use crate::pod;
use crate::ring::Ring;
use policies::policy::fault::{FaultKind, quoted};
use std::net::{IpAddr, SocketAddr};

/// The variable with the container's datacenter.
pub(crate) const DATACENTER_VARIABLE: &str = "CASSANDRA_DC";
const SEEDS_VARIABLE: &str = "CASSANDRA_SEEDS";

/// Completes the flags from the container and validates them. Returns the content of [`crate::ring::FILE`].
pub(crate) fn settings(judge: &mut Judge<'_>, container: &str, flags: &Ring, options: &Options) -> Map {
    let mut ring = flags.clone();
    if ring.seeds.is_empty() && options.adopt && !ring.datacenters.is_empty() {
        ring.seeds = foreign_seeds(judge, container);
    }
    if ring.cluster_name.is_none() && !options.adopt && !ring.seeds.is_empty() {
        let name = judge.variable(container, "CASSANDRA_CLUSTER_NAME");
        ring.cluster_name = name.filter(|name| !name.is_empty() && !name.contains("$("));
    }
    check(judge, &NAME, ring.cluster_name.as_slice());
    check(judge, &SEEDS, &ring.seeds);
    check(judge, &DATACENTERS, &ring.datacenters);
    check(judge, &PEER_CIDRS, &ring.peer_cidrs);
    check(judge, &EXCLUDED, &ring.excluded);

    let datacenter = own_datacenter(judge, container, options);
    let context = Context {
        datacenter: datacenter.as_deref(),
        adopts: options.adopt,
        restores: judge.options.restore_from.is_some(),
        lacks_superuser: options.credentials.is_some() && judge.options.superuser.is_none(),
    };
    for conflict in conflicts(&ring, &context) {
        judge.conflict(&keys(&[conflict.field.flag]), "set", &conflict.rule, conflict.in_flags);
    }
    if context.lacks_superuser && !ring.datacenters.is_empty() {
        judge.notes.push(
            "without --superuser-secret the pilots cannot take the topology lock: no member can be added, removed or \
             replaced while the ring has another datacenter"
                .to_owned(),
        );
    }

    let mut settings = map! { "ring": driver_section(&ring) };
    // An adopted cluster has no driver.yaml that could name the Secret.
    if options.adopt && judge.options.superuser.is_some() {
        settings.set("superuser", pod::SUPERUSER_AT);
    }
    settings
}

fn check(judge: &mut Judge<'_>, field: &Field, values: &[String]) {
    let at = keys(&[field.flag]);
    if values.len() > field.most {
        let found = format!("given {} times", values.len());
        let rule = format!("be given at most {} times", field.most);
        judge.refuse(&at, FaultKind::OutOfBounds, &found, &rule, "omit some");
    }
    for value in values.iter().filter(|value| !(field.is_valid)(value)) {
        judge.refuse(&at, FaultKind::OutOfBounds, &quoted(value), field.rule, field.remedy);
    }
}

/// The datacenter of the StatefulSet's members, if the input shows it.
fn own_datacenter(judge: &Judge<'_>, container: &str, options: &Options) -> Option<String> {
    let mut environment = judge.environment(container);
    match environment.variables.remove(DATACENTER_VARIABLE) {
        Some(value) => value,
        None if options.adopt || !environment.unseen.is_empty() => None,
        None => Some(DEFAULT_DATACENTER.to_owned()),
    }
}

/// The seeds of an adopted container that are not its own pods. The pilots override the variable, so these would be lost.
fn foreign_seeds(judge: &mut Judge<'_>, container: &str) -> Vec<String> {
    let own = Own {
        set: judge.own_name(),
        service: judge.set.text_at(&["spec", "serviceName"]),
        namespace: judge.set.text_at(&["metadata", "namespace"]),
    };
    let variable = judge.variable(container, SEEDS_VARIABLE).unwrap_or_default();
    let mut seeds: Vec<String> = variable.split(',').map(host).collect();
    seeds.retain(|seed| (SEEDS.is_valid)(seed) && !own.includes(seed));
    seeds.truncate(SEEDS.most);
    let note = if seeds.is_empty() {
        format!("{SEEDS_VARIABLE} shows no seed in another datacenter: if the members have one, pass --ring-seed")
    } else {
        format!("these seeds of {SEEDS_VARIABLE} are kept: {}. To choose others, pass --ring-seed", seeds.join(", "))
    };
    judge.notes.push(note);
    seeds
}

/// An item of Cassandra's list of seeds, without its port.
fn host(seed: &str) -> String {
    let seed = seed.trim();
    if let Ok(address) = seed.parse::<SocketAddr>() {
        return address.ip().to_string();
    }
    match seed.split_once(':') {
        Some((name, _)) if seed.parse::<IpAddr>().is_err() => name.to_owned(),
        Some(_) | None => seed.to_owned(),
    }
}

/// The names under which a StatefulSet's own pods are found.
struct Own<'a> {
    set: &'a str,
    service: Option<&'a str>,
    namespace: Option<&'a str>,
}

impl Own<'_> {
    /// Whether this host is certainly one of the pods or their Service. The same names in another namespace or DNS domain
    /// belong to another datacenter.
    fn includes(&self, host: &str) -> bool {
        let mut labels: Vec<&str> = host.trim_end_matches('.').split('.').collect();
        if labels.first().is_some_and(|label| self.is_pod(label)) {
            labels.remove(0);
        }
        match labels[..] {
            [] => true,
            [service] => self.service == Some(service),
            [service, namespace] | [service, namespace, "svc"] | [service, namespace, "svc", "cluster", "local"] => {
                self.service == Some(service) && self.namespace == Some(namespace)
            }
            _ => false,
        }
    }

    fn is_pod(&self, label: &str) -> bool {
        label.rsplit_once('-').is_some_and(|(set, ordinal)| set == self.set && ordinal.parse::<u32>().is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_names_elsewhere_are_not_our_own() {
        let own = Own { set: "orders", service: Some("db"), namespace: Some("shop") };
        for host in ["orders-0", "db", "orders-1.db", "orders-0.db.shop", "db.shop.svc.cluster.local."] {
            assert!(own.includes(host), "{host}");
        }
        for host in ["orders-0.db.west", "orders-0.db.shop.svc.west.example", "west-0.db", "10.8.0.11"] {
            assert!(!own.includes(host), "{host}");
        }
    }

    #[test]
    fn seed_loses_its_port_but_no_part_of_an_address() {
        let seeds = [" vm1:7000", "10.8.0.11:7000", "[fd00::1]:7000", "fd00::1"];
        assert_eq!(seeds.map(host), ["vm1", "10.8.0.11", "fd00::1", "fd00::1"]);
    }
}
