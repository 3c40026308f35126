//! Copies the live server's files to a staging directory.

use crate::backup::files::{self, Moment, RESERVE};
use crate::backup::lock::{Lock, LockError};
use crate::backup::server;
use crate::backup::staging::Staging;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::volume::Files;
use crate::wire::{Client, within};
use driver_core::volume::ORDINARY;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(30);

/// Makes the copy, and does not sync it to disk. The server takes no writes meanwhile.
pub(super) async fn under_lock(launch: &Launch, staging: &Staging<'_>) -> Result<Moment, TaskError> {
    let volume = &launch.files;
    let bytes = files::size(volume, &volume.data_dir).map_err(failed("list", &volume.data_dir))?;
    if !files::has_room(volume, bytes) {
        let needed = bytes.saturating_add(RESERVE) >> 20;
        return Err(TaskError::Refused(format!("the copy needs {needed} MiB of free space: expand the volume")));
    }
    let endpoint = crate::endpoint(launch.address);
    let client = within(ANSWER_WITHIN, launch.access.connect_as_either(&endpoint)).await?;
    let refused = |error: LockError| TaskError::Refused(error.to_string());
    let mut lock = Lock::acquire(volume, client).await.map_err(refused)?;
    let moment = copy_locked(volume, staging, &mut lock.client).await;
    lock.release().await.map_err(refused)?;
    moment
}

async fn copy_locked(volume: &Files, staging: &Staging<'_>, client: &mut Client) -> Result<Moment, TaskError> {
    let moment = within(ANSWER_WITHIN, Moment::read(client)).await?;
    let data = staging.data();
    copy_files(volume, &data).map_err(failed("copy the data to", &data))?;
    if within(ANSWER_WITHIN, server::last_entry(client)).await? != moment.end {
        return Err(TaskError::Refused("the oplog grew while the files were copied".to_owned()));
    }
    Ok(moment)
}

fn copy_files(files: &Files, data: &Path) -> io::Result<()> {
    let volume = files.volume();
    volume.create_directories(data)?;
    for (relative, source) in files::list(files, &files.data_dir)? {
        // Creating it again would hide that the earlier files are gone.
        if !volume.exists(data)? {
            return Err(io::Error::new(ErrorKind::NotFound, "the copy was cancelled"));
        }
        let target = data.join(relative);
        if let Some(parent) = target.parent().filter(|parent| *parent != data) {
            volume.create_directories(parent)?;
        }
        // The kernel shares the blocks instead, where the file system can.
        io::copy(&mut volume.open(&source)?, &mut volume.create(&target, ORDINARY)?)?;
    }
    Ok(())
}
