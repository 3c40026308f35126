//! Finds the staged files that are no longer as they were downloaded.

use crate::backup::staging::Staging;
use crate::volume::{ORDINARY, Volume};
use ring::digest::{SHA256, digest};
use std::fs::Metadata;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The staging entry with the [`Digests`] of the downloaded files' stamps.
pub(in crate::backup) const DOWNLOADED: &str = "stamps";
/// Enough for four million files.
const LARGEST_SET: u64 = 64 << 20;
const DIGEST_BYTES: usize = 16;

/// A set of texts, which takes little memory even for a million files.
#[derive(Default)]
pub(super) struct Digests(Vec<[u8; DIGEST_BYTES]>);

impl Digests {
    pub(super) fn read(volume: Volume<'_>, path: &Path) -> io::Result<Self> {
        let bytes = volume.read(path, LARGEST_SET)?;
        let mut digests = bytes.as_chunks().0.to_vec();
        digests.sort_unstable();
        Ok(Self(digests))
    }

    pub(super) fn bytes(&self) -> &[u8] {
        self.0.as_flattened()
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Only a set that was [read](Self::read) is sorted, and can be searched.
    pub(super) fn contains(&self, text: &str) -> bool {
        self.0.binary_search(&Self::of(text)).is_ok()
    }

    fn add(&mut self, text: &str) {
        self.0.push(Self::of(text));
    }

    fn of(text: &str) -> [u8; DIGEST_BYTES] {
        let hash = digest(&SHA256, text.as_bytes());
        std::array::from_fn(|index| hash.as_ref()[index])
    }
}

/// The staged data, compared with its download.
#[derive(Default)]
pub(super) struct Comparison {
    pub(super) directories: Vec<String>,
    pub(super) unchanged: Digests,
    /// The other files, sorted by their relative paths.
    pub(super) changed: Vec<(String, PathBuf)>,
    pub(super) changed_bytes: u64,
    pub(super) bytes: u64,
}

/// Remembers the files of a complete download, unless an earlier attempt has. Its driver may have edited some since.
pub(in crate::backup) fn note_download(staging: &Staging<'_>) -> io::Result<()> {
    let volume = staging.volume;
    if staging.has(DOWNLOADED)? {
        return Ok(());
    }
    // A file from the present tick of the file system's clock can be written again without getting another time.
    let now = volume.create(&staging.path("clock"), ORDINARY)?.metadata()?.modified()?;
    let mut stamps = Digests::default();
    walk(
        volume,
        &staging.data(),
        |_| true,
        |path, metadata| {
            if metadata.is_file() && metadata.modified().is_ok_and(|modified| modified < now) {
                stamps.add(&stamp(&path, metadata));
            }
        },
    )?;
    volume.replace(&staging.path(DOWNLOADED), stamps.bytes(), ORDINARY)
}

pub(super) fn compare(staging: &Staging<'_>, is_shared: fn(&str) -> bool) -> io::Result<Comparison> {
    let downloaded = Digests::read(staging.volume, &staging.path(DOWNLOADED))?;
    let data = staging.data();
    let mut found = Comparison::default();
    walk(staging.volume, &data, is_shared, |path, metadata| {
        if metadata.is_dir() {
            found.directories.push(path);
            return;
        }
        found.bytes += metadata.len();
        if downloaded.contains(&stamp(&path, metadata)) {
            found.unchanged.add(&path);
        } else {
            found.changed_bytes += metadata.len();
            let source = data.join(&path);
            found.changed.push((path, source));
        }
    })?;
    found.changed.sort();
    Ok(found)
}

fn stamp(path: &str, metadata: &Metadata) -> String {
    let modified = (metadata.mtime(), metadata.mtime_nsec());
    let changed = (metadata.ctime(), metadata.ctime_nsec());
    format!("{path} {} {} {modified:?} {changed:?}", metadata.ino(), metadata.len())
}

/// Visits the files and directories that `is_wanted` accepts, by their paths below `data`. It fails for any other kind.
fn walk(
    volume: Volume<'_>,
    data: &Path,
    is_wanted: fn(&str) -> bool,
    mut visit: impl FnMut(String, &Metadata),
) -> io::Result<()> {
    let mut prefixes = vec![String::new()];
    while let Some(prefix) = prefixes.pop() {
        let directory = data.join(&prefix);
        crate::volume::visit_names(volume, &directory, |name, kind| {
            let path = format!("{prefix}{}", name.to_string_lossy());
            if !is_wanted(&path) {
                return Ok(());
            }
            if kind.is_dir() {
                prefixes.push(format!("{path}/"));
            } else if !kind.is_file() {
                return Err(io::Error::new(ErrorKind::Unsupported, "it has a link or a special file"));
            }
            let metadata = volume.metadata(&data.join(&path))?;
            visit(path, &metadata);
            Ok(())
        })?;
    }
    Ok(())
}
