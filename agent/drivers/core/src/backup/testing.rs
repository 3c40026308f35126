//! For tests and the fuzzer: the decoders of a backup's lists, and a writer of format 1, which pilots only read.
//!
//! The decoders take the JSON that is left after decryption and decompression.

use super::chunk::Chunk;
use super::file_list::StoredManifest;
use super::format::{CHUNK_SIZE, File, Manifest};
use super::section::Section;
use super::upload::stamp;
use super::{Repository, Result, Target, io_failure};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The files of a valid section, and the JSON that a pilot would write for it.
pub fn decode_section(json: &[u8]) -> Option<(Vec<File>, Vec<u8>)> {
    let section = Section::parse(json)?;
    let written = serde_json::to_vec(&section).ok()?;
    Some((section.into_files(), written))
}

/// The format of a valid manifest, and the bytes that a reader would allocate for each of its sections.
pub fn decode_manifest(json: &[u8]) -> Option<(u32, Vec<usize>)> {
    let manifest: StoredManifest = serde_json::from_slice(json).ok()?;
    let (_, list) = manifest.split()?;
    let sections = list.sections.iter().filter_map(|section| section.stored());
    Some((list.format, sections.map(|section| section.length).collect()))
}

/// Uploads files as 0.1.0 did, except that it reuses no chunk: uncompressed, in the member's folder, and each in the manifest.
pub async fn upload_format_1(
    repository: &Repository,
    Target { home, name, host }: Target<'_>,
    mut manifest: Manifest,
    sources: &BTreeMap<String, PathBuf>,
) -> Result<()> {
    let cipher = repository.keys.current();
    manifest.generation = repository.list(home).await?.pop().map_or(0, |newest| newest.marker.generation) + 1;
    for (path, source) in sources {
        let metadata = source.metadata().map_err(io_failure("inspect", source))?;
        let mut chunks = Vec::new();
        for content in std::fs::read(source).map_err(io_failure("read", source))?.chunks(CHUNK_SIZE) {
            let chunk = Chunk { hash: cipher.hash(content), generation: manifest.generation, ..Chunk::default() };
            repository.store.put(&chunk.key(home, host), cipher.encrypt(&chunk.hash, content.to_vec())?).await?;
            chunks.push(chunk);
        }
        manifest.files.push(File { path: path.clone(), size: metadata.len(), stamp: stamp(&metadata), chunks });
    }
    repository.write_manifest(home, name, host, &manifest).await
}
