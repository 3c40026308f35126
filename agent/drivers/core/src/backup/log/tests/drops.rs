//! The scan for drops, and restores that stop before one.

use super::*;
use crate::backup::drops::{Finding, Loss, Scan, Scanner, Verb};
use async_trait::async_trait;
use protocol::restore::log_target::{LogTarget, Mark};

/// Every entry whose position ends with 5 is a drop.
struct Fives;

#[async_trait(?Send)]
impl Scanner for Fives {
    fn read(&mut self, point: Point, content: &[u8], found: &mut Vec<Loss>) -> Result<bool> {
        assert_eq!(content, format!("secret-{}", point.position).as_bytes());
        found.extend((point.position % 10 == 5).then(|| Loss::at(point, Verb::Drop, Vec::new(), None)));
        Ok(false)
    }
}

/// The findings in these seconds.
async fn scan(site: &Site, seconds: RangeInclusive<u64>) -> Vec<String> {
    let times = seconds.start() * 1000..=seconds.end() * 1000;
    let scan = Scan { repository: &site.open(), home: HOME, times, meter: &Meter::new(None) };
    let mut lines = Vec::new();
    let mut report = |finding| {
        lines.push(match finding {
            Finding::History { id, .. } => format!("history {id}"),
            Finding::Loss { loss, backup } => {
                format!("{} from {}", loss.mark.position, backup.unwrap_or("none".into()))
            }
            Finding::Gap(gap) => format!("gap {} to {}", gap.from / 1000, gap.to / 1000),
            Finding::NoNames(reason) => reason,
            Finding::Reached(time) => format!("end {}", time / 1000),
        });
        Ok(())
    };
    scan.run(&|_| Ok(Box::new(Fives)), &mut report).await.unwrap();
    lines
}

/// The backup that a restore chooses, and the last entry that it replays.
async fn restore_before(site: &Site, position: u64, time: u64) -> Result<(String, u64)> {
    let mark = Mark { time, position, kept: 0 };
    let repository = site.open();
    let backup = repository.find_base_before(HOME, LATEST, mark).await?;
    let mut replay = repository.replay_to(&backup, LogTarget::Before(mark)).await?;
    while replay.next_entries(&Meter::new(None)).await?.is_some() {}
    Ok((backup.marker.name, replay.reached().position))
}

#[tokio::test]
async fn drops_in_the_range_are_listed_with_their_backups_and_histories() {
    let site = Site::encrypted();
    site.fill().await;
    site.back_up("h", point(25)).await;
    let restored = Database::new("i", 41..=50);
    site.back_up("i", point(41)).await;
    site.archive(&mut site.archiver(&restored)).await;
    let all =
        ["history h", "15 from b010", "25 from b010", "35 from b025", "end 40", "history i", "45 from b041", "end 50"];
    assert_eq!(scan(&site, 0..=99).await, all);
    assert_eq!(scan(&site, 16..=25).await, ["history h", "25 from b010", "end 40"]);
    assert_eq!(restore_before(&site, 35, 35_000).await.unwrap(), ("b025".to_owned(), 34));
}

#[tokio::test]
async fn scan_goes_on_after_a_missing_or_corrupt_segment() {
    for is_missing in [true, false] {
        let site = Site::new();
        site.fill().await;
        let middle = &site.segments()[1];
        if is_missing { fs::remove_file(middle) } else { fs::write(middle, "garbage") }.unwrap();
        assert_eq!(scan(&site, 0..=99).await, ["history h", "15 from b010", "gap 20 to 30", "35 from none", "end 40"]);
        assert!(restore_before(&site, 35, 35_000).await.is_err());
    }
}

#[tokio::test]
async fn log_without_its_key_is_one_gap() {
    let mut site = Site::encrypted();
    site.fill().await;
    site.storage.encryption_keys = None;
    assert_eq!(scan(&site, 0..=99).await, ["history h", "gap 10 to 40", "end 40"]);
}

#[tokio::test]
async fn restore_stops_at_the_entry_whatever_the_times_are() {
    let site = Site::new();
    let database = Database::new("h", 1..=20);
    for (position, time) in [(12, 3_600_000), (13, 15_001), (14, 15_000), (16, 14_000)] {
        database.entries.borrow_mut()[position - 1].point.time = time;
    }
    site.back_up("h", point(10)).await;
    site.archive(&mut site.archiver(&database)).await;
    assert_eq!(restore_before(&site, 15, 15_000).await.unwrap(), ("b010".to_owned(), 14));
    // The same position in another history, and one that is not archived.
    refused(restore_before(&site, 15, 15_001).await, "does not lead from any backup to that entry");
    refused(restore_before(&site, 21, 21_000).await, "does not lead from any backup to that entry");
}
