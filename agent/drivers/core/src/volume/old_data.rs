//! Measures and removes the data that was moved aside on a volume. No link is followed, not even one to the live data.

use crate::layout::{RETIRED, UNFINISHED};
use crate::volume::Volume;
use protocol::restore::old_data::OldDataReport;
use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Ends the name of a copy that is partly removed, so that it is not mistaken for a whole one.
const REMOVING: &str = ".removing";
/// The unit of [`MetadataExt::blocks`], in bytes.
const BLOCK: u64 = 512;

/// Where [`crate::layout::Layout`] moves the data of this volume.
pub fn directory(volume: &Path) -> PathBuf {
    volume.join(RETIRED)
}

/// The directory with the copies of old data.
pub struct OldCopies {
    directory: PathBuf,
    /// By ID. A copy does not change, so it is measured once.
    sizes: BTreeMap<String, u64>,
}

struct OldCopy {
    path: PathBuf,
    id: String,
    /// In Unix seconds. 0 if its removal has begun.
    moved: u64,
}

impl OldCopies {
    /// The copies in this directory, which need not exist.
    pub fn new(directory: PathBuf) -> Self {
        Self { directory, sizes: BTreeMap::new() }
    }

    /// What is there now. `None` if there is no copy.
    pub fn report(&mut self) -> io::Result<Option<OldDataReport>> {
        let copies = self.list()?;
        self.sizes.retain(|id, _| copies.iter().any(|copy| copy.id == *id));
        for copy in &copies {
            if !self.sizes.contains_key(&copy.id) {
                self.sizes.insert(copy.id.clone(), disk_space(self.volume(), &copy.path)?);
            }
        }
        let (Some(oldest), Some(newest)) = (copies.first(), copies.last()) else { return Ok(None) };
        let bytes = self.sizes.values().copied().fold(0, u64::saturating_add);
        Ok(Some(OldDataReport {
            bytes,
            oldest_id: oldest.id.clone(),
            oldest: oldest.moved,
            newest: newest.moved,
            newest_id: newest.id.clone(),
            newest_name: newest.path.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            error: None,
        }))
    }

    /// Removes the copy with this ID, if it still exists.
    pub fn remove(&self, id: &str) -> io::Result<()> {
        let Some(copy) = self.list()?.into_iter().find(|copy| copy.id == id) else { return Ok(()) };
        tracing::info!(path = ?copy.path, "removing old data");
        let mut path = copy.path.clone();
        if copy.moved != 0 {
            path.as_mut_os_string().push(REMOVING);
            self.volume().rename(&copy.path, &path)?;
            self.volume().sync_directory(&self.directory)?;
        }
        self.volume().remove_all(&path)
    }

    fn volume(&self) -> Volume<'_> {
        Volume::around(&self.directory, 1)
    }

    /// Oldest first. Data that is still being moved is no copy yet.
    fn list(&self) -> io::Result<Vec<OldCopy>> {
        let mut copies = Vec::new();
        for entry in self.volume().entries(&self.directory)? {
            if !entry.kind.is_dir() || entry.name().ends_with(UNFINISHED) {
                continue;
            }
            let metadata = self.volume().metadata(&entry.path)?;
            let moved = if entry.name().ends_with(REMOVING) { 0 } else { metadata.mtime().max(1).cast_unsigned() };
            copies.push(OldCopy { id: format!("{}-{moved}", metadata.ino()), moved, path: entry.path });
        }
        copies.sort_by_key(|copy| copy.moved);
        Ok(copies)
    }
}

fn disk_space(volume: Volume<'_>, directory: &Path) -> io::Result<u64> {
    volume.sum_below(directory, |file| u64::try_from(file.st_blocks).unwrap_or_default().saturating_mul(BLOCK))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Pod;
    use std::fs;
    use std::os::unix::fs::symlink;

    #[test]
    fn removal_takes_one_copy_and_spares_unfinished_moves_and_link_targets() {
        let pod = Pod::new();
        for path in ["data/table", "retired/a/data/table", "retired/b.removing/table", "retired/c.moving/table"] {
            fs::write(pod.at(path), "rows").unwrap();
        }
        symlink("../../data", pod.at("retired/a/link")).unwrap();
        symlink("../data", pod.at("retired/link")).unwrap();
        let mut copies = OldCopies::new(directory(&pod.volume));
        copies.remove("a").unwrap();
        assert_eq!(copies.report().unwrap().unwrap().newest_name, "a");
        for name in ["retired/b.removing", "retired/a"] {
            assert!(pod.volume.join(name).exists());
            let report = copies.report().unwrap().unwrap();
            copies.remove(&report.oldest_id).unwrap();
            assert!(!pod.volume.join(name).exists());
        }
        assert_eq!(copies.report().unwrap(), None);
        assert!(pod.volume.join("data/table").exists() && pod.volume.join("retired/c.moving/table").exists());
    }

    #[test]
    fn directory_that_is_a_link_to_the_live_data_is_refused() {
        let pod = Pod::new();
        fs::write(pod.at("data/base/table"), "rows").unwrap();
        symlink("data", directory(&pod.volume)).unwrap();
        assert!(OldCopies::new(directory(&pod.volume)).report().is_err());
    }
}
