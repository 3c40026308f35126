//! Keeps clients out of a primary that is about to stop, while its pilot archives the last commits.
//!
//! Unlike [the fence](super::fence), it changes no data and does not outlast the supervisor.

use super::fence;
use super::server::Server;
use crate::access::Access;
use crate::container::{TaskError, failed};
use driver_core::volume::{ORDINARY, Volume, if_found};
use protocol::backup::Failure;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

const POLL_EVERY: Duration = Duration::from_millis(50);

/// The pilot creates this file.
fn request(access: &Access) -> PathBuf {
    access.private_directory().join("end-writes")
}

/// The supervisor answers with this one, once it has ended every client's process.
fn answer(access: &Access) -> PathBuf {
    access.private_directory().join("writes-ended")
}

pub(super) fn is_requested(access: &Access) -> bool {
    request(access).exists()
}

/// Removes what an earlier server in this pod has left.
pub(super) fn reset(access: &Access) -> Result<(), TaskError> {
    for path in [request(access), answer(access)] {
        if_found(fs::remove_file(&path)).map_err(failed("remove", &path))?;
    }
    Ok(())
}

/// The server must have been given a `pg_hba.conf` that admits no client.
pub(super) async fn disconnect(server: &Server) -> Result<(), TaskError> {
    let access = &server.launch.access;
    let answer = answer(access);
    if answer.exists() {
        return Ok(());
    }
    fence::end_earlier_processes(server, &access.pilot()?.username).await?;
    fs::write(&answer, "").map_err(failed("write", &answer))
}

/// The pilot's part: returns once no client has a session, or can start one. It has no time limit of its own.
pub(crate) async fn end_writes(access: &Access) -> Result<(), Failure> {
    let directory = access.private_directory();
    let volume = Volume::around(&directory, 1);
    volume.create(&request(access), ORDINARY).map_err(Failure::transient)?;
    while !volume.exists(&answer(access)).map_err(Failure::transient)? {
        tokio::time::sleep(POLL_EVERY).await;
    }
    let sessions = fence::clients("pid", &access.pilot().map_err(Failure::transient)?.username);
    let local = access.local().await.map_err(Failure::transient)?;
    while !local.rows(&sessions).await.map_err(Failure::transient)?.is_empty() {
        tokio::time::sleep(POLL_EVERY).await;
    }
    Ok(())
}
