//! Connections to the source and to the copy.

use super::srv;
use crate::launch::Launch;
use crate::users::durable;
use crate::wire::{Client, Mechanism, WireError, within};
use bson::{Document, doc};
use driver_core::credentials::Credentials;
use driver_core::import::container::Call;
use driver_core::import::{Outcome, Source, SslMode};
use futures_util::future::select_ok;
use rustix::net::sockopt;
use std::io;
use std::time::Duration;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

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
    let source = &call.source;
    // All at once, so that a member that is down delays nothing.
    let attempts = seeds(source).await?.into_iter().map(|seed| Box::pin(primary(seed)));
    let ((mut client, hello), _) = select_ok(attempts).await?;
    call.require_identity(identity(&hello))?;
    let login = Credentials { username: source.username.clone(), password: source.password.clone() };
    let logging_in = client.log_in_with(Mechanism::offered_by(&hello), "admin", &login);
    within(CONNECT_WITHIN, logging_in).await.map_err(|error| source.unreachable(error))?;
    Ok(client)
}

/// The host itself if it has an address, or else the members in its SRV records.
async fn seeds(source: &Source) -> Outcome<Vec<Source>> {
    if lookup_host((source.host.as_str(), source.port)).await.is_ok() {
        return Ok(vec![source.clone()]);
    }
    let members = srv::members(&source.host).await.map_err(|error| source.unreachable(error))?;
    Ok(members.into_iter().map(|(host, port)| Source { host, port, ..source.clone() }).collect())
}

/// Also returns its reply to `isMaster`.
async fn primary(mut source: Source) -> Outcome<(Client, Document)> {
    for _ in 0..2 {
        let opening = timeout(CONNECT_WITHIN, open(&source));
        let (client, hello) = opening.await.map_err(|error| source.unreachable(error))??;
        if hello.get_bool("ismaster").unwrap_or_default() {
            return Ok((client, hello));
        }
        if let Some((host, port)) = hello.get_str("primary").ok().and_then(|primary| primary.rsplit_once(':')) {
            host.trim_matches(['[', ']']).clone_into(&mut source.host);
            source.port = port.parse().unwrap_or(source.port);
        }
    }
    Err(source.unreachable("its replica set has no primary"))
}

async fn open(source: &Source) -> Outcome<(Client, Document)> {
    let stream = dial(source).await.map_err(|error| source.unreachable(error))?;
    let mut client = if source.ssl_mode == SslMode::Disable {
        Client::over(stream)
    } else {
        Client::over(source.encrypt(stream).await?)
    };
    let greeting = doc! { "isMaster": 1, "saslSupportedMechs": format!("admin.{}", source.username) };
    let hello = client.admin(greeting).await.map_err(|error| source.unreachable(error))?;
    Ok((client, hello))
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
