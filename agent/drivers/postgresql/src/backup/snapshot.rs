//! Takes a backup. The member keeps replicating and serving, and needs no room for a copy.

use super::Task;
use super::description::Description;
use super::files::{self, CONTROL, LABEL, ListError, WAL, Walk};
use super::pages::{self, PageCheck};
use super::part::is_leftover;
use super::primary::Primary;
use crate::Postgresql;
use crate::archive::{self, Wal};
use crate::sql::{Connection, SqlError, literal, parse_lsn};
use driver_core::backup::format::{Marker, Member};
use driver_core::backup::live::LiveUpload;
use driver_core::backup::log::{Base, Point};
use driver_core::backup::single::Snapshots;
use driver_core::backup::{Repository, Result, io_failure};
use election::{Lsn, Position, Term};
use protocol::backup::{Failure, StepResult};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The workspace entry with the warning about corrupt pages.
pub(super) const CORRUPTION: &str = "corruption";
/// `pg_backup_start` waits for a checkpoint or restartpoint.
const STATEMENT_WITHIN: Duration = Duration::from_secs(900);
/// How long the member may replay nothing while it is behind.
const REPLAY_STALLS_AFTER: Duration = Duration::from_secs(120);
const POLL_EVERY: Duration = Duration::from_millis(20);

const REACHED: &str =
    "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END";
const MAX_PREPARED: &str = "SHOW max_prepared_transactions";
const OIDS: &str = "SELECT oid, datname FROM pg_database";
const DATABASES: &str = "SELECT datname FROM pg_database WHERE datname NOT IN ('template0', 'template1') ORDER BY 1";

impl From<ListError> for Failure {
    fn from(error: ListError) -> Self {
        match error {
            ListError::Io(_) => Self::transient(error),
            ListError::Tablespace => Self::permanent(error),
        }
    }
}

/// Fails if this member's data cannot be backed up.
pub(super) fn check(driver: &Postgresql) -> Result<()> {
    Ok(files::require_no_tablespace(driver.files.volume(), &driver.files.data_dir)?)
}

impl Snapshots for Postgresql {
    /// The files are read during the upload, so this step only finds what would prevent that.
    async fn take(task: &Task<'_>) -> Result<StepResult> {
        check(task.driver).map(|()| StepResult::default())
    }

    /// Copies the member into the destination. Another attempt starts over, but uploads only what has changed.
    async fn upload(task: &Task<'_>, repository: &Repository) -> Result<()> {
        let started = Instant::now();
        let driver = task.driver;
        let volume = driver.files.volume();
        let data = &driver.files.data_dir;
        let home = task.home();
        let mut upload = repository.begin_live_upload(volume, task.target(&home), task.meter).await?;
        let session = Session::begin(driver).await?;
        tracing::info!(took = ?started.elapsed(), "began a base backup");

        let pages = session.check_pages(&mut upload).await?;
        let mut walk = Walk::new(volume, data)?;
        for (path, content) in files::read_unrepaired(volume, data).map_err(io_failure("read a file in", data))? {
            upload.add_content(&path, &content).await?;
        }
        let changing = walk.by_ref().filter(|file| !file.as_ref().is_ok_and(|(path, _)| files::is_unrepaired(path)));
        upload.add_changing(changing.map(|file| file.map_err(Failure::from)), &data.join("base")).await?;
        // For a standby's backup, the control file records how much WAL the other files need. So it is read last.
        let control = files::read_control(volume, data).map_err(io_failure("read the control file in", data))?;
        upload.add_content(CONTROL, &control).await?;
        let (start, end) = session.finish(&mut upload).await?;
        check(driver)?;

        let corruption = match pages {
            Some(pages) => corruption(driver, &pages, start, end)?,
            None => None,
        };
        match &corruption {
            Some(warning) => {
                tracing::error!("backup {}: {warning}", task.run.task.work.backup());
                task.workspace().save(CORRUPTION, warning)?;
            }
            // An earlier attempt may have saved one.
            None => task.workspace().remove()?,
        }
        let max_prepared = session.local.row(MAX_PREPARED).await.map_err(lost_session)?.number(0).unwrap_or_default();
        let oids = session.local.rows(OIDS).await.map_err(lost_session)?;
        let names_by_oid = oids.iter().map(|row| (row.text(0).to_owned(), row.text(1).to_owned())).collect();
        let (version, databases) = session.describe().await.map_err(lost_session)?;
        let major = version.split(|c: char| !c.is_ascii_digit()).next().and_then(|digits| digits.parse().ok());
        let major = major.ok_or_else(|| Failure::permanent("the server reports no version: use the official image"))?;
        let system_identifier = archive::system_identifier(volume, data)?;
        let lineage =
            driver.live.lineage().ok_or_else(|| Failure::transient("the member has not joined the cluster"))?;
        let base = Base::new(archive::history(lineage, system_identifier), end);
        repository.record_base(&home, task.run.task.work.backup(), &base).await?;

        let member = Member {
            pod: driver.name.clone(),
            cluster_name: task.settings.cluster.clone(),
            version,
            ..Member::default()
        };
        let directories = walk.into_directories();
        let description = Description {
            major,
            system_identifier,
            start,
            end,
            databases,
            names_by_oid,
            directories,
            max_prepared,
            corruption,
        };
        upload.finish(description.to_manifest(member)?).await?;
        tracing::info!(?start, ?end, bytes = task.meter.progress().1, took = ?started.elapsed(), "stored a base backup");
        Ok(())
    }

    fn require_own(marker: &Marker) -> Result<()> {
        super::description::require_own(marker)
    }
}

/// The warning for a backup with corrupt pages. It is kept, because all other data can be restored from it.
fn corruption(driver: &Postgresql, pages: &PageCheck, start: Lsn, end: Point) -> Result<Option<String>> {
    let files = &driver.files;
    let found =
        pages.conclude(files, &(start.0..=end.position)).map_err(io_failure("check the pages in", &files.data_dir))?;
    let pod = &driver.name;
    Ok(found.map(|pages| {
        format!("it has corrupt pages from {pod} ({pages}): repair or replace that member, and take a new backup")
    }))
}

/// The local session of a backup. While it lasts, the server has not restarted, and keeps the backup's WAL.
struct Session<'a> {
    driver: &'a Postgresql,
    local: Connection,
    /// The primary's timeline at the start.
    timeline: Term,
}

impl<'a> Session<'a> {
    async fn begin(driver: &'a Postgresql) -> Result<Self> {
        require_open_term(driver)?;
        let mut local = driver.access.local().await.map_err(Failure::transient)?;
        local.set_deadline(STATEMENT_WITHIN);
        let mut primary = Primary::connect(&driver.access, &local).await.map_err(Failure::transient)?;
        match primary.checkpoint().await {
            Ok(()) => {}
            Err(error @ SqlError::Failed { .. }) => tracing::warn!(%error, "the backup starts at an older checkpoint"),
            Err(error) => return Err(Failure::transient(error)),
        }
        let now = primary.commit().await.map_err(Failure::transient)?;
        let session = Self { driver, local, timeline: now.timeline };
        session.wait_for(now.lsn).await?;
        let slot = literal(&format!("backup_{:08x}", rand::random::<u32>()));
        let reserve = format!("SELECT pg_create_physical_replication_slot({slot}, true, true)");
        session.local.execute(&reserve).await.map_err(Failure::transient)?;
        session.local.execute("SELECT pg_backup_start('pilotmesh', true)").await.map_err(Failure::transient)?;
        Ok(session)
    }

    /// Has the upload verify each page that it reads, if the data has checksums.
    async fn check_pages(&self, upload: &mut LiveUpload<'_>) -> Result<Option<Arc<PageCheck>>> {
        let layout = self.local.rows(pages::LAYOUT).await.map_err(lost_session)?;
        let Some(pages_per_file) = layout.first().and_then(|row| row.number(0)) else { return Ok(None) };
        let check = Arc::new(PageCheck::new(pages_per_file));
        let shared = Arc::clone(&check);
        upload.inspect_with(Arc::new(move |path, offset, chunk| shared.inspect(path, offset, chunk)));
        Ok(Some(check))
    }

    /// Ends the backup, and adds its label and WAL. Returns where its recovery starts, and its last commit.
    async fn finish(&self, upload: &mut LiveUpload<'_>) -> Result<(Lsn, Point)> {
        let stopped = self.local.row("SELECT lsn, labelfile FROM pg_backup_stop(false)").await.map_err(lost_session)?;
        let label = stopped.text(1);
        let (Some(stop), Some(start)) = (stopped.lsn(0), start_of(label)) else {
            return Err(Failure::permanent("pg_backup_stop returned a label that this pilot cannot read: upgrade it"));
        };
        let (last, committed) = self.commit_twice().await?;
        self.wait_for(committed).await?;

        let volume = self.driver.files.volume();
        let wal = Wal::open(volume, &self.driver.files.data_dir.join(WAL), self.timeline)?;
        if !wal.contains(start) {
            return Err(failed_over());
        }
        let Some(end) = wal.first_commit(start.lsn, last.max(stop), committed)? else { return Err(failed_over()) };
        for file in wal.files(start.lsn, end)? {
            let size = volume.metadata(&file.path).map_err(io_failure("inspect", &file.path))?.len();
            upload.add_start(&format!("{WAL}/{}", file.name), &file.path, size).await?;
        }
        upload.add_content(LABEL, label.as_bytes()).await?;
        Ok((start.lsn, end))
    }

    /// An LSN inside a new transaction, and one after its commit up to which the WAL is committed.
    async fn commit_twice(&self) -> Result<(Lsn, Lsn)> {
        let mut primary = Primary::connect(&self.driver.access, &self.local).await.map_err(Failure::transient)?;
        let first = primary.commit().await.map_err(Failure::transient)?;
        let second = primary.commit().await.map_err(Failure::transient)?;
        if second.timeline != self.timeline {
            return Err(failed_over());
        }
        require_open_term(self.driver)?;
        Ok((first.lsn, second.lsn))
    }

    /// Waits until this member has replayed the WAL up to `wanted`.
    async fn wait_for(&self, wanted: Lsn) -> Result<()> {
        let mut previous = None;
        let mut advanced = Instant::now();
        loop {
            let reached = self.local.row(REACHED).await.map_err(lost_session)?.lsn(0);
            if reached >= Some(wanted) {
                return Ok(());
            }
            if reached != previous {
                previous = reached;
                advanced = Instant::now();
            } else if advanced.elapsed() > REPLAY_STALLS_AFTER {
                return Err(Failure::transient("the member has replayed no WAL for two minutes: see `pilot status`"));
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    /// The server's version and databases. An answer also proves that the slot has held until now, because the server ends
    /// the session of a slot that it invalidates.
    async fn describe(&self) -> std::result::Result<(String, Vec<String>), SqlError> {
        let version = self.local.row("SELECT split_part(current_setting('server_version'), ' ', 1)").await?;
        let mut databases: Vec<String> =
            self.local.rows(DATABASES).await?.iter().map(|row| row.text(0).to_owned()).collect();
        databases.retain(|name| !is_leftover(name));
        Ok((version.text(0).to_owned(), databases))
    }
}

/// A member admits clients only while it follows or leads an opened term. Before that, a commit may still be erased.
fn require_open_term(driver: &Postgresql) -> Result<()> {
    if driver.live.observation().is_some_and(|observation| observation.admitted) {
        return Ok(());
    }
    Err(Failure::transient("the member does not serve: see `pilot status`"))
}

fn failed_over() -> Failure {
    Failure::transient("the primary changed during the backup")
}

fn lost_session(error: SqlError) -> Failure {
    if error.is_refused_login() {
        return Failure::transient(format!(
            "the pilots' role lacks a right that the backup needs ({error}): see the check `accounts` of `pilot doctor`"
        ));
    }
    Failure::transient(format!(
        "the backup's session failed ({error}). That happens if the member restarts or is promoted, or if more WAL than \
         max_slot_wal_keep_size is written during a backup"
    ))
}

/// Where the recovery of the backup with this `backup_label` starts.
fn start_of(label: &str) -> Option<Position> {
    let value = |name: &str| label.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next();
    let timeline = Term(value("START TIMELINE:")?.parse().ok()?);
    Some(Position { timeline, lsn: parse_lsn(value("START WAL LOCATION:")?)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_is_read_from_the_label() {
        let label = "START WAL LOCATION: 1/2000028 (file 0000000C0000000100000002)\nCHECKPOINT LOCATION: 1/2000080\n\
                     BACKUP METHOD: streamed\nBACKUP FROM: standby\nLABEL: pilotmesh\nSTART TIMELINE: 12\n";
        assert_eq!(start_of(label), Some(Position { timeline: Term(12), lsn: Lsn(0x1_0200_0028) }));
        assert_eq!(start_of("LABEL: pilotmesh\n"), None);
    }
}
