//! Whether the StatefulSet that is to be adopted is the whole cluster, and has no other manager.

use super::Options;
use super::companions::identity;
use super::edit::keys;
use super::facts::Judge;
use crate::manifest::{Map, Value};
use crate::profile::PoolKind;
use crate::profile::image::Image;
use crate::profile::rules::OPERATORS_GUIDE;
use policies::policy::fault::quiet;

/// The host names in a list of seeds, written as text or as JSON, without their ports.
pub(crate) fn hosts(list: &str) -> Vec<String> {
    let items = list.split(',').map(|item| item.trim_matches([' ', '\n', '[', ']', '"']));
    items.filter_map(|item| item.split(':').next()).filter(|host| !host.is_empty()).map(str::to_owned).collect()
}

/// The Service that a seed host names: its first label, or its second if the first is one of a StatefulSet's pods.
pub(crate) fn service_of(host: &str) -> &str {
    let mut labels = host.split('.');
    let first = labels.next().unwrap_or_default();
    let is_pod = first.rsplit_once('-').is_some_and(|(_, ordinal)| ordinal.parse::<u32>().is_ok());
    labels.next().filter(|_| is_pod).unwrap_or(first)
}

impl Judge<'_> {
    pub(super) fn whole_cluster(&mut self, container: &str, options: &Options) {
        for owner in self.set.list_at(&["metadata", "ownerReferences"]) {
            let Some(api_version) = owner.text_at(&["apiVersion"]) else { continue };
            if let Some((operator, _)) = self.profile.registry.operator_of(api_version) {
                let rule = "be absent, because the operator would undo the adoption";
                let remedy = format!("move the data to a new cluster, as {OPERATORS_GUIDE} explains");
                self.conflict(
                    &keys(&["metadata", "ownerReferences"]),
                    &format!("a resource of {operator}"),
                    rule,
                    &remedy,
                );
            }
        }
        let (cluster, seeds) = self.injection.membership(self, container);
        let services: Vec<&str> = seeds.iter().map(|seed| service_of(seed)).collect();
        let (own, group) = (self.own_name(), self.options.group.as_ref());
        let is_adopted = |name: &str| name == own || group.is_some_and(|group| group.contains(name));
        for other in self.others {
            let (kind, name) = identity(other);
            if !["StatefulSet", "Deployment"].contains(&kind) || (kind == "StatefulSet" && is_adopted(name)) {
                continue;
            }
            let Some((other_cluster, other_seeds)) = self.membership_of(other) else { continue };
            let other_service = other.get("spec").and_then(|spec| spec.text_at(&["serviceName"]));
            let finds_us = other_seeds.iter().map(|seed| service_of(seed)).any(|service| {
                services.contains(&service) || self.set.text_at(&["spec", "serviceName"]) == Some(service)
            });
            if cluster == other_cluster && (finds_us || other_service.is_some_and(|name| services.contains(&name))) {
                let found = format!("one part of a cluster that also includes {kind} {}", quiet(name));
                let datacenter = self.inspect(other, |judge, its| judge.injection.datacenter(judge, its)).flatten();
                if datacenter != self.injection.datacenter(self, container) {
                    self.require_listed(datacenter.as_deref(), &found, options);
                    continue;
                }
                let rule = "be the whole cluster, because the pilots would not manage the other members";
                let remedy = if kind == "StatefulSet" && self.profile.pool_kind == PoolKind::Independent {
                    format!("adopt them together: add --all and --pool {}", quiet(name))
                } else {
                    format!("leave both as they are, and {}", self.injection.data_transfer())
                };
                self.object(&keys(&["metadata", "name"]), &found, rule, &remedy);
            }
        }
    }

    /// Rejects another datacenter of the same ring unless it is listed. If the input does not show its name, the pilots check it.
    fn require_listed(&mut self, datacenter: Option<&str>, found: &str, options: &Options) {
        let listed = self.listed_datacenters(options);
        if listed.iter().any(|name| datacenter.is_none_or(|datacenter| name == datacenter)) {
            return;
        }
        let rule = "list the ring's other datacenters, whose nodes the pilots then leave alone";
        let remedy = format!("pass --ring-datacenter {}", quiet(datacenter.unwrap_or("NAME")));
        self.object(&keys(&["metadata", "name"]), found, rule, &remedy);
    }

    /// The cluster name and seeds of another workload, if it runs the same database.
    pub(super) fn membership_of(&self, workload: &Map) -> Option<(Option<String>, Vec<String>)> {
        self.inspect(workload, |judge, container| judge.injection.membership(judge, container))
    }

    /// What `read` finds in the database container of another workload, if it runs the same database.
    fn inspect<T>(&self, workload: &Map, read: impl FnOnce(&Judge<'_>, &str) -> T) -> Option<T> {
        let (set, injection) = (Value::from(workload.clone()), self.injection);
        let containers = set.list_at(&["spec", "template", "spec", "containers"]);
        let is_database = |container: &&Value| {
            let image = container.text_at(&["image"]).unwrap_or_default();
            injection.recognizes(&Image::parse(image))
        };
        let container = containers.iter().find(is_database)?.name()?;
        let judge = Judge { set: &set, faults: Vec::new(), notes: Vec::new(), ..*self };
        Some(read(&judge, container))
    }
}
