//! Overwrites the replication account's password in a backup's copy.
//!
//! The server keeps it in `mysql.slave_master_info` in clear text, and every clone has that table. A password that is given to
//! `START GROUP_REPLICATION` instead is not stored, but cannot change while the member is in its group. Deleting the row would
//! leave the text in its page, and in the undo and redo logs. A restored member sets its own password before it joins a group.

use super::files::{self, DICTIONARY};
use crate::volume::Files;
use crc_fast::CrcAlgorithm;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Every value of `innodb_page_size`.
const PAGE_SIZES: [usize; 5] = [4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10];
/// A multiple of each.
const CHUNK: usize = 1 << 20;
const REDO_DIRECTORY: &str = "#innodb_redo/";
const REDO_BLOCK: usize = 512;
const REDO_HEADER: usize = 12;
const CHECKSUM: usize = 4;
const FILLER: u8 = b'*';

/// Overwrites `password` in the system's files below `data`, on which no server has started.
pub(super) fn remove_password(files: &Files, data: &Path, password: &str) -> io::Result<()> {
    for (name, path) in files::list(files, data)?.files {
        let is_redo = name.starts_with(REDO_DIRECTORY);
        let is_undo = (name.starts_with("undo_") && !name.contains('/')) || name.ends_with(".ibu");
        if is_redo || is_undo || name == DICTIONARY {
            let redact = if is_redo { redact_redo } else { redact_pages };
            rewrite(&files.volume().open_writable(&path)?, |chunk| redact(chunk, password.as_bytes()))?;
        }
    }
    Ok(())
}

/// Writes back the chunks that `change` has changed. They overlap by the largest page, because a redo record spans blocks.
fn rewrite(file: &File, change: impl Fn(&mut [u8]) -> bool) -> io::Result<()> {
    let length = file.metadata()?.len();
    let overlap = PAGE_SIZES[PAGE_SIZES.len() - 1];
    let mut buffer = vec![0; CHUNK + overlap];
    for offset in (0..length).step_by(CHUNK) {
        let size = usize::try_from(length - offset).unwrap_or(usize::MAX).min(buffer.len());
        let chunk = &mut buffer[..size];
        file.read_exact_at(chunk, offset)?;
        if change(chunk) {
            file.write_all_at(chunk, offset)?;
            file.sync_data()?;
        }
    }
    Ok(())
}

fn crc32c(bytes: &[u8]) -> u32 {
    u32::try_from(crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, bytes)).unwrap_or_default()
}

/// As `buf_calc_page_crc32`. The header and the trailer both start with it.
fn page_checksum(page: &[u8]) -> [u8; CHECKSUM] {
    (crc32c(&page[4..26]) ^ crc32c(&page[38..page.len() - 8])).to_be_bytes()
}

fn redo_checksum(block: &[u8]) -> [u8; CHECKSUM] {
    crc32c(&block[..REDO_BLOCK - CHECKSUM]).to_be_bytes()
}

fn positions(bytes: &[u8], text: &[u8]) -> Vec<usize> {
    memchr::memmem::find_iter(bytes, text).collect()
}

/// Changes only a page whose checksum was right, so that no damage is hidden and none is done.
fn redact_pages(chunk: &mut [u8], password: &[u8]) -> bool {
    let mut has_changed = false;
    for found in positions(chunk, password) {
        let mut candidates = PAGE_SIZES.iter().map(|size| found - found % size..found - found % size + size);
        let is_intact = |page: &[u8]| page.starts_with(&page_checksum(page));
        let Some(range) = candidates.find(|range| chunk.get(range.clone()).is_some_and(is_intact)) else {
            tracing::warn!("the backup keeps the replication password, because its page has no CRC-32C checksum");
            continue;
        };
        chunk[found..found + password.len()].fill(FILLER);
        let page = &mut chunk[range];
        let checksum = page_checksum(page);
        let trailer = page.len() - 8;
        page[..CHECKSUM].copy_from_slice(&checksum);
        page[trailer..trailer + CHECKSUM].copy_from_slice(&checksum);
        has_changed = true;
    }
    has_changed
}

/// Searches the records without the blocks' headers and checksums, which may interrupt the password.
fn redact_redo(chunk: &mut [u8], password: &[u8]) -> bool {
    const PAYLOAD: usize = REDO_BLOCK - REDO_HEADER - CHECKSUM;
    let (blocks, _) = chunk.as_chunks_mut::<REDO_BLOCK>();
    let mut records = Vec::with_capacity(blocks.len() * PAYLOAD);
    for block in blocks.iter() {
        records.extend_from_slice(&block[REDO_HEADER..REDO_HEADER + PAYLOAD]);
    }
    let found = positions(&records, password);
    for index in found.iter().flat_map(|start| *start..start + password.len()) {
        let block = &mut blocks[index / PAYLOAD];
        let was_intact = block.ends_with(&redo_checksum(block));
        block[REDO_HEADER + index % PAYLOAD] = FILLER;
        if was_intact {
            let checksum = redo_checksum(block);
            block[REDO_BLOCK - CHECKSUM..].copy_from_slice(&checksum);
        }
    }
    !found.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSWORD: &[u8] = b"Pm1-0123456789abcdef0123456789ab";
    const PAGE: usize = 16 << 10;

    fn two_pages() -> Vec<u8> {
        let mut pages = vec![7; 2 * PAGE];
        pages[PAGE + 9000..][..PASSWORD.len()].copy_from_slice(PASSWORD);
        let checksum = page_checksum(&pages[PAGE..]);
        pages[PAGE..][..CHECKSUM].copy_from_slice(&checksum);
        pages
    }

    #[test]
    fn page_loses_the_password_and_stays_valid() {
        let mut pages = two_pages();
        assert!(redact_pages(&mut pages, PASSWORD));
        assert!(positions(&pages, b"Pm1-").is_empty());
        assert!(pages[PAGE..].starts_with(&page_checksum(&pages[PAGE..])));
        assert_eq!(pages[..PAGE], [7; PAGE]);
    }

    #[test]
    fn damaged_page_gets_no_valid_checksum() {
        let mut pages = two_pages();
        pages[PAGE + 100] = 0;
        let before = pages.clone();
        assert!(!redact_pages(&mut pages, PASSWORD));
        assert_eq!(pages, before);
    }

    #[test]
    fn password_is_found_across_two_redo_blocks() {
        let mut log = vec![7; 2 * REDO_BLOCK];
        log[REDO_BLOCK - CHECKSUM - 10..][..10].copy_from_slice(&PASSWORD[..10]);
        log[REDO_BLOCK + REDO_HEADER..][..22].copy_from_slice(&PASSWORD[10..]);
        for block in log.chunks_mut(REDO_BLOCK) {
            let checksum = redo_checksum(block);
            block[REDO_BLOCK - CHECKSUM..].copy_from_slice(&checksum);
        }
        assert!(redact_redo(&mut log, PASSWORD));
        assert!(positions(&log, b"Pm1-").is_empty() && positions(&log, b"6789ab").is_empty());
        assert!(log.chunks(REDO_BLOCK).all(|block| block.ends_with(&redo_checksum(block))));
    }
}
