//! A copy of the agent's binary, from which the database's container runs tasks if its launcher is of another version.
//!
//! That container can change the copy. So the agent never reads or executes it, and follows no link on the way to it.

use driver_core::system::evict_from_cache;
use driver_core::volume::Volume;
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// This link also leads to a binary that has been replaced since the process started.
const RUNNING: &str = "/proc/self/exe";
/// The page cache counts towards the pilot's memory limit, so it is emptied after this many bytes.
const FLUSH_EVERY: u64 = 8 << 20;

/// The copy has one name for all versions, so none piles up. A task that still runs keeps the file that it was started from.
#[derive(Debug)]
pub(super) struct OwnBinary {
    source: PathBuf,
    path: PathBuf,
    /// The copy that this process has made. Any other may be of another version.
    made: Mutex<Option<Metadata>>,
}

impl OwnBinary {
    /// Copies nothing yet. The directory of the launcher's socket has the same path in both containers.
    pub(super) fn beside(socket: &Path) -> Self {
        Self { source: RUNNING.into(), path: socket.with_file_name("agent").join("pilot"), made: Mutex::default() }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Makes the copy, unless it is still there. This blocks.
    pub(super) fn provide(&self) -> io::Result<()> {
        let mut made = self.made.lock().unwrap_or_else(PoisonError::into_inner);
        let volume = Volume::around(&self.path, 2);
        if let (Some(made), Ok(found)) = (&*made, volume.metadata(&self.path))
            && (made.ino(), made.len(), made.mode()) == (found.ino(), found.len(), found.mode())
        {
            return Ok(());
        }
        let new = self.path.with_added_extension("new");
        volume.create_directories(self.path.parent().unwrap_or(&self.path))?;
        volume.remove_file(&new)?;
        // In a pod, the link always fails, because the volume is another mount. It saves the sandbox many large copies.
        let written = volume.link_from_outside(&self.source, &new).or_else(|_| copy(&self.source, volume, &new));
        let replaced = written.and_then(|()| volume.rename(&new, &self.path));
        // It is left by a failure, and by a rename between two links to one file.
        volume.remove_file(&new)?;
        replaced?;
        *made = Some(volume.metadata(&self.path)?);
        Ok(())
    }
}

/// The kernel copies the bytes, or shares them if the file system has reflinks.
fn copy(source: &Path, volume: Volume<'_>, to: &Path) -> io::Result<()> {
    let source = File::open(source)?;
    let mut file = volume.create(to, 0o555)?;
    while io::copy(&mut (&source).take(FLUSH_EVERY), &mut file)? > 0 {
        file.sync_data()?;
        // This is only advice.
        let _ = evict_from_cache(&file, 0);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::symlink;

    /// The agent of a version whose binary has this content, in a pod whose shared directory is `run`.
    fn agent(root: &Path, content: &str) -> OwnBinary {
        let source = root.join(content);
        fs::write(&source, content).unwrap();
        fs::create_dir_all(root.join("run")).unwrap();
        OwnBinary { source, ..OwnBinary::beside(&root.join("run/launcher.sock")) }
    }

    fn names(directory: &Path) -> Vec<String> {
        let entries = fs::read_dir(directory).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    }

    #[test]
    fn upgrade_replaces_the_copy_and_a_running_task_keeps_its_file() {
        let root = tempfile::tempdir().unwrap();
        let old = agent(root.path(), "old");
        assert_eq!(names(&root.path().join("run")), [""; 0]);
        old.provide().unwrap();
        let running = File::open(old.path()).unwrap();

        // The second time, the agent has only been restarted.
        for _ in 0..2 {
            agent(root.path(), "new").provide().unwrap();
            assert_eq!(fs::read_to_string(old.path()).unwrap(), "new");
            assert_eq!(names(&root.path().join("run/agent")), ["pilot"]);
        }
        assert_eq!(io::read_to_string(running).unwrap(), "old");
    }

    #[test]
    fn copy_is_made_again_only_if_it_has_changed() {
        let root = tempfile::tempdir().unwrap();
        let binary = agent(root.path(), "new");
        binary.provide().unwrap();
        fs::remove_file(binary.path()).unwrap();
        fs::write(binary.path(), "another").unwrap();
        binary.provide().unwrap();
        assert_eq!(fs::read_to_string(binary.path()).unwrap(), "new");

        fs::remove_file(&binary.source).unwrap();
        binary.provide().unwrap();
    }

    #[test]
    fn links_in_the_shared_directory_are_not_followed() {
        let root = tempfile::tempdir().unwrap();
        let binary = agent(root.path(), "new");
        let outside = root.path().join("outside");
        fs::create_dir(&outside).unwrap();
        fs::write(outside.join("key"), "kept").unwrap();
        let directory = root.path().join("run/agent");

        symlink(&outside, &directory).unwrap();
        assert!(binary.provide().is_err());

        fs::remove_file(&directory).unwrap();
        fs::create_dir(&directory).unwrap();
        for name in ["pilot", "pilot.new"] {
            symlink(outside.join("key"), directory.join(name)).unwrap();
        }
        binary.provide().unwrap();
        assert!(!binary.path().is_symlink());
        assert_eq!(names(&outside), ["key"]);
        assert_eq!(fs::read_to_string(outside.join("key")).unwrap(), "kept");
    }

    #[test]
    fn failed_copy_leaves_no_file() {
        let root = tempfile::tempdir().unwrap();
        // A directory can be opened, but neither linked nor read.
        let binary = OwnBinary { source: root.path().to_owned(), ..agent(root.path(), "new") };
        assert!(binary.provide().is_err());
        assert_eq!(names(&root.path().join("run/agent")), [""; 0]);
    }

    #[test]
    fn copy_across_mounts_is_whole_and_executable() {
        let root = tempfile::tempdir().unwrap();
        let content: Vec<u8> = (0..=250).cycle().take(FLUSH_EVERY as usize + 1000).collect();
        let source = root.path().join("source");
        fs::write(&source, &content).unwrap();
        let to = root.path().join("copy");
        copy(&source, Volume::new(root.path()), &to).unwrap();
        assert!(fs::read(&to).unwrap() == content);
        assert_eq!(fs::metadata(&to).unwrap().mode() & 0o700, 0o500);
    }
}
