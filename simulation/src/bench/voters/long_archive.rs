//! The time to plan a day's replay in a generated archive of one day, and in one of thirty. It runs in this process.

use super::figure;
use crate::bench::figures::{Figure, Load};
use crate::sandbox::backups::open;
use crate::scenario::sandbox::{StoryError, failed};
use driver_core::backup::format::{Manifest, Member};
use driver_core::backup::log::{Base, Point};
use driver_core::backup::{Meter, Repository, Target};
use driver_core::volume::Volume;
use protocol::backup::{Assignment, BackupTask, LATEST, Step};
use protocol::id::{ClusterId, OperationId};
use protocol::restore::RestoreTarget;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;
use std::{fs, io};

const AIM: f64 = 1.5;
const HOME: &str = "orders/1";
const DAYS: u64 = 30;
const SEGMENT_MILLISECONDS: u64 = 3_000;
const SEGMENTS_PER_DAY: u64 = 86_400_000 / SEGMENT_MILLISECONDS;
const SEGMENTS_PER_FOLDER: u64 = 1_000;
/// A plan reads only the first segments after its backup, so the others are links to those.
const READABLE: u64 = 16;

pub(crate) async fn measure() -> Result<[Figure; 3], StoryError> {
    let load = Load::begin();
    let day = plan_last_day(1).await?;
    let month = plan_last_day(DAYS).await?;
    Ok([
        figure("planning a day's replay, 1 day kept", "s", None, vec![day], load.end()),
        figure("planning a day's replay, 30 days kept", "s", None, vec![month], load.end()),
        figure("planning a day's replay, 30 days against 1", "x", Some(AIM), vec![month / day], load.end()),
    ])
}

async fn plan_last_day(days: u64) -> Result<f64, StoryError> {
    eprintln!("generating {} segments", days * SEGMENTS_PER_DAY);
    let destination = tempfile::tempdir().map_err(failed)?;
    let repository = open(destination.path()).map_err(failed)?;
    for day in 0..days {
        back_up(&repository, Volume::new(destination.path()), day).await.map_err(failed)?;
        write_segments(&destination.path().join(HOME).join("log/segments/h"), day).map_err(failed)?;
    }
    let target = point(days * SEGMENTS_PER_DAY).time - 1;
    let mut work = BackupTask::restore(LATEST);
    work.set_target(Some(RestoreTarget::time(target)));
    let task = Assignment {
        id: OperationId::new("restore"),
        cluster: ClusterId::new("1"),
        work,
        step: Step::Check,
        part: None,
        started: 0,
        member: None,
        members: 1,
        paused: false,
    };
    let begun = Instant::now();
    let backup = repository.find_for("orders", &task).await.map_err(failed)?;
    repository.replay(&backup, target).await.map_err(failed)?;
    Ok(begun.elapsed().as_secs_f64())
}

fn point(position: u64) -> Point {
    Point::new(position, 1, position * SEGMENT_MILLISECONDS)
}

async fn back_up(repository: &Repository, volume: Volume<'_>, day: u64) -> driver_core::backup::Result<()> {
    let name = format!("day-{day:02}");
    repository.record_base(HOME, &name, &Base::new("h".to_owned(), point(day * SEGMENTS_PER_DAY))).await?;
    let manifest =
        Manifest { member: Member { pod: "orders-0".to_owned(), ..Member::default() }, ..Manifest::default() };
    let target = Target { home: HOME, name: &name, host: "host" };
    repository.upload(volume, target, manifest, &BTreeMap::new(), &Meter::new(None)).await?;
    repository.commit(HOME, "shop", &name, 0, 1).await.map(drop)
}

/// Each segment has two empty entries.
fn write_segments(history: &Path, day: u64) -> io::Result<()> {
    let mut readable = history.to_owned();
    for number in 0..SEGMENTS_PER_DAY {
        let first = point(day * SEGMENTS_PER_DAY + number);
        let last = point(first.position + 1);
        let folder = history.join(format!("{:016x}", first.position - first.position % SEGMENTS_PER_FOLDER));
        if first.position.is_multiple_of(SEGMENTS_PER_FOLDER) {
            fs::create_dir_all(&folder)?;
        }
        let content = [first.position, first.term, first.time, 0, last.position, last.term, last.time, 0];
        let numbers =
            [first.position, first.term, first.time, last.position, last.term, last.time, size_of_val(&content) as u64];
        let path = folder.join(numbers.map(|number| format!("{number:016x}-")).concat() + "plain");
        if number < READABLE {
            fs::write(&path, zstd::bulk::compress(content.map(u64::to_be_bytes).as_flattened(), 1)?)?;
            readable = path;
        } else {
            fs::hard_link(&readable, path)?;
        }
    }
    Ok(())
}
