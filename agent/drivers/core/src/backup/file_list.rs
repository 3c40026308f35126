//! Reads a member's list of files one section at a time, in every format.

use super::Result;
use super::chunk::{Part, SHARED};
use super::codec::{Damage, Workers};
use super::fetch::{Damaged, Fetched, Source};
use super::format::{File, Manifest, Member, Schema};
use super::section::{Section, SectionRef};
use futures_util::future::try_join_all;
use protocol::backup::Failure;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::{fmt, io, vec};

/// The files of formats 1 and 2 are kept in compressed groups of this many, which take a sixth of the memory.
const GROUP: usize = 4096;
const SECTIONS_AT_ONCE: usize = 6;

/// A manifest as it is stored. In format 3 it has no `files`.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredManifest {
    generation: u32,
    member: Member,
    schema: Schema,
    roles: BTreeMap<String, Vec<String>>,
    #[serde(skip_serializing)]
    files: Option<FileList>,
    sections: Option<Vec<SectionRef>>,
}

impl StoredManifest {
    pub(super) fn with_sections(manifest: Manifest, sections: Vec<SectionRef>) -> Self {
        let Manifest { generation, member, schema, roles, .. } = manifest;
        Self { generation, member, schema, roles, files: None, sections: Some(sections) }
    }

    /// The manifest without its files, and their list. `None` if it is invalid.
    pub(super) fn split(self) -> Option<(Manifest, FileList)> {
        let Self { generation, member, schema, roles, files, sections } = self;
        let list = match (files, sections) {
            (Some(list), None) => list,
            (None, Some(sections)) if sections.iter().all(SectionRef::is_valid) => FileList::of_sections(sections),
            _ => return None,
        };
        Some((Manifest { generation, member, schema, roles, files: Vec::new() }, list))
    }
}

/// A member's files.
pub(super) struct FileList {
    /// The version that a pilot must know to read them.
    pub(super) format: u32,
    is_shared: bool,
    pub(super) sections: Vec<Unread>,
}

/// Where a section is.
pub(super) enum Unread {
    Stored(SectionRef),
    /// Files that the manifest itself lists.
    Listed(Vec<File>),
    /// The same, as compressed JSON.
    Compressed(Vec<u8>),
}

impl Unread {
    pub(super) fn stored(&self) -> Option<&SectionRef> {
        match self {
            Self::Stored(reference) => Some(reference),
            Self::Listed(_) | Self::Compressed(_) => None,
        }
    }

    fn compress(files: &[File]) -> io::Result<Self> {
        let mut compressed = zstd::bulk::compress(&serde_json::to_vec(files)?, 1)?;
        compressed.shrink_to_fit();
        Ok(Self::Compressed(compressed))
    }
}

impl FileList {
    fn of_sections(sections: Vec<SectionRef>) -> Self {
        Self { format: 3, is_shared: true, sections: sections.into_iter().map(Unread::Stored).collect() }
    }

    /// The folder of the chunks, if this is the list of that host.
    pub(super) fn folder<'a>(&self, host: &'a str) -> &'a str {
        if self.is_shared { SHARED } else { host }
    }
}

impl<'de> Deserialize<'de> for FileList {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> std::result::Result<Self, D::Error> {
        deserializer.deserialize_seq(ListVisitor)
    }
}

struct ListVisitor;

impl<'de> Visitor<'de> for ListVisitor {
    type Value = FileList;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of files")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut files: A) -> std::result::Result<FileList, A::Error> {
        let mut list = FileList { format: 1, is_shared: false, sections: Vec::new() };
        let mut group = Vec::new();
        while let Some(file) = files.next_element::<File>()? {
            if !file.is_valid() {
                return Err(A::Error::custom("invalid file"));
            }
            if file.chunks.iter().any(|chunk| chunk.stored.is_some()) {
                list.format = 2;
            }
            list.is_shared |= file.chunks.iter().any(|chunk| chunk.is_shared);
            group.push(file);
            if group.len() == GROUP {
                list.sections.push(Unread::compress(&group).map_err(A::Error::custom)?);
                group.clear();
            }
        }
        list.sections.push(Unread::Listed(group));
        Ok(list)
    }
}

/// A section that has been read.
pub(super) struct Loaded {
    /// Its own chunk, in format 3.
    pub(super) own: Option<Part>,
    pub(super) section: Section,
}

impl Loaded {
    /// What must be stored besides the chunks of [`Section::files`].
    pub(super) fn shared_objects(&self) -> Vec<Part> {
        self.section.packs.iter().map(|pack| pack.part()).chain(self.own).collect()
    }
}

/// Reads sections in order. No request is open between two calls, so the caller may take any time.
pub(super) struct Sections<'a> {
    source: Source<'a>,
    workers: Workers,
    unread: vec::IntoIter<Unread>,
    loaded: vec::IntoIter<Fetched<Loaded>>,
}

impl Sections<'_> {
    pub(super) async fn next(&mut self) -> Result<Option<Fetched<Loaded>>> {
        if self.loaded.len() == 0 {
            let mut reads = Vec::new();
            for unread in self.unread.by_ref().take(SECTIONS_AT_ONCE) {
                reads.push(self.source.load(&self.workers, unread));
            }
            self.loaded = try_join_all(reads).await?.into_iter();
        }
        Ok(self.loaded.next())
    }

    /// As [`Self::next`], but a damaged section is an error.
    pub(super) async fn next_intact(&mut self) -> Result<Option<Loaded>> {
        self.next().await?.transpose().map_err(|damaged| self.source.corrupt_list(damaged))
    }
}

impl<'a> Source<'a> {
    pub(super) fn sections(self, unread: Vec<Unread>) -> Sections<'a> {
        Sections { source: self, workers: Workers::new(), unread: unread.into_iter(), loaded: Vec::new().into_iter() }
    }

    pub(super) async fn load(self, workers: &Workers, unread: Unread) -> Result<Fetched<Loaded>> {
        let files = match unread {
            Unread::Listed(files) => files,
            Unread::Compressed(bytes) => {
                let json = zstd::decode_all(bytes.as_slice()).map_err(Failure::transient)?;
                serde_json::from_slice(&json).map_err(Failure::transient)?
            }
            Unread::Stored(reference) => {
                let part = reference.part();
                return Ok(match self.fetch(workers, part, Section::parse).await? {
                    Ok(Some(section)) => Ok(Loaded { own: Some(part), section }),
                    Ok(None) => Err(Damaged { chunk: part.chunk, damage: Damage::InvalidList }),
                    Err(damaged) => Err(damaged),
                });
            }
        };
        Ok(Ok(Loaded { own: None, section: Section { files, ..Section::default() } }))
    }
}
