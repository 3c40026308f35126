//! The backup storage, on a directory. `backup_destinations` covers object stores, and `cassandra-backup` the database.
#![allow(clippy::unwrap_used, reason = "the helpers of these tests fail them by panicking")]

mod format_2;
mod format_3;

use driver_core::backup::download::Reader;
use driver_core::backup::format::{CHUNK_SIZE, Manifest, Member};
use driver_core::backup::{Backup, Meter, Repository, Result, StorageArgs, Target};
use driver_core::volume::Volume;
use protocol::backup::{Assignment, BackupTask, Step, Summary};
use protocol::id::{ClusterId, OperationId};
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

const HOME: &str = "orders/1";
const DATA: &str = "shop/items-1/nb-1-big-Data.db";

struct Site(tempfile::TempDir);

fn paths(folder: &Path) -> BTreeMap<String, PathBuf> {
    let files = walkdir::WalkDir::new(folder).into_iter().flatten().filter(|entry| entry.file_type().is_file());
    files.map(|file| (file.path().strip_prefix(folder).unwrap().display().to_string(), file.into_path())).collect()
}

fn contents(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    paths(folder).into_iter().map(|(name, path)| (name, fs::read(path).unwrap())).collect()
}

/// Two and a half different chunks.
fn large(seed: u8) -> Vec<u8> {
    [vec![seed; CHUNK_SIZE], vec![seed + 1; CHUNK_SIZE], vec![seed; CHUNK_SIZE / 2]].concat()
}

/// Content that cannot be compressed.
fn noise(length: usize) -> Vec<u8> {
    let mut content = vec![0; length];
    rand::fill(&mut content[..]);
    content
}

#[track_caller]
fn refused<T>(result: Result<T>, text: &str) {
    let error = result.err().expect(text);
    assert!(error.permanent && error.message.contains(text), "{error:?}");
}

impl Site {
    fn new() -> Self {
        let site = Self(tempfile::tempdir().unwrap());
        fs::create_dir(site.path("bucket")).unwrap();
        site.write(DATA, b"first");
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, content: &[u8]) {
        let path = self.path("data").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    fn add_key(&self, name: &str) {
        self.write(&format!("../keys/{name}"), name.repeat(32).as_bytes());
    }

    fn open(&self) -> Repository {
        let destination = format!("file://{}", self.path("bucket").display()).parse().ok();
        let encryption_keys = Some(self.path("keys")).filter(|keys| keys.exists());
        Repository::open(&StorageArgs { destination, encryption_keys, ..StorageArgs::default() }).unwrap()
    }

    fn chunks(&self) -> BTreeMap<String, PathBuf> {
        paths(&self.path("bucket").join(HOME).join("chunks"))
    }

    async fn upload_as(&self, target: Target<'_>, files: BTreeMap<String, PathBuf>, meter: &Meter) -> Result<()> {
        let manifest =
            Manifest { member: Member { pod: "orders-0".into(), ..Member::default() }, ..Manifest::default() };
        self.open().upload(Volume::new(self.0.path()), target, manifest, &files, meter).await
    }

    async fn upload(&self, home: &str, name: &str, host: &str) {
        self.upload_as(Target { home, name, host }, paths(&self.path("data")), &Meter::new(None)).await.unwrap();
    }

    async fn commit(&self, name: &str) -> Result<Summary> {
        Ok(self.open().commit(HOME, "shop", name, 1, 1).await?.summary())
    }

    async fn back_up(&self, name: &str) -> Summary {
        self.upload(HOME, name, "host").await;
        self.commit(name).await.unwrap()
    }

    async fn find(&self, name: &str) -> Result<Backup> {
        self.open().find(&self.open().homes("orders").await?, name).await
    }

    async fn export(&self, name: &str) -> Result<BTreeMap<String, Vec<u8>>> {
        let folder = tempfile::tempdir().unwrap();
        self.open().export(&self.find(name).await?, folder.path(), &Meter::new(None)).await?;
        Ok(contents(&folder.path().join("orders-0")))
    }
}

#[tokio::test]
async fn empty_large_and_index_files_come_back_exactly() {
    let site = Site::new();
    site.write(DATA, &large(1));
    site.write("shop/items-1/.by_colour/nb-1-big-Data.db", b"index");
    site.write("shop/items-1/nb-1-big-Rows.db", b"");
    site.back_up("1").await;
    assert!(site.export("1").await.unwrap() == contents(&site.path("data")));
    assert_eq!(site.back_up("2").await.added_bytes, 0);
}

#[tokio::test]
async fn cluster_finds_its_own_backup_if_another_datacenter_has_one_of_that_name() {
    let site = Site::new();
    site.back_up("1").await;
    site.upload("orders/2", "1", "other-host").await;
    let repository = site.open();
    repository.commit("orders/2", "shop", "1", 1, 1).await.unwrap();
    let task = |cluster: &str| Assignment {
        id: OperationId::new("verify-1"),
        cluster: ClusterId::new(cluster),
        work: BackupTask::verify("1"),
        part: None,
        step: Step::Verify,
        started: 0,
        member: None,
        members: 1,
        paused: false,
    };
    for cluster in ["1", "2"] {
        assert_eq!(repository.find_for("orders", &task(cluster)).await.unwrap().cluster_id(), cluster);
    }
    refused(repository.find_for("orders", &task("3")).await, "ambiguous");
}

#[tokio::test]
async fn reused_file_name_changes_no_earlier_backup() {
    for (old, new) in [(large(1), large(3)), (b"old".to_vec(), b"new".to_vec())] {
        let site = Site::new();
        for (name, content) in [("1", &old), ("2", &new)] {
            site.write(DATA, content);
            // A small file is read again even if nothing but its content has changed.
            let time = if content.len() < CHUNK_SIZE { 0 } else { name.parse().unwrap() };
            fs::File::open(site.path("data").join(DATA))
                .unwrap()
                .set_modified(std::time::UNIX_EPOCH + Duration::from_secs(time))
                .unwrap();
            site.back_up(name).await;
        }
        assert!(site.export("1").await.unwrap()[DATA] == old && site.export("2").await.unwrap()[DATA] == new);
    }
}

#[tokio::test]
async fn interrupted_upload_is_no_backup_and_is_resumed() {
    let site = Site::new();
    site.write(DATA, &large(1));
    let meter = Meter::new(Some(1));
    tokio::select! {
        _ = site.upload_as(Target { home: HOME, name: "1", host: "host" }, paths(&site.path("data")), &meter) => panic!("not throttled"),
        () = async { while meter.progress().0 == 0 { tokio::task::yield_now().await } } => {}
    }
    refused(site.commit("1").await, "0 of 1 members");
    refused(site.find("latest").await, "no complete backup");
    let (_, first) = site.chunks().pop_first().unwrap();
    let inode = first.metadata().unwrap().ino();
    site.back_up("2").await;
    assert_eq!((site.chunks().len(), first.metadata().unwrap().ino()), (3, inode));
}

#[tokio::test]
async fn deletion_spares_a_running_backup_that_has_the_same_content() {
    let site = Site::new();
    site.back_up("1").await;
    site.write(DATA, b"second");
    site.back_up("2").await;
    site.write(DATA, b"first");
    site.upload(HOME, "3", "host").await;
    site.open().delete(HOME, "1").await.unwrap();
    site.commit("3").await.unwrap();
    assert_eq!(site.export("2").await.unwrap()[DATA], b"second");
    assert_eq!(site.export("3").await.unwrap()[DATA], b"first");
    assert_eq!(site.chunks().len(), 2);
    refused(site.open().delete(HOME, "3").await, "always kept");
}

#[tokio::test]
async fn deletion_spares_hosts_and_clusters_with_a_longer_name() {
    let site = Site::new();
    site.back_up("1").await;
    for (home, name) in [(HOME, "10"), ("orders/10", "other")] {
        site.upload(home, name, "host2").await;
        site.open().commit(home, name, name, 1, 1).await.unwrap();
    }
    site.open().delete(HOME, "1").await.unwrap();
    assert!(site.export("10").await.is_ok() && site.export("other").await.is_ok() && site.chunks().len() == 1);
    refused(site.find("latest").await, "is ambiguous");
}

#[tokio::test]
async fn unreadable_manifest_stops_pruning_but_not_the_next_backup() {
    let site = Site::new();
    site.back_up("1").await;
    site.back_up("2").await;
    fs::write(site.path("bucket/orders/1/manifests/2/host"), "corrupt").unwrap();
    refused(site.open().delete(HOME, "1").await, "missing or corrupt");
    assert_eq!(site.chunks().len(), 1);
    assert_eq!(site.back_up("3").await.added_bytes, 5);
}

#[tokio::test]
async fn corrupt_chunk_is_found_and_uploaded_again() {
    let site = Site::new();
    site.back_up("1").await;
    fs::write(site.chunks().pop_first().unwrap().1, "First").unwrap();
    refused(site.export("1").await, DATA);
    let (repository, backup) = (&site.open(), &site.find("1").await.unwrap());
    let files = repository.manifest(backup, "host").await.unwrap().files;
    refused(Reader { repository, backup, host: "host", meter: &Meter::new(None) }.verify(&files).await, DATA);
    site.back_up("2").await;
    assert_eq!(site.export("2").await.unwrap()[DATA], b"first");
}

#[tokio::test]
async fn rotated_key_encrypts_new_backups_and_old_ones_need_theirs() {
    let site = Site::new();
    for name in ["1", "2"] {
        site.add_key(name);
        site.back_up(name).await;
    }
    assert!(contents(&site.path("bucket")).values().all(|object| !String::from_utf8_lossy(object).contains("first")));
    assert_eq!(site.export("1").await.unwrap()[DATA], b"first");
    fs::remove_file(site.path("keys/1")).unwrap();
    refused(site.export("1").await, "Add the key");
    assert_eq!(site.export("2").await.unwrap()[DATA], b"first");
}

#[tokio::test]
async fn vanished_file_missing_chunk_and_escaping_path_fail_the_backup() {
    let (site, meter) = (Site::new(), Meter::new(None));
    let target = Target { home: HOME, name: "1", host: "host" };
    refused(site.upload_as(target, [(DATA.into(), site.path("gone"))].into(), &meter).await, "is gone");
    site.upload_as(target, [("../outside".into(), site.path("data").join(DATA))].into(), &meter).await.unwrap();
    refused(site.commit("1").await, "corrupt");
    site.upload(HOME, "1", "host").await;
    fs::remove_file(site.chunks().pop_first().unwrap().1).unwrap();
    refused(site.commit("1").await, "is missing from the destination");
}

#[tokio::test]
async fn export_refuses_a_used_directory_and_a_newer_format() {
    let site = Site::new();
    site.back_up("1").await;
    refused(
        site.open().export(&site.find("1").await.unwrap(), &site.path("data"), &Meter::new(None)).await,
        "is not empty",
    );
    fs::write(site.path("bucket/orders/1/complete/1.json"), r#"{"format": 4}"#).unwrap();
    refused(site.export("1").await, "has format 4");
}

#[tokio::test]
async fn full_destination_is_reported_and_keeps_its_backups() {
    let site = Site::new();
    let run = |command: &str| {
        std::process::Command::new("sh").args(["-c", command]).current_dir(site.path("")).output().unwrap()
    };
    if !run("mount -t tmpfs -o size=1m tmpfs bucket").status.success() {
        return summary::skipped(1, "a full backup destination", "mounting a tmpfs needs root");
    }
    site.back_up("1").await;
    site.write(DATA, &noise(2 << 20));
    let target = Target { home: HOME, name: "2", host: "host" };
    let (upload, export) =
        (site.upload_as(target, paths(&site.path("data")), &Meter::new(None)).await, site.export("latest").await);
    run("umount --lazy bucket");
    refused(upload, "The destination is full");
    assert_eq!(export.unwrap()[DATA], b"first");
}

#[test]
fn cloud_destination_without_credentials_is_not_opened() {
    for url in ["s3://bucket", "gs://bucket/a", "az://container/a/b"] {
        let (destination, endpoint) = (url.parse().ok(), "http://127.0.0.1:1".parse().ok());
        refused(Repository::open(&StorageArgs { destination, endpoint, ..StorageArgs::default() }), "have no entry");
    }
}

/// The objects are as format version 1 wrote them. Never regenerate them.
#[tokio::test]
async fn backups_of_format_1_stay_readable() {
    let site = Site::new();
    site.add_key("k");
    let objects: BTreeMap<String, String> =
        serde_json::from_str(include_str!("../golden/backup-format-1.json")).unwrap();
    for (name, content) in objects {
        site.write(&format!("../bucket/{name}"), &hex::decode(content).unwrap());
    }
    for name in ["plain", "encrypted"] {
        assert_eq!(site.export(name).await.unwrap()[DATA], b"first");
    }
}
