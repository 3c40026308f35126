//! Keeps a connection to the supervisor.

use crate::link::{self, Reader, Report, Request};
use driver_core::socket::SocketPath;
use election::VoterId;
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

const CONNECT_EVERY: Duration = Duration::from_millis(50);
/// In a new pod, the supervisor starts just after the pilot, and the server waits for this connection.
const AT_START_EVERY: Duration = Duration::from_millis(10);
const START: Duration = Duration::from_secs(5);
/// A frozen supervisor reads nothing. The connection then ends, so that requests do not pile up.
const SEND_WITHIN: Duration = Duration::from_secs(5);

/// What happens on the link.
#[derive(Debug)]
pub(super) enum LinkEvent {
    /// The supervisor of this volume has answered. The requests go to this connection only.
    Connected(VoterId, mpsc::UnboundedSender<Request>),
    Report(Report),
    Lost,
}

/// Connects to the socket at `path` again and again, until `events` closes.
pub(super) async fn keep(path: &Path, events: mpsc::Sender<LinkEvent>) {
    let began = Instant::now();
    while !events.is_closed() {
        if let Ok(stream) = connect(path).await
            && let Err(error) = converse(stream, &events).await
        {
            tracing::debug!(%error, "the supervisor did not name its volume");
        }
        let pause = if began.elapsed() < START { AT_START_EVERY } else { CONNECT_EVERY };
        sleep(pause).await;
    }
}

async fn connect(path: &Path) -> io::Result<UnixStream> {
    let socket = SocketPath::new(path)?;
    UnixStream::connect(socket.text()).await
}

async fn converse(stream: UnixStream, events: &mpsc::Sender<LinkEvent>) -> io::Result<()> {
    let (reading, writing) = stream.into_split();
    let mut reader = Reader::new(reading);
    let Some(Report::Voter(id)) = reader.next::<Report>().await? else {
        return Err(io::ErrorKind::UnexpectedEof.into());
    };
    let (requests, queued) = mpsc::unbounded_channel();
    if events.send(LinkEvent::Connected(id, requests)).await.is_err() {
        return Ok(());
    }
    let result = tokio::select! {
        result = receive(reader, events) => result,
        result = send(writing, queued) => result,
    };
    let error = result.err().map(tracing::field::display);
    tracing::info!(error, "the connection to the supervisor has ended");
    // This fails only while the pilot exits.
    let _ = events.send(LinkEvent::Lost).await;
    Ok(())
}

async fn receive(mut reader: Reader<OwnedReadHalf>, events: &mpsc::Sender<LinkEvent>) -> io::Result<()> {
    while let Some(report) = reader.next::<Report>().await? {
        if events.send(LinkEvent::Report(report)).await.is_err() {
            break;
        }
    }
    Ok(())
}

async fn send(mut writing: OwnedWriteHalf, mut queued: mpsc::UnboundedReceiver<Request>) -> io::Result<()> {
    while let Some(request) = queued.recv().await {
        timeout(SEND_WITHIN, link::send(&mut writing, &request)).await??;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use election::Stamp;
    use tokio::net::UnixListener;

    #[tokio::test]
    async fn each_supervisor_names_its_volume_and_gets_only_its_own_requests() {
        let folder = tempfile::tempdir().unwrap();
        let path = link::socket(folder.path());
        let (events, mut heard) = mpsc::channel(8);
        let supervisors = async {
            let listener = UnixListener::bind(&path).unwrap();
            for number in [1, 2] {
                let (mut stream, _) = listener.accept().await.unwrap();
                link::send(&mut stream, &Report::Voter(VoterId(number))).await.unwrap();
                let Some(LinkEvent::Connected(id, requests)) = heard.recv().await else { panic!("not connected") };
                assert_eq!(id, VoterId(number));
                let probe = Request::Probe(Stamp { version: number, ..Stamp::default() });
                requests.send(probe.clone()).unwrap();
                assert_eq!(Reader::new(stream).next::<Request>().await.unwrap(), Some(probe.clone()));
                assert!(matches!(heard.recv().await, Some(LinkEvent::Lost)));
                assert!(requests.send(probe).is_err());
            }
        };
        tokio::select! {
            () = keep(&path, events) => panic!("it keeps connecting"),
            () = supervisors => {}
        }
    }
}
