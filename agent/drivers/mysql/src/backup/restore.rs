//! The member's steps of a restore. The switch to a whole backup is the coordinator's reseed.

use super::catalog::{Catalog, Kind};
use super::description::{self, Description, Server};
use super::files::{DICTIONARY, RESERVE};
use super::handover::{LOADING, ORDER, Order, PROGRESS, Proof, RELAY};
use super::selection::Part;
use super::{Task, notes, server, snapshot};
use crate::container::preload::is_shared;
use crate::sql::SqlError;
use crate::{Mysql, archive};
use driver_core::JobContext;
use driver_core::backup::download::Reader;
use driver_core::backup::log::LogSource;
use driver_core::backup::runner::{NO_REPLAY_NOTE, Restores, notes_of, run_task, staged_bytes};
use driver_core::backup::single::only_member;
use driver_core::backup::staging::{PROOF, Staging};
use driver_core::backup::{Backup, Meter, Repository, Result, Salvage, io_failure, note_replay, preload, with_finding};
use driver_core::standby::{StandbyDriver, has_fence};
use policies::world::version::Version;
use protocol::backup::Failure;
use protocol::reseed::Reseed;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::timeout;

/// The workspace entry with the [`Proof`].
const STAGED: &str = "staged";
/// The log is on the volume as relay logs, and as the data that they write.
const COPIES_OF_LOG: u64 = 2;
const PROGRESS_EVERY: Duration = Duration::from_secs(1);
const ACCOUNTS_NOTE: &str = "the superuser, the pilot and the application keep the passwords of this cluster's Secrets";
const LATER_NOTE: &str = "which tables existed at that time is known only after the replay";

/// The cluster that is restored into.
struct Live {
    server: Server,
    catalog: Catalog,
    persisted: Vec<String>,
}

impl Restores for Mysql {
    async fn plan(task: &Task<'_>) -> Result<Vec<String>> {
        let work = &task.run.task.work;
        let repository = task.repository()?;
        let backup = task.backup(&repository).await?;
        let (_, saved) = description::read(&repository, &backup).await?;
        let live = read_live(task.driver).await.map_err(Failure::transient)?;
        saved.server.require_readable_by(&live.server)?;
        let target = work.log_target()?;
        task.workspace().require_space(needed_space(task, &repository, &backup).await?)?;

        let mut notes = match Part::of(work) {
            None => {
                check_replaceable(work.replaces(), &live.catalog)?;
                plan_whole(&saved, &live)
            }
            Some(_) if task.driver.settings.superuser.is_none() => {
                return Err(Failure::permanent(
                    "a restore of a part creates tables as the superuser, but driver.yaml names no `superuser` Secret: add it, \
                     or restore into a new cluster and copy the tables with mysqldump",
                ));
            }
            Some(_) if target.is_some() => vec![LATER_NOTE.to_owned()],
            Some(part) => {
                let mut catalog = saved.catalog;
                // Staging decides whether a copy's events run.
                if task.run.task.is_of_another_cluster() {
                    catalog.items.iter_mut().for_each(|item| item.status = None);
                }
                plan_part(&part, &catalog, &live.catalog)?
            }
        };
        if target.is_none() {
            notes.push(NO_REPLAY_NOTE.to_owned());
        }
        Ok(notes)
    }

    async fn stage(task: &Task<'_>) -> Result<Vec<String>> {
        let staging = staging(task.driver);
        let directory = staging.directory();
        if let Some(_turn) = staging.begin_download(task.workspace()).await? {
            let order = download(task, &staging).await?;
            staging.save(ORDER, &order).map_err(io_failure("write to", &directory))?;
            task.driver.restored_users.hand_over(&staging)?;
        }
        let (_, downloaded) = task.meter.progress();
        let mut proving = std::pin::pin!(run_task(task, "stage-restore"));
        let notes = loop {
            if let Ok(result) = timeout(PROGRESS_EVERY, &mut proving).await {
                let result = with_finding(task.workspace(), result);
                note_replay(task, &result).await;
                break result?;
            }
            if let Ok((done, total)) = staging.load::<(u64, u64)>(PROGRESS) {
                task.meter.set(downloaded.saturating_add(done), downloaded.saturating_add(total));
            }
        };
        let proof: Proof = staging.load(PROOF).map_err(io_failure("read", &directory))?;
        task.workspace().save(STAGED, &proof)?;
        Ok(notes)
    }

    async fn recheck(task: &Task<'_>) -> Result<()> {
        let proof: Proof = task.workspace().require(STAGED)?;
        let staging = staging(task.driver);
        let has_files = staging.has(&format!("data/{DICTIONARY}")).unwrap_or(false);
        let staged = task.driver.files.staged(staging.kind()).ok();
        let Some(staged) = staged.filter(|staged| has_files && staged.member == proof.member) else {
            return Err(Failure::permanent("the staged data is gone: start the restore again"));
        };
        let live = read_live(task.driver).await.map_err(Failure::transient)?;
        if Version::parse(&live.server.version) != Version::parse(&staged.version) {
            return Err(Failure::permanent("MySQL's version has changed since the staging: start the restore again"));
        }
        task.driver.restored_users.recheck(&staging)?;
        check_replaceable(task.run.task.work.replaces(), &live.catalog)
    }

    /// Rows cannot be compared, because clients and events may be changing them already.
    async fn confirm(task: &Task<'_>) -> Result<()> {
        let proof: Proof = task.workspace().require(STAGED)?;
        let mut local = server::local(&task.driver.access).await.map_err(Failure::transient)?;
        let member = local.value("SELECT @@server_uuid").await.map_err(Failure::transient)?;
        local.close().await;
        let mut primary = server::primary(&task.driver.access).await.map_err(Failure::transient)?;
        let executed = server::executed(&mut primary).await.map_err(Failure::transient)?;
        primary.close().await;
        if member != Some(proof.member) || !executed.contains(&proof.executed) {
            return Err(Failure::permanent("the cluster does not serve the staged data: restore again"));
        }
        Ok(())
    }

    async fn clean_up(&self, context: JobContext<'_>) -> Result<()> {
        snapshot::remove_copy(self).await?;
        let staging = staging(self);
        let directory = staging.directory();
        let failed = &io_failure("remove", &directory);
        // This also ends a task that is still staging.
        self.files.volume().remove_all(&staging.data()).map_err(failed)?;
        drop(staging.take_turn().await.map_err(failed)?);
        // Nothing may be written behind a fence. The next restore of a part drops what is left.
        if staging.has(LOADING).map_err(failed)? && !has_fence(self) {
            notes_of(context, &self.program(&["unstage-part"], context.address)?).await?;
        }
        staging.remove().map_err(failed)
    }

    fn log_source(&self, _address: IpAddr) -> Option<Box<dyn LogSource + '_>> {
        Some(Box::new(archive::Source::new(self)))
    }

    fn standby(&self) -> Option<&dyn StandbyDriver> {
        Some(self)
    }

    fn preload_layout(&self) -> Option<preload::Layout<'_>> {
        Some(preload::Layout {
            restore: staging(self),
            preload: self.files.staging(preload::KIND),
            live: &self.files.data_dir,
            is_shared,
        })
    }

    fn has_staged_portable_data(&self) -> bool {
        self.files.staged(Reseed::Restore.word()).is_ok_and(|staged| staged.portable_digest.is_some())
    }
}

fn staging(mysql: &Mysql) -> Staging<'_> {
    mysql.files.staging(Reseed::Restore.word())
}

async fn read_live(mysql: &Mysql) -> std::result::Result<Live, SqlError> {
    let mut local = server::local(&mysql.access).await?;
    let facts = server::facts(&mut local).await?;
    let persisted = server::persisted(&mut local).await?;
    local.close().await;
    let mut primary = server::primary(&mysql.access).await?;
    let catalog = Catalog::read(&mut primary).await?;
    primary.close().await;
    Ok(Live { server: facts, catalog, persisted })
}

/// The bytes that the staging takes on the volume.
pub(super) async fn needed_space(task: &Task<'_>, repository: &Repository, backup: &Backup) -> Result<u64> {
    Ok(staged_bytes(task, repository, backup, COPIES_OF_LOG).await?.saturating_add(RESERVE))
}

fn plan_whole(saved: &Description, live: &Live) -> Vec<String> {
    let tables = live.catalog.of_kind(Kind::Table).count();
    let mut lines = Vec::from_iter(notes::other_engines(&saved.catalog));
    lines.push(format!("{tables} live tables and all accounts are replaced; the old files are kept on each volume"));
    lines.extend(notes::missing_keys(&saved.catalog));
    lines.extend(notes::about("repeat SET PERSIST afterwards for", &live.persisted));
    if saved.server.version != live.server.version {
        lines.push(format!("the data is upgraded from {} to {}", saved.server.version, live.server.version));
    }
    lines.push(ACCOUNTS_NOTE.to_owned());
    lines
}

/// A preview. Staging decides, because only there are triggers and the sources of views visible.
fn plan_part(part: &Part, saved: &Catalog, live: &Catalog) -> Result<Vec<String>> {
    let selected = part.select(saved).map_err(Failure::permanent)?;
    let surplus = part.fit(&selected, live).map_err(Failure::permanent)?;
    Ok(notes::of_part(&selected, &surplus))
}

fn check_replaceable(replaces: bool, live: &Catalog) -> Result<()> {
    if live.items.is_empty() || replaces {
        return Ok(());
    }
    Err(Failure::permanent(format!(
        "the cluster has {}, which a restore would replace: add `--replace`, name a part with `--only`, or restore into a \
         new cluster",
        notes::listed(&live.items)
    )))
}

pub(super) async fn download(task: &Task<'_>, staging: &Staging<'_>) -> Result<Order> {
    let work = &task.run.task.work;
    let volume = task.driver.files.volume();
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let (_, summary) = only_member(&backup.marker)?;
    task.meter.set(0, summary.bytes);
    let mut relay = None;
    if let Some(target) = work.log_target()? {
        relay = Some(archive::download(&repository, &backup, target, volume, &staging.path(RELAY), task.meter).await?);
    }
    let salvage = Salvage::of(task, &task.driver.files.data_dir);
    let order = download_files(task.driver, &repository, &backup, staging, task.meter, salvage).await?;
    Ok(Order { relay, part: Part::of(work), is_copy: task.run.task.is_of_another_cluster(), ..order })
}

pub(super) async fn download_files(
    mysql: &Mysql,
    repository: &Repository,
    backup: &Backup,
    staging: &Staging<'_>,
    meter: &Meter,
    salvage: Option<Salvage<'_>>,
) -> Result<Order> {
    let volume = mysql.files.volume();
    let (host, _) = only_member(&backup.marker)?;
    let (_, saved) = description::read(repository, backup).await?;
    let data = staging.data();
    let reader = Reader { repository, backup, host, meter };
    match salvage {
        Some(salvage) => salvage.download(reader, staging, &saved.catalog).await?,
        None => reader.download_all(volume, &data).await?,
    }
    for directory in &saved.directories {
        volume.create_directories(&data.join(directory)).map_err(io_failure("write to", &data))?;
    }
    let events = saved.catalog.of_kind(Kind::Event).cloned().collect();
    Ok(Order {
        executed: saved.executed,
        events,
        group: saved.group,
        relay: None,
        part: None,
        is_copy: false,
        applied_until: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::catalog::{Item, Name};

    #[test]
    fn only_a_cluster_without_objects_is_replaced_without_approval() {
        let mut live = Catalog::default();
        live.databases.insert("shop".to_owned(), "utf8mb4_bin".to_owned());
        assert_eq!(check_replaceable(false, &live), Ok(()));
        live.items.push(Item::new(Name::new("shop", "close_day"), Kind::Procedure));
        let refusal = check_replaceable(false, &live).unwrap_err();
        assert!(refusal.message.starts_with("the cluster has procedure shop.close_day,"), "{refusal}");
        assert_eq!(check_replaceable(true, &live), Ok(()));
    }
}
