//! What MySQL and the driver keep on the data volume.
//!
//! | Path | Contents |
//! | --- | --- |
//! | `DATA` | The server's `datadir`, which may be the volume itself. It is a member's only if it has `mysql.ibd`. |
//! | `staged/KIND` | The directory `data` that is being built, and the file `ready` once it is complete |
//! | `retired/LABEL` | Data that was moved aside, with its binary logs and notes |
//! | `mysql-files` | What users load and export with SQL |
//! | Other `mysql-*` | Notes |
//!
//! InnoDB does not start if it finds a tablespace twice, and searches every directory below `datadir` that is not hidden. So if
//! that is the volume itself, the names are `.staged`, `.retired` and `.mysql-files`.

use bootstrap::names::SIDE_DIRECTORY;
use driver_core::volume::{Entry, ORDINARY, Volume, if_found};
use driver_core::{MovedAside, VolumeError, layout, notes, staging};
use protocol::database::{Disk, VolumeState};
use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use steps::database::mysql::uuid::Uuid;

/// The note with the `server_uuid` that the pilot has drawn. Adopted data has none.
pub(crate) const MEMBER: &str = "mysql-member";
/// The note with the version that last ran.
pub(crate) const VERSION: &str = "mysql-version";
/// The note with the member's promise and its last group.
pub(crate) const PROMISE: &str = "mysql-promise";
/// The note with the first group in which the member was `ONLINE`. A joiner writes it once the cluster state records it.
pub(crate) const GROUP: &str = "mysql-group";
/// A note that exists once the member has been decommissioned.
pub(crate) const LEFT: &str = "mysql-left";
/// The note that says whether the member has started `with` or `without` a certificate from a Secret.
pub(crate) const TLS: &str = "mysql-tls";
/// The note with the kind of staged data that was installed, such as [`JOIN`].
pub(crate) const ORIGIN: &str = "mysql-origin";
/// The notes that belong to the data.
pub(crate) const NOTES: &[&str] = &[VERSION, PROMISE, GROUP, LEFT, TLS, ORIGIN, MEMBER];

/// The base name of the binary logs in `datadir`.
pub(crate) const BINARY_LOG: &str = "binlog";
/// The kind of staged data that a new cluster starts from.
pub(crate) const FORM: &str = "form";
/// The kind of staged data that a member joins with.
pub(crate) const JOIN: &str = "join";

/// The data dictionary, without which the server does not start. It is installed last.
const DICTIONARY: &str = "mysql.ibd";
/// A binary log without events.
const EMPTY_LOG: &[u8] = b"\xfebin";
/// The file with the `server_uuid`.
const IDENTITY_FILE: &str = "auto.cnf";
/// The directories at the top of the volume that are never the server's.
const PILOT_ENTRIES: [&str; 7] =
    ["pilot", "launcher", ".staged", ".retired", ".mysql-files", SIDE_DIRECTORY, "lost+found"];
/// Where images and charts put `datadir`.
const USUAL_PLACES: [&str; 4] = ["", "data", "mysql", "mysql/data"];

/// The identity of the member with this `server_uuid`.
pub(crate) fn identity(member: &str) -> DatabaseIdentity {
    DatabaseIdentity::new(member)
}

/// A random `server_uuid`.
pub(crate) fn new_member_id() -> String {
    let mut bytes: [u8; 16] = rand::random();
    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    Uuid::from_bytes(bytes).to_string()
}

/// The `server_id` of the member with this `server_uuid`. It is above those that people choose for their own replicas.
pub(crate) fn server_id(member: &str) -> u32 {
    let digest = ring::digest::digest(&ring::digest::SHA256, member.as_bytes());
    let number = digest.as_ref().iter().take(4).fold(0_u32, |number, byte| (number << 8) | u32::from(*byte));
    number | 0x8000_0000
}

/// The data volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Files {
    /// Its mount path.
    pub(crate) root: PathBuf,
    /// The server's `datadir`.
    pub(crate) data_dir: PathBuf,
}

/// A complete data directory that can be installed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Staged {
    /// Its `server_uuid`.
    pub(crate) member: String,
    /// The version of the server that has written it.
    pub(crate) version: String,
    /// The digest of its GTID set, if it is restored data that other members can start from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) portable_digest: Option<String>,
}

impl Staged {
    /// Data for this member alone.
    pub(crate) fn new(member: String, version: String) -> Self {
        Self { member, version, portable_digest: None }
    }
}

impl Files {
    pub(crate) fn volume(&self) -> Volume<'_> {
        Volume::new(&self.root)
    }

    pub(crate) fn is_whole_volume(&self) -> bool {
        self.data_dir == self.root
    }

    pub(crate) fn staging_dir(&self, kind: &str) -> PathBuf {
        self.root.join(if self.is_whole_volume() { ".staged" } else { "staged" }).join(kind)
    }

    pub(crate) fn retired_dir(&self) -> PathBuf {
        self.root.join(if self.is_whole_volume() { ".retired" } else { "retired" })
    }

    pub(crate) fn user_files_dir(&self) -> PathBuf {
        self.root.join(if self.is_whole_volume() { ".mysql-files" } else { "mysql-files" })
    }

    pub(crate) fn disk(&self) -> Option<Disk> {
        layout::disk_usage(&self.root)
    }

    pub(crate) fn note(&self, note: &str) -> io::Result<Option<String>> {
        notes::read(&self.root, note)
    }

    pub(crate) fn write_note(&self, note: &str, text: &str) -> io::Result<()> {
        notes::write(&self.root, note, text).map_err(io::Error::other)
    }

    pub(crate) fn remove_note(&self, note: &str) -> io::Result<()> {
        notes::remove(&self.root, note)
    }

    /// Whether the server would find its data.
    pub(crate) fn has_data(&self) -> io::Result<bool> {
        self.volume().exists(&self.data_dir.join(DICTIONARY))
    }

    /// The `server_uuid` of the data, or the one that was drawn for the data to come.
    pub(crate) fn member(&self) -> io::Result<Option<String>> {
        if self.has_data()? {
            let Some(bytes) = if_found(self.volume().read(&self.data_dir.join(IDENTITY_FILE), 4096))? else {
                return Ok(None);
            };
            let text = String::from_utf8_lossy(&bytes);
            let value = text.lines().find_map(|line| line.strip_prefix("server-uuid")?.split('=').nth(1));
            return parse_uuid(value.unwrap_or_default(), IDENTITY_FILE).map(Some);
        }
        self.note(MEMBER)?.map(|text| parse_uuid(&text, MEMBER)).transpose()
    }

    /// Whether this entry of `datadir` belongs to the pilot or the file system.
    pub(crate) fn is_foreign(&self, path: &Path) -> bool {
        if !self.is_whole_volume() || path.parent() != Some(self.root.as_path()) {
            return layout::is_reserved(path);
        }
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        PILOT_ENTRIES.contains(&name) || NOTES.contains(&name.strip_suffix(".new").unwrap_or(name))
    }

    fn own_entries(&self) -> io::Result<Vec<Entry>> {
        let mut entries = self.volume().entries(&self.data_dir)?;
        entries.retain(|entry| !self.is_foreign(&entry.path));
        Ok(entries)
    }

    /// Whether a table is in this entry.
    fn has_tables(&self, entry: &Entry) -> io::Result<bool> {
        if !entry.kind.is_dir() {
            let name = entry.name();
            return Ok(name.starts_with("ibdata") || name.ends_with(".ibd") || name.ends_with(".MYD"));
        }
        for inner in self.volume().entries(&entry.path)? {
            if self.has_tables(&inner)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether there is data that the server would not start on: damaged, half moved, or in another directory.
    pub(crate) fn has_stray_data(&self) -> io::Result<bool> {
        if layout::has_unfinished_move(&self.root, &self.retired_dir())? {
            return Ok(true);
        }
        for place in USUAL_PLACES.map(|place| self.root.join(place)) {
            if self.volume().is_directory(&place) && self.volume().exists(&place.join(DICTIONARY))? {
                return Ok(true);
            }
        }
        for entry in self.own_entries()? {
            if self.has_tables(&entry)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// See [`driver_core::Driver::volume`].
    pub(crate) fn state(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        layout::classify(&self.root, || {
            if !self.has_data()? && !self.has_stray_data()? {
                return Ok(VolumeState::Empty);
            }
            let owner = match self.member() {
                Err(error) if error.kind() == ErrorKind::InvalidData => None,
                member => member?.as_deref().map(identity),
            };
            Ok(owner.or_else(|| known.cloned()).map_or(VolumeState::HoldsUnknown, VolumeState::Holds))
        })
    }

    /// See [`driver_core::Driver::move_aside`].
    pub(crate) fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        let mut names = Vec::new();
        if self.is_whole_volume() {
            let failed = |source| VolumeError::Io { doing: "inspect", path: self.root.clone(), source };
            names.extend(self.own_entries().map_err(failed)?.iter().map(|entry| entry.name().to_owned()));
            names.extend(self.tables_in_shared_directories().map_err(failed)?);
            // An interrupted move must leave nothing to start on.
            names.sort_by_key(|name| name != DICTIONARY);
        } else {
            names.push(self.data_dir.strip_prefix(&self.root).unwrap_or(&self.data_dir).display().to_string());
        }
        layout::move_entries_to(&self.root, &self.retired_dir(), label, &names, NOTES)
    }

    /// Clears a volume without data for a new member. Logs of an earlier server are moved aside.
    pub(crate) fn begin_member(&self, member: &str) -> io::Result<()> {
        if self.has_data()? || self.has_stray_data()? {
            return Err(io::Error::other("the data of another member is in the way"));
        }
        layout::move_leftovers(&self.root, &self.retired_dir(), &self.own_entries()?)?;
        for note in NOTES {
            self.remove_note(note)?;
        }
        self.write_note(MEMBER, member)
    }

    /// What is staged, once it is complete.
    pub(crate) fn staged(&self, kind: &str) -> io::Result<Staged> {
        staging::read_ready(self.volume(), &self.staging_dir(kind))
    }

    /// Fails unless the data in `source` can be installed. A restore must learn that before the live data is moved aside.
    fn check_fits(&self, source: &Path) -> io::Result<()> {
        let entries = staging::entries(self.volume(), source, DICTIONARY)?;
        if let Some(entry) = entries.iter().find(|entry| self.is_foreign(&self.data_dir.join(entry.name()))) {
            return Err(io::Error::other(format!(
                "the data has a database `{}`, and the pilot needs that name on this volume: move its tables to another \
                 database with RENAME TABLE, or restore them with --only and --as",
                entry.name()
            )));
        }
        Ok(())
    }

    /// The tables of an adopted server's databases that share their directory with the pilot, as paths within the volume.
    fn tables_in_shared_directories(&self) -> io::Result<Vec<String>> {
        let mut paths = Vec::new();
        for directory in ["pilot", "launcher"] {
            for entry in self.volume().entries(&self.root.join(directory))? {
                if !entry.kind.is_dir() && self.has_tables(&entry)? {
                    paths.push(format!("{directory}/{}", entry.name()));
                }
            }
        }
        Ok(paths)
    }

    /// Makes the binary logs of this staged data start at a random number, as the server continues after the highest that it finds.
    ///
    /// A reader that resumes at a file and position of the former data then gets an error, instead of the events of another log.
    pub(crate) fn renumber_logs(&self, kind: &str) -> io::Result<()> {
        let name = format!("{BINARY_LOG}.{}", rand::random_range(100_000_000..900_000_000_u32));
        self.volume().replace(&self.staging_dir(kind).join("data").join(name), EMPTY_LOG, ORDINARY)
    }

    /// Gives the staged data its identity, and records that it is complete. No server may run on it.
    pub(crate) fn mark_staged(&self, kind: &str, staged: &Staged) -> io::Result<()> {
        let directory = self.staging_dir(kind);
        self.check_fits(&directory.join("data"))?;
        let text = format!("[auto]\nserver-uuid={}\n", staged.member);
        // The server ignores an option file that everyone can write.
        self.volume().replace(&directory.join("data").join(IDENTITY_FILE), text.as_bytes(), ORDINARY & !0o002)?;
        staging::mark_ready(self.volume(), &directory, staged)
    }

    /// Whether [`Self::install`] has begun for this kind, or will find the volume reserved for it.
    pub(crate) fn is_installing(&self, kind: &str) -> io::Result<bool> {
        match if_found(self.staged(kind))? {
            Some(staged) => Ok(self.member()? == Some(staged.member)),
            None => Ok(false),
        }
    }

    /// Makes the staged data the member's. Safe to repeat.
    pub(crate) fn install(&self, kind: &str) -> io::Result<()> {
        let staged = self.staged(kind)?;
        let is_reserved = self.is_installing(kind)?;
        if is_reserved && self.has_data()? {
            return Ok(());
        }
        let source = self.staging_dir(kind).join("data");
        self.check_fits(&source)?;
        if !is_reserved {
            self.begin_member(&staged.member)?;
        }
        self.write_note(VERSION, &staged.version)?;
        self.write_note(ORIGIN, kind)?;
        staging::move_in(self.volume(), &source, &self.data_dir, DICTIONARY)
    }
}

fn parse_uuid(text: &str, file: &str) -> io::Result<String> {
    match text.trim().parse::<Uuid>() {
        Ok(uuid) => Ok(uuid.to_string()),
        Err(_) => Err(io::Error::new(ErrorKind::InvalidData, format!("the file {file} holds no UUID"))),
    }
}

#[cfg(test)]
mod tests;
