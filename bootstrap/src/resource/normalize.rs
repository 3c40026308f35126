//! Rewrites a resource to the one spelling that is validated and stored. The chart's `_normalize.tpl` does the same to values.

use super::Resource;
use super::defaults::{self, Omissions};
use crate::manifest::node::NodeExt;
use crate::names::is_service;
use crate::profile::Profile;
use crate::profile::rules::matches;
use policies::policy::fault::{Fault, Position};
use policies::policy::file::{Entry, MAX_OBJECT_DEPTH, Node, Written};
use policies::policy::yaml::{self, Budget, Dialect};

/// The metadata that the API server and controllers write.
const SERVER_FIELDS: &str =
    "uid|resourceVersion|generation|creationTimestamp|deletion.*|managedFields|selfLink|ownerReferences|finalizers";
/// The labels and annotations by which a tool tracks one particular object.
const TRACKING: &str = r"kubectl\.kubernetes\.io/.*|(meta\.)?helm\.sh/.*|argocd\.argoproj\.io/tracking-id|app\.kubernetes\.io/managed-by|request\.pilotmesh\.io/.*";

/// Normalizes a resource. Returns warnings about what it dropped, and the omitted fields.
pub(crate) fn normalize(
    profile: &Profile,
    resource: &dyn Resource,
    root: &mut Node,
) -> Result<(Vec<String>, Omissions), Fault> {
    root.retain(|name, _| name != "status");
    for (path, dropped) in
        [("metadata", SERVER_FIELDS), ("metadata.labels", TRACKING), ("metadata.annotations", TRACKING)]
    {
        root.find_mut(path).into_iter().for_each(|node| node.retain(|name, _| !matches(dropped, name)));
    }
    for path in ["metadata", "spec", "spec.pod"] {
        root.find_mut(path).into_iter().for_each(|node| node.retain(|_, value| value.value != Written::Nothing));
    }
    // An invalid name has its own error, which the names of the generated Secrets must not repeat.
    let name = root.scalar_at("metadata.name").filter(|name| is_service(name)).unwrap_or_else(|| "invalid".to_owned());
    let Some(spec) = root.find_mut("spec") else { return Ok(Default::default()) };
    major_version(profile, spec);
    spellings(spec);
    let omitted = defaults::add(profile, &name, spec);
    let mut ignored = configuration_file(profile, resource, spec)?;
    ignored.extend(resource.drop_stock_settings(spec));
    let warning =
        format!("spec.settings: the pilot sets these itself, and ignores your values: {}", ignored.join(", "));
    Ok((Vec::from_iter((!ignored.is_empty()).then_some(warning)), omitted))
}

/// Keeps a number such as `18` as it is written, unless it means `18.0`, so that its error shows it.
fn major_version(profile: &Profile, spec: &mut Node) {
    let has_image = spec.find("image").is_some();
    if let Some(node) = spec.find_mut("version")
        && let Written::Whole(major) = node.value
        && !has_image
        && profile.versions.default != format!("{major}.0")
    {
        node.value = Written::Text(major.to_string());
    }
}

/// Translates the names and units of Kubernetes and Java.
pub(crate) fn spellings(spec: &mut Node) {
    sized(spec);
    spec.find_mut("pools").into_iter().flat_map(Node::items_mut).for_each(sized);
    rename(spec.find_mut("commitLog"), "storageClassName", "class");
    rename(spec.find_mut("pod"), "priorityClassName", "priorityClass");
    for secret in spec.find_mut("imagePullSecrets").into_iter().flat_map(Node::items_mut) {
        if let (Some(name), 1) = (secret.find("name"), secret.entries().len()) {
            *secret = name.clone();
        }
    }
    let mut rewrite = |field, new: fn(&Written) -> Option<String>| {
        if let Some(node) = spec.find_mut(field)
            && let Some(text) = new(&node.value)
        {
            node.value = Written::Text(text);
        }
    };
    rewrite("grace", |value| if let Written::Whole(seconds) = value { Some(format!("{seconds}s")) } else { None });
    rewrite("version", |value| match value {
        Written::Fraction(number) => Some(format!("{number:?}")),
        Written::Whole(major) => Some(format!("{major}.0")),
        Written::Nothing | Written::Flag(_) | Written::Text(_) | Written::List(_) | Written::Map(_) => None,
    });
}

/// The fields that a spec and a pool share.
fn sized(node: &mut Node) {
    rename(Some(node), "replicas", "members");
    rename(node.find_mut("storage"), "storageClassName", "class");
    if let Some(Node { value: Written::Text(size), .. }) = node.find_mut("heap")
        && matches("[0-9]+([mg]|[MG]i)", size)
    {
        *size = size.trim_end_matches('i').to_uppercase();
    }
}

/// If both names are present, the reader then reports the field as set twice.
fn rename(node: Option<&mut Node>, from: &str, to: &str) {
    let Some(Node { value: Written::Map(entries), .. }) = node else { return };
    for entry in entries.iter_mut().filter(|entry| entry.name() == from) {
        entry.key.value = Written::Text(to.to_owned());
    }
}

/// Lets `settings` be a whole configuration file, as a mapping or as text. Returns the names of the dropped settings.
fn configuration_file(profile: &Profile, resource: &dyn Resource, spec: &mut Node) -> Result<Vec<String>, Fault> {
    let own_name = spec.scalar_at("clusterName");
    let Some(settings) = spec.find_mut("settings") else { return Ok(Vec::new()) };
    if let Written::Text(text) = &settings.value {
        // A block's position is that of its first line that is not blank.
        let above = settings.at.line.saturating_sub(1 + text.lines().take_while(|line| line.is_empty()).count() as u64);
        let as_yaml = || yaml::parse(text, Dialect::Literal, &mut Budget::new(20_000, MAX_OBJECT_DEPTH));
        let file = resource.read_configuration_file(text).unwrap_or_else(as_yaml);
        *settings =
            file.map_err(|fault| Fault { at: Position { line: fault.at.line + above, ..fault.at }, ..fault })?;
        settings.shift(above);
        if settings.value == Written::Nothing {
            settings.value = Written::Map(Vec::new());
        }
    }
    let (rules, mut ignored, mut cluster_name) = (&profile.rules, Vec::new(), None);
    prune(settings, "", &mut |name, node| {
        let value = node.scalar().unwrap_or_default();
        if name == rules.cluster_name_setting && value != rules.stock_cluster_name {
            cluster_name = own_name.is_none().then(|| node.clone());
            return own_name.as_ref().is_none_or(|own| *own == value);
        }
        let is_ignored = name == rules.cluster_name_setting
            || rules.ignored_settings.iter().any(|(names, values)| matches(names, name) && matches(values, &value));
        ignored.extend(is_ignored.then(|| name.to_owned()));
        is_ignored
    });
    if let (Some(value), Written::Map(fields)) = (cluster_name, &mut spec.value) {
        fields.push(Entry { key: Node { at: value.at, value: Written::Text("clusterName".to_owned()) }, value });
    }
    Ok(ignored)
}

/// Removes the settings that `drops` selects by their dotted names, and the mappings that this empties.
fn prune(node: &mut Node, prefix: &str, drops: &mut dyn FnMut(&str, &Node) -> bool) {
    node.retain(|name, value| {
        if value.entries().is_empty() {
            return !drops(&format!("{prefix}{name}"), value);
        }
        prune(value, &format!("{prefix}{name}."), drops);
        !value.entries().is_empty()
    });
}
