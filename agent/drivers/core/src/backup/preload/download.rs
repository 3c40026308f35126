//! The part of the other members: they put the backup and the patch together.

use super::files::Digests;
use super::{DESCRIPTION, Description, HOST, Layout, UNCHANGED, patch_name};
use crate::backup::download::{Reader, Shortcuts};
use crate::backup::format::{File, Marker, VERSION, is_relative};
use crate::backup::single::only_member;
use crate::backup::staging::Staging;
use crate::backup::{Backup, BackupSettings, Meter, Repository, Result, drill, io_failure};
use crate::staging::{mark_ready, read_ready};
use protocol::backup::{BackupTask, Failure};
use protocol::id::{ClusterId, OperationId};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;

/// The staging entry with [`Order::reseed`].
const RESEED: &str = "reseed";

/// The restore whose data a member preloads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Order {
    /// This cluster's ID.
    pub cluster: ClusterId,
    /// The name of the restore's task.
    pub task: OperationId,
    /// What it restores.
    pub work: BackupTask,
    /// The operation that starts the cluster from it.
    pub reseed: OperationId,
}

/// Replaces any earlier preload. After a failure, [`discard`] frees the room.
///
/// # Errors
/// If there is no patch, a chunk is damaged, the volume is too small or the destination fails.
pub async fn download(settings: &BackupSettings, layout: &Layout<'_>, order: &Order, meter: &Meter) -> Result<()> {
    let staging = &layout.preload;
    let directory = staging.directory();
    let failed = &io_failure("write to", &directory);
    staging.clear().map_err(failed)?;
    staging.save(RESEED, &order.reseed).map_err(failed)?;
    let own = Repository::open(&settings.storage)?;
    let source = Repository::open(settings.storage_for(&order.work))?;
    let home = format!("{}/{}", settings.cluster, order.cluster);
    let name = patch_name(&order.task);
    if own.store.names(&format!("{home}/manifests/{name}")).await?.is_empty() {
        return Err(Failure::permanent("the first member has not uploaded its changed files, and its log says why"));
    }
    assemble(&own, &source, &patch(&own, &home, &name), layout, meter).await
}

/// A patch has no marker in the destination.
pub(super) fn patch(repository: &Repository, home: &str, name: &str) -> Backup {
    let marker = Marker {
        format: VERSION,
        name: name.to_owned(),
        namespace: String::new(),
        created: 0,
        generation: 0,
        key_id: repository.keys.current().id().map(str::to_owned),
        members: BTreeMap::new(),
    };
    Backup { home: home.to_owned(), marker }
}

pub(super) async fn assemble(
    own: &Repository,
    source: &Repository,
    patch: &Backup,
    layout: &Layout<'_>,
    meter: &Meter,
) -> Result<()> {
    let staging = &layout.preload;
    let volume = staging.volume;
    let directory = staging.directory();
    let data = staging.data();
    let failed = &io_failure("write to", &directory);
    let is_list = |file: &File| [DESCRIPTION, UNCHANGED].contains(&file.path.as_str());

    let patch = Reader { repository: own, backup: patch, host: HOST, meter };
    let lists = Shortcuts { live: None, leaves_out: Some(&|file| !is_list(file)) };
    Reader { meter: &Meter::new(None), ..patch }.download_around(volume, &directory, lists, &|_, _| false).await?;
    let description: Description = staging.load(DESCRIPTION).map_err(failed)?;
    let unchanged = Digests::read(volume, &staging.path(UNCHANGED)).map_err(failed)?;
    drill::require_space(&directory, description.bytes)?;
    for path in description.directories.iter().filter(|path| is_relative(path)) {
        volume.create_directories(&data.join(path)).map_err(failed)?;
    }

    let backup = source.find(&[description.home], &description.backup).await?;
    let (host, _) = only_member(&backup.marker)?;
    let backup = Reader { repository: source, backup: &backup, host, meter };
    let missing = Cell::new(unchanged.len());
    meter.set(0, description.bytes);
    let is_replaced = |file: &File| {
        if unchanged.contains(&file.path) {
            missing.update(|count| count.saturating_sub(1));
            return false;
        }
        // A file that is left out counts as done.
        let (done, total) = meter.progress();
        meter.set(done, total.saturating_add(file.size));
        true
    };
    let live = Some(layout.live);
    let mut from_live = 0;
    for (reader, leaves_out) in [(backup, &is_replaced as &dyn Fn(&File) -> bool), (patch, &is_list)] {
        let shortcuts = Shortcuts { live, leaves_out: Some(leaves_out) };
        from_live += reader.download_around(volume, &data, shortcuts, &|_, _| false).await?;
    }
    if missing.get() > 0 {
        return Err(Failure::permanent(format!("the backup lacks {} of the restored files", missing.get())));
    }
    tracing::info!(bytes = description.bytes, from_live, "preloaded the restored data");
    mark_ready(volume, &directory, &description.staged).map_err(failed)
}

/// Removes the preload, if there is one.
///
/// # Errors
/// If the volume fails.
pub fn discard(staging: &Staging<'_>) -> io::Result<()> {
    if staging.volume.exists(&staging.directory())? {
        staging.clear()?;
        staging.remove()?;
    }
    Ok(())
}

/// Removes the preload, unless it is complete and `is_current` accepts its reseed.
///
/// # Errors
/// If the volume fails.
pub fn keep_if(staging: &Staging<'_>, is_current: impl FnOnce(&OperationId) -> bool) -> io::Result<()> {
    let is_complete = read_ready::<serde_json::Value>(staging.volume, &staging.directory()).is_ok();
    if is_complete && staging.load(RESEED).is_ok_and(|reseed| is_current(&reseed)) {
        return Ok(());
    }
    discard(staging)
}
