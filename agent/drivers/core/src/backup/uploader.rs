//! Stores files as chunks: reads, hashes, compresses, encrypts and sends those that the destination lacks.

use super::chunk::Chunk;
use super::chunk_table::ChunkTable;
use super::codec::{Codec, Workers};
use super::format::{File, Manifest};
use super::keys::OwnedKey;
use super::meter::REQUESTS;
use super::pages::{MOST_IN_MANIFEST, PAGE_CHUNKS};
use super::reuse::{Layout, Reusable};
use super::upload::Target;
use super::{Meter, Repository, Result, io_failure};
use crate::volume::{Volume, if_found};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::{self, Read, Seek, SeekFrom};
use std::num::NonZeroU32;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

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
    /// If there is one, nothing outside it is read.
    volume: Option<Volume<'a>>,
    target: Target<'a>,
    meter: &'a Meter,
    workers: Workers,
    encoder: Arc<Encoder>,
    previous: BTreeMap<String, File>,
    sent_bytes: Cell<u64>,
    pub(super) inspector: Option<Inspector>,
}

/// What the threads of an upload share.
struct Encoder {
    key: OwnedKey,
    layout: Layout,
    generation: u32,
    reusable: Mutex<ChunkTable>,
}

/// A chunk, with its object unless the destination has it.
type Encoded = (Chunk, Option<Vec<u8>>);

impl Encoder {
    fn reusable(&self) -> MutexGuard<'_, ChunkTable> {
        self.reusable.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn encode(&self, codec: &mut Codec, length: usize) -> Result<Encoded> {
        let cipher = self.key.cipher();
        let hash = cipher.hash(codec.content(length));
        let known = self.reusable().find(hash, |chunk, size| size == cipher.object_size(chunk, length))?;
        if let Some(chunk) = known {
            return Ok((chunk, None));
        }
        let is_format_2 = self.layout != Layout::Format1;
        let object = cipher.encrypt(&hash, codec.encode(length, is_format_2))?;
        let stored = if is_format_2 { NonZeroU32::new(object.len() as u32) } else { None };
        let is_shared = self.layout == Layout::Shared;
        Ok((Chunk { hash, generation: self.generation, stored, is_shared }, Some(object)))
    }
}

impl<'a> Uploader<'a> {
    pub(super) async fn begin(
        repository: &'a Repository,
        volume: Option<Volume<'a>>,
        target: Target<'a>,
        preferred: Layout,
        meter: &'a Meter,
    ) -> Result<Self> {
        let layout = if meter.writes_format_1 { Layout::Format1 } else { preferred };
        let Reusable { generation, chunks, files } = repository.reusable(target, layout).await?;
        let key = repository.keys.current().to_owned_key();
        Ok(Self {
            repository,
            volume,
            target,
            meter,
            workers: Workers::new(),
            encoder: Arc::new(Encoder { key, layout, generation, reusable: Mutex::new(chunks) }),
            previous: if meter.reads_all_files { BTreeMap::new() } else { files },
            sent_bytes: Cell::new(0),
            inspector: None,
        })
    }

    /// Gives a file its chunks without reading it, if it is as the previous backup found it.
    pub(super) fn reuse_unchanged(&mut self, file: &mut File) -> bool {
        match self.previous.remove(&file.path) {
            Some(old) if old.size == file.size && old.stamp == file.stamp => {
                file.chunks = old.chunks;
                true
            }
            Some(_) | None => false,
        }
    }

    /// Stores files, and gives them their chunks.
    pub(super) async fn store(&self, files: impl IntoIterator<Item = (&mut File, Content<'_>)>) -> Result<()> {
        let files = stream::iter(files).map(Ok);
        files.try_for_each_concurrent(REQUESTS, |(file, content)| self.store_file(file, content)).await
    }

    /// Writes the manifest. A file that format 1 has listed chunk by chunk gets its index chunks first.
    pub(super) async fn finish(self, mut manifest: Manifest) -> Result<()> {
        for file in &mut manifest.files {
            if self.needs_index(file) && file.chunks.len() as u64 == file.chunk_count() {
                for page in std::mem::take(&mut file.chunks).chunks(PAGE_CHUNKS) {
                    file.chunks.push(self.store_index(page).await?);
                }
            }
        }
        manifest.generation = self.encoder.generation;
        let Target { home, name, host } = self.target;
        let (_, bytes) = self.meter.progress();
        tracing::info!(backup = name, bytes, sent_bytes = self.sent_bytes.get(), "uploaded the files");
        self.repository.write_manifest(home, name, host, &manifest).await
    }

    fn needs_index(&self, file: &File) -> bool {
        self.encoder.layout != Layout::Format1 && file.chunk_count() > MOST_IN_MANIFEST
    }

    async fn store_file(&self, file: &mut File, content: Content<'_>) -> Result<()> {
        for page in 0..file.page_count() {
            let store = |(offset, length)| self.store_part(&file.path, content, offset, length);
            let chunks: Vec<Chunk> =
                stream::iter(file.extents(page)).map(store).buffered(REQUESTS).try_collect().await?;
            if self.needs_index(file) {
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
        let _memory = self.meter.reserve(length).await?;
        let origin = match content {
            Content::Changing(source) | Content::Fixed(source) => source.to_owned(),
            Content::Memory(_) => path.into(),
        };
        let mut reader = self.open(content, offset, length).map_err(io_failure("read", &origin))?;
        let path = path.to_owned();
        let inspector = self.inspector.clone();
        let encoder = Arc::clone(&self.encoder);
        let encode = move |codec: &mut Codec| {
            reader.read_exact(codec.content(length)).map_err(io_failure("read", &origin))?;
            if let Some(inspect) = inspector {
                inspect(&path, offset, codec.content(length));
            }
            encoder.encode(codec, length)
        };
        let chunk = self.send(self.workers.run(encode).await??, length).await?;
        self.meter.advance(length as u64);
        Ok(chunk)
    }

    async fn store_index(&self, chunks: &[Chunk]) -> Result<Chunk> {
        let records: Vec<u8> = chunks.iter().flat_map(|chunk| chunk.to_record()).collect();
        let length = records.len();
        let encoder = Arc::clone(&self.encoder);
        let encode = move |codec: &mut Codec| {
            codec.content(length).copy_from_slice(&records);
            encoder.encode(codec, length)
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

    /// A reader of the content from this offset.
    fn open(&self, content: Content<'_>, offset: u64, length: usize) -> io::Result<Box<dyn Read + Send>> {
        let open = |path: &Path| {
            let mut file = match self.volume {
                Some(volume) => volume.open(path)?,
                None => std::fs::File::open(path)?,
            };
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
}
