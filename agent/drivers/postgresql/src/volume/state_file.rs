//! A small file that is rewritten in place, so that an election can go on while the disk is full.
//!
//! It has two blocks, each with a SHA-256 in hexadecimal, a space, JSON, and spaces up to its end. The first valid block counts.
//! A write goes to the other block first, so a power cut leaves the old or the new value, and afterwards both have the new one.

use driver_core::volume::{ORDINARY, Volume, if_found};
use ring::digest::{SHA256, digest};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::Path;

const BLOCK: usize = 4096;
const SIZE: u64 = 2 * BLOCK as u64;

/// `NotFound` if the file is missing, and `InvalidData` if it is damaged.
pub(super) fn read<T: DeserializeOwned>(volume: Volume<'_>, path: &Path) -> io::Result<T> {
    let bytes = volume.read(path, SIZE)?;
    let damaged = || io::Error::new(ErrorKind::InvalidData, format!("{} is damaged", path.display()));
    serde_json::from_str(bytes.chunks(BLOCK).find_map(content).ok_or_else(damaged)?).map_err(|_| damaged())
}

/// Creates the file, or replaces one of any content.
pub(super) fn create(volume: Volume<'_>, path: &Path, value: &impl Serialize) -> io::Result<()> {
    volume.replace(path, &block(value)?.repeat(2), ORDINARY)
}

/// Changes the value durably. A file that has vanished is not created again.
pub(super) fn update(volume: Volume<'_>, path: &Path, value: &impl Serialize) -> io::Result<()> {
    let new = block(value)?;
    let file = volume.open_writable(path)?;
    let mut first = vec![0; BLOCK];
    file.read_exact_at(&mut first, 0)?;
    let offsets = if content(&first).is_some() { [BLOCK as u64, 0] } else { [0, BLOCK as u64] };
    for offset in offsets {
        file.write_all_at(&new, offset)?;
        file.sync_data()?;
    }
    Ok(())
}

/// Turns the errors for a missing or damaged file into `None`.
pub(super) fn if_whole<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::FileTooLarge) => Ok(None),
        other => if_found(other),
    }
}

fn block(value: &impl Serialize) -> io::Result<Vec<u8>> {
    let json = serde_json::to_string(value)?;
    let mut block = format!("{} {json}", checksum(&json)).into_bytes();
    if block.len() >= BLOCK {
        return Err(io::Error::other("the state does not fit its file"));
    }
    block.resize(BLOCK - 1, b' ');
    block.push(b'\n');
    Ok(block)
}

fn content(block: &[u8]) -> Option<&str> {
    let (stated, json) = str::from_utf8(block).ok()?.trim_end().split_once(' ')?;
    if stated == checksum(json) { Some(json) } else { None }
}

fn checksum(json: &str) -> String {
    hex::encode(digest(&SHA256, json.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use std::fs;
    use std::os::unix::fs::MetadataExt;

    #[test]
    fn either_block_holds_the_last_value() {
        let pod = Pod::new();
        let volume = Volume::new(&pod.volume);
        let path = pod.at("state");
        create(volume, &path, &0).unwrap();
        let inode = fs::metadata(&path).unwrap().ino();
        let damage = |offset| volume.open_writable(&path).unwrap().write_all_at(b"torn", offset).unwrap();
        for (value, offset) in [(1_u32, 0), (2, BLOCK as u64), (3, 0)] {
            update(volume, &path, &value).unwrap();
            damage(offset);
            assert_eq!(read::<u32>(volume, &path).unwrap(), value);
        }
        assert_eq!(fs::metadata(&path).unwrap().ino(), inode);
        damage(BLOCK as u64);
        assert_eq!(if_whole(read::<u32>(volume, &path)).unwrap(), None);
    }
}
