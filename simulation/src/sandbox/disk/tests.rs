use super::*;
use std::os::unix::fs::MetadataExt;

fn disk_in(directory: &Path) -> Option<Disk> {
    let disk = Disk::create(&Layout::new(directory), "data").ok();
    if disk.is_none() {
        summary::skipped(1, "disk faults", "install e2fsprogs, and run as root with loop devices");
    }
    disk
}

#[test]
fn mount_of_another_image_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let Some(disk) = disk_in(directory.path()) else { return };
    let other = Disk::create(&Layout::new(directory.path()), "other").unwrap();
    assert!(matches!(Mount::open(&other.path, &disk.image), Err(DiskError::Foreign(_))));
    assert!(matches!(Mount::open(directory.path(), &disk.image), Err(DiskError::Foreign(_))));
}

#[tokio::test]
async fn failed_disk_keeps_only_flushed_writes() {
    let directory = tempfile::tempdir().unwrap();
    let Some(disk) = disk_in(directory.path()) else { return };
    let path = disk.path.join("log");
    let mut log = File::create(&path).unwrap();
    log.write_all(b"flushed").unwrap();
    log.sync_all().unwrap();
    std::os::unix::fs::FileExt::write_all_at(&log, b"changed", 0).unwrap();

    drop(disk.sicken(Sickness::Failing).unwrap());
    assert!(log.sync_all().is_err());
    drop(log);
    disk.into_directory().await.unwrap();
    assert_eq!(fs::read_to_string(path).unwrap(), "flushed");
}

#[test]
fn full_disk_refuses_writes_and_takes_little_space() {
    let directory = tempfile::tempdir().unwrap();
    let Some(disk) = disk_in(directory.path()) else { return };
    let write = || fs::write(disk.path.join("table"), [1; 1 << 16]);
    let sick = disk.sicken(Sickness::Full).unwrap();
    assert_eq!(write().unwrap_err().kind(), io::ErrorKind::StorageFull);
    assert!(disk.image.metadata().unwrap().blocks() * 512 < BYTES / 50);
    drop(sick);
    write().unwrap();
}
