//! Where a member keeps its data, and under which names it is reached.

use super::command::Starter;
use super::launch::{Launch, REPLICA_SET};
use super::{bitnami, scripts};
use crate::database::mongodb::PORT;
use crate::injection::Options;
use crate::injection::database::RESTART_LOSES_DATA;
use crate::injection::edit::keys;
use crate::injection::facts::{Judge, in_env};
use crate::injection::member_service;
use crate::injection::start::POD;
use crate::names;
use crate::profile::rules::matches;
use policies::policy::fault::{quiet, quoted};

/// The annotation of a StatefulSet with what follows `POD.` in its members' hosts.
const DOMAIN: &str = "pilotmesh.io/member-domain";
/// The default of `storage.dbPath`. The official image declares it as a volume, which hides a PVC that is mounted above it.
const DEFAULT_DIRECTORY: &str = "/data/db";
/// The names in the volume that the pilot uses.
const TAKEN: [&str; 7] = [".", "..", "before-upgrade", "launcher", "pilot", "retired", "staged"];

/// The path of the data directory within the volume, unless the driver's default applies.
pub(super) fn data_directory(
    judge: &mut Judge<'_>,
    launch: &Launch<'_>,
    volume: &str,
    options: &Options,
) -> Option<String> {
    let configured = launch.get("storage.dbPath");
    let directory = configured.as_deref().unwrap_or(DEFAULT_DIRECTORY).trim_end_matches('/');
    if directory == volume {
        if launch.get("storage.directoryPerDB").is_some_and(|value| value != "false") {
            let rule =
                "keep its data in a directory of the PVC, or the databases' directories would lie beside the pilot's";
            let remedy = "set dbPath to a directory in the PVC. In a running cluster, move each stopped member's files there, \
                          one member at a time";
            launch.refuse(judge, "storage.directoryPerDB", rule, remedy);
        }
        return Some(String::new());
    }
    let is_hidden = volume == "/data" && matches("/data/(db|configdb)(/.*)?", directory);
    let is_usable = |path: &&str| path.split('/').all(|name| matches(r"[-.\w]+", name) && !TAKEN.contains(&name));
    let path = directory.strip_prefix(volume).and_then(|rest| rest.strip_prefix('/'));
    if !is_hidden && let Some(path) = path.filter(is_usable) {
        return Some(path.to_owned());
    }
    if options.adopt {
        let rule = format!(
            "keep its data in a fixed directory of the PVC at {volume}, and not on the image's own volume {DEFAULT_DIRECTORY}"
        );
        let remedy = format!(
            "if the data is outside the PVC, {RESTART_LOSES_DATA}: leave the pods as they are, and import it \
             into a new cluster (docs/tasks/import.md)"
        );
        launch.refuse(judge, "storage.dbPath", &rule, &remedy);
    } else {
        judge.notes.push(format!(
            "MongoDB's data directory becomes {volume}/data. Data elsewhere on the PVCs is not noticed, and the cluster \
             starts empty beside it"
        ));
    }
    None
}

/// The replica set's name.
pub(super) fn replica_set(judge: &mut Judge<'_>, launch: &Launch<'_>) -> String {
    let Some(name) = launch.replica_set() else {
        return judge.own_name().to_owned();
    };
    if !matches(r"[-.\w]+", &name) {
        let rule = "name the replica set with letters, digits and `-_.`, in a value that the input shows";
        launch.refuse(judge, REPLICA_SET, rule, "write the name out");
    }
    name
}

/// The DNS name below which the members have their hosts. It depends only on the StatefulSet, so that every injection finds
/// the same.
pub(super) fn domain(judge: &mut Judge<'_>, launch: &Launch<'_>, options: &Options) -> Option<String> {
    let set = judge.set;
    let service = member_service::check(judge, options)?;
    let is_of_service = |domain: &&str| names::is_subdomain(domain) && domain.split('.').next() == Some(service);
    let rule = format!("give the members the host POD.{}, or a longer form of it", quiet(service));
    let annotation = keys(&["metadata", "annotations", DOMAIN]);
    if let Some(domain) = set.text_at(&["metadata", "annotations", DOMAIN]) {
        if !is_of_service(&domain) {
            judge.conflict(&annotation, &quoted(domain), &rule, "write what follows the pod's name in `rs.conf()`");
        }
        return Some(domain.to_owned());
    }
    let advertised = launch.variable(bitnami::HOST);
    if let Some(domain) = advertised.and_then(|host| host.strip_prefix(POD)?.strip_prefix('.')).filter(is_of_service) {
        return Some(domain.to_owned());
    }
    let namespace = set.text_at(&["metadata", "namespace"]);
    if !options.adopt && advertised.is_none() {
        return Some(names::service_host(service, namespace));
    }
    if launch.command.starter == Starter::Bitnami || advertised.is_some() {
        let found = advertised.map_or("missing".to_owned(), quoted);
        let remedy = "set metadata.namespace if the host refers to it. Members with external or IP addresses must first get \
                      their DNS names, in this variable and with `rs.reconfig()`";
        judge.conflict(&in_env(&launch.name, bitnami::HOST), &found, &rule, remedy);
        return None;
    }
    let remedy = format!("set the annotation {DOMAIN} to what follows the pod's name in `rs.conf()`");
    if namespace.is_none() {
        judge.missing(&keys(&["metadata", "namespace"]), "be set, because it is part of the members' hosts", &remedy);
        return None;
    }
    let domain = format!("{}.cluster.local", names::service_host(service, namespace));
    let scripts = scripts::text(judge);
    if matches("(?s).*(rs\\.initiate|replSetInitiate).*", &scripts) && !scripts.contains(&format!(".{domain}")) {
        let rule =
            format!("be set, because the script that initiates the replica set does not use the hosts POD.{domain}");
        judge.missing(&annotation, &rule, &remedy);
    }
    judge.notes.push(format!(
        "before you apply this, check that `rs.conf()` lists each member as POD.{domain}:{PORT}. Otherwise {remedy}"
    ));
    Some(domain)
}

/// Services and clients must still find MongoDB where they do now, and no further clients may.
pub(super) fn check_addresses(judge: &mut Judge<'_>, launch: &Launch<'_>) {
    if launch.get("net.port").is_some_and(|port| port != PORT.to_string()) {
        let rule = format!("use port {PORT}, on which the pilot lets MongoDB listen");
        let remedy = "change it together with the Services, the clients and `rs.conf()`, and roll that out first";
        launch.refuse(judge, "net.port", &rule, remedy);
    }
    if launch.get("net.bindIpAll").as_deref() == Some("true") {
        return;
    }
    let is_local = |address: &str| matches(r"localhost|127\..*|::1|/.*", address.trim());
    match launch.get("net.bindIp") {
        Some(addresses) if addresses.split(',').all(is_local) => {
            let rule = "listen on the pod's address, as MongoDB does under a pilot";
            let remedy = "add that address if other pods may connect; otherwise leave this StatefulSet as it is";
            launch.refuse(judge, "net.bindIp", rule, remedy);
        }
        None if launch.command.starter == Starter::Command => judge.notes.push(
            "warning: without --bind_ip, MongoDB accepts clients only from its own pod. Under a pilot, other pods can \
             connect too"
                .to_owned(),
        ),
        Some(_) | None => {}
    }
}
