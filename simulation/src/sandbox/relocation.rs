//! Moves root's default sandbox out of its home directory, which the user `nobody` cannot enter.
//!
//! A link stays in the usual place, so that every command finds the sandbox without `--dir`.

use super::home::{Home, Wish};
use super::unprivileged::closed_ancestor;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};

/// All users can enter its parents, and only root can create it.
const RELOCATED: &str = "/var/lib/pilotmesh-sandbox";

/// The directory that has the default sandbox.
pub(super) fn resolve(usual: PathBuf) -> PathBuf {
    let relocated = Path::new(RELOCATED);
    if fs::read_link(&usual).is_ok_and(|target| target == relocated) { relocated.to_owned() } else { usual }
}

/// Leaves the link, if it is needed. A sandbox in the usual place stays there, unless `fresh` is set.
pub(super) fn relocate(usual: &Path, fresh: bool) -> io::Result<()> {
    if let Some(parent) = usual.parent() {
        DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
    }
    if usual.is_symlink() || closed_ancestor(usual).is_none() {
        return Ok(());
    }
    if usual.exists() {
        if !fresh {
            return Ok(());
        }
        // This refuses a running sandbox, and a directory with other files.
        let _locked = Home::take(usual, Wish { fresh, ..Wish::default() }).map_err(io::Error::other)?;
        fs::remove_dir_all(usual)?;
    }
    symlink(RELOCATED, usual)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sandbox_below_a_private_directory_is_relocated() {
        let home = tempfile::tempdir().unwrap();
        let usual = home.path().join("state/sandbox");
        assert_eq!(resolve(usual.clone()), usual);
        for fresh in [false, true] {
            relocate(&usual, fresh).unwrap();
            assert_eq!(resolve(usual.clone()), Path::new(RELOCATED));
        }
    }

    #[test]
    fn existing_sandbox_gives_way_only_to_a_fresh_one() {
        let home = tempfile::tempdir().unwrap();
        let usual = home.path().join("state/sandbox");
        drop(Home::take(&usual, Wish::default()).unwrap());
        relocate(&usual, false).unwrap();
        assert_eq!(resolve(usual.clone()), usual);
        relocate(&usual, true).unwrap();
        assert_eq!(resolve(usual), Path::new(RELOCATED));
    }

    #[test]
    fn directory_with_other_files_is_never_removed() {
        let home = tempfile::tempdir().unwrap();
        let usual = home.path().join("state/sandbox");
        DirBuilder::new().recursive(true).mode(0o700).create(&usual).unwrap();
        fs::write(usual.join("notes"), "").unwrap();
        assert!(relocate(&usual, true).is_err());
        assert!(usual.join("notes").exists());
    }
}
