//! The download for a user's restore of one member's backup. It reuses the live data, and goes on without the damaged files of
//! databases that the user has not asked for.

use super::download::{Reader, Shortcuts};
use super::fetch::Damaged;
use super::format::File;
use super::log::fallback::earlier_base;
use super::notes::listed;
use super::single::Task;
use super::staging::{OPENED, Staging};
use super::{Result, Workspace, io_failure, name_matches, preload};
use crate::volume::Volume;
use policies::job::backup::mark::target_flag;
use protocol::backup::{BackupTask, Failure};
use protocol::cause::bad_object;
use protocol::restore::log_target::LogTarget;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::io;
use std::path::Path;

/// The workspace entry with the [`Finding`] of the last download, if it had one.
const FINDING: &str = "finding";

/// How a server's files divide into databases.
pub trait DatabaseFiles {
    /// Whether a replay of the log archive gives the other databases their exact data.
    const REPLAYS_AROUND_DAMAGE: bool;

    /// The only database that needs this file. `None` if the whole server may need it.
    fn database(&self, path: &str) -> Option<String>;

    /// Prepares the staged data for a start without this file, which was not downloaded.
    fn omit(&self, volume: Volume<'_>, staging: &Staging<'_>, file: &File) -> io::Result<()>;
}

/// The message about damaged files.
#[derive(Serialize, Deserialize)]
struct Finding {
    problem: String,
    remedy: String,
}

/// A restore that a user has asked for. Drills and standbys prove the destination, so they read all files from it.
#[derive(Clone, Copy)]
pub struct Salvage<'a> {
    work: &'a BackupTask,
    workspace: Workspace<'a>,
    shortcuts: Shortcuts<'a>,
}

impl<'a> Salvage<'a> {
    /// `None` for any other task. `live` is the member's data directory.
    pub fn of<D>(task: &Task<'a, D>, live: &'a Path) -> Option<Self> {
        let work = &task.run.task.work;
        let is_restore = matches!(work, BackupTask::Restore { .. });
        let shortcuts = Shortcuts { live: Some(live), leaves_out: None };
        is_restore.then(|| Self { work, workspace: task.workspace(), shortcuts })
    }

    /// The same, without the files that `leaves_out` accepts.
    pub fn without(self, leaves_out: &'a dyn Fn(&File) -> bool) -> Self {
        Self { shortcuts: Shortcuts { leaves_out: Some(leaves_out), ..self.shortcuts }, ..self }
    }

    /// Downloads the files into the staged data. It fails at the first damaged one that the restore needs.
    pub async fn download<L: DatabaseFiles>(self, reader: Reader<'_>, staging: &Staging<'_>, layout: &L) -> Result<()> {
        let only = &self.work.selection().only;
        let may_omit = L::REPLAYS_AROUND_DAMAGE || self.work.target_time()?.is_none();
        let is_needed = |file: &File| !may_omit || layout.database(&file.path).is_none_or(|it| selects(only, &it));
        let found = RefCell::new(Vec::new());
        let tolerate = |file: &File, damaged: Damaged| {
            found.borrow_mut().push((file.clone(), damaged));
            !is_needed(file)
        };
        let data = staging.data();
        let downloaded = reader.download_around(staging.volume, &data, self.shortcuts, &tolerate).await;
        let found = found.into_inner();
        if let Some((file, damaged)) = found.iter().find(|(file, _)| is_needed(file)) {
            let others = match layout.database(&file.path) {
                Some(_) if may_omit => ". For the other databases alone, use `--only`",
                Some(_) => ". For the other databases alone, use `--only` without `--to`",
                None => "",
            };
            return Err(bad_object(format!(
                "{} is missing or corrupt: {}{others}. The object is {}",
                describe(layout, file),
                self.remedy(reader, &found).await,
                damaged.chunk.key(&reader.backup.home, reader.host)
            )));
        }
        let bytes = downloaded?;
        tracing::info!(bytes, "took from the live data what it shares with the backup");
        if self.work.is_whole() {
            preload::note_download(staging).map_err(io_failure("list", &data))?;
        }
        if found.is_empty() {
            return self.workspace.save(FINDING, &None::<Finding>);
        }

        let failed = &io_failure("write to", &data);
        // Another attempt must not take a placeholder for a finished download.
        staging.save(OPENED, &true).map_err(failed)?;
        for (file, damaged) in &found {
            let key = damaged.chunk.key(&reader.backup.home, reader.host);
            tracing::warn!(file = describe(layout, file), key, "the restore leaves out a damaged file");
            layout.omit(staging.volume, staging, file).map_err(failed)?;
        }
        let problem = format!("{} is missing or corrupt", listed(found.iter().map(|(file, _)| describe(layout, file))));
        self.workspace.save(FINDING, &Finding { problem, remedy: self.remedy(reader, &found).await })
    }

    async fn remedy(self, reader: Reader<'_>, found: &[(File, Damaged)]) -> String {
        let other_way = self.other_way(reader, found).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot look for an earlier backup");
            None
        });
        other_way.unwrap_or_else(|| "use another backup from `pilot backup list`".to_owned())
    }

    /// How an earlier backup and the log archive give the same data.
    async fn other_way(self, reader: Reader<'_>, found: &[(File, Damaged)]) -> Result<Option<String>> {
        let Reader { repository, backup, .. } = reader;
        let Some(base) = repository.base(backup).await? else { return Ok(None) };
        let target = self.work.log_target()?.unwrap_or(LogTarget::Time(base.point.time));
        let corrupt: Vec<_> = found.iter().map(|(_, damaged)| damaged.chunk).collect();
        let earlier = earlier_base(repository, backup, target.time(), &[], &corrupt).await?;
        Ok(earlier.map(|(name, _)| format!("restore backup {name} with `{}`", target_flag(target))))
    }
}

/// Adds the download's finding to the notes or the failure of the staging. The coordinator then marks the backup as damaged.
pub fn with_finding(workspace: Workspace<'_>, staged: Result<Vec<String>>) -> Result<Vec<String>> {
    let Some(Finding { problem, remedy }) = workspace.load::<Option<Finding>>(FINDING)?.flatten() else {
        return staged;
    };
    match staged {
        Ok(mut notes) => {
            notes.insert(0, bad_object(format!("{problem}, but this restore does not need it")).message);
            Ok(notes)
        }
        Err(Failure { message, permanent: true, .. }) => {
            Err(bad_object(format!("{problem}: {remedy}. The attempt without it failed: {message}")))
        }
        Err(passing) => Err(passing),
    }
}

fn describe(layout: &impl DatabaseFiles, file: &File) -> String {
    match layout.database(&file.path) {
        Some(database) => format!("file {} of database {}", file.path, database.escape_debug()),
        None => format!("file {}", file.path),
    }
}

/// Whether the restore may take anything from this database. Some servers ignore the case of names.
fn selects(only: &[String], database: &str) -> bool {
    let database = database.to_lowercase();
    let inside = format!("{database}.");
    let mut patterns = only.iter().map(|pattern| pattern.to_lowercase());
    only.is_empty() || patterns.any(|pattern| name_matches(&pattern, &database) || pattern.starts_with(&inside))
}
