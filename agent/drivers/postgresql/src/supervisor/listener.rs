//! The supervisor's end of the link. A pilot that stops reading delays nothing, and later gets only the newest state.

use super::Input;
use super::server::Server;
use crate::access::PRIVATE;
use crate::container::{TaskError, failed};
use crate::link::{self, Reader, Report, Request};
use driver_core::socket::SocketPath;
use driver_core::volume::if_found;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::sleep;

/// The observation is repeated, so that the pilot can tell a quiet supervisor from a frozen one.
const REPEAT_EVERY: Duration = Duration::from_millis(500);

/// Replaces the socket of an earlier supervisor.
pub(super) fn bind(config: &Path) -> Result<UnixListener, TaskError> {
    let path = link::socket(config);
    let listen = || -> io::Result<UnixListener> {
        if_found(fs::remove_file(&path))?;
        let listener = UnixListener::bind(SocketPath::new(&path)?.text())?;
        fs::set_permissions(&path, Permissions::from_mode(PRIVATE))?;
        Ok(listener)
    };
    listen().map_err(failed("listen on", &path))
}

pub(super) async fn serve(listener: UnixListener, server: Arc<Server>) {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                tokio::spawn(converse(stream, Arc::clone(&server)));
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept the pilot's connection");
                sleep(REPEAT_EVERY).await;
            }
        }
    }
}

async fn converse(stream: UnixStream, server: Arc<Server>) {
    tracing::info!("the pilot has connected");
    let (reading, writing) = stream.into_split();
    let result = tokio::select! {
        result = receive(reading, &server) => result,
        result = report(writing, &server) => result,
    };
    let error = result.err().map(tracing::field::display);
    tracing::info!(error, "the pilot has disconnected");
}

async fn receive(stream: OwnedReadHalf, server: &Server) -> io::Result<()> {
    let mut reader = Reader::new(stream);
    // Until the pilot says otherwise.
    server.closed().is_in_touch = true;
    while let Some(request) = reader.next::<Request>().await? {
        server.closed().heard = Instant::now();
        if server.inputs.send(Input::Request(request)).is_err() {
            tracing::debug!("ignored a request during the shutdown");
        }
    }
    Ok(())
}

async fn report(mut stream: OwnedWriteHalf, server: &Server) -> io::Result<()> {
    let mut status = server.status.subscribe();
    let mut observation = server.observation.subscribe();
    let mut probed = server.probed.subscribe();
    link::send(&mut stream, &Report::Voter(server.me)).await?;
    let mut is_status_due = true;
    let mut is_probe_due = false;
    loop {
        let mut reports = Vec::new();
        // An observation must not arrive before the status that it belongs to.
        let mut seen = observation.borrow_and_update().clone();
        if is_status_due || status.has_changed().unwrap_or(false) {
            reports.push(Report::Status(status.borrow_and_update().clone()));
            seen = server.seen();
        }
        reports.push(Report::Observation(Box::new(seen)));
        if is_probe_due {
            reports.extend((*probed.borrow_and_update()).map(Report::Probed));
        }
        for report in &reports {
            link::send(&mut stream, report).await?;
        }
        is_status_due = false;
        is_probe_due = false;
        tokio::select! {
            _ = status.changed() => is_status_due = true,
            _ = probed.changed() => is_probe_due = true,
            _ = observation.changed() => {}
            () = sleep(REPEAT_EVERY) => {}
        }
    }
}
