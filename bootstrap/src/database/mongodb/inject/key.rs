//! The Secret with the replica set's key file.

use super::bitnami;
use super::command::words;
use super::launch::Launch;
use crate::access::Generated;
use crate::injection::facts::Judge;
use crate::injection::shell;
use crate::injection::start::{self, file_in, secret_entry};
use crate::manifest::tree::{Map, Value, list, map};
use crate::pod;
use policies::policy::fault::quiet;

/// The file's name in its volume.
const ENTRY: &str = "key";

/// The volume with the key: from the Secret that the manifest uses, or else from the one with the pilot's credentials.
pub(super) fn volume(judge: &mut Judge<'_>, launch: &Launch<'_>, credentials: &str) -> Map {
    let set = judge.own_name();
    let is_generated = judge.options.secure && credentials == Generated::PilotLogin.name(set);
    let source = source(judge, launch);
    // A generated key is the last choice, so that a cluster keeps its key when it moves from flags to values.
    let has_key = source.is_some() || is_generated;
    let named = judge.values.and_then(|values| values.cluster.database.key_file());
    if let Some(secret) = named.filter(|secret| !has_key || *secret != Generated::MemberKey.name(set)) {
        return pod::secret_volume(pod::KEY_FILE, secret);
    }
    let (secret, entry) = source.unwrap_or_else(|| {
        if is_generated {
            return (credentials.to_owned(), ENTRY.to_owned());
        }
        judge.notes.push(format!(
            "the manifest takes no key file from a Secret, so Secret {} needs the entry `{ENTRY}`: the key of the running \
             members, or for a new cluster the output of `openssl rand -base64 756`",
            quiet(credentials)
        ));
        (credentials.to_owned(), ENTRY.to_owned())
    });
    let item = map! { "key": entry, "path": ENTRY };
    // Mode 0440, like the pilot's other Secrets.
    map! { "name": pod::KEY_FILE, "secret": map! { "secretName": secret, "items": list![item], "defaultMode": 288 } }
}

/// The name of the Secret, and its entry.
fn source(judge: &Judge<'_>, launch: &Launch<'_>) -> Option<(String, String)> {
    let mounts = launch.container.list_at(&["volumeMounts"]);
    let mut files = Vec::from_iter(launch.get("security.keyFile"));
    files.extend(launch.variable(bitnami::KEY_FILE).map(str::to_owned));
    for file in &files {
        let found = secret_entry(judge, mounts, file).or_else(|| copied(judge, launch, file));
        if let Some((secret, entry)) = found {
            return Some((secret.to_owned(), entry));
        }
    }
    let variable = launch.container.list_at(&["env"]).iter().rfind(|variable| variable.name() == Some(bitnami::KEY))?;
    let reference = variable.at(&["valueFrom", "secretKeyRef"])?;
    Some((reference.name()?.to_owned(), reference.text_at(&["key"])?.to_owned()))
}

/// The source of a file that a container copies from a Secret, as most do, because mongod refuses a group-readable key.
fn copied<'a>(judge: &Judge<'a>, launch: &Launch<'_>, file: &str) -> Option<(&'a str, String)> {
    let place = |mounts: &[Value], file: &str| {
        let (mount, path) = file_in(mounts, file)?;
        Some((mount.name()?.to_owned(), path))
    };
    let wanted = place(launch.container.list_at(&["volumeMounts"]), file);
    let init = judge.set.list_at(&["spec", "template", "spec", "initContainers"]);
    for container in init.iter().chain([launch.container]) {
        let mounts = container.list_at(&["volumeMounts"]);
        let words = words(container);
        let script = start::script(judge, container.name().unwrap_or_default(), &words);
        for line in script.map_or_else(|| vec![words], |script| shell::commands(&script)) {
            let [program, .., from, to] = line.as_slice() else { continue };
            let is_same_file = container.name() == launch.container.name() && to == file;
            let is_same_place = wanted.is_some() && place(mounts, to) == wanted;
            if (program == "cp" || program == "install") && (is_same_file || is_same_place) {
                return secret_entry(judge, mounts, from);
            }
        }
    }
    None
}
