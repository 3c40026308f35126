//! Finishes the installation of a snapshot from the leader, which a power cut can undo.
//!
//! etcd renames `INDEX.snap.db` to `db` without flushing the directory, and writes the new Raft index into the old file as it
//! closes that. If the rename is lost, the old data passes for current, and the member serves and votes without most keys.

use crate::bolt::Database;
use crate::volume::Files;
use std::io;
use std::path::Path;

/// Call it before the server starts.
pub(super) fn install(files: &Files) -> io::Result<()> {
    // etcd itself replaces a file that is missing, and reports one that is damaged.
    install_with(files, |path| Database::open(path).and_then(|database| database.applied_index()).unwrap_or(0))
}

fn install_with(files: &Files, applied_index: impl FnOnce(&Path) -> u64) -> io::Result<()> {
    let volume = files.volume();
    let directory = files.member_dir().join("snap");
    let entries = volume.entries(&directory)?;
    let Some(newest) = entries.iter().filter_map(|entry| snapshot_index(entry.name())).max() else { return Ok(()) };
    let received = directory.join(format!("{newest:016x}.snap.db"));
    let current = files.database_file();
    // With a lower index, etcd notices it, and also knows whether its log has recorded the snapshot.
    if !volume.exists(&received)? || applied_index(&current) < newest {
        return Ok(());
    }
    // This loses nothing: the log has every entry after the newest snapshot, and etcd applies those again.
    eprintln!("installing {}, because its installation was interrupted", received.display());
    volume.rename(&received, &current)?;
    volume.sync_directory(&directory)
}

/// The index in a name of the form `TERM-INDEX.snap`.
fn snapshot_index(name: &str) -> Option<u64> {
    let (_term, index) = name.strip_suffix(".snap")?.split_once('-')?;
    u64::from_str_radix(index, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use std::fs;

    #[test]
    fn received_file_replaces_only_one_that_claims_the_newest_snapshot() {
        for (newest, applied, expected) in
            [(0x2a, 0x2a, "new"), (0x2a, 0x30, "new"), (0x2a, 0x29, "old"), (0x40, 0x40, "old")]
        {
            let pod = Pod::new();
            let files = Files { root: pod.volume.clone(), data_dir: pod.volume.join("data") };
            let directory = files.member_dir().join("snap");
            fs::create_dir_all(&directory).unwrap();
            for index in [0x10, newest] {
                fs::write(directory.join(format!("0000000000000002-{index:016x}.snap")), "").unwrap();
            }
            fs::write(directory.join("000000000000002a.snap.db"), "new").unwrap();
            fs::write(files.database_file(), "old").unwrap();
            install_with(&files, |_| applied).unwrap();
            assert_eq!(fs::read_to_string(files.database_file()).unwrap(), expected, "{newest} {applied}");
        }
    }
}
