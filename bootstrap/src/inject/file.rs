//! Injection into a file: one StatefulSet of it is changed, all other documents pass as they were written.

use super::{deployment, select};
use crate::database;
use crate::database::input::other_operator;
use crate::injection::companions::{identity, is_generated_for};
use crate::injection::edit::Step;
use crate::injection::pools::Group;
use crate::injection::values::Values;
use crate::injection::{self, INJECTED, Options, inject, remove, warnings};
use crate::manifest::print::{self, PrintError};
use crate::manifest::read::{self, Document, Tree};
use crate::manifest::tree::{Map, Value};
use policies::policy::fault::{Fault, FaultKind, Faults, Position};
use policies::policy::file::{Node, Written};
use policies::policy::yaml::Dialect;

/// What came of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Done {
    /// The set.
    pub set: String,
    /// The file as it was, its set laid out as in `after`: what differs between the two is what was done.
    pub before: String,
    /// The file as it shall be.
    pub after: String,
    /// The objects of it.
    pub objects: Vec<Map>,
    /// What else there is to know.
    pub notes: Vec<String>,
}

/// Brings pilots into the one StatefulSet of a file, or the one that is named.
///
/// # Errors
/// With every reason why it cannot be done safely.
pub fn inject_file(text: &str, source: &str, options: &Options) -> Result<Done, Faults> {
    match Group::find(text, source, options.set.as_deref(), &options.pools)? {
        Some(group) => group.inject(text, source, options),
        None => inject_one(text, source, options, None),
    }
}

/// Whether the injection derives `driver.yaml` from the StatefulSet's container, so that it needs no ConfigMap with one.
///
/// # Errors
/// If the file is unreadable, or lacks the StatefulSet.
pub fn derives_settings(text: &str, source: &str, options: &Options) -> Result<bool, Faults> {
    let (documents, _) = read_file(text, source)?;
    let (_, object) = choose(&documents, options.set.as_deref()).map_err(|fault| faults(source, vec![fault]))?;
    let (_, injection) = select(&Value::from(object.clone()), options);
    Ok(injection.translates_configuration())
}

pub(super) fn inject_one(text: &str, source: &str, options: &Options, values: Option<&Values>) -> Result<Done, Faults> {
    let (mut documents, trees) = read_file(text, source)?;
    let chosen = choose(&documents, options.set.as_deref());
    let (mut number, object) = chosen.map_err(|fault| {
        if fault.kind == FaultKind::Missing
            && let Some(obstacles) = deployment_obstacles(&documents, &trees, options)
        {
            return faults(source, obstacles);
        }
        faults(source, vec![fault])
    })?;
    let others = documents.iter().filter_map(|document| document.object.as_ref());
    let others: Vec<&Map> = others.filter(|other| shares_namespace(other, object)).collect();
    let root = trees[number].node.as_ref();
    let done = inject(select, object, &others, &|at| place(root, at), options, values);
    let (mut done, companions) = done.map_err(|found| faults(source, found))?;
    root.into_iter().for_each(|root| warnings::repeated_keys(root, &mut done.notes));
    warnings::put_worst_first(&mut done.notes);
    let before = whole(&documents, number, object);
    if values.is_some() {
        // An object goes with the value that asked for it.
        let is_kept = |old: &Map| companions.iter().any(|new| is_same_object(old, new));
        let is_stale = |old: &Map| belongs_to(old, &done.object) && !is_kept(old);
        let stays = |document: &Document| !document.object.as_ref().is_some_and(is_stale);
        number = documents[..number].iter().filter(|document| stays(document)).count();
        documents.retain(stays);
    }
    for companion in companions {
        let (kind, _) = identity(&companion);
        let is_earlier = |old: &Map| {
            // A ConfigMap of the user's comes back with the `ring` section added, and a headless Service completed.
            let is_replaceable = belongs_to(old, &done.object)
                || (["ConfigMap", "Service"].contains(&kind) && shares_namespace(old, &done.object));
            is_replaceable && is_same_object(old, &companion)
        };
        let earlier = documents.iter().position(|document| document.object.as_ref().is_some_and(is_earlier));
        let document = Document { line: 0, text: String::new(), object: Some(companion) };
        match earlier {
            Some(earlier) => documents[earlier] = document,
            None => {
                documents.insert(number, document);
                number += 1;
            }
        }
    }
    finish(before, &documents, number, done.object, done.notes)
        .map_err(|error| faults(source, vec![injection::unwritable(&error)]))
}

fn is_same_object(one: &Map, other: &Map) -> bool {
    identity(one).0 == identity(other).0 && lasting_name(one) == lasting_name(other)
}

/// An object's name, without the end of a Job's, which changes with its content.
fn lasting_name(object: &Map) -> &str {
    let (kind, name) = identity(object);
    if kind != "Job" {
        return name;
    }
    name.rsplit_once('-').map_or(name, |(start, _)| start)
}

/// Every reason why the file's Deployment of a database gets no pilots, if it has one.
fn deployment_obstacles(documents: &[Document], trees: &[Tree], options: &Options) -> Option<Vec<Fault>> {
    let objects = documents.iter().zip(trees).filter_map(|(document, tree)| Some((document.object.as_ref()?, tree)));
    let (object, tree) = objects.clone().find(|(object, _)| deployment::runs_database(object, options))?;
    // The Deployment itself would count as another part of its cluster.
    let is_other = |other: &&Map| identity(other) != identity(object) && shares_namespace(other, object);
    let others: Vec<&Map> = objects.map(|(other, _)| other).filter(is_other).collect();
    Some(deployment::obstacles(object, &others, &|at| place(tree.node.as_ref(), at), options))
}

/// Whether two objects can end up in the same namespace.
pub(super) fn shares_namespace(one: &Map, other: &Map) -> bool {
    let [one, other] = [one, other].map(|object| object.get("metadata")?.text_at(&["namespace"]));
    one.zip(other).is_none_or(|(one, other)| one == other)
}

/// Whether an earlier injection into this StatefulSet added the object.
fn belongs_to(object: &Map, set: &Map) -> bool {
    is_generated_for(object, name(set)) && shares_namespace(object, set)
}

/// Takes pilots out of the StatefulSet of a file.
///
/// # Errors
/// When there is none, or what was replaced cannot be understood.
pub fn remove_file(text: &str, source: &str, set: Option<&str>) -> Result<Done, Faults> {
    if set.is_none()
        && let Some(group) = Group::find(text, source, None, &[])?
    {
        group.refuse_removal_at_once(source)?;
    }
    remove_one(text, source, set)
}

/// The file with this StatefulSet printed as an injection prints it.
pub(super) fn laid_out(text: &str, source: &str, set: &str) -> Result<String, Faults> {
    let (documents, _) = read_file(text, source)?;
    let (number, object) = choose(&documents, Some(set)).map_err(|fault| faults(source, vec![fault]))?;
    whole(&documents, number, object).map_err(|error| faults(source, vec![injection::unwritable(&error)]))
}

fn remove_one(text: &str, source: &str, set: Option<&str>) -> Result<Done, Faults> {
    let (mut documents, trees) = read_file(text, source)?;
    let (number, object) = choose(&documents, set).map_err(|fault| faults(source, vec![fault]))?;
    let place = |at: &[Step]| place(trees[number].node.as_ref(), at);
    let mut done = remove(object, &place).map_err(|found| faults(source, found))?;
    if injection::annotation(object).is_none() {
        done.notes.push(format!("the StatefulSet has no {INJECTED} annotation, so there is nothing to remove"));
    } else {
        let injection = database::of(database::of_stateful_set(&serde_json::json!(object))).injection;
        let note = if injection::was_adopted(object) {
            injection.adopted_removal_note()
        } else {
            Some(injection.removal_note())
        };
        done.notes.extend(note.map(str::to_owned));
    }
    let policy =
        |object: &Map| object.get("spec").and_then(|spec| spec.text_at(&["podManagementPolicy"]).map(str::to_owned));
    let there = object.get("metadata").is_some_and(|metadata| metadata.at(&["uid"]).is_some());
    if there && policy(object) != policy(&done.object) {
        done.notes.push(format!(
            "spec.podManagementPolicy is restored, and the field is immutable: run `{}`, which keeps pods and PVCs, then \
             apply this",
            injection::facts::orphan_command(&object.clone().into())
        ));
        // It will be another one.
        if let Some(metadata) = done.object.get_mut("metadata").and_then(Value::map_mut) {
            metadata.remove("uid");
        }
    }
    let before = whole(&documents, number, object);
    let stays = |document: &Document| !document.object.as_ref().is_some_and(|other| belongs_to(other, &done.object));
    let dropped = documents.iter().filter(|document| !stays(document)).flat_map(|document| &document.object);
    let dropped: Vec<String> = dropped.map(identity).map(|(kind, name)| format!("{kind} {name}")).collect();
    if !dropped.is_empty() {
        done.notes.push(format!("once no pod has a pilot, delete {}", dropped.join(", ")));
    }
    let number = documents[..number].iter().filter(|document| stays(document)).count();
    documents.retain(stays);
    finish(before, &documents, number, done.object, done.notes)
        .map_err(|error| faults(source, vec![injection::unwritable(&error)]))
}

/// What only a cluster writes into an object, which would refuse it when it comes back. The `uid` stays: by it a set that is there is known.
const OF_THE_CLUSTER: [&str; 5] = ["resourceVersion", "generation", "creationTimestamp", "managedFields", "selfLink"];

pub(super) fn read_file(text: &str, source: &str) -> Result<(Vec<Document>, Vec<Tree>), Faults> {
    let trees = read::trees(text, source, Dialect::Kubectl)?;
    let mut documents: Vec<Document> = trees.iter().map(Tree::document).collect();
    for object in documents.iter_mut().filter_map(|document| document.object.as_mut()) {
        object.remove("status");
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::map_mut) {
            for name in OF_THE_CLUSTER {
                metadata.remove(name);
            }
        }
        // The API server repeats the pods' account under its older name, by which it would stay when the other one is taken out.
        let spec = object.get_mut("spec").and_then(Value::map_mut).and_then(|spec| spec.get_mut("template"));
        if let Some(pod) = spec.and_then(Value::map_mut).and_then(|pod| pod.get_mut("spec")).and_then(Value::map_mut)
            && pod.get("serviceAccountName").is_some()
        {
            pod.remove("serviceAccount");
        }
    }
    Ok((documents, trees))
}

pub(super) fn faults(source: &str, found: Vec<Fault>) -> Faults {
    Faults::collect(source, found).unwrap_or(Faults { source: source.to_owned(), faults: Vec::new(), omitted: 0 })
}

pub(super) fn is_set(object: &Map) -> bool {
    object.get("kind").and_then(Value::text) == Some("StatefulSet")
        && object.get("apiVersion").and_then(Value::text) == Some("apps/v1")
}

pub(super) fn name(object: &Map) -> &str {
    object.get("metadata").and_then(Value::name).unwrap_or_default()
}

pub(super) fn choose<'d>(documents: &'d [Document], wanted: Option<&str>) -> Result<(usize, &'d Map), Fault> {
    let sets: Vec<(usize, &Map)> = (0..)
        .zip(documents)
        .filter_map(|(number, document)| Some((number, document.object.as_ref()?)))
        .filter(|(_, object)| is_set(object))
        .collect();
    let names: Vec<&str> = sets.iter().map(|(_, set)| name(set)).collect();
    let fault = |kind, found: String, rule: &str, remedy: &str| Fault {
        at: Position::START,
        path: String::new(),
        kind,
        found,
        rule: rule.into(),
        remedy: remedy.into(),
    };
    let objects = documents.iter().filter_map(|document| document.object.as_ref());
    let matching: Vec<&(usize, &Map)> =
        sets.iter().filter(|(_, set)| wanted.is_none_or(|wanted| name(set) == wanted)).collect();
    let foreign = |object: &Map| other_operator(object.get("apiVersion")?.text()?, 1);
    if let Some(fault) = objects.clone().find_map(foreign).filter(|_| sets.is_empty()) {
        return Err(fault);
    }
    match (matching.as_slice(), wanted) {
        ([one], _) => Ok(**one),
        ([], Some(wanted)) => Err(fault(
            FaultKind::Missing,
            format!(
                "a manifest with the StatefulSets {}",
                if names.is_empty() { "none".into() } else { names.join(", ") }
            ),
            &format!("contain {wanted}"),
            "correct --set",
        )),
        ([], None) => Err(fault(
            FaultKind::Missing,
            format!("a manifest with {}", read::contents(objects.clone())),
            "contain the database's StatefulSet (apps/v1)",
            objects.clone().find_map(instead_of_a_set).unwrap_or("check that this is the right file"),
        )),
        (_, _) => Err(fault(
            FaultKind::Conflict,
            format!("a manifest with the StatefulSets {}", names.join(", ")),
            "contain only one",
            "select one with --set. To adopt the others as its pools, also name each with --pool",
        )),
    }
}

/// What to do with an object that was passed in place of a StatefulSet.
fn instead_of_a_set(object: &Map) -> Option<&'static str> {
    match identity(object).0 {
        "StatefulSet" => Some("set its apiVersion to apps/v1, and give it a spec.selector"),
        "Deployment" | "DaemonSet" | "ReplicationController" => Some(
            "convert it, so that each member has its own name and PVC. Those PVCs start empty: to keep its data, see docs/tasks/adopt.md",
        ),
        "Kustomization" => Some("pass the output of `kubectl kustomize`"),
        kind => database::of_kind(kind).map(|_| "use `pilot render` for a cluster resource"),
    }
}

fn finish(
    before: Result<String, PrintError>,
    documents: &[Document],
    number: usize,
    object: Map,
    notes: Vec<String>,
) -> Result<Done, PrintError> {
    let set = name(&object).to_owned();
    let mut objects: Vec<Map> = documents.iter().filter_map(|document| document.object.clone()).collect();
    // Documents without an object are not among the objects.
    let index = documents[..number].iter().filter(|document| document.object.is_some()).count();
    objects[index] = object.clone();
    Ok(Done { set, before: before?, after: whole(documents, number, &object)?, objects, notes })
}

/// The file, with this object in place of the document of that number.
fn whole(documents: &[Document], number: usize, object: &Map) -> Result<String, PrintError> {
    let mut out = String::new();
    for (this, document) in (0..).zip(documents) {
        if this > 0 {
            if !out.ends_with('\n') {
                out.push('\n');
            }
            out.push_str("---\n");
        }
        match &document.object {
            _ if this == number => out.push_str(&print::document(object)?),
            // An item of a list.
            Some(other) if document.text.is_empty() => out.push_str(&print::document(other)?),
            Some(_) | None => out.push_str(&document.text),
        }
    }
    Ok(out)
}

/// Where something stands in the file: as near to it as there is anything.
fn place(root: Option<&Node>, at: &[Step]) -> Position {
    let Some(mut node) = root else { return Position::START };
    for step in at {
        let next = match (step, &node.value) {
            (Step::Key(key), Written::Map(entries)) => {
                entries.iter().find(|entry| entry.name() == *key).map(|entry| &entry.value)
            }
            (Step::Item { key, is }, Written::List(items)) => {
                items.iter().find(|item| Value::from(*item).text_at(&[key]) == Some(is.as_str()))
            }
            (Step::Key(_) | Step::Item { .. }, _) => None,
        };
        match next {
            Some(next) => node = next,
            None => break,
        }
    }
    node.at
}
