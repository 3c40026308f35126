//! Finds the StatefulSets of one cluster in a file, and injects pilots into each.

use super::file::{Done, faults, inject_one, is_set, laid_out, name, read_file};
use crate::injection::Options;
use crate::injection::pools::{Group, LABEL};
use crate::manifest::Map;
use crate::pod::PILOT;
use policies::policy::fault::{Fault, FaultKind, Faults, Position, quiet};
use std::collections::BTreeSet;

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

    pub(super) fn inject(&self, text: &str, source: &str, options: &Options) -> Result<Done, Faults> {
        self.check_namespaces(text, source)?;
        let options = Options { group: Some(self.clone()), ..options.clone() };
        let inject = |text: &str, set: &str| {
            inject_one(text, source, &Options { set: Some(set.to_owned()), ..options.clone() }, None)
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
        let remedy = "leave the cluster as it is, and restore a snapshot into a new one";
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
