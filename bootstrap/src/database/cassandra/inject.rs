//! The steps of `pilot inject` that are specific to Cassandra.

use super::{Cassandra, PROFILE, adoption, configuration};
use crate::database::Injection;
use crate::inject::database::Image;
use crate::inject::edit::{Step, find};
use crate::inject::facts::{Judge, in_container, in_env};
use crate::inject::{Options, Work};
use crate::pod::{PilotParts, Rack};
use policies::fault::quoted;

/// Variables that have no effect under a pilot: most of them the official image's entry point writes into
/// `cassandra.yaml`. With what takes their place.
const DEAD_VARIABLES: [(&str, &str); 10] = [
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

    fn check_image(&self, judge: &mut Judge<'_>, container: &str, image: &Image<'_>) {
        let (at, found) = (in_container(container, &["image"]), quoted(image.whole));
        if image.repository.contains("bitnami") {
            let rule = "have the official image's layout, with its configuration in /etc/cassandra";
            judge.conflict(&at, &found, rule, "use cassandra:5.0");
        } else if let Some(tag) = image.tag.filter(|tag| is_other_version(tag)) {
            judge.conflict(
                &at,
                &quoted(tag),
                "be Cassandra 4.1 or 5.0",
                "use such an image; upgrade a running cluster to 4.1 first",
            );
        }
    }

    fn check_container(&self, judge: &mut Judge<'_>, container: &str, data: Option<&str>, options: &Options) {
        if let Some(value) = judge.variable(container, "LOCAL_JMX").filter(|value| *value != "yes") {
            let rule = "be `yes` or absent, because the pilot runs nodetool locally and without a password";
            judge.conflict(&in_env(container, "LOCAL_JMX"), &quoted(value), rule, "remove it");
        }
        if options.adopt {
            adoption::starts_as_before(judge, container);
            if let Some(data) = data {
                adoption::lies_as_before(judge, data);
            }
        }
    }

    fn review_configuration(&self, judge: &mut Judge<'_>, container: &str, options: &Options) -> Vec<String> {
        if options.adopt { Vec::new() } else { configuration::review(judge, container, options) }
    }

    fn take_over(&self, work: &mut Work, parts: &mut PilotParts) {
        // In an adopted cluster, the image's entry point still reads these variables.
        if !parts.adopt {
            parts.cluster_name = literal(work, "CASSANDRA_CLUSTER_NAME", "--cluster-name");
            parts.data_center = literal(work, "CASSANDRA_DC", "--data-center");
            parts.rack = literal(work, "CASSANDRA_RACK", "--rack").map(Rack::Named);
        }
    }

    fn instead_of_command(&self) -> &'static str {
        "the launcher starts `cassandra -f` itself. Move any settings to a mounted cassandra.yaml or to driver.yaml \
         (--settings-configmap)"
    }

    fn finish(&self, work: &mut Work, parts: &PilotParts) {
        if parts.adopt {
            return;
        }
        let Work { editor, notes, container, .. } = work;
        let is_set = |at: &[Step]| find(editor.root(), at).is_some();
        for (variable, instead) in DEAD_VARIABLES {
            if is_set(&in_env(container, variable)) {
                notes.push(format!("variable {variable} has no effect: {instead}"));
            }
        }
        let has_limit = is_set(&in_container(container, &["resources", "limits", "memory"]));
        if parts.settings.is_none() && !has_limit && !is_set(&in_env(container, "MAX_HEAP_SIZE")) {
            notes.push(format!(
                "container {container} has no heap size and no memory limit, so Cassandra sizes its heap by the \
                 node's memory: set resources.limits.memory or MAX_HEAP_SIZE"
            ));
        }
    }

    fn removal_note(&self) -> &'static str {
        "if the pilots initialized this cluster, Cassandra starts only with the same names. Before you apply \
         this, set these variables in the database container: CASSANDRA_CLUSTER_NAME as in `nodetool \
         describecluster`, CASSANDRA_ENDPOINT_SNITCH=GossipingPropertyFileSnitch, and CASSANDRA_DC, \
         CASSANDRA_RACK and CASSANDRA_NUM_TOKENS as in `nodetool status`"
    }
}

/// Whether an image tag names a version other than 4.1 and 5.0.
fn is_other_version(tag: &str) -> bool {
    let numbers: Vec<&str> = tag.split('-').next().unwrap_or(tag).split('.').take(2).collect();
    tag.starts_with(|c: char| c.is_ascii_digit()) && !matches!(numbers[..], ["4" | "5"] | ["4", "1"] | ["5", "0"])
}

/// The value of an entry point variable that becomes this argument of the pilot.
fn literal(work: &mut Work, variable: &str, argument: &str) -> Option<String> {
    let value = find(work.editor.root(), &in_env(&work.container, variable))?.text_at(&["value"]).map(str::to_owned);
    if value.is_none() {
        work.notes.push(format!(
            "variable {variable} has no effect because it is not a literal value: add {argument} to the pilot \
             container's arguments"
        ));
    }
    value
}
