//! Packs, the list of files in sections, and the way from and to format 2.

use super::{DATA, HOME, Site, contents, large, noise, paths, refused};
use driver_core::backup::download::Reader;
use driver_core::backup::format::{File, Manifest, Member};
use driver_core::backup::{Meter, Result, Target};
use driver_core::volume::{SortedNames, Volume};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::fs;
use std::path::PathBuf;

const TABLES: usize = 200;
const SIZE: usize = 8192;

fn table(number: usize) -> String {
    format!("base/5/{number:04}")
}

impl Site {
    /// Small files, and enough empty ones for format 3.
    fn crowded() -> Self {
        let site = Self::new();
        for number in 0..TABLES {
            site.write(&table(number), &noise(SIZE));
        }
        site.write("empty/0", b"");
        for number in 1..5000 {
            fs::hard_link(site.path("data/empty/0"), site.path(&format!("data/empty/{number}"))).unwrap();
        }
        site
    }

    /// Returns the backup's format and its added bytes.
    async fn back_up_live(&self, name: &str, meter: &Meter) -> (u32, u64) {
        let repository = self.open();
        let data = self.path("data");
        let target = Target { home: HOME, name, host: "host" };
        let mut upload = repository.begin_live_upload(Volume::new(&data), target, meter).await.unwrap();
        let mut sources = paths(&data);
        let last = sources.remove(DATA).unwrap();
        upload.add_changing(sources.into_iter().map(Ok), &data).await.unwrap();
        upload.add_content(DATA, &fs::read(last).unwrap()).await.unwrap();
        let member = Member { pod: "orders-0".into(), ..Member::default() };
        upload.finish(Manifest { member, ..Manifest::default() }).await.unwrap();
        let marker = repository.commit(HOME, "shop", name, 1, 1).await.unwrap();
        assert_eq!(meter.progress(), (marker.summary().bytes, marker.summary().bytes));
        (marker.format, marker.summary().added_bytes)
    }

    async fn verify_all(&self, name: &str) -> Result<()> {
        let backup = &self.find(name).await?;
        Reader { repository: &self.open(), backup, host: "host", meter: &Meter::new(None) }.verify_all().await
    }

    async fn must_restore(&self, name: &str) {
        assert!(self.export(name).await.unwrap() == contents(&self.path("data")));
    }

    fn largest_object(&self) -> (String, PathBuf) {
        self.chunks().into_iter().max_by_key(|(_, path)| path.metadata().unwrap().len()).unwrap()
    }

    fn stored_manifest(&self, name: &str) -> Value {
        let file = fs::File::open(self.path(&format!("bucket/{HOME}/manifests/{name}/host"))).unwrap();
        serde_json::from_slice(&zstd::decode_all(file).unwrap()).unwrap()
    }

    /// The names of a backup's sections.
    fn sections(&self, name: &str) -> Vec<String> {
        let manifest = self.stored_manifest(name);
        let sections = manifest["sections"].as_array().unwrap().iter();
        sections.map(|section| section["chunk"].as_str().unwrap().to_owned()).collect()
    }

    /// Stores a backup as the manual describes it, with one entry for a pack of "hello world".
    async fn store_by_hand(&self, entry: Value) -> Result<()> {
        let put = |content: &[u8]| {
            let name = format!("shared/{}-1-{}", hash(content), content.len());
            self.write(&format!("../bucket/{HOME}/chunks/{name}"), content);
            name
        };
        let section = json!({
            "files": [{ "path": "a", "size": 3, "stamp": "", "chunks": [put(b"own")] }],
            "packs": [{ "chunk": put(b"hello world"), "length": 11, "files": [entry] }],
            "empty": ["c"],
        });
        let section = section.to_string();
        let manifest = json!({
            "generation": 1,
            "member": Member { pod: "orders-0".into(), ..Member::default() },
            "schema": { "replication": {}, "objects": [], "tables": {} },
            "roles": {},
            "sections": [{ "chunk": put(section.as_bytes()), "length": section.len(), "first": "a", "last": "c" }],
        });
        let manifest = zstd::bulk::compress(manifest.to_string().as_bytes(), 1).unwrap();
        self.write(&format!("../bucket/{HOME}/manifests/1/host"), &manifest);
        self.commit("1").await.map(drop)
    }
}

fn hash(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}

fn flip_a_bit(path: &std::path::Path) {
    let mut content = fs::read(path).unwrap();
    let middle = content.len() / 2;
    content[middle] ^= 1;
    fs::write(path, content).unwrap();
}

#[tokio::test]
async fn documented_form_stays_readable() {
    let site = Site::new();
    site.store_by_hand(json!({ "path": "b", "offset": 6, "size": 5, "hash": hash(b"world") })).await.unwrap();
    let expected = [("a", "own"), ("b", "world"), ("c", "")].map(|(path, text)| (path.to_owned(), Vec::from(text)));
    assert_eq!(Vec::from_iter(site.export("1").await.unwrap()), expected);
}

#[tokio::test]
async fn entry_outside_its_pack_or_directory_is_refused() {
    for (path, offset) in [("../b", 0), ("/b", 0), ("b", 7), ("b", u32::MAX)] {
        let entry = json!({ "path": path, "offset": offset, "size": 5, "hash": "" });
        refused(Site::new().store_by_hand(entry).await, "invalid entry");
    }
}

#[tokio::test]
async fn many_files_take_few_encrypted_objects_and_only_changes_are_added() {
    let site = Site::crowded();
    site.add_key("k");
    site.write(DATA, &large(1));
    for number in TABLES..600 {
        site.write(&table(number), &noise(SIZE));
    }
    site.back_up("1").await;
    let objects = site.chunks();
    assert!(objects.len() < 15, "{objects:?}");
    let known = fs::read(site.path("data").join(table(0))).unwrap();
    for object in objects.values().map(|path| fs::read(path).unwrap()) {
        assert!(!object.starts_with(&known));
        assert!(!object.starts_with(b"{") || std::str::from_utf8(&object).is_err());
        assert!(zstd::decode_all(&*object).is_err());
    }
    assert_eq!(site.back_up("2").await.added_bytes, 0);
    site.open().delete(HOME, "1").await.unwrap();
    assert_eq!(site.chunks().len(), objects.len());

    site.write(&table(7), &noise(SIZE));
    site.write("base/5/0007_vm", b"new");
    fs::remove_file(site.path("data").join(table(8))).unwrap();
    site.upload(HOME, "3", "other").await;
    assert_eq!(site.commit("3").await.unwrap().added_bytes, SIZE as u64 + 3);
    site.open().delete(HOME, "2").await.unwrap();
    site.must_restore("3").await;
}

#[tokio::test]
async fn retention_frees_a_pack_that_is_half_unused() {
    let site = Site::crowded();
    site.back_up("1").await;
    let (_, pack) = site.largest_object();
    for number in (0..TABLES).step_by(2) {
        fs::remove_file(site.path("data").join(table(number))).unwrap();
    }
    site.back_up("2").await;
    site.open().delete(HOME, "1").await.unwrap();
    assert!(!pack.exists());
    site.must_restore("2").await;
}

#[tokio::test]
async fn small_changes_leave_neither_many_packs_nor_old_content() {
    let site = Site::crowded();
    site.back_up("1").await;
    let objects = site.chunks().len();
    let (_, pack) = site.largest_object();
    for number in 2..=9 {
        assert!(pack.exists());
        site.write(&table(number), &noise(SIZE));
        site.back_up(&number.to_string()).await;
        site.open().delete(HOME, &(number - 1).to_string()).await.unwrap();
        assert!(site.chunks().len() <= objects + 5);
    }
    assert!(!pack.exists());
    site.must_restore("9").await;
}

#[tokio::test]
async fn damaged_pack_is_named_and_not_reused() {
    for is_verified in [true, false] {
        let site = Site::crowded();
        site.back_up("1").await;
        let (name, pack) = site.largest_object();
        flip_a_bit(&pack);
        let mut meter = Meter::new(None);
        if is_verified {
            refused(site.verify_all("1").await, &name);
        } else {
            refused(site.export("1").await, "the pack with base/5/0000");
            meter.reads_all_files = true;
        }
        assert_eq!(site.back_up_live("2", &meter).await, (3, (TABLES * SIZE) as u64));
        site.verify_all("2").await.unwrap();
    }
}

#[tokio::test]
async fn lost_pack_or_chunk_fails_the_commit_and_is_uploaded_again() {
    let site = Site::crowded();
    site.write(DATA, &noise(1 << 20));
    site.back_up("1").await;
    site.upload(HOME, "2", "host").await;
    for _ in 0..2 {
        fs::remove_file(site.largest_object().1).unwrap();
        refused(site.commit("2").await, "is missing from the destination");
    }
    site.back_up("3").await;
    site.must_restore("3").await;
}

#[tokio::test]
async fn damaged_section_stops_pruning_but_not_the_next_backup() {
    let site = Site::crowded();
    site.back_up("1").await;
    site.back_up("2").await;
    let objects = site.chunks();
    let section = &site.sections("2")[0];
    flip_a_bit(&objects[section]);
    refused(site.open().delete(HOME, "1").await, "backup 2 is damaged");
    assert_eq!(site.chunks(), objects);
    site.back_up("3").await;
    site.must_restore("3").await;
    refused(site.verify_all("2").await, section);
}

#[tokio::test]
async fn lost_section_leaves_the_other_backups_whole() {
    let site = Site::crowded();
    site.back_up("1").await;
    site.back_up("2").await;
    let objects = site.chunks();
    for section in site.sections("2") {
        fs::remove_file(&objects[&section]).unwrap();
    }
    refused(site.export("2").await, "a section of the list of files");
    site.must_restore("1").await;
}

#[tokio::test]
async fn corrupt_section_of_a_failed_backup_is_written_again() {
    let site = Site::crowded();
    site.upload(HOME, "1", "host").await;
    let section = &site.sections("1")[0];
    flip_a_bit(&site.chunks()[section]);
    refused(site.commit("1").await, section);
    site.back_up("2").await;
    site.must_restore("2").await;
}

#[tokio::test]
async fn file_that_shrinks_or_vanishes_shifts_no_other_in_its_pack() {
    let site = Site::crowded();
    let repository = site.open();
    let data = site.path("data");
    let meter = Meter::new(None);
    let target = Target { home: HOME, name: "1", host: "host" };
    let mut upload = repository.begin_live_upload(Volume::new(&data), target, &meter).await.unwrap();
    let mut expected = contents(&data);
    expected.get_mut(&table(1)).unwrap().fill(0);
    expected.get_mut(&table(2)).unwrap()[10..].fill(0);
    // The upload inspects thousands of files before it reads the first.
    let change = |(path, _): &(String, PathBuf)| {
        if *path == table(3) {
            fs::remove_file(data.join(table(1))).unwrap();
            fs::File::options().write(true).open(data.join(table(2))).unwrap().set_len(10).unwrap();
        }
    };
    upload.add_changing(paths(&data).into_iter().inspect(change).map(Ok), &data).await.unwrap();
    let member = Member { pod: "orders-0".into(), ..Member::default() };
    upload.finish(Manifest { member, ..Manifest::default() }).await.unwrap();
    site.commit("1").await.unwrap();
    assert!(site.export("1").await.unwrap() == expected);
}

#[tokio::test]
async fn format_3_needs_many_files() {
    let site = Site::crowded();
    fs::rename(site.path("data/empty"), site.path("aside")).unwrap();
    let few = contents(&site.path("data"));
    assert_eq!(site.back_up_live("1", &Meter::new(None)).await.0, 2);
    fs::rename(site.path("aside"), site.path("data/empty")).unwrap();
    assert_eq!(site.back_up_live("2", &Meter::new(None)).await.0, 3);
    // A release that knows only format 2 must refuse it, and not take it for a backup without files.
    assert!(serde_json::from_value::<Manifest>(site.stored_manifest("2")).is_err());
    site.open().delete(HOME, "0").await.unwrap();
    assert!(site.export("1").await.unwrap() == few);
    site.must_restore("2").await;

    fs::remove_dir_all(site.path("data/empty")).unwrap();
    assert_eq!(site.back_up_live("3", &Meter::new(None)).await.0, 2);
    for name in ["1", "2"] {
        site.open().delete(HOME, name).await.unwrap();
    }
    assert_eq!(site.chunks().len(), TABLES + 1);
    site.must_restore("3").await;
}

#[tokio::test]
async fn resumed_download_trusts_a_packed_file_only_by_its_content() {
    let site = Site::crowded();
    site.back_up("1").await;
    let repository = &site.open();
    let backup = &site.find("1").await.unwrap();
    let files = repository.manifest(backup, "host").await.unwrap().files;
    let mut files: Vec<File> = serde_json::from_value(json!(files)).unwrap();
    files.retain(|file| file.path.starts_with("base/"));
    let reader = Reader { repository, backup, host: "host", meter: &Meter::new(None) };
    let copy = site.path("copy");
    reader.download(&files, &copy).await.unwrap();
    fs::write(copy.join(table(9)), [0; SIZE]).unwrap();
    reader.download(&files, &copy).await.unwrap();
    fs::remove_file(site.largest_object().1).unwrap();
    reader.download(&files, &copy).await.unwrap();
    assert!(contents(&copy.join("base")) == contents(&site.path("data/base")));
}

#[test]
fn directory_with_more_names_than_are_held_is_listed_in_order() {
    let folder = tempfile::tempdir().unwrap();
    let expected: Vec<String> = (0..66_000).map(|number| format!("{number:05}")).collect();
    for names in expected.chunks(1000) {
        let first = folder.path().join(&names[0]);
        fs::write(&first, "").unwrap();
        names[1..].iter().for_each(|name| fs::hard_link(&first, folder.path().join(name)).unwrap());
    }
    let mut names = SortedNames::new(Volume::new(folder.path()), folder.path().to_owned());
    assert!(std::iter::from_fn(|| names.next_name().unwrap()).eq(expected));
}
