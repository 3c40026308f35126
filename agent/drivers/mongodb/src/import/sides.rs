//! Connections to the source and to the copy.

use crate::launch::Launch;
use crate::users::durable;
use crate::wire::{Client, WireError};
use bson::{Document, doc};
use driver_core::credentials::Credentials;
use driver_core::internal::import::container::Call;
use driver_core::internal::import::{Outcome, Source, SslMode};
use rustix::net::sockopt;
use std::io;
use std::time::Duration;
use tokio::net::TcpStream;

const CONNECT_WITHIN: Duration = Duration::from_secs(15);

pub(super) async fn target(launch: &Launch) -> Result<Client, WireError> {
    launch.access.connect_as_member(&crate::endpoint(launch.address)).await
}

/// Proves that this member is the primary, and that a majority has all its writes.
pub(super) async fn await_majority(launch: &Launch) -> Outcome {
    target(launch).await?.admin(durable(doc! { "appendOplogNote": 1, "data": { "pilotmesh": "import" } })).await?;
    Ok(())
}

/// A standalone server has nothing that lasts across restarts.
pub(super) fn identity(hello: &Document) -> &str {
    hello.get_str("setName").unwrap_or("standalone")
}

/// Connects to the source, or to the primary that it names.
pub(super) async fn source(call: &Call) -> Outcome<Client> {
    let mut source = call.source.clone();
    for _ in 0..2 {
        let opening = tokio::time::timeout(CONNECT_WITHIN, open(&source));
        let mut client = opening.await.map_err(|error| source.unreachable(error))??;
        let hello = client.admin(doc! { "isMaster": 1 }).await?;
        call.require_identity(identity(&hello))?;
        if hello.get_bool("ismaster").unwrap_or_default() {
            return Ok(client);
        }
        if let Some((host, port)) = hello.get_str("primary").ok().and_then(|primary| primary.rsplit_once(':')) {
            host.trim_matches(['[', ']']).clone_into(&mut source.host);
            source.port = port.parse().unwrap_or(source.port);
        }
    }
    Err(source.unreachable("its replica set has no primary"))
}

async fn open(source: &Source) -> Outcome<Client> {
    let stream = dial(source).await.map_err(|error| source.unreachable(error))?;
    let mut client = if source.ssl_mode == SslMode::Disable {
        Client::over(stream)
    } else {
        Client::over(source.encrypt(stream).await?)
    };
    let login = Credentials { username: source.username.clone(), password: source.password.clone() };
    client.log_in("admin", &login).await.map_err(|error| source.unreachable(error))?;
    Ok(client)
}

/// A copy has no deadline, so keepalives must find a source that has vanished.
async fn dial(source: &Source) -> io::Result<TcpStream> {
    let stream = TcpStream::connect((source.host.as_str(), source.port)).await?;
    stream.set_nodelay(true)?;
    sockopt::set_socket_keepalive(&stream, true)?;
    sockopt::set_tcp_keepidle(&stream, CONNECT_WITHIN)?;
    sockopt::set_tcp_keepintvl(&stream, CONNECT_WITHIN)?;
    Ok(stream)
}
