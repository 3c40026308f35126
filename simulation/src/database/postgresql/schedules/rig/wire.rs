//! The connections from one member to another. A scenario can delay, limit, cut and redirect them.

use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

const CHUNK: usize = 64 << 10;

#[derive(Debug, Clone)]
struct Control {
    server: SocketAddr,
    /// How many more bytes of the server pass. What the standby sends always passes, so its sender does not time out.
    allowance: Option<u64>,
    /// An allowance that begins with the request that contains this text.
    deferred: Option<(String, u64)>,
    cuts: u32,
    /// Whether the last cut is hidden from the server.
    is_one_sided: bool,
}

/// A relay at the address that a member has for its peer.
pub(crate) struct Wire {
    server: SocketAddr,
    control: watch::Sender<Control>,
    accepting: JoinHandle<()>,
}

impl Wire {
    pub(super) async fn new(address: SocketAddr, server: SocketAddr) -> io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let control =
            watch::Sender::new(Control { server, allowance: None, deferred: None, cuts: 0, is_one_sided: false });
        let accepting = tokio::spawn(accept(listener, control.clone()));
        Ok(Self { server, control, accepting })
    }

    /// Delays all that the server sends from now on.
    pub(crate) fn hold(&self) {
        self.hold_after(0);
    }

    pub(crate) fn hold_after(&self, bytes: u64) {
        self.control.send_modify(|control| control.allowance = Some(bytes));
    }

    /// Passes this many bytes of the stream of a timeline, and all that precedes that stream.
    pub(crate) fn hold_in_timeline(&self, timeline: u32, bytes: u64) {
        self.control.send_modify(|control| control.deferred = Some((format!(" TIMELINE {timeline}"), bytes)));
    }

    pub(crate) fn is_holding(&self) -> bool {
        self.control.borrow().allowance == Some(0)
    }

    /// Leads new connections to another server, as a reused address does.
    pub(crate) fn redirect(&self, server: SocketAddr) {
        self.control.send_modify(|control| control.server = server);
    }

    /// Ends a hold and a redirection. What was delayed arrives, unless its connection was cut.
    pub(crate) fn release(&self) {
        self.control.send_modify(|control| {
            control.server = self.server;
            control.allowance = None;
            control.deferred = None;
        });
    }

    /// Closes the open connections, and loses what was delayed.
    pub(crate) fn cut(&self) {
        self.end_connections(false);
    }

    /// Closes the open connections for the standby only, so that its WAL sender lingers.
    pub(crate) fn strand_senders(&self) {
        self.end_connections(true);
    }

    fn end_connections(&self, is_one_sided: bool) {
        self.control.send_modify(|control| {
            control.cuts += 1;
            control.is_one_sided = is_one_sided;
        });
    }

    /// Returns once the address is free.
    pub(super) async fn close(mut self) {
        self.accepting.abort();
        // The only result is the cancellation.
        let _ = (&mut self.accepting).await;
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn accept(listener: TcpListener, control: watch::Sender<Control>) {
    let mut connections = JoinSet::new();
    while let Ok((standby, _)) = listener.accept().await {
        connections.spawn(carry(standby, control.clone()));
    }
}

async fn carry(mut standby: TcpStream, control: watch::Sender<Control>) -> io::Result<()> {
    let at_first = control.borrow().clone();
    let mut server = TcpStream::connect(at_first.server).await?;
    standby.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_standby, to_standby) = standby.split();
    let (from_server, to_server) = server.split();
    let is_one_sided = tokio::select! {
        // A cut that is followed by a release must not let delayed bytes through.
        biased;
        is_one_sided = next_cut(control.subscribe(), at_first.cuts) => is_one_sided,
        ended = pass_requests(from_standby, to_server, &control) => return ended,
        ended = pass_answers(from_server, to_standby, &control) => return ended,
    };
    drop(standby);
    if is_one_sided {
        tokio::io::copy(&mut server, &mut tokio::io::sink()).await?;
    }
    Ok(())
}

/// Returns whether it is one-sided.
async fn next_cut(mut changes: watch::Receiver<Control>, cuts: u32) -> bool {
    changes.wait_for(|control| control.cuts != cuts).await.is_ok_and(|control| control.is_one_sided)
}

async fn pass_requests(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    control: &watch::Sender<Control>,
) -> io::Result<()> {
    let mut buffer = vec![0; CHUNK];
    loop {
        let length = from.read(&mut buffer).await?;
        if length == 0 {
            return Ok(());
        }
        control.send_modify(|control| {
            let request = String::from_utf8_lossy(&buffer[..length]);
            if let Some((_, bytes)) = control.deferred.take_if(|(text, _)| request.contains(text.as_str())) {
                control.allowance = Some(bytes);
            }
        });
        to.write_all(&buffer[..length]).await?;
    }
}

async fn pass_answers(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    control: &watch::Sender<Control>,
) -> io::Result<()> {
    let mut changes = control.subscribe();
    let mut buffer = vec![0; CHUNK];
    loop {
        let length = from.read(&mut buffer).await?;
        if length == 0 {
            return Ok(());
        }
        let mut rest = &buffer[..length];
        while !rest.is_empty() {
            while changes.borrow_and_update().allowance == Some(0) {
                changes.changed().await.map_err(io::Error::other)?;
            }
            let (passed, delayed) = rest.split_at(take_allowance(control, rest.len()));
            to.write_all(passed).await?;
            rest = delayed;
        }
    }
}

/// How many of these bytes may pass.
fn take_allowance(control: &watch::Sender<Control>, wanted: usize) -> usize {
    let mut taken = wanted;
    control.send_modify(|control| {
        if let Some(left) = &mut control.allowance {
            taken = usize::try_from(*left).map_or(wanted, |left| left.min(wanted));
            *left -= taken as u64;
        }
    });
    taken
}
