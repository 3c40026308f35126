//! One-way connections that carry datagrams.
//!
//! A frame is the sender's address (16 bytes, with IPv4 mapped) and port (2), a flag (1), the datagram's length (2) and the datagram.
//! Numbers are big-endian.

use crate::gossip::frame::LONGEST_DATAGRAM;
use crate::network::{ByteStream, Listener, Network};
use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout, timeout_at};

const CONNECT_WITHIN: Duration = Duration::from_secs(2);
const RETRY: Duration = Duration::from_millis(500);
/// A connection is replaced this often, because one that a network cut has interrupted retransmits ever more slowly.
const LIFETIME: Duration = Duration::from_secs(10);
/// Connections are not authenticated, so beyond this many the oldest is closed.
const MOST_CONNECTIONS: usize = 128;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Frame {
    pub(super) from: SocketAddr,
    /// The sender does not hear the receiver over UDP.
    pub(super) asks_for_tcp: bool,
    pub(super) datagram: Vec<u8>,
}

impl Frame {
    pub(super) fn encode(&self) -> io::Result<Vec<u8>> {
        let address = match self.from.ip() {
            IpAddr::V4(address) => address.to_ipv6_mapped(),
            IpAddr::V6(address) => address,
        };
        let length = u16::try_from(self.datagram.len()).map_err(io::Error::other)?;
        let mut bytes = address.octets().to_vec();
        bytes.extend(self.from.port().to_be_bytes());
        bytes.push(u8::from(self.asks_for_tcp));
        bytes.extend(length.to_be_bytes());
        bytes.extend(&self.datagram);
        Ok(bytes)
    }

    pub(super) async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let address = Ipv6Addr::from(stream.read_u128().await?).to_canonical();
        let port = stream.read_u16().await?;
        let asks_for_tcp = stream.read_u8().await? != 0;
        let length = usize::from(stream.read_u16().await?);
        if length > LONGEST_DATAGRAM {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let mut datagram = vec![0; length];
        stream.read_exact(&mut datagram).await?;
        Ok(Self { from: SocketAddr::new(address, port), asks_for_tcp, datagram })
    }
}

/// Sends frames over one connection, and closes the queue when that ends.
pub(super) async fn send(network: impl Network, to: SocketAddr, mut queue: mpsc::Receiver<Frame>) {
    if let Err(error) = connect_and_send(network, to, &mut queue).await {
        tracing::debug!(%to, %error, "cannot send gossip over TCP");
        sleep(RETRY).await;
    }
}

async fn connect_and_send(network: impl Network, to: SocketAddr, queue: &mut mpsc::Receiver<Frame>) -> io::Result<()> {
    let mut stream = timeout(CONNECT_WITHIN, network.connect(to)).await??;
    stream.set_nodelay()?;
    let end = Instant::now() + LIFETIME;
    while let Ok(Some(frame)) = timeout_at(end, queue.recv()).await {
        timeout_at(end, stream.write_all(&frame.encode()?)).await??;
    }
    Ok(())
}

/// Passes on the frames of all incoming connections.
pub(super) async fn serve(listener: impl Listener, inbox: mpsc::Sender<Frame>) {
    let mut readers = JoinSet::new();
    let mut by_age: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(RETRY).await;
            continue;
        };
        while readers.try_join_next().is_some() {}
        by_age.retain(|reader| !reader.is_finished());
        if by_age.len() >= MOST_CONNECTIONS
            && let Some(oldest) = by_age.pop_front()
        {
            oldest.abort();
        }
        by_age.push_back(readers.spawn(timeout(2 * LIFETIME, receive(stream, inbox.clone()))));
    }
}

async fn receive(stream: impl ByteStream, inbox: mpsc::Sender<Frame>) {
    let mut stream = BufReader::with_capacity(LONGEST_DATAGRAM, stream);
    while let Ok(frame) = Frame::read(&mut stream).await {
        if inbox.send(frame).await.is_err() {
            return;
        }
    }
}
