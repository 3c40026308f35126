//! The member's steps of a restore. The switch to a whole backup is the coordinator's reseed.

use super::catalog::{self, Item, Namespace};
use super::damage::Collections;
use super::files::{RESERVE, is_preloaded};
use super::handover::{ENTRIES, INCOMPLETE, ORDER, Order, PROOF, Proof};
use super::query::Search;
use super::selection::Part;
use super::staging::Staging;
use super::{Contents, Task, ask, local, primary, server, snapshot};
use crate::Mongo;
use crate::archive::Oplog;
use driver_core::JobContext;
use driver_core::backup::download::Reader;
use driver_core::backup::drill::Query;
use driver_core::backup::log::{LogSource, Point, Replay};
use driver_core::backup::runner::{NO_REPLAY_NOTE, Restores, notes_of, run_task, staged_bytes};
use driver_core::backup::{Backup, Meter, Repository, Result, Salvage, io_failure, note_replay, preload, with_finding};
use driver_core::standby::{StandbyDriver, has_fence};
use driver_core::volume::ORDINARY;
use policies::job::backup::time;
use protocol::backup::Failure;
use protocol::reseed::Reseed;
use serde::{Deserialize, Serialize};
use std::io::{BufWriter, Write};
use std::net::IpAddr;
use std::path::Path;

/// The workspace entry with the [`Staged`].
const STAGED: &str = "staged";
/// Replayed entries are on the volume as a file, in the oplog, and as the data that they write.
const COPIES_OF_ENTRIES: u64 = 3;
const STAGED_STREAM_NOTE: &str = "a change stream on a database or the cluster sees the load under other names: its consumer \
                                  must read these collections again";
const EXPIRY_NOTE: &str = "TTL indexes apply at once, so documents that have expired since the backup are deleted";

/// What was staged.
#[derive(Serialize, Deserialize)]
struct Staged {
    proof: Proof,
    /// The last entry that the data has.
    target: Point,
    /// The version of the live server.
    version: String,
}

impl Restores for Mongo {
    async fn plan(task: &Task<'_>) -> Result<Vec<String>> {
        let work = &task.run.task.work;
        let repository = task.repository()?;
        let backup = task.backup(&repository).await?;
        let target = work.log_target()?;
        task.workspace().require_space(check_backup(task, &repository, &backup).await?)?;

        let live = live_items(task).await?;
        let mut notes = Vec::new();
        match Part::of(work) {
            None => {
                check_replaceable(task, &live)?;
                notes.push(format!(
                    "{} live collections and all users and roles are replaced; the old files are kept on each volume",
                    live.len()
                ));
                notes.push(
                    "change streams cannot resume afterwards: their consumers must read the data again".to_owned(),
                );
                notes.push(match task.driver.access.credentials {
                    Some(_) => "the superuser and the pilot keep the passwords of this cluster's Secrets".to_owned(),
                    None => "this cluster asks for no passwords, whatever users the backup has".to_owned(),
                });
            }
            Some(_) if target.is_some() => {
                notes.push("which collections existed at that time is known only after the replay".to_owned());
            }
            Some(part) => {
                let saved = saved_items(&repository, &backup).await?;
                notes = plan_part(&part, &saved, &live)?;
            }
        }
        if Part::of(work).is_some() {
            notes.push(STAGED_STREAM_NOTE.to_owned());
        }
        if target.is_none() {
            notes.push(NO_REPLAY_NOTE.to_owned());
        }
        notes.push(EXPIRY_NOTE.to_owned());
        Ok(notes)
    }

    async fn stage(task: &Task<'_>) -> Result<Vec<String>> {
        let staging = async { describe(task, &task.workspace().once(STAGED, prove(task)).await?).await };
        let result = with_finding(task.workspace(), staging.await);
        note_replay(task, &result).await;
        result
    }

    async fn recheck(task: &Task<'_>) -> Result<()> {
        let staged: Staged = task.workspace().require(STAGED)?;
        let files = &task.driver.files;
        let staging = files.staging(Reseed::Restore.word());
        let is_intact = files.staged(staging.kind()).is_ok()
            && staging.load::<Proof>(PROOF).is_ok_and(|proof| proof == staged.proof)
            && staging.has("data/WiredTiger.turtle").unwrap_or(false);
        if !is_intact {
            return Err(Failure::permanent("the staged data is gone: start the restore again"));
        }
        if running_version(task).await? != staged.version {
            return Err(Failure::permanent("MongoDB's version has changed since the staging: start the restore again"));
        }
        if ask(server::seniority(&mut primary(task).await?)).await?.term >= staged.proof.term {
            return Err(Failure::permanent("the cluster has passed the staged election term: start the restore again"));
        }
        task.driver.restored_users.recheck(&staging)?;
        check_replaceable(task, &live_items(task).await?)
    }

    /// Documents cannot be compared, because clients and TTL indexes may be changing them already.
    async fn confirm(task: &Task<'_>) -> Result<()> {
        let staged: Staged = task.workspace().require(STAGED)?;
        let mut primary = primary(task).await?;
        let has_history = ask(server::history(&mut primary)).await? == staged.proof.history;
        if !has_history || ask(server::applied(&mut primary)).await? < staged.target.position {
            return Err(Failure::permanent("the primary does not serve the staged data: restore again"));
        }
        Ok(())
    }

    async fn clean_up(&self, context: JobContext<'_>) -> Result<()> {
        snapshot::remove_copy(self).await?;
        let files = &self.files;
        let staging = files.staging(Reseed::Restore.word());
        let directory = staging.directory();
        // This also ends a task that is still staging.
        files.volume().remove_all(&staging.data()).map_err(io_failure("remove", &directory))?;
        // Nothing may be written behind a fence. The next restore of a part drops what is left.
        if staging.load::<Order>(ORDER).is_ok_and(|order| order.part.is_some()) && !has_fence(self) {
            notes_of(context, &self.program(&["unstage-part"], context.address)?).await?;
        }
        let _turn = staging.take_turn().await.map_err(io_failure("lock", &directory))?;
        staging.remove().map_err(io_failure("remove", &directory))
    }

    fn log_source(&self, address: IpAddr) -> Option<Box<dyn LogSource + '_>> {
        Some(Box::new(Oplog::new(self, address)))
    }

    fn standby(&self) -> Option<&dyn StandbyDriver> {
        Some(self)
    }

    fn preload_layout(&self) -> Option<preload::Layout<'_>> {
        Some(preload::Layout {
            restore: self.files.staging(Reseed::Restore.word()),
            preload: self.files.staging(preload::KIND),
            live: &self.files.data_dir,
            is_shared: is_preloaded,
        })
    }

    fn check_queries(queries: &[String]) -> Result<()> {
        for query in Query::all(queries) {
            Search::parse(&query).map_err(Failure::permanent)?;
        }
        Ok(())
    }
}

/// Refuses a backup that this cluster cannot open. Returns the bytes that the staging takes on the volume.
pub(super) async fn check_backup(task: &Task<'_>, repository: &Repository, backup: &Backup) -> Result<u64> {
    let contents = Contents::of(&backup.marker)?;
    let member = &contents.summary.member;
    let format = member.compatibility_mode.as_ref().unwrap_or(&member.version);
    check_versions(&backup.marker.name, format, &running_version(task).await?)?;
    Ok(staged_bytes(task, repository, backup, COPIES_OF_ENTRIES).await?.saturating_add(RESERVE))
}

fn plan_part(part: &Part, saved: &[Item], live: &[Item]) -> Result<Vec<String>> {
    let moves = part.moves(saved).map_err(Failure::permanent)?;
    let targets: Vec<&Namespace> = moves.iter().map(|one| &one.to).collect();
    part.check_room(&targets, live).map_err(Failure::permanent)?;
    let mut notes = vec![format!("restores {}", listed(&targets))];
    notes.extend(surplus_note(&part.surplus(&targets, live), live));
    Ok(notes)
}

/// Names only what the server lists too, because `surplus` may come from a file on the volume.
fn surplus_note(surplus: &[Namespace], live: &[Item]) -> Option<String> {
    let dropped: Vec<&Namespace> = live.iter().map(|item| &item.at).filter(|at| surplus.contains(at)).collect();
    (!dropped.is_empty()).then(|| format!("drops {}, which the backup lacks", listed(&dropped)))
}

fn listed(names: &[&Namespace]) -> String {
    const SHOWN: usize = 5;
    let shown: Vec<String> = names.iter().take(SHOWN).map(|at| at.to_string().escape_debug().to_string()).collect();
    match names.len().saturating_sub(SHOWN) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// Refuses data of a later release. Whether a server reads that of an earlier one is proven by staging it.
fn check_versions(backup: &str, format: &str, running: &str) -> Result<()> {
    let release = |version: &str| -> Vec<u32> { version.split('.').take(2).flat_map(str::parse::<u32>).collect() };
    if release(format) <= release(running) {
        return Ok(());
    }
    Err(Failure::permanent(format!(
        "backup {backup} has the feature compatibility version {format}, but this cluster runs MongoDB {running}: restore \
         it into a cluster of that version"
    )))
}

async fn running_version(task: &Task<'_>) -> Result<String> {
    ask(server::version(&mut local(task).await?)).await
}

async fn live_items(task: &Task<'_>) -> Result<Vec<Item>> {
    ask(catalog::user_items(&mut primary(task).await?)).await
}

async fn saved_items(repository: &Repository, backup: &Backup) -> Result<Vec<Item>> {
    let objects = repository.catalog(backup).await?.schema.objects.into_iter();
    Ok(objects.map(|object| Item { at: Namespace::new(&object.keyspace, &object.name), kind: object.kind }).collect())
}

fn check_replaceable(task: &Task<'_>, live: &[Item]) -> Result<()> {
    if live.is_empty() || task.run.task.work.replaces() {
        return Ok(());
    }
    Err(Failure::permanent(format!(
        "the cluster has {} collections, which a restore would replace: add `--replace`, name a part with `--only`, or \
         restore into a new cluster",
        live.len()
    )))
}

async fn prove(task: &Task<'_>) -> Result<Staged> {
    let staging = task.driver.files.staging(Reseed::Restore.word());
    let directory = staging.directory();
    let failed = &io_failure("prepare", &directory);
    if let Some(turn) = staging.begin_download(task.workspace()).await? {
        let order = download(task, &staging).await?;
        staging.save(ORDER, &order).map_err(failed)?;
        task.driver.restored_users.hand_over(&staging)?;
        drop(turn);
        run_task(task, "stage-restore").await?;
    }
    let order: Order = staging.load(ORDER).map_err(failed)?;
    let proof: Proof = staging.load(PROOF).map_err(failed)?;
    if let Some(part) = &order.part
        && staging.has(INCOMPLETE).map_err(failed)?
    {
        require_all_loaded(task, part, &proof).await?;
    }
    Ok(Staged { proof, target: order.target, version: running_version(task).await? })
}

/// A server that drops damaged collections also drops every view whose source does not exist.
async fn require_all_loaded(task: &Task<'_>, part: &Part, proof: &Proof) -> Result<()> {
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let saved = saved_items(&repository, &backup).await?;
    let moves = part.moves(&saved).map_err(Failure::permanent)?;
    let lost = moves.iter().filter(|one| proof.loaded.iter().all(|loaded| loaded.to != one.to));
    let lost: Vec<&Namespace> = lost.map(|one| &one.from.at).collect();
    if lost.is_empty() {
        return Ok(());
    }
    Err(Failure::permanent(format!("the staged data lacks {}: name the other collections", listed(&lost))))
}

pub(super) async fn download(task: &Task<'_>, staging: &Staging<'_>) -> Result<Order> {
    let work = &task.run.task.work;
    let volume = task.driver.files.volume();
    let repository = task.repository()?;
    let backup = task.backup(&repository).await?;
    let Contents { host, summary, moment } = Contents::of(&backup.marker)?;
    task.meter.set(0, summary.bytes);
    let mut target = moment.end;
    let path = staging.path(ENTRIES);
    let failed = &io_failure("write", &path);
    let mut output = BufWriter::new(volume.create(&path, ORDINARY).map_err(failed)?);
    if let Some(until) = work.log_target()? {
        if repository.base(&backup).await?.is_none_or(|base| base.point != moment.end) {
            return Err(Failure::permanent("the log archive does not continue from this backup: name an earlier one"));
        }
        let mut replay = repository.replay_to(&backup, until).await?;
        task.meter.set(0, summary.bytes.saturating_add(replay.bytes()));
        write_entries(&mut replay, &mut output, &path, task.meter).await?;
        target = replay.reached();
    }
    output.flush().map_err(failed)?;
    let manifest = repository.catalog(&backup).await?;
    let reader = Reader { repository: &repository, backup: &backup, host, meter: task.meter };
    let collections = Collections(&manifest.schema.objects);
    match Salvage::of(task, &task.driver.files.data_dir) {
        Some(salvage) => salvage.download(reader, staging, &collections).await?,
        None => reader.download_all(volume, &staging.data()).await?,
    }
    let seniority = ask(server::seniority(&mut primary(task).await?)).await?;
    Ok(Order { task: task.run.task.id.as_str().to_owned(), moment, target, seniority, part: Part::of(work) })
}

pub(super) async fn write_entries(
    replay: &mut Replay<'_>,
    output: &mut impl Write,
    path: &Path,
    meter: &Meter,
) -> Result<()> {
    let failed = &io_failure("write", path);
    while let Some(entries) = replay.next_entries(meter).await? {
        for entry in entries {
            output.write_all(&entry.content).map_err(failed)?;
            replay.read_rest(&entry, meter, |piece| output.write_all(piece).map_err(failed)).await?;
        }
    }
    Ok(())
}

async fn describe(task: &Task<'_>, staged: &Staged) -> Result<Vec<String>> {
    let Proof { items, invalid, surplus, .. } = &staged.proof;
    let until = time::format(staged.target.time);
    let mut notes = vec![format!("{items} collections and views are staged, with all writes until {until}")];
    notes.extend(staged.proof.import_note.clone());
    notes.extend(staged.proof.users_note.clone());
    let count = staged.proof.without_storage_options;
    if count > 0 {
        notes.push(format!(
            "this version of MongoDB refuses the `storageEngine` options of {count} collections and indexes, so they get the \
             default ones"
        ));
    }
    if *invalid > 0 {
        notes.push(format!("MongoDB finds faults in {invalid} collections: run `validate` on them afterwards"));
    }
    if staged.proof.has_lost_write_mode {
        notes.push(
            "the default write concern becomes `majority`, because the members' tags are not restored".to_owned(),
        );
    }
    if !surplus.is_empty() {
        notes.extend(surplus_note(surplus, &live_items(task).await?));
    }
    Ok(notes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_data_of_a_later_release_is_refused_at_once() {
        for (format, running) in [("7.0", "7.0.1"), ("7.0", "8.0.23"), ("8.0.30", "8.0.23"), ("8.3", "10.0.0")] {
            assert!(check_versions("b", format, running).is_ok(), "{format} on {running}");
        }
        for (format, running) in [("8.0", "7.0.34"), ("8.2", "8.0.23")] {
            assert!(check_versions("b", format, running).is_err(), "{format} on {running}");
        }
    }
}
