//! The SSTables that an unfinished bootstrap left on the volume.
//!
//! Cassandra streams everything again when a bootstrap is retried, but keeps what it had received. The retry then needs room for
//! both, and the old rows can outlive their tombstones.
//!
//! The proof that a member never served is Cassandra's own: it flushes `bootstrapped = 'COMPLETED'` to `system.local` before it
//! announces its tokens. Whatever cannot be read proves nothing.

use super::notes;
use super::settings::Settings;
use driver_core::VolumeError;
use driver_core::volume::Volume;
use std::io;
use std::path::{Path, PathBuf};

/// The keyspaces that are not streamed. They hold the host ID, which a retry keeps.
const LOCAL_KEYSPACES: [&str; 2] = ["system", "system_schema"];

/// `system.local` has one row of a few kilobytes. A file or chunk larger than this is not read.
const SIZE_LIMIT: usize = 16 << 20;

/// Whether the volume holds streamed SSTables of a bootstrap that certainly did not finish.
pub(super) fn is_on(settings: &Settings) -> bool {
    streamed_keyspaces(settings).is_ok_and(|keyspaces| !keyspaces.is_empty())
}

/// Deletes those SSTables and returns whether there were any. The database must not be running.
///
/// The commit log stays, because the local keyspaces may depend on it. An interrupted call can be repeated.
pub(super) fn discard(settings: &Settings) -> Result<bool, VolumeError> {
    let failed = |doing, path: &Path, source| VolumeError::Io { doing, path: path.to_owned(), source };
    let keyspaces = streamed_keyspaces(settings).map_err(|error| failed("read", &settings.volume, error))?;
    for keyspace in &keyspaces {
        Volume::new(&settings.volume).remove_all(keyspace).map_err(|error| failed("delete", keyspace, error))?;
    }
    Ok(!keyspaces.is_empty())
}

/// The directories of the streamed keyspaces that hold files, or none if the member may have served.
fn streamed_keyspaces(settings: &Settings) -> io::Result<Vec<PathBuf>> {
    // If the user has switched this off, Cassandra would not stream the deleted ranges again.
    let switches_off = |option: &str| option.contains("reset_bootstrap_progress") && !option.ends_with("=true");
    let may_resume = settings.jvm_options.iter().any(|option| switches_off(option));
    let has_served = notes::read(&settings.volume, notes::VERSION)?.is_some();
    let (volume, data) = (Volume::new(&settings.volume), settings.folder("data"));
    if may_resume || has_served || !bootstrap_is_unfinished(volume, &data)? {
        return Ok(Vec::new());
    }
    let mut found = Vec::new();
    for keyspace in entries(volume, &data)? {
        let is_local = LOCAL_KEYSPACES.contains(&name(&keyspace));
        if !is_local
            && !driver_core::layout::is_reserved(&keyspace)
            && volume.is_directory(&keyspace)
            && super::volume::any_file(volume, &keyspace)?
        {
            found.push(keyspace);
        }
    }
    Ok(found)
}

/// Whether an SSTable of `system.local` says `IN_PROGRESS` and none says anything later.
fn bootstrap_is_unfinished(volume: Volume<'_>, data: &Path) -> io::Result<bool> {
    let mut in_progress = false;
    for table in entries(volume, &data.join("system"))?.iter().filter(|table| name(table).starts_with("local-")) {
        for file in entries(volume, table)? {
            let Some(sstable) = name(&file).strip_suffix("-Data.db") else { continue };
            let Some(cells) = read_sstable(volume, table, sstable) else { return Ok(false) };
            // Text cells are stored verbatim.
            let says = |state: &str| cells.windows(state.len()).any(|bytes| bytes == state.as_bytes());
            if says("COMPLETED") || says("DECOMMISSIONED") {
                return Ok(false);
            }
            in_progress |= says("IN_PROGRESS");
        }
    }
    Ok(in_progress)
}

/// Whether an SSTable of `system.local` has this host ID, which proves that the volume is that node's.
pub(super) fn holds_host_id(settings: &Settings, host_id: &str) -> bool {
    let Some(id) = hex::decode(host_id.replace('-', "")).ok().filter(|id| id.len() == 16) else { return false };
    local_table_has(settings, &id)
}

/// Whether the node has left the ring. Cassandra flushes that state last, after it has announced it to the other nodes.
pub(super) fn was_decommissioned(settings: &Settings) -> bool {
    local_table_has(settings, b"DECOMMISSIONED")
}

fn local_table_has(settings: &Settings, value: &[u8]) -> bool {
    let volume = Volume::new(&settings.volume);
    let tables = entries(volume, &settings.folder("data").join("system")).unwrap_or_default();
    tables.iter().filter(|table| name(table).starts_with("local-")).any(|table| {
        let files = entries(volume, table).unwrap_or_default();
        let mut contents =
            files.iter().filter_map(|file| read_sstable(volume, table, name(file).strip_suffix("-Data.db")?));
        contents.any(|cells| cells.windows(value.len()).any(|bytes| bytes == value))
    })
}

/// The uncompressed content of an SSTable, or `None` if it is incomplete, damaged or not compressed with LZ4.
fn read_sstable(volume: Volume<'_>, table: &Path, sstable: &str) -> Option<Vec<u8>> {
    let read = |component: &str| volume.read(&table.join(format!("{sstable}-{component}")), SIZE_LIMIT as u64).ok();
    decompress(&read("CompressionInfo.db")?, &read("Data.db")?)
}

/// Follows `CompressionMetadata` and `LZ4Compressor` of Cassandra 4.0 to 5.0.
fn decompress(mut info: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    if take_text(&mut info)? != b"LZ4Compressor" {
        return None;
    }
    for _ in 0..take_number(&mut info, 4)? {
        let (_option, _value) = (take_text(&mut info)?, take_text(&mut info)?);
    }
    let (_chunk_length, _longest_chunk) = (take_number(&mut info, 4)?, take_number(&mut info, 4)?);
    let length = take_number(&mut info, 8).filter(|length| *length <= SIZE_LIMIT)?;
    let chunks = take_number(&mut info, 4)?;
    let mut offsets = (0..chunks).map(|_| take_number(&mut info, 8)).collect::<Option<Vec<_>>>()?;
    offsets.push(data.len());
    let mut content = Vec::new();
    for (&from, &to) in offsets.iter().zip(offsets.iter().skip(1)) {
        let (chunk, _checksum) = data.get(from..to)?.split_last_chunk::<4>()?;
        let (size, block) = chunk.split_first_chunk::<4>()?;
        let size = usize::try_from(u32::from_le_bytes(*size)).ok()?;
        if size > length.checked_sub(content.len())? {
            return None;
        }
        // A compaction ends its output with an empty chunk.
        if size > 0 {
            content.extend(lz4_flex::block::decompress(block, size).ok()?);
        }
    }
    (content.len() == length).then_some(content)
}

fn take_number(bytes: &mut &[u8], width: usize) -> Option<usize> {
    let digits = bytes.split_off(..width)?;
    digits.iter().try_fold(0_usize, |number, &digit| number.checked_mul(256)?.checked_add(digit.into()))
}

fn take_text<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = take_number(bytes, 2)?;
    bytes.split_off(..length)
}

fn entries(volume: Volume<'_>, directory: &Path) -> io::Result<Vec<PathBuf>> {
    Ok(volume.entries(directory)?.into_iter().map(|entry| entry.path).collect())
}

fn name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Run;
    use std::fs;
    use tempfile::TempDir;

    const STREAMED: &str = "data/shop/orders-1/nb-1-big-Data.db";
    const KEPT: [&str; 3] =
        ["data/system_schema/tables-1/nb-1-big-Data.db", "commitlog/CommitLog-7-1.log", "pilot/state"];

    struct Volume {
        settings: Settings,
        _folder: TempDir,
    }

    impl Volume {
        /// A volume with streamed data, and one SSTable of `system.local` for each of these bootstrap states.
        fn with(states: &[&str]) -> Self {
            let folder = tempfile::tempdir().expect("folder");
            let settings = Settings::new(Run::EntryPoint, folder.path().into(), "/run/pilot".into());
            let volume = Self { settings, _folder: folder };
            for file in KEPT.into_iter().chain([STREAMED]) {
                volume.write(file, b"x");
            }
            for (number, state) in states.iter().enumerate() {
                // The state straddles the two chunks.
                let row = format!("local{}{state}tokens", "-".repeat(24));
                let mut info =
                    [&b"\0\x0dLZ4Compressor\0\0\0\0\0\0\0\x20\x7f\xff\xff\xff"[..], &row.len().to_be_bytes()].concat();
                info.extend(2_u32.to_be_bytes());
                let mut data = Vec::new();
                for chunk in row.as_bytes().chunks(32) {
                    info.extend(data.len().to_be_bytes());
                    data.extend(lz4_flex::block::compress_prepend_size(chunk));
                    data.extend([0; 4]);
                }
                volume.write(&Self::local(number, "CompressionInfo.db"), &info);
                volume.write(&Self::local(number, "Data.db"), &data);
            }
            volume
        }

        fn local(number: usize, component: &str) -> String {
            format!("data/system/local-7a/nb-{number}-big-{component}")
        }

        fn write(&self, file: &str, content: &[u8]) {
            let path = self.settings.folder(file);
            fs::create_dir_all(path.parent().expect("parent")).expect("folder");
            fs::write(path, content).expect("file");
        }

        fn has(&self, file: &str) -> bool {
            self.settings.folder(file).exists()
        }

        #[track_caller]
        fn assert_nothing_is_discarded(&self) {
            assert!(!is_on(&self.settings));
            assert!(!discard(&self.settings).expect("no error"));
            assert!(self.has(STREAMED));
        }
    }

    #[test]
    fn only_streamed_keyspaces_of_an_unfinished_bootstrap_are_deleted() {
        let volume = Volume::with(&["other cells", "IN_PROGRESS"]);
        assert!(is_on(&volume.settings));
        assert!(discard(&volume.settings).expect("deleted"));
        assert!(!volume.has(STREAMED));
        assert!(KEPT.iter().all(|file| volume.has(file)) && volume.has(&Volume::local(1, "Data.db")));
        assert!(!is_on(&volume.settings));
    }

    #[test]
    fn data_stays_unless_the_bootstrap_is_known_to_be_unfinished() {
        for states in [
            &[][..],
            &["other cells"],
            &["COMPLETED"],
            &["IN_PROGRESS", "COMPLETED"],
            &["DECOMMISSIONED", "IN_PROGRESS"],
            &["NEEDS_BOOTSTRAP"],
        ] {
            Volume::with(states).assert_nothing_is_discarded();
        }
    }

    #[test]
    fn decommission_that_was_only_announced_is_not_finished() {
        assert!(!was_decommissioned(&Volume::with(&["COMPLETED", "NEEDS_BOOTSTRAP"]).settings));
        assert!(was_decommissioned(&Volume::with(&["NEEDS_BOOTSTRAP", "DECOMMISSIONED"]).settings));
    }

    #[test]
    fn stopped_member_of_a_removed_datacenter_reports_that_it_has_left() {
        let volume = Volume::with(&["DECOMMISSIONED"]);
        let driver = crate::Cassandra::new(volume.settings.clone());
        let has_left = || {
            driver_core::Driver::stopped(&driver);
            let report = driver_core::AdminDriver::report(&driver);
            report.and_then(|report| report.removal).is_some_and(|removal| removal.left)
        };
        assert!(!has_left());
        crate::notes::write(&volume.settings.volume, crate::notes::REMOVAL, crate::removal::BEGUN).expect("written");
        assert!(has_left());
    }

    #[test]
    fn data_stays_if_any_part_of_system_local_is_unreadable() {
        for component in ["Data.db", "CompressionInfo.db"] {
            let volume = Volume::with(&["IN_PROGRESS", "other cells"]);
            let file = Volume::local(1, component);
            let whole = fs::read(volume.settings.folder(&file)).expect("file");
            for length in 0..whole.len() {
                volume.write(&file, &whole[..length]);
                volume.assert_nothing_is_discarded();
            }
        }
    }

    #[test]
    fn volume_is_recognized_by_its_host_id() {
        let volume = Volume::with(&["AAAAAAAAAAAAAAAB"]);
        assert!(holds_host_id(&volume.settings, "41414141-4141-4141-4141-414141414142"));
        assert!(!holds_host_id(&volume.settings, "41414141-4141-4141-4141-414141414143"));
        assert!(!holds_host_id(&volume.settings, ""));
    }

    #[test]
    fn data_of_a_member_that_has_served_stays() {
        let volume = Volume::with(&["IN_PROGRESS"]);
        notes::write(&volume.settings.volume, notes::VERSION, "5.0.9").expect("written");
        volume.assert_nothing_is_discarded();
    }

    #[test]
    fn data_stays_if_the_user_resumes_bootstraps() {
        let mut volume = Volume::with(&["IN_PROGRESS"]);
        volume.settings.jvm_options = vec!["-Dcassandra.reset_bootstrap_progress=false".to_owned()];
        volume.assert_nothing_is_discarded();
    }
}
