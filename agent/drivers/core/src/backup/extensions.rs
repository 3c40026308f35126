//! What the agent and the drivers need of backups, beyond the released interface.

pub use crate::backup::checked::{FileCheck, Integrity, upload_checked, visit_uploaded};
pub use crate::backup::chunk_table::use_scratch_directory;
pub use crate::backup::clusters::{StoredCluster, earlier_clusters, last_write};
pub use crate::backup::contents::{FilePart, visit_files};
#[cfg(feature = "testing")]
pub use crate::backup::decoders::{decode_manifest, decode_section};
pub use crate::backup::kept::{Unreadable, find_unreadable, key_ids, newest_without_key};
pub use crate::backup::log::barrier::note_replay;
pub use crate::backup::log::before::replay_to;
pub use crate::backup::log::end::{ArchiveEnd, archive_end};
pub use crate::backup::log::fallback::substitute_base;
pub use crate::backup::log::thinned::{place_in_log, thin, thinned_backups};
pub use crate::backup::salvage::{DatabaseFiles, Salvage, with_finding};
pub use crate::backup::timeline::restore::{Doubt, Wanted, check_sites, unrecorded_until};
pub use crate::backup::uploader::Inspector;
pub use crate::volume::directory::{SortedNames, visit_names};

use crate::backup::download::Reader;
use crate::backup::live::LiveUpload;
use crate::backup::{Meter, Result};
use crate::volume::Volume;
use std::path::{Path, PathBuf};

/// A meter whose uploads have no newer format than this.
pub fn meter_up_to(format: u32, bandwidth: Option<u64>) -> Meter {
    let mut meter = Meter::new(bandwidth);
    meter.newest_format = format;
    meter
}

/// [`LiveUpload::add_changing`] for any number of files, sorted by path. Most of their bytes are below `bulk`.
pub async fn add_listed(
    upload: &mut LiveUpload<'_>,
    sources: impl Iterator<Item = Result<(String, PathBuf)>>,
    bulk: &Path,
) -> Result<()> {
    upload.add_listed(sources, Some(bulk)).await
}

/// [`Reader::verify`] for all of a member's files, however many.
pub async fn verify_all(reader: Reader<'_>) -> Result<()> {
    reader.verify_all().await
}

/// [`Reader::download_to`] for all of a member's files, however many.
pub async fn download_all(reader: Reader<'_>, volume: Volume<'_>, folder: &Path) -> Result<()> {
    reader.download_all(volume, folder).await
}

/// Shows each chunk that the upload reads from now on to `inspector`. A file that has not changed is not read.
pub fn inspect_with(upload: &mut LiveUpload<'_>, inspector: Inspector) {
    upload.set_inspector(inspector);
}

/// Makes the uploads of this meter read every file. They then reuse a stored chunk only if its hash is that of the live data.
pub fn read_all_files(meter: &mut Meter) {
    meter.reads_all_files = true;
}

/// The name of the previous backup, if an upload of this meter has found it damaged.
pub fn take_damaged_backup(meter: &Meter) -> Option<String> {
    meter.damaged_backup.take()
}
