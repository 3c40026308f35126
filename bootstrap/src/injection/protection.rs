//! The PodDisruptionBudget and the NetworkPolicy of an injected StatefulSet, unless the manifest has its own.

use super::Options;
use super::companions::{identity, is_generated_for, mark, selector, selects};
use super::facts::{Facts, Judge};
use super::safeguards::{Admit, Decided};
use crate::api::POOL_OF;
use crate::manifest::tree::{Map, Value, list, map};
use crate::network::{self, CLIENT_OF, tcp};
use crate::pod::{HTTP_PORT, METRICS_PORT};
use crate::setup::Setup;

const BUDGET: &str = "PodDisruptionBudget";
const POLICY: &str = "NetworkPolicy";

/// Those to print. If the output has no room for them, a note says so.
pub(super) fn objects(
    judge: &Judge<'_>,
    facts: &Facts,
    injected: &Map,
    options: &Options,
    decided: &Decided,
    notes: &mut Vec<String>,
) -> Vec<Map> {
    let Some(flags) = &judge.options.safeguards else { return Vec::new() };
    let needs_budget = !has_own_budget(judge.set, judge.others);
    let of_pools = judge.options.group.as_ref().map(|group| Map::default().with(POOL_OF, Some(&group.first)));
    let pods = if flags.adds_objects { of_pools.as_ref().or(selector(judge.set)) } else { None };
    let Some(pods) = pods else {
        if needs_budget || !has_own_network_policy(judge.set, judge.others) {
            let all = judge.options.companions.way_to_all();
            notes.push(format!("warning: this output has no {BUDGET} or {POLICY}: {all}, or write your own"));
        }
        return Vec::new();
    };
    let setup = Setup::of(judge.profile, injected);
    let mut objects = Vec::new();
    if needs_budget {
        // A spare raises the limit, which a GitOps tool would undo. Until the pilots set it, no ready pod can be evicted.
        let spec = Map::default()
            .with("maxUnavailable", (!decided.follows_members).then_some(1))
            .with("unhealthyPodEvictionPolicy", Some("AlwaysAllow"))
            .with("selector", Some(map! { "matchLabels": pods.clone() }));
        let budget = setup.object("policy/v1", BUDGET, &facts.set).with("spec", Some(spec));
        objects.push(budget.about("Allows one eviction at a time. A pod that is not ready can always be evicted."));
    }
    if let Some(clients) = decided.clients.filter(|clients| *clients != Admit::Unmanaged) {
        let mut ingress = vec![network::between_members(judge.profile, pods.clone())];
        ingress.extend(client_rules(judge, facts, options, clients));
        ingress.extend([network::state(&flags.state_namespaces), network::metrics(judge.profile)]);
        let spec = map! {
            "podSelector": map! { "matchLabels": pods.clone() },
            "policyTypes": list!["Ingress"],
            "ingress": ingress,
        };
        objects.push(setup.object("networking.k8s.io/v1", POLICY, &facts.set).with("spec", Some(spec)));
    }
    for object in &mut objects {
        mark(object, &facts.set);
    }
    objects
}

/// The rules for the database's clients, and for the pod's other containers, such as an exporter.
fn client_rules(judge: &Judge<'_>, facts: &Facts, options: &Options, clients: Admit) -> Vec<Map> {
    let client_port = judge.profile.client_port.number;
    let peer_port = judge.profile.peer_port.number;
    let mut of_database = vec![tcp(client_port)];
    // A running cluster may have peers that the selector misses: another datacenter, or a pool that has no pilots yet.
    if peer_port != client_port && (options.adopt || clients == Admit::Anybody) {
        of_database.push(tcp(peer_port));
    }
    let mut of_others = Vec::new();
    let pod = judge.set.at(&["spec", "template", "spec"]).unwrap_or(&Value::Nothing);
    for container in pod.list_at(&["initContainers"]).iter().chain(pod.list_at(&["containers"])) {
        let ports = if container.name() == Some(&facts.container) { &mut of_database } else { &mut of_others };
        for port in container.list_at(&["ports"]) {
            let number = port.at(&["containerPort"]).and_then(Value::whole).and_then(|it| u16::try_from(it).ok());
            if let Some(number) = number.filter(|number| ![client_port, peer_port].contains(number)) {
                ports.push(map! { "port": number, "protocol": port.text_at(&["protocol"]).unwrap_or("TCP") });
            }
        }
    }
    let sources = match clients {
        Admit::Namespace => Some(Map::default()),
        Admit::Labelled => Some(map! { "matchLabels": Map::default().with(CLIENT_OF, Some(&facts.set)) }),
        Admit::Anybody | Admit::Unmanaged => None,
    };
    let from = sources.map(|pods| list![map! { "podSelector": pods }]);
    let mut rules = vec![map! { "ports": of_database }.with("from", from).about("The database's clients.")];
    // A rule without ports would open them all.
    if !of_others.is_empty() {
        rules.push(map! { "ports": of_others }.about("The ports that your other containers declare."));
    }
    if clients == Admit::Anybody {
        rules.push(undeclared_ports());
    }
    rules
}

/// A container may listen on a port that it does not declare, and a running cluster may have clients there.
///
/// Some network plugins ignore `endPort`, so the other rules still name the declared ports.
fn undeclared_ports() -> Map {
    let mut ports = Vec::new();
    for protocol in ["TCP", "UDP"] {
        for (first, last) in [(1, HTTP_PORT - 1), (METRICS_PORT + 1, u16::MAX)] {
            ports.push(map! { "port": first, "endPort": last, "protocol": protocol });
        }
    }
    map! { "ports": ports }.about("Every port but the pilots'.")
}

/// Kubernetes refuses to evict a pod that has two budgets.
fn has_own_budget(set: &Value, others: &[&Map]) -> bool {
    own(BUDGET, set, others).any(|(has_our_name, spec)| has_our_name || may_select(spec.at(&["selector"]), set))
}

/// Policies add up, so ours would admit clients that the user's keeps out.
pub(super) fn has_own_network_policy(set: &Value, others: &[&Map]) -> bool {
    own(POLICY, set, others).any(|(has_our_name, spec)| {
        let kinds = spec.list_at(&["policyTypes"]);
        let restricts_ingress = kinds.is_empty() || kinds.iter().any(|kind| kind.text() == Some("Ingress"));
        has_our_name || (restricts_ingress && may_select(spec.at(&["podSelector"]), set))
    })
}

/// The specs of the user's objects of this kind, each with whether it is named as the StatefulSet is.
fn own<'a>(kind: &'a str, set: &'a Value, others: &'a [&'a Map]) -> impl Iterator<Item = (bool, &'a Value)> {
    let name = set.text_at(&["metadata", "name"]).unwrap_or_default();
    let objects = others.iter().filter(move |other| identity(other).0 == kind && !is_generated_for(other, name));
    objects.map(move |other| (identity(other).1 == name, other.get("spec").unwrap_or(&Value::Nothing)))
}

/// Expressions are taken to match.
fn may_select(selector: Option<&Value>, set: &Value) -> bool {
    let labels = selector.and_then(|selector| selector.at(&["matchLabels"])?.map());
    labels.is_none_or(|labels| selects(labels, set))
}
