//! Uploads that compare files with the database's own checksums while they read them.
//!
//! The result is kept in [`File::stamp`]. A corrupt file is stored too, so that it can be
//! exported and salvaged.

use super::format::{File, Manifest};
use super::target::Target;
use super::{Repository, Result};

/// Comes between a stamp and the checksum. A file is thus read again if it was never checked, or its checksum has changed.
pub(super) const CHECKED: &str = ":checksum=";
/// The stamp of a corrupt file. It equals that of no live file, so the file is never reused.
pub(super) const CORRUPT: &str = "corrupt";

/// The checksums of a snapshot's files, by their paths in the backup.
pub trait FileCheck: Send + Sync {
    /// The checksum that the database has recorded for a file, if any.
    fn expected(&self, path: &str) -> Option<&str>;

    /// Takes each chunk that is read, in any order.
    fn inspect(&self, path: &str, offset: u64, chunk: &[u8]);

    /// Whether a file was read, and does not match its checksum.
    fn is_corrupt(&self, file: &File) -> bool;
}

/// What the upload has found out about a stored file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Integrity {
    /// It matched its checksum.
    Intact,
    /// It did not.
    Corrupt,
    /// It has none, or an earlier release has stored it.
    Unchecked,
}

impl Integrity {
    /// The finding about this file.
    pub fn of(file: &File) -> Self {
        if file.stamp == CORRUPT {
            Self::Corrupt
        } else if file.stamp.contains(CHECKED) {
            Self::Intact
        } else {
            Self::Unchecked
        }
    }
}

impl Repository {
    /// Visits the host ID and the manifest of each member that has finished its upload of a running backup.
    pub async fn visit_uploaded(
        &self,
        Target { home, name, .. }: Target<'_>,
        mut visit: impl FnMut(&str, &Manifest),
    ) -> Result<()> {
        for host in self.store.names(&format!("{home}/manifests/{name}")).await? {
            visit(&host, &self.read_manifest(home, name, &host, self.keys.current()).await?);
        }
        Ok(())
    }
}
