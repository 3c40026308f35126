//! Stores files as chunks: reads, hashes, compresses, encrypts and sends those that the destination lacks.

use super::chunk::Chunk;
use super::chunk_table::ChunkTable;
use super::codec::{Codec, Workers};
use super::fetch::Source;
use super::file_list::StoredManifest;
use super::format::{File, Manifest};
use super::keys::OwnedKey;
use super::meter::{REQUESTS, Reservation, SMALL_REQUESTS};
use super::pages::{MOST_IN_MANIFEST, PAGE_CHUNKS};
use super::reuse::{Layout, Previous, Reusable};
use super::section::SectionRef;
use super::target::Target;
use super::{Meter, Repository, Result, io_failure};
use crate::volume::{Volume, if_found};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::cell::Cell;
use std::io::{self, Read, Seek, SeekFrom};
use std::num::NonZeroU32;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A backup with no more files has format 2.
pub(super) const MOST_UNPACKED: usize = 5000;

/// Sees each chunk that is read, with the file's path in the backup and the offset. It runs on threads that may block.
pub type Inspector = Arc<dyn Fn(&str, u64, &[u8]) + Send + Sync>;

/// Where the content of a file comes from.
#[derive(Clone, Copy)]
pub(super) enum Content<'a> {
    /// A file that may shrink or vanish. What is missing is stored as zeros.
    Changing(&'a Path),
    /// A file that must keep its content.
    Fixed(&'a Path),
    Memory(&'a [u8]),
}

/// One member's upload.
pub(super) struct Uploader<'a> {
    repository: &'a Repository,
    /// Nothing outside it is read.
    pub(super) volume: Volume<'a>,
    target: Target<'a>,
    pub(super) meter: &'a Meter,
    pub(super) workers: Workers,
    pub(super) encoder: Arc<Encoder>,
    pub(super) previous: Previous,
    /// The stored sections. If there is one, the backup has format 3.
    pub(super) sections: Vec<SectionRef>,
    sent_bytes: Cell<u64>,
    pub(super) inspector: Option<Inspector>,
}

/// What the threads of an upload share.
pub(super) struct Encoder {
    pub(super) key: OwnedKey,
    layout: Layout,
    pub(super) generation: u32,
    reusable: Mutex<ChunkTable>,
}

/// A chunk, with its object unless the destination has it.
pub(super) type Encoded = (Chunk, Option<Vec<u8>>);

/// Which stored chunk may take the place of a new one with the same content.
#[derive(Clone, Copy)]
pub(super) enum Reuse {
    Any,
    /// None of a failed attempt. A commit reads index chunks, so a corrupt one would fail every backup that resumes from it.
    Committed,
    /// A backup cannot be read at all without one of its sections, so it shares them with no other.
    Never,
}

impl Reuse {
    fn allows(self, chunk: Chunk, own_generation: u32) -> bool {
        match self {
            Self::Any => true,
            Self::Committed => chunk.generation < own_generation,
            Self::Never => false,
        }
    }
}

impl Encoder {
    pub(super) fn reusable(&self) -> MutexGuard<'_, ChunkTable> {
        self.reusable.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn encode(&self, codec: &mut Codec, length: usize, reuse: Reuse) -> Result<Encoded> {
        let cipher = self.key.cipher();
        let hash = cipher.hash(codec.content(length));
        let fits =
            |chunk: Chunk, size: u32| reuse.allows(chunk, self.generation) && size == cipher.object_size(chunk, length);
        let known = self.reusable().find(hash, fits)?;
        if let Some(chunk) = known {
            return Ok((chunk, None));
        }
        let mut object = cipher.encrypt(&hash, codec.encode(length))?;
        object.shrink_to_fit();
        let stored = NonZeroU32::new(object.len() as u32);
        let is_shared = self.layout == Layout::Shared;
        Ok((Chunk { hash, generation: self.generation, stored, is_shared, slice: None }, Some(object)))
    }
}

impl<'a> Uploader<'a> {
    pub(super) async fn begin(
        repository: &'a Repository,
        volume: Volume<'a>,
        target: Target<'a>,
        layout: Layout,
        meter: &'a Meter,
    ) -> Result<Self> {
        let Reusable { generation, chunks, previous } = repository.reusable(target, layout, meter).await?;
        let key = repository.keys.current().to_owned_key();
        Ok(Self {
            repository,
            volume,
            target,
            meter,
            workers: Workers::new(),
            encoder: Arc::new(Encoder { key, layout, generation, reusable: Mutex::new(chunks) }),
            previous,
            sections: Vec::new(),
            sent_bytes: Cell::new(0),
            inspector: None,
        })
    }

    /// Whether a backup of this many files is to have format 3.
    pub(super) fn packs(&self, files: usize) -> bool {
        let has_many = files > MOST_UNPACKED || !self.sections.is_empty();
        has_many && self.encoder.layout == Layout::Shared
    }

    /// Where the chunks that it may reuse are read from.
    pub(super) fn source(&self) -> Source<'a> {
        let Target { home, host, .. } = self.target;
        Source { store: &self.repository.store, cipher: self.repository.keys.current(), home, host }
    }

    /// Gives a file its chunks without reading it, if it is as the previous backup found it.
    pub(super) fn reuse_unchanged(&mut self, file: &mut File) -> bool {
        match self.previous.files.remove(&file.path) {
            Some(old) if file.is_unchanged_since(&old) => {
                file.chunks = old.chunks;
                true
            }
            Some(_) | None => false,
        }
    }

    /// Stores files, and gives them their chunks.
    pub(super) async fn store(&self, files: impl IntoIterator<Item = (&mut File, Content<'_>)>) -> Result<()> {
        let files = stream::iter(files).map(Ok);
        files.try_for_each_concurrent(SMALL_REQUESTS, |(file, content)| self.store_file(file, content)).await
    }

    /// Writes the manifest. A file that format 1 has listed chunk by chunk gets its index chunks first.
    pub(super) async fn finish(mut self, mut manifest: Manifest) -> Result<()> {
        for file in &mut manifest.files {
            if needs_index(file) && file.chunks.len() as u64 == file.chunk_count() {
                for page in std::mem::take(&mut file.chunks).chunks(PAGE_CHUNKS) {
                    file.chunks.push(self.store_index(page).await?);
                }
            }
        }
        manifest.generation = self.encoder.generation;
        let Target { home, name, host } = self.target;
        let (_, bytes) = self.meter.progress();
        tracing::info!(backup = name, bytes, sent_bytes = self.sent_bytes.get(), "uploaded the files");
        if self.sections.is_empty() {
            return self.repository.write_manifest(home, name, host, &manifest).await;
        }
        self.list_in_sections(&manifest.files).await?;
        self.repository.write_manifest(home, name, host, &StoredManifest::with_sections(manifest, self.sections)).await
    }

    async fn store_file(&self, file: &mut File, content: Content<'_>) -> Result<()> {
        for page in 0..file.page_count() {
            let store = |(offset, length)| self.store_part(&file.path, content, offset, length);
            let chunks: Vec<Chunk> =
                stream::iter(file.extents(page)).map(store).buffered(REQUESTS).try_collect().await?;
            if needs_index(file) {
                file.chunks.push(self.store_index(&chunks).await?);
            } else {
                file.chunks.extend(chunks);
            }
        }
        file.chunks.shrink_to_fit();
        Ok(())
    }

    pub(super) async fn store_part(
        &self,
        path: &str,
        content: Content<'_>,
        offset: u64,
        length: usize,
    ) -> Result<Chunk> {
        let memory = self.meter.reserve(length).await?;
        let origin = match content {
            Content::Changing(source) | Content::Fixed(source) => source.to_owned(),
            Content::Memory(_) => path.into(),
        };
        let mut reader = open(self.volume, content, offset, length).map_err(io_failure("read", &origin))?;
        let path = path.to_owned();
        let inspector = self.inspector.clone();
        let encoder = Arc::clone(&self.encoder);
        let encode = move |codec: &mut Codec| {
            reader.read_exact(codec.content(length)).map_err(io_failure("read", &origin))?;
            if let Some(inspect) = inspector {
                inspect(&path, offset, codec.content(length));
            }
            encoder.encode(codec, length, Reuse::Any)
        };
        self.send_data(self.workers.run(encode).await??, length, memory).await
    }

    /// Sends the content of files. The memory that compression has saved lets more requests begin.
    pub(super) async fn send_data(
        &self,
        encoded: Encoded,
        length: usize,
        mut memory: Reservation<'_>,
    ) -> Result<Chunk> {
        memory.shrink_to(encoded.1.as_ref().map_or(0, Vec::len));
        let chunk = self.send(encoded, length).await?;
        self.meter.advance(length as u64);
        Ok(chunk)
    }

    async fn store_index(&self, chunks: &[Chunk]) -> Result<Chunk> {
        self.store_list(chunks.iter().flat_map(|chunk| chunk.to_record()).collect(), Reuse::Committed).await
    }

    /// Stores an index chunk or a section.
    pub(super) async fn store_list(&self, records: Vec<u8>, reuse: Reuse) -> Result<Chunk> {
        let length = records.len();
        let encoder = Arc::clone(&self.encoder);
        let encode = move |codec: &mut Codec| {
            codec.content(length).copy_from_slice(&records);
            encoder.encode(codec, length, reuse)
        };
        self.send(self.workers.run(encode).await??, length).await
    }

    async fn send(&self, (chunk, object): Encoded, length: usize) -> Result<Chunk> {
        let Some(object) = object else { return Ok(chunk) };
        let size = object.len() as u32;
        self.meter.throttle(length).await;
        self.repository.store.put_chunk(&chunk.key(self.target.home, self.target.host), object).await?;
        self.sent_bytes.update(|sent| sent + u64::from(size));
        self.encoder.reusable().insert(chunk, size)?;
        Ok(chunk)
    }
}

fn needs_index(file: &File) -> bool {
    file.chunk_count() > MOST_IN_MANIFEST
}

/// A reader of the content from this offset.
pub(super) fn open(
    volume: Volume<'_>,
    content: Content<'_>,
    offset: u64,
    length: usize,
) -> io::Result<Box<dyn Read + Send>> {
    let open = |path: &Path| {
        let mut file = volume.open(path)?;
        file.seek(SeekFrom::Start(offset))?;
        Ok(file)
    };
    Ok(match content {
        Content::Fixed(path) => Box::new(open(path)?),
        Content::Changing(path) => match if_found(open(path))? {
            Some(file) => Box::new(file.chain(io::repeat(0))),
            None => Box::new(io::repeat(0)),
        },
        Content::Memory(all) => Box::new(io::Cursor::new(all[offset as usize..][..length].to_vec())),
    })
}
