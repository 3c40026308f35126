//! Compression, index chunks, the folder that members share, and the way from format 1.

use super::{DATA, HOME, Site, large, noise, paths, refused};
use driver_core::backup::download::Reader;
use driver_core::backup::format::{CHUNK_SIZE, Manifest, Member};
use driver_core::backup::testing::upload_format_1;
use driver_core::backup::{Meter, Target};
use driver_core::volume::Volume;
use std::fs;
use std::path::PathBuf;

/// Enough chunks for an index chunk, all of them different.
fn indexed() -> Vec<u8> {
    (0..9).map(|number| vec![number; CHUNK_SIZE]).collect::<Vec<_>>().concat()
}

impl Site {
    fn stored_bytes(&self) -> u64 {
        self.chunks().values().map(|path| path.metadata().unwrap().len()).sum()
    }

    /// Backs up a member of a token ring, and returns the backup's format.
    async fn back_up_ring(&self, name: &str, in_format_1: bool) -> u32 {
        let member = Member { pod: "orders-0".into(), tokens: vec!["1".into()], ..Member::default() };
        let manifest = Manifest { member, ..Manifest::default() };
        let target = Target { home: HOME, name, host: "host" };
        let data = self.path("data");
        if in_format_1 {
            upload_format_1(&self.open(), target, manifest, &paths(&data)).await.unwrap();
        } else {
            self.open().upload(Volume::new(&data), target, manifest, &paths(&data), &Meter::new(None)).await.unwrap();
        }
        self.open().commit(HOME, "shop", name, 1, 1).await.unwrap().format
    }
}

#[tokio::test]
async fn chunks_are_compressed_before_encryption_unless_that_gains_nothing() {
    const TAG_AND_NONCE: u64 = 28;
    for (content, sizes) in [(large(1), 1..=1000), (noise(100_000), 100_000..=100_000)] {
        let site = Site::new();
        site.add_key("k");
        site.write(DATA, &content);
        site.back_up("1").await;
        assert!(sizes.contains(&(site.stored_bytes() - TAG_AND_NONCE)), "{}", site.stored_bytes());
        assert!(site.export("1").await.unwrap()[DATA] == content);
    }
}

#[tokio::test]
async fn chunk_that_expands_past_its_size_is_refused() {
    let site = Site::new();
    site.write(DATA, &[7; 1000]);
    site.back_up("1").await;
    let (_, path) = site.chunks().pop_first().unwrap();
    let bomb = zstd::bulk::compress(&[7; 1010], 1).unwrap();
    assert_eq!(bomb.len() as u64, site.stored_bytes());
    fs::write(path, bomb).unwrap();
    refused(site.export("1").await, "does not decompress to its stated size");
}

#[tokio::test]
async fn truncated_chunk_is_not_reused() {
    let site = Site::new();
    site.write(DATA, &[7; 1000]);
    site.back_up("1").await;
    fs::write(site.chunks().pop_first().unwrap().1, "x").unwrap();
    refused(site.export("1").await, "has another size");
    assert_eq!(site.back_up("2").await.added_bytes, 1000);
}

#[tokio::test]
async fn another_member_reuses_equal_content_but_not_equal_times() {
    let site = Site::new();
    let mut content = indexed();
    site.write(DATA, &content);
    site.back_up("1").await;
    let file = fs::File::open(site.path("data").join(DATA)).unwrap();
    let modified = file.metadata().unwrap().modified().unwrap();
    content[0] = 99;
    site.write(DATA, &content);
    file.set_modified(modified).unwrap();

    site.upload(HOME, "2", "other").await;
    assert_eq!(site.commit("2").await.unwrap().added_bytes, CHUNK_SIZE as u64);
    site.open().delete(HOME, "1").await.unwrap();
    assert_eq!(site.chunks().len(), 10);
    assert!(site.export("2").await.unwrap()[DATA] == content);
}

#[tokio::test]
async fn lost_index_chunk_stops_pruning_but_not_the_next_backup() {
    let site = Site::new();
    site.back_up("1").await;
    site.write(DATA, &indexed());
    site.back_up("2").await;
    let repository = &site.open();
    let backup = &site.find("2").await.unwrap();
    let files = repository.manifest(backup, "host").await.unwrap().files;
    let [index] = files[0].chunks[..] else { panic!("the manifest lists each chunk") };
    fs::remove_file(&site.chunks()[&index.to_string()]).unwrap();

    refused(repository.delete(HOME, "1").await, "backup 2 is damaged");
    assert_eq!(site.chunks().len(), 10);
    refused(Reader { repository, backup, host: "host", meter: &Meter::new(None) }.verify(&files).await, DATA);
    site.back_up("3").await;
    assert!(site.export("3").await.unwrap()[DATA] == indexed());
}

#[tokio::test]
async fn any_lost_chunk_of_a_kept_backup_is_found_before_a_deletion() {
    let site = Site::new();
    site.back_up("1").await;
    site.write(DATA, &indexed());
    let earlier = site.chunks();
    site.back_up("2").await;
    let repository = &site.open();
    let unreadable = async || repository.find_unreadable(HOME, &["1", "2"]).await.unwrap().map(|it| it.backup);
    assert_eq!(unreadable().await, None);
    let mut added = site.chunks();
    added.retain(|name, _| !earlier.contains_key(name));
    assert!(added.len() > 1);
    for path in added.values() {
        let content = fs::read(path).unwrap();
        fs::remove_file(path).unwrap();
        assert_eq!(unreadable().await.as_deref(), Some("2"), "without {}", path.display());
        fs::write(path, content).unwrap();
    }
}

#[tokio::test]
async fn corrupt_index_chunk_of_a_failed_backup_is_written_again() {
    const INDEX_SIZE: u64 = 9 * 40;
    let site = Site::new();
    site.write(DATA, &indexed());
    site.upload(HOME, "1", "host").await;
    let size = |path: &PathBuf| path.metadata().unwrap().len();
    let index = site.chunks().into_values().max_by_key(size).unwrap();
    assert!(size(&index) <= INDEX_SIZE);
    fs::write(&index, vec![0; size(&index) as usize]).unwrap();
    refused(site.commit("1").await, "missing or corrupt");
    site.back_up("2").await;
    assert!(site.export("2").await.unwrap()[DATA] == indexed());
}

#[tokio::test]
async fn ring_member_keeps_its_chunks_of_format_1() {
    let site = Site::new();
    site.write(DATA, &indexed());
    assert_eq!(site.back_up_ring("1", true).await, 1);
    assert_eq!(site.stored_bytes(), 9 * CHUNK_SIZE as u64);
    assert_eq!(site.back_up_ring("2", false).await, 2);
    site.open().delete(HOME, "1").await.unwrap();
    assert_eq!(site.chunks().len(), 10, "only the index chunk is new");
    assert!(site.export("2").await.unwrap()[DATA] == indexed());
}
