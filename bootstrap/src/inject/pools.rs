//! Injection into all StatefulSets of one cluster, which become its pools.

use super::companions::{identity, mark};
use super::edit::keys;
use super::facts::{Facts, Judge};
use super::file::{faults, inject_one, is_set, laid_out, name, read_file};
use super::{Companions, Done, Extras, Options, Work};
use crate::manifest::merge::merge;
use crate::manifest::tree::{Map, Value, map};
use crate::names;
use crate::owned::adopted::{POOL_OF, image_version};
use crate::pod::{PILOT, ROLES};
use crate::rbac::{self, Subject};
use policies::fault::{Fault, FaultKind, Faults, Position, quiet};
use protocol::request::{POOLS, PREFIX};
use std::collections::BTreeSet;

const LABEL: [&str; 5] = ["spec", "template", "metadata", "labels", POOL_OF];

/// The StatefulSets of one cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Group {
    /// The one that gives the cluster its name.
    pub(crate) first: String,
    others: BTreeSet<String>,
}

impl Group {
    /// The StatefulSets that are named, and those that an earlier injection grouped with them. `None` for a single one.
    pub(super) fn find(text: &str, source: &str, set: Option<&str>, pools: &[String]) -> Result<Option<Self>, Faults> {
        let (documents, _) = read_file(text, source)?;
        let objects = documents.iter().filter_map(|document| document.object.as_ref());
        let sets: Vec<&Map> = objects.filter(|object| is_set(object)).collect();
        let chosen = sets.iter().filter(|object| set.is_none_or(|set| name(object) == set));
        let clusters: BTreeSet<&str> = chosen.filter_map(|object| cluster_of(object)).collect();
        let first = match (Vec::from_iter(clusters).as_slice(), set) {
            ([cluster], _) => *cluster,
            _ if pools.is_empty() => return Ok(None),
            (_, Some(set)) => set,
            (_, None) => {
                let fault =
                    conflict("--pool", "given alone", "come with --set", "name the managers' StatefulSet with --set");
                return Err(faults(source, vec![fault]));
            }
        };
        let earlier = sets.iter().filter(|object| cluster_of(object) == Some(first)).map(|object| name(object));
        let all = earlier.chain(pools.iter().map(String::as_str));
        let others = all.filter(|name| *name != first).map(str::to_owned).collect();
        Ok(Some(Self { first: first.to_owned(), others }))
    }

    pub(crate) fn contains(&self, set: &str) -> bool {
        self.first == set || self.others.contains(set)
    }

    fn names(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.first).chain(&self.others)
    }

    pub(super) fn inject(&self, text: &str, source: &str, options: &Options, extras: &Extras) -> Result<Done, Faults> {
        self.check_namespaces(text, source)?;
        let extras = Extras { group: Some(self.clone()), ..extras.clone() };
        let inject = |text: &str, set: &str| {
            inject_one(text, source, &Options { set: Some(set.to_owned()), ..options.clone() }, &extras)
        };
        // Each is checked in the unchanged text, so that errors have the user's line numbers.
        let errors = self.names().filter_map(|set| inject(text, set).err());
        let errors: Vec<Fault> = errors.flat_map(|errors| errors.faults).collect();
        if !errors.is_empty() {
            return Err(faults(source, errors));
        }
        let done = self.change_each(text, source, inject)?;
        match self.check_claim_templates(&done.objects) {
            Some(fault) => Err(faults(source, vec![fault])),
            None => Ok(done),
        }
    }

    /// Applying all StatefulSets without pilots together would restart a pod of every pool at once.
    pub(super) fn refuse_removal_at_once(&self, source: &str) -> Result<(), Faults> {
        let Some(next) = self.others.first() else { return Ok(()) };
        let remedy = format!(
            "pass --set {next}, apply the result and wait until the cluster is green. Repeat that on the result for each pool, \
             with {} last",
            self.first
        );
        Err(faults(
            source,
            vec![conflict("--remove", "given alone", "come with --set for a cluster with pools", &remedy)],
        ))
    }

    fn change_each(
        &self,
        text: &str,
        source: &str,
        change: impl Fn(&str, &str) -> Result<Done, Faults>,
    ) -> Result<Done, Faults> {
        let mut all = change(text, &self.first)?;
        for set in &self.others {
            let done = change(&all.after, set)?;
            all.before = laid_out(&all.before, source, set)?;
            all.after = done.after;
            all.objects = done.objects;
            for note in done.notes {
                if !all.notes.contains(&note) {
                    all.notes.push(format!("{set}: {note}"));
                }
            }
        }
        Ok(all)
    }

    fn check_namespaces(&self, text: &str, source: &str) -> Result<(), Faults> {
        let (documents, _) = read_file(text, source)?;
        let objects = documents.iter().filter_map(|document| document.object.as_ref());
        let sets = objects.filter(|object| is_set(object) && self.contains(name(object)));
        let namespaces: BTreeSet<&str> = sets.filter_map(|set| set.get("metadata")?.text_at(&["namespace"])).collect();
        if namespaces.len() < 2 {
            return Ok(());
        }
        let found = quiet(&Vec::from_iter(namespaces).join(", "));
        let rule = "be the same in all pools of a cluster, which share its Secrets and Role";
        let remedy = "leave the cluster as it is, and restore a backup into a new one";
        Err(faults(source, vec![conflict("metadata.namespace", &found, rule, remedy)]))
    }

    /// A pilot finds the PVCs of the other pools by their names.
    fn check_claim_templates(&self, objects: &[Map]) -> Option<Fault> {
        let sets = objects.iter().filter(|object| is_set(object) && self.contains(name(object)));
        let templates: Vec<(&str, &str)> = sets.filter_map(|set| Some((name(set), claim_template(set)?))).collect();
        let named_after_set = templates.iter().filter(|(set, template)| set == template).count();
        let are_same = templates.windows(2).all(|pair| pair[0].1 == pair[1].1);
        if named_after_set == templates.len() || (are_same && named_after_set == 0) {
            return None;
        }
        let found: Vec<String> = templates.iter().map(|(set, template)| format!("{template} in {set}")).collect();
        let rule = "have the same name in all pools, or each that of its StatefulSet";
        let remedy =
            "do not rename them, which would give the pods empty volumes: restore a snapshot into a new cluster";
        Some(conflict("spec.volumeClaimTemplates", &quiet(&found.join(", ")), rule, remedy))
    }
}

fn cluster_of(set: &Map) -> Option<&str> {
    set.get("spec")?.text_at(&LABEL[1..])
}

fn version_of<'a>(set: &'a Value, container: &str) -> Option<&'a str> {
    let containers = set.list_at(&["spec", "template", "spec", "containers"]);
    let database = containers.iter().find(|one| one.name() == Some(container))?;
    image_version(database.text_at(&["image"])?)
}

fn claim_template(set: &Map) -> Option<&str> {
    let pod = set.get("spec")?.at(&["template", "spec"])?;
    let mut containers = ["initContainers", "containers"].into_iter().flat_map(|list| pod.list_at(&[list]));
    let pilot = containers.find(|container| container.name() == Some(PILOT))?;
    pilot.list_at(&["args"]).iter().find_map(|argument| argument.text()?.strip_prefix("--claim-template="))
}

fn conflict(path: &str, found: &str, rule: &str, remedy: &str) -> Fault {
    Fault {
        at: Position::START,
        path: path.into(),
        kind: FaultKind::Conflict,
        found: found.into(),
        rule: rule.into(),
        remedy: remedy.into(),
    }
}

impl<'a> Judge<'a> {
    /// The StatefulSet's own name. Among pools, [`Facts::set`] is that of the first.
    pub(crate) fn own_name(&self) -> &'a str {
        self.set.text_at(&["metadata", "name"]).unwrap_or_default()
    }

    /// Whether this is a pool other than the first.
    pub(crate) fn is_additional_pool(&self) -> bool {
        self.extras.group.as_ref().is_some_and(|group| group.first != self.own_name())
    }

    /// This StatefulSet and the other pools of its cluster.
    pub(crate) fn pools(&self) -> Vec<Value> {
        let Some(group) = &self.extras.group else { return vec![self.set.clone()] };
        let sets = group.names().filter_map(|set| self.other("StatefulSet", set));
        sets.map(|set| Value::from(set.clone())).collect()
    }

    /// Rejects a StatefulSet that cannot be a pool of its group.
    pub(super) fn check_pool(&mut self, container: &str, options: &Options) {
        let Some(group) = &self.extras.group else { return };
        let (at, own) = (keys(&["metadata", "name"]), self.own_name());
        let elsewhere = "leave the cluster as it is, and restore a backup into a new one";
        if self.profile.roles.is_empty() {
            let rule = format!("be the whole cluster, because {} has no pools", self.profile.title);
            return self.conflict(&at, "one of several StatefulSets", &rule, elsewhere);
        }
        if !self.had_pilots && (!options.adopt || self.extras.companions != Companions::All) {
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
        let (cluster, _) = self.profile.injection.membership(self, container);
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
    if judge.extras.companions != Companions::All {
        return Vec::new();
    }
    let set = judge.own_name();
    let namespace = judge.set.text_at(&["metadata", "namespace"]).map(str::to_owned);
    let subject =
        Subject { set: set.to_owned(), namespace, account: facts.account.clone(), document: None, racks: true };
    let mut objects = rbac::objects_for(judge.profile, &subject, &judge.profile.labels(&facts.set));
    objects.retain(|object| identity(object).0 != "Role");
    for object in &mut objects {
        if identity(object).0 == "RoleBinding" {
            merge(object, &map! { "roleRef": map! { "name": names::account(&facts.set) } });
        }
        mark(object, set);
    }
    objects
}
