//! The files that the server writes without a flush. A power cut or a full volume can leave them empty, and it does not replace them.

use crate::volume::Files;
use driver_core::volume::if_found;
use std::io;

/// The server generates each set only if all its files are missing.
const SETS: [&[&str]; 4] = [
    &["ca.pem", "ca-key.pem", "server-cert.pem", "server-key.pem", "client-cert.pem", "client-key.pem"],
    &["private_key.pem", "public_key.pem"],
    &["mysql_upgrade_history"],
    &["mysqld-auto.cnf"],
];

/// Sets aside each set that has an empty file.
pub(super) fn set_aside_empty(files: &Files) -> io::Result<()> {
    let volume = files.volume();
    for set in SETS {
        let mut found = Vec::new();
        for path in set.iter().map(|name| files.data_dir.join(name)) {
            // An adopted server may have links to files outside the volume, which are the user's.
            if let Ok(metadata) = volume.metadata(&path) {
                found.push((metadata.len() == 0, path));
            }
        }
        if !found.iter().any(|(is_empty, _)| *is_empty) {
            continue;
        }
        tracing::warn!(files = ?set, "a file is empty, so these get the suffix .torn");
        // The empty files go last, so that the next start finishes an interrupted pass.
        found.sort();
        for (_, path) in found {
            if_found(volume.rename(&path, &path.with_added_extension("torn")))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn empty_file_takes_only_its_own_set_along() {
        let volume = tempfile::tempdir().unwrap();
        let files = Files { root: volume.path().to_owned(), data_dir: volume.path().to_owned() };
        for (name, text) in [("ca.pem", "x"), ("server-key.pem", ""), ("private_key.pem", "x")] {
            fs::write(volume.path().join(name), text).unwrap();
        }
        set_aside_empty(&files).unwrap();
        let exists = |name| volume.path().join(name).exists();
        assert!(!exists("ca.pem") && !exists("server-key.pem"));
        assert!(exists("ca.pem.torn") && exists("private_key.pem"));
    }
}
