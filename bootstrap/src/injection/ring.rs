//! What an injection adds for a cluster that is one datacenter of several.

use super::companions::{identity, is_generated_for, mark, selector, selects};
use super::edit::keys;
use super::facts::{Facts, Judge};
use super::safeguards::Admit;
use super::{Companions, Options};
use crate::manifest::print::{self, PrintError};
use crate::manifest::tree::{Map, Value, map};
use crate::names;
use crate::ring::{FILE, Ring};
use crate::setup::Setup;
use policies::policy::fault::quiet;

/// The subject of an error about all of the flags.
pub(super) const FLAGS: &str = "--ring-*";

impl Judge<'_> {
    /// The content of [`FILE`], if there are flags. Rejects them if it would not reach the pilots.
    pub(super) fn ring_settings(&mut self, facts: &Facts, options: &Options) -> Option<Map> {
        let injection = self.injection;
        let Some(flags) = &options.ring else {
            self.check_stored_superuser(options);
            return None;
        };
        let settings = injection.ring_settings(self, &facts.container, flags, options)?;
        let name = self.policy_name(options);
        self.check_policy_is_own(&name, options);
        let is_printed = options.companions == Companions::All && options.policy.is_none();
        if !is_printed && self.other("ConfigMap", &name).is_none() {
            let rule = format!("come with ConfigMap {}, in which the pilots read them", quiet(&name));
            let remedy = "add that ConfigMap to the input, or pass --all to get one with the default policy";
            self.conflict(&keys(&[FLAGS]), "set", &rule, remedy);
        }
        if self.driver_yaml(options).is_some_and(|file| file.at(&["ring"]).is_some()) {
            let rule = "not be combined with a driver.yaml that has `ring`, which takes precedence";
            self.conflict(&keys(&[FLAGS]), "set", rule, "remove one of the two");
        }
        Some(settings)
    }

    /// An adopted cluster's pilots find the superuser through [`FILE`], which is written only with the flags.
    fn check_stored_superuser(&mut self, options: &Options) {
        let is_needed = options.adopt && options.settings.is_none() && self.options.superuser.is_some();
        let stored = self.yaml_in(&self.policy_name(options), FILE);
        if is_needed && stored.is_some_and(|file| file.at(&["superuser"]).is_none()) {
            let rule = format!("come with the {FLAGS} flags, or the pilots would not use it");
            self.conflict(&keys(&["--superuser-secret"]), "new", &rule, "repeat those flags");
        }
    }

    /// Every cluster that mounts the ConfigMap reads [`FILE`], and would take its seeds and its cluster name.
    fn check_policy_is_own(&mut self, name: &str, options: &Options) {
        let mounts_it = |object: &Map| {
            let Some(spec) = object.get("spec") else { return false };
            let volumes = spec.list_at(&["template", "spec", "volumes"]);
            volumes.iter().any(|volume| volume.text_at(&["configMap", "name"]) == Some(name))
        };
        let own = self.own_name();
        let mut sets = self.others.iter().copied().filter(|object| identity(object).0 == "StatefulSet");
        if let Some(other) = sets.find(|object| identity(object).1 != own && mounts_it(object)) {
            let rule = format!(
                "not be stored in ConfigMap {}, which StatefulSet {} mounts too",
                quiet(name),
                quiet(identity(other).1)
            );
            self.conflict(&keys(&[FLAGS]), "set", &rule, "give this cluster a policy ConfigMap of its own");
        } else if options.policy.is_some() {
            self.notes.push(format!(
                "the {FLAGS} flags apply to every cluster that uses ConfigMap {}: do not share it",
                quiet(name)
            ));
        }
    }

    /// The datacenters that the flags list, or else those that an earlier injection stored.
    pub(super) fn listed_datacenters(&self, options: &Options) -> Vec<String> {
        if let Some(ring) = &self.options.ring {
            return ring.datacenters.clone();
        }
        let Some(file) = self.yaml_in(&self.policy_name(options), FILE) else { return Vec::new() };
        file.list_at(&["ring", "datacenters"]).iter().filter_map(Value::text).map(str::to_owned).collect()
    }

    fn policy_name(&self, options: &Options) -> String {
        options.policy.clone().unwrap_or_else(|| names::policy(self.own_name()))
    }
}

/// Stores the settings in the policy ConfigMap, which becomes a companion if that changes it.
pub(super) fn store(
    judge: &Judge<'_>,
    settings: &Map,
    options: &Options,
    companions: &mut Vec<Map>,
    notes: &mut Vec<String>,
) -> Result<(), PrintError> {
    let name = judge.policy_name(options);
    let content = print::document(settings)?;
    // A ConfigMap that needs no change keeps its comments.
    let differs = |map: &&Map| map.get("data").and_then(|data| data.text_at(&[FILE])) != Some(content.as_str());
    companions.extend(judge.other("ConfigMap", &name).filter(differs).cloned());
    for config_map in companions.iter_mut().filter(|object| identity(object) == ("ConfigMap", name.as_str())) {
        let mut data = config_map.get("data").and_then(Value::map).cloned().unwrap_or_default();
        data.set(FILE, &content);
        config_map.set("data", data);
    }
    notes.push(format!(
        "the {FLAGS} flags are stored as {FILE} in ConfigMap {}: keep that key when you change the policy. The pilots \
         follow changes to it without a restart",
        quiet(&name)
    ));
    Ok(())
}

/// The NetworkPolicy that admits the other datacenters, in the directions that a policy of the input restricts.
///
/// In any other direction it would block all remaining traffic, because a pod is open until a policy selects it.
pub(super) fn network_policy(
    judge: &Judge<'_>,
    ring: &Ring,
    injected: &Map,
    clients: Option<Admit>,
    notes: &mut Vec<String>,
) -> Option<Map> {
    let set = judge.own_name();
    let name = format!("{set}-datacenters");
    let adds_restriction = matches!(clients, Some(Admit::Namespace | Admit::Labelled));
    let ports = [judge.profile.peer_port.number, judge.profile.client_port.number];
    let existing = judge.other("NetworkPolicy", &name);
    if existing.is_some_and(|policy| !is_generated_for(policy, set)) {
        notes.push(format!("NetworkPolicy {name} is your own and stays as it is: let it admit the other datacenters"));
        return None;
    }
    let mut spec = map! { "podSelector": map! { "matchLabels": selector(judge.set)?.clone() } };
    for (kind, field, direction) in [("Ingress", "ingress", "from"), ("Egress", "egress", "to")] {
        let is_restricted =
            (kind == "Ingress" && adds_restriction) || judge.others.iter().any(|policy| restricts(judge, policy, kind));
        if is_restricted && let Some(rule) = ring.network_rule(direction, ports) {
            spec.append("policyTypes", [kind]);
            spec.append(field, [rule]);
        }
    }
    if spec.get("policyTypes").is_none() {
        let [peer, client] = ports;
        if existing.is_some() {
            notes.push(format!(
                "NetworkPolicy {name} is left from an earlier injection: repeat --ring-peer-cidr, or delete it"
            ));
        } else if adds_restriction && !ring.datacenters.is_empty() {
            notes.push(format!("warning: NetworkPolicy {set} keeps the other datacenters out: pass --ring-peer-cidr"));
        } else if !ring.datacenters.is_empty() || !ring.peer_cidrs.is_empty() {
            notes.push(format!(
                "no NetworkPolicy is added. If one restricts the pods, add it to the input and pass --ring-peer-cidr, \
                 or admit the other datacenters yourself on TCP ports {peer} and {client}, in both directions"
            ));
        }
        return None;
    }
    let mut policy = Setup::of(judge.profile, injected).object("networking.k8s.io/v1", "NetworkPolicy", &name);
    policy.set("spec", spec);
    mark(&mut policy, set);
    Some(policy)
}

/// Whether this is a NetworkPolicy of the user's that certainly restricts the pods' `Ingress` or `Egress`.
fn restricts(judge: &Judge<'_>, object: &Map, kind: &str) -> bool {
    if identity(object).0 != "NetworkPolicy" || is_generated_for(object, judge.own_name()) {
        return false;
    }
    let Some(spec) = object.get("spec") else { return false };
    let labels = spec.at(&["podSelector", "matchLabels"]).and_then(Value::map);
    let has_expressions = !spec.list_at(&["podSelector", "matchExpressions"]).is_empty();
    if has_expressions || labels.is_some_and(|labels| !selects(labels, judge.set)) {
        return false;
    }
    match spec.list_at(&["policyTypes"]) {
        [] => kind == "Ingress" || !spec.list_at(&["egress"]).is_empty(),
        kinds => kinds.iter().any(|listed| listed.text() == Some(kind)),
    }
}
