//! One section of a backup's list of files, and the packs that hold its small files. These are the stored types of format 3.

use super::chunk::{Chunk, Part, Slice};
use super::format::{CHUNK_SIZE, File, is_relative};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU32;

/// The limit for a section's JSON, in bytes.
pub(super) const LARGEST_SECTION: usize = 16 << 20;
/// The limit for its files, and for its packs. Many short entries would take far more memory than their JSON.
const MOST_ENTRIES: usize = 16_384;

/// A manifest's reference to the chunk that has a [`Section`] as JSON.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct SectionRef {
    pub(super) chunk: Chunk,
    pub(super) length: usize,
    /// The lowest of its paths. The ranges of two sections may overlap.
    pub(super) first: String,
    /// The highest of its paths.
    pub(super) last: String,
}

impl SectionRef {
    pub(super) fn part(&self) -> Part {
        Part { chunk: self.chunk, offset: 0, length: self.length }
    }

    pub(super) fn is_valid(&self) -> bool {
        self.length <= LARGEST_SECTION && self.chunk.is_shared && self.chunk.slice.is_none()
    }
}

/// A few thousand files.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Section {
    /// The files with chunks of their own.
    pub(super) files: Vec<File>,
    pub(super) packs: Vec<Pack>,
    /// The paths of empty files.
    pub(super) empty: Vec<String>,
}

/// A chunk with the content of several files.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Pack {
    pub(super) chunk: Chunk,
    /// The size of its content, some of which only earlier backups may use.
    pub(super) length: NonZeroU32,
    pub(super) files: Vec<PackedFile>,
}

/// A file in a pack.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct PackedFile {
    pub(super) path: String,
    pub(super) offset: u32,
    pub(super) size: u32,
    /// The hash that a chunk with its content would have, in hex.
    pub(super) hash: String,
}

impl Pack {
    pub(super) fn part(&self) -> Part {
        Part { chunk: self.chunk, offset: 0, length: self.length.get() as usize }
    }

    /// The size of its listed files.
    pub(super) fn used_bytes(&self) -> u64 {
        self.files.iter().map(|file| u64::from(file.size)).sum()
    }

    fn is_valid(&self) -> bool {
        let is_inside = |file: &PackedFile| {
            let end = file.offset.checked_add(file.size);
            file.size > 0 && end.is_some_and(|end| end <= self.length.get())
        };
        self.part().length <= CHUNK_SIZE
            && self.chunk.is_shared
            && self.chunk.slice.is_none()
            && self.files.iter().all(|file| is_inside(file) && is_relative(&file.path))
    }
}

impl Section {
    /// `None` unless every file is whole, and stays inside the directory that it is written to.
    pub(super) fn parse(json: &[u8]) -> Option<Self> {
        if !has_few_entries(json).ok()? {
            return None;
        }
        let section: Self = serde_json::from_slice(json).ok()?;
        let is_valid = section.files.iter().all(File::is_valid)
            && section.packs.iter().all(Pack::is_valid)
            && section.empty.iter().all(|path| is_relative(path));
        is_valid.then_some(section)
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &String> {
        let packed = self.packs.iter().flat_map(|pack| &pack.files).map(|file| &file.path);
        self.files.iter().map(|file| &file.path).chain(packed).chain(&self.empty)
    }

    /// All its files. A packed one has a [`Slice`] as its only chunk, and its hash as its stamp.
    pub(super) fn into_files(self) -> Vec<File> {
        let mut files = self.files;
        for pack in self.packs {
            for PackedFile { path, offset, size, hash } in pack.files {
                let slice = Some(Slice { offset, pack_length: pack.length });
                files.push(File { path, size: size.into(), stamp: hash, chunks: vec![Chunk { slice, ..pack.chunk }] });
            }
        }
        files.extend(self.empty.into_iter().map(|path| File { path, ..File::default() }));
        files
    }
}

/// The lists of a [`Section`]. A list of [`IgnoredAny`] takes no memory.
#[derive(Deserialize)]
struct Outline<P> {
    files: Vec<IgnoredAny>,
    packs: Vec<P>,
    empty: Vec<IgnoredAny>,
}

#[derive(Deserialize)]
struct PackOutline {
    files: Vec<IgnoredAny>,
}

fn has_few_entries(json: &[u8]) -> serde_json::Result<bool> {
    if serde_json::from_slice::<Outline<IgnoredAny>>(json)?.packs.len() > MOST_ENTRIES {
        return Ok(false);
    }
    let Outline::<PackOutline> { files, packs, empty } = serde_json::from_slice(json)?;
    let packed: usize = packs.iter().map(|pack| pack.files.len()).sum();
    Ok(files.len() + packed + empty.len() <= MOST_ENTRIES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn section_with_too_many_entries_is_refused() {
        let parses = |packs: usize, in_each: usize, empty: usize| {
            let file = json!({ "path": "a", "offset": 0, "size": 1, "hash": "" });
            let chunk = format!("shared/{}-1-1", "0".repeat(64));
            let pack = json!({ "chunk": chunk, "length": 1, "files": vec![file; in_each] });
            let section = json!({ "files": [], "packs": vec![pack; packs], "empty": vec!["a"; empty] });
            Section::parse(section.to_string().as_bytes()).is_some()
        };
        assert!(parses(2, 2, MOST_ENTRIES - 4));
        assert!(!parses(2, 2, MOST_ENTRIES - 3));
        assert!(!parses(MOST_ENTRIES + 1, 0, 0));
    }
}
