//! Applies the batches of a standby's copy to a private server, and proves the copy in that same server.

use super::{may_pass, prove, refused};
use crate::archive::Relay;
use crate::backup::handover::{Order, RELAY};
use crate::backup::server;
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed, memory, replay};
use crate::launch::Launch;
use crate::sql::Connection;
use driver_core::backup::staging::{PROOF, Staging};
use driver_core::standby::container::serve;
use protocol::backup::Failure;

/// The directory with links to the batch's files, which the server deletes.
const APPLYING: &str = "applying";

pub(super) async fn run(launch: &Launch, kind: &'static str) -> Result<(), Failure> {
    let staging = launch.files.staging(kind);
    let _turn = staging.take_turn().await.map_err(Failure::transient)?;
    memory::require_spare(memory::TO_RESTORE).map_err(Failure::transient)?;
    let mut server = PrivateServer::start(launch, kind, &[]).await.map_err(failure)?;
    let apply = async |order: Order| {
        let applied = apply(launch, &staging, &mut server.client, &order).await;
        server.checked(applied).await.map_err(failure)
    };
    match serve(&staging, apply).await {
        Ok(Some(mut order)) => {
            order.applied_until = order.relay.take().map(|relay| relay.until);
            let proof = prove(launch, &staging, &order, server).await.map_err(failure)?;
            staging.save(PROOF, &proof).map_err(Failure::transient)
        }
        Ok(None) => server.stop().await.map_err(failure),
        Err(error) => {
            server.kill().await;
            Err(error)
        }
    }
}

fn failure(error: TaskError) -> Failure {
    let permanent = !may_pass(&error);
    Failure { permanent, ..error.into() }
}

/// The server skips the transactions that it has, so a batch can be repeated.
async fn apply(
    launch: &Launch,
    staging: &Staging<'_>,
    client: &mut Connection,
    order: &Order,
) -> Result<(), TaskError> {
    let executed = server::executed(client).await?;
    let missing = order.executed.subtract(&executed);
    if !missing.is_empty() {
        return Err(refused(format!(
            "the copy lacks the transactions {}: take a new backup of the source",
            missing.abbreviated()
        )));
    }
    let Some(relay) = &order.relay else { return Ok(()) };
    if executed.contains(&relay.gtids) {
        return replay::prove(&executed, relay);
    }
    let volume = launch.files.volume();
    let links = staging.path(APPLYING);
    volume.remove_all(&links).and_then(|()| volume.create_directories(&links)).map_err(failed("create", &links))?;
    for name in (1..=relay.closing_file()).map(Relay::file_name) {
        volume.hard_link(&staging.path(RELAY).join(&name), &links.join(&name)).map_err(failed("write to", &links))?;
    }
    client.execute("RESET REPLICA ALL").await?;
    replay::apply(client, launch, &links, &staging.data(), relay, order.group).await?;
    Ok(client.execute("FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS").await?)
}
