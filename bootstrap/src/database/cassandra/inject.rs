//! The steps of `pilot inject` that are specific to Cassandra.

use super::{Cassandra, PROFILE, adoption, configuration, layout, ring};
use crate::access::Generated;
use crate::injection::Injection;
use crate::injection::Options;
use crate::injection::adoption::hosts;
use crate::injection::database::Data;
use crate::injection::edit::find;
use crate::injection::facts::{Judge, in_container, in_env};
use crate::manifest::tree::{Map, map};
use crate::pod::{self, PilotParts};
use crate::profile::image::Image;
use crate::profile::rules::matches;
use crate::ring::Ring;
use policies::policy::fault::quoted;

/// Variables that have no effect under a pilot: most of them the official image's entry point writes into
/// `cassandra.yaml`. With what takes their place.
pub(super) const DEAD_VARIABLES: [(&str, &str); 10] = [
    ("CASSANDRA_SEEDS", "the pilots choose the seeds"),
    ("CASSANDRA_BROADCAST_ADDRESS", "the pilot sets the addresses"),
    ("CASSANDRA_BROADCAST_RPC_ADDRESS", "the pilot sets the addresses"),
    ("CASSANDRA_LISTEN_ADDRESS", "the pilot sets the addresses"),
    ("CASSANDRA_RPC_ADDRESS", "the pilot sets the addresses"),
    ("CASSANDRA_START_RPC", "Cassandra 4.0 removed this setting"),
    ("CASSANDRA_ENDPOINT_SNITCH", "the pilot sets GossipingPropertyFileSnitch"),
    (
        "CASSANDRA_NUM_TOKENS",
        "set num_tokens in a mounted cassandra.yaml, or under `overrides` in driver.yaml (--settings-configmap)",
    ),
    ("JVM_EXTRA_OPTS", "move it to `jvm_options` in driver.yaml (--settings-configmap)"),
    ("CASSANDRA_CONF", "only its cassandra.yaml is read; set run.image.conf in driver.yaml for the other files"),
];

impl Injection for Cassandra {
    fn recognizes(&self, image: &Image<'_>) -> bool {
        image.name() == PROFILE.image
    }

    fn separable_directories(&self) -> &'static [&'static str] {
        &layout::SEPARABLE
    }

    fn locate_data(&self, judge: &mut Judge<'_>, container: &str, data: &mut Data, options: &Options) {
        layout::locate(judge, container, data, options);
    }

    fn check_container(&self, judge: &mut Judge<'_>, container: &str, _: Option<&str>, options: &Options) {
        let rule = "be `yes` or absent, because the pilot runs nodetool locally and without a password";
        match judge.environment(container).variables.remove("LOCAL_JMX") {
            Some(Some(value)) if !["yes", ""].contains(&value.as_str()) => {
                judge.conflict(&in_env(container, "LOCAL_JMX"), &quoted(&value), rule, "remove it");
            }
            Some(None) => {
                judge.notes.push(format!("variable LOCAL_JMX has a value that is not in the input: it must {rule}"))
            }
            Some(Some(_)) | None => {}
        }
        if options.adopt {
            adoption::starts_as_before(judge, container);
            // A returning member is its own seed, and becomes ready without the others.
            if judge.set.text_at(&["spec", "podManagementPolicy"]) != Some("Parallel") {
                judge.notes.push(
                    "spec.podManagementPolicy stays OrderedReady: after an outage the members return one at a time, and one \
                     that cannot start keeps all after it down. To change that, recreate the StatefulSet with Parallel"
                        .to_owned(),
                );
            }
        } else {
            judge.check_cluster_name(container, "CASSANDRA_CLUSTER_NAME");
        }
    }

    fn review_configuration(&self, judge: &mut Judge<'_>, container: &str, options: &Options) -> Vec<String> {
        if options.adopt {
            return configuration::review_adopted(judge, container, options);
        }
        let (mut notes, variables) =
            (configuration::review(judge, container, options), judge.environment(container).variables);
        for (variable, instead) in DEAD_VARIABLES.iter().filter(|(variable, _)| variables.contains_key(*variable)) {
            // The pilots do what these did, so nothing is lost.
            if !matches(".*_(SEEDS|ADDRESS|START_RPC)", variable) {
                notes.push(format!("variable {variable} has no effect: {instead}"));
            }
        }
        let has_limit = find(judge.set, &in_container(container, &["resources", "limits", "memory"])).is_some();
        if options.settings.is_none() && !has_limit && !variables.contains_key("MAX_HEAP_SIZE") {
            notes.push(format!(
                "container {container} has no heap size and no memory limit, so Cassandra sizes its heap by the \
                 node's memory: set resources.limits.memory or MAX_HEAP_SIZE"
            ));
        }
        notes
    }

    fn membership(&self, judge: &Judge<'_>, container: &str) -> (Option<String>, Vec<String>) {
        let seeds = judge.variable(container, "CASSANDRA_SEEDS").unwrap_or_default();
        (judge.variable(container, "CASSANDRA_CLUSTER_NAME"), hosts(&seeds))
    }

    fn datacenter(&self, judge: &Judge<'_>, container: &str) -> Option<String> {
        judge.variable(container, ring::inject::DATACENTER_VARIABLE)
    }

    fn ring_settings(&self, judge: &mut Judge<'_>, container: &str, flags: &Ring, options: &Options) -> Option<Map> {
        Some(ring::inject::settings(judge, container, flags, options))
    }

    fn driver_settings(&self, parts: &PilotParts) -> Map {
        let tls = map! { "folder": pod::TLS_AT, "client": map! { "secret": pod::CLIENT_TLS_AT } };
        let is_generated = parts.client_tls == Some(Generated::Certificate.name(&parts.set));
        let tls = tls.with("internode", is_generated.then(|| map! { "secret": pod::CLIENT_TLS_AT }));
        map! {
            "run": map! { "image": map! { "conf": "/etc/cassandra" } },
            "volume": &parts.data,
            "config": format!("{}/config", pod::RUN_AT),
        }
        .with("credentials", parts.credentials.as_ref().map(|_| pod::CREDENTIALS_AT))
        .with("superuser", parts.superuser.as_ref().map(|_| pod::SUPERUSER_AT))
        .with("tls", parts.client_tls.as_ref().map(|_| tls))
    }

    fn instead_of_command(&self) -> Option<&'static str> {
        Some(
            "the launcher starts `cassandra -f` itself. Move any settings to a mounted cassandra.yaml or to driver.yaml \
         (--settings-configmap)",
        )
    }

    fn adoption_changes(&self) -> &'static [&'static str] {
        &[
            "overrides CASSANDRA_SEEDS, and keeps your other settings, the roles and each keyspace's replication",
            "lets the pilots decommission a member when you scale in, and run the cleanup and the repairs of the policy",
        ]
    }

    fn data_transfer(&self) -> &'static str {
        "stream a snapshot into a new cluster with sstableloader"
    }

    fn removal_note(&self) -> &'static str {
        "if the pilots initialized this cluster, Cassandra starts only with the same names. Before you apply \
         this, set these variables in the database container: CASSANDRA_CLUSTER_NAME as in `nodetool \
         describecluster`, CASSANDRA_ENDPOINT_SNITCH=GossipingPropertyFileSnitch, and CASSANDRA_DC, \
         CASSANDRA_RACK and CASSANDRA_NUM_TOKENS as in `nodetool status`"
    }
}
