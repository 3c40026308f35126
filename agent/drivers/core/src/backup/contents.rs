//! Reads a few files of a backup without writing them anywhere.

use super::codec::Workers;
use super::format::File;
use super::single::only_member;
use super::unpack::Grouped;
use super::{Backup, Repository, Result};

/// A part of a file.
pub struct FilePart<'a> {
    /// The file's path in the backup.
    pub path: &'a str,
    /// The size of the whole file.
    pub size: u64,
    /// Where the part begins, which is a multiple of 4 MiB.
    pub offset: u64,
    /// Its content.
    pub bytes: &'a [u8],
}

impl Repository {
    /// Shows `visit` the wanted files of a backup's one member, each from its start to its end.
    ///
    /// Small files that share a pack come first. The others follow in the order of their paths.
    ///
    /// # Errors
    /// If a chunk is missing or corrupt, or the destination fails.
    pub async fn visit_files(
        &self,
        backup: &Backup,
        is_wanted: impl Fn(&str) -> bool,
        mut visit: impl FnMut(FilePart<'_>),
    ) -> Result<()> {
        let (host, _) = only_member(&backup.marker)?;
        let source = self.source(backup, host)?;
        let mut files: Vec<File> = Vec::new();
        let mut sections = source.sections(self.file_list(backup, host).await?.sections);
        while let Some(loaded) = sections.next_intact().await? {
            files.extend(loaded.section.into_files().into_iter().filter(|file| is_wanted(&file.path)));
        }
        files.sort_by(|a, b| a.path.cmp(&b.path));

        let workers = &Workers::new();
        let grouped = Grouped::new(&files);
        for packed in grouped.packs.values() {
            let pack = source.fetch(workers, packed.pack, <[u8]>::to_vec).await?;
            let pack = pack.map_err(|damaged| source.corrupt(packed.files[0], damaged))?;
            for file in &packed.files {
                let start = file.chunks.first().and_then(|chunk| chunk.slice).map_or(0, |slice| slice.offset as usize);
                let bytes = pack.get(start..start + file.size as usize).unwrap_or_default();
                visit(FilePart { path: &file.path, size: file.size, offset: 0, bytes });
            }
        }
        for file in grouped.chunked {
            let corrupt = |damaged| source.corrupt(file, damaged);
            for page in 0..file.page_count() {
                for part in source.page(workers, file, page).await?.map_err(corrupt)?.parts {
                    let bytes = source.fetch(workers, part, <[u8]>::to_vec).await?.map_err(corrupt)?;
                    visit(FilePart { path: &file.path, size: file.size, offset: part.offset, bytes: &bytes });
                }
            }
        }
        Ok(())
    }
}
