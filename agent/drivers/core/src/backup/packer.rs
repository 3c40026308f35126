//! Writes format 3: divides files into sections, and puts the small ones into packs.
//!
//! Readers depend on none of the numbers here.

use super::codec::Codec;
use super::file_list::Unread;
use super::format::{CHUNK_SIZE, File};
use super::keys::Cipher;
use super::meter::{REQUESTS, SECTIONS_IN_TRANSFER};
use super::reuse::TRUSTED_FROM;
use super::section::{LARGEST_SECTION, Pack, PackedFile, Section, SectionRef};
use super::uploader::{Content, Inspector, Reuse, Uploader, open};
use super::{Result, io_failure};
use crate::volume::OwnedVolume;
use futures_util::{StreamExt, TryStreamExt, stream};
use protocol::backup::Failure;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::Arc;

const FEWEST_IN_SECTION: usize = 1024;
const MOST_IN_SECTION: usize = 4096;
const MOST_PATH_BYTES: usize = 512 << 10;
/// One of this many paths ends a section.
const BOUNDARY_EVERY: u16 = 1024;
/// A pack with a larger share of changed or deleted files is replaced.
const MOST_UNUSED_PERCENT: u64 = 25;
/// So is one with any such file after this many backups, so that deleted data leaves the destination.
const PARTLY_USED_GENERATIONS: u32 = 7;
/// Each backup may add a small pack to a section's directory. More than this many are merged.
const MOST_SMALL_PACKS: usize = 4;

/// A file to store.
pub(super) struct Input {
    /// Its entry, without chunks.
    pub(super) file: File,
    pub(super) source: PathBuf,
    /// Whether it may shrink or vanish.
    pub(super) is_changing: bool,
}

impl Input {
    fn content(&self) -> Content<'_> {
        if self.is_changing { Content::Changing(&self.source) } else { Content::Fixed(&self.source) }
    }
}

/// The files of one section, sorted by path, as the threads read them.
struct Batch {
    inputs: Vec<Input>,
    volume: OwnedVolume,
    inspector: Option<Inspector>,
}

impl Batch {
    fn find(&self, path: &str, size: u64) -> Option<&Input> {
        let index = self.inputs.binary_search_by(|input| input.file.path.as_str().cmp(path)).ok()?;
        self.inputs.get(index).filter(|input| input.file.size == size)
    }

    /// Fills `content` from a file, and returns its hash.
    fn read(&self, input: &Input, cipher: Cipher<'_>, content: &mut [u8]) -> Result<String> {
        let failed = &io_failure("read", &input.source);
        open(self.volume.volume(), input.content(), 0, content.len())
            .map_err(failed)?
            .read_exact(content)
            .map_err(failed)?;
        if let Some(inspect) = &self.inspector {
            inspect(&input.file.path, 0, content);
        }
        Ok(hex::encode(cipher.hash(content)))
    }

    /// Divides the small files that these packs lack into new ones, as indices.
    ///
    /// A pack stays within one directory, so that its damage does not reach a database in another.
    fn plan_packs(&self, kept: &[Pack]) -> Vec<Vec<usize>> {
        let packed: BTreeSet<&String> = kept.iter().flat_map(|pack| &pack.files).map(|file| &file.path).collect();
        let mut plans = Vec::new();
        let mut open: BTreeMap<&str, (Vec<usize>, u64)> = BTreeMap::new();
        for (index, Input { file, .. }) in self.inputs.iter().enumerate() {
            if !(1..TRUSTED_FROM).contains(&file.size) || packed.contains(&file.path) {
                continue;
            }
            let (plan, bytes) = open.entry(directory_of(&file.path)).or_default();
            if *bytes + file.size > CHUNK_SIZE as u64 {
                plans.push(std::mem::take(plan));
                *bytes = 0;
            }
            plan.push(index);
            *bytes += file.size;
        }
        plans.extend(open.into_values().map(|(plan, _)| plan));
        plans
    }
}

impl Uploader<'_> {
    /// Stores files with their sections. Reuse is cheapest if they are sorted by path.
    pub(super) async fn store_packed(&mut self, mut inputs: impl Iterator<Item = Result<Input>>) -> Result<()> {
        let this = &*self;
        let batches = std::iter::from_fn(|| next_batch(&mut inputs, this.encoder.key.cipher()).transpose());
        let stores = stream::iter(batches).map_ok(|inputs| this.store_batch(inputs));
        let mut sections: Vec<SectionRef> = stores.try_buffer_unordered(SECTIONS_IN_TRANSFER).try_collect().await?;
        sections.sort_by(|a, b| a.first.cmp(&b.first));
        self.sections.extend(sections);
        Ok(())
    }

    /// Adds sections for files that have their chunks.
    pub(super) async fn list_in_sections(&mut self, files: &[File]) -> Result<()> {
        for files in files.chunks(FEWEST_IN_SECTION) {
            let reference = self.store_section(Section { files: files.to_vec(), ..Section::default() }).await?;
            self.sections.push(reference);
        }
        Ok(())
    }

    async fn store_batch(&self, mut inputs: Vec<Input>) -> Result<SectionRef> {
        inputs.sort_by(|a, b| a.file.path.cmp(&b.file.path));
        let volume = OwnedVolume::of(self.volume);
        let batch = Arc::new(Batch { inputs, volume, inspector: self.inspector.clone() });
        let Section { files, packs, .. } = self.earlier_entries(&batch).await?;
        let (files, packs) = tokio::try_join!(self.store_large(&batch, files), self.store_small(&batch, packs))?;
        let empty = batch.inputs.iter().filter(|input| input.file.size == 0);
        let empty = empty.map(|input| input.file.path.clone()).collect();
        drop(batch);
        self.store_section(Section { files, packs, empty }).await
    }

    async fn store_section(&self, section: Section) -> Result<SectionRef> {
        let first = section.paths().min().cloned().unwrap_or_default();
        let last = section.paths().max().cloned().unwrap_or_default();
        let json = serde_json::to_vec(&section).map_err(Failure::permanent)?;
        drop(section);
        let length = json.len();
        if length > LARGEST_SECTION {
            return Err(Failure::permanent(format!("the paths from {first} to {last} are too long: shorten them")));
        }
        Ok(SectionRef { chunk: self.store_list(json, Reuse::Never).await?, length, first, last })
    }

    /// The previous backup's intact entries for the files that still have their size.
    async fn earlier_entries(&self, batch: &Batch) -> Result<Section> {
        let mut earlier = Section::default();
        let (Some(first), Some(last)) = (batch.inputs.first(), batch.inputs.last()) else { return Ok(earlier) };
        let overlaps = |section: &&SectionRef| section.first <= last.file.path && section.last >= first.file.path;
        let unread = self.previous.sections.iter().filter(overlaps).cloned().map(Unread::Stored);
        let mut sections = self.source().sections(unread.collect());
        while let Some(loaded) = sections.next().await? {
            // Its files are then uploaded again.
            let Ok(loaded) = loaded else { continue };
            let is_useful = |file: &File| self.previous.trusts(file) && batch.find(&file.path, file.size).is_some();
            earlier.files.extend(loaded.section.files.into_iter().filter(is_useful));
            for mut pack in loaded.section.packs {
                pack.files.retain(|file| batch.find(&file.path, file.size.into()).is_some());
                let is_intact = self.encoder.reusable().get(pack.chunk)?.is_some();
                if is_intact && is_worth_keeping(&pack, self.encoder.generation) {
                    earlier.packs.push(pack);
                }
            }
        }
        Ok(earlier)
    }

    async fn store_large(&self, batch: &Batch, earlier: Vec<File>) -> Result<Vec<File>> {
        let earlier: BTreeMap<&String, &File> = earlier.iter().map(|file| (&file.path, file)).collect();
        let mut large = Vec::new();
        for input in batch.inputs.iter().filter(|input| input.file.size >= TRUSTED_FROM) {
            let mut file = input.file.clone();
            let old = earlier.get(&file.path).copied().or_else(|| self.previous.files.get(&file.path));
            if let Some(old) = old.filter(|old| file.is_unchanged_since(old)) {
                file.chunks.clone_from(&old.chunks);
                self.meter.advance(file.size);
            }
            large.push((file, input.content()));
        }
        let changed = large.iter_mut().filter(|(file, _)| file.chunks.is_empty());
        self.store(changed.map(|(file, content)| (file, *content))).await?;
        Ok(large.into_iter().map(|(file, _)| file).collect())
    }

    async fn store_small(&self, batch: &Arc<Batch>, earlier: Vec<Pack>) -> Result<Vec<Pack>> {
        let comparisons = stream::iter(earlier).map(|pack| self.without_changed_files(batch, pack));
        let mut packs: Vec<Pack> = comparisons.buffer_unordered(REQUESTS).try_collect().await?;
        packs.retain(|pack| is_worth_keeping(pack, self.encoder.generation));
        if !batch.plan_packs(&packs).is_empty() {
            drop_fragments(&mut packs);
        }
        self.meter.advance(packs.iter().map(Pack::used_bytes).sum());

        let stores = stream::iter(batch.plan_packs(&packs)).map(|plan| self.store_pack(batch, plan));
        let added: Vec<Pack> = stores.buffer_unordered(REQUESTS).try_collect().await?;
        packs.extend(added);
        // In a fixed order, another attempt replaces the section instead of adding one.
        packs.sort_by(|a, b| first_path(a).cmp(first_path(b)));
        Ok(packs)
    }

    /// Compares content, because a database may rewrite a small file without changing its time.
    async fn without_changed_files(&self, batch: &Arc<Batch>, mut pack: Pack) -> Result<Pack> {
        let batch = Arc::clone(batch);
        let encoder = Arc::clone(&self.encoder);
        let compare = move |codec: &mut Codec| -> Result<Pack> {
            for file in std::mem::take(&mut pack.files) {
                let Some(input) = batch.find(&file.path, file.size.into()) else { continue };
                if batch.read(input, encoder.key.cipher(), codec.content(file.size as usize))? == file.hash {
                    pack.files.push(file);
                }
            }
            Ok(pack)
        };
        self.workers.run(compare).await?
    }

    async fn store_pack(&self, batch: &Arc<Batch>, plan: Vec<usize>) -> Result<Pack> {
        let bytes: usize = plan.iter().map(|index| batch.inputs[*index].file.size as usize).sum();
        let length = NonZeroU32::try_from(bytes as u32).map_err(Failure::permanent)?;
        let memory = self.meter.reserve(bytes).await?;
        let batch = Arc::clone(batch);
        let encoder = Arc::clone(&self.encoder);
        let encode = move |codec: &mut Codec| {
            let content = codec.content(bytes);
            let mut files = Vec::with_capacity(plan.len());
            let mut offset = 0_u32;
            for input in plan.iter().map(|index| &batch.inputs[*index]) {
                let size = input.file.size as u32;
                let hash = batch.read(input, encoder.key.cipher(), &mut content[offset as usize..][..size as usize])?;
                files.push(PackedFile { path: input.file.path.clone(), offset, size, hash });
                offset += size;
            }
            Result::Ok((files, encoder.encode(codec, bytes, Reuse::Any)?))
        };
        let (files, encoded) = self.workers.run(encode).await??;
        let chunk = self.send_data(encoded, bytes, memory).await?;
        Ok(Pack { chunk, length, files })
    }
}

/// The files of the next section. Their names decide where it ends, so a new file does not shift all later sections.
fn next_batch(inputs: &mut impl Iterator<Item = Result<Input>>, cipher: Cipher<'_>) -> Result<Option<Vec<Input>>> {
    let is_boundary = |path: &str| {
        let [high, low, ..] = cipher.hash(path.as_bytes());
        u16::from_be_bytes([high, low]).is_multiple_of(BOUNDARY_EVERY)
    };
    let mut batch = Vec::new();
    let mut path_bytes = 0;
    for input in inputs {
        let input = input?;
        path_bytes += input.file.path.len();
        let is_last = batch.len() >= FEWEST_IN_SECTION && is_boundary(&input.file.path);
        batch.push(input);
        if is_last || batch.len() == MOST_IN_SECTION || path_bytes >= MOST_PATH_BYTES {
            break;
        }
    }
    Ok((!batch.is_empty()).then_some(batch))
}

fn is_worth_keeping(pack: &Pack, generation: u32) -> bool {
    let length = u64::from(pack.length.get());
    let unused = length.saturating_sub(pack.used_bytes());
    let is_recent = generation.saturating_sub(pack.chunk.generation) <= PARTLY_USED_GENERATIONS;
    unused == 0 || (is_recent && unused * 100 <= length * MOST_UNUSED_PERCENT)
}

/// Removes the small packs of each directory that has too many, so that their files are packed together.
fn drop_fragments(packs: &mut Vec<Pack>) {
    let is_small = |pack: &Pack| pack.part().length < CHUNK_SIZE / 4;
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for pack in packs.iter().filter(|pack| is_small(pack)) {
        *counts.entry(directory_of(first_path(pack)).to_owned()).or_default() += 1;
    }
    packs.retain(|pack| !is_small(pack) || counts.get(directory_of(first_path(pack))) <= Some(&MOST_SMALL_PACKS));
}

fn first_path(pack: &Pack) -> &str {
    pack.files.first().map_or("", |file| &file.path)
}

fn directory_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(directory, _)| directory)
}
