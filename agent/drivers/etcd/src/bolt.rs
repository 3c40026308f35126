//! The two counters and the tree of pages in an etcd database file that no server has open.
//!
//! The file is a bbolt database: a B+ tree of buckets, each a B+ tree of keys, in the machine's byte order. Only its two meta
//! pages have checksums, so a value can be overwritten in place.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::Path;

const MAGIC: u32 = 0xED0C_DAED;
const VERSION: u32 = 2;
/// The size of a page's header, of each of its elements, and of a bucket's header.
const HEADER: u64 = 16;
const BRANCH_PAGE: u16 = 1;
const LEAF_PAGE: u16 = 2;
/// The flag of a leaf element whose value is a bucket.
const BUCKET: u32 = 1;
const LONGEST_KEY: u32 = 32_768;
/// More levels than a tree can have. It ends a cycle in a damaged file.
const DEEPEST: usize = 64;

pub(crate) struct Database {
    file: File,
    page_size: u64,
    /// The offset of the page that lists the buckets.
    root: u64,
}

/// A key in a leaf page.
struct Entry {
    key: Vec<u8>,
    /// The offset of its value.
    value: u64,
    value_length: u32,
}

fn damaged() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "it is no database file of etcd")
}

impl Database {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let file = File::options().read(true).write(true).open(path)?;
        let mut database = Self { file, page_size: 0, root: 0 };
        if database.u32_at(HEADER)? != MAGIC || database.u32_at(HEADER + 4)? != VERSION {
            return Err(damaged());
        }
        database.page_size = database.u32_at(HEADER + 8)?.into();
        let first = HEADER;
        let second = database.page_size + HEADER;
        let transaction = |meta: u64| database.u64_at(meta + 48);
        let newest = if transaction(first)? > transaction(second)? { first } else { second };
        database.root = database.page(database.u64_at(newest + 16)?)?;
        Ok(database)
    }

    /// The revision of the last change to a key, to which `etcdutl` adds its bump.
    pub(crate) fn revision(&self) -> io::Result<u64> {
        // A key of this bucket begins with a positive revision in big-endian order.
        let last = self.last_up_to(self.bucket(b"key")?, &[0xff])?;
        Ok(last.and_then(|entry| entry.key.first_chunk().copied()).map_or(0, u64::from_be_bytes))
    }

    /// The Raft index of the last log entry that the file has.
    pub(crate) fn applied_index(&self) -> io::Result<u64> {
        let Some(offset) = self.applied_index_offset()? else { return Ok(0) };
        self.read(offset).map(u64::from_be_bytes)
    }

    pub(crate) fn set_applied_index(&self, index: u64) -> io::Result<()> {
        self.file.write_all_at(&index.to_be_bytes(), self.applied_index_offset()?.ok_or_else(damaged)?)
    }

    /// Fails unless every page in use has its own number, and is a branch or a leaf.
    pub(crate) fn check_pages(&self) -> io::Result<()> {
        let mut pages = vec![self.root];
        let count = self.file.metadata()?.len().checked_div(self.page_size).ok_or_else(damaged)?;
        // Only a cycle has more pages than the file.
        for _ in 0..=count {
            let Some(page) = pages.pop() else { return Ok(()) };
            if self.u64_at(page)? != page / self.page_size {
                return Err(damaged());
            }
            pages.extend(self.children(page)?);
        }
        Err(damaged())
    }

    /// The pages below a branch, or the top pages of the buckets in a leaf.
    fn children(&self, page: u64) -> io::Result<Vec<u64>> {
        let kind = u16::from_ne_bytes(self.read(page + 8)?);
        let count = u16::from_ne_bytes(self.read(page + 10)?);
        if kind != BRANCH_PAGE && kind != LEAF_PAGE {
            return Err(damaged());
        }
        let mut children = Vec::new();
        for element in (1..=u64::from(count)).map(|number| page + number * HEADER) {
            if kind == BRANCH_PAGE {
                children.push(self.page(self.u64_at(element + 8)?)?);
            } else if self.u32_at(element)? & BUCKET != 0 {
                let (_, header) = self.key_of(element, element + 4)?;
                match self.u64_at(header)? {
                    0 => {}
                    number => children.push(self.page(number)?),
                }
            }
        }
        Ok(children)
    }

    fn applied_index_offset(&self) -> io::Result<Option<u64>> {
        let entry = self.find(self.bucket(b"meta")?, b"consistent_index")?;
        Ok(entry.filter(|entry| entry.value_length == 8).map(|entry| entry.value))
    }

    /// The offset of a bucket's top page. That of a small bucket follows its header.
    fn bucket(&self, name: &[u8]) -> io::Result<u64> {
        let header = self.find(self.root, name)?.ok_or_else(damaged)?.value;
        match self.u64_at(header)? {
            0 => Ok(header + HEADER),
            number => self.page(number),
        }
    }

    fn find(&self, page: u64, key: &[u8]) -> io::Result<Option<Entry>> {
        Ok(self.last_up_to(page, key)?.filter(|entry| entry.key == key))
    }

    /// The last entry below this page whose key is not after `limit`.
    fn last_up_to(&self, mut page: u64, limit: &[u8]) -> io::Result<Option<Entry>> {
        for _ in 0..DEEPEST {
            let kind = u16::from_ne_bytes(self.read(page + 8)?);
            let count = u16::from_ne_bytes(self.read(page + 10)?);
            let mut child = None;
            for element in (1..=u64::from(count)).rev().map(|number| page + number * HEADER) {
                if kind == LEAF_PAGE {
                    let (key, value) = self.key_of(element, element + 4)?;
                    if key.as_slice() <= limit {
                        return Ok(Some(Entry { key, value, value_length: self.u32_at(element + 12)? }));
                    }
                } else if kind != BRANCH_PAGE {
                    return Err(damaged());
                } else if self.key_of(element, element)?.0.as_slice() <= limit {
                    child = Some(self.u64_at(element + 8)?);
                    break;
                }
            }
            let Some(child) = child else { return Ok(None) };
            page = self.page(child)?;
        }
        Err(damaged())
    }

    /// An element's key, and the offset after it. At `fields` are the key's distance from the element, and its length.
    fn key_of(&self, element: u64, fields: u64) -> io::Result<(Vec<u8>, u64)> {
        let start = element + u64::from(self.u32_at(fields)?);
        let length = self.u32_at(fields + 4)?;
        if length > LONGEST_KEY {
            return Err(damaged());
        }
        let mut key = vec![0; length as usize];
        self.file.read_exact_at(&mut key, start)?;
        Ok((key, start + u64::from(length)))
    }

    /// The offset of the page with this number.
    fn page(&self, number: u64) -> io::Result<u64> {
        let length = self.file.metadata()?.len();
        number.checked_mul(self.page_size).filter(|offset| *offset < length).ok_or_else(damaged)
    }

    fn u32_at(&self, offset: u64) -> io::Result<u32> {
        self.read(offset).map(u32::from_ne_bytes)
    }

    fn u64_at(&self, offset: u64) -> io::Result<u64> {
        self.read(offset).map(u64::from_ne_bytes)
    }

    fn read<const N: usize>(&self, offset: u64) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.file.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    }
}
