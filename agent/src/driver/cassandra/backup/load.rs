//! Downloads, imports, repairs and checks a member's part of a restore.
//!
//! Importing an SSTable twice is harmless, so an interrupted import is repeated.

use super::plan::{self, RestorePlan, Source, size, sstables};
use super::{Task, prepare, schema};
use crate::backup::format::File;
use crate::backup::{Result, Workspace, io_failure};
use crate::driver::cassandra::settings::text;
use protocol::backup::Failure;
use std::fs;
use std::path::{Path, PathBuf};

/// The members together read every chunk of the restore. A member keeps the files of its counterpart. Without one, all files
/// might not fit its volume at once, so it only checks its share of them now.
pub(super) async fn download(task: &Task<'_>) -> Result<()> {
    let backup = task.backup().await?;
    let plan: RestorePlan = task.workspace.once(plan::SAVED, plan::make(task, &backup)).await?;
    let share = task.share(&backup)?;
    for host in backup.marker.members.keys() {
        let (kept, mut checked): (Vec<_>, Vec<_>) = plan
            .tables_from(host)
            .into_iter()
            .partition(|(name, _)| matches!(plan.source(name), Some(Source::Counterpart(_))));
        checked.retain(|_| share.contains(&host));
        if kept.is_empty() && checked.is_empty() {
            continue;
        }
        let manifest = task.repository.manifest(&backup, host).await?;
        let [kept, checked] = [kept, checked]
            .map(|tables| tables.iter().flat_map(|(_, table)| sstables(&manifest, table)).collect::<Vec<_>>());
        let (done, total) = task.meter.progress();
        task.meter.set(done, total + size(&kept) + size(&checked));
        task.reader(&backup, host).download(kept, &downloads(task, host)).await?;
        task.reader(&backup, host).verify(checked).await?;
    }
    Ok(())
}

fn downloads(task: &Task<'_>, host: &str) -> PathBuf {
    task.workspace.0.join("files").join(host)
}

/// The workspace entry with the bytes of a saved member's table that Cassandra has accepted.
fn receipt(host: &str, table: &str) -> String {
    format!("imported-{host}-{table}")
}

pub(super) async fn import(task: &Task<'_>) -> Result<()> {
    let plan: RestorePlan = task.workspace.require(plan::SAVED)?;
    let backup = task.backup().await?;
    let mut done = 0;
    for host in backup.marker.members.keys().filter(|host| !plan.tables_from(host).is_empty()) {
        let (manifest, downloads) = (task.repository.manifest(&backup, host).await?, downloads(task, host));
        for (name, table) in plan.tables_from(host) {
            let files = sstables(&manifest, table);
            if files.is_empty() {
                continue;
            }
            task.meter.set(done, plan.bytes);
            let import = async {
                task.reader(&backup, host).download(files.iter().copied(), &downloads).await?;
                let bytes = import_table(task, name, &files, &downloads).await?;
                if plan.source(name) == Some(&Source::All { cleanup: true }) {
                    // This only frees space. The cleanup job that follows the restore is the one that must finish.
                    let (keyspace, table) = schema::split(name);
                    task.server.nodetool(&["cleanup", "-j", "1", "--", keyspace, table]).await?;
                }
                Ok(bytes)
            };
            done += task.workspace.once(&receipt(host, name), import).await?;
            Workspace(&downloads.join(&table.folder)).remove()?;
        }
    }
    Ok(())
}

/// Returns the size of the imported files.
async fn import_table(task: &Task<'_>, name: &str, files: &[&File], downloads: &Path) -> Result<u64> {
    let (keyspace, table) = schema::split(name);
    // Cassandra moves the files one by one, and may still be doing so for an agent that was killed. So each attempt gets
    // hard links in a folder of its own.
    let attempt = task.workspace.0.join(format!("import-{:08x}", rand::random::<u32>()));
    let folder = attempt.join(keyspace).join(table);
    let failed = &io_failure("link SSTables into", &folder);
    fs::create_dir_all(&folder).map_err(failed)?;
    let link = |file: &File| folder.join(file.path.rsplit('/').next().unwrap_or_default());
    let mut bytes = 0;
    for file in files {
        fs::hard_link(downloads.join(&file.path), link(file)).map_err(failed)?;
        bytes += link(file).metadata().map_err(failed)?.len();
    }
    task.server.nodetool(&["import", "--no-tokens", "--", keyspace, table, &text(&folder)]).await?;
    // Cassandra skips files whose names it does not recognize, and still reports success.
    if let Some(file) = files.iter().find(|file| file.path.ends_with("-Data.db") && link(file).exists()) {
        return Err(Failure::transient(format!("Cassandra did not import {}: see the database's log", file.path)));
    }
    Workspace(&attempt).remove().map(|()| bytes)
}

/// Hints are not backed up, so replicas that were restored one to one can differ.
pub(super) async fn repair(task: &Task<'_>) -> Result<()> {
    let plan: RestorePlan = task.workspace.require(plan::SAVED)?;
    for (keyspace, source) in &plan.sources {
        let tables = plan.schema.tables.keys().map(|name| schema::split(name)).filter(|(own, _)| own == keyspace);
        let tables: Vec<&str> = tables.map(|(_, table)| table).collect();
        if matches!(source, Source::Counterpart(_)) && task.run.task.members > 1 && !tables.is_empty() {
            let arguments = [&["repair", "--full", "-pr", "--", keyspace], tables.as_slice()].concat();
            task.workspace.once(&format!("repaired-{keyspace}"), task.server.nodetool(&arguments)).await?;
        }
    }
    Ok(())
}

/// Checks against the manifests that every table is there, and that Cassandra has accepted every byte.
pub(super) async fn confirm(task: &Task<'_>) -> Result<()> {
    let plan: RestorePlan = task.workspace.require(plan::SAVED)?;
    let live = schema::read(&mut task.server.session().await?).await?;
    for (name, saved) in &plan.schema.tables {
        if let Some(why) =
            live.tables.get(name).map_or(Some("it is missing".to_owned()), |live| schema::mismatch(saved, live))
        {
            return Err(Failure::permanent(format!("table {name} does not match the backup, because {why}")));
        }
    }
    let mut imported = 0;
    for host in task.backup().await?.marker.members.keys() {
        for (name, _) in plan.tables_from(host) {
            imported += task.workspace.load::<u64>(&receipt(host, name))?.unwrap_or_default();
        }
    }
    if imported != plan.bytes {
        return Err(Failure::permanent(format!(
            "{imported} bytes were imported, but the manifests list {}",
            plan.bytes
        )));
    }
    prepare::release_tombstones(task.server, task.workspace).await
}
