//! Archives a primary's last commits before its server stops, because the cluster may never start again.

use super::writer::{Progress, Writer};
use super::{Tasks, now};
use crate::BackupDriver;
use crate::backup::{Repository, Result};
use protocol::backup::Failure;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// The limit for all of it. The launcher stops the server sooner if the grace period requires that.
const FINISH_WITHIN: Duration = Duration::from_secs(25);
/// For how long of that the clients are still served, if the archive is behind.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(10);
const ROLE_WITHIN: Duration = Duration::from_secs(3);
const END_WRITES_WITHIN: Duration = Duration::from_secs(6);
const PAUSE: Duration = Duration::from_millis(100);

/// Ends the writes of a primary that is about to stop, and archives all that it has committed. Returns whether there was
/// anything to do: there is not on another member, or if the archive waits for a backup.
///
/// It has a writer of its own, because a member that has just become the primary runs no archiver yet.
///
/// # Errors
/// If commits may be left that only the volumes have.
pub async fn archive_last_commits(driver: &dyn BackupDriver, home: String, address: IpAddr) -> Result<bool> {
    let Some((source, server)) = driver.log_source(address).zip(driver.standby()) else { return Ok(false) };
    let started = Instant::now();
    if !by(started + ROLE_WITHIN, server.is_primary(address)).await? {
        return Ok(false);
    }
    let repository = Repository::open(&driver.settings().storage)?;
    let mut writer = Writer::new(home, source);
    let end_writes = async || by(Instant::now() + END_WRITES_WITHIN, server.end_writes(address)).await;
    finish(&mut writer, &repository, started, end_writes).await
}

pub(super) async fn finish(
    writer: &mut Writer<'_>,
    repository: &Repository,
    started: Instant,
    end_writes: impl AsyncFnOnce() -> Result<()>,
) -> Result<bool> {
    let deadline = started + FINISH_WITHIN;
    // Clients are kept out only once the destination has answered, and for no longer than the last few commits need.
    loop {
        match pass(writer, repository, deadline).await? {
            Progress::Stranded => return Ok(false),
            Progress::Behind if started.elapsed() < CATCH_UP_WITHIN => {}
            Progress::Behind | Progress::CaughtUp | Progress::Waiting => break,
        }
    }
    let ended = end_writes().await;
    let last_commit = now();
    while writer.complete_until <= Some(last_commit) {
        match pass(writer, repository, deadline).await? {
            Progress::Stranded => return Err(Failure::transient("the log archive has a gap")),
            Progress::Behind => {}
            Progress::CaughtUp | Progress::Waiting => sleep(PAUSE).await,
        }
    }
    ended.map(|()| true)
}

/// The next pass that succeeds.
async fn pass(writer: &mut Writer<'_>, repository: &Repository, deadline: Instant) -> Result<Progress> {
    loop {
        if Instant::now() >= deadline {
            return Err(too_slow());
        }
        match by(deadline, writer.pass(repository, Tasks::default())).await {
            Err(error) if !error.permanent && Instant::now() + PAUSE * 2 < deadline => sleep(PAUSE).await,
            result => return result,
        }
    }
}

async fn by<T>(deadline: Instant, work: impl Future<Output = Result<T>>) -> Result<T> {
    timeout_at(deadline, work).await.unwrap_or_else(|_| Err(too_slow()))
}

fn too_slow() -> Failure {
    Failure::transient("the database or the destination did not answer in time")
}
