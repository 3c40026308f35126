//! Carries gossip over TCP between pilots that UDP does not connect.
//!
//! Every datagram is sent over UDP. One for a peer that has not answered for a while is also sent over TCP, to the same port number.
//! The datagrams are sealed, so the receiver drops a second copy as a replay, and trusts a connection no more than a UDP packet.

mod route;
#[cfg(test)]
mod tests;
mod tunnel;

use crate::network::{Datagrams, Network};
use route::Route;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tunnel::Frame;

/// The frames that wait in one queue. More are dropped, because gossip repeats itself.
const QUEUE: usize = 128;

#[derive(Default)]
struct Peer {
    route: Route,
    tunnel: Option<mpsc::Sender<Frame>>,
}

/// The addresses that this pilot sends to. No other sender is tracked.
#[derive(Clone, Default)]
pub(crate) struct Routes(Arc<Mutex<BTreeMap<SocketAddr, Peer>>>);

impl Routes {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, Peer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether some peer is heard only over TCP.
    pub(crate) fn depend_on_tcp(&self) -> bool {
        let now = Instant::now();
        self.lock().values().any(|peer| peer.route.is_tcp_only(now))
    }

    fn update(&self, address: SocketAddr, change: impl FnOnce(&mut Route)) {
        if let Some(peer) = self.lock().get_mut(&canonical(address)) {
            change(&mut peer.route);
        }
    }
}

/// A dual-stack socket shows an IPv4 sender as an IPv6 address.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// A network whose datagrams fall back to connections.
#[derive(Clone)]
pub(crate) struct WithFallback<N> {
    pub(crate) network: N,
    /// Where the peers reach this pilot. A connection's source address may differ.
    pub(crate) address: IpAddr,
    pub(crate) routes: Routes,
}

impl<N: Network> Network for WithFallback<N> {
    type Datagrams = FallbackSocket<N>;
    type Listener = N::Listener;
    type Stream = N::Stream;

    async fn datagrams(&self, listen: SocketAddr, receive_buffer: usize) -> io::Result<Self::Datagrams> {
        let udp = self.network.datagrams(listen, receive_buffer).await?;
        let local = udp.local_addr()?;
        let (received, inbox) = mpsc::channel(QUEUE);
        let server = match self.network.listen(local).await {
            Ok(listener) => Some(tokio::spawn(tunnel::serve(listener, received))),
            Err(error) => {
                tracing::warn!(%error, %local, "cannot listen for gossip over TCP, so this pilot needs UDP");
                None
            }
        };
        Ok(FallbackSocket {
            udp,
            network: self.network.clone(),
            own: SocketAddr::new(self.address, local.port()),
            routes: self.routes.clone(),
            inbox: tokio::sync::Mutex::new(inbox),
            server,
        })
    }

    async fn listen(&self, listen: SocketAddr) -> io::Result<Self::Listener> {
        self.network.listen(listen).await
    }

    async fn connect(&self, to: SocketAddr) -> io::Result<Self::Stream> {
        self.network.connect(to).await
    }
}

pub(crate) struct FallbackSocket<N: Network> {
    udp: N::Datagrams,
    network: N,
    own: SocketAddr,
    routes: Routes,
    inbox: tokio::sync::Mutex<mpsc::Receiver<Frame>>,
    server: Option<JoinHandle<()>>,
}

impl<N: Network> Drop for FallbackSocket<N> {
    fn drop(&mut self) {
        if let Some(server) = &self.server {
            server.abort();
        }
    }
}

impl<N: Network> FallbackSocket<N> {
    fn copy_if_needed(&self, datagram: &[u8], to: SocketAddr) {
        let now = Instant::now();
        let mut peers = self.routes.lock();
        if !peers.contains_key(&to) {
            peers.retain(|_, peer| peer.route.is_in_use(now));
        }
        let peer = peers.entry(to).or_default();
        peer.route.sent(now);
        if !peer.route.needs_tcp(now) {
            return;
        }
        peer.tunnel.take_if(|tunnel| tunnel.is_closed());
        let tunnel = peer.tunnel.get_or_insert_with(|| {
            let (frames, queue) = mpsc::channel(QUEUE);
            tokio::spawn(tunnel::send(self.network.clone(), to, queue));
            frames
        });
        let frame = Frame { from: self.own, asks_for_tcp: peer.route.is_unanswered(now), datagram: datagram.to_vec() };
        let _ = tunnel.try_send(frame);
    }
}

impl<N: Network> Datagrams for FallbackSocket<N> {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.udp.local_addr()
    }

    async fn recv_from(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        let mut inbox = self.inbox.lock().await;
        let frame = tokio::select! {
            received = self.udp.recv_from(buffer) => {
                let (length, from) = received?;
                self.routes.update(from, |route| route.heard_udp(Instant::now()));
                return Ok((length, from));
            }
            Some(frame) = inbox.recv() => frame,
        };
        self.routes.update(frame.from, |route| route.heard_tcp(Instant::now(), frame.asks_for_tcp));
        let length = frame.datagram.len().min(buffer.len());
        buffer[..length].copy_from_slice(&frame.datagram[..length]);
        Ok((length, frame.from))
    }

    fn try_send_to(&self, datagram: &[u8], to: SocketAddr) -> io::Result<usize> {
        let sent = self.udp.try_send_to(datagram, to);
        self.copy_if_needed(datagram, canonical(to));
        sent
    }
}
