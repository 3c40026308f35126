//! Answers `pilot top` on a Unix socket, which only a process in this pod can reach. No statement is kept or logged.
//!
//! A connection carries one request and one reply, each a line of JSON.

use super::settings::AgentSettings;
use driver_core::Driver;
use driver_core::internal::top::{Session, Snapshot, TopResult};
use driver_core::volume::if_found;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

const LONGEST_REQUEST: u64 = 4096;
const TRANSFER_WITHIN: Duration = Duration::from_secs(3);
const ANSWER_WITHIN: Duration = Duration::from_secs(12);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Request {
    Snapshot,
    End { id: String, incarnation: String },
}

/// After [`Request::End`], the snapshot is empty.
pub(crate) type Reply = Result<Snapshot, String>;

/// Why a session is not ended.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("session {0} has ended, or is on another member: run `pilot top` again")]
    Gone(String),
    #[error("session {0} cannot be ended: it belongs to the pilots, replication or the server, or is not cancellable")]
    Protected(String),
}

pub(crate) fn socket_beside(launcher_socket: &Path) -> PathBuf {
    launcher_socket.with_extension("top")
}

pub(super) fn start(settings: &AgentSettings, driver_runtime: &Handle) {
    let path = socket_beside(&settings.launcher);
    let driver = settings.driver.clone();
    let address = settings.address;
    driver_runtime.spawn(async move {
        match if_found(std::fs::remove_file(&path)).and_then(|_| UnixListener::bind(&path)) {
            Ok(listener) => listen(&listener, driver.as_ref(), address).await,
            Err(error) => tracing::warn!(%error, "cannot listen on {}, so `pilot top` will not work", path.display()),
        }
    });
}

/// Requests are served one at a time, so that any number of viewers need one of the server's connections.
async fn listen(listener: &UnixListener, driver: &dyn Driver, address: IpAddr) {
    loop {
        let served = async { serve(listener.accept().await?.0, driver, address).await };
        if let Err(error) = served.await {
            tracing::debug!(%error, "cannot answer `pilot top`");
            sleep(Duration::from_millis(100)).await;
        }
    }
}

async fn serve(mut stream: UnixStream, driver: &dyn Driver, address: IpAddr) -> io::Result<()> {
    if ![0, rustix::process::geteuid().as_raw()].contains(&stream.peer_cred()?.uid()) {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    let mut line = String::new();
    timeout(TRANSFER_WITHIN, BufReader::new((&mut stream).take(LONGEST_REQUEST)).read_line(&mut line)).await??;
    let reply: Reply = match timeout(ANSWER_WITHIN, answer(&line, driver, address)).await {
        Ok(result) => result.map_err(|error| error.to_string()),
        Err(_) => Err("the database did not answer in time: see `pilot why`".to_owned()),
    };
    let mut json = serde_json::to_vec(&reply)?;
    json.push(b'\n');
    timeout(TRANSFER_WITHIN, stream.write_all(&json)).await?
}

async fn answer(line: &str, driver: &dyn Driver, address: IpAddr) -> TopResult<Snapshot> {
    let request: Request = serde_json::from_str(line)?;
    let top = driver.health().and_then(|health| health.top()).ok_or("this database reports no activity")?;
    let snapshot = top.snapshot(address).await?;
    let Request::End { id, incarnation } = request else { return Ok(snapshot) };
    let session = endable(&snapshot.sessions, &id, &incarnation)?;
    top.end(address, session).await?;
    tracing::info!(session = id, "ended a session for `pilot top --kill`");
    Ok(Snapshot::default())
}

fn endable<'a>(sessions: &'a [Session], id: &str, incarnation: &str) -> Result<&'a Session, Refusal> {
    match sessions.iter().find(|session| session.id == id && session.incarnation == incarnation) {
        None => Err(Refusal::Gone(id.to_owned())),
        Some(session) if session.protected => Err(Refusal::Protected(id.to_owned())),
        Some(session) => Ok(session),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reused_id_and_protected_session_are_refused() {
        let mut sessions = [Session { id: "7".into(), incarnation: "second".into(), ..Session::default() }];
        assert!(endable(&sessions, "7", "second").is_ok());
        assert_eq!(endable(&sessions, "7", "first").err(), Some(Refusal::Gone("7".into())));
        sessions[0].protected = true;
        assert_eq!(endable(&sessions, "7", "second").err(), Some(Refusal::Protected("7".into())));
    }
}
