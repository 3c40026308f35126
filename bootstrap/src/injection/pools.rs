//! Injection into all StatefulSets of one cluster, which become its pools.

use super::companions::{identity, mark};
use super::edit::keys;
use super::facts::{Facts, Judge};
use super::{Companions, Options, Work};
use crate::api::POOL_OF;
use crate::manifest::merge::merge;
use crate::manifest::tree::{Map, Value, map};
use crate::names;
use crate::permissions::{self, Subject};
use crate::pod::ROLES;
use crate::profile::PoolKind;
use crate::profile::image::image_version;
use policies::policy::fault::quiet;
use protocol::request::{POOLS, PREFIX};
use std::collections::BTreeSet;

pub(crate) const LABEL: [&str; 5] = ["spec", "template", "metadata", "labels", POOL_OF];

/// The StatefulSets of one cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    /// The one that gives the cluster its name.
    pub(crate) first: String,
    pub(crate) others: BTreeSet<String>,
}

impl Group {
    pub(crate) fn contains(&self, set: &str) -> bool {
        self.first == set || self.others.contains(set)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.first).chain(&self.others)
    }
}

fn version_of<'a>(set: &'a Value, container: &str) -> Option<&'a str> {
    let containers = set.list_at(&["spec", "template", "spec", "containers"]);
    let database = containers.iter().find(|one| one.name() == Some(container))?;
    image_version(database.text_at(&["image"])?)
}

impl<'a> Judge<'a> {
    /// The StatefulSet's own name. Among pools, [`Facts::set`] is that of the first.
    pub(crate) fn own_name(&self) -> &'a str {
        self.set.text_at(&["metadata", "name"]).unwrap_or_default()
    }

    /// Whether this is a pool other than the first.
    pub(crate) fn is_additional_pool(&self) -> bool {
        self.options.group.as_ref().is_some_and(|group| group.first != self.own_name())
    }

    /// This StatefulSet and the other pools of its cluster.
    pub(crate) fn pools(&self) -> Vec<Value> {
        let Some(group) = &self.options.group else { return vec![self.set.clone()] };
        let sets = group.names().filter_map(|set| self.other("StatefulSet", set));
        sets.map(|set| Value::from(set.clone())).collect()
    }

    /// Rejects a StatefulSet that cannot be a pool of its group.
    pub(super) fn check_pool(&mut self, container: &str, options: &Options) {
        let Some(group) = &self.options.group else { return };
        let (at, own) = (keys(&["metadata", "name"]), self.own_name());
        let elsewhere = &format!("leave the cluster as it is, and {}", self.injection.data_transfer());
        if self.profile.pool_kind == PoolKind::Racks {
            let rule = format!("be the whole cluster, because {} has no pools", self.profile.title);
            return self.conflict(&at, "one of several StatefulSets", &rule, elsewhere);
        }
        if !self.had_pilots && (!options.adopt || self.options.companions != Companions::All) {
            self.conflict(&keys(&["--pool"]), "given alone", "come with --adopt and --all", "pass both");
        }
        if own == group.first {
            return;
        }
        if !names::may_be_adopted_pool(&group.first, own) {
            let rule =
                format!("start like {} up to its last dash, as `orders-hot` does like `orders-master`", group.first);
            self.conflict(&at, &quiet(own), &rule, elsewhere);
        }
        let (cluster, _) = self.injection.membership(self, container);
        let of_first = self.other("StatefulSet", &group.first).and_then(|first| self.membership_of(first));
        if of_first.is_some_and(|(of_first, _)| of_first != cluster) {
            let found = format!("{}, which has another cluster name than {}", quiet(own), group.first);
            self.conflict(&at, &found, "be part of the same cluster", "correct --pool");
        }
        let Some(first) = self.other("StatefulSet", &group.first).map(|first| Value::from(first.clone())) else {
            return;
        };
        if let (Some(version), Some(expected)) = (version_of(self.set, container), version_of(&first, container))
            && version != expected
        {
            let found = format!("{}, which runs version {}", quiet(own), quiet(version));
            let rule = format!("run version {}, as {} does", quiet(expected), group.first);
            self.conflict(&at, &found, &rule, "upgrade all StatefulSets to the newer version");
        }
    }
}

impl Work {
    /// Marks the StatefulSet as a pool, and gives its pilots the roles of their server.
    pub(super) fn join_pools(&mut self, group: &Group, facts: &Facts, agent: &mut Map) {
        self.editor.set(&keys(&LABEL), &group.first);
        if self.editor.root().text_at(&["metadata", "name"]) == Some(&group.first) {
            let others: Vec<&str> = group.others.iter().map(String::as_str).collect();
            self.editor.set(&keys(&["metadata", "annotations", &format!("{PREFIX}{POOLS}")]), others.join(","));
        }
        if !facts.roles.is_empty() {
            agent.append("args", [format!("{ROLES}={}", facts.roles.join(","))]);
        }
    }
}

/// The ServiceAccount of an additional pool, unless it has its own, and its binding to the cluster's Role.
pub(super) fn binding(judge: &Judge<'_>, facts: &Facts) -> Vec<Map> {
    if judge.options.companions != Companions::All {
        return Vec::new();
    }
    let set = judge.own_name();
    let namespace = judge.set.text_at(&["metadata", "namespace"]).map(str::to_owned);
    let subject =
        Subject { set: set.to_owned(), namespace, account: facts.account.clone(), document: None, racks: true };
    let mut objects = permissions::objects(judge.profile, &subject, &judge.profile.labels(&facts.set));
    objects.retain(|object| identity(object).0 != "Role");
    for object in &mut objects {
        if identity(object).0 == "RoleBinding" {
            merge(object, &map! { "roleRef": map! { "name": names::account(&facts.set) } });
        }
        mark(object, set);
    }
    objects
}
