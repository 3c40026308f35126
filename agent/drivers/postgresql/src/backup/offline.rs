//! `pilot backup show` and `export` for a backup of PostgreSQL.

use super::description::{self, Description};
use super::files::{self, WAL};
use crate::archive;
use crate::sql::lsn_text;
use driver_core::backup::drops::Scanner;
use driver_core::backup::format::Marker;
use driver_core::backup::offline::{Detail, OfflineBackups};
use driver_core::backup::{Backup, Meter, Repository, Result, io_failure, single};
use driver_core::volume::{ORDINARY, Volume, if_found};
use election::Lsn;
use futures_util::future::LocalBoxFuture;
use policies::job::backup::time;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::{fs, io};

/// What the first start of an exported backup needs.
const FIRST_START: [&str; 3] = [
    // Without it, a server refuses to recover from `pg_wal` alone.
    "restore_command = 'false'",
    // A hot standby needs the cluster's limits, which are not in the data directory.
    "hot_standby = off",
    // A subscription would take changes from its slot that the original then never gets.
    "max_logical_replication_workers = 0",
];

pub(crate) struct Offline;

impl OfflineBackups for Offline {
    fn recognizes(&self, marker: &Marker) -> bool {
        description::require_own(marker).is_ok()
    }

    fn drop_scanner(&self, marker: &Marker) -> Option<Box<dyn Scanner>> {
        let (_, summary) = single::only_member(marker).ok()?;
        let major = summary.member.version.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()?;
        Some(Box::new(archive::WalScanner::new(major)))
    }

    fn export<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
        folder: &'a Path,
        meter: &'a Meter,
    ) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(export(repository, backup, folder, meter))
    }

    fn describe<'a>(
        &'a self,
        repository: &'a Repository,
        backup: &'a Backup,
    ) -> LocalBoxFuture<'a, Result<Vec<Detail>>> {
        Box::pin(async move { Ok(details(Description::read(repository, backup).await?)) })
    }
}

fn details(saved: Description) -> Vec<Detail> {
    let text = |name, text: String| Detail::new(name, text.clone(), text.into());
    let names: Vec<String> = saved.databases.iter().map(|name| name.escape_debug().to_string()).collect();
    vec![
        text("until", time::format(saved.end.time)),
        text("system", saved.system_identifier.to_string()),
        Detail::new("timeline", saved.end.term.to_string(), saved.end.term.into()),
        text("wal", format!("{} to {}", lsn_text(saved.start), lsn_text(Lsn(saved.end.position)))),
        Detail::new("databases", names.join(", "), saved.databases.into()),
    ]
}

/// Writes `data`, a data directory that recovers to the backup's last commit when a server starts on it.
async fn export(repository: &Repository, backup: &Backup, folder: &Path, meter: &Meter) -> Result<()> {
    let saved = Description::read(repository, backup).await?;
    let data = folder.join("data");
    single::export(repository, backup, folder, &data, meter).await?;
    let volume = Volume::new(folder);
    let failed = &io_failure("write to", &data);
    files::create_directories(volume, &data, &saved.directories).map_err(failed)?;
    let wal = archive::cut(volume, &data.join(WAL), saved.end)?;
    request_recovery(volume, &data, wal.timeline, saved.max_prepared).map_err(failed)?;
    fs::set_permissions(&data, fs::Permissions::from_mode(0o700)).map_err(failed)
}

/// Crash recovery would not follow a change of timeline during the backup.
fn request_recovery(volume: Volume<'_>, data: &Path, timeline: u32, max_prepared: u32) -> io::Result<()> {
    let path = data.join("postgresql.auto.conf");
    let mut settings = if_found(fs::read(&path))?.unwrap_or_default();
    let added = format!(
        "\n# For the first start of an exported backup. Remove these afterwards.\n{}\n\
         max_prepared_transactions = {max_prepared}\nrecovery_target_timeline = '{timeline}'\n",
        FIRST_START.join("\n")
    );
    if !settings.ends_with(added.as_bytes()) {
        settings.extend(added.bytes());
        volume.replace(&path, &settings, ORDINARY)?;
    }
    volume.replace(&data.join("recovery.signal"), b"", ORDINARY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;

    #[test]
    fn repeated_export_requests_the_recovery_once() {
        let pod = Pod::new();
        fs::write(pod.at("postgresql.auto.conf"), "work_mem = '8MB'").unwrap();
        for _ in 0..2 {
            request_recovery(Volume::new(&pod.volume), &pod.volume, 12, 5).unwrap();
        }
        let settings = fs::read_to_string(pod.at("postgresql.auto.conf")).unwrap();
        let lines: Vec<&str> = settings.lines().filter(|line| !line.starts_with('#')).collect();
        let expected = [
            "work_mem = '8MB'",
            "restore_command = 'false'",
            "hot_standby = off",
            "max_logical_replication_workers = 0",
            "max_prepared_transactions = 5",
            "recovery_target_timeline = '12'",
        ];
        assert_eq!(lines, expected);
        assert!(pod.at("recovery.signal").exists());
    }
}
