//! Removes a member from its group permanently. The launcher runs this, with or without the pilot.

use crate::access::Access;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::live::peers::is_in_domain;
use crate::live::read::Server;
use crate::live::replication;
use crate::sql::{Endpoint, SqlError, within};
use crate::volume::LEFT;
use bootstrap::database::mysql::PORT;
use std::time::Duration;
use steps::database::mysql::join;
use steps::database::mysql::step_down::can_step_down;
use steps::database::mysql::view::{self, Peer};
use tokio::time::{Instant, sleep};

/// A group expels a member within ten seconds if it has missed the departure.
const CONFIRM_WITHIN: Duration = Duration::from_secs(30);
/// For how long one attempt waits for another primary. The launcher repeats it.
const SUCCESSOR_WITHIN: Duration = Duration::from_secs(10);
const READ_WITHIN: Duration = Duration::from_secs(3);
const READ_EVERY: Duration = Duration::from_millis(200);

/// Safe to repeat.
pub(crate) async fn run(launch: &Launch) -> Result<(), TaskError> {
    if launch.files.note(LEFT).map_err(failed("read from", &launch.files.root))?.is_none() {
        require_other_copy(launch).await?;
    }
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

/// The other members may have stopped since the command, and this one may have been the primary meanwhile.
async fn require_other_copy(launch: &Launch) -> Result<(), TaskError> {
    let mut connection = replication::connect(&launch.access).await?;
    let deadline = Instant::now() + SUCCESSOR_WITHIN;
    while Instant::now() < deadline {
        let own = within(READ_WITHIN, Server::read_without_statistics(&mut connection)).await?.peer;
        if can_step_down(own.id, &own.view) {
            replication::stop(&mut connection).await?;
        } else if has_other_copy(launch, &own).await {
            connection.close().await;
            return Ok(());
        }
        sleep(READ_EVERY).await;
    }
    let why = "no other member is a primary that has applied its backlog, so this one may have the only copy of some \
               writes: bring the others back";
    Err(TaskError::Refused(why.to_owned()))
}

async fn has_other_copy(launch: &Launch, own: &Peer) -> bool {
    let mut endpoints = Vec::from_iter(own.view.primary().map(|primary| Endpoint::Host(primary.host.clone())));
    endpoints.extend(launch.seeds());
    endpoints.extend(first_pod(launch));
    for endpoint in endpoints {
        if let Some(primary) = primary_through(launch, &endpoint).await
            && join::may_leave(own.id, &own.view, &[primary])
        {
            return true;
        }
    }
    false
}

/// The answer of the primary that the server at this endpoint names.
async fn primary_through(launch: &Launch, endpoint: &Endpoint) -> Option<Peer> {
    let peer = within(READ_WITHIN, read_at(&launch.access, endpoint)).await.ok()?;
    let host = peer.view.primary()?.host.clone();
    if !is_in_domain(&host, launch.domain.as_deref()) {
        return None;
    }
    within(READ_WITHIN, read_at(&launch.access, &Endpoint::Host(host))).await.ok()
}

/// The pod that no scale-in removes. The addresses of the seeds may have changed since this member started.
fn first_pod(launch: &Launch) -> Option<Endpoint> {
    let (set, _) = launch.name.rsplit_once('-')?;
    Some(Endpoint::Host(format!("{set}-0.{}:{PORT}", launch.domain.as_ref()?)))
}

/// Whether the members of its last view have gone on without it.
async fn is_forgotten(access: &Access, own: &Peer) -> bool {
    if own.view.members.iter().all(|member| member.id == own.id) {
        return true;
    }
    let mut peers = Vec::new();
    for member in &own.view.members {
        if member.id != own.id {
            let endpoint = Endpoint::Host(member.host.clone());
            peers.extend(within(READ_WITHIN, read_at(access, &endpoint)).await.ok());
        }
    }
    view::latest(&peers).is_some_and(|latest| latest.member(own.id).is_none())
}

async fn read_at(access: &Access, endpoint: &Endpoint) -> Result<Peer, SqlError> {
    let mut connection = access.connect(endpoint).await?;
    let server = Server::read(&mut connection).await?;
    connection.close().await;
    Ok(server.peer)
}
