//! Brings staged files to the end of their WAL, and makes them the start of a new lineage.

use super::refused;
use crate::access::PRIVATE;
use crate::container::binaries::Binaries;
use crate::container::config::altered::OUTRANKED;
use crate::container::config::extensions::Extensions;
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::lsn_text;
use crate::volume::Staged;
use driver_core::volume::{ORDINARY, if_found};
use election::Position;
use protocol::backup::Failure;
use protocol::cause::bad_data;
use std::io;
use std::path::Path;
use std::time::Instant;

const AUTO: &str = "postgresql.auto.conf";
/// The settings and access rules in a data directory. They belong to the cluster, so a backup does not bring back its own.
const CONFIGURATION: [&str; 6] =
    ["postgresql.conf", AUTO, "postgresql.altered.conf", OUTRANKED, "pg_hba.conf", "pg_ident.conf"];
const LARGEST_CONFIGURATION: u64 = 16 << 20;
/// The label of `max_prepared_transactions` in `pg_controldata`.
const MAX_PREPARED: &str = "max_prepared_xacts setting";
/// Where the recovery has ended. After a restart of the server, only the last line of its timeline's history has that.
const REPLAYED: &str = "SELECT coalesce(pg_last_wal_replay_lsn(), substring(\
    pg_read_file('pg_wal/' || left(pg_walfile_name(pg_current_wal_lsn()), 8) || '.history') \
    FROM '\\t(\\S+)\\t[^\\n]*\\s*$')::pg_lsn)";

/// Starts a private server that has replayed the staged WAL along the timeline of `end`, at least up to there.
pub(super) async fn recover(launch: &Launch, kind: &str, end: Position) -> Result<PrivateServer, TaskError> {
    let started = Instant::now();
    let data = launch.files.staged_data(kind);
    prepare(launch, &data).map_err(failed("prepare", &data))?;
    let timeline = end.timeline.0.to_string();
    let max_prepared = max_prepared(launch, &data).await?.to_string();
    let mut settings = vec![
        ("hot_standby", "off"),
        // The server then reads `pg_wal` alone.
        ("restore_command", "false"),
        // The other members would preload the spare segments.
        ("wal_recycle", "off"),
        ("recovery_target_timeline", timeline.as_str()),
        ("max_prepared_transactions", max_prepared.as_str()),
    ];
    // Only an extension can replay WAL records of its own kind.
    let extensions = Extensions::read(launch)?;
    if extensions.preloads() {
        // Its background workers must not run jobs on this data.
        settings.push(("max_worker_processes", "0"));
    }
    let server = PrivateServer::start(launch, kind, &data, &settings, &extensions.text()).await?;
    // A recovery takes a damaged record for the end of the WAL.
    let replayed = server.client.row(REPLAYED).await?.lsn(0);
    if replayed < Some(end.lsn) {
        server.kill().await;
        let failure = bad_data(format!(
            "the server replayed the WAL only up to {}, and not up to {}: restore \
             another backup, or to an earlier time",
            replayed.map_or_else(|| "its start".to_owned(), lsn_text),
            lsn_text(end.lsn)
        ));
        return Err(Failure { refused_after: replayed.map(|lsn| lsn.0), ..failure }.into());
    }
    tracing::info!(kind, ?end, took = ?started.elapsed(), "replayed the staged WAL");
    Ok(server)
}

/// Shuts the server down, and marks its data as ready, with a new identity.
pub(super) async fn seal(launch: &Launch, kind: &str, server: PrivateServer) -> Result<(), TaskError> {
    let binaries = server.binaries.clone();
    server.stop().await?;
    let data = launch.files.staged_data(kind);
    let Some(timeline) = binaries.control(&data).await?.timeline() else {
        return Err(refused("pg_controldata shows no timeline for the staged data: use the official image"));
    };
    copy_configuration(launch, &data).map_err(failed("copy the configuration to", &data))?;
    let staged = Staged::new(timeline, binaries.version.to_string());
    launch.files.mark_staged(kind, &staged).map_err(failed("mark as ready", &data))
}

fn prepare(launch: &Launch, data: &Path) -> io::Result<()> {
    let volume = launch.files.volume();
    // Every server reads this file, and the private one must not take the user's settings.
    volume.remove_file(&data.join(AUTO))?;
    volume.create(&data.join("recovery.signal"), ORDINARY).map(drop)
}

fn copy_configuration(launch: &Launch, data: &Path) -> io::Result<()> {
    let volume = launch.files.volume();
    for name in CONFIGURATION {
        match if_found(volume.read(&launch.files.data_dir.join(name), LARGEST_CONFIGURATION))? {
            Some(content) => volume.replace(&data.join(name), &content, PRIVATE)?,
            None => volume.remove_file(&data.join(name))?,
        }
    }
    Ok(())
}

/// The WAL may have more prepared transactions than were allowed when the files were copied.
async fn max_prepared(launch: &Launch, staged: &Path) -> Result<u32, TaskError> {
    let binaries = Binaries::for_data(launch, staged).await?;
    let saved = binaries.control(staged).await?.number::<u32>(MAX_PREPARED);
    let live = binaries.control(&launch.files.data_dir).await?.number::<u32>(MAX_PREPARED);
    Ok(saved.max(live).unwrap_or_default())
}
