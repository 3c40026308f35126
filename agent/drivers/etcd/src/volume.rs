//! What etcd and the driver keep on the data volume.
//!
//! | Path | Contents |
//! | --- | --- |
//! | `DATA/member` | etcd's log and database file. It is a member's data only if it has a log. |
//! | `staged/KIND` | A data directory that is being built, and the file `ready` once it is proven |
//! | `before-upgrade/VERSION.db` | The database file as the last release line left it |
//! | `etcd-*` | Notes on versions and the peer URL |

use crate::members::identity;
use driver_core::layout::{self, Layout};
use driver_core::staging;
use driver_core::volume::Volume;
use protocol::database::{Disk, VolumeState};
use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

/// The note with the version that last ran.
pub(crate) const VERSION: &str = "etcd-version";
/// The note with the release line that all members have reached.
pub(crate) const CLUSTER_VERSION: &str = "etcd-cluster-version";
/// The note with the peer URL under which the cluster knows the member.
pub(crate) const PEER_URL: &str = "etcd-peer-url";
const NOTES: &[&str] = &[VERSION, CLUSTER_VERSION, PEER_URL, BEFORE_UPGRADE];
const BEFORE_UPGRADE: &str = "before-upgrade";

/// The data volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Files {
    /// Its mount path.
    pub(crate) root: PathBuf,
    /// etcd's `--data-dir`.
    pub(crate) data_dir: PathBuf,
}

/// A staged data directory that a private server has served.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Staged {
    pub(crate) member: u64,
    pub(crate) revision: u64,
    /// The number of keys at that revision.
    pub(crate) keys: u64,
    /// The version of the server that has served it.
    pub(crate) version: String,
}

impl Files {
    pub(crate) fn volume(&self) -> Volume<'_> {
        Volume::new(&self.root)
    }

    pub(crate) fn member_dir(&self) -> PathBuf {
        self.data_dir.join("member")
    }

    pub(crate) fn database_file(&self) -> PathBuf {
        self.member_dir().join("snap/db")
    }

    pub(crate) fn staging_dir(&self, kind: &str) -> PathBuf {
        self.root.join("staged").join(kind)
    }

    /// The copy of the database file that this version left.
    pub(crate) fn copy_before_upgrade(&self, version: &str) -> PathBuf {
        self.root.join(BEFORE_UPGRADE).join(format!("{version}.db"))
    }

    pub(crate) fn disk(&self) -> Option<Disk> {
        layout::disk_usage(&self.root)
    }

    /// The member whose log is in the data directory. `None` if there is no log.
    pub(crate) fn owner(&self) -> io::Result<Option<DatabaseIdentity>> {
        self.owner_of(&self.member_dir())
    }

    fn owner_of(&self, member_dir: &Path) -> io::Result<Option<DatabaseIdentity>> {
        let entries = self.volume().entries(&member_dir.join("wal"))?;
        let Some(log) = entries.iter().filter(|entry| entry.name().ends_with(".wal")).min_by_key(|entry| &entry.path)
        else {
            return Ok(None);
        };
        let mut head = Vec::new();
        self.volume().open(&log.path)?.take(256).read_to_end(&mut head)?;
        match crate::wal::member_id(&head) {
            Some(id) => Ok(Some(identity(id))),
            None => Err(io::Error::new(ErrorKind::InvalidData, "the write-ahead log names no member")),
        }
    }

    /// A failed join leaves a database file without a log, which is no member's data.
    pub(crate) fn state(&self, layout: &Layout, known: Option<&DatabaseIdentity>) -> VolumeState {
        let found = layout.look(&self.root, known);
        if matches!(found, VolumeState::Empty | VolumeState::Unreadable) {
            return found;
        }
        match self.owner() {
            Ok(Some(owner)) => VolumeState::Holds(owner),
            Ok(None) if self.has_only_leftovers() => VolumeState::Empty,
            Ok(None) => found,
            Err(error) if error.kind() == ErrorKind::InvalidData => found,
            Err(error) => {
                tracing::warn!(%error, "cannot read the write-ahead log");
                VolumeState::Unreadable
            }
        }
    }

    /// Whether a `member` directory without a log is all that made the volume look used.
    fn has_only_leftovers(&self) -> bool {
        let is_alone = self.data_dir == self.root
            || self
                .volume()
                .entries(&self.data_dir)
                .is_ok_and(|all| all.iter().all(|entry| !is_other_directory(entry)));
        let is_moving = |entry: &driver_core::volume::Entry| entry.name().ends_with(".moving");
        is_alone
            && !self.has_separate_log()
            && self.volume().entries(&self.root.join("retired")).is_ok_and(|all| !all.iter().any(is_moving))
    }

    /// Whether a directory of the volume is the `--wal-dir` of a member that ran without a pilot.
    fn has_separate_log(&self) -> bool {
        let holds_log = |directory: &driver_core::volume::Entry| {
            let entries = self.volume().entries(&directory.path);
            entries.is_ok_and(|all| all.iter().any(|entry| entry.name().ends_with(".wal")))
        };
        self.volume().entries(&self.root).is_ok_and(|all| all.iter().any(holds_log))
    }

    /// Moves a `member` directory without a log aside. etcd would otherwise take its database file as the state of a new log.
    pub(crate) fn clear_leftovers(&self) -> io::Result<()> {
        for note in [VERSION, CLUSTER_VERSION, PEER_URL] {
            self.volume().remove_file(&self.root.join(note))?;
        }
        if !self.volume().exists(&self.member_dir())? {
            return Ok(());
        }
        let target = self.root.join("retired").join(format!("without-log-{:08x}", rand::random::<u32>()));
        self.volume().create_directories(&target)?;
        self.volume().rename(&self.member_dir(), &target.join("member"))
    }

    /// What is staged, once it is proven.
    pub(crate) fn staged(&self, kind: &str) -> io::Result<Staged> {
        staging::read_ready(self.volume(), &self.staging_dir(kind))
    }

    /// Whether the staged data directory is still the one that was proven.
    pub(crate) fn is_intact(&self, kind: &str, staged: &Staged) -> io::Result<bool> {
        Ok(self.owner_of(&self.staging_dir(kind).join("data/member"))? == Some(identity(staged.member)))
    }

    /// Makes the staged data the member's, in one rename. Safe to repeat.
    pub(crate) fn install(&self, kind: &str) -> io::Result<()> {
        let staged = self.staged(kind)?;
        match self.owner()? {
            Some(owner) if owner == identity(staged.member) => return Ok(()),
            Some(owner) => return Err(io::Error::other(format!("the data of the member {owner} is in the way"))),
            None => self.clear_leftovers()?,
        }
        self.volume().create_directories(&self.data_dir)?;
        self.volume().rename(&self.staging_dir(kind).join("data/member"), &self.member_dir())?;
        self.volume().sync_directory(&self.data_dir)?;
        self.volume().sync_directory(&self.root)
    }
}

/// A directory that may hold a member's data under another `--data-dir`.
fn is_other_directory(entry: &driver_core::volume::Entry) -> bool {
    entry.kind.is_dir() && entry.name() != "member"
}

/// The layout for the data directory of this name. It is built once, and lives as long as the process.
pub(crate) fn layout(data: &str) -> Layout {
    let name: &'static str = if data.is_empty() { "member" } else { String::leak(data.to_owned()) };
    Layout { data: Vec::leak(vec![name]), companions: NOTES }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wal::tests::{HEAD, ID};
    use driver_core::testing::Pod;
    use std::fs;

    fn files(pod: &Pod) -> Files {
        Files { root: pod.volume.clone(), data_dir: pod.volume.join("data") }
    }

    #[test]
    fn only_a_log_makes_a_member() {
        let pod = Pod::new();
        let state = || files(&pod).state(&layout("data"), Some(&DatabaseIdentity::new("old")));
        fs::write(pod.at("data/member/snap/db"), "x").unwrap();
        assert_eq!(state(), VolumeState::Empty);
        fs::write(pod.at("data/member/wal/0-0.wal"), HEAD).unwrap();
        assert_eq!(state(), VolumeState::Holds(identity(ID)));
    }

    #[test]
    fn database_file_of_a_failed_join_is_moved_aside() {
        let pod = Pod::new();
        let files = files(&pod);
        fs::write(pod.at("data/member/snap/db"), "x").unwrap();
        files.clear_leftovers().unwrap();
        assert!(!files.member_dir().exists());
        let kept = fs::read_dir(files.root.join("retired")).unwrap().next().unwrap().unwrap().path();
        assert_eq!(fs::read_to_string(kept.join("member/snap/db")).unwrap(), "x");
    }

    #[test]
    fn data_in_another_directory_or_with_a_damaged_log_is_not_empty() {
        for path in ["data/default.etcd/member/wal/0-0.wal", "data/member/wal/0-0.wal"] {
            let pod = Pod::new();
            fs::write(pod.at(path), "damaged").unwrap();
            assert_eq!(files(&pod).state(&layout("data"), None), VolumeState::HoldsUnknown, "{path}");
        }
    }

    #[test]
    fn data_with_a_separate_log_directory_is_not_empty() {
        let pod = Pod::new();
        fs::write(pod.at("member/snap/db"), "x").unwrap();
        fs::write(pod.at("wal/0-0.wal"), HEAD).unwrap();
        let files = Files { root: pod.volume.clone(), data_dir: pod.volume.clone() };
        assert_eq!(files.state(&layout(""), None), VolumeState::HoldsUnknown);
    }

    #[test]
    fn staged_data_is_installed_once_and_never_over_a_member() {
        let pod = Pod::new();
        let files = files(&pod);
        assert!(files.install("restore").is_err());
        let stage = |member| {
            let staged = Staged { member, revision: 1, keys: 0, version: String::new() };
            fs::write(pod.at("staged/restore/ready"), serde_json::to_vec(&staged).unwrap()).unwrap();
            fs::write(pod.at("staged/restore/data/member/wal/0-0.wal"), HEAD).unwrap();
        };
        stage(ID);
        files.install("restore").unwrap();
        files.install("restore").unwrap();
        assert_eq!(files.owner().unwrap(), Some(identity(ID)));
        stage(7);
        assert!(files.install("restore").unwrap_err().to_string().contains("in the way"));
    }
}
