//! Reads a backup destination without a cluster.

use super::holds::Holds;
use super::restorable::Restorable;
use super::target::{Selection, Target};
use super::view;
use crate::cli::output::Done;
use crate::cli::output::text::{bytes, quiet};
use crate::driver::registry;
use anyhow::{Context, Error, anyhow, bail};
use driver_core::backup::download::Reader;
use driver_core::backup::offline::OfflineBackups;
use driver_core::backup::{self, Backup, Meter, Repository, StorageArgs};
use policies::job::backup::request::check_name;
use protocol::backup::{BackupsRecord, Failure};
use protocol::restore::BackupDetails;
use serde_json::json;
use std::path::Path;
use std::time::Duration;

/// A failure may quote the destination, whose text must not control the terminal.
pub(super) fn message(failure: Failure) -> Error {
    anyhow!(quiet(&failure.message))
}

pub(super) async fn open(target: &Target, storage: &StorageArgs) -> anyhow::Result<(Repository, Vec<String>)> {
    target.cluster.splitn(2, '/').try_for_each(check_name).map_err(Error::msg)?;
    let repository = Repository::open(storage).map_err(message)?;
    let homes = if target.cluster.contains('/') {
        vec![target.cluster.clone()]
    } else {
        repository.homes(&target.cluster).await.map_err(message)?
    };
    Ok((repository, homes))
}

async fn find(selection: &Selection) -> anyhow::Result<(Repository, Backup)> {
    check_name(&selection.backup).map_err(Error::msg)?;
    let (repository, homes) = open(&selection.target, &selection.storage).await?;
    let backup = repository.find(&homes, &selection.backup).await.map_err(message)?;
    Ok((repository, backup))
}

fn reader(backup: &Backup) -> anyhow::Result<&'static dyn OfflineBackups> {
    let name = &backup.marker.name;
    registry::backup_reader(&backup.marker)
        .with_context(|| format!("backup {name} is of a database that this pilot does not know: upgrade it"))
}

async fn with_progress(meter: &Meter, work: impl Future<Output = backup::Result<()>>) -> anyhow::Result<()> {
    let report = |done, total| eprintln!("{} of {}", bytes(done), bytes(total));
    meter.watch(Duration::from_secs(2), report, work).await.map_err(message)
}

pub(super) async fn list(target: &Target, storage: &StorageArgs) -> Done {
    let (repository, homes) = open(target, storage).await?;
    let mut state = BackupsRecord::default();
    let mut clusters = Vec::new();
    let mut restorable = Restorable::default();
    let mut holds = Holds::default();
    for home in homes {
        let backups = repository.list(&home).await.map_err(message)?;
        state.complete.extend(backups.iter().map(|backup| backup.marker.summary()));
        clusters.extend(backups.last().map(Backup::describe_as_newest));
        // An unreadable archive gets its warning below.
        holds.thinned.extend(repository.thinned_backups(&home).await.unwrap_or_default());
        let ranges = repository.restorable(&home).await;
        let has_ranges = ranges.as_ref().is_ok_and(|ranges| !ranges.is_empty());
        restorable.add(ranges);
        if has_ranges {
            restorable.warn_until(repository.unrecorded_until(&home).await.map_err(message)?);
        }
    }
    if clusters.len() > 1 {
        eprintln!("warning: these backups are of {} clusters:", clusters.len());
        clusters.iter().for_each(|cluster| eprintln!("  {}", quiet(cluster)));
    }
    state.complete.sort_by_key(|backup| backup.created);
    restorable.ranges.sort();
    view::list(&state, &BackupDetails::default(), &holds, &restorable, target.output)
}

pub(super) async fn show(selection: &Selection) -> Done {
    let (repository, backup) = find(selection).await?;
    let details = reader(&backup)?.describe(&repository, &backup).await.map_err(message)?;
    view::show(&backup.marker.summary(), &[], Some((&backup.marker, &details)), selection.target.output)
}

pub(super) async fn verify(selection: &Selection) -> Done {
    let ((repository, backup), meter) = (&find(selection).await?, &Meter::new(None));
    meter.set(0, backup.marker.summary().bytes);
    let work = async {
        for host in backup.marker.members.keys() {
            Reader { repository, backup, host, meter }.verify_all().await?;
        }
        repository.verify_log(backup, meter).await
    };
    with_progress(meter, work).await?;
    let name = &backup.marker.name;
    if let Some(reader) = registry::backup_reader(&backup.marker) {
        let details = reader.describe(repository, backup).await.map_err(message)?;
        if let Some(partial) = details.iter().find(|detail| detail.name == "partial") {
            bail!(quiet(&format!("backup {name} can be read, but is partial: it may lack data of {}", partial.text)));
        }
    }
    view::print(
        selection.target.output,
        &json!({ "action": "verify", "backup": name }),
        &format!("backup {name} is intact"),
    )
}

pub(super) async fn export(selection: &Selection, folder: &Path) -> Done {
    let ((repository, backup), meter) = (find(selection).await?, Meter::new(None));
    with_progress(&meter, reader(&backup)?.export(&repository, &backup, folder, &meter)).await?;
    let name = backup.marker.name;
    let text = format!("backup {name} is exported to {}", folder.display());
    view::print(selection.target.output, &json!({ "action": "export", "backup": name }), &text)
}
