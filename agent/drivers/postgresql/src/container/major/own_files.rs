//! Carries the user's files over to the new data directory: settings, access rules, and whatever those include.

use driver_core::volume::if_found;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::{fs, io};

/// How the names of the server's own files begin, where `initdb` does not create them.
const SERVERS: [&str; 6] = ["pg_", "postmaster.", "backup_", "tablespace_map", "current_logfiles", "lost+found"];
const LOG: &str = "log";

/// `new` is a directory that `initdb` has just filled. None of its settings or rules remains.
pub(super) fn carry_over(old: &Path, new: &Path) -> io::Result<()> {
    for entry in fs::read_dir(new)? {
        let entry = entry?;
        if is_configuration(&entry.file_name().to_string_lossy()) {
            fs::remove_file(entry.path())?;
        }
    }
    for entry in fs::read_dir(old)? {
        let entry = entry?;
        let target = new.join(entry.file_name());
        if is_users(&entry.file_name().to_string_lossy()) && !target.exists() {
            // The server is running, and may remove a temporary file.
            if_found(copy(&entry.path(), &target))?;
        }
    }
    Ok(())
}

fn is_configuration(name: &str) -> bool {
    name.ends_with(".conf")
}

fn is_users(name: &str) -> bool {
    let is_servers = SERVERS.iter().any(|start| name.starts_with(start)) || name.ends_with(".signal") || name == LOG;
    is_configuration(name) || !is_servers
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let kind = fs::symlink_metadata(from)?.file_type();
    if kind.is_symlink() {
        symlink(fs::read_link(from)?, to)?;
    } else if kind.is_file() {
        fs::copy(from, to)?;
    } else if kind.is_dir() {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            copy(&entry.path(), &to.join(entry.file_name()))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;

    #[test]
    fn users_files_are_copied_and_no_rule_of_initdb_remains() {
        let pod = Pod::new();
        let kept = ["postgresql.conf", "pg_ident.conf", "conf.d/10-memory.conf", "root.crt"];
        let left = ["postmaster.pid", "standby.signal", "backup_label.old", "log/1.log", "pg_wal/1", "base/1/2"];
        for name in kept.iter().chain(&left).chain(&["PG_VERSION"]) {
            fs::write(pod.at(&format!("old/{name}")), "old").unwrap();
        }
        for name in ["postgresql.conf", "pg_hba.conf", "PG_VERSION", "base/1/1"] {
            fs::write(pod.at(&format!("new/{name}")), "new").unwrap();
        }
        let new = pod.volume.join("new");
        carry_over(&pod.volume.join("old"), &new).unwrap();
        assert!(kept.iter().all(|name| fs::read(new.join(name)).unwrap() == b"old"));
        assert!(left.iter().chain(&["pg_hba.conf"]).all(|name| !new.join(name).exists()));
        assert_eq!(fs::read(new.join("PG_VERSION")).unwrap(), b"new");
    }
}
