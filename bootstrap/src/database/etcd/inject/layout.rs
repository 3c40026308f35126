//! Where a member keeps its data, and at which addresses it is reached.

use super::launch::Launch;
use crate::database::etcd::{CLIENT_PORT, METRICS_PORT, PEER_PORT};
use crate::injection::Options;
use crate::injection::database::RESTART_LOSES_DATA;
use crate::injection::facts::Judge;
use crate::injection::member_service;
use crate::injection::start::{POD, is_known};
use crate::manifest::Value;
use crate::names;
use crate::profile::rules::matches;
use policies::policy::fault::quiet;

/// Where Bitnami's image expects its volume. Its scripts always use `data` in it.
pub(super) const BITNAMI_VOLUME: &str = "/bitnami/etcd";
/// The remedy for a running cluster that cannot be expressed.
pub(super) const MIGRATE: &str = "leave this cluster as it is, restore a snapshot of it with etcdutl into a new StatefulSet \
                                  without pilots, and adopt that";
/// The names in the volume that the pilot uses.
const TAKEN: [&str; 7] = [".", "..", "before-upgrade", "launcher", "pilot", "retired", "staged"];

/// The name of the data directory within the volume, unless the driver's default applies.
pub(super) fn data_directory(
    judge: &mut Judge<'_>,
    launch: &Launch,
    volume: &str,
    options: &Options,
) -> Option<String> {
    if options.adopt && launch.get("wal-dir").is_some() {
        launch.refuse(judge, "wal-dir", "keep the write-ahead log in the data directory", MIGRATE);
    }
    let directory = match launch.get("data-dir") {
        Some(directory) => directory.trim_end_matches('/'),
        None if volume == BITNAMI_VOLUME => return None,
        None => "",
    };
    if directory == volume {
        return Some(String::new());
    }
    let name = directory.strip_prefix(volume).and_then(|rest| rest.strip_prefix('/'));
    if let Some(name) = name.filter(|name| matches(r"[-.\w]+", name) && !TAKEN.contains(name)) {
        return Some(name.to_owned());
    }
    if options.adopt {
        let rule = format!("set data-dir to the PVC's mount path, {volume}, or to a fixed directory directly in it");
        let remedy = format!(
            "name the directory that etcd's log shows, and mount it with subPath if it is deeper in the PVC. If the data is \
             outside the PVC, {RESTART_LOSES_DATA}: {MIGRATE}"
        );
        launch.refuse(judge, "data-dir", &rule, &remedy);
    } else {
        judge.notes.push(format!(
            "etcd's data directory becomes {volume}/data. Data elsewhere on the PVCs is not noticed, and the cluster starts \
             empty beside it"
        ));
    }
    None
}

/// The DNS name below which the members have their URLs.
pub(super) fn domain(judge: &mut Judge<'_>, launch: &Launch, options: &Options) -> Option<String> {
    let set = judge.set;
    let service = member_service::check(judge, options)?;
    let url = launch.get("initial-advertise-peer-urls").unwrap_or_default();
    // The domain must not depend on the number of replicas, which changes.
    let url = if options.adopt { with_pod_name(judge, url) } else { for_any_pod(judge, url) };
    if let Some(domain) = domain_in(&url).filter(|domain| domain.split('.').next() == Some(service)) {
        return Some(domain.to_owned());
    }
    if !options.adopt {
        return Some(names::service_host(service, set.text_at(&["metadata", "namespace"])));
    }
    let rule =
        format!("have one peer URL with the host POD.{}, or a longer form of it, and port {PEER_PORT}", quiet(service));
    let remedy = if is_known(&url) {
        "change each member's URL with `etcdctl member update`, set the flag to match, and roll that out first"
    } else {
        "write it out as `etcdctl member list` shows it, with a variable only for the pod's name, or set metadata.namespace"
    };
    launch.refuse(judge, "initial-advertise-peer-urls", &rule, remedy);
    None
}

fn domain_in(url: &str) -> Option<&str> {
    let address = url.strip_prefix("http://").or(url.strip_prefix("https://"))?;
    let host = address.strip_suffix(&format!(":{PEER_PORT}"))?;
    host.strip_prefix(POD)?.strip_prefix('.').filter(|domain| names::is_subdomain(domain))
}

/// The manifest of a single member may spell its pod's name out, and keep that when the pilots scale it.
pub(super) fn with_pod_name(judge: &Judge<'_>, value: &str) -> String {
    let replicas = judge.set.at(&["spec", "replicas"]).and_then(Value::whole).unwrap_or(1);
    if replicas > 1 && !judge.had_pilots {
        return value.to_owned();
    }
    for_any_pod(judge, value)
}

fn for_any_pod(judge: &Judge<'_>, value: &str) -> String {
    value.replacen(&format!("{}-0", judge.own_name()), POD, 1)
}

/// Services and clients must still find etcd where they do now, and no further clients may.
pub(super) fn check_ports(judge: &mut Judge<'_>, launch: &Launch) {
    for (flag, port) in [("listen-client-urls", CLIENT_PORT), ("listen-peer-urls", PEER_PORT)] {
        let Some(urls) = launch.get(flag) else { continue };
        if !all_match(urls, &format!("https?://.*:{port}/?")) {
            let rule = format!("have only http or https URLs with port {port}, on which the pilot lets etcd listen");
            launch.refuse(
                judge,
                flag,
                &rule,
                "change it together with the Services and clients, and roll that out first",
            );
        }
    }
    if launch.get("listen-client-urls").is_some_and(|urls| all_match(urls, r".*//(localhost|127\.0\.0\.1|\[::1\]):.*"))
    {
        let rule = "listen on the pod's address, as etcd does under a pilot";
        let remedy = "add that address if other pods may connect; otherwise leave this StatefulSet as it is";
        launch.refuse(judge, "listen-client-urls", rule, remedy);
    }
    if launch.get("listen-client-urls").is_none() && judge.mount_at(&launch.container, BITNAMI_VOLUME).is_none() {
        judge.notes.push(
            "warning: without listen-client-urls, etcd accepts clients only from its own pod. Under a pilot, other pods can \
             connect too"
                .to_owned(),
        );
    }
    if launch.get("listen-metrics-urls").is_some_and(|urls| !all_match(urls, &format!("http://.*:{METRICS_PORT}"))) {
        judge
            .notes
            .push(format!("etcd's metrics move to port {METRICS_PORT}, over plain HTTP: update what scrapes them"));
    }
}

fn all_match(urls: &str, pattern: &str) -> bool {
    urls.split(',').all(|url| matches(pattern, url.trim()))
}
