//! Makes a single server that ran without pilots the only voter of a new lineage. Every step is safe to repeat.

use super::accounts::Attributes;
use super::binaries::Binaries;
use super::config::raw::settings_in;
use super::config::{altered, make_private};
use super::{TaskError, failed, form};
use crate::launch::Launch;
use crate::settings::UserFiles;
use crate::volume::{Files, ORIGIN, PG_VERSION, Staged};
use rustix::fs::Access;
use std::path::Path;
use std::{fs, io};

/// The kind of its private server, and the volume's origin.
const ADOPT: &str = "adopt";
const LOCK_FILE: &str = "postmaster.pid";

pub(super) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    let is_at_root = files.has_data_at_root().map_err(failed("inspect", &files.root))?;
    let found = if is_at_root { &files.root } else { &files.data_dir };
    check(found)?;
    if is_at_root {
        check_includes(found)?;
    } else {
        check_parent(found)?;
    }
    let binaries = Binaries::for_data(launch, found).await?;
    // A move that has begun has passed this check, and may have separated files that include each other.
    let is_moving = is_at_root && files.data_dir.exists();
    if !is_moving {
        form::check_own_settings(launch, &binaries, found).await?;
    }
    tracing::info!("adopting the data in {}", found.display());
    files.volume().remove_file(&found.join(LOCK_FILE)).map_err(failed("unlock", found))?;
    if is_at_root {
        make_private(&files.data_dir)?;
        move_from_root(files).map_err(failed("move the data to", &files.data_dir))?;
    }
    let user = UserFiles::read(&launch.config).map_err(failed("read the pilot's settings in", &launch.config))?;
    altered::note_outranked(&files.data_dir, &user.settings).map_err(failed("write to", &files.data_dir))?;
    let timeline = form::enroll(launch, &binaries, ADOPT, &files.data_dir, Attributes::Set).await?;
    let founder = Staged::new(timeline, binaries.version.to_string());
    files.begin_founder(founder.id, founder.lineage, timeline).map_err(failed("write to", &files.root))?;
    files.write_note(ORIGIN, ADOPT).map_err(failed("write to", &files.root))
}

/// Refuses data that a cluster cannot start from, before anything is changed.
fn check(data: &Path) -> Result<(), TaskError> {
    let refuse = |problem: &str| Err(TaskError::Refused(format!("{} is not adopted: {problem}", data.display())));
    if !data.join(PG_VERSION).exists() {
        return refuse("it has no PG_VERSION. Set `data` in driver.yaml to PGDATA, relative to the volume");
    }
    if data.join("standby.signal").exists() || data.join("recovery.signal").exists() {
        return refuse(
            "it is a standby's, or in a recovery. Adopt the primary, or finish the recovery without a pilot",
        );
    }
    if data.join("pg_wal").is_symlink() {
        return refuse("pg_wal is a link. Stop the server, and move the WAL into the data directory");
    }
    if form::linked_part(data)?.is_some() {
        return refuse(
            "it has a tablespace in another directory, which a clone cannot replace. Without a pilot, move its tables \
             with ALTER ... SET TABLESPACE pg_default, and drop it",
        );
    }
    if is_in_use(data) {
        return refuse("a server is running on it. Stop that server first");
    }
    Ok(())
}

/// A clone or restore replaces the data directory by a rename. The image of 18 creates its parent as root.
fn check_parent(data: &Path) -> Result<(), TaskError> {
    let parent = data.parent().unwrap_or(data);
    rustix::fs::access(parent, Access::WRITE_OK).map_err(|error| {
        TaskError::Refused(format!(
            "{} is not adopted, because a clone or restore could not replace it ({error}): as root in the pod without a \
             pilot, run `chown postgres {}`",
            data.display(),
            parent.display()
        ))
    })
}

/// An absolute path into a data directory at the volume's root leads nowhere after the move.
fn check_includes(root: &Path) -> Result<(), TaskError> {
    for setting in settings_in(&root.join("postgresql.conf")) {
        if let Some(path) = setting.included().filter(|path| path.starts_with(root)) {
            return Err(TaskError::Refused(format!(
                "{} is not adopted, because its files move into a subdirectory, and postgresql.conf includes {}: without a \
                 pilot, make that path relative",
                root.display(),
                path.display()
            )));
        }
    }
    Ok(())
}

/// The process ID in the lock file is usually that of an earlier container. A postmaster works in its data directory.
fn is_in_use(data: &Path) -> bool {
    let lock = fs::read_to_string(data.join(LOCK_FILE)).unwrap_or_default();
    let Some(pid) = lock.lines().next().and_then(|line| line.parse::<i32>().ok()) else { return false };
    let works_in = fs::read_link(format!("/proc/{}/cwd", pid.unsigned_abs()));
    let is_postgres = fs::read_to_string(format!("/proc/{}/comm", pid.unsigned_abs()));
    is_postgres.is_ok_and(|name| name.trim() == "postgres") && works_in.ok() == fs::canonicalize(data).ok()
}

/// `PG_VERSION` moves last, so an interrupted move is resumed, and the image never initializes over its remains.
fn move_from_root(files: &Files) -> io::Result<()> {
    let volume = files.volume();
    let mut entries = files.servers_entries()?;
    entries.retain(|entry| entry.path != files.data_dir);
    entries.sort_by_key(|entry| entry.name() == PG_VERSION);
    let target = |path: &Path| files.data_dir.join(path.file_name().unwrap_or_default());
    if let Some(entry) = entries.iter().find(|entry| target(&entry.path).exists()) {
        return Err(io::Error::other(format!("it already has `{}`: inspect both copies, and keep one", entry.name())));
    }
    for entry in &entries {
        if entry.name() == PG_VERSION {
            volume.sync_file_system(&files.root)?;
        }
        volume.rename(&entry.path, &target(&entry.path))?;
    }
    volume.sync_file_system(&files.root)
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;

    #[test]
    fn interrupted_move_from_the_root_is_finished_and_leaves_the_pilots_files() {
        let pod = Pod::new();
        let files = Files::new(&pod.volume, "");
        let stay = ["pilot/state", "launcher/state", "lost+found/1", "postgresql-version", "pgdata/base/5/1259"];
        let moved = ["PG_VERSION", "global/pg_control", "postgresql.conf"];
        for name in stay.iter().chain(&moved) {
            fs::write(pod.at(name), "17").unwrap();
        }
        assert!(files.has_data_at_root().unwrap());
        move_from_root(&files).unwrap();
        assert!(stay.iter().all(|name| pod.volume.join(name).exists()));
        assert!(moved.iter().all(|name| files.data_dir.join(name).exists() && !pod.volume.join(name).exists()));
    }

    #[test]
    fn standby_and_outside_tablespace_are_refused() {
        let pod = Pod::new();
        fs::write(pod.at(PG_VERSION), "17").unwrap();
        fs::write(pod.at(LOCK_FILE), format!("{}\n", std::process::id())).unwrap();
        check(&pod.volume).unwrap();
        pod.link("pg_tblspc/16384", "private");
        assert!(check(&pod.volume).unwrap_err().to_string().contains("tablespace"));
        fs::write(pod.at("standby.signal"), "").unwrap();
        assert!(check(&pod.volume).unwrap_err().to_string().contains("standby"));
    }

    #[test]
    fn include_that_the_move_would_break_is_refused() {
        let pod = Pod::new();
        let file = pod.at("postgresql.conf");
        fs::write(&file, "include_dir 'conf.d'\ninclude '/elsewhere/extra.conf'\n").unwrap();
        check_includes(&pod.volume).unwrap();
        fs::write(&file, format!("include_if_exists '{}/extra.conf'\n", pod.volume.display())).unwrap();
        assert!(check_includes(&pod.volume).unwrap_err().to_string().contains("extra.conf"));
    }
}
