//! Stages the data of a survivor of a lost majority.
//!
//! Its server may refuse connections, and `pg_basebackup` would end before the last commits that it has replayed. So the files
//! are copied. They are as good as after a crash if the control file has not changed meanwhile: the WAL from its checkpoint
//! then repairs every page that the server has written.

use super::{refused, replay};
use crate::archive::Wal;
use crate::backup::files::{self, CONTROL, RESERVE, WAL};
use crate::container::binaries::Binaries;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::volume::Files;
use driver_core::backup::log::Point;
use driver_core::backup::require_space;
use driver_core::volume::{ORDINARY, Volume, if_found};
use election::{Lsn, Position};
use protocol::reseed::Reseed;
use std::io;
use std::path::Path;
use std::time::Instant;

/// An idle server changes its control file only while it writes out its last changes.
const ATTEMPTS: usize = 3;

/// Copies the member's data, whose WAL ends at `end`, and proves that the copy replays it at least up to `required`.
pub(super) async fn stage(launch: &Launch, end: Position, required: Lsn) -> Result<(), TaskError> {
    let kind = Reseed::Recover.word();
    let result = copy_and_prove(launch, kind, end, required).await;
    if result.is_err() {
        // The survivor needs the room.
        launch.files.clear_staging(kind).map_err(failed("remove", &launch.files.staging_dir(kind)))?;
    }
    result
}

async fn copy_and_prove(launch: &Launch, kind: &str, end: Position, required: Lsn) -> Result<(), TaskError> {
    let volume = launch.files.volume();
    let live = &launch.files.data_dir;
    let binaries = Binaries::for_data(launch, live).await?;
    let read_control = || files::read_control(volume, live).map_err(failed("read the control file in", live));
    for attempt in 1..=ATTEMPTS {
        let started = Instant::now();
        let control = read_control()?;
        let Some(start) = binaries.control(live).await?.lsn("Latest checkpoint's REDO location") else {
            return Err(refused(
                "pg_controldata shows no checkpoint for this member's data: restore a backup into a new cluster",
            ));
        };
        copy(&launch.files, kind, &control, start, end)?;
        let is_unchanged = read_control()? == control;
        tracing::info!(attempt, is_unchanged, took = ?started.elapsed(), "copied the survivor's data");
        if is_unchanged {
            let server = replay::recover(launch, kind, Position { lsn: required, ..end }).await?;
            return replay::seal(launch, kind, server).await;
        }
    }
    Err(refused("the server kept changing its data while it was copied"))
}

/// Copies the data directory into staging, with this control file and the WAL from `start` to `end`.
fn copy(member: &Files, kind: &str, control: &[u8], start: Lsn, end: Position) -> Result<(), TaskError> {
    let volume = member.volume();
    let copy = member.begin_staging(kind).map_err(failed("prepare", &member.staging_dir(kind)))?;
    let mut contents = files::list(volume, &member.data_dir).map_err(refused)?;
    let wal = Wal::open(volume, &member.data_dir.join(WAL), end.timeline).map_err(refused)?;
    for file in wal.files(start, Point::new(end.lsn.0, end.timeline.0.into(), 0)).map_err(refused)? {
        contents.files.insert(format!("{WAL}/{}", file.name), file.path);
    }
    let sizes = contents.files.values().filter_map(|path| volume.metadata(path).ok()).map(|file| file.len());
    require_space(&copy, sizes.fold(RESERVE, u64::saturating_add)).map_err(refused)?;

    files::create_directories(volume, &copy, &contents.directories).map_err(failed("write to", &copy))?;
    for (name, source) in &contents.files {
        copy_file(volume, source, &copy.join(name)).map_err(failed("copy", source))?;
    }
    volume.replace(&copy.join(CONTROL), control, ORDINARY).map_err(failed("write to", &copy))
}

/// A checkpoint may remove the files of dropped relations.
fn copy_file(volume: Volume<'_>, from: &Path, to: &Path) -> io::Result<()> {
    if let Some(mut source) = if_found(volume.open(from))? {
        io::copy(&mut source, &mut volume.create(to, ORDINARY)?)?;
    }
    Ok(())
}
