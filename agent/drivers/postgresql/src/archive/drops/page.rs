//! The tuples in a heap page, and the page in an image. `bufpage.h` and `htup_details.h` define the layout.

use super::record::{COMPRESSION, Fields, Image};
use crate::archive::records::field;
use std::collections::BTreeSet;

pub(super) const PAGE_SIZE: usize = 8192;
const PAGE_HEADER: usize = 24;
/// The state of a line pointer that has a tuple.
const NORMAL: u32 = 1;

const PGLZ: u8 = 0x04;
const LZ4: u8 = 0x08;
const ZSTD: u8 = 0x10;

const XMAX_ONLY_LOCKS: u16 = 0x0080;
const XMIN_STATE: u16 = 0x0300;
const XMIN_ABORTED: u16 = 0x0200;
const XMAX_ABORTED: u16 = 0x0800;

/// A version of a row.
pub(super) struct Tuple<'a> {
    /// Its number in the page.
    pub(super) item: u16,
    /// Its columns.
    pub(super) data: &'a [u8],
    /// False if its header says that it was replaced, deleted or rolled back.
    pub(super) seems_current: bool,
}

/// The changes of the `uncommitted` transactions do not count. A header shows a rollback only once a query has read the row.
pub(super) fn tuples<'a>(page: &'a [u8], uncommitted: &BTreeSet<u32>) -> impl Iterator<Item = Tuple<'a>> {
    let lower = usize::from(u16::from_ne_bytes(field(page, 12)));
    let (pointers, _) = page.get(PAGE_HEADER..lower).unwrap_or_default().as_chunks::<4>();
    pointers.iter().zip(1..).filter_map(move |(pointer, item)| {
        let pointer = u32::from_ne_bytes(*pointer);
        if (pointer >> 15) & 3 != NORMAL {
            return None;
        }
        let tuple = page.get((pointer & 0x7FFF) as usize..)?.get(..(pointer >> 17) as usize)?;
        let mask = u16::from_ne_bytes(field(tuple, 20));
        let creator = u32::from_ne_bytes(field(tuple, 0));
        let replacer = u32::from_ne_bytes(field(tuple, 4));
        let is_replaced =
            replacer != 0 && mask & (XMAX_ABORTED | XMAX_ONLY_LOCKS) == 0 && !uncommitted.contains(&replacer);
        let seems_current = !is_replaced && mask & XMIN_STATE != XMIN_ABORTED && !uncommitted.contains(&creator);
        Some(Tuple { item, data: tuple.get(usize::from(*tuple.get(22)?)..)?, seems_current })
    })
}

/// The whole page. `None` if the image is invalid.
pub(super) fn expand(image: Image<'_>) -> Option<Vec<u8>> {
    let mut page = match image.flags & COMPRESSION {
        0 => image.bytes.to_vec(),
        PGLZ => expand_pglz(image.bytes)?,
        LZ4 => lz4_flex::block::decompress(image.bytes, PAGE_SIZE).ok()?,
        ZSTD => zstd::bulk::decompress(image.bytes, PAGE_SIZE).ok()?,
        _ => return None,
    };
    let after_hole = page.get(image.hole..)?.to_vec();
    page.truncate(image.hole);
    page.resize(PAGE_SIZE.checked_sub(after_hole.len())?, 0);
    page.extend(after_hole);
    Some(page)
}

/// Each bit of a control byte says whether a literal byte follows, or the length and distance of earlier output.
fn expand_pglz(compressed: &[u8]) -> Option<Vec<u8>> {
    let mut input = Fields(compressed);
    let mut output = Vec::with_capacity(PAGE_SIZE);
    while let Some(control) = input.u8() {
        for bit in 0..8 {
            let Some(first) = input.u8() else { break };
            if (control >> bit) & 1 == 0 {
                output.push(first);
                continue;
            }
            let distance = (usize::from(first & 0xF0) << 4) | usize::from(input.u8()?);
            let mut length = usize::from(first & 0x0F) + 3;
            if length == 18 {
                length += usize::from(input.u8()?);
            }
            for _ in 0..length {
                output.push(*output.get(output.len().checked_sub(distance)?)?);
            }
        }
        if output.len() > PAGE_SIZE {
            return None;
        }
    }
    Some(output)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pglz_repeats_earlier_output_and_refuses_what_is_not_there() {
        assert_eq!(expand_pglz(&[0b100, b'a', b'b', 0x02, 0x02, b'c']).unwrap(), b"abababac");
        assert_eq!(expand_pglz(&[0b10, b'a', 0x0F, 0x01, 0x02]).unwrap(), [b'a'; 21]);
        assert_eq!(expand_pglz(&[0b10, b'a', 0x00, 0x02]), None);
    }

    #[test]
    fn hole_of_an_image_is_filled_with_zeros() {
        let page = expand(Image { bytes: b"abcd", hole: 1, flags: 0 }).unwrap();
        assert_eq!((page.len(), &page[..2], &page[PAGE_SIZE - 4..]), (PAGE_SIZE, &b"a\0"[..], &b"\0bcd"[..]));
    }
}
