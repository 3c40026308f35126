//! Data directories that are built beside the live one, and installed by a rename.

use super::{Files, ORIGIN, PG_VERSION, VERSION};
use driver_core::staging;
use driver_core::volume::if_found;
use election::{Term, VoterId};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use steps::database::postgresql::Lineage;

/// The kind of staged data that a new cluster starts from.
pub(crate) const FORM: &str = "form";
/// The kind of staged data that is copied from the primary.
pub(crate) const CLONE: &str = "clone";
/// The kind under which a useless data directory is deleted.
const DISCARDED: &str = "discarded";
/// The kind under which the old data waits, on a file system that cannot exchange two directories.
const REPLACED: &str = "replaced";

/// A complete data directory from which a new lineage starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Staged {
    pub(crate) id: VoterId,
    pub(crate) lineage: Lineage,
    /// The timeline on which it was shut down.
    pub(crate) timeline: Term,
    /// The version of the server that has written it.
    pub(crate) version: String,
}

impl Staged {
    /// Draws an identity and a lineage.
    pub(crate) fn new(timeline: Term, version: impl Into<String>) -> Self {
        Self { id: VoterId(rand::random()), lineage: Lineage(rand::random()), timeline, version: version.into() }
    }
}

impl Files {
    pub(crate) fn staging_dir(&self, kind: &str) -> PathBuf {
        self.root.join("staged").join(kind)
    }

    pub(crate) fn staged_data(&self, kind: &str) -> PathBuf {
        self.staging_dir(kind).join("data")
    }

    pub(crate) fn clear_staging(&self, kind: &str) -> io::Result<()> {
        let directory = self.staging_dir(kind);
        // An interrupted removal must not look complete.
        self.volume().remove_file(&directory.join("ready"))?;
        self.volume().remove_all(&directory)
    }

    /// Returns an empty [`Self::staged_data`].
    pub(crate) fn begin_staging(&self, kind: &str) -> io::Result<PathBuf> {
        self.clear_staging(kind)?;
        let data = self.staged_data(kind);
        self.volume().create_directories(&data)?;
        fs::set_permissions(&data, Permissions::from_mode(0o700))?;
        Ok(data)
    }

    /// Durably gives staged data another kind, and removes its description.
    pub(crate) fn restage(&self, from: &str, to: &str) -> io::Result<()> {
        self.require_staged_data(from)?;
        let target = self.begin_staging(to)?;
        self.volume().remove_file(&self.staging_dir(from).join("ready"))?;
        self.volume().rename(&self.staged_data(from), &target)?;
        self.clear_staging(from)?;
        self.volume().sync_file_system(&target)
    }

    /// Makes the staged data durable, and records that it is complete. No server may run on it.
    pub(crate) fn mark_staged(&self, kind: &str, staged: &Staged) -> io::Result<()> {
        self.require_staged_data(kind)?;
        staging::mark_ready(self.volume(), &self.staging_dir(kind), staged)
    }

    /// What is staged. `NotFound` until it is complete.
    pub(crate) fn staged(&self, kind: &str) -> io::Result<Staged> {
        staging::read_ready(self.volume(), &self.staging_dir(kind))
    }

    /// Whether [`Self::install`] has given the volume the identity of this staged data.
    pub(crate) fn is_installing(&self, kind: &str) -> io::Result<bool> {
        let Some(staged) = if_found(self.staged(kind))? else { return Ok(false) };
        Ok(self.member()?.is_some_and(|member| member.id == staged.id))
    }

    /// Makes the staged data the member's, as the only voter of its lineage. Safe to repeat.
    pub(crate) fn install(&self, kind: &str) -> io::Result<()> {
        let staged = self.staged(kind)?;
        let has_begun = self.is_installing(kind)?;
        if has_begun && !self.volume().exists(&self.staged_data(kind))? {
            return Ok(());
        }
        self.require_staged_data(kind)?;
        if self.has_data()? && self.member()?.is_some() {
            return Err(io::Error::other("the data of another member is in the way"));
        }
        self.make_room()?;
        if !has_begun {
            self.begin_founder(staged.id, staged.lineage, staged.timeline)?;
        }
        self.write_note(VERSION, &staged.version)?;
        self.write_note(ORIGIN, kind)?;
        self.move_in(kind)
    }

    /// Replaces the data directory with the staged one, atomically and durably. The identity stays. No server may run.
    ///
    /// The old data is then in the staging directory, or deleted. Only the database's container may call this.
    pub(crate) fn exchange_data(&self, kind: &str) -> io::Result<()> {
        self.require_staged_data(kind)?;
        match renameat_with(CWD, self.staged_data(kind), CWD, &self.data_dir, RenameFlags::EXCHANGE) {
            Ok(()) => self.sync_renames(kind),
            Err(Errno::NOENT) => self.move_in(kind),
            Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) => {
                self.move_out(REPLACED)?;
                self.move_in(kind)?;
                self.clear_staging(REPLACED)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Whether [`Self::exchange_data`] has stopped between its two renames.
    pub(super) fn is_exchanging(&self) -> io::Result<bool> {
        Ok(!self.has_data()? && self.volume().exists(&self.staged_data(REPLACED).join(PG_VERSION))?)
    }

    /// Takes back an interrupted exchange, and finishes an interrupted deletion.
    pub(crate) fn tidy_staging(&self) -> io::Result<()> {
        if self.is_exchanging()? {
            self.move_in(REPLACED)?;
        }
        self.clear_staging(REPLACED)?;
        self.clear_staging(DISCARDED)
    }

    /// Deletes the data directory. A power cut leaves it whole or absent.
    pub(crate) fn discard_data(&self) -> io::Result<()> {
        if self.volume().exists(&self.data_dir)? {
            self.move_out(DISCARDED)?;
        }
        self.clear_staging(DISCARDED)
    }

    fn require_staged_data(&self, kind: &str) -> io::Result<()> {
        if self.volume().exists(&self.staged_data(kind).join(PG_VERSION))? {
            return Ok(());
        }
        Err(io::Error::new(ErrorKind::NotFound, "the staged data is gone"))
    }

    fn move_in(&self, kind: &str) -> io::Result<()> {
        self.volume().create_directories(self.data_dir.parent().unwrap_or(&self.root))?;
        self.volume().rename(&self.staged_data(kind), &self.data_dir)?;
        self.sync_renames(kind)
    }

    fn move_out(&self, kind: &str) -> io::Result<()> {
        self.clear_staging(kind)?;
        self.volume().create_directories(&self.staging_dir(kind))?;
        self.volume().rename(&self.data_dir, &self.staged_data(kind))?;
        self.sync_renames(kind)
    }

    fn sync_renames(&self, kind: &str) -> io::Result<()> {
        for directory in [self.staged_data(kind), self.data_dir.clone()] {
            for parent in directory.ancestors().skip(1).take_while(|parent| parent.starts_with(&self.root)) {
                self.volume().sync_directory(parent)?;
            }
        }
        Ok(())
    }
}
