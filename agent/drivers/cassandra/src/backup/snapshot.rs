//! Takes, uploads and clears this member's snapshot.

use super::digests::Digests;
use super::losses::Losses;
use super::task::Task;
use super::{coverage, datacenters, excluded, roles, schema};
use crate::job::rebuild::state::noted_unbuilt;
use crate::rows::Keyspace;
use crate::settings::Settings;
use driver_core::backup::format::Manifest;
use driver_core::backup::notes::listed;
use driver_core::backup::{Result, Target, disk_space, io_failure};
use driver_core::volume::Volume;
use protocol::backup::{Failure, findings};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Starts the tag of every snapshot that a backup takes.
const TAG: &str = "pilotmesh-backup-";
/// The workspace entry with the manifest and the snapshot's files.
const SAVED: &str = "snapshot";
/// The longest list of a table's SSTables, in bytes.
const LIST_LIMIT: u64 = 64 << 20;

/// Returns what the snapshot lacks.
pub(super) async fn take(task: &Task<'_>) -> Result<Vec<String>> {
    let server = task.server;
    clear(server.settings)?;
    let mut session = server.session().await?;
    let member = session.member(&task.settings.pod).await?;
    let mut schema = schema::read(&mut session).await?;
    let mut keyspaces = Vec::new();
    for (name, replication) in &schema.replication {
        keyspaces.push(Keyspace { name: name.clone(), replication: replication.clone() });
    }
    let unbuilt = noted_unbuilt(&server.settings.volume, &keyspaces, &member.datacenter);
    let topology = session.topology().await?;
    let absent = coverage::absent_nodes(task, &mut session, &topology).await?;
    let mut warnings = datacenters::for_backup(&mut schema, &topology, &unbuilt);
    let scope = task.run.task.work.scope();
    warnings.extend(excluded::for_backup(&mut schema, scope));
    if let Some(keyspace) = &scope.unrepaired {
        datacenters::mark_unrepaired(&mut schema, keyspace, &member.datacenter);
    }
    // The `nodetool` of an agent that was killed may still be running, so each attempt has a tag of its own.
    let tag = format!("{TAG}{}-{:04x}", task.run.task.work.backup(), rand::random::<u16>());
    if !schema.tables.is_empty() {
        // Cassandra removes the snapshot itself if no pilot does.
        let ttl = format!("{}m", task.run.deadline.as_secs() / 60 + 60);
        let keyspaces = schema.replication.keys().map(String::as_str);
        server
            .nodetool(&["snapshot", "-t", &tag, "--ttl", &ttl, "--"].into_iter().chain(keyspaces).collect::<Vec<_>>())
            .await?;
    }
    if session.member("").await?.schema_version != member.schema_version {
        return Err(Failure::transient("the schema changed during the snapshot"));
    }
    if !absent.is_empty() {
        let uncovered = coverage::uncovered(task, &topology, &schema, &absent).await?;
        datacenters::mark_uncovered(&mut schema, &uncovered);
        datacenters::mark_degraded(&mut schema);
        let saved = task.run.task.members;
        let all = saved + absent.len();
        warnings.push(format!("it has {saved} of {all} members, so it may lack rows that were written below QUORUM"));
    }
    let mut files = BTreeMap::new();
    for table in schema.tables.values() {
        let folder = server.settings.folder("data").join(&table.folder).join("snapshots").join(&tag);
        files.extend(
            files_in(server.settings, &folder)?
                .into_iter()
                .map(|name| (format!("{}/{name}", table.folder), folder.join(name))),
        );
    }
    // A superuser whose password was changed must not stop the backups of the data.
    let roles = roles::read(server).await.unwrap_or_else(|error| {
        warnings.push(
            "it has no roles or grants, because the pilots cannot read system_auth: check the superuser Secret"
                .to_owned(),
        );
        tracing::warn!(%error, "this member's part of the backup has no roles: the pilot cannot read system_auth");
        roles::Rows::new()
    });
    let manifest = Manifest { member, schema, roles, ..Manifest::default() };
    let mut losses = Losses::default();
    losses.add(task.run.host.as_str(), &manifest, task.run.task.members);
    // It comes first, because long notes are cut.
    warnings.splice(..0, losses.partial_note(&manifest.schema));
    task.workspace.save(SAVED, &(manifest, files))?;
    Ok(warnings)
}

/// The relative paths of a table's snapshot, which must hold every SSTable that Cassandra lists for it.
pub(super) fn files_in(settings: &Settings, folder: &Path) -> Result<Vec<String>> {
    let (volume, list) = (Volume::new(&settings.volume), folder.join("manifest.json"));
    let listed = volume.read(&list, LIST_LIMIT).map_err(io_failure("read", &list))?;
    let listed: serde_json::Value =
        serde_json::from_slice(&listed).map_err(|error| io_failure("parse", &list)(error.into()))?;
    let mut names = listed["files"].as_array().into_iter().flatten().filter_map(|name| name.as_str());
    if names.any(|name| volume.metadata(&folder.join(name)).is_err()) {
        return Err(Failure::permanent(format!(
            "{} lists a file that is not in its folder: backups need a single data directory",
            list.display()
        )));
    }
    let (mut files, mut folders) = (Vec::new(), vec![folder.to_owned()]);
    while let Some(next) = folders.pop() {
        for entry in volume.entries(&next).map_err(io_failure("read", &next))? {
            // The list is left out. It has a timestamp, so it would be uploaded again for every table and backup.
            if entry.kind.is_dir() {
                folders.push(entry.path);
            } else if entry.kind.is_file() && entry.path != list {
                let relative = entry.path.strip_prefix(folder).map_err(Failure::permanent)?;
                let Some(name) = relative.to_str() else {
                    let path = entry.path.display();
                    return Err(Failure::permanent(format!(
                        "the name of {path} is not UTF-8: rename or remove that file"
                    )));
                };
                files.push(name.to_owned());
            }
        }
    }
    Ok(files)
}

/// Returns what the SSTables' digests have shown.
pub(super) async fn upload(task: &Task<'_>) -> Result<Vec<String>> {
    let (manifest, files): (Manifest, BTreeMap<String, PathBuf>) = task.workspace.require(SAVED)?;
    let target = Target { home: &task.home, name: task.run.task.work.backup(), host: task.run.host.as_str() };
    let repository = task.repository()?;
    let volume = Volume::new(&task.server.settings.volume);
    let digests = Arc::new(Digests::read(volume, &files)?);
    let schema = manifest.schema.clone();
    // A snapshot keeps the files that compaction has replaced.
    let dropped = "the data volume is more than 95% full and filling, so the snapshot was dropped: expand the volume";
    let corrupt = tokio::select! {
        result = repository.upload_checked(volume, target, manifest, &files, task.meter, Some(digests)) => result?,
        Err(error) = watch_disk(&task.server.settings.volume, dropped) => return Err(error),
    };
    if corrupt.is_empty() {
        return Ok(Vec::new());
    }
    for file in &corrupt {
        tracing::error!(file = file.as_str(), "an SSTable does not match its digest");
    }
    // Of the members with corrupt files, the last to finish sees the manifests of all.
    let mut losses = Losses::default();
    repository.visit_uploaded(target, |host, manifest| losses.add(host, manifest, task.run.task.members)).await?;
    let warning = findings::of_member(format!(
        "{} has corrupt SSTables ({}): replace that member, or scrub and repair the table",
        task.settings.pod,
        listed(&corrupt)
    ));
    Ok(losses.partial_note(&schema).into_iter().chain([warning]).collect())
}

/// Fails with this message when the volume fills up. A volume that is nearly full and stays so can still be backed up.
pub(super) async fn watch_disk(volume: &Path, message: &str) -> Result<()> {
    let (at_start, total) = disk_space(volume)?;
    while disk_space(volume)?.0 >= (at_start / 2).min(total / 20) {
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
    Err(Failure::permanent(message))
}

/// Removes the snapshots of backups. This needs no running database.
pub(super) fn clear(settings: &Settings) -> Result<()> {
    let volume = Volume::new(&settings.volume);
    // Tables come and go meanwhile, and `lost+found` cannot be read.
    let entries = |folder: PathBuf| volume.entries(&folder).unwrap_or_default();
    for table in entries(settings.folder("data")).into_iter().flat_map(|keyspace| entries(keyspace.path)) {
        for snapshot in entries(table.path.join("snapshots")) {
            if snapshot.name().starts_with(TAG) {
                volume.remove_all(&snapshot.path).map_err(io_failure("remove", &snapshot.path))?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Run;
    use driver_core::testing::Pod;
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt;

    #[test]
    fn snapshot_is_listed_and_cleared_without_following_links() {
        let pod = Pod::new();
        let settings = Settings::new(Run::EntryPoint, pod.volume.clone(), "/r".into());
        let folder = format!("data/shop/items-1/snapshots/{TAG}1");
        std::fs::write(pod.at(&format!("{folder}/manifest.json")), r#"{"files": [".index/a"]}"#).unwrap();
        std::fs::write(pod.at(&format!("{folder}/.index/a")), "").unwrap();
        pod.link(&format!("{folder}/link"), "private");
        pod.fifo(&format!("{folder}/fifo"));
        assert_eq!(files_in(&settings, &pod.at(&folder)).unwrap(), [".index/a"]);
        clear(&settings).unwrap();
        assert!(!pod.at(&folder).exists());
        pod.assert_private_is_untouched();
    }

    #[test]
    #[cfg_attr(target_os = "macos", ignore = "its file system has no such names")]
    fn file_whose_name_is_not_utf8_fails_the_snapshot() {
        let pod = Pod::new();
        let settings = Settings::new(Run::EntryPoint, pod.volume.clone(), "/r".into());
        std::fs::write(pod.at("snapshot/manifest.json"), r#"{"files": []}"#).unwrap();
        std::fs::write(pod.at("snapshot").join(OsStr::from_bytes(b"nb-1-\xe9-Data.db")), "").unwrap();
        let failure = files_in(&settings, &pod.at("snapshot")).unwrap_err();
        assert!(failure.permanent && failure.message.contains("is not UTF-8"), "{failure}");
    }
}
