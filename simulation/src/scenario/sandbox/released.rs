//! Restores the backups that earlier releases took, which are kept in `assets/released/DATABASE/RELEASE.tar.zst`.
//!
//! To add one, run its line with `PILOT_RECORD_RELEASE` set to the release's name, and `PILOT_STORIES_BINARY` to its `pilot`.

use super::backup::backup;
use super::voters::writer::Written;
use super::voters::{admin, contacts, eventually, files};
use super::{Stage, StoryError, failed, must};
use crate::sandbox::backups::{folder, open};
use protocol::backup::LATEST;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

const TABLE: &str = "tour";
const REJOINED_WITHIN: Duration = Duration::from_mins(10);
const IN_BACKUP: Range<u64> = 0..20;
/// Written after the backup, if the database has a log archive.
const IN_LOG: Range<u64> = 20..40;

/// Verifies and restores each release's backup with its log, and finds every row.
///
/// # Errors
/// If the database has no such backup, or one of them fails.
pub async fn released_backups_restore(stage: &mut Stage) -> Result<(), StoryError> {
    restore_or_record(stage, async |_| Ok(())).await
}

/// As [`released_backups_restore`]. `fill` runs before a recording, to create enough files for backup format 3.
pub(crate) async fn restore_or_record(
    stage: &mut Stage,
    fill: impl AsyncFnOnce(&Stage) -> Result<(), StoryError>,
) -> Result<(), StoryError> {
    let kept = PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/assets/released"))
        .join(stage.sandbox.database().entry().name);
    if let Ok(release) = std::env::var("PILOT_RECORD_RELEASE") {
        fs::create_dir_all(&kept).map_err(failed)?;
        fill(stage).await?;
        return record(stage, &kept.join(format!("{release}.tar.zst"))).await;
    }
    let archives = files(&kept);
    must(!archives.is_empty(), format!("{} has no backup", kept.display()))?;
    let members = stage.seen().pods.len();
    for (number, archive) in archives.iter().enumerate() {
        // The other members still join after the previous restore.
        stage.until("all members", REJOINED_WITHIN, |seen| seen.is_settled(members)).await?;
        stage
            .sandbox
            .database()
            .delete_rows(&contacts(stage), &stage.sandbox.options().layout)
            .await
            .map_err(failed)?;
        let begun = Instant::now();
        restore(stage, archive, &format!("released-{number}")).await?;
        stage.evidence.step("verify and restore", begun.elapsed(), None, archive.display().to_string());
    }
    Ok(())
}

async fn restore(stage: &Stage, archive: &Path, cluster: &str) -> Result<(), StoryError> {
    let destination = folder(&stage.sandbox.options().layout);
    let decoder = File::open(archive).and_then(zstd::Decoder::new).map_err(failed)?;
    tar::Archive::new(decoder).unpack(destination.join(cluster)).map_err(failed)?;
    let repository = open(&destination).map_err(failed)?;
    let released = repository.find(&repository.homes(cluster).await.map_err(failed)?, LATEST).await.map_err(failed)?;
    let has_log = repository.base(&released).await.map_err(failed)?.is_some();

    let offline = format!("--backup-destination=file://{}", destination.display());
    super::backup::pilot(stage, &["backup", "verify", cluster, &offline]).await?;
    let target = if has_log { "--to latest" } else { "latest" };
    backup(stage, &format!("restore {target} --from {cluster}")).await?;
    let end = if has_log { IN_LOG.end } else { IN_BACKUP.end };
    Written { directory: TABLE.to_owned(), numbers: (0..end).collect() }.check(stage).await
}

async fn record(stage: &Stage, archive: &Path) -> Result<(), StoryError> {
    let settings = admin(stage)?.named(TABLE);
    let connect = stage.sandbox.database().entry().connect;
    let members = contacts(stage);
    let client =
        eventually(async || connect(&members, &settings, Duration::from_secs(30)).await.map_err(failed)).await?;
    for number in IN_BACKUP {
        eventually(async || client.write(number).await.map_err(failed)).await?;
    }
    backup(stage, "create").await?;
    let destination = folder(&stage.sandbox.options().layout);
    let repository = open(&destination).map_err(failed)?;
    let homes = repository.homes(stage.sandbox.set_name()).await.map_err(failed)?;
    let taken = repository.find(&homes, LATEST).await.map_err(failed)?;
    // The automatic first backup and its log would make the kept file several times as large.
    for earlier in repository.list(&taken.home).await.map_err(failed)? {
        if earlier.marker.name != taken.marker.name {
            backup(stage, &format!("delete {}", earlier.marker.name)).await?;
        }
    }
    if repository.base(&taken).await.map_err(failed)?.is_some() {
        for number in IN_LOG {
            client.write(number).await.map_err(failed)?;
        }
        let written = UNIX_EPOCH.elapsed().map_err(failed)?.as_millis();
        eventually(async || {
            let end = repository.archive_end(&taken).await.map_err(failed)?;
            must(end.is_some_and(|end| u128::from(end.time) > written), "the rows are not archived")
        })
        .await?;
    }
    pack(&destination.join(stage.sandbox.set_name()), archive).map_err(failed)
}

/// A kept backup is never written again.
fn pack(directory: &Path, archive: &Path) -> io::Result<()> {
    let mut encoder = zstd::Encoder::new(File::create_new(archive)?, 15)?;
    encoder.long_distance_matching(true)?;
    let mut builder = tar::Builder::new(encoder);
    builder.mode(tar::HeaderMode::Deterministic);
    builder.append_dir_all(".", directory)?;
    builder.into_inner()?.finish().map(drop)
}
