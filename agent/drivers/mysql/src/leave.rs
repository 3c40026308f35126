//! Takes a member out of its group for good. The launcher runs this, with or without the pilot.

use crate::access::Access;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::live::read::Server;
use crate::live::replication;
use crate::sql::{Endpoint, SqlError, within};
use crate::volume::LEFT;
use std::time::Duration;
use steps::database::mysql::view::{self, Peer};
use tokio::time::{Instant, sleep};

/// A group expels a member within ten seconds if it has missed the departure.
const CONFIRM_WITHIN: Duration = Duration::from_secs(30);
const READ_WITHIN: Duration = Duration::from_secs(3);
const READ_EVERY: Duration = Duration::from_millis(200);

/// Safe to repeat.
pub(crate) async fn run(launch: &Launch) -> Result<(), TaskError> {
    // Without the note, the pilot would join the member again.
    launch.files.write_note(LEFT, "left").map_err(failed("write to", &launch.files.root))?;
    let mut connection = match replication::connect(&launch.access).await {
        // The group expels a server that is not running.
        Err(SqlError::Unreachable(_)) => return Ok(()),
        connected => connected?,
    };
    let own = Server::read_without_statistics(&mut connection).await?.peer;
    replication::stop(&mut connection).await?;
    connection.close().await;
    let deadline = Instant::now() + CONFIRM_WITHIN;
    while !is_forgotten(&launch.access, &own).await {
        if Instant::now() >= deadline {
            let why = "replication has stopped, but no majority confirms it: check the other members";
            return Err(TaskError::Refused(why.to_owned()));
        }
        sleep(READ_EVERY).await;
    }
    Ok(())
}

/// Whether the members of its last view have gone on without it.
async fn is_forgotten(access: &Access, own: &Peer) -> bool {
    if own.view.members.iter().all(|member| member.id == own.id) {
        return true;
    }
    let mut peers = Vec::new();
    for member in &own.view.members {
        if member.id != own.id {
            peers.extend(within(READ_WITHIN, read(access, &member.host)).await.ok());
        }
    }
    view::latest(&peers).is_some_and(|latest| latest.member(own.id).is_none())
}

async fn read(access: &Access, host: &str) -> Result<Peer, SqlError> {
    let mut connection = access.connect(&Endpoint::Host(host.to_owned())).await?;
    let server = Server::read(&mut connection).await?;
    connection.close().await;
    Ok(server.peer)
}
