//! Where a new member gets its data without burdening the primary.
//!
//! It has acknowledged nothing, so it may begin with any data of its lineage. The gate checks that against the primary's history,
//! as it does for a member that was down.

use super::postmaster::{SEGMENT_SIZE, SYSTEM_IDENTIFIER, unreadable_control};
use super::refused;
use super::server::Server;
use super::start::REDO;
use super::timelines::Segment;
use super::upstream::Source;
use super::waiting::Pace;
use crate::container::binaries::Binaries;
use crate::container::{TaskError, failed};
use crate::sql::literal;
use crate::volume::{CLONE, Files};
use driver_core::backup::preload;
use driver_core::volume::if_found;
use election::VoterId;
use election::gate::Upstream;
use std::net::IpAddr;
use std::time::Duration;

/// A standby creates the slot for a new member once their pilots have heard of each other.
const SLOT_WITHIN: Duration = Duration::from_secs(5);
const ASK_EVERY: Duration = Duration::from_millis(100);

/// Stages this member's preload as its clone. False if there is none, or the primary cannot continue from it.
pub(super) async fn take_preload(server: &Server, source: &Source) -> Result<bool, TaskError> {
    let files = &server.launch.files;
    let directory = files.staging_dir(preload::KIND);
    let Some(staged) = if_found(files.staged(preload::KIND)).map_err(failed("read", &directory))? else {
        return Ok(false);
    };
    // Two restores of one backup have the same system identifier and timelines.
    let member = files.member().map_err(failed("read the identity in", &files.root))?;
    if member.and_then(|member| member.lineage) != Some(staged.lineage) {
        return Err(refused("the cluster has started from other data"));
    }
    let data = files.staged_data(preload::KIND);
    let control = Binaries::for_data(&server.launch, &data).await?.control(&data).await?;
    if control.number(SYSTEM_IDENTIFIER) != Some(source.system_identifier) {
        return Err(refused("the cluster has been upgraded since"));
    }
    let redo = control.lsn(REDO).ok_or_else(unreadable_control)?;
    let segment_size = control.number(SEGMENT_SIZE).ok_or_else(unreadable_control)?;
    if source.oldest > Segment::of(redo, segment_size) {
        return Err(refused("the primary no longer has the WAL that follows it"));
    }
    let take = move |files: &Files| files.restage(preload::KIND, CLONE).map_err(failed("move", &data));
    server.on_volume(take).await.map(|()| true)
}

/// The address of a standby whose copy begins on the term's timeline, and ends in WAL that the primary keeps for this member.
pub(super) async fn find_standby(
    server: &Server,
    upstream: Upstream,
    source: &Source,
) -> Result<Option<IpAddr>, TaskError> {
    // A standby's copy begins at the last checkpoint that it has replayed. A voter may be needed for commits, so it comes last.
    let current = format!(
        "SELECT application_name FROM pg_stat_replication, pg_control_checkpoint(), pg_replication_slots \
         WHERE slot_name = {} AND state = 'streaming' AND timeline_id = {} \
         AND replay_lsn > greatest(checkpoint_lsn, restart_lsn) ORDER BY sync_priority, replay_lsn DESC",
        literal(&server.me.slot_name(upstream.primary)),
        upstream.term.0
    );
    let rows = server.launch.access.member(source.address).await?.rows(&current).await?;
    let peers = server.standbys(None);
    for row in &rows {
        let Some(&peer) = peers.iter().find(|peer| peer.standby_name(upstream.term) == row.text(0)) else { continue };
        match confirm(server, peer).await {
            Ok(address) => return Ok(Some(address)),
            Err(error) => tracing::warn!(%error, "cannot clone a standby"),
        }
    }
    Ok(None)
}

/// Only that standby's volume has this member's slot, whichever server has taken its address.
async fn confirm(server: &Server, standby: VoterId) -> Result<IpAddr, TaskError> {
    let pace = Pace::new();
    while server.address(standby).is_none() && pace.elapsed() < SLOT_WITHIN {
        tokio::time::sleep(ASK_EVERY).await;
    }
    let address = server.address(standby).ok_or_else(|| refused("its address is not known"))?;
    let connection = server.launch.access.member(address).await?;
    let slot = literal(&server.me.slot_name(standby));
    let query = format!("SELECT 1 FROM pg_replication_slots WHERE slot_name = {slot} AND pg_is_in_recovery()");
    while connection.rows(&query).await?.is_empty() {
        if pace.elapsed() > SLOT_WITHIN {
            return Err(refused(format!("the server at {address} has no slot for this member")));
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
    Ok(address)
}
