//! The link between a member's pilot and its supervisor: lines of JSON on a Unix socket.
//!
//! The supervisor may be older than the pilot. Both sides skip lines that they cannot read, ignore unknown fields, and give
//! missing ones their defaults.

use election::command::{Command, Status};
use election::{Stamp, VoterId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;
use steps::database::postgresql::observation::{Observation, Succession};
use steps::database::postgresql::slots::Retention;
use steps::database::postgresql::upgrade::Step;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};

/// A longer line ends the connection.
const MAX_LINE: usize = 1 << 20;

/// Where the supervisor listens, given the shared configuration directory.
pub(crate) fn socket(config: &Path) -> PathBuf {
    config.join("link.sock")
}

/// From the pilot to the supervisor.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Request {
    /// An order for the gate.
    Command(Command),
    /// The other members. Sent on each connection and at each change, before a command that names a new one.
    Peers(Vec<Peer>),
    /// Commit a write under the list with this stamp. Answered by [`Report::Probed`], if it succeeds.
    Probe(Stamp),
    /// What the slots must keep.
    Retention(Retention),
    /// The next step of a major upgrade.
    Upgrade(Step),
    /// Whether the volume is sick. Sent before each order to resign.
    SickVolume(bool),
    /// Whether the pilot reaches enough voters to know of any election. Repeated twice a second.
    InTouch(bool),
    /// A majority is running without a primary. Repeated twice a second while that is so.
    ElectionDue,
    /// Sent on each connection and at each change.
    Clients(Clients),
}

/// What the supervisor must know to spare its clients.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Clients {
    /// The policy's `restart.transactionTimeout`, once it is known.
    pub(crate) transaction_timeout: Option<Duration>,
    /// The primary is about to stop for this member.
    pub(crate) is_successor: bool,
    /// On a primary that hands over, how far its successor is.
    pub(crate) successor: Option<Succession>,
    /// The write Service does not lead to that successor yet.
    pub(crate) is_routing_pending: bool,
}

/// From the supervisor to the pilot. A new connection first gets the voter, the status and an observation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Report {
    /// The volume that the supervisor runs on.
    Voter(VoterId),
    /// The gate's status, at each change and at intervals.
    Status(Status),
    /// The commit of this probe was acknowledged without a warning.
    Probed(Stamp),
    /// The server's state, at each change and at least once a second.
    Observation(Box<Observation>),
}

/// Another member of this lineage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Peer {
    pub(crate) id: VoterId,
    /// The name or address of its server, which its certificate must be valid for. Empty if it is not known.
    #[serde(default)]
    pub(crate) host: String,
    /// The address to connect to, so that a failover does not wait for DNS.
    #[serde(default)]
    pub(crate) address: Option<std::net::IpAddr>,
    pub(crate) port: u16,
    /// It is not in the voter list.
    #[serde(default)]
    pub(crate) learner: bool,
}

/// The receiving end of a link.
pub(crate) struct Reader<R> {
    stream: BufReader<R>,
    line: Vec<u8>,
}

impl<R: AsyncRead + Unpin> Reader<R> {
    pub(crate) fn new(stream: R) -> Self {
        Self { stream: BufReader::new(stream), line: Vec::new() }
    }

    /// The next message that this release can read, or `None` once the other side has closed. Safe to cancel.
    pub(crate) async fn next<T: DeserializeOwned>(&mut self) -> io::Result<Option<T>> {
        loop {
            let available = self.stream.fill_buf().await?;
            if available.is_empty() {
                return Ok(None);
            }
            let end = available.iter().position(|byte| *byte == b'\n');
            let taken = end.map_or(available.len(), |end| end + 1);
            self.line.extend_from_slice(&available[..taken]);
            self.stream.consume(taken);
            if self.line.len() > MAX_LINE {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "a line on the link is longer than 1 MiB"));
            }
            if end.is_none() {
                continue;
            }
            match serde_json::from_slice(&std::mem::take(&mut self.line)) {
                Ok(message) => return Ok(Some(message)),
                Err(error) => tracing::debug!(%error, "skipped a message on the link that this release cannot read"),
            }
        }
    }
}

/// Sends one message. After a cancellation or an error, the stream must be closed.
pub(crate) async fn send<W: AsyncWrite + Unpin, T: Serialize>(stream: &mut W, message: &T) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    stream.write_all(&line).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use election::Term;

    #[tokio::test]
    async fn messages_of_a_newer_release_are_skipped() {
        let mut bytes = b"{\"defragment\":{\"now\":true}}\n".to_vec();
        let probe = Request::Probe(Stamp { term: Term(3), version: 2 });
        send(&mut bytes, &probe).await.unwrap();
        let mut reader = Reader::new(&bytes[..]);
        assert_eq!(reader.next::<Request>().await.unwrap(), Some(probe));
        assert_eq!(reader.next::<Request>().await.unwrap(), None);
    }

    #[tokio::test]
    async fn unknown_and_missing_fields_are_tolerated() {
        let mut reader = Reader::new(&b"{\"observation\":{\"admitted\":true,\"colour\":1}}\n"[..]);
        let expected = Observation { admitted: true, ..Observation::default() };
        assert_eq!(reader.next::<Report>().await.unwrap(), Some(Report::Observation(Box::new(expected))));
    }

    #[tokio::test]
    async fn an_endless_line_ends_the_connection() {
        let mut reader = Reader::new(tokio::io::repeat(b' '));
        assert_eq!(reader.next::<Request>().await.unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
