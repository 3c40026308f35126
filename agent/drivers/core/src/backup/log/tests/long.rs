//! An archive of many folders.

use super::{Database, HOME, Site, point, refused, seconds};
use crate::backup::Meter;
use crate::backup::log::end::ArchiveEnd;
use crate::backup::log::segment::Log;
use protocol::backup::LATEST;
use std::fs;
use std::ops::RangeInclusive;
use std::path::PathBuf;

impl Site {
    async fn write_segment(&self, folder: u64, numbers: RangeInclusive<u64>) {
        let log = Log { repository: &self.open(), home: HOME, history: "h" };
        log.write(folder, &Database::new("h", numbers).entries.take()).await.unwrap();
    }

    /// The entries 10 to 300 in folders of ten, with backups at 10 and 105.
    async fn long() -> Self {
        let site = Self::new();
        for folder in (10..300).step_by(10) {
            site.write_segment(folder, folder..=folder + 10).await;
        }
        site.back_up("h", point(10)).await;
        site.back_up("h", point(105)).await;
        site
    }

    fn log_folder(&self, folder: u64) -> PathBuf {
        self.path(&format!("{HOME}/log/segments/h/{folder:016x}"))
    }

    /// Makes each listing of a folder fail.
    fn forbid(&self, folder: u64) {
        std::os::unix::fs::symlink(".", self.log_folder(folder).join("loop")).unwrap();
    }

    async fn end(&self) -> Option<ArchiveEnd> {
        let backup = self.open().find(&[HOME.to_owned()], LATEST).await.unwrap();
        self.open().archive_end(&backup).await.unwrap()
    }
}

#[tokio::test]
async fn restore_lists_no_folder_far_from_its_range() {
    let site = Site::long().await;
    // A restore looks a day past its target for a clock that has gone back.
    let log = Log { repository: &site.open(), home: HOME, history: "h" };
    let mut next_days = Database::new("h", 200..=210).entries.take();
    next_days[10].point.time += 2 * 86_400_000;
    fs::remove_dir_all(site.log_folder(200)).unwrap();
    log.write(200, &next_days).await.unwrap();
    site.forbid(80);
    site.forbid(250);
    assert!(site.open().restorable(HOME).await.is_err());
    site.assert_restores(195_000, "b105", 106..=195).await;
}

#[tokio::test]
async fn hourly_survey_lists_only_the_log_after_the_newest_backup() {
    let site = Site::long().await;
    let database = Database::new("h", 300..=300);
    let mut archiver = site.archiver(&database);
    assert_eq!(seconds(&site.archive(&mut archiver).await.restorable), [(10, 300)]);
    site.forbid(50);
    fs::remove_dir_all(site.log_folder(200)).unwrap();
    assert_eq!(seconds(&site.archive(&mut archiver).await.restorable), [(10, 200)]);
}

#[tokio::test]
async fn segment_that_a_frozen_writer_put_in_an_old_folder_closes_a_gap() {
    let site = Site::long().await;
    fs::remove_dir_all(site.log_folder(150)).unwrap();
    assert_eq!(site.end().await, Some(ArchiveEnd { time: 150_000, beyond_gap: Some(300_000) }));
    site.write_segment(20, 148..=163).await;
    assert_eq!(site.end().await, Some(ArchiveEnd { time: 300_000, beyond_gap: None }));
    site.assert_restores(300_000, "b105", 106..=300).await;
}

#[tokio::test]
async fn gap_right_after_a_backup_is_not_the_end_of_the_archive() {
    let site = Site::long().await;
    fs::remove_dir_all(site.log_folder(100)).unwrap();
    assert_eq!(site.end().await, Some(ArchiveEnd { time: 105_000, beyond_gap: Some(300_000) }));
    site.back_up("h", point(305)).await;
    assert_eq!(site.end().await, None);
}

#[tokio::test]
async fn segment_that_vanishes_during_a_replay_fails_it() {
    let site = Site::long().await;
    let repository = site.open();
    let mut replay = repository.replay(&site.find(LATEST, 200_000).await.unwrap(), 200_000).await.unwrap();
    fs::remove_dir_all(site.log_folder(150)).unwrap();
    refused(replay.next_entries(&Meter::new(None)).await, "has vanished");
}

#[tokio::test]
async fn end_of_the_archive_includes_commits_that_were_logged_out_of_order() {
    let site = Site::new();
    let database = Database::new("h", 10..=20);
    database.entries.borrow_mut()[8].point.time = 20_007;
    site.back_up("h", point(10)).await;
    site.archive(&mut site.archiver(&database)).await;
    let (_, entries) = site.restore(site.end().await.unwrap().time).await.unwrap();
    assert_eq!(entries[..], database.entries.borrow()[1..]);
}
