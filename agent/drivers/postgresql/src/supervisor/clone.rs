//! Copies another member beside the data directory, and installs the copy.

use super::server::Server;
use super::start::Label;
use super::upstream::Source;
use super::waiting::Interrupt;
use super::{first_copy, refused, seal, tool};
use crate::archive;
use crate::container::binaries::Binaries;
use crate::container::{TaskError, failed};
use crate::volume::{CLONE, Files};
use driver_core::backup::preload;
use election::Term;
use election::gate::{Outcome, Upstream};
use std::path::PathBuf;
use std::sync::atomic::Ordering;

/// The WAL is streamed through a temporary slot, because the position of the member's own counts for logical replication.
const OPTIONS: [&str; 6] =
    ["--wal-method=stream", "--checkpoint=fast", "--progress", "--no-sync", "--no-manifest", "--no-password"];
const NO_SPACE: &str = "No space left on device";

/// See [`election::gate::Action::Clone`].
pub(super) async fn stage(
    server: &Server,
    upstream: Upstream,
    discard: bool,
    interrupt: &Interrupt,
) -> Result<Outcome, TaskError> {
    let binaries = Binaries::installed(&server.launch).await?;
    // A running server would answer clients with an error that ends their search for the primary.
    if discard {
        server.fence().await;
    } else {
        server.stop(seal::STOP_WITHIN).await;
    }
    let source = Source::find(server, upstream).await?;
    let mut standby = None;
    // Only the first attempt spares the primary, so that nothing else can keep a member from joining.
    if server.is_new.swap(false, Ordering::Relaxed) {
        match first_copy::take_preload(server, &source).await {
            Ok(true) => {
                tracing::info!("starting from the preloaded data");
                return Ok(Outcome::Copied(upstream.term));
            }
            Ok(false) => {}
            Err(error) => tracing::warn!(%error, "cannot use the preloaded data"),
        }
        standby = first_copy::find_standby(server, upstream, &source).await?;
    }
    let target = server.on_volume(move |files| make_room(files, discard)).await?;
    let conninfo = match standby {
        Some(address) => {
            tracing::info!(%address, "cloning a standby");
            server.conninfo(address).await
        }
        None => server.primary_conninfo(source.address).await,
    };
    let mut command = binaries.command("pg_basebackup");
    command.args(OPTIONS).arg("--pgdata").arg(&target).arg("--dbname").arg(conninfo);
    let mut is_full = false;
    let copied =
        tool::run(server, "pg_basebackup", command, interrupt, |line| is_full |= line.contains(NO_SPACE)).await;
    if is_full && copied.is_err() {
        let remedy = if discard { "" } else { " beside the present data, or replace this member" };
        return Err(refused(format!("the volume is full: enlarge it to hold a copy of the primary{remedy}")));
    }
    copied?;
    let system_identifier = source.system_identifier;
    Ok(Outcome::Copied(server.on_volume(move |files| complete(files, system_identifier, standby.is_none())).await?))
}

/// See [`election::gate::Action::Install`].
pub(super) async fn install(server: &Server) -> Result<(), TaskError> {
    server.fence().await;
    // The next start deletes the old data.
    server.on_volume(|files| files.exchange_data(CLONE).map_err(failed("install the clone as", &files.data_dir))).await
}

fn make_room(files: &Files, discard: bool) -> Result<PathBuf, TaskError> {
    files.clear_staging(preload::KIND).map_err(failed("delete", &files.staging_dir(preload::KIND)))?;
    if discard {
        files.discard_data().map_err(failed("delete", &files.data_dir))?;
    }
    files.begin_staging(CLONE).map_err(failed("create", &files.staging_dir(CLONE)))
}

/// Makes the copy durable, and returns the timeline of the server that it was taken from.
fn complete(files: &Files, system_identifier: u64, needs_primary: bool) -> Result<Term, TaskError> {
    let copy = files.staged_data(CLONE);
    files.volume().sync_file_system(&copy).map_err(failed("sync", &copy))?;
    let copied_system = archive::system_identifier(files.volume(), &copy).map_err(refused)?;
    match Label::read(files, &copy)? {
        Some(Label { timeline: Some(timeline), is_from_primary, .. })
            if copied_system == system_identifier && (is_from_primary || !needs_primary) =>
        {
            Ok(timeline)
        }
        Some(_) | None => Err(refused("the copy was not taken from this cluster's primary")),
    }
}
