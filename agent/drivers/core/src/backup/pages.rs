//! Reads a file's list of chunks one page at a time.
//!
//! The manifest names the chunks of a small file. For a larger one, it names *index chunks*, each of which lists one page.

use super::Result;
use super::chunk::{Chunk, Part, RECORD};
use super::codec::Workers;
use super::fetch::{Fetched, Source};
use super::format::{CHUNK_SIZE, File};
use super::meter::REQUESTS;
use futures_util::{StreamExt, TryStreamExt, stream};

/// The chunks in every page but a file's last. It is part of the stored form.
pub(super) const PAGE_CHUNKS: usize = 1024;
/// A file with more chunks gets index chunks.
pub(super) const MOST_IN_MANIFEST: u64 = 8;

/// Consecutive chunks of a file.
pub(super) struct Page {
    /// The chunk that lists them, unless the manifest does.
    pub(super) index: Option<Part>,
    pub(super) parts: Vec<Part>,
}

impl Page {
    /// All that must be stored for the page to be read.
    pub(super) fn objects(&self) -> impl Iterator<Item = &Part> {
        self.index.iter().chain(&self.parts)
    }
}

impl File {
    pub(super) fn chunk_count(&self) -> u64 {
        self.size.div_ceil(CHUNK_SIZE as u64)
    }

    pub(super) fn page_count(&self) -> usize {
        self.chunk_count().div_ceil(PAGE_CHUNKS as u64) as usize
    }

    /// The offset and length of each chunk of a page.
    pub(super) fn extents(&self, page: usize) -> impl Iterator<Item = (u64, usize)> + use<> {
        let size = self.size;
        let start = page as u64 * PAGE_CHUNKS as u64 * CHUNK_SIZE as u64;
        let offsets = (start..size).step_by(CHUNK_SIZE).take(PAGE_CHUNKS);
        offsets.map(move |offset| (offset, (size - offset).min(CHUNK_SIZE as u64) as usize))
    }

    fn parts(&self, page: usize, chunks: impl IntoIterator<Item = Chunk>) -> Vec<Part> {
        let parts = chunks.into_iter().zip(self.extents(page));
        parts.map(|(chunk, (offset, length))| Part { chunk, offset, length }).collect()
    }
}

impl Source<'_> {
    /// One of the file's [`File::page_count`] pages.
    pub(super) async fn page(self, workers: &Workers, file: &File, page: usize) -> Result<Fetched<Page>> {
        if file.chunks.len() as u64 == file.chunk_count() {
            let chunks = file.chunks.iter().copied().skip(page * PAGE_CHUNKS);
            return Ok(Ok(Page { index: None, parts: file.parts(page, chunks) }));
        }
        let chunk = file.chunks.get(page).copied().unwrap_or_default();
        let index = Part { chunk, offset: 0, length: file.extents(page).count() * RECORD };
        let parse = move |content: &[u8]| -> Vec<Chunk> {
            let (records, _) = content.as_chunks();
            records.iter().map(|record| Chunk::from_record(record, chunk.is_shared)).collect()
        };
        let chunks = self.fetch(workers, index, parse).await?;
        Ok(chunks.map(|chunks| Page { index: Some(index), parts: file.parts(page, chunks) }))
    }

    /// Calls `visit` with each page of these files and the number of its file, in no order.
    pub(super) async fn visit_pages(
        self,
        files: &[File],
        mut visit: impl FnMut(usize, Fetched<Page>) -> Result<()>,
    ) -> Result<()> {
        let workers = &Workers::new();
        let pages_of = |number: usize| (0..files[number].page_count()).map(move |page| (number, page));
        let read = |(number, page): (usize, usize)| async move {
            Result::Ok((number, self.page(workers, &files[number], page).await?))
        };
        let mut pages = stream::iter((0..files.len()).flat_map(pages_of)).map(read).buffer_unordered(REQUESTS);
        while let Some((number, page)) = pages.try_next().await? {
            visit(number, page)?;
        }
        Ok(())
    }
}
