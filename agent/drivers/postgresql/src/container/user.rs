//! Gives a name to a user that `/etc/passwd` lacks. `initdb`, `pg_upgrade` and `postgres --single` end without one.
//!
//! The official images have nss_wrapper for this purpose, and their entry point uses it in the same way.

use super::config::make_private;
use super::{TaskError, failed};
use crate::launch::Launch;
use rustix::process::{getegid, geteuid};
use std::path::{Path, PathBuf};
use std::{env, fs};
use tokio::process::Command;

/// How those programs complain, and what to do if there is no nss_wrapper.
pub(super) const NO_NAME: (&str, &str) = (
    "could not look up effective user ID",
    "set `runAsUser` to a user of the image, or add the package nss_wrapper to the image",
);
const WRAPPER: &str = "libnss_wrapper.so";
const LIBRARIES: [&str; 3] = ["/usr/lib", "/usr/lib64", "/lib"];

/// Has the program find an entry for this process's user.
pub(super) fn provide_name(launch: &Launch, command: &mut Command) -> Result<(), TaskError> {
    let (user, group) = (geteuid().as_raw(), getegid().as_raw());
    if has_entry(&fs::read_to_string("/etc/passwd").unwrap_or_default(), user) {
        return Ok(());
    }
    // Without the library, another name service may still know the user.
    let Some(wrapper) = LIBRARIES.iter().find_map(|directory| wrapper_in(Path::new(directory))) else { return Ok(()) };
    let directory = launch.config.join("user");
    make_private(&directory)?;
    let files = [
        ("NSS_WRAPPER_PASSWD", "passwd", format!("postgres:x:{user}:{group}:PostgreSQL:/:/bin/false\n")),
        ("NSS_WRAPPER_GROUP", "group", format!("postgres:x:{group}:\n")),
    ];
    for (variable, name, text) in files {
        let path = directory.join(name);
        fs::write(&path, text).map_err(failed("write", &path))?;
        command.env(variable, path);
    }
    let mut preloaded = wrapper.into_os_string();
    if let Some(others) = env::var_os("LD_PRELOAD") {
        preloaded.push(":");
        preloaded.push(others);
    }
    command.env("LD_PRELOAD", preloaded);
    Ok(())
}

fn has_entry(passwd: &str, user: u32) -> bool {
    passwd.lines().any(|line| line.split(':').nth(2).and_then(|id| id.parse().ok()) == Some(user))
}

/// Debian has a subdirectory for each architecture.
fn wrapper_in(directory: &Path) -> Option<PathBuf> {
    let below = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    std::iter::once(directory.to_owned()).chain(below).map(|path| path.join(WRAPPER)).find(|path| path.is_file())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_with_the_users_number_is_no_entry() {
        let passwd = "root:x:0:0:root:/root:/bin/sh\npostgres:x:70:999::/var/lib/postgresql:/bin/sh\n";
        assert!(has_entry(passwd, 70));
        assert!(!has_entry(passwd, 999));
    }

    #[test]
    fn wrapper_is_found_in_the_directory_of_an_architecture() {
        let libraries = tempfile::tempdir().unwrap();
        let directory = libraries.path().join("x86_64-linux-gnu");
        fs::create_dir(&directory).unwrap();
        assert_eq!(wrapper_in(libraries.path()), None);
        fs::write(directory.join(WRAPPER), "").unwrap();
        assert_eq!(wrapper_in(libraries.path()), Some(directory.join(WRAPPER)));
    }
}
