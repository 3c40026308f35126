use super::download::{assemble, patch};
use super::publish::upload;
use super::*;
use crate::backup::download::Reader;
use crate::backup::format::{CHUNK_SIZE, Manifest, Member};
use crate::backup::{Backup, Meter, Repository, Result, StorageArgs, Target};
use crate::staging::{mark_ready, read_ready};
use crate::testing::Pod;
use crate::volume::Volume;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

const HOME: &str = "orders/1";
const PATCH: &str = "20300102-020000-5-preload";

/// A member that has downloaded the backup of its live data. The same volume stands for another member's.
struct Restored {
    pod: Pod,
    folder: tempfile::TempDir,
    live: PathBuf,
    repository: Repository,
    backup: Backup,
}

impl Restored {
    async fn new(small_files: usize) -> Self {
        let pod = Pod::new();
        let folder = tempfile::tempdir().unwrap();
        let destination = format!("file://{}", folder.path().display()).parse().ok();
        let repository = Repository::open(&StorageArgs { destination, ..StorageArgs::default() }).unwrap();
        let live = pod.volume.join("live");
        let large: Vec<u8> = (0..2 * CHUNK_SIZE).map(|index| (index % 251) as u8).collect();
        fs::write(pod.at("live/large"), large).unwrap();
        let small = (0..small_files).map(|number| format!("many/{number}"));
        for name in ["dropped", "kept", "one", "own/key", "two"].map(str::to_owned).into_iter().chain(small) {
            fs::write(pod.at(&format!("live/{name}")), &name).unwrap();
        }
        let backup = back_up(&repository, &pod, "20300101-020000-1").await;
        let restored = Self { pod, folder, live, repository, backup };
        let staging = restored.layout().restore;
        let meter = Meter::new(None);
        let reader = Reader { repository: &restored.repository, backup: &restored.backup, host: "a", meter: &meter };
        reader.download_all(staging.volume, &staging.data()).await.unwrap();
        for path in contents(&staging.data()).keys().filter(|path| !path.ends_with('/')) {
            fs::File::open(staging.data().join(path)).unwrap().set_modified(UNIX_EPOCH).unwrap();
        }
        note_download(&staging).unwrap();
        // The file system's clock must move on, as it does while a server starts.
        std::thread::sleep(Duration::from_millis(20));
        restored
    }

    fn layout(&self) -> Layout<'_> {
        let staging = |kind| Staging::new(Volume::new(&self.pod.volume), self.pod.volume.join(kind), kind);
        Layout {
            restore: staging("restore"),
            preload: staging(KIND),
            live: &self.live,
            is_shared: |path| path != "own",
        }
    }

    fn recover(&self) {
        let data = self.layout().restore.data();
        let large = fs::File::options().write(true).open(data.join("large")).unwrap();
        large.write_all_at(b"replayed", 5).unwrap();
        large.set_modified(UNIX_EPOCH).unwrap();
        fs::remove_file(data.join("dropped")).unwrap();
        fs::rename(data.join("one"), data.join("two")).unwrap();
        fs::create_dir_all(data.join("new/empty")).unwrap();
        fs::write(data.join("new/table"), "").unwrap();
    }

    async fn publish(&self) -> Result<()> {
        let layout = self.layout();
        mark_ready(layout.restore.volume, &layout.restore.directory(), &"lineage").unwrap();
        upload(&self.repository, HOME, PATCH, &self.backup, &layout).await
    }

    async fn preload(&self) -> Result<()> {
        let layout = self.layout();
        layout.preload.clear().unwrap();
        let patch = patch(&self.repository, HOME, PATCH);
        assemble(&self.repository, &self.repository, &patch, &layout, &Meter::new(None)).await
    }

    fn assert_is_exact_copy(&self) {
        let Layout { restore, preload, .. } = self.layout();
        let mut expected = contents(&restore.data());
        expected.retain(|path, _| !path.starts_with("own/"));
        assert!(contents(&preload.data()) == expected);
        assert_eq!(read_ready::<String>(preload.volume, &preload.directory()).unwrap(), "lineage");
    }

    fn chunks(&self) -> PathBuf {
        self.folder.path().join(HOME).join("chunks")
    }
}

async fn back_up(repository: &Repository, pod: &Pod, name: &str) -> Backup {
    let live = pod.volume.join("live");
    let meter = Meter::new(None);
    let target = Target { home: HOME, name, host: "a" };
    let mut upload = repository.begin_live_upload(Volume::new(&pod.volume), target, &meter).await.unwrap();
    let files = contents(&live).into_keys().filter(|path| !path.ends_with('/'));
    upload.add_changing(files.map(|path| Ok((path.clone(), live.join(path)))), &live).await.unwrap();
    let member = Member { pod: "orders-0".to_owned(), ..Member::default() };
    upload.finish(Manifest { member, ..Manifest::default() }).await.unwrap();
    Backup { home: HOME.to_owned(), marker: repository.commit(HOME, "shop", name, 0, 1).await.unwrap() }
}

/// A directory's path ends with a slash.
fn contents(directory: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(directory).unwrap().map(std::result::Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        if entry.path().is_dir() {
            found.extend(contents(&entry.path()).into_iter().map(|(path, bytes)| (format!("{name}/{path}"), bytes)));
            found.insert(format!("{name}/"), Vec::new());
        } else {
            found.insert(name, fs::read(entry.path()).unwrap());
        }
    }
    found
}

#[tokio::test]
async fn preload_equals_the_staged_data_whatever_the_old_data_is() {
    for small_files in [0, 5200] {
        let restored = Restored::new(small_files).await;
        restored.recover();
        restored.publish().await.unwrap();
        fs::write(restored.live.join("kept"), "kepT").unwrap();
        restored.preload().await.unwrap();
        restored.assert_is_exact_copy();
        fs::remove_dir_all(&restored.live).unwrap();
        restored.preload().await.unwrap();
        restored.assert_is_exact_copy();
    }
}

#[tokio::test]
async fn patch_has_only_what_the_recovery_has_changed() {
    let restored = Restored::new(0).await;
    restored.recover();
    let found = files::compare(&restored.layout().restore, |_| true).unwrap();
    let changed: Vec<&str> = found.changed.iter().map(|(path, _)| path.as_str()).collect();
    assert_eq!(changed, ["large", "new/table", "two"]);
    let before = contents(&restored.chunks()).len();
    restored.publish().await.unwrap();
    // One chunk of the large file, and the two lists.
    assert_eq!(contents(&restored.chunks()).len(), before + 3);
}

#[tokio::test]
async fn unchanged_data_comes_from_the_old_files() {
    let restored = Restored::new(0).await;
    let of_backup = contents(&restored.chunks());
    restored.publish().await.unwrap();
    for path in of_backup.keys().filter(|path| !path.ends_with('/')) {
        fs::remove_file(restored.chunks().join(path)).unwrap();
    }
    restored.preload().await.unwrap();
    restored.assert_is_exact_copy();

    fs::write(restored.live.join("kept"), "kepT").unwrap();
    assert!(restored.preload().await.is_err());
    keep_if(&restored.layout().preload, |_| true).unwrap();
    assert!(!restored.layout().preload.directory().exists());
}

#[tokio::test]
async fn data_with_a_link_gets_no_patch() {
    let restored = Restored::new(0).await;
    std::os::unix::fs::symlink("kept", restored.layout().restore.data().join("link")).unwrap();
    assert!(restored.publish().await.is_err());
    assert!(restored.preload().await.is_err());
}

#[tokio::test]
async fn patch_is_no_backup_and_goes_with_a_later_deletion() {
    let restored = Restored::new(0).await;
    restored.recover();
    restored.publish().await.unwrap();
    assert_eq!(patch_name(&OperationId::new("restore-20300102-020000-5")), PATCH);
    assert_eq!(restored.repository.list(HOME).await.unwrap().len(), 1);
    let before = contents(&restored.chunks()).len();
    back_up(&restored.repository, &restored.pod, "20300103-020000-9").await;
    restored.repository.delete(HOME, &restored.backup.marker.name).await.unwrap();
    assert_eq!(contents(&restored.chunks()).len(), before - 3);
    assert!(restored.preload().await.is_err());
}
