//! Where the files of an injected Cassandra are.
//!
//! The driver expects one directory with `data`, `commitlog` and the pilot's state below it. If a PVC holds only `data`, its
//! subdirectory [`SIDE_DIRECTORY`] is mounted as that parent, so that no data has to move.

use super::{DATA_DIR, configuration};
use crate::injection::Options;
use crate::injection::database::Data;
use crate::injection::facts::{Judge, in_container};
use crate::manifest::Value;
use crate::manifest::tree::map;
use crate::names::SIDE_DIRECTORY;
use policies::policy::fault::quiet;

/// The directories beside `data` that may be volumes of their own.
pub(super) const SEPARABLE: [&str; 4] = ["commitlog", "hints", "saved_caches", "cdc_raw"];

/// Adapts `data` to where Cassandra keeps its SSTables, or rejects a layout that cannot be adopted.
pub(super) fn locate(judge: &mut Judge<'_>, container: &str, data: &mut Data, options: &Options) {
    let directories = if options.adopt { configured(judge, container) } else { None };
    let directory = match directories.as_deref() {
        Some([one]) => one.clone(),
        Some(_) => {
            let (found, rule) = ("a cassandra.yaml with several data_file_directories", "have one");
            let remedy = "on each member, run `nodetool drain`, merge the directories, and restart it with one";
            return judge.conflict(&in_container(container, &["volumeMounts"]), found, rule, remedy);
        }
        None => format!("{DATA_DIR}/data"),
    };
    // In a new cluster the pilot chooses the directories, so a single PVC can be anywhere.
    let must_follow = options.adopt || data.has_siblings;
    match directory.strip_suffix("/data").filter(|parent| !parent.is_empty()) {
        Some(parent) if parent == data.path => {}
        Some(parent) if directory == data.path && must_follow => mount_parent(judge, container, data, parent),
        Some(_) | None if options.adopt => refuse(judge, container, &data.path, &directory),
        Some(_) | None => {}
    }
    review_other_mounts(judge, container, data, options);
}

/// The `data_file_directories` of a mounted `cassandra.yaml` that is in the input.
fn configured(judge: &Judge<'_>, container: &str) -> Option<Vec<String>> {
    let file = Value::from(&policies::policy::file::read_object(configuration::mounted(judge, container)?).ok()?);
    let paths = file.list_at(&["data_file_directories"]).iter().filter_map(Value::text);
    Some(Vec::from_iter(paths.map(|path| path.trim_end_matches('/').to_owned()))).filter(|paths| !paths.is_empty())
}

fn mount_parent(judge: &mut Judge<'_>, container: &str, data: &mut Data, parent: &str) {
    let at = in_container(container, &["volumeMounts"]);
    if judge.mount_at(container, parent).is_some() {
        let found = format!("mounting one volume at {parent} and another at {}", data.path);
        return judge.conflict(
            &at,
            &found,
            "leave the first to the pilot",
            &format!("mount the first at {parent}/commitlog instead, with the subPath commitlog"),
        );
    }
    if judge.options.restore_from.is_some() {
        let (found, remedy) = (format!("mounting the data PVC at {}", data.path), format!("mount it at {parent}"));
        return judge.conflict(&at, &found, "leave room beside that directory for --restore-from", &remedy);
    }
    let inner = std::mem::replace(&mut data.path, parent.to_owned());
    data.inner_mount = Some(map! { "name": &data.claim, "mountPath": &inner }.with("subPath", data.sub_path.as_ref()));
    data.sub_path = Some(data.sub_path.iter().map(|own| format!("{own}/")).collect::<String>() + SIDE_DIRECTORY);
    // Cassandra refuses to start if a `.db` file anywhere below its data directory is not an SSTable.
    data.scratch = Some(format!("{parent}/saved_caches")).filter(|caches| judge.mount_at(container, caches).is_none());
    judge.notes.push(format!(
        "the data stays in {inner}. The rest of {parent}, with the pilot's state, is now kept in the directory {SIDE_DIRECTORY} of \
         the same PVC"
    ));
    if judge.mount_at(container, &format!("{parent}/commitlog")).is_none() && !judge.had_pilots {
        judge.notes.push(
            "if the commit log is on no volume so far, any restart loses unflushed writes, including the one that adds the \
             pilots: make sure that each member runs `nodetool drain` before its pod stops, or repair afterwards"
                .to_owned(),
        );
    }
}

fn refuse(judge: &mut Judge<'_>, container: &str, mount: &str, directory: &str) {
    let remedy = match std::path::Path::new(directory).strip_prefix(mount).map(|below| below.to_string_lossy()) {
        Ok(below) => {
            let sub_path = if below.is_empty() { String::new() } else { format!(" with the subPath {below}") };
            format!(
                "mount the PVC at {DATA_DIR}/data{sub_path} too, and set data_file_directories to that path; no data moves"
            )
        }
        Err(_) => format!(
            "if your cassandra.yaml puts the data on the PVC, add its ConfigMap to the input. Otherwise a restart loses it: set \
             updateStrategy to OnDelete and the mountPath to {DATA_DIR}; then, one pod at a time, run `nodetool drain` and \
             `cp -a {directory} {mount}/data`, and delete the pod"
        ),
    };
    let found = format!("mounting the PVC at {} while the data is in {}", quiet(mount), quiet(directory));
    let rule = "mount it at a data directory that is named data, or at its parent";
    judge.conflict(&in_container(container, &["volumeMounts"]), &found, rule, &remedy);
}

fn review_other_mounts(judge: &mut Judge<'_>, container: &str, data: &Data, options: &Options) {
    let commit_log = format!("{}/commitlog", data.path);
    for mount in judge.in_database(container, "volumeMounts") {
        let (name, path) = (mount.name().unwrap_or_default(), mount.text_at(&["mountPath"]).unwrap_or_default());
        let is_claim = judge.claim_templates().contains(&name);
        if path.trim_end_matches('/') == commit_log && !is_claim {
            judge.notes.push(format!(
                "the commit log is on volume {name}, which is not a PVC: writes can be lost with the pod"
            ));
        } else if !options.adopt
            && !std::path::Path::new(path).starts_with(&data.path)
            && (is_claim || path.contains("commit"))
        {
            judge.notes.push(format!(
                "volume {name} at {path} gets no data, because the pilot puts all of it below {}: for the commit log, mount it \
                 at {commit_log}",
                data.path
            ));
        }
    }
}
