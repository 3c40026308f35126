//! What MongoDB and the driver keep on the data volume.
//!
//! | Path | Contents |
//! | --- | --- |
//! | `DATA` | The server's `dbPath`, which may be the volume itself. It is a member's only if it has WiredTiger's files. |
//! | `staged/KIND` | The directory `data` that is being built, and the file `ready` once it is proven |
//! | `retired/LABEL` | Data that was moved aside, with its notes |
//! | `mongodb-*` | Notes |

use driver_core::backup::preload;
use driver_core::layout;
use driver_core::volume::{Entry, Volume, if_found};
use driver_core::{MovedAside, VolumeError, notes, staging};
use protocol::database::{Disk, VolumeState};
use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The note with the member's `_id`.
pub(crate) const MEMBER: &str = "mongodb-member";
/// A note that exists from before a new member's first start until its initial sync has ended.
pub(crate) const SYNCING: &str = "mongodb-syncing";
/// The note with the version that last ran.
pub(crate) const VERSION: &str = "mongodb-version";
/// The note with the feature compatibility version.
pub(crate) const COMPATIBILITY: &str = "mongodb-compatibility";
/// The note with the settings under which the other members know this one.
pub(crate) const KNOWN_AS: &str = "mongodb-known-as";
/// A note that exists while a preload moves into an empty `dbPath`. No server has run on the files that are there.
const PRELOADING: &str = "mongodb-preloading";
const NOTES: [&str; 6] = [PRELOADING, SYNCING, VERSION, COMPATIBILITY, KNOWN_AS, MEMBER];

/// The kind of staged data that a new cluster starts from.
pub(crate) const FORM: &str = "form";
/// The directory in `staged` with a preload that a start is working on.
const CLAIMED: &str = "join";

/// A file in `dbPath` that asks the first start after a restore or a recovery for a new oplog. Every release takes a name
/// with this beginning for part of the data, and moves it with the rest.
pub(crate) const SEAL: &str = "WiredTiger.pilotmesh-seal";

/// The file that leads to all others. It is installed last.
const TURTLE: &str = "WiredTiger.turtle";
/// What the server keeps in `dbPath` beside WiredTiger's files, without `directoryPerDB`.
const OTHER_ENTRIES: [&str; 9] = [
    "journal",
    "collection",
    "index",
    "diagnostic.data",
    "rollback",
    "_tmp",
    "_repair_incomplete",
    "mongod.lock",
    "storage.bson",
];
/// The size of a table that has only its header. A server whose files are deleted may create some before it aborts.
const NEW_TABLE_BYTES: u64 = 4096;
/// Where images and charts put `dbPath`.
const USUAL_PLACES: [&str; 4] = ["", "data", "db", "data/db"];

/// The identity of the member with this `_id`.
pub(crate) fn identity(member: u32) -> DatabaseIdentity {
    DatabaseIdentity::new(member.to_string())
}

/// A random `_id`, above those that people and other tools choose.
pub(crate) fn new_member_id() -> u32 {
    rand::random_range(0x1_0000_u32..0x8000_0000)
}

/// The data volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Files {
    /// Its mount path.
    pub(crate) root: PathBuf,
    /// The server's `dbPath`.
    pub(crate) data_dir: PathBuf,
}

/// A staged data directory that a private server has served.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Staged {
    /// The `_id` of its only member.
    pub(crate) member: u32,
    /// The version of the server that has served it.
    pub(crate) version: String,
}

impl Files {
    pub(crate) fn volume(&self) -> Volume<'_> {
        Volume::new(&self.root)
    }

    pub(crate) fn staging_dir(&self, kind: &str) -> PathBuf {
        self.root.join("staged").join(kind)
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

    /// Removes a note durably.
    pub(crate) fn remove_note(&self, note: &str) -> io::Result<()> {
        notes::remove(&self.root, note)
    }

    /// The `_id` in the note. It names a member only while there is data.
    pub(crate) fn member(&self) -> io::Result<Option<u32>> {
        let Some(text) = self.note(MEMBER)? else { return Ok(None) };
        let damaged = |_| io::Error::new(ErrorKind::InvalidData, format!("the file {MEMBER} holds no number"));
        text.parse().map(Some).map_err(damaged)
    }

    /// Whether the server would find its data, and not begin with none.
    pub(crate) fn has_data(&self) -> io::Result<bool> {
        self.volume().exists(&self.data_dir.join(TURTLE))
    }

    /// Whether this entry of `dbPath` belongs to the pilot, the file system or the image.
    pub(crate) fn is_foreign(&self, path: &Path) -> bool {
        if self.data_dir != self.root || path.parent() != Some(self.root.as_path()) {
            return layout::is_reserved(path);
        }
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        !(name.starts_with("WiredTiger") || name.ends_with(".wt") || OTHER_ENTRIES.contains(&name))
    }

    fn own_entries(&self) -> io::Result<Vec<Entry>> {
        let mut entries = self.volume().entries(&self.data_dir)?;
        entries.retain(|entry| !self.is_foreign(&entry.path));
        Ok(entries)
    }

    /// Whether a collection or an index is in this entry.
    fn has_tables(&self, entry: &Entry) -> io::Result<bool> {
        if !entry.kind.is_dir() {
            let is_table = entry.name().ends_with(".wt") && !entry.name().starts_with("WiredTiger");
            return Ok(is_table && self.volume().metadata(&entry.path)?.len() != NEW_TABLE_BYTES);
        }
        for inner in self.volume().entries(&entry.path)? {
            if self.has_tables(&inner)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether there is data that the server would not find: damaged, half moved, or in another directory.
    pub(crate) fn has_stray_data(&self) -> io::Result<bool> {
        for entry in self.own_entries()? {
            if self.has_tables(&entry)? {
                return Ok(true);
            }
        }
        for place in USUAL_PLACES {
            if self.volume().exists(&self.root.join(place).join(TURTLE))? {
                return Ok(true);
            }
        }
        layout::has_unfinished_move(&self.root, &self.root.join("retired"))
    }

    pub(crate) fn state(&self, known: Option<&DatabaseIdentity>) -> VolumeState {
        layout::classify(&self.root, || self.inspect(known))
    }

    fn inspect(&self, known: Option<&DatabaseIdentity>) -> io::Result<VolumeState> {
        if !self.has_data()? && !self.has_stray_data()? {
            return Ok(VolumeState::Empty);
        }
        let owner = self.member()?.map(identity).or(known.cloned());
        Ok(owner.map_or(VolumeState::HoldsUnknown, VolumeState::Holds))
    }

    /// See [`driver_core::Driver::move_aside`].
    pub(crate) fn move_aside(&self, label: &str) -> Result<MovedAside, VolumeError> {
        let failed = |source| VolumeError::Io { doing: "inspect", path: self.data_dir.clone(), source };
        let names: Vec<String> = match self.data_dir.strip_prefix(&self.root).ok().and_then(Path::to_str) {
            Some("") | None => self.own_entries().map_err(failed)?.iter().map(|entry| entry.name().into()).collect(),
            Some(relative) => vec![relative.to_owned()],
        };
        layout::move_entries_aside(&self.root, label, &names, &NOTES)
    }

    /// Clears a volume without data for a new member. The journal of an earlier server is moved aside.
    pub(crate) fn begin_member(&self, member: u32) -> io::Result<()> {
        if self.has_data()? || self.has_stray_data()? {
            return Err(io::Error::other("the data of another member is in the way"));
        }
        layout::move_leftovers(&self.root, &self.root.join("retired"), &self.own_entries()?)?;
        for note in NOTES {
            self.volume().remove_file(&self.root.join(note))?;
        }
        self.write_note(MEMBER, &member.to_string())
    }

    /// What is staged, once it is proven.
    pub(crate) fn staged(&self, kind: &str) -> io::Result<Staged> {
        staging::read_ready(self.volume(), &self.staging_dir(kind))
    }

    /// Records that the staged data is proven. Its server must have stopped.
    pub(crate) fn mark_staged(&self, kind: &str, staged: &Staged) -> io::Result<()> {
        staging::mark_ready(self.volume(), &self.staging_dir(kind), staged)
    }

    /// Durably moves a complete preload to where the agent does not remove it, and no later start uses it. Returns that path.
    pub(crate) fn claim_preload(&self) -> io::Result<PathBuf> {
        let claimed = self.staging_dir(CLAIMED);
        self.volume().rename(&self.staging_dir(preload::KIND).join("data"), &claimed)?;
        self.volume().sync_file_system(&claimed)?;
        // A removal begins with the description, so none has touched the files.
        self.staged(preload::KIND)?;
        Ok(claimed)
    }

    /// Moves a preload into an empty `dbPath`, and keeps the member's `_id`. [`Self::end_preload`] must follow, whatever the result.
    pub(crate) fn move_preload_in(&self, source: &Path) -> io::Result<()> {
        if !self.own_entries()?.is_empty() {
            return Err(io::Error::other("other files are in the way"));
        }
        self.require_same_layout(source)?;
        self.write_note(PRELOADING, "true")?;
        staging::move_in(self.volume(), source, &self.data_dir, TURTLE)
    }

    /// Whether [`Self::move_preload_in`] has begun, and [`Self::end_preload`] has not followed.
    pub(crate) fn is_preloading(&self) -> io::Result<bool> {
        Ok(self.note(PRELOADING)?.is_some())
    }

    /// Leaves all of a claimed preload in `dbPath`, or none of it on the volume. Safe to repeat.
    pub(crate) fn end_preload(&self) -> io::Result<()> {
        self.volume().remove_all(&self.staging_dir(CLAIMED))?;
        if !self.is_preloading()? {
            return Ok(());
        }
        if !self.has_data()? {
            for entry in self.own_entries()? {
                self.volume().remove_all(&entry.path)?;
            }
        }
        self.volume().sync_file_system(&self.root)?;
        self.remove_note(PRELOADING)
    }

    fn require_same_layout(&self, source: &Path) -> io::Result<()> {
        let entries = staging::entries(self.volume(), source, TURTLE)?;
        if entries.iter().any(|entry| self.is_foreign(&self.data_dir.join(entry.name()))) {
            return Err(io::Error::other("the staged data has a directory per database, unlike this member"));
        }
        Ok(())
    }

    /// Whether [`Self::install`] has begun for this kind.
    pub(crate) fn is_installing(&self, kind: &str) -> io::Result<bool> {
        let Some(staged) = if_found(self.staged(kind))? else { return Ok(false) };
        Ok(self.member()? == Some(staged.member))
    }

    /// Makes the staged data the member's. Safe to repeat.
    ///
    /// `dbPath` may be a mount, so the entries move one by one. There is no data to start on until the last has moved.
    pub(crate) fn install(&self, kind: &str) -> io::Result<()> {
        let staged = self.staged(kind)?;
        let has_begun = self.is_installing(kind)?;
        if has_begun && self.has_data()? {
            return Ok(());
        }
        let source = self.staging_dir(kind).join("data");
        self.require_same_layout(&source)?;
        if !has_begun {
            self.begin_member(staged.member)?;
        }
        self.write_note(VERSION, &staged.version)?;
        staging::move_in(self.volume(), &source, &self.data_dir, TURTLE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use std::fs;

    const PLACES: [&str; 3] = ["", "data/", "data/db/"];

    fn files(pod: &Pod, place: &str) -> Files {
        Files { root: pod.volume.clone(), data_dir: pod.volume.join(place).components().collect() }
    }

    fn write_data(pod: &Pod, place: &str) {
        for name in [TURTLE, "collection-0.wt", "journal/WiredTigerLog.1"] {
            fs::write(pod.at(&format!("{place}{name}")), name).unwrap();
        }
    }

    fn stage(pod: &Pod, files: &Files, member: u32) {
        write_data(pod, "staged/restore/data/");
        files.mark_staged("restore", &Staged { member, version: "8.0.1".to_owned() }).unwrap();
    }

    #[test]
    fn note_alone_is_an_empty_volume() {
        for place in PLACES {
            let pod = Pod::new();
            let files = files(&pod, place);
            files.begin_member(7).unwrap();
            fs::write(pod.at("pilot/state.json"), "{}").unwrap();
            assert_eq!(files.state(Some(&identity(7))), VolumeState::Empty, "{place}");
            write_data(&pod, place);
            assert_eq!(files.state(Some(&identity(8))), VolumeState::Holds(identity(7)), "{place}");
        }
    }

    #[test]
    fn table_that_was_created_after_a_wipe_is_no_data() {
        let pod = Pod::new();
        let files = files(&pod, "data");
        files.begin_member(7).unwrap();
        fs::write(pod.at("data/index-39.wt"), [0; 8192]).unwrap();
        assert_eq!(files.state(None), VolumeState::Holds(identity(7)));
        fs::write(pod.at("data/index-39.wt"), [0; 4096]).unwrap();
        assert_eq!(files.state(None), VolumeState::Empty);
        files.begin_member(8).unwrap();
        assert!(!files.data_dir.join("index-39.wt").exists());
    }

    #[test]
    fn damaged_or_misplaced_data_is_neither_empty_nor_started_on() {
        for path in ["data/shop/collection-0.wt", "data/db/WiredTiger.turtle", TURTLE] {
            let pod = Pod::new();
            let files = files(&pod, "data");
            fs::write(pod.at(path), "x").unwrap();
            assert_eq!(files.state(None), VolumeState::HoldsUnknown, "{path}");
            assert!(!files.has_data().unwrap() && files.begin_member(7).is_err(), "{path}");
        }
    }

    #[test]
    fn data_is_moved_aside_with_its_notes_and_without_the_pilots_files() {
        for place in PLACES {
            let pod = Pod::new();
            let files = files(&pod, place);
            files.begin_member(7).unwrap();
            write_data(&pod, place);
            fs::write(pod.at("pilot/state.json"), "{}").unwrap();
            let target = pod.volume.join("retired/7");
            assert_eq!(files.move_aside("7").unwrap(), MovedAside::Moved(target.clone()));
            assert_eq!(files.move_aside("7").unwrap(), MovedAside::Already(target.clone()));
            assert_eq!(files.state(None), VolumeState::Empty);
            assert!(target.join(place).join("collection-0.wt").exists() && target.join(MEMBER).exists(), "{place}");
            assert!(pod.volume.join("pilot/state.json").exists());
        }
    }

    #[test]
    fn staged_data_is_installed_once_and_never_over_a_member() {
        for place in PLACES {
            let pod = Pod::new();
            let files = files(&pod, place);
            assert!(files.install("restore").is_err());
            stage(&pod, &files, 7);
            files.install("restore").unwrap();
            files.install("restore").unwrap();
            assert_eq!(files.state(None), VolumeState::Holds(identity(7)));
            stage(&pod, &files, 8);
            assert!(files.install("restore").unwrap_err().to_string().contains("in the way"));
        }
    }

    #[test]
    fn preload_keeps_the_members_id_and_replaces_no_data() {
        for place in PLACES {
            let pod = Pod::new();
            let files = files(&pod, place);
            let source = files.staging_dir("preload").join("data");
            files.begin_member(8).unwrap();
            write_data(&pod, "staged/preload/data/");
            files.move_preload_in(&source).unwrap();
            files.end_preload().unwrap();
            assert!(files.has_data().unwrap() && !files.is_preloading().unwrap(), "{place}");
            assert_eq!(files.state(None), VolumeState::Holds(identity(8)));
            write_data(&pod, "staged/preload/data/");
            assert!(files.move_preload_in(&source).is_err(), "{place}");
        }
    }

    #[test]
    fn preload_is_claimed_only_once_and_only_while_complete() {
        let pod = Pod::new();
        let files = files(&pod, "data");
        write_data(&pod, "staged/preload/data/");
        assert!(files.claim_preload().is_err());
        files.end_preload().unwrap();
        write_data(&pod, "staged/preload/data/");
        files.mark_staged("preload", &Staged { member: 7, version: "8.0.1".to_owned() }).unwrap();
        let claimed = files.claim_preload().unwrap();
        assert!(claimed.join(TURTLE).exists());
        files.end_preload().unwrap();
        assert!(!claimed.exists() && files.claim_preload().is_err());
    }

    #[test]
    fn only_the_files_of_an_interrupted_preload_are_removed() {
        for place in PLACES {
            let pod = Pod::new();
            let files = files(&pod, place);
            files.begin_member(8).unwrap();
            fs::write(pod.at(&format!("{place}collection-0.wt")), "x").unwrap();
            files.end_preload().unwrap();
            assert_eq!(files.state(None), VolumeState::Holds(identity(8)), "{place}");
            files.write_note(PRELOADING, "true").unwrap();
            files.end_preload().unwrap();
            assert_eq!(files.state(None), VolumeState::Empty, "{place}");
            assert_eq!(files.member().unwrap(), Some(8));
        }
    }

    #[test]
    fn interrupted_install_is_not_started_on_and_resumes() {
        let pod = Pod::new();
        let files = files(&pod, "data");
        stage(&pod, &files, 7);
        files.begin_member(7).unwrap();
        fs::rename(pod.at("staged/restore/data/collection-0.wt"), pod.at("data/collection-0.wt")).unwrap();
        assert!(!files.has_data().unwrap());
        files.install("restore").unwrap();
        for name in [TURTLE, "collection-0.wt", "journal/WiredTigerLog.1"] {
            assert_eq!(fs::read_to_string(files.data_dir.join(name)).unwrap(), name);
        }
    }
}
