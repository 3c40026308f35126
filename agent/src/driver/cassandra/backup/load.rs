//! Downloads, imports, repairs and checks a member's part of a restore.
//!
//! Importing an SSTable twice is harmless, so an interrupted import is repeated.

use super::plan::{self, RestorePlan, Source, size, sstables};
use super::{Task, prepare, schema};
use crate::backup::{Result, Workspace, io_failure};
use crate::driver::cassandra::settings::text;
use protocol::backup::Failure;
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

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

/// The paths of downloaded files, by table and saved member.
type Batch<'a> = BTreeMap<&'a str, BTreeMap<&'a str, Vec<PathBuf>>>;

pub(super) async fn import(task: &Task<'_>) -> Result<()> {
    let plan: RestorePlan = task.workspace.require(plan::SAVED)?;
    let backup = task.backup().await?;
    task.meter.set(0, plan.bytes);
    let (mut batch, mut waiting) = (Batch::new(), 0);
    for host in backup.marker.members.keys().filter(|host| !plan.tables_from(host).is_empty()) {
        let (manifest, downloads) = (task.repository.manifest(&backup, host).await?, downloads(task, host));
        for (name, table) in plan.tables_from(host) {
            let files = sstables(&manifest, table);
            if files.is_empty() || task.workspace.load::<u64>(&receipt(host, name))?.is_some() {
                task.meter.advance(size(&files));
                continue;
            }
            task.reader(&backup, host).download(files.iter().copied(), &downloads).await?;
            batch.entry(name).or_default().insert(host, files.iter().map(|file| downloads.join(&file.path)).collect());
            waiting += size(&files);
            if waiting >= plan::BATCH_BYTES {
                import_and_free_space(task, &plan, std::mem::take(&mut batch)).await?;
                waiting = 0;
            }
        }
    }
    // The cleanup job that follows every restore covers the last batch.
    for (name, files) in batch {
        import_table(task, name, files).await?;
    }
    Ok(())
}

async fn import_and_free_space(task: &Task<'_>, plan: &RestorePlan, batch: Batch<'_>) -> Result<()> {
    for (name, files) in batch {
        import_table(task, name, files).await?;
        if plan.source(name) == Some(&Source::All { cleanup: true }) {
            let (keyspace, table) = schema::split(name);
            task.server.nodetool(&["cleanup", "-j", "1", "--", keyspace, table]).await?;
        }
    }
    Ok(())
}

/// Imports the files of each saved member, writes their receipts and removes the downloads.
async fn import_table(task: &Task<'_>, name: &str, files: BTreeMap<&str, Vec<PathBuf>>) -> Result<()> {
    let (keyspace, table) = schema::split(name);
    // Cassandra moves the files one by one, and may still be doing so for an agent that was killed. So each attempt gets
    // hard links in a folder of its own.
    let attempt = task.workspace.0.join(format!("import-{:08x}", rand::random::<u32>()));
    let failed = &io_failure("prepare the import in", &attempt);
    let (mut folders, mut links, mut sizes) = (Vec::new(), Vec::new(), BTreeMap::<&str, u64>::new());
    for (host, paths) in &files {
        let folder = attempt.join(host).join(keyspace).join(table);
        fs::create_dir_all(&folder).map_err(failed)?;
        for path in paths {
            let link = folder.join(path.file_name().unwrap_or_default());
            // Cassandra rewrites this one in place, which would change the download.
            let is_rewritten = text(path).ends_with("-TOC.txt");
            if is_rewritten { fs::copy(path, &link).map(drop) } else { fs::hard_link(path, &link) }.map_err(failed)?;
            *sizes.entry(host).or_default() += link.metadata().map_err(failed)?.len();
            links.push(link);
        }
        folders.push(text(&folder));
    }
    let arguments =
        ["import", "--no-tokens", "--", keyspace, table].into_iter().chain(folders.iter().map(String::as_str));
    task.server.nodetool(&arguments.collect::<Vec<_>>()).await?;
    // Cassandra skips files whose names it does not recognize, and still reports success.
    if let Some(link) = links.iter().find(|link| text(link).ends_with("-Data.db") && link.exists()) {
        return Err(Failure::transient(format!("Cassandra did not import {}: see the database's log", link.display())));
    }
    sizes.iter().try_for_each(|(host, bytes)| task.workspace.save(&receipt(host, name), bytes))?;
    files.values().flatten().try_for_each(fs::remove_file).map_err(failed)?;
    Workspace(&attempt).remove()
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
