//! Fetches the WAL between a backup and a time.

use super::rebuild::{Rebuilder, Rebuilt, cut};
use driver_core::backup::log::Replay;
use driver_core::backup::{Backup, Meter, Repository, Result, require_space};
use driver_core::volume::Volume;
use protocol::restore::log_target::LogTarget;
use std::path::Path;
use std::time::Instant;

/// Extends the staged `pg_wal` of a backup to the last commit of `target`. It can be repeated.
pub(crate) async fn download(
    repository: &Repository,
    backup: &Backup,
    target: LogTarget,
    volume: Volume<'_>,
    directory: &Path,
    meter: &Meter,
) -> Result<Rebuilt> {
    let started = Instant::now();
    let mut replay = repository.replay_to(backup, target).await?;
    // What an earlier attempt has added must not count as used space.
    cut(volume, directory, replay.reached())?;
    require_space(directory, replay.bytes())?;
    let (done, total) = meter.progress();
    meter.set(done, total.saturating_add(replay.bytes()));
    let rebuilt = extend(&mut replay, volume, directory, meter).await?;
    tracing::info!(?rebuilt, bytes = replay.bytes(), took = ?started.elapsed(), "rebuilt the WAL from the archive");
    Ok(rebuilt)
}

/// Extends a staged `pg_wal` from the start of a replay to its last commit.
pub(crate) async fn extend(
    replay: &mut Replay<'_>,
    volume: Volume<'_>,
    directory: &Path,
    meter: &Meter,
) -> Result<Rebuilt> {
    let mut rebuilder = Rebuilder::new(volume, directory, replay.reached())?;
    while let Some(entries) = replay.next_entries(meter).await? {
        for entry in &entries {
            rebuilder.add(entry)?;
            replay.read_rest(entry, meter, |bytes| Ok(rebuilder.add_rest(bytes)?)).await?;
        }
    }
    Ok(rebuilder.finish()?)
}
