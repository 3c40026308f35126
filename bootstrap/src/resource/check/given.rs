//! What a spec hands to the database besides the pilot's own configuration: settings, variables, arguments and mounts.

use crate::manifest::node::NodeExt;
use crate::pod::DATABASE;
use crate::profile::Protection;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::{FaultKind, quiet};

/// A setting, variable, command line or mount path.
pub(crate) struct Given<'n> {
    pub(crate) found: Found<'n>,
    pub(crate) name: String,
    /// `None` if only the running pod knows it.
    pub(crate) value: Option<String>,
}

/// The items of a list of the database container: those in the spec's own field, and those in `podTemplate`.
fn in_database<'n>(spec: &Found<'n>, field: &str, list: &str) -> Vec<Found<'n>> {
    let mut lists = Vec::from_iter(spec.find(field));
    for container in spec.find("podTemplate.spec.containers").iter().flat_map(Found::items) {
        if container.node.scalar_at("name").as_deref() == Some(DATABASE) {
            lists.extend(container.find(list));
        }
    }
    lists.iter().flat_map(Found::items).collect()
}

pub(crate) fn variables<'n>(spec: &Found<'n>) -> Vec<Given<'n>> {
    let mut all = Vec::new();
    for found in in_database(spec, "env", "env") {
        let name = found.node.scalar_at("name").unwrap_or_default();
        let is_plain = found.find("valueFrom").is_none();
        let value = is_plain.then(|| found.node.scalar_at("value").unwrap_or_default());
        all.push(Given { found, name, value });
    }
    all
}

/// The settings in this field of a spec or pool under their dotted names, with one entry for each item of a list.
pub(crate) fn settings<'n>(owner: &Found<'n>, field: &str) -> Vec<Given<'n>> {
    let mut all = Vec::new();
    if let Some(found) = owner.find(field) {
        flatten(&found, "", &mut all);
    }
    all
}

fn flatten<'n>(found: &Found<'n>, prefix: &str, all: &mut Vec<Given<'n>>) {
    for entry in found.node.entries() {
        let name = format!("{prefix}{}", entry.name());
        let path = format!("{}.{}", found.path, quiet(&entry.name()));
        flatten(&Found { path: path.clone(), node: &entry.value }, &format!("{name}."), all);
        for node in entry.value.items().iter().chain([&entry.value]) {
            if let Some(value) = node.scalar() {
                all.push(Given { found: Found { path: path.clone(), node }, name: name.clone(), value: Some(value) });
            }
        }
    }
}

pub(crate) fn mounts<'n>(spec: &Found<'n>) -> Vec<Given<'n>> {
    let mounts = in_database(spec, "pod.volumeMounts", "volumeMounts").into_iter();
    mounts.filter_map(|found| Some(Given { name: found.node.scalar_at("mountPath")?, value: None, found })).collect()
}

fn everything<'n>(spec: &Found<'n>) -> Vec<Given<'n>> {
    let mut all = variables(spec);
    all.extend(mounts(spec));
    all.extend(settings(spec, "settings"));
    all.extend(settings(spec, "clusterSettings"));
    for pool in spec.find("pools").iter().flat_map(Found::items) {
        all.extend(settings(&pool, "settings"));
    }
    let mut words = in_database(spec, "jvmOptions", "args");
    words.extend(in_database(spec, "command", "command"));
    for found in words {
        all.push(Given { name: "args".to_owned(), value: found.node.scalar(), found });
    }
    all
}

/// Rejects a request for passwords or TLS that the spec does not meet.
pub(super) fn check_requests(reader: &mut Reader, spec: &Found<'_>) {
    let profile = reader.profile;
    let provided = Vec::from_iter(Protection::ALL.into_iter().filter(|one| spec.find(one.field()).is_some()));
    for Given { found, name, value } in everything(spec) {
        for (name, needs) in profile.unmet_requests(&name, value.as_deref(), &provided) {
            let request = format!("a request for security ({})", quiet(name));
            let rule = format!("come with `{}`, or the cluster would run without it", needs.field());
            let remedy = profile.rules.security_remedy;
            reader.fault(found.node.at, &found.path, FaultKind::Conflict, request, &rule, remedy);
        }
    }
}

/// Rejects the settings with which the database does not start, in whatever way they are given.
pub(super) fn check_harm(reader: &mut Reader, spec: &Found<'_>) {
    let mut paths: Vec<String> = mounts(spec).into_iter().map(|mount| mount.name).collect();
    let destination = spec.node.scalar_at("backup.destination").unwrap_or_default();
    paths.extend(destination.strip_prefix("file://").map(str::to_owned));
    let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
    for Given { found, name, value } in everything(spec) {
        let Some(value) = value else { continue };
        for (name, harmful) in reader.profile.harm(&name, &value, &paths) {
            let setting = format!("setting {}", quiet(name));
            let remedy = format!("{}. If it does work in your pods, set spec.checkSettings to false", harmful.remedy);
            reader.fault(found.node.at, &found.path, FaultKind::Conflict, setting, harmful.rule, &remedy);
        }
    }
}

/// Rejects a backup destination for which the image has no plugin.
pub(super) fn check_backup_plugin(reader: &mut Reader, spec: &Found<'_>) {
    let Some(found) = spec.find("backup.destination") else { return };
    let image = spec.node.scalar_at("image").unwrap_or_else(|| reader.profile.image.to_owned());
    let mounts = mounts(spec);
    let paths: Vec<&str> = mounts.iter().map(|mount| mount.name.as_str()).collect();
    let destination = found.node.scalar().unwrap_or_default();
    let Some(plugin) = reader.profile.backup_plugin(&destination, &image, &paths) else { return };
    let listed = spec.node.find("plugins").map(NodeExt::items).unwrap_or_default();
    if !listed.iter().filter_map(NodeExt::scalar).any(|one| one.contains(plugin)) {
        let rule = format!("come with the plugin {plugin}, which the official image lacks");
        let remedy = format!("add {plugin} to `plugins`, or use an `image` of your own that has it");
        reader.fault(found.node.at, &found.path, FaultKind::Conflict, "an object store".into(), &rule, &remedy);
    }
}
