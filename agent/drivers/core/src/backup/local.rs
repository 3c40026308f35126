//! Takes a backup's chunks from the live data, where that still has them.
//!
//! The server may be writing those files, and the disk may have damaged them. So it is the copy that is compared with the hash,
//! and whatever differs or cannot be read is downloaded.

use super::Result;
use super::chunk::Part;
use super::codec::Workers;
use super::keys::Cipher;
use crate::system;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::sync::Arc;

/// Copies a part of a live file to the same place in `output`. Returns whether it has the backup's content.
pub(super) async fn copy_part(
    workers: &Workers,
    cipher: Cipher<'_>,
    live: Arc<File>,
    output: Arc<File>,
    part: Part,
) -> Result<bool> {
    let key = cipher.to_owned_key();
    workers
        .run(move |codec| {
            let content = codec.content(part.length);
            let copied = copy(&live, &output, part).and_then(|()| output.read_exact_at(content, part.offset));
            let is_same = copied.is_ok() && key.cipher().hash(content) == part.chunk.hash;
            // As after a downloaded chunk, the kernel begins to flush.
            is_same && system::evict_from_cache(&output, 0).is_ok()
        })
        .await
}

/// The kernel shares the blocks where the file system has reflinks. It locks the live file meanwhile, so no call covers more
/// than a chunk.
fn copy(live: &File, output: &File, part: Part) -> io::Result<()> {
    let mut done = 0;
    while done < part.length {
        match system::copy_range(live, output, part.offset + done as u64, part.length - done)? {
            0 => return Err(ErrorKind::UnexpectedEof.into()),
            copied => done += copied,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::backup::download::{Reader, Shortcuts};
    use crate::backup::format::{CHUNK_SIZE, Manifest, Member};
    use crate::backup::{Meter, Repository, Result, StorageArgs, Target};
    use crate::testing::Pod;
    use crate::volume::Volume;
    use rand::rngs::StdRng;
    use rand::{Rng, SeedableRng};
    use std::collections::BTreeMap;
    use std::fs;
    use std::os::unix::fs::FileExt;
    use std::path::PathBuf;

    const TARGET: Target<'static> = Target { home: "orders/1", name: "first", host: "a" };

    /// A backup of the directory `live`.
    struct Saved {
        pod: Pod,
        folder: tempfile::TempDir,
        repository: Repository,
        files: BTreeMap<String, Vec<u8>>,
    }

    impl Saved {
        async fn new(sizes: impl IntoIterator<Item = usize>) -> Self {
            let pod = Pod::new();
            let folder = tempfile::tempdir().unwrap();
            let destination = format!("file://{}", folder.path().display()).parse().ok();
            let repository = Repository::open(&StorageArgs { destination, ..StorageArgs::default() }).unwrap();
            let mut random = StdRng::seed_from_u64(1);
            let mut files = BTreeMap::new();
            for (number, size) in sizes.into_iter().enumerate() {
                let mut content = vec![0; size];
                random.fill_bytes(&mut content);
                fs::write(pod.at(&format!("live/{number}")), &content).unwrap();
                files.insert(number.to_string(), content);
            }
            let meter = Meter::new(None);
            let mut upload = repository.begin_live_upload(Volume::new(&pod.volume), TARGET, &meter).await.unwrap();
            let live = pod.volume.join("live");
            upload.add_changing(files.keys().map(|name| Ok((name.clone(), live.join(name)))), &live).await.unwrap();
            let member = Member { pod: "orders-0".to_owned(), ..Member::default() };
            upload.finish(Manifest { member, ..Manifest::default() }).await.unwrap();
            repository.commit(TARGET.home, "shop", TARGET.name, 0, 1).await.unwrap();
            Self { pod, folder, repository, files }
        }

        fn live(&self, name: &str) -> PathBuf {
            self.pod.volume.join("live").join(name)
        }

        /// Returns the bytes that came from the live files, once all files are known to be right.
        async fn restore(&self, into: &str) -> Result<u64> {
            let backup = self.repository.list(TARGET.home).await?.remove(0);
            let reader = Reader { repository: &self.repository, backup: &backup, host: "a", meter: &Meter::new(None) };
            let (live, copy) = (self.pod.volume.join("live"), self.pod.volume.join(into));
            let shortcuts = Shortcuts { live: Some(&live), leaves_out: None };
            let taken = reader.download_around(Volume::new(&self.pod.volume), &copy, shortcuts, &|_, _| false).await?;
            for (name, content) in &self.files {
                assert!(fs::read(copy.join(name)).unwrap() == *content, "{name} differs");
            }
            Ok(taken)
        }

        fn invert(&self, name: &str, offset: usize) {
            let file = fs::File::options().write(true).open(self.live(name)).unwrap();
            file.write_all_at(&[!self.files[name][offset]], offset as u64).unwrap();
        }
    }

    #[tokio::test]
    async fn only_chunks_that_differ_are_downloaded() {
        let saved = Saved::new([2 * CHUNK_SIZE + 5, CHUNK_SIZE + 7, 11, 13, 17]).await;
        saved.invert("0", CHUNK_SIZE + 1);
        fs::write(saved.live("1"), &saved.files["1"][..=CHUNK_SIZE]).unwrap();
        fs::write(saved.live("2"), [saved.files["2"].as_slice(), b"grown"].concat()).unwrap();
        fs::remove_file(saved.live("3")).unwrap();
        fs::remove_file(saved.live("4")).unwrap();
        fs::create_dir(saved.live("4")).unwrap();
        assert_eq!(saved.restore("copy").await, Ok(2 * CHUNK_SIZE as u64 + 5 + 11));
        assert_eq!(fs::read(saved.live("2")).unwrap().len(), 16);
    }

    #[tokio::test]
    async fn lost_chunk_matters_only_if_the_live_file_differs() {
        let saved = Saved::new([9]).await;
        fs::remove_dir_all(saved.folder.path().join(TARGET.home).join("chunks")).unwrap();
        assert_eq!(saved.restore("copy").await, Ok(9));
        saved.invert("0", 0);
        assert!(saved.restore("second").await.is_err());
    }

    #[tokio::test]
    async fn pack_is_downloaded_only_if_one_of_its_files_differs() {
        let saved = Saved::new([8; 5200]).await;
        assert_eq!(saved.restore("copy").await, Ok(8 * 5200));
        saved.invert("5199", 0);
        let taken = saved.restore("second").await.unwrap();
        assert!(taken > 0 && taken < 8 * 5199, "{taken}");
    }
}
