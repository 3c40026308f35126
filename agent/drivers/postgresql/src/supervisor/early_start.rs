//! Starts a sealed member's server before the election has a result.
//!
//! Every start replays the WAL since the last checkpoint. This lets all members do so at the same time, instead of first those that
//! have crashed, then the winner, and then its standbys. The server has no upstream and no clients, so the seal stays valid.

use super::closed::Reach;
use super::server::Server;
use super::start::Prepared;
use super::{refused, seal};
use crate::container::TaskError;

/// Starts the server with its port, and does not wait for the replay. The member must be sealed, and no action may be running.
pub(super) async fn begin(server: &Server) -> Result<(), TaskError> {
    tracing::info!("starting the server for the coming election");
    let prepared = Prepared::new(server).await?;
    let timeline = prepared.timeline;
    prepared.start(server, None, Reach::Members).await?;
    server.early_start.send_replace(Some(timeline));
    Ok(())
}

/// If the server was started early, waits until it has replayed up to the reported position, or else stops it.
///
/// It must precede any use of a sealed member's server.
pub(super) async fn finish(server: &Server) -> Result<(), TaskError> {
    let timeline = *server.early_start.borrow();
    let (Some(timeline), Some(postmaster)) = (timeline, server.postmaster()) else { return Ok(()) };
    let replayed = tokio::select! {
        result = seal::seal_started(server, &postmaster, timeline) => result?,
        () = seal::await_wrong_reach(server) => None,
    };
    let reported = *server.sealed.borrow();
    if replayed.is_none() {
        server.stop(seal::STOP_WITHIN).await;
    } else if replayed != reported {
        return Err(refused(format!("the member was sealed at {reported:?}, but its replay ended at {replayed:?}")));
    }
    server.early_start.send_replace(None);
    Ok(())
}
