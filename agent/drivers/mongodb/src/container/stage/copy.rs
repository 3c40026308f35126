//! Copies the live server's files to a staging directory.

use crate::backup::files::{self, Moment, RESERVE};
use crate::backup::lock::Lock;
use crate::backup::server;
use crate::backup::staging::{BACKUP, Staging};
use crate::container::error::{TaskError, failed, refused};
use crate::launch::Launch;
use crate::volume::Files;
use crate::wire::within;
use driver_core::volume::ORDINARY;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(30);
/// The bytes that are copied between two chances to give up the lock.
const PIECE: u64 = 32 << 20;

/// Makes the copy, and does not sync it to disk. The server takes no writes meanwhile, and clients may wait for that for `pause`.
pub(super) async fn under_lock(launch: &Launch, staging: &Staging<'_>, pause: Duration) -> Result<Moment, TaskError> {
    let volume = &launch.files;
    let bytes = files::size(volume, &volume.data_dir).map_err(failed("list", &volume.data_dir))?;
    if !files::has_room(volume, bytes) {
        let needed = bytes.saturating_add(RESERVE) >> 20;
        return Err(TaskError::Refused(format!("the copy needs {needed} MiB of free space: expand the volume")));
    }
    let endpoint = crate::endpoint(launch.address);
    let client = within(ANSWER_WITHIN, launch.access.connect_as_either(&endpoint)).await?;
    let mut lock = Lock::acquire(volume, client).await.map_err(refused)?;
    let moment = copy_locked(volume, staging, &mut lock, pause).await;
    let released = lock.release().await;
    // A failed copy can make the release fail too, and is then the cause.
    let moment = moment?;
    released.map_err(refused)?;
    Ok(moment)
}

async fn copy_locked(
    volume: &Files,
    staging: &Staging<'_>,
    lock: &mut Lock<'_>,
    pause: Duration,
) -> Result<Moment, TaskError> {
    let moment = within(ANSWER_WITHIN, Moment::read(&mut lock.client)).await?;
    let data = staging.data();
    let unwritten = || failed("copy the data to", &data);
    volume.volume().create_directories(&data).map_err(unwritten())?;
    for (relative, source) in files::list(volume, &volume.data_dir).map_err(unwritten())? {
        let mut input = volume.volume().open(&source).map_err(unwritten())?;
        let mut output = create(volume, &data, &relative).map_err(unwritten())?;
        // The kernel shares the blocks instead, where the file system can.
        while io::copy(&mut (&mut input).take(PIECE), &mut output).map_err(unwritten())? > 0 {
            // A recovery has no primary to begin with.
            if staging.kind() == BACKUP {
                lock.require_spare(pause).await.map_err(refused)?;
            }
        }
    }
    if within(ANSWER_WITHIN, server::last_written(&mut lock.client)).await? != moment.end {
        return Err(TaskError::Refused("the oplog grew while the files were copied".to_owned()));
    }
    Ok(moment)
}

fn create(files: &Files, data: &Path, relative: &str) -> io::Result<File> {
    let volume = files.volume();
    // Creating it again would hide that the earlier files are gone.
    if !volume.exists(data)? {
        return Err(io::Error::new(ErrorKind::NotFound, "the copy was cancelled"));
    }
    let target = data.join(relative);
    if let Some(parent) = target.parent().filter(|parent| *parent != data) {
        volume.create_directories(parent)?;
    }
    volume.create(&target, ORDINARY)
}
