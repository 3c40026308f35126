//! What PostgreSQL and the driver keep on the data volume.
//!
//! | Path | Contents |
//! | --- | --- |
//! | `DATA` | `PGDATA`, which a clone replaces as a whole |
//! | `staged/KIND` | The directory `data` that is being built, and the file `ready` once it is complete |
//! | `staged/unlogged` | Second names of the unlogged tables' files, from a clean shutdown until the next promotion |
//! | `retired/LABEL` | Data that was moved aside, with its state files and notes |
//! | `postgresql-member`, `postgresql-gate`, `postgresql-pilot` | The identity, and the election's state |
//! | `postgresql-upgrade` | The state of a major upgrade that this member has begun |
//! | `postgresql-accepted` | The last settings and rules that the server has accepted |
//! | `postgresql-*` | Notes |

mod staging;
mod state_file;
mod upgrade;
mod voter;

pub(crate) use staging::{CLONE, FORM, Staged};
pub(crate) use steps::database::postgresql::identity::identity;
pub(crate) use voter::Member;

use driver_core::volume::{Entry, Volume, if_found};
use driver_core::{MovedAside, VolumeError, layout, member, notes};
use protocol::database::{Disk, VolumeState};
use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The note with the version that last ran.
pub(crate) const VERSION: &str = "postgresql-version";
/// A note that exists once the member has been decommissioned.
pub(crate) const LEFT: &str = "postgresql-left";
/// The note with the PVC that the identity was first seen on.
pub(crate) const CLAIM: &str = "postgresql-claim";
/// The user's note with the word that accepts a restored snapshot.
pub(crate) const RESTORED: &str = "postgresql-restored";
/// The note with the primary that the member last followed.
pub(crate) const PRIMARY: &str = "postgresql-primary";
/// The note that records the step of TLS at which the member last started.
pub(crate) const TLS: &str = "postgresql-tls";
/// The note with the kind of staged data that was installed, such as [`FORM`].
pub(crate) const ORIGIN: &str = "postgresql-origin";
/// A note that exists from a rewind until the data has been consistent again.
pub(crate) const REWOUND: &str = "postgresql-rewound";
/// The files that belong to the data. The identity is first, so that an interrupted removal leaves no voter.
const COMPANIONS: &[&str] = &[
    voter::MEMBER,
    voter::GATE,
    voter::PILOT,
    VERSION,
    LEFT,
    CLAIM,
    RESTORED,
    PRIMARY,
    TLS,
    ORIGIN,
    REWOUND,
    upgrade::UPGRADE,
];

/// The file with the major version, without which no server starts.
pub(crate) const PG_VERSION: &str = "PG_VERSION";
/// Where data is moved that was adopted at the volume's root.
const MOVED_FROM_ROOT: &str = "pgdata";
/// How deep other data directories are looked for. The image of 18 uses `18/docker`.
const DEEPEST: usize = 3;

/// The data volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Files {
    /// Its mount path.
    pub(crate) root: PathBuf,
    /// `PGDATA`, which is never the root.
    pub(crate) data_dir: PathBuf,
}

impl Files {
    /// The volume at `root`, with the setting `data`.
    pub(crate) fn new(root: &Path, data: &str) -> Self {
        Self { root: root.to_owned(), data_dir: root.join(if data.is_empty() { MOVED_FROM_ROOT } else { data }) }
    }

    pub(crate) fn volume(&self) -> Volume<'_> {
        Volume::new(&self.root)
    }

    fn retired_dir(&self) -> PathBuf {
        self.root.join("retired")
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
        self.volume().exists(&self.data_dir.join(PG_VERSION))
    }

    /// Whether the volume's root is a data directory, which an adoption has yet to move.
    pub(crate) fn has_data_at_root(&self) -> io::Result<bool> {
        Ok(self.data_dir == self.root.join(MOVED_FROM_ROOT) && self.volume().exists(&self.root.join(PG_VERSION))?)
    }

    /// The major version of the data.
    pub(crate) fn major(&self) -> io::Result<Option<u32>> {
        self.major_of(if self.has_data_at_root()? { &self.root } else { &self.data_dir })
    }

    /// The major version of a data directory on this volume.
    pub(crate) fn major_of(&self, directory: &Path) -> io::Result<Option<u32>> {
        let Some(bytes) = if_found(self.volume().read(&directory.join(PG_VERSION), 64))? else { return Ok(None) };
        match String::from_utf8_lossy(&bytes).trim().split('.').next().map(str::parse) {
            Some(Ok(major)) => Ok(Some(major)),
            Some(Err(_)) | None => Err(io::Error::new(ErrorKind::InvalidData, "the file PG_VERSION holds no version")),
        }
    }

    /// The entries of the root that belong neither to the pilot nor to the file system.
    pub(crate) fn servers_entries(&self) -> io::Result<Vec<Entry>> {
        let mut entries = self.volume().entries(&self.root)?;
        entries.retain(|entry| {
            let name = entry.name();
            !member::RESERVED.contains(&name) && !name.starts_with("postgresql-") && !layout::is_reserved(&entry.path)
        });
        Ok(entries)
    }

    /// Whether any data is on the volume: usable, damaged, half moved, or in another directory.
    pub(crate) fn has_any_data(&self) -> io::Result<bool> {
        Ok(self.has_data()?
            || layout::has_unfinished_move(&self.root, &self.retired_dir())?
            || layout::any_file(self.volume(), &self.data_dir.join("base"))?
            || self.holds_a_cluster(&self.servers_entries()?, DEEPEST)?)
    }

    fn holds_a_cluster(&self, entries: &[Entry], depth: usize) -> io::Result<bool> {
        if entries.iter().any(|entry| entry.name() == PG_VERSION) {
            return Ok(true);
        }
        for entry in entries.iter().filter(|entry| depth > 0 && entry.kind.is_dir()) {
            if self.holds_a_cluster(&self.volume().entries(&entry.path)?, depth - 1)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// See [`driver_core::Driver::volume`].
    pub(crate) fn state(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        layout::classify(&self.root, || {
            let has_any_data = self.has_any_data()?;
            match self.member()? {
                Some(member) if has_any_data || self.is_between_copies()? => {
                    Ok(VolumeState::Holds(identity(member.id)))
                }
                // Its promises are lost, so the member must be replaced. The join moves the data aside.
                None if known.is_some() && self.has_data()? => Ok(VolumeState::Empty),
                None if has_any_data => Ok(known.cloned().map_or(VolumeState::HoldsUnknown, VolumeState::Holds)),
                Some(_) | None => Ok(VolumeState::Empty),
            }
        })
    }

    /// Whether a member that has taken part in a term has no data only because it is being cloned.
    pub(crate) fn is_between_copies(&self) -> io::Result<bool> {
        let memory = self.gate_memory()?;
        Ok((!memory.intact && memory.term.0 > 0) || self.is_exchanging()?)
    }

    /// See [`driver_core::Driver::move_aside`].
    pub(crate) fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        let data = self.data_dir.strip_prefix(&self.root).unwrap_or(&self.data_dir).display().to_string();
        // A member that is being cloned has only its identity.
        let parts = [data, voter::MEMBER.to_owned()];
        layout::move_entries_to(&self.root, &self.retired_dir(), label, &parts, COMPANIONS)
    }
}

#[cfg(test)]
mod tests;
