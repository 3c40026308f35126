//! Whether an adopted cluster can form again after all its pods have stopped.
//!
//! With a pilot, a pod is ready only once a manager is elected. So nothing that the election needs may wait for a ready pod.

use super::inject::Configuration;
use crate::injection::adoption::{hosts, service_of};
use crate::injection::companions::selects;
use crate::injection::edit::keys;
use crate::injection::facts::{Judge, in_container, orphan_command};
use crate::manifest::{Map, Value};
use policies::policy::fault::quiet;

const SEEDS: &str = "discovery.seed_hosts";
const SEED_SERVICE: &str = "a headless Service that selects these pods and has publishNotReadyAddresses: true";

pub(super) fn check(judge: &mut Judge<'_>, container: &str, configuration: &Configuration) {
    let replicas = judge.set.at(&["spec", "replicas"]).and_then(Value::whole);
    if configuration.get("discovery.type") == Some("single-node") {
        let remedy = if replicas.is_some_and(|replicas| replicas > 1) {
            "each pod is a cluster of its own, so leave it as it is: restore snapshots into a new cluster".to_owned()
        } else {
            format!(
                "replace it with {SEEDS}, set to the name of {SEED_SERVICE}, and roll that out first. The server then enforces \
                 its bootstrap checks: it needs vm.max_map_count of 262144 or node.store.allow_mmap: false, and with \
                 security, TLS on the transport port"
            )
        };
        let at = configuration.place(container, "discovery.type");
        judge.conflict(&at, "single-node", "be absent, because such a server accepts no members", &remedy);
    } else {
        check_seeds(judge, container, configuration);
    }
    if judge.set.text_at(&["spec", "podManagementPolicy"]) == Some("Parallel") {
        return;
    }
    let remedy = format!(
        "set it to Parallel in the input. The field is immutable, so before you apply the result, run `{}`, which \
         keeps pods and PVCs, and check that spec.replicas is the current count",
        orphan_command(judge.set)
    );
    let why = "after all pods have stopped, the first would wait forever for the others";
    if replicas == Some(1) {
        judge
            .notes
            .push(format!("spec.podManagementPolicy is OrderedReady, so if you scale out, then {why}: {remedy}"));
    } else {
        let at = keys(&["spec", "podManagementPolicy"]);
        judge.object(&at, "OrderedReady", &format!("be Parallel, because {why}"), &remedy);
    }
}

fn check_seeds(judge: &mut Judge<'_>, container: &str, configuration: &Configuration) {
    let seeds = hosts(configuration.get(SEEDS).unwrap_or_default());
    let is_unknown = configuration.has(SEEDS) && configuration.get(SEEDS).is_none();
    if seeds.is_empty() && !is_unknown && !configuration.has("discovery.seed_providers") {
        let remedy = format!(
            "if a ConfigMap sets it, add that to the input. Otherwise set it to the name of {SEED_SERVICE}, and roll that out first"
        );
        let rule = "have seeds, or its members cannot find each other";
        return judge.object(&in_container(container, &[]), &format!("a server without {SEEDS}"), rule, &remedy);
    }
    let services: Vec<Option<&Map>> = seeds.iter().map(|seed| judge.other("Service", service_of(seed))).collect();
    let pools = judge.pools();
    if services.iter().flatten().any(|service| pools.iter().any(|set| lists_unready_pods(service, set))) {
        return;
    }
    if services.is_empty() || services.contains(&None) {
        return judge.notes.push(format!(
            "the input does not show the Service of {SEEDS}. Make sure that it is {SEED_SERVICE}, or the cluster cannot form \
             after all its pods have stopped"
        ));
    }
    let name = quiet(service_of(&seeds[0]));
    let found = format!("a name of Service {name}, which lists these pods only once they are ready or not at all,");
    let rule = "resolve to them before they are ready, or the cluster cannot form after all its pods have stopped";
    let remedy = format!(
        "if Service {name} selects these pods, set publishNotReadyAddresses: true in it, and let clients use another Service. \
         If it selects others, this is one part of a larger cluster: add its other StatefulSets to the input, and name \
         them with --pool"
    );
    judge.object(&configuration.place(container, SEEDS), &found, rule, &remedy);
}

fn lists_unready_pods(service: &Map, set: &Value) -> bool {
    let spec = service.get("spec").unwrap_or(&Value::Nothing);
    spec.at(&["publishNotReadyAddresses"]) == Some(&Value::Flag(true))
        && spec.at(&["selector"]).and_then(Value::map).is_some_and(|labels| selects(labels, set))
}
