//! The files that a manifest mounts for Bitnami's scripts, which never run under a pilot.

use super::facts::Judge;
use super::mounted::Mounted;
use crate::manifest::Value;
use crate::profile::rules::{BITNAMI_PATHS, matches};
use policies::policy::fault::quoted;

/// A mounted file, or a whole mount if the input does not show its files.
struct File<'a> {
    path: String,
    text: Option<&'a str>,
}

/// A warning that names each file at one of Bitnami's paths to which nothing else leads the server.
pub(super) fn unread_files(judge: &Judge<'_>, container: &str) -> Option<String> {
    let mounts = judge.in_database(container, "volumeMounts").iter().filter(|mount| may_hold_files(judge, mount));
    let files = mounts.flat_map(|mount| files_of(judge, container, mount));
    let (mut unread, others): (Vec<File<'_>>, Vec<File<'_>>) = files.partition(|file| {
        matches(BITNAMI_PATHS, &file.path) && !judge.injection.translates_file(judge, container, &file.path)
    });
    let start = judge.in_database(container, "command").iter().chain(judge.in_database(container, "args"));
    let mut texts: Vec<&str> = start.filter_map(Value::text).collect();
    texts.extend(others.iter().filter_map(|file| file.text));
    // A file that the server is told to read may name further ones.
    while let Some(index) = unread.iter().position(|file| texts.iter().any(|text| names(text, &file.path))) {
        texts.extend(unread.remove(index).text);
    }
    if unread.is_empty() {
        return None;
    }
    let paths: Vec<String> = unread.iter().map(|file| quoted(&file.path)).collect();
    Some(format!(
        "warning: only Bitnami's scripts read {}, and those are not run. Nothing in there takes effect, not even a request \
         for passwords or TLS: move what you need to a place that {} reads (docs/reference/inject.md)",
        paths.join(", "),
        judge.profile.title
    ))
}

/// Whether a mount brings files of the user's, and is neither data nor scratch space.
fn may_hold_files(judge: &Judge<'_>, mount: &Value) -> bool {
    let volumes = judge.set.list_at(&["spec", "template", "spec", "volumes"]);
    let volume = volumes.iter().find(|volume| volume.name() == mount.name()).unwrap_or(&Value::Nothing);
    if ["configMap", "projected", "secret"].iter().any(|source| volume.at(&[source]).is_some()) {
        return true;
    }
    let is_configuration = matches(r".*/(conf|config)([/.].*)?", mount.text_at(&["mountPath"]).unwrap_or_default());
    if volume.at(&["emptyDir"]).is_none() {
        return is_configuration;
    }
    let init_containers = judge.set.list_at(&["spec", "template", "spec", "initContainers"]);
    let mut earlier = init_containers.iter().flat_map(|container| container.list_at(&["volumeMounts"]));
    let part = mount.text_at(&["subPath"]);
    is_configuration && earlier.any(|other| other.name() == mount.name() && other.text_at(&["subPath"]) == part)
}

fn files_of<'a>(judge: &Judge<'a>, container: &str, mount: &Value) -> Vec<File<'a>> {
    let at = mount.text_at(&["mountPath"]).unwrap_or_default().trim_end_matches('/');
    match (Mounted { judge, container, remedy: "" }).files(mount) {
        Ok(files) => files.into_iter().map(|(path, text)| File { path, text: Some(text) }).collect(),
        Err(_) => vec![File { path: at.to_owned(), text: None }],
    }
}

/// Whether a text has this path, a path below it, or its directory, as a directive that includes all files there does.
fn names(text: &str, path: &str) -> bool {
    let directory = path.rsplit_once('/').map(|(directory, _)| directory);
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words = lines.flat_map(|line| line.split(|c: char| c.is_whitespace() || "=,;:\"'".contains(c)));
    words
        .map(|word| word.trim_end_matches('/'))
        .any(|word| Some(word) == directory || format!("{word}/").starts_with(&format!("{path}/")))
}
