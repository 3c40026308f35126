//! Compares the components of an SSTable that have no checksum with its `Data.db`, which has one.
//!
//! Cassandra imports and streams an SSTable with a changed index, summary or Bloom filter. Reads then miss rows, and a repair
//! can copy wrong ones to the other replicas.

mod data;
mod filter;
mod index;
mod input;
mod murmur;
mod summary;

use driver_core::backup::{Result, io_failure};
use driver_core::volume::{Volume, if_found};
use protocol::backup::Failure;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;

/// The versions of the `big` format whose layout is known.
const VERSIONS: [&str; 3] = ["na-", "nb-", "oa-"];
const SUMMARY: &str = "Summary.db";
const FILTER: &str = "Filter.db";

/// What the comparison has shown.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Cassandra can load the SSTable without these damaged components, which it builds again from the index.
    UsableWithout(Vec<&'static str>),
    /// It must not be loaded, for this reason.
    Damaged(String),
}

const USABLE: Verdict = Verdict::UsableWithout(Vec::new());

/// Checks the SSTable whose components have this path before their last hyphen. Other formats are taken as usable.
pub(super) async fn check(volume: Volume<'_>, sstable: &Path) -> Result<Verdict> {
    let name = sstable.file_name().unwrap_or_default().to_string_lossy();
    if !name.ends_with("-big") || !VERSIONS.iter().any(|version| name.starts_with(version)) {
        return Ok(USABLE);
    }
    let open = |component: &str| {
        let path = sstable.with_file_name(format!("{name}-{component}"));
        if_found(volume.open(&path)).map_err(io_failure("read", &path))
    };
    let (Some(index), Some(data)) = (open("Index.db")?, open("Data.db")?) else { return Ok(USABLE) };
    let components = Components {
        index,
        data,
        compression: open("CompressionInfo.db")?,
        summary: open(SUMMARY)?,
        filter: open(FILTER)?,
    };
    let verdict = tokio::task::spawn_blocking(move || components.judge()).await.map_err(Failure::transient)?;
    verdict.map_err(io_failure("read", sstable))
}

struct Components {
    index: File,
    data: File,
    compression: Option<File>,
    summary: Option<File>,
    filter: Option<File>,
}

impl Components {
    fn judge(self) -> io::Result<Verdict> {
        match self.find_unusable() {
            Ok(components) => Ok(Verdict::UsableWithout(components)),
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                Ok(Verdict::Damaged("a component ends early".to_owned()))
            }
            Err(error) if is_damage(&error) => Ok(Verdict::Damaged(error.to_string())),
            Err(error) => Err(error),
        }
    }

    fn find_unusable(self) -> io::Result<Vec<&'static str>> {
        let content = data::content(self.data, self.compression)?;
        // Otherwise a mismatch with the summary or the filter may be the fault of the index.
        let is_index_checked = content.is_some();
        if let Some(content) = content {
            index::check(&self.index, content)?;
        }
        let mut results = Vec::new();
        if let Some(summary) = &self.summary {
            let result = match summary::last_key(summary) {
                Ok(key) => {
                    index::check_end(&self.index, &key)?;
                    summary::check(summary, &self.index)
                }
                Err(error) => Err(error),
            };
            results.push((SUMMARY, result));
        }
        if let Some(filter) = &self.filter {
            results.push((FILTER, filter::check(filter, &self.index)));
        }
        let mut unusable = Vec::new();
        for (component, result) in results {
            match result {
                Err(error) if is_index_checked && is_damage(&error) => unusable.push(component),
                result => result?,
            }
        }
        Ok(unusable)
    }
}

fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
}

#[cfg(test)]
mod tests;
