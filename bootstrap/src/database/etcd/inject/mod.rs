//! The steps of `pilot inject` that are specific to etcd.
//!
//! The launcher runs `etcd` itself, never the container's command. So everything that the command says is translated into
//! `driver.yaml` or refused, also in an adopted cluster.

mod adoption;
mod launch;
mod layout;
mod overrides;
mod security;

use super::{Etcd, PROFILE, check, render};
use crate::injection::adoption::hosts;
use crate::injection::edit::keys;
use crate::injection::facts::{Judge, in_container};
use crate::injection::translation::Translation;
use crate::injection::{Injection, Options, member_service, voters};
use crate::manifest::{Map, Value};
use crate::pod::{self, PilotParts};
use crate::profile::image::Image;
use crate::profile::rules::matches;
use crate::resource::voters::directories;
use launch::Launch;

impl Injection for Etcd {
    fn recognizes(&self, image: &Image<'_>) -> bool {
        image.name() == PROFILE.name
    }

    fn check_container(&self, judge: &mut Judge<'_>, container: &str, _: Option<&str>, options: &Options) {
        check_not_control_plane(judge);
        judge.check_translatable(container, options);
    }

    fn translates_configuration(&self) -> bool {
        true
    }

    fn translate(&self, judge: &mut Judge<'_>, container: &str, data: &str, options: &Options) -> Option<Translation> {
        let launch = Launch::read(judge, container);
        for problem in &launch.problems {
            let rule = "show how etcd is started, because the launcher starts it in place of this command";
            let remedy = "run etcd directly, with its flags in args or in ETCD_* variables. In a running cluster, keep every \
                          value that etcd logs at its start, above all data-dir and the certificates, and roll that out first";
            judge.conflict(&in_container(container, &["command"]), problem, rule, remedy);
        }
        if !launch.problems.is_empty() {
            member_service::check(judge, options);
            if options.adopt {
                voters::check_pod_order(judge);
            }
            return None;
        }
        if options.adopt {
            adoption::check(judge, &launch);
        }
        layout::check_ports(judge, &launch);
        security::check_passwords(judge, &launch, options);
        let client_tls = security::client_volume(judge, &launch, options);
        let internode_tls = security::peer_volume(judge, &launch, options);
        let overrides = overrides::of(judge, &launch, options);
        let flags =
            overrides.entries().iter().filter_map(|flag| Some((flag.key.clone(), flag.value.text()?.to_owned())));
        judge.review_settings(container, data, &Vec::from_iter(flags));
        let settings = Map::default()
            .with("data", layout::data_directory(judge, &launch, data, options))
            .with("domain", layout::domain(judge, &launch, options))
            .with("overrides", (!overrides.is_empty()).then(|| serde_json::json!(overrides).to_string()));
        Some(Translation { settings, client_tls, internode_tls, key_file: None })
    }

    /// The server reads its flags from variables too, such as the paths of its certificates.
    fn translates_file(&self, judge: &Judge<'_>, container: &str, path: &str) -> bool {
        let variables = judge.environment(container).variables;
        let mut files =
            variables.iter().filter(|(name, _)| matches("ETCD_.*(CERT|KEY|CA|CRL)_FILE|ETCD_AUTH_TOKEN", name));
        files.any(|(_, value)| value.as_ref().is_some_and(|value| value.contains(path)))
    }

    fn review_configuration(&self, judge: &mut Judge<'_>, _: &str, _: &Options) -> Vec<String> {
        let replicas = judge.set.at(&["spec", "replicas"]).and_then(Value::whole);
        let replicas = replicas.and_then(|replicas| u32::try_from(replicas).ok());
        Vec::from_iter(replicas.and_then(|replicas| check::size_warning("spec.replicas", replicas)))
    }

    fn membership(&self, judge: &Judge<'_>, container: &str) -> (Option<String>, Vec<String>) {
        let launch = Launch::read(judge, container);
        let members = launch.get("initial-cluster").unwrap_or_default().split(',');
        let addresses: Vec<&str> = members.filter_map(|member| Some(member.split_once("://")?.1)).collect();
        (launch.get("initial-cluster-token").map(str::to_owned), hosts(&addresses.join(",")))
    }

    fn driver_settings(&self, parts: &PilotParts) -> Map {
        directories(&parts.data)
            .with("credentials", parts.credentials.as_ref().map(|_| pod::CREDENTIALS_AT))
            .with("superuser", parts.superuser.as_ref().map(|_| pod::SUPERUSER_AT))
            .with("tls", render::certificates(parts.client_tls.is_some(), parts.internode_tls.is_some()))
    }

    fn adoption_changes(&self) -> &'static [&'static str] {
        &[
            "starts etcd without the image's entry point, and keeps the keys, the users and your compaction flags",
            "turns pre-vote on and sets GOMEMLIMIT from the memory limit, unless you have set them, and serves metrics on \
             port 2381",
            "lets the pilots add and remove members, move the leader, and defragment the members",
        ]
    }

    fn data_transfer(&self) -> &'static str {
        "restore a snapshot with etcdutl into a new StatefulSet without pilots, which you then adopt"
    }

    fn stores_member_hosts(&self) -> bool {
        true
    }

    fn removal_note(&self) -> &'static str {
        "before you apply this, make sure that the container starts etcd with the names and peer URLs that `etcdctl member \
         list` shows, with the data directory in the annotation pilotmesh.io/driver, and with the same certificates. On another \
         data directory, etcd starts empty"
    }

    fn adopted_removal_note(&self) -> Option<&'static str> {
        Some(
            "apply this only while no operation is in progress (`pilot status`). If you changed the image, change it back \
             too, at the same minor version: the container's own command and probes may need its scripts. If you scaled the \
             cluster, update its initial-cluster first",
        )
    }

    fn adopts_as_root(&self) -> bool {
        true
    }
}

/// The coordinator's Lease is stored in Kubernetes, so the pilots could not repair the etcd behind it.
fn check_not_control_plane(judge: &mut Judge<'_>) {
    let set = judge.set;
    let is_labelled = set.text_at(&["metadata", "namespace"]) == Some("kube-system")
        && set.text_at(&["spec", "template", "metadata", "labels", "tier"]) == Some("control-plane");
    let is_node_pki =
        |volume: &Value| volume.text_at(&["hostPath", "path"]).is_some_and(|path| path.starts_with("/etc/kubernetes"));
    if is_labelled || set.list_at(&["spec", "template", "spec", "volumes"]).iter().any(is_node_pki) {
        let rule = "be another etcd, because the pilots need the Kubernetes API to repair it";
        judge.conflict(&keys(&["spec", "template"]), "a part of the control plane", rule, "leave it as it is");
    }
}
